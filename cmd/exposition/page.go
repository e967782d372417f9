package exposition

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// page is a text in Prometheus' format, which requires that all series of a metric are together.
type page struct{ text []byte }

// The types of metrics.
const (
	gauge   = "gauge"
	counter = "counter"
)

// each writes a metric with up to n series. series returns the labels and the value of a series, or false to leave
// the series out.
func (p *page) each(n int, name, kind, help string, series func(i int) (labels string, value float64, ok bool)) {
	begun := false
	for i := range n {
		labels, value, ok := series(i)
		if !ok {
			continue
		}
		if !begun {
			p.head(name, kind, help)
			begun = true
		}
		p.series(name, labels, value)
	}
}

// one writes a gauge with a single series and without labels.
func (p *page) one(name, help string, value float64) {
	p.head(name, gauge, help)
	p.series(name, "", value)
}

func (p *page) head(name, kind, help string) {
	p.text = append(p.text, "# HELP "+name+" "+help+"\n# TYPE "+name+" "+kind+"\n"...)
}

func (p *page) series(name, labels string, value float64) {
	p.text = append(p.text, name...)
	if labels != "" {
		p.text = append(p.text, '{')
		p.text = append(p.text, labels...)
		p.text = append(p.text, '}')
	}
	p.text = append(p.text, ' ')
	if whole := int64(value); float64(whole) == value && math.Abs(value) < 1<<53 {
		p.text = strconv.AppendInt(p.text, whole, 10)
	} else {
		p.text = strconv.AppendFloat(p.text, value, 'g', -1, 64)
	}
	p.text = append(p.text, '\n')
}

// labels returns the text of labels. The arguments are names and values in turn.
func labels(pairs ...string) string {
	var out strings.Builder
	size := 0
	for _, text := range pairs {
		size += len(text) + 2
	}
	out.Grow(size)
	for i := 0; i < len(pairs); i += 2 {
		if i > 0 {
			out.WriteByte(',')
		}
		out.WriteString(pairs[i])
		out.WriteString(`="`)
		out.WriteString(escape(pairs[i+1]))
		out.WriteByte('"')
	}
	return out.String()
}

var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// escape returns the text of a label's value. Clients choose the names of groups, and Prometheus rejects a whole page that is not in
// UTF-8. So a byte that is not valid UTF-8 becomes \x and two digits.
func escape(value string) string {
	if !utf8.ValidString(value) {
		quoted := strconv.Quote(value)
		value = quoted[1 : len(quoted)-1]
	}
	if !strings.ContainsAny(value, "\\\"\n") {
		return value // most names have no such characters
	}
	return escaper.Replace(value)
}

func number(n int32) string { return strconv.Itoa(int(n)) }

func truth(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// families has the metrics of the broker's registry by name.
type families map[string]*dto.MetricFamily

// registered writes the metrics of the registry, sorted by name.
func (p *page) registered(own families) {
	names := make([]string, 0, len(own))
	for name := range own {
		names = append(names, name)
	}
	slices.Sort(names)
	out := bytes.NewBuffer(p.text)
	for _, name := range names {
		_, _ = expfmt.MetricFamilyToText(out, own[name]) // a buffer returns no errors, and a registry has only valid metrics
	}
	p.text = out.Bytes()
}

// sum adds up the values of all series of a metric.
func (f families) sum(name string) (sum float64) {
	for _, m := range f[name].GetMetric() {
		sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
	}
	return sum
}

// durations writes how long the requests of one API took, as a histogram with the given name and labels.
func (p *page) durations(name, labels string, f families, api string) {
	for _, m := range f["troupe_kafka_request_duration_seconds"].GetMetric() {
		if m.GetLabel()[0].GetValue() != api {
			continue
		}
		h := m.GetHistogram()
		for _, b := range h.GetBucket() {
			p.series(name+"_bucket", labels+`,le="`+strconv.FormatFloat(b.GetUpperBound(), 'g', -1, 64)+`"`, float64(b.GetCumulativeCount()))
		}
		p.series(name+"_bucket", labels+`,le="+Inf"`, float64(h.GetSampleCount()))
		p.series(name+"_sum", labels, h.GetSampleSum())
		p.series(name+"_count", labels, float64(h.GetSampleCount()))
	}
}
