package markdown

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the generated parts of cmd/manual/SETTINGS.md and cmd/manual/METRICS.md")

// CheckGenerated compares the generated parts of a page in the directory cmd/manual with the given texts. With -update, it writes
// them. In the page, a part lies between the lines <!-- generated: NAME --> and <!-- end -->.
func CheckGenerated(t *testing.T, name string, parts map[string]string) {
	t.Helper()
	old, err := os.ReadFile("../manual/" + name)
	if err != nil {
		t.Fatal(err)
	}
	page := string(old)
	for part, text := range parts {
		begin, end := "<!-- generated: "+part+" -->\n", "<!-- end -->\n"
		before, rest, begins := strings.Cut(page, begin)
		_, after, ends := strings.Cut(rest, end)
		if !begins || !ends {
			t.Fatalf("cmd/manual/%s lacks the lines %q and %q", name, begin, end)
		}
		page = before + begin + "\n" + text + "\n" + end + after
	}
	switch {
	case page == string(old):
	case *update:
		if err := os.WriteFile("../manual/"+name, []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("cmd/manual/%s differs from the code; to write it anew, run the tests of this package with -run %s -update\n"+
			"only in the page:\n%s\nonly in the code:\n%s", name, t.Name(), linesOnlyIn(string(old), page), linesOnlyIn(page, string(old)))
	}
}

// linesOnlyIn returns the lines of a text that the other text lacks.
func linesOnlyIn(text, other string) string {
	others := strings.Split(other, "\n")
	return strings.Join(slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return slices.Contains(others, line) }), "\n")
}

// TableHead returns the first two lines of a table in Markdown.
func TableHead(columns ...string) string {
	return TableRow(columns...) + strings.Repeat("|---", len(columns)) + "|\n"
}

// TableRow returns one line of a table in Markdown.
func TableRow(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// Code returns the words as code in Markdown.
func Code(separator string, words ...string) string {
	if len(words) == 0 {
		return ""
	}
	return "`" + strings.Join(words, "`"+separator+"`") + "`"
}

var markdownEscaper = strings.NewReplacer("|", `\|`, "*", `\*`, "<", `\<`, "__", `\_\_`)

// Description returns the description of a setting or metric in Markdown. A description must be a sentence.
func Description(t *testing.T, name, text string) string {
	t.Helper()
	if !strings.Contains(text, " ") || !strings.HasSuffix(text, ".") {
		t.Errorf("description of %s = %q, want a sentence", name, text)
	}
	return markdownEscaper.Replace(text)
}
