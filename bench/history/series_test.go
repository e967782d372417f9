package history

import (
	"reflect"
	"slices"
	"testing"
	"time"
)

// acknowledge adds a record that was sent and acknowledged at the given times, in milliseconds.
func acknowledge(w *Writer, sent, done int) {
	w.Acknowledge(w.Sending(time.Duration(sent)*time.Millisecond), 0, time.Duration(done)*time.Millisecond)
}

// historyWithPause has two clients, which both write to two partitions for 3 s. Between 1 s and 2 s, partition 1
// acknowledges nothing.
func historyWithPause() *History {
	h := &History{}
	for _, client := range []string{"a", "b"} {
		for partition := range int32(2) {
			w := h.NewWriter(client, Place{"t", partition})
			for sent := 100; sent < 3000; sent += 200 {
				if done := sent + 10; partition == 0 || sent < 1000 || sent > 2000 {
					acknowledge(w, sent, done)
				} else {
					acknowledge(w, sent, 2050)
				}
			}
		}
	}
	return h
}

func TestSeriesCountsLatencyInIntervalOfSend(t *testing.T) {
	got := historyWithPause().Series(0, 3*time.Second, time.Second)
	want := []Interval{
		{Acknowledged: 10, Answered: 10, Median: 10 * time.Millisecond, P99: 10 * time.Millisecond},
		{Acknowledged: 5, Answered: 10, Median: 10 * time.Millisecond, P99: 750 * time.Millisecond},
		{Acknowledged: 15, Answered: 10, Median: 10 * time.Millisecond, P99: 10 * time.Millisecond},
	}
	if all := []Series{{"a", want}, {"b", want}}; !reflect.DeepEqual(got, all) {
		t.Errorf("series = %+v, want %+v", got, all)
	}
}

func TestSeriesIgnoresRecordsOutsideOfItsTime(t *testing.T) {
	h := &History{}
	w := h.NewWriter("a", Place{"t", 0})
	acknowledge(w, 0, 999)
	acknowledge(w, 900, 1500)
	acknowledge(w, 1900, 2000)
	w.Sending(1100 * time.Millisecond) // without an answer
	got := h.Series(time.Second, 2*time.Second, 400*time.Millisecond)
	want := []Series{{"a", []Interval{{Unanswered: 1}, {Acknowledged: 1}, {Answered: 1, Median: 100 * time.Millisecond, P99: 100 * time.Millisecond}}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("series = %+v, want %+v", got, want)
	}
	if got := h.Series(time.Second, time.Second, time.Second); got != nil {
		t.Errorf("series of an empty range of time = %+v, want none", got)
	}
}

func TestAvailabilityNeedsEveryPartition(t *testing.T) {
	h := historyWithPause()
	if got, want := h.Availability(0, 3*time.Second, time.Second), 2.0/3; got != want {
		t.Errorf("availability with a partition that pauses for one of three seconds = %v, want %v", got, want)
	}
	if got := h.Availability(0, 900*time.Millisecond, time.Second); got != 0 {
		t.Errorf("availability without a whole second = %v, want 0", got)
	}
}

func TestLatenciesHaveOnlyChosenRecords(t *testing.T) {
	got := historyWithPause().Latencies(func(sent time.Duration) bool { return sent > 1800*time.Millisecond && sent < 2*time.Second })
	slices.Sort(got)
	want := []time.Duration{10 * time.Millisecond, 10 * time.Millisecond, 150 * time.Millisecond, 150 * time.Millisecond}
	if !slices.Equal(got, want) {
		t.Errorf("latencies = %v, want %v", got, want)
	}
}
