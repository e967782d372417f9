package wire

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestPackageCommentListsTheFiles(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	listed := regexp.MustCompile(`[a-z_/]+\.go\b`).FindAllString(string(doc), -1)
	for _, name := range listed {
		if _, err := os.Stat(name); err != nil {
			t.Errorf("doc.go names %s: %v, want a file that exists", name, err)
		}
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		exempt := name == "doc.go" || strings.HasPrefix(name, "codec_") || strings.HasSuffix(name, "_test.go")
		if !exempt && !slices.Contains(listed, name) {
			t.Errorf("doc.go does not name %s: add it to the list of files", name)
		}
	}
}
