package console

import (
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// chart shows one or two lines over the last hour, or over a shorter time if the brokers have started recently. The
// template "chart" draws the lines as SVG, so the page needs no script for them.
type chart struct {
	Title string
	Note  string // what exactly the lines show, for a tooltip
	Top   string // value at the upper edge
	Peak  string // largest value, if it is above the upper edge of the chart; otherwise ""
	Since string // time at the left edge
	Width int    // width of the SVG's view box: the largest number of points in a line; the height is chartHeight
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

// spanOf returns the shortest span that covers a history.
func spanOf(history []wire.Sample) span {
	for _, s := range spans {
		if len(history) <= s.samples {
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

// newChart returns a chart of a history. It calls format to turn a value into text.
func newChart(title, note string, history []wire.Sample, format func(int64) string, lines ...series) chart {
	over := spanOf(history)
	c := chart{Title: title, Note: note, Since: over.name, Width: over.samples / over.step, Lines: make([]line, len(lines))}
	points := make([][]int64, len(lines))
	for i, l := range lines {
		points[i] = pointsOf(history, int64(over.step), l.value)
	}
	top, peak := scaleOf(points)
	if c.Top = format(top); peak > top {
		c.Peak = format(peak)
	}
	for i, l := range lines {
		var now int64
		if len(history) > 0 {
			now = l.value(&history[len(history)-1])
		}
		c.Lines[i] = line{Name: l.name, Now: format(now), Path: pathOf(points[i], c.Width, top)}
	}
	return c
}

// burst is a factor. If the largest value exceeds burst * 90th percentile, the upper edge of the chart is at twice the
// 90th percentile. So a short peak does not make the rest of the lines look flat.
const burst = 5

// scaleOf returns the value at the upper edge of a chart, and the largest value.
func scaleOf(lines [][]int64) (top, peak int64) {
	peak = 1
	var usual int64
	for _, points := range lines {
		if len(points) == 0 {
			continue
		}
		sorted := slices.Sorted(slices.Values(points))
		usual, peak = max(usual, sorted[(len(sorted)-1)*9/10]), max(peak, sorted[len(sorted)-1])
	}
	if usual > 0 && peak/burst > usual {
		return 2 * usual, peak
	}
	return peak, peak
}

// pointsOf divides a history into groups of consecutive samples, and returns the mean of each group. step is the number of samples in
// a group. Each sample stays in its group when the page is updated, so the line moves, but keeps its form.
func pointsOf(history []wire.Sample, step int64, value func(*wire.Sample) int64) (points []int64) {
	for from := 0; from < len(history); {
		to, sum := from, int64(0)
		for ; to < len(history) && history[to].Interval/step == history[from].Interval/step; to++ {
			sum += value(&history[to])
		}
		points = append(points, sum/int64(to-from))
		from = to
	}
	return points
}

// pathOf returns the SVG path of a line through the points. The last point is at the right edge of the chart.
func pathOf(points []int64, width int, top int64) string {
	path := make([]byte, 0, 8*len(points)+8)
	first := width - len(points) + 1
	for i, value := range points {
		command := byte('L')
		if i == 0 {
			command = 'M'
		}
		path = append(path, command)
		path = strconv.AppendInt(path, int64(max(first+i, 0)), 10)
		path = append(path, ' ')
		path = strconv.AppendInt(path, chartHeight-int64(float64(min(value, top))/float64(top)*(chartHeight-2)), 10)
	}
	if len(points) == 1 {
		path = append(path, "h-1"...) // a line needs two points
	}
	return string(path)
}
