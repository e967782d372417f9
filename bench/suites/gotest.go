package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// copyModule copies the source of a Go module to the temporary directory, and returns the path of the copy. The go.mod in
// the given folder of Troupe's source sets the version of the module. The dependencies of the tests come from the go.mod in
// the copy.
func (b *bed) copyModule(ctx context.Context, module, folder string) (string, error) {
	root, err := testbed.ModuleDir(ctx)
	if err != nil {
		return "", err
	}
	download := exec.CommandContext(ctx, "go", "mod", "download", "-json", module)
	download.Dir = filepath.Join(root, folder)
	out, err := download.Output()
	if err != nil {
		return "", fmt.Errorf("download the source of %s: %w\n%s", module, err, out)
	}
	var source struct{ Dir, Version string }
	if err := json.Unmarshal(out, &source); err != nil {
		return "", fmt.Errorf("read the output of go mod download: %w", err)
	}
	fmt.Fprintf(b.progress, "compiling the tests of %s %s\n", module, source.Version)
	to := filepath.Join(b.work, "source")
	return to, os.CopyFS(to, os.DirFS(source.Dir))
}

// buildTests compiles the tests of a package in the directory dir, and passes args on to "go test". Each run has another directory. With
// -trimpath, Go still finds the compiled packages of an earlier run in its cache.
func (b *bed) buildTests(ctx context.Context, dir string, args ...string) error {
	return b.command(ctx, dir, "go", append([]string{"test", "-c", "-trimpath", "-o", b.tests()}, args...)...)
}

// tests returns the path of the program that buildTests compiles.
func (b *bed) tests() string { return filepath.Join(b.work, "tests") }

// runTests runs the compiled tests whose names match a regular expression, and returns the result of each test.
func (b *bed) runTests(ctx context.Context, dir, match string, environment ...string) ([]result, error) {
	test := exec.CommandContext(ctx, "go", "tool", "test2json", "-t", b.tests(), "-test.v=test2json", "-test.timeout=30m", "-test.run="+match)
	test.Dir, test.Env = dir, append(os.Environ(), environment...)
	test.Stderr = b.output
	testbed.EndWithChildren(test)
	events, err := test.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := test.Start(); err != nil {
		return nil, err
	}
	results, readErr := b.readEvents(events)
	if err := errors.Join(readErr, test.Wait()); err != nil && failure(results) == nil {
		return results, fmt.Errorf("the tests ended with an error: %w", err) // for example after a panic in a goroutine
	}
	return results, nil
}

// readEvents returns the results in the output of test2json, and writes the output of the tests to b.output.
func (b *bed) readEvents(events io.Reader) (results []result, err error) {
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return results, nil
		} else if err != nil {
			return results, err
		}
		var event struct {
			Action, Test, Output string
			Elapsed              float64 // seconds
		}
		if json.Unmarshal(line, &event) != nil {
			event.Output = string(line)
		}
		if _, err := b.output.WriteString(event.Output); err != nil {
			return results, err
		}
		switch event.Action {
		case pass, fail, skip:
			if event.Test != "" { // otherwise it is the result of the package
				results = append(results, result{event.Test, event.Action, time.Duration(event.Elapsed * float64(time.Second))})
			}
		}
	}
}

// command runs a command. The output of the command goes to the file with the output of the tests.
func (b *bed) command(ctx context.Context, dir, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, b.output, b.output
	testbed.EndWithChildren(cmd)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s in %s: %w", cmd, dir, err)
	}
	return nil
}
