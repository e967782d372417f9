package main

import (
	"fmt"
	"io"
	"iter"
	"math"
	"strconv"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/wire"
)

// ratio compares one quantity of two systems of a comparison, over all rounds.
type ratio struct {
	Load     string         `json:"load"`
	Quantity string         `json:"quantity"`
	Higher   bool           `json:"higher_is_better"`
	Base     string         `json:"base"`        // name of the system whose values are the divisors
	Test     string         `json:"test"`        // name of the other system
	BaseSeen measure.Spread `json:"base_values"` // valid only for this machine, like test_values
	TestSeen measure.Spread `json:"test_values"`
	Ratio    measure.Spread `json:"ratio"` // value of test divided by that of base, in each round
	LeftOut  int            `json:"disturbed_rounds"`
	Noisy    bool           `json:"noisy"` // whether other processes disturbed too many rounds
}

// ratios are the report of a comparison.
type ratios []ratio

// ratios calculates the result from the undisturbed rounds. If all rounds were disturbed, it uses them all.
func (c comparison) ratios(calm, all []round, wanted int) (found ratios) {
	leftOut, noisy := len(all)-len(calm), len(calm) < wanted
	if len(calm) == 0 {
		calm = all
	}
	for _, q := range c.quantities {
		for i, test := range c.tests {
			var base, values, each []float64
			for _, r := range calm {
				a, b := r.base.values[q], r.tests[i].values[q]
				base, values = append(base, a), append(values, b)
				if a > 0 {
					each = append(each, b/a)
				}
			}
			found = append(found, ratio{
				Load: c.name, Quantity: q.name, Higher: q.higher, Base: c.base.name, Test: test.name,
				BaseSeen: measure.NewSpread(base), TestSeen: measure.NewSpread(values), Ratio: measure.NewSpread(each),
				LeftOut: leftOut, Noisy: noisy,
			})
		}
	}
	return found
}

func (ratios) failure() error { return nil }

// write prints Markdown tables, which can be copied into a page. Successive comparisons of the same systems share a table.
func (all ratios) write(w io.Writer) {
	noisy, header, load := false, "", ""
	for row := range all.rows() {
		if h := row.header(); h != header {
			if header != "" {
				fmt.Fprintln(w)
			}
			fmt.Fprint(w, h)
			header, load = h, ""
		}
		first := row[0]
		shown, better := first.Load, "lower"
		if load == first.Load {
			shown = ""
		}
		load = first.Load
		if first.Higher {
			better = "higher"
		}
		fmt.Fprintf(w, "| %s\t| %s\t| %s\t", shown, first.Quantity, number(first.BaseSeen.Median))
		for _, r := range row {
			mark := ""
			if r.Noisy {
				mark, noisy = " *", true
			}
			fmt.Fprintf(w, "| %s\t| %s%s\t", number(r.TestSeen.Median), r.Ratio, mark)
		}
		fmt.Fprintf(w, "| %s\t|\n", better)
	}
	fmt.Fprintln(w, "\nEach ratio is the median of the undisturbed rounds (of all rounds if all were disturbed), with the range in "+
		"brackets. Brokers and clients share this machine, so absolute values mean little.")
	if noisy {
		fmt.Fprintln(w, "* Other processes or the hypervisor disturbed too many rounds: measure again on an idle machine.")
	}
}

// rows returns the ratios, grouped by the rows of the tables. A row shows one quantity of one comparison, with a ratio for
// each system that is compared with the base.
func (all ratios) rows() iter.Seq[ratios] {
	return func(yield func(ratios) bool) {
		for begin, end := 0, 0; begin < len(all); begin = end {
			a := &all[begin]
			for end = begin + 1; end < len(all) && all[end].Load == a.Load && all[end].Quantity == a.Quantity && all[end].Base == a.Base; {
				end++
			}
			if !yield(all[begin:end]) {
				return
			}
		}
	}
}

// header returns the head of the table that a row belongs to.
func (all ratios) header() string {
	titles, lines := fmt.Sprintf("| Load\t| Measured\t| %s\t", all[0].Base), "|---\t|---\t|---:\t"
	for _, r := range all {
		titles += fmt.Sprintf("| %s\t| %s : %s\t", r.Test, r.Test, r.Base)
		lines += "|---:\t|---:\t"
	}
	return titles + "| Better\t|\n" + lines + "|---\t|\n"
}

// number formats a value with three significant digits, and with commas between thousands.
func number(v float64) string {
	if v == 0 {
		return "0"
	}
	digits := 2 - int(math.Floor(math.Log10(math.Abs(v))))
	if digits > 0 {
		return strconv.FormatFloat(v, 'f', digits, 64)
	}
	unit := math.Pow10(-digits)
	return wire.GroupDigits(int64(math.Round(v/unit)*unit), ",")
}
