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
	Load     string                    `json:"load"`
	Quantity string                    `json:"quantity"`
	Values   map[string][]float64      `json:"values"` // by contestant, one for each round
	Ratios   map[string]measure.Spread `json:"ratios"` // by other contestant: the value of thisVersion divided by the other's, in each round
}

// compare calculates the ratios from the rounds that both contestants have completed.
func (row *smallRow) compare() {
	own := row.Values[thisVersion]
	for other, theirs := range row.Values {
		var each []float64
		for round := range min(len(own), len(theirs)) {
			if theirs[round] != 0 {
				each = append(each, own[round]/theirs[round])
			}
		}
		if other != thisVersion && len(each) > 0 {
			row.Ratios[other] = measure.NewSpread(each)
		}
	}
}

// adder returns a function that adds a value of one round.
func (r *smallReport) adder(contestant, load string) func(quantity string, value float64) {
	return func(quantity string, value float64) {
		i := slices.IndexFunc(r.Rows, func(row smallRow) bool { return row.Load == load && row.Quantity == quantity })
		if i < 0 {
			i = len(r.Rows)
			r.Rows = append(r.Rows, smallRow{load, quantity, map[string][]float64{}, map[string]measure.Spread{}})
		}
		r.Rows[i].Values[contestant] = append(r.Rows[i].Values[contestant], value)
		r.Rows[i].compare()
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
			fmt.Fprintf(w, "\t%s\t%s", medianAndRange(measure.NewSpread(row.Values[other])), medianAndRange(row.Ratios[other]))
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
