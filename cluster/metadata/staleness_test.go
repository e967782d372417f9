package metadata

import (
	"testing"
	"time"
)

func TestImageIsStaleOnlyWhileItStandsStillBehindAController(t *testing.T) {
	var s Staleness
	now := time.Unix(1, 0)
	for _, step := range []struct {
		what            string
		own, controller uint64 // no replies arrive if controller is 0
		lasts           time.Duration
		want            bool
	}{
		{"the metadata does not change", 5, 5, time.Minute, false},
		{"the image is behind", 5, 9, staleAfter, false},
		{"the image has advanced", 6, 9, staleAfter, false},
		{"the image stands still", 6, 9, time.Second, true},
		{"no controller answers", 6, 0, SessionTimeout, false},
		{"a controller has returned", 6, 9, staleAfter, false},
		{"the image still stands still", 6, 9, time.Second, true},
		{"the image has caught up", 9, 9, HeartbeatInterval, false},
	} {
		for range step.lasts / HeartbeatInterval {
			if now = now.Add(HeartbeatInterval); step.controller > 0 {
				s.Answered(step.own, step.controller, now)
			}
		}
		if got := s.Stale(now); got != step.want {
			t.Errorf("Stale after %v in which %s = %t, want %t", step.lasts, step.what, got, step.want)
		}
	}
}
