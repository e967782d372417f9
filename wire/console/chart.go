package console

import (
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// chart shows one or two lines over the last hour, or over a shorter time if the brokers have started recently. The
// template "chart" draws the lines as SVG, so the page needs no script for them.
type chart struct {
	Title string
	Note  string    // what exactly the lines show, for a tooltip
	Scale [3]string // values at the upper edge, in the middle and at the lower edge
	Since string    // time at the left edge
	Width int       // width of the SVG's view box: the largest number of points in a line; the height is chartHeight
	Lines []line
}

// line is one line of a chart.
type line struct {
	Name string
	Now  string
	Path string // attribute d of an SVG path
}

const chartHeight = 100

// span is a time range for a chart.
type span struct {
	name    string
	samples int
	step    int // number of samples that share a point: more points would only make the page larger
}

var spans = []span{
	{"5 minutes ago", int(5 * time.Minute / wire.SampleTime), 1},
	{"15 minutes ago", int(15 * time.Minute / wire.SampleTime), 1},
	{"1 hour ago", wire.MaxSamples, 4},
}

// spanOf returns the shortest span that covers a curve.
func spanOf(c curve) span {
	for _, s := range spans {
		if len(c.points) == 0 || c.now-c.points[0].at < int64(s.samples) {
			return s
		}
	}
	return spans[len(spans)-1]
}

// series describes one line of a chart: its name, and a function that returns the value of a sample.
type series struct {
	name  string
	value func(*wire.Sample) int64
}

// curve has the values of one line, oldest first.
type curve struct {
	name   string
	points []point
	now    int64 // interval at the right edge; without a point there, the present value is unknown
}

// point is a value with the number of its interval: see wire.Sample.
type point struct{ at, value int64 }

// unit says how a chart labels its values.
type unit struct {
	format      func(int64) string
	least, base int64 // the upper edge is a multiple of least * base^n, so that the labels are round
}

var (
	inNumbers          = unit{grouped, 10, 10}
	inNumbersPerSecond = unit{rate, 10, 10}
	inBytesPerSecond   = unit{volume, 2 * int64(wire.SampleTime/time.Second), 8}
	inNanoseconds      = unit{nanoseconds, int64(10 * time.Microsecond), 10}
)

// newChart returns a chart of a history.
func newChart(title, note string, history []wire.Sample, in unit, lines ...series) chart {
	curves := make([]curve, len(lines))
	for i, l := range lines {
		curves[i].name = l.name
		for j := range history {
			curves[i].points = append(curves[i].points, point{history[j].Interval, l.value(&history[j])})
			curves[i].now = history[j].Interval
		}
	}
	return drawChart(title, note, in, curves...)
}

// drawChart returns a chart of curves that cover the same time. The scale includes the highest point.
func drawChart(title, note string, in unit, curves ...curve) chart {
	over := spanOf(curves[0])
	c := chart{Title: title, Note: note, Since: over.name, Width: over.samples / over.step, Lines: make([]line, len(curves))}
	means, top := make([][]point, len(curves)), int64(1)
	for i, l := range curves {
		means[i] = meansOf(l.points, int64(over.step))
		for _, p := range means[i] {
			top = max(top, p.value)
		}
	}
	top = in.roundUp(top)
	c.Scale = [3]string{in.format(top), in.format(top / 2), "0"}
	for i, l := range curves {
		c.Lines[i] = line{Name: l.name, Now: "–", Path: pathOf(means[i], over, l.now, top)}
		if last := len(l.points) - 1; last >= 0 && l.points[last].at == l.now {
			c.Lines[i].Now = in.format(l.points[last].value)
		}
	}
	return c
}

// roundUp returns a round value for the upper edge of a chart.
func (u unit) roundUp(top int64) int64 {
	step := u.least
	for top/step >= u.base {
		step *= u.base
	}
	return (top + step - 1) / step * step
}

// meansOf divides samples into groups, and returns the mean of each group. step is the number of intervals in a group. Each
// sample stays in its group when the page is updated, so the line moves, but keeps its form.
func meansOf(samples []point, step int64) (means []point) {
	for from := 0; from < len(samples); {
		to, sum := from, int64(0)
		for ; to < len(samples) && samples[to].at/step == samples[from].at/step; to++ {
			sum += samples[to].value
		}
		means = append(means, point{samples[from].at / step * step, sum / int64(to-from)})
		from = to
	}
	return means
}

// maxGap is the largest number of intervals between two points that a line connects.
const maxGap = int64(45 * time.Second / wire.SampleTime)

// pathOf returns the SVG path of a line through the points. The interval "now" is at the right edge of the chart.
func pathOf(points []point, over span, now, top int64) string {
	path := make([]byte, 0, 8*len(points)+8)
	begins := func(i int) bool { return i == 0 || i == len(points) || points[i].at-points[i-1].at > maxGap }
	for i, p := range points {
		command := byte('L')
		if begins(i) {
			command = 'M'
		}
		path = append(path, command)
		path = strconv.AppendInt(path, max(int64(over.samples/over.step)-(now-p.at)/int64(over.step), 0), 10)
		path = append(path, ' ')
		path = strconv.AppendInt(path, chartHeight-int64(float64(p.value)*chartHeight/float64(top)), 10)
		if begins(i) && begins(i+1) {
			path = append(path, "h-1"...) // a line needs two points
		}
	}
	return string(path)
}
