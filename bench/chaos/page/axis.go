package page

import (
	"math"
	"time"
)

// logAxis is a logarithmic axis for times. Its ends are 1, 2 or 5 times a power of ten.
type logAxis struct{ from, to float64 } // decimal logarithms of the ends, in seconds

// shortest is the lower limit of times on a logAxis. Shorter times are shown at the position of this limit.
const shortest = 100 * time.Microsecond

func logOf(t time.Duration) float64 { return math.Log10(max(t, shortest).Seconds()) }

// round lists the logarithms of the round numbers 1, 2, 5 and 10.
var round = []float64{0, math.Log10(2), math.Log10(5), 1}

// newLogAxis returns an axis that reaches from the shortest to the longest of the given times.
func newLogAxis(least, most time.Duration) logAxis {
	const tolerance = 1e-9
	var a logAxis
	low, high := logOf(least), logOf(most)
	for _, digit := range round {
		if v := math.Floor(low+tolerance) + digit; v <= low+tolerance {
			a.from = v
		}
		if v := math.Ceil(high-tolerance) - digit; v >= high-tolerance {
			a.to = v
		}
	}
	if a.to-a.from < tolerance {
		a.to++
	}
	return a
}

// at returns the position of a time, from 0 to 1.
func (a logAxis) at(t time.Duration) float64 {
	return min(max((logOf(t)-a.from)/(a.to-a.from), 0), 1)
}

// ticks returns the times that get a label: 1, 2 and 5 times the powers of ten. If there are more of them than the limit, ticks returns
// only the powers of ten.
func (a logAxis) ticks(limit int) []time.Duration {
	var all, decades []time.Duration
	for power := math.Floor(a.from); power <= a.to+0.01; power++ {
		for i, digit := range round[:3] {
			if v := power + digit; v > a.from-0.01 && v < a.to+0.01 {
				t := time.Duration(math.Pow(10, v+9) + 0.5).Round(shortest)
				all = append(all, t)
				if i == 0 {
					decades = append(decades, t)
				}
			}
		}
	}
	if len(all) <= limit || len(decades) < 2 {
		return all
	}
	return decades
}

// roundName formats the time of a tick: 200 ms, 5 s.
func roundName(t time.Duration) string {
	if t < time.Second {
		return coordinate(t.Seconds()*1e3) + "\u00a0ms"
	}
	return coordinate(t.Seconds()) + "\u00a0s"
}

// tick is a label of an axis.
type tick struct {
	At   string // position in percent of the length of the axis
	Text string
	Edge string // "start" or "end" if the label is at this end of the axis, or ""
}

// newTick returns the label at a position from 0 to 1.
func newTick(at float64, text string) tick {
	t := tick{At: percent(at), Text: text}
	switch {
	case at < 0.02:
		t.Edge = "start"
	case at > 0.98:
		t.Edge = "end"
	}
	return t
}

func percent(share float64) string { return coordinate(100*share) + "%" }
