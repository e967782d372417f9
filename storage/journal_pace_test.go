package storage

import (
	"testing"
	"time"
)

func TestFramesArePacedOnlyWhileLogsShareThem(t *testing.T) {
	var p pace
	for _, phase := range []struct {
		load       string
		sharedEach int
		want       time.Duration
	}{
		{"a lone producer beside rare commits of a group", 10, 0},
		{"many producers", 2, frameInterval},
		{"a lone producer again", 1000, 0},
	} {
		for i := range 100 {
			if got := p.after(i%phase.sharedEach == 0); i >= 20 && got != phase.want {
				t.Fatalf("%s: interval after frame %d = %v, want %v", phase.load, i, got, phase.want)
			}
		}
	}
}

func TestPausesOfTrimEndBeforeRingIsFull(t *testing.T) {
	for _, logs := range []int{300, 10000} {
		for _, since := range []time.Duration{time.Second, 10 * time.Second, time.Hour} {
			all, period := trimPause(logs, since)*time.Duration(logs/syncFilesMax), min(since, trimAfter)
			if all < period/4 || all > period/2 {
				t.Errorf("pauses for %d logs, %v after the last trim = %v, want a quarter to half of %v", logs, since, all, period)
			}
		}
	}
}

func TestRareAppendsDoNotKeepRingYoung(t *testing.T) {
	l, later := lap{began: testNow}, testNow.Add(time.Hour)
	if got := l.age(999, 1000, later); got != time.Hour {
		t.Errorf("age of an unfinished lap = %v, want 1h", got)
	}
	if got := l.age(1000, 1000, later); got != 0 {
		t.Errorf("age after a whole lap = %v, want 0", got)
	}
}
