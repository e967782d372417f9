package chaos

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// script writes a shell script that logs its arguments, and then runs the given lines.
func script(t *testing.T, lines string) (command, log string) {
	t.Helper()
	dir := t.TempDir()
	command, log = filepath.Join(dir, "inject"), filepath.Join(dir, "log")
	text := "#!/bin/sh\necho \"$@\" >>" + log + "\n" + lines + "\n"
	if err := os.WriteFile(command, []byte(text), 0o700); err != nil { //nolint:gosec // the test runs this file
		t.Fatal(err)
	}
	return command, log
}

func externalWith(t *testing.T, command string) *external {
	t.Helper()
	return newExternal(&Config{Dir: t.TempDir(), External: External{Command: command}}, &testbed.Cluster{})
}

func TestExternalCommandGetsFaultAndNumberOfBroker(t *testing.T) {
	command, log := script(t, "")
	// Act counts the brokers from 0, but the command gets numbers from 1.
	if err := externalWith(t, command+" --of mine").Act(t.Context(), 1, ActKill); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(log); err != nil || string(got) != "--of mine kill 2\n" {
		t.Errorf("arguments = %q, %v, want %q", got, err, "--of mine kill 2\n")
	}
}

func TestExitCode64OfExternalCommandMeansUnsupportedFault(t *testing.T) {
	command, _ := script(t, "exit 64")
	if err := externalWith(t, command).Act(t.Context(), 0, ActStop); !errors.Is(err, errUnsupported) {
		t.Errorf("error if the command ends with exit code 64 = %v, want %v", err, errUnsupported)
	}
}

func TestFailureOfExternalCommandShowsItsLastLines(t *testing.T) {
	command, _ := script(t, "echo no such host >&2\nexit 1")
	var failed *commandError
	if err := externalWith(t, command).Act(t.Context(), 0, ActStop); !errors.As(err, &failed) || !strings.Contains(err.Error(), "no such host") {
		t.Errorf("error = %v, want one that ends the run and has the output of the command", err)
	}
}
