package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
)

// Exit codes of shells for a command that has not run, or has not exited.
const (
	exitCannotRun = 126
	exitNotFound  = 127
	exitSignal    = 128 // plus the number of the signal
)

// commandError says that the command of troupe dev has failed. Troupe then ends in the same way, without a message.
type commandError struct{ state *os.ProcessState }

func (e *commandError) Error() string { return e.state.String() }

// findCommand returns an error unless a program exists and may be run.
func findCommand(name string) error {
	if _, err := exec.LookPath(name); err != nil {
		return cannotRun(name, err)
	}
	return nil
}

func cannotRun(name string, err error) error {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return &codeError{exitNotFound, fmt.Errorf("command %q not found: check its name and PATH; a line for the shell needs sh -c", name)}
	}
	return &codeError{exitCannotRun, fmt.Errorf("cannot run the command: %w; a script needs chmod +x, and #! in its first line", err)}
}

// runCommand runs a command to its end. A signal does not end the wait, so the command can still use the brokers while it cleans up.
//
// The command stays in the process group of troupe. So terminals, pipelines and Ctrl-Z work as they do without troupe.
func runCommand(ctx context.Context, args, environ []string, std streams) error {
	command := exec.CommandContext(context.WithoutCancel(ctx), args[0], args[1:]...)
	command.Env, command.Stdin, command.Stdout, command.Stderr = environ, std.in, std.out, std.err
	command.SysProcAttr = endWithThread()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	err := runWithSignals(ctx, command)
	var failed *exec.ExitError
	if errors.As(err, &failed) {
		return &commandError{failed.ProcessState}
	}
	return err
}
