//go:build !unix

package main

import (
	"context"
	"os"
	"os/exec"
)

func runWithSignals(_ context.Context, command *exec.Cmd) error { return command.Run() }

func endLike(state *os.ProcessState) int { return state.ExitCode() }
