package console

import (
	"slices"
	"strings"
)

const (
	// maxDiffSteps bounds the time and the memory of diff. It suffices for about 2,000 changed lines.
	maxDiffSteps = 2 << 20
	// contextLines is the number of unchanged lines that are shown before and after a change.
	contextLines = 3
)

// diffLine is a line of a comparison.
type diffLine struct {
	Mark string
	Text string
}

// The marks of lines.
const (
	lineKept    = " "
	lineAdded   = "+"
	lineRemoved = "-"
	linesHidden = "…"
)

// diff returns the fewest changes that turn the lines a into b, with Myers' algorithm. If that takes too long, it
// replaces all lines. A comma at the end of a line is no change, since JSON adds it only because of the next line.
func diff(a, b []string) []diffLine {
	var rounds []diffRound
	for steps := 0; steps < maxDiffSteps; {
		changes := len(rounds)
		round := make(diffRound, changes+1)
		for removed := range round {
			x := 0
			if changes > 0 {
				x, _ = rounds[changes-1].extend(removed)
			}
			y := x + changes - 2*removed
			for steps++; x < len(a) && y < len(b) && strings.TrimSuffix(a[x], ",") == strings.TrimSuffix(b[y], ","); steps++ {
				x, y = x+1, y+1
			}
			if x == len(a) && y == len(b) {
				return traceBack(a, b, rounds, removed)
			}
			round[removed] = x
		}
		rounds = append(rounds, round)
	}
	return append(marked(lineRemoved, a...), marked(lineAdded, b...)...)
}

// diffRound says how many old lines a fixed number of changes can cover. The index is the number of removals among the changes.
type diffRound []int

// extend chooses one more change, so that there are the given number of removals. It returns the old lines covered then.
func (r diffRound) extend(removed int) (x int, mark string) {
	if removed == 0 || removed < len(r) && r[removed-1] < r[removed] {
		return r[removed], lineAdded
	}
	return r[removed-1] + 1, lineRemoved
}

// traceBack follows the choices of diff from the end of both texts to their start.
func traceBack(a, b []string, rounds []diffRound, removed int) []diffLine {
	var lines []diffLine
	x, y := len(a), len(b)
	for _, round := range slices.Backward(rounds) {
		changed, mark := round.extend(removed)
		for ; x > changed; x, y = x-1, y-1 {
			lines = append(lines, diffLine{lineKept, b[y-1]})
		}
		if mark == lineAdded {
			y--
			lines = append(lines, diffLine{mark, b[y]})
		} else {
			x, removed = x-1, removed-1
			lines = append(lines, diffLine{mark, a[x]})
		}
	}
	slices.Reverse(lines)
	return append(marked(lineKept, b[:y]...), lines...)
}

func marked(mark string, texts ...string) []diffLine {
	lines := make([]diffLine, len(texts))
	for i, text := range texts {
		lines[i] = diffLine{mark, text}
	}
	return lines
}

// withContext hides the lines that are far from all changes. It returns nil if nothing has changed.
func withContext(lines []diffLine) (shown []diffLine) {
	changed := func(l diffLine) bool { return l.Mark != lineKept }
	if !slices.ContainsFunc(lines, changed) {
		return nil
	}
	for i, line := range lines {
		if slices.ContainsFunc(lines[max(i-contextLines, 0):min(i+contextLines+1, len(lines))], changed) {
			shown = append(shown, line)
		} else if i == 0 || shown[len(shown)-1].Mark != linesHidden {
			shown = append(shown, diffLine{Mark: linesHidden})
		}
	}
	return shown
}
