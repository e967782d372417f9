package engines

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var prepared = flag.String("prepared", "", "absolute path of the `directory` that .ci/run prepare has filled")

// release is a directory of the prepared one, which has the results of cmd/release in dist.
type release string

const (
	oldRelease release = "old" // the newest released commit, as version 1.1.0
	newRelease release = "new" // this version, as version 1.2.0, which is the one in the pages
)

// patience only ends a step that hangs. It is long enough for a busy machine.
const patience = 5 * time.Minute

// shell runs scripts as a user would, in a directory of its own.
type shell struct {
	t         *testing.T
	directory string
	env       []string // variables in addition to those of the test
	name      string   // unique prefix for the names of containers, volumes and namespaces; $NAME in scripts
}

// newShell returns a shell in whose directory dist is the new release. It skips the test if there is no Docker.
func newShell(t *testing.T) *shell {
	t.Helper()
	if *prepared == "" {
		t.Skip("needs real engines: .ci/run prepare engines")
	}
	sh := &shell{t: t, directory: t.TempDir(), name: fmt.Sprintf("troupe-check-%x", time.Now().UnixMilli())}
	sh.env = []string{"NAME=" + sh.name, "PREPARED=" + *prepared}
	sh.need("Docker", "docker version --format 'Docker {{.Server.Version}}'")
	sh.unpack(newRelease)
	return sh
}

// need skips the test unless the script succeeds. The script should print the version of the program. ".ci/run engines" lists
// what is lacking, and fails.
func (sh *shell) need(what, script string) {
	sh.t.Helper()
	output, err := sh.try(script)
	if err != nil {
		sh.t.Skipf("lacks %s: %v", what, err)
	}
	sh.t.Log(output)
}

// unpack replaces dist with a release, as cmd/release does.
func (sh *shell) unpack(r release) {
	sh.t.Helper()
	sh.run("rm -rf dist && cp -a \"$PREPARED/" + string(r) + "/dist\" dist")
}

// write creates a file in the directory of the shell.
func (sh *shell) write(name, content string) {
	sh.t.Helper()
	if err := os.WriteFile(filepath.Join(sh.directory, name), []byte(content), 0o644); err != nil {
		sh.t.Fatal(err)
	}
}

// command returns the process for a script, which ends at its first failure.
func (sh *shell) command(ctx context.Context, script string) *exec.Cmd {
	command := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", script)
	command.Dir = sh.directory
	command.Env = append(os.Environ(), sh.env...)
	command.WaitDelay = time.Second // children of a killed script keep its output open
	return command
}

// try runs a script, and returns its standard output. The error has the script and both outputs.
func (sh *shell) try(script string) (string, error) {
	// The context of the test ends before its cleanups, which run scripts too.
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stderr strings.Builder
	command := sh.command(ctx, script)
	command.Stderr = &stderr
	stdout, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), err
}

// run returns the standard output of a script. It ends the test if the script fails.
func (sh *shell) run(script string) string {
	sh.t.Helper()
	begun := time.Now()
	output, err := sh.try(script)
	if err != nil {
		sh.t.Fatal(err)
	}
	sh.t.Logf("%5.1f s  %s", time.Since(begun).Seconds(), script)
	return output
}

// await repeats a script until it succeeds, and returns its standard output.
func (sh *shell) await(script string) string {
	sh.t.Helper()
	for begun := time.Now(); ; time.Sleep(time.Second) {
		output, err := sh.try(script)
		if err == nil {
			sh.t.Logf("%5.1f s  until %s", time.Since(begun).Seconds(), script)
			return output
		}
		if time.Since(begun) > patience {
			sh.t.Fatalf("after %v: %v", patience, err)
		}
	}
}

// atEnd runs a script at the end of the test, before those of earlier calls.
func (sh *shell) atEnd(script string) {
	sh.t.Cleanup(func() {
		if _, err := sh.try(script); err != nil {
			sh.t.Error(err)
		}
	})
}

// onFailure shows the output of a script, such as logs, if the test has failed. Call it after the atEnd that removes them.
func (sh *shell) onFailure(script string) {
	sh.t.Cleanup(func() {
		if sh.t.Failed() {
			output, _ := sh.try("set +e; exec 2>&1; " + script)
			sh.t.Logf("%s\n%s", script, output)
		}
	})
}

// load copies an image from Docker to the nodes of Kubernetes. The variable ENGINES_LOAD has the command for that. A cluster of
// kind needs none.
func (sh *shell) load(image string) {
	sh.t.Helper()
	command := os.Getenv("ENGINES_LOAD")
	if command == "" {
		cluster, isKind := strings.CutPrefix(sh.run("kubectl config current-context"), "kind-")
		if !isKind {
			sh.t.Skip(`lacks a way to copy images to Kubernetes: set ENGINES_LOAD to a command such as "minikube image load"`)
		}
		command = "kind load docker-image --name " + cluster
	}
	sh.run(command + " " + image)
}
