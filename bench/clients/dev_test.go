package clients

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The test takes the name of each file, its code and the command line from cmd/manual/TESTING.md.
func TestExamplesOfTestingPagePass(t *testing.T) {
	skipWithBootstrap(t)
	page, errPage := os.ReadFile("../../cmd/manual/TESTING.md")
	modules, errModules := filepath.Abs("kafkajs/node_modules")
	venv, errVenv := filepath.Abs("../../.ci/cache/venv/bin")
	if err := errors.Join(errPage, errModules, errVenv); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ language, installed, passed string }{
		{"python", venv + "/pytest", "1 passed"},
		{"java", "java/target", "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0"},
		{"js", modules, "pass 1"},
	} {
		t.Run(c.language, func(t *testing.T) {
			if _, err := os.Stat(c.installed); err != nil {
				missing(t, "%s does not exist", c.installed)
			}
			example := regexp.MustCompile("(?s)`([^`]+)`:\n\n```" + c.language + "\n(.*?)```\n\n```sh\n(troupe dev .*?)```").FindSubmatch(page)
			if example == nil {
				t.Fatal("the page has no example with a file, its code and a command")
			}
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", string(example[3]))
			cmd.Dir = t.TempDir()
			cmd.Env = append(os.Environ(), "NODE_PATH="+modules, "PATH="+filepath.Dir(binary)+":"+venv+":"+os.Getenv("PATH"))
			file := filepath.Join(cmd.Dir, string(example[1]))
			err := errors.Join(os.CopyFS(cmd.Dir, os.DirFS("testdata/junit")), os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, example[2], 0o600))
			if err != nil {
				t.Fatal(err)
			}
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), c.passed) {
				t.Errorf("%s= %v, want success and %q; output:\n%s", example[3], err, c.passed, out)
			}
		})
	}
}
