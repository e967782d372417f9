package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	codeBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan   = regexp.MustCompile("`[^`\n]*`")
	linkTarget = regexp.MustCompile(`(?:\]\(| (?:src|srcset|href)=")([^)"\s]+)`) // in Markdown or HTML
)

// link leads from one file of the repository to another. The paths begin at the root.
type link struct{ from, to, anchor string }

// readManual returns the README and all that its links lead to: the pages, their pictures, and files such as the alert rules.
func readManual(repository fs.FS) (manual []file, _ error) {
	for queue := []link{{to: "README.md"}}; len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		if slices.ContainsFunc(manual, func(f file) bool { return f.name == next.to }) {
			continue
		}
		content, err := fs.ReadFile(repository, next.to)
		if err != nil {
			return nil, fmt.Errorf("follow a link of %s: %w", next.from, err)
		}
		f := file{next.to, content, 0o644}
		manual, queue = append(manual, f), append(queue, f.links()...)
	}
	return manual, nil
}

// links returns the links of a page that stay in the repository.
func (f file) links() (links []link) {
	if path.Ext(f.name) != ".md" {
		return nil
	}
	prose := codeSpan.ReplaceAll(codeBlock.ReplaceAll(f.content, nil), nil)
	for _, found := range linkTarget.FindAllSubmatch(prose, -1) {
		switch name, anchor, _ := strings.Cut(string(found[1]), "#"); {
		case name == "":
			links = append(links, link{f.name, f.name, anchor})
		case !strings.Contains(name, "://"):
			links = append(links, link{f.name, path.Join(path.Dir(f.name), name), anchor})
		}
	}
	return links
}

// copyManual writes the manual to a directory, with the layout of the repository.
func copyManual(directory string) error {
	manual, err := readManual(os.DirFS("."))
	if err != nil {
		return err
	}
	for _, f := range manual {
		name := filepath.Join(directory, filepath.FromSlash(f.name))
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, f.content, f.mode); err != nil {
			return err
		}
	}
	return nil
}
