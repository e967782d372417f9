package page

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/measure"
)

// spreads shows a row for each distribution of times, all on one logarithmic axis.
type spreads struct {
	Ticks []tick
	Grid  string // SVG path of the vertical lines at the ticks
	Kinds []kindSpread
}

// kindSpread has the distributions for a kind of fault.
type kindSpread struct {
	Fault string
	Rows  []spread
}

// spread is a row of a diagram, with a mark for each measured time.
type spread struct {
	Client  string // or "", if the times do not belong to a client
	Color   string // CSS class with the color that the client has in the timeline
	Missing int    // number of faults without a measured time, because the next fault came before the recovery
	Marks   string // SVG path
	Median  string // SVG path of the median
	measure.Quantiles

	times []time.Duration
}

// silences returns how long clients waited for an acknowledgement, for each kind of fault and each client. Like Result.Gaps, it leaves
// out faults that had no effect.
func silences(r *chaos.Result) spreads {
	var clients []string // in the order of the timeline
	if r.Load != nil {
		clients = r.Load.Clients()
	}
	var all []kindSpread
	for _, kind := range kinds(r) {
		byClient := make(map[string][]time.Duration)
		for _, f := range r.Timeline {
			if f.Kind == kind && f.Effective() {
				for client, gap := range f.Gaps {
					byClient[client] = append(byClient[client], gap)
				}
			}
		}
		k := kindSpread{Fault: kind}
		for _, client := range slices.Sorted(maps.Keys(byClient)) {
			color := ""
			if i := slices.Index(clients, client); i >= 0 {
				color = fmt.Sprintf("c%d", i)
			}
			k.Rows = append(k.Rows, spread{Client: client, Color: color, times: byClient[client]})
		}
		if len(k.Rows) > 0 {
			all = append(all, k)
		}
	}
	return newSpreads(all)
}

// recoveries returns how long it took until all replicas were in sync again, for each kind of fault.
func recoveries(r *chaos.Result) spreads {
	var all []kindSpread
	for _, kind := range kinds(r) {
		var row spread
		for _, f := range r.Timeline {
			switch {
			case f.Kind != kind || !f.Effective():
			case f.Healed == 0:
				row.Missing++
			default:
				row.times = append(row.times, untilHealthy(f))
			}
		}
		if len(row.times)+row.Missing > 0 {
			all = append(all, kindSpread{kind, []spread{row}})
		}
	}
	return newSpreads(all)
}

// kinds returns the kinds of all faults, sorted.
func kinds(r *chaos.Result) []string {
	found := make(map[string]bool)
	for _, f := range r.Timeline {
		found[f.Kind] = true
	}
	return slices.Sorted(maps.Keys(found))
}

// newSpreads draws all distributions on one axis, which covers the shortest and the longest time.
func newSpreads(all []kindSpread) spreads {
	s := spreads{Kinds: all}
	var times []time.Duration
	for _, k := range all {
		for _, row := range k.Rows {
			times = append(times, row.times...)
		}
	}
	if len(times) == 0 {
		return s
	}
	axis := newLogAxis(slices.Min(times), slices.Max(times))
	x := func(t time.Duration) string { return coordinate(chartWidth * axis.at(t)) }
	for _, t := range axis.ticks(6) {
		s.Ticks = append(s.Ticks, newTick(axis.at(t), roundName(t)))
		s.Grid += "M" + x(t) + " 0v100"
	}
	for _, k := range all {
		for i := range k.Rows {
			row := &k.Rows[i]
			if row.Quantiles = measure.NewQuantiles(row.times); row.N == 0 {
				continue
			}
			var marks strings.Builder
			for _, t := range row.times {
				marks.WriteString("M" + x(t) + " 25v50")
			}
			row.Marks, row.Median = marks.String(), "M"+x(row.P50)+" 5v90"
		}
	}
	return s
}
