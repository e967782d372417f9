package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// diff has the lines in which the Go files differ from a commit. The text of a line is the result of withoutAlignment.
type diff struct {
	added   map[string]map[int]string // text by path and line number
	removed map[string]int            // number of removed lines by text
}

func diffSince(root, commit string) (*diff, error) {
	// The options override the user's configuration of git. A renamed file counts as removed and added; see takeNew.
	command := exec.Command("git", "-c", "core.quotePath=false", "diff", "--no-color", "--no-ext-diff", "--no-textconv",
		"--no-prefix", "--no-renames", "--unified=0", "--inter-hunk-context=0", commit, "--", "*.go")
	command.Dir = root
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("git diff %s: %w", commit, err)
	}
	return parseDiff(string(out))
}

func parseDiff(text string) (*diff, error) {
	d := &diff{added: map[string]map[int]string{}, removed: map[string]int{}}
	var path string
	var next int // number of the next added line
	var inHeader bool
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, "diff "):
			inHeader = true
		case strings.HasPrefix(line, "@@ "):
			inHeader = false
			_, added, _ := strings.Cut(line, " +")
			if _, err := fmt.Sscanf(added, "%d", &next); err != nil {
				return nil, fmt.Errorf("read %q in the diff of %s: %w", line, path, err)
			}
		case inHeader:
			if name, found := strings.CutPrefix(line, "+++ "); found {
				path = strings.TrimSpace(name)
			}
		case line[0] == '-':
			d.removed[withoutAlignment(line[1:])]++
		case line[0] == '+':
			if d.added[path] == nil {
				d.added[path] = map[int]string{}
			}
			d.added[path][next] = withoutAlignment(line[1:])
			next++
		}
	}
	return d, nil
}

// withoutAlignment returns a line without the white space that gofmt changes when the lines around it change.
func withoutAlignment(line string) string { return strings.Join(strings.Fields(line), " ") }

// takeNew reports whether a line is new. A line that has only moved, also to another file, is not new. Each removed line
// excuses one added line, so a second copy is new.
func (d *diff) takeNew(path string, line int) bool {
	text, added := d.added[path][line]
	if added && d.removed[text] > 0 {
		d.removed[text]--
		return false
	}
	return added
}
