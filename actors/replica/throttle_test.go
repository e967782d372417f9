package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestThrottleSpreadsBytesOverTime(t *testing.T) {
	now := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		limit throttle
		want  time.Duration
	}{
		"without a rate":                {throttle{last: now}, 0},
		"as the first piece":            {throttle{rate: 1000}, 0},
		"as the first piece of a move":  {throttle{rate: 1000, ofMove: true}, 500 * time.Millisecond},
		"right after another piece":     {throttle{rate: 1000, last: now}, 500 * time.Millisecond},
		"200 ms after another piece":    {throttle{rate: 1000, last: now.Add(-200 * time.Millisecond)}, 300 * time.Millisecond},
		"an hour after another piece":   {throttle{rate: 1000, last: now.Add(-time.Hour)}, 0},
		"after a piece, at a high rate": {throttle{rate: 500_000, last: now}, time.Millisecond},
	} {
		if wait := c.limit.wait(500, now); wait != c.want {
			t.Errorf("wait for 500 bytes %s = %v, want %v", name, wait, c.want)
		}
	}
}

func TestLeaderKeepsThrottleOfMoveWhilePartitionChanges(t *testing.T) {
	first, second, shared := &throttle{ofMove: true}, &throttle{ofMove: true}, &throttle{}
	move := keepMove(map[wire.BrokerID][]*throttle{2: {shared}, 3: {first, shared}}, nil)
	changed := map[wire.BrokerID][]*throttle{2: {shared}, 3: {second, shared}}
	move = keepMove(changed, move)
	if !slices.Equal(withMove(changed[3], move), []*throttle{first, shared}) || !slices.Equal(withMove(changed[2], move), changed[2]) {
		t.Error("the throttles of the followers have changed, want the same ones, because a new throttle restarts the wait")
	}
	if keepMove(map[wire.BrokerID][]*throttle{2: {shared}}, move) != nil {
		t.Error("the throttle of a finished move is kept, want none")
	}
}
