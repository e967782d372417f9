package system

import (
	"context"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// FreshTime is how long a broker reuses the data that it has collected for the console. A browser asks every two seconds,
// so it gets newer data each time.
const FreshTime = 1900 * time.Millisecond

// Recent keeps a value for the Prometheus metrics of a broker. Only actors have the data for this value. Recent asks them every five seconds in the
// background, so that a scrape need not wait for them. While Prometheus does not scrape the broker, Recent does not ask the actors.
type Recent[T any] struct {
	sys     *System
	collect func(context.Context) T

	mu    sync.Mutex
	read  time.Time // latest call of Get
	known bool      // whether the field "value" was collected, and is still updated
	value T
}

// readersGone is how long a Recent continues to update its value after the last call of Get.
const readersGone = 5 * time.Minute

// NewRecent returns a Recent that gets its value from collect. The Recent ends when the broker stops.
func NewRecent[T any](sys *System, collect func(context.Context) T) *Recent[T] {
	r := &Recent[T]{sys: sys, collect: collect}
	sys.Go(func() { sys.Every(wire.SampleTime, r.update) })
	return r
}

// Get returns the latest value. If there is none yet, Get collects the value first. The caller must not change the value.
func (r *Recent[T]) Get(ctx context.Context) T {
	r.mu.Lock()
	r.read = r.sys.Now()
	value, known := r.value, r.known
	r.mu.Unlock()
	if !known {
		value = r.collect(ctx)
		r.set(value)
	}
	return value
}

func (r *Recent[T]) set(value T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.value, r.known = value, true
}

func (r *Recent[T]) update() {
	if r.wanted() {
		r.set(r.collect(context.Background()))
	}
}

// wanted reports whether the value must be updated. If Get was not called for the time readersGone, wanted removes
// the value.
func (r *Recent[T]) wanted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known && r.sys.Now().Sub(r.read) >= readersGone {
		var none T
		r.value, r.known = none, false
	}
	return r.known
}
