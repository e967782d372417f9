// Command packed finds new lines of Go that do several things at once. The part format of .ci/run fails if there is one.
//
// It compares the files that git knows with a commit, and must run in the root of the repository:
//
//	$ go run ./.ci/packed COMMIT
//	storage/log.go:80: the header hides a statement: write it on a line of its own
//
// rules.go says which lines are packed, and diff.go which lines are new.
package main

import (
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: packed COMMIT")
		os.Exit(2)
	}
	problems, err := check(".", os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "packed:", err)
		os.Exit(1)
	}
	for _, problem := range problems {
		fmt.Println(problem)
	}
	if len(problems) > 0 {
		os.Exit(1)
	}
}

// check returns a message for each packed line in a repository that is newer than a commit.
func check(root, commit string) (problems []string, _ error) {
	diff, err := diffSince(root, commit)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(diff.added)) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(root, path), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, found := range findPacked(file) {
			if line := files.Position(found.at).Line; diff.takeNew(path, line) {
				problems = append(problems, fmt.Sprintf("%s:%d: %s", path, line, found.problem))
			}
		}
	}
	return problems, nil
}
