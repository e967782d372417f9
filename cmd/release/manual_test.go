package main

import (
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

const repository = "../.."

// manualByName fails if a link leads to no file.
func manualByName(t *testing.T) map[string]file {
	t.Helper()
	files, err := readManual(os.DirFS(repository))
	if err != nil {
		t.Fatal(err)
	}
	manual := map[string]file{}
	for _, f := range files {
		manual[f.name] = f
	}
	return manual
}

var (
	heading  = regexp.MustCompile(`(?m)^#+ (.+)$`)
	noAnchor = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

// anchors returns the anchors that GitHub gives the headings of a page.
func anchors(page file) map[string]bool {
	found := map[string]bool{}
	for _, h := range heading.FindAllSubmatch(codeBlock.ReplaceAll(page.content, nil), -1) {
		found[strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(string(h[1])), ""), " ", "-")] = true
	}
	return found
}

func TestAllLinksAndAnchorsOfPagesAreValid(t *testing.T) {
	manual, known := manualByName(t), map[string]map[string]bool{}
	for _, page := range manual {
		for _, l := range page.links() {
			if l.anchor == "" {
				continue
			}
			if known[l.to] == nil {
				known[l.to] = anchors(manual[l.to])
			}
			if !known[l.to][l.anchor] {
				t.Errorf("%s links to #%s, but %s has no such heading", l.from, l.anchor, l.to)
			}
		}
	}
}

func TestLinksLeadFromReadmeToEveryPageAndPicture(t *testing.T) {
	listed, err := exec.CommandContext(t.Context(), "git", "-C", repository, "ls-files", "*.md", "LICENSE", "cmd/manual/images", "cmd/exposition/alerts.yml").Output()
	if err != nil {
		t.Skip("needs git and a checkout: ", err)
	}
	manual := manualByName(t)
	for name := range strings.FieldsSeq(string(listed)) {
		if _, linked := manual[name]; !linked {
			t.Errorf("no link leads to %s, so readers and the packages miss it", name)
		}
	}
}

func TestBrokenLinkIsNamedWithItsPage(t *testing.T) {
	_, err := readManual(fstest.MapFS{
		"README.md": {Data: []byte("`[code](x)`, [web](https://example.org), [a](cmd/A.md#top)")},
		"cmd/A.md":  {Data: []byte("[back](../README.md), ![gone](gone.png)")},
	})
	if want := "cmd/A.md: open cmd/gone.png"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want %q", err, want)
	}
}

func TestOnlyPageAboutUpgradesNamesReleasedCommits(t *testing.T) {
	script, err := os.ReadFile(path.Join(repository, ".ci/run"))
	released := regexp.MustCompile(`(?m)^released=\((.+)\)$`).FindSubmatch(script)
	if released == nil {
		t.Fatalf("found no released commits in .ci/run: %v", err)
	}
	for name, page := range manualByName(t) {
		for commit := range strings.FieldsSeq(string(released[1])) {
			if got, want := strings.Contains(string(page.content), commit[:7]), name == "cmd/manual/OPERATING.md"; got != want && path.Ext(name) == ".md" {
				t.Errorf("%s names the commit %s: %t, want %t", name, commit, got, want)
			}
		}
	}
}
