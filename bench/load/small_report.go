package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/bench/measure"
)

// smallReport is the report of the scenario "small". It compares the first contestant with each of the others.
type smallReport struct {
	Contestants []string   `json:"contestants"`
	Rows        []smallRow `json:"rows"`
	Notes       []string   `json:"notes"`
	err         error      // why the run has ended early, or nil
}

type smallRow struct {
	Load     string               `json:"load"`
	Quantity string               `json:"quantity"`
	Values   map[string][]float64 `json:"values"` // by contestant, one for each round
}

// adder returns a function that adds a value of one round.
func (r *smallReport) adder(contestant, load string) func(quantity string, value float64) {
	return func(quantity string, value float64) {
		i := slices.IndexFunc(r.Rows, func(row smallRow) bool { return row.Load == load && row.Quantity == quantity })
		if i < 0 {
			i, r.Rows = len(r.Rows), append(r.Rows, smallRow{load, quantity, map[string][]float64{}})
		}
		r.Rows[i].Values[contestant] = append(r.Rows[i].Values[contestant], value)
	}
}

func (r *smallReport) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *smallReport) write(w io.Writer) {
	first, others := r.Contestants[0], r.Contestants[1:]
	fmt.Fprintf(w, "Load\tQuantity\t%s", first)
	for _, other := range others {
		fmt.Fprintf(w, "\t%s\t%s : %[1]s", other, first)
	}
	for _, row := range r.Rows {
		own := measure.NewSpread(row.Values[first])
		fmt.Fprintf(w, "\n%s\t%s\t%s", row.Load, row.Quantity, medianAndRange(own))
		for _, other := range others {
			theirs, quotient := measure.NewSpread(row.Values[other]), "-"
			if theirs.Median != 0 {
				quotient = number(own.Median / theirs.Median)
			}
			fmt.Fprintf(w, "\t%s\t%s", medianAndRange(theirs), quotient)
		}
	}
	fmt.Fprintf(w, "\n\n%s\n", strings.Join(r.Notes, "\n"))
}

func (r *smallReport) failure() error { return r.err }

func medianAndRange(s measure.Spread) string {
	switch s.N {
	case 0:
		return "-"
	case 1:
		return number(s.Median)
	}
	return fmt.Sprintf("%s (%s-%s)", number(s.Median), number(s.Min), number(s.Max))
}
