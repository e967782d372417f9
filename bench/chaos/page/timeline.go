package page

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

// timeline shows the faults, and below them the throughput and the latency of each client, over the same time.
type timeline struct {
	Name    string // name of the timeline for screen readers
	Clients []string
	Ticks   []tick // of the time axis
	Lanes   []lane
	Charts  []chart
	Rows    []row // the values of all intervals

	Violations string // SVG path with a mark at the time of each violation that the report describes
}

// lane has the faults of one kind, as SVG paths.
type lane struct {
	Kind     string
	Faults   string // from the start of each fault until all processes ran again
	Recovery string // from then on until all replicas were in sync again
}

// chart has a line for each client.
type chart struct {
	Title string
	Note  string
	Ticks []tick
	Grid  string // SVG path of the horizontal lines at the ticks
	Lines []string
}

// row has the values of an interval.
type row struct {
	At     string
	Cells  []string // for each client: acknowledged records per second, median latency, p99
	Faults string   // kinds of the faults during the interval
}

// The view box of each SVG has this size. The browser stretches it to the size of the chart.
const (
	chartWidth  = 1000
	chartHeight = 100
)

// reach is a half-open range of time.
type reach struct{ from, to time.Duration }

// x returns the horizontal position of a time in the view box.
func (r reach) x(at time.Duration) float64 {
	at = min(max(at, r.from), r.to)
	return chartWidth * float64(at-r.from) / float64(max(r.to-r.from, 1))
}

// whole returns the part of a range that consists of whole intervals. At the edges of the range, a shorter interval would look
// like a fault, because it has fewer records.
func (r reach) whole(step time.Duration) reach {
	inner := reach{(r.from + step - 1).Truncate(step), r.to.Truncate(step)}
	if inner.from >= inner.to {
		return r
	}
	return inner
}

// maxIntervals limits the number of intervals in a timeline: more of them could not be distinguished on a screen.
const maxIntervals = 600

// The list steps has the lengths that an interval can have.
var steps = []time.Duration{
	250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour, 6 * time.Hour, 24 * time.Hour,
}

// stepFor returns the shortest step that divides a time into at most the given number of parts.
func stepFor(total time.Duration, count int) time.Duration {
	i := slices.IndexFunc(steps, func(step time.Duration) bool { return total <= time.Duration(count)*step })
	if i < 0 {
		return total / time.Duration(count)
	}
	return steps[i]
}

// newTimeline draws the whole run.
func newTimeline(r *chaos.Result, whole reach) *timeline {
	step := stepFor(whole.to-whole.from, maxIntervals)
	whole = whole.whole(step)
	return draw("the run", whole, step, r.Load.Series(whole.from, whole.to, step), r)
}

// draw returns the timeline of a range of time. The intervals of all series begin at the start of this range.
func draw(name string, over reach, step time.Duration, all []history.Series, r *chaos.Result) *timeline {
	t := &timeline{Name: name, Ticks: timeTicks(over), Lanes: lanes(over, r.Timeline)}
	for _, witness := range r.Witnesses {
		if witness.At >= over.from && witness.At < over.to && witness.At > 0 {
			t.Violations += "M" + coordinate(over.x(witness.At)) + " 10v80"
		}
	}
	for _, s := range all {
		t.Clients = append(t.Clients, s.Client)
	}
	t.Charts = []chart{throughput(all, step), latency(all)}
	if len(all) > 0 {
		t.Rows = rows(over, step, all, r.Timeline)
	}
	return t
}

// timeTicks returns up to seven labels at round times.
func timeTicks(over reach) []tick {
	step := max(stepFor(over.to-over.from, 6), time.Second)
	if over.to-over.from > 20*time.Second {
		step = max(step, 10*time.Second)
	}
	var ticks []tick
	for at := (over.from + step - 1).Truncate(step); at <= over.to; at += step {
		ticks = append(ticks, newTick(over.x(at)/chartWidth, clock(at)))
	}
	return ticks
}

// coordinate formats a coordinate with at most one decimal.
func coordinate(v float64) string {
	return strings.TrimSuffix(strconv.FormatFloat(v, 'f', 1, 64), ".0")
}

// lanes returns a lane for each kind of fault in a range of time.
func lanes(over reach, faults []*chaos.Fault) []lane {
	var all []lane
	for _, f := range faults {
		if max(f.Ended, f.Healed) < over.from || f.Begun >= over.to {
			continue
		}
		i, known := slices.BinarySearchFunc(all, f.Kind, func(l lane, kind string) int { return strings.Compare(l.Kind, kind) })
		if !known {
			all = slices.Insert(all, i, lane{Kind: f.Kind})
		}
		all[i].Faults += bar(over, f.Begun, f.Ended)
		if f.Healed > f.Ended {
			all[i].Recovery += bar(over, f.Ended, f.Healed)
		}
	}
	return all
}

// bar returns the SVG path of a rectangle from the top to the bottom of a chart.
func bar(over reach, from, to time.Duration) string {
	if to < over.from || from >= over.to {
		return ""
	}
	left := over.x(from)
	width := coordinate(over.x(to) - left)
	return "M" + coordinate(left) + " 0h" + width + "v" + strconv.Itoa(chartHeight) + "h-" + width + "z"
}

// throughput draws the acknowledged records per second.
func throughput(all []history.Series, step time.Duration) chart {
	var busy []float64 // all rates above 0
	for _, s := range all {
		for _, interval := range s.Intervals {
			if interval.Acknowledged > 0 {
				busy = append(busy, rateOf(interval, step))
			}
		}
	}
	c := chart{Title: "Acknowledged records per second"}
	top := 1.0
	if len(busy) > 0 {
		slices.Sort(busy)
		peak := busy[len(busy)-1]
		// After a fault, a client gets many acknowledgements at once. If the chart were as high as this peak, the usual rate would look like 0.
		if top = roundUp(min(peak, 2*busy[len(busy)/2])); peak > top {
			c.Note = "peak " + count(int64(peak))
		}
	}
	for _, share := range []float64{0, 0.5, 1} {
		c.addTick(share, count(int64(top*share)))
	}
	for _, s := range all {
		heights := make([]float64, len(s.Intervals))
		for i, interval := range s.Intervals {
			heights[i] = min(rateOf(interval, step)/top, 1)
		}
		c.Lines = append(c.Lines, path(heights))
	}
	return c
}

// rateOf returns the acknowledged records per second.
func rateOf(interval history.Interval, step time.Duration) float64 {
	return float64(interval.Acknowledged) / step.Seconds()
}

// roundUp returns the next higher round number, such as 200, 250 or 3,000.
func roundUp(v float64) float64 {
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, digits := range []float64{1, 1.5, 2, 2.5, 3, 4, 5, 6, 8} {
		if v <= digits*unit {
			return digits * unit
		}
	}
	return 10 * unit
}

// latency draws the 99th percentile of the latencies on a logarithmic axis.
func latency(all []history.Series) chart {
	least, most := time.Duration(math.MaxInt64), time.Duration(0)
	for _, s := range all {
		for _, interval := range s.Intervals {
			if interval.Answered > 0 {
				least, most = min(least, interval.P99), max(most, interval.P99)
			}
		}
	}
	c := chart{Title: "Time until the acknowledgement, 99th percentile"}
	if most == 0 {
		return c
	}
	axis := newLogAxis(least, most)
	for _, t := range axis.ticks(5) {
		c.addTick(axis.at(t), roundName(t))
	}
	for _, s := range all {
		heights := make([]float64, len(s.Intervals))
		for i, interval := range s.Intervals {
			if heights[i] = math.NaN(); interval.Answered > 0 {
				heights[i] = axis.at(interval.P99)
			}
		}
		c.Lines = append(c.Lines, path(heights))
	}
	return c
}

// addTick adds a horizontal line with a label. The parameter "share" is the height of the line, divided by the height of
// the chart.
func (c *chart) addTick(share float64, text string) {
	c.Ticks = append(c.Ticks, newTick(1-share, text))
	c.Grid += "M0 " + coordinate(chartHeight*(1-share)) + "h" + strconv.Itoa(chartWidth)
}

// path returns the SVG path of a line. The argument has the height of the line in the middle of each interval, from 0 to 1. The line
// is interrupted where a height is NaN.
func path(heights []float64) string {
	var out strings.Builder
	command := "M"
	for i, height := range heights {
		if math.IsNaN(height) {
			command = "M"
			continue
		}
		x := chartWidth * (float64(i) + 0.5) / float64(len(heights))
		out.WriteString(command + coordinate(x) + " " + coordinate(chartHeight*(1-height)))
		if command == "M" {
			out.WriteString("h0") // with the round ends of the line, a single value is visible as a dot
		}
		command = "L"
	}
	return out.String()
}

// rows returns the values of all intervals.
func rows(over reach, step time.Duration, all []history.Series, faults []*chaos.Fault) []row {
	rows := make([]row, len(all[0].Intervals))
	for i := range rows {
		rows[i].At = clock(over.from + time.Duration(i)*step)
		for _, s := range all {
			interval, median, p99 := s.Intervals[i], "–", "–"
			if interval.Answered > 0 {
				median, p99 = duration(interval.Median), duration(interval.P99)
			}
			rows[i].Cells = append(rows[i].Cells, count(int64(rateOf(interval, step)+0.5)), median, p99)
		}
	}
	for _, f := range faults {
		if f.Ended < over.from || f.Begun >= over.to {
			continue
		}
		first, last := int((max(f.Begun, over.from)-over.from)/step), int((min(f.Ended, over.to-1)-over.from)/step)
		for i := first; i <= min(last, len(rows)-1); i++ {
			rows[i].Faults = strings.TrimPrefix(rows[i].Faults+", "+f.Kind, ", ")
		}
	}
	return rows
}
