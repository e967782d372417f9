package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/measure"
)

// measurement is a part of a scenario. It starts its own brokers and returns some figures.
type measurement struct {
	name string // the flag --only selects measurements by this name
	help string
	take func(ctx context.Context, b *bench) ([]figure, error)
}

// figure is a measured value.
type figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	Note  string  `json:"note,omitempty"`
}

// figures is the report of a scenario that takes one measurement after the other.
type figures []figure

func (all figures) write(w io.Writer) {
	for _, f := range all {
		fmt.Fprintf(w, "%s\t%.4g %s\t%s\n", f.Name, f.Value, f.Unit, f.Note)
	}
}

func (figures) failure() error { return nil }

// figuresScenario returns a scenario that takes all measurements, or those that --only selects.
func figuresScenario(name, short string, all []measurement) scenario {
	var long strings.Builder
	long.WriteString("Brokers and clients share this machine. The measurements:\n")
	for _, m := range all {
		fmt.Fprintf(&long, "  %-12s %s\n", m.name, m.help)
	}
	only := ""
	return scenario{
		name: name, short: short, long: long.String(), example: name + " --only '^" + all[0].name + "'",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&only, "only", "", "take only measurements whose name matches this regular expression")
		},
		run: func(ctx context.Context, b *bench) (report, error) {
			chosen, err := selected(only, all, func(m measurement) string { return m.name })
			if err != nil {
				return nil, err
			}
			var taken figures
			for _, m := range chosen {
				fmt.Fprintln(b.progress, m.name)
				found, err := m.take(ctx, b)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", m.name, err)
				}
				taken = append(taken, found...)
			}
			return taken, nil
		},
	}
}

// medianOf returns the median of several times as a figure in ms.
func medianOf(name string, took []time.Duration) figure {
	q := measure.NewQuantiles(took)
	return figure{Name: name, Value: millis(q.P50), Unit: "ms", Note: fmt.Sprintf("median of %d; largest %s", q.N, short(q.Max))}
}

// millis returns a duration as the value of a figure in ms.
func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// micros returns a duration in µs.
func micros(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }

// short formats a duration for a report, with only a few digits.
func short(d time.Duration) string {
	switch {
	case d >= 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	case d >= 10*time.Millisecond:
		return d.Round(time.Millisecond).String()
	}
	return d.Round(10 * time.Microsecond).String()
}
