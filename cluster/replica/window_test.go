package replica

import (
	"testing"
	"time"
)

func TestWindowKeepsPathBusyWithShortQueue(t *testing.T) {
	for name, c := range map[string]struct {
		rate     int64 // bytes per second
		latency  time.Duration
		produced int64 // bytes per second
	}{
		"a slow disk nearby":     {rate: 4 << 20, latency: time.Millisecond},
		"a fast disk nearby":     {rate: 500 << 20, latency: time.Millisecond},
		"a fast disk far away":   {rate: 100 << 20, latency: 80 * time.Millisecond},
		"logs that grow quickly": {rate: 100 << 20, latency: 20 * time.Millisecond, produced: 30 << 20},
	} {
		var w Window
		roundTrip := func() time.Duration {
			return max(c.latency, time.Duration(w.Bytes())*time.Second/time.Duration(c.rate))
		}
		for range 1000 {
			w.Acknowledged(w.PieceBytes(), roundTrip(), c.produced*int64(roundTrip())/int64(time.Second))
		}
		took := roundTrip()
		if rate := w.Bytes() * int64(time.Second) / int64(took); rate < c.rate*9/10 {
			t.Errorf("%s: rate = %d with a window of %d bytes, want about %d", name, rate, w.Bytes(), c.rate)
		}
		unqueued := max(c.latency, minWindowBytes*time.Second/time.Duration(c.rate), harmlessRoundTrip)
		if took > unqueued*5/2 {
			t.Errorf("%s: round trip = %v, want at most 2.5 times %v", name, took, unqueued)
		}
	}
}

func TestWindowHoldsTwiceWhatProducersAppendWithinItsLimit(t *testing.T) {
	var w Window
	w.Acknowledged(minPieceBytes, time.Millisecond, 0)
	for appended, want := range map[int64]int64{2 << 20: 4 << 20, 1 << 30: maxWindowBytes} {
		slow := w
		slow.Acknowledged(minPieceBytes, time.Second, appended)
		if slow.Bytes() != want {
			t.Errorf("window after a slow piece and %d appended bytes = %d, want %d", appended, slow.Bytes(), want)
		}
	}
}
