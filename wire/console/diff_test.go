package console

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func textsWithout(mark string, lines []diffLine) (texts []string) {
	for _, line := range lines {
		if line.Mark != mark {
			texts = append(texts, line.Text)
		}
	}
	return texts
}

func fewestChanges(a, b []string) int {
	switch {
	case len(a) == 0 || len(b) == 0:
		return len(a) + len(b)
	case a[0] == b[0]:
		return fewestChanges(a[1:], b[1:])
	}
	return 1 + min(fewestChanges(a[1:], b), fewestChanges(a, b[1:]))
}

func TestDiffHasBothTextsAndFewestChanges(t *testing.T) {
	texts := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c"}), 0, 9)
	rapid.Check(t, func(t *rapid.T) {
		a, b := texts.Draw(t, "a"), texts.Draw(t, "b")
		got, want := diff(a, b), fewestChanges(a, b)
		if !slices.Equal(textsWithout(lineAdded, got), a) || !slices.Equal(textsWithout(lineRemoved, got), b) || len(textsWithout(lineKept, got)) != want {
			t.Errorf("diff = %q, want both texts and %d changes", got, want)
		}
	})
}

func TestDiffReplacesAllLinesAboveLimit(t *testing.T) {
	a, b := append(slices.Repeat([]string{"a"}, 2000), "same"), append(slices.Repeat([]string{"b"}, 2000), "same")
	if got, want := len(diff(a, b)), len(a)+len(b); got != want {
		t.Errorf("lines = %d, want %d", got, want)
	}
}

func TestChangesOmitDistantLinesAndCommas(t *testing.T) {
	var got strings.Builder
	for _, line := range withContext(diff(strings.Fields("a b c d e f g h i j"), strings.Fields("A b c d e f g h i j, k"))) {
		got.WriteString(line.Mark + line.Text)
	}
	if want := "-a+A b c d… h i j,+k"; got.String() != want {
		t.Errorf("changes = %q, want %q", &got, want)
	}
}
