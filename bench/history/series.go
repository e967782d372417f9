package history

import (
	"math"
	"slices"
	"time"
)

// Series has the acknowledgements and latencies of a client in successive intervals of the same length.
type Series struct {
	Client    string
	Intervals []Interval
}

// Interval is a short time in a Series. The latencies are the times until the acknowledgement of the records that were sent in this
// interval. So a record that waits for the end of a fault counts in the interval in which it was sent.
type Interval struct {
	Acknowledged int           // records that were acknowledged in this interval
	Answered     int           // records that were sent in this interval, and acknowledged at any time
	Unanswered   int           // records that were sent in this interval, and never acknowledged
	Median       time.Duration // median latency, or 0 if Answered is 0
	P99          time.Duration // 99th percentile of the latencies, or 0 if Answered is 0
}

// Begun returns when the first record was sent, or 0 if there is none.
func (h *History) Begun() time.Duration {
	first := time.Duration(math.MaxInt64)
	for _, w := range h.Writers {
		w.mu.Lock()
		if len(w.sends) > 0 {
			first = min(first, w.sends[0].Sent)
		}
		w.mu.Unlock()
	}
	if first == math.MaxInt64 {
		return 0
	}
	return first
}

// Series divides a range of time into intervals of length step, and returns a Series for each client, in the order of
// h.Writers.
func (h *History) Series(from, to, step time.Duration) []Series {
	count := int((to - from + step - 1) / step)
	if count <= 0 {
		return nil
	}
	var all []Series
	var latencies [][][]time.Duration // by series and interval
	for _, w := range h.Writers {
		i := slices.IndexFunc(all, func(s Series) bool { return s.Client == w.Client })
		if i < 0 {
			i = len(all)
			all = append(all, Series{Client: w.Client, Intervals: make([]Interval, count)})
			latencies = append(latencies, make([][]time.Duration, count))
		}
		intervals := all[i].Intervals
		for _, s := range w.Sends() {
			if at := s.Done - from; s.Outcome == Acknowledged && at >= 0 && s.Done < to {
				intervals[at/step].Acknowledged++
			}
			at := (s.Sent - from) / step
			switch {
			case s.Sent < from || s.Sent >= to:
			case s.Outcome == Acknowledged:
				latencies[i][at] = append(latencies[i][at], s.Done-s.Sent)
			default:
				intervals[at].Unanswered++
			}
		}
	}
	for i := range all {
		for at, latencies := range latencies[i] {
			if n := len(latencies); n > 0 {
				slices.Sort(latencies)
				interval := &all[i].Intervals[at]
				interval.Answered, interval.Median, interval.P99 = n, latencies[(n-1)/2], latencies[(n-1)*99/100]
			}
		}
	}
	return all
}

// Availability divides a range of time into intervals of length step, and ignores a shorter one at the end. An interval counts
// as available if every partition acknowledged a record in it, for any client. The result is the share of available intervals.
func (h *History) Availability(from, to, step time.Duration) float64 {
	count := int((to - from) / step)
	if count <= 0 || len(h.Writers) == 0 {
		return 0
	}
	acknowledged := make(map[Place][]bool) // by interval
	for _, w := range h.Writers {
		in := acknowledged[w.Place]
		if in == nil {
			in = make([]bool, count)
			acknowledged[w.Place] = in
		}
		for _, s := range w.Sends() {
			if at := int((s.Done - from) / step); s.Outcome == Acknowledged && s.Done >= from && at < count {
				in[at] = true
			}
		}
	}
	available := 0
	for i := range count {
		all := true
		for _, in := range acknowledged {
			all = all && in[i]
		}
		if all {
			available++
		}
	}
	return float64(available) / float64(count)
}

// Latencies returns the times until the acknowledgement of all acknowledged records for which chosen returns true. The argument of chosen is
// the time at which the record was sent.
func (h *History) Latencies(chosen func(sent time.Duration) bool) []time.Duration {
	var latencies []time.Duration
	for _, w := range h.Writers {
		for _, s := range w.Sends() {
			if s.Outcome == Acknowledged && chosen(s.Sent) {
				latencies = append(latencies, s.Done-s.Sent)
			}
		}
	}
	return latencies
}
