package main

import (
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func source(statements ...string) string {
	return "package p\n\nfunc f() {\n" + strings.Join(statements, "\n") + "\n}\n"
}

func TestOnlyPackedStatementsAreFound(t *testing.T) {
	for statement, want := range map[string]string{
		"if a {}":                               "",
		"if err := f(); err != nil {}":          "",
		"if p.n, err = f(); err != nil {}":      "",
		"if p.n = f(); p.n.ok() {}":             "",
		"if got, want := f(), 3; got > want {}": "",
		"switch n := f(); { case n > 0: }":      "",
		"switch n := f(); n {}":                 "",
		"switch v := f(); v.(type) {}":          "",
		"for a, b := 0, 1; ; a, b = b, a+b {}":  "",
		"a, b, c := f()":                        "",
		"a, b, c = b, c, a":                     "",

		"if f(); a {}":                     hiddenStatement,
		"if <-done; a {}":                  hiddenStatement,
		"if n++; n > 3 {}":                 hiddenStatement,
		"if n += 2; n > 3 {}":              hiddenStatement,
		"if p.a = f(); p.b {}":             hiddenStatement,
		"if err = f(); p.err != nil {}":    hiddenStatement,
		"if n := f(); a { g(n) }":          hiddenStatement,
		"if a, b = f(), g(); a {}":         hiddenStatement,
		"if a {} else if f(); b {}":        hiddenStatement,
		"switch n = f(); { case a: g(n) }": hiddenStatement,
		"switch f(); v.(type) {}":          hiddenStatement,
		"go func() { if f(); a {} }()":     hiddenStatement,

		"a, b = 1, 2":                       manyValues,
		"a, b := 1, 2":                      manyValues,
		"var a, b = 1, 2":                   manyValues,
		"const a, b = 1, 2":                 manyValues,
		"if a { b, c = 1, 2 }":              manyValues,
		"if a, b, c := 1, 2, 3; a+b > c {}": manyValues,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", source(statement), 0)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, found := range findPacked(file) {
			got += found.problem
		}
		if got != want {
			t.Errorf("problem of %q = %q, want %q", statement, got, want)
		}
	}
}

func TestOldLinesPassAlsoAfterRenameOrMove(t *testing.T) {
	for _, name := range []string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"} { // in a hook, they name the project's repository
		t.Setenv(name, "")
		if err := os.Unsetenv(name); err != nil {
			t.Fatal(err)
		}
	}
	root := t.TempDir()
	git := func(args ...string) string {
		out, err := exec.Command("git", append([]string{"-C", root}, args...)...).Output()
		if err != nil {
			t.Fatalf("git %v: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	write := func(name string, statements ...string) {
		if err := os.WriteFile(filepath.Join(root, name), []byte(source(statements...)), 0o600); err != nil {
			t.Fatal(err)
		}
		git("add", name)
	}
	git("init")
	write("kept.go", "if stays(); a {} // aligned", "if moves(); a {}", "if changes(); a {}")
	write("old.go", "a, b, c = 1, 2, 3")
	released := git("write-tree")

	git("mv", "old.go", "renamed.go")
	write("kept.go", "g()", "if stays(); a {}    // aligned", "if changes(); b {}")
	write("new.go", "\tif moves(); a {}", "if moves(); a {}", "x, y, z = 1, 2, 3")

	got, err := check(root, released)
	want := []string{"kept.go:6: " + hiddenStatement, "new.go:5: " + hiddenStatement, "new.go:6: " + manyValues}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("problems = %q, %v; want %q", got, err, want)
	}
	if _, err := check(root, "no-such-commit"); err == nil {
		t.Error("check against an unknown commit succeeded, want an error")
	}
}
