package page

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

// section lists the faults of a part of the run.
type section struct {
	Name     string
	Timeline *timeline // nil if the run has only one section, whose timeline is that of the whole run
	Faults   []listed
	Longest  time.Duration // longest time without an acknowledgement
}

// listed is a fault in the list.
type listed struct {
	*chaos.Fault
	Number int // from 1 on
}

const (
	maxSections       = 30
	sectionIntervals  = 240
	maxListed         = 5000 // faults that the page lists
	longestOneSection = 90 * time.Second
)

// sections divides the faults of a run into sections. The last result is the number of faults that are not listed.
func sections(r *chaos.Result, whole reach) ([]section, int) {
	faults := r.Timeline[:min(len(r.Timeline), maxListed)]
	leftOut := len(r.Timeline) - len(faults)
	total := whole.to - whole.from
	if total <= longestOneSection {
		return []section{newSection("", faults, 0)}, leftOut
	}
	// Sections end at round times. So the first section may be short, and then the run needs one more section.
	length := max(stepFor(total, maxSections-1), time.Minute)
	step := stepFor(length, sectionIntervals)
	whole = whole.whole(step)
	series := r.Load.Series(whole.from, whole.to, step)
	var all []section
	next := 0
	for from := whole.from; from < whole.to; {
		part := reach{from, from.Truncate(length) + length}
		if whole.to < part.to+length/4 { // the rest is too short for a section of its own
			part.to = whole.to
		}
		first := next
		for next < len(faults) && (faults[next].Begun < part.to || part.to == whole.to) {
			next++
		}
		s := newSection(clock(part.from.Truncate(time.Second))+" to "+clock(part.to.Truncate(time.Second)), faults[first:next], first)
		s.Timeline = draw(s.Name, part, step, cut(series, int((part.from-whole.from)/step), int((part.to-whole.from)/step)), r)
		all = append(all, s)
		from = part.to
	}
	return all, leftOut
}

// cut returns copies of all series with only the intervals in the range [first, end).
func cut(all []history.Series, first, end int) []history.Series {
	parts := slices.Clone(all)
	for i := range parts {
		parts[i].Intervals = parts[i].Intervals[first:end]
	}
	return parts
}

func newSection(name string, faults []*chaos.Fault, before int) section {
	s := section{Name: name}
	for i, f := range faults {
		s.Faults = append(s.Faults, listed{f, before + i + 1})
		s.Longest = max(s.Longest, f.Gap())
	}
	return s
}

// Outcome returns the effects of the fault in the words of the page.
func (l listed) Outcome() string {
	if !l.Effective() {
		return "no effect"
	}
	words := map[string]string{
		"epoch": "other leaders", "isr": "fewer replicas in sync", "controller": "another controller", "gap": "clients had to wait",
	}
	var effects []string
	for _, effect := range l.Effect {
		if text, known := words[effect]; known {
			effect = text
		}
		effects = append(effects, effect)
	}
	return strings.Join(effects, ", ")
}

// Healthy returns the time until all replicas were in sync again.
func (l listed) Healthy() string {
	if l.Healed == 0 {
		return "not before the next fault"
	}
	return duration(untilHealthy(l.Fault))
}
