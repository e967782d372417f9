package observer

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestTimelineDropsOldIntervals(t *testing.T) {
	const hour = int64(wire.MaxSamples)
	for name, c := range map[string]struct {
		values      int
		added, want []int64
	}{
		"older than an hour":    {1, []int64{1, 2, hour + 1}, []int64{2, hour + 1}},
		"too many values":       {maxTimelineValues / 2, []int64{1, 2, 3}, []int64{2, 3}},
		"the clock is set back": {1, []int64{1, 5, 6, 5}, []int64{1, 5}},
	} {
		var line timeline[int64]
		for _, interval := range c.added {
			line.add(interval, make([]named[int64], c.values))
		}
		var got []int64
		line.each("", func(interval, _ int64, _ bool) { got = append(got, interval) })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: intervals = %v, want %v", name, got, c.want)
		}
	}
}
