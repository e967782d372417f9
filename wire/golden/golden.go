// Package golden is for tests: it compares encoded bytes with those that an earlier version wrote.
package golden

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update-golden", false, "rewrite the golden files of encoded bytes")

// Check compares each encoded value with the value of the same name in a file in testdata. Each line of the file has a
// name and a value.
func Check(t *testing.T, file string, encoded map[string][]byte) {
	t.Helper()
	got := make(map[string]string, len(encoded))
	for name, b := range encoded {
		got[name] = readable(b)
	}
	if *update {
		var lines strings.Builder
		for _, name := range slices.Sorted(maps.Keys(got)) {
			fmt.Fprintf(&lines, "%s: %s\n", name, got[name])
		}
		if err := os.WriteFile(file, []byte(lines.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		name, want, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		if got[name] != want {
			t.Errorf("%s is encoded as\n%s\nbut other versions encode it as\n%s\n"+
				"only new fields at the end are allowed: if there is no other change, run the test with -update-golden",
				name, got[name], want)
		}
		delete(got, name)
	}
	for name := range got {
		t.Errorf("%s has no line in %s: run the test with -update-golden, and check that no other line changes", name, file)
	}
}

var text = regexp.MustCompile(`[ -~]{3,}`)

// readable returns b in hexadecimal, but shows each text in b as a quoted string.
func readable(b []byte) string {
	var parts []string
	add := func(b []byte) {
		if len(b) > 0 {
			parts = append(parts, fmt.Sprintf("%x", b))
		}
	}
	end := 0
	for _, at := range text.FindAllIndex(b, -1) {
		add(b[end:at[0]])
		parts = append(parts, fmt.Sprintf("%q", b[at[0]:at[1]]))
		end = at[1]
	}
	add(b[end:])
	return strings.Join(parts, " ")
}
