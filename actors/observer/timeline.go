package observer

import (
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// maxTimelineValues is the largest number of values in a timeline. A broker with many busy topics, or with many groups,
// keeps less than an hour.
const maxTimelineValues = 250_000

// timeline has a value for each of many topics or groups, in the intervals of the last hour.
type timeline[T any] struct {
	mu      sync.Mutex
	moments []moment[T] // oldest first
}

// moment has the values of one interval.
type moment[T any] struct {
	interval int64
	values   []named[T]
}

type named[T any] struct {
	name  string
	value T
}

// add appends the values of an interval, and drops the intervals that are too old or do not fit. If the clock was set back,
// it also drops the intervals that are now in the future.
func (t *timeline[T]) add(interval int64, values []named[T]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.moments = slices.DeleteFunc(t.moments, func(m moment[T]) bool {
		return m.interval >= interval || m.interval <= interval-int64(wire.MaxSamples)
	})
	first, room := len(t.moments), maxTimelineValues-len(values)
	for ; first > 0 && len(t.moments[first-1].values) <= room; first-- {
		room -= len(t.moments[first-1].values)
	}
	t.moments = append(slices.Delete(t.moments, 0, first), moment[T]{interval, slices.Clone(values)})
}

// each calls visit for all intervals, the oldest first. If an interval has no value for the name, visit gets the zero value.
func (t *timeline[T]) each(name string, visit func(interval int64, value T, found bool)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.moments {
		var value T
		at := slices.IndexFunc(m.values, func(v named[T]) bool { return v.name == name })
		if at >= 0 {
			value = m.values[at].value
		}
		visit(m.interval, value, at >= 0)
	}
}
