//go:build unix

package main

import (
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
)

// passedSignals are the signals that troupe dev passes on to its command.
var passedSignals = []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}

// runWithSignals runs a command, and passes on the signals that have reached only this process.
func runWithSignals(ctx context.Context, command *exec.Cmd) error {
	// The handlers stay until the process ends, so that neither a late signal nor a closed stderr replaces the command's exit code.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signals := make(chan os.Signal, len(passedSignals))
	signal.Notify(signals, slices.DeleteFunc(slices.Clone(passedSignals), signal.Ignored)...) // after nohup, the command ignores SIGHUP too
	var w witness
	w.start(ctx)
	defer w.stop()
	if ctx.Err() != nil {
		return errInterrupted
	}
	if err := command.Start(); err != nil {
		return cannotRun(command.Args[0], err)
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	for {
		select {
		case err := <-ended:
			return err
		case sig := <-signals:
			group, _ := syscall.Getpgid(command.Process.Pid) // like Signal, it fails only if the command has ended
			if !w.saw(ctx, sig) || group != syscall.Getpgrp() {
				_ = command.Process.Signal(sig)
			}
		}
	}
}

// witness shows whether a signal went to the whole process group, as Ctrl-C does. The command then has the signal already, and
// many programs skip their cleanup after a second one.
//
// Go does not reveal the sender of a signal. So the witness is a process "cat" in the same group, which dies of any such signal.
// It also ends with troupe, because its input closes.
type witness struct {
	cat  *exec.Cmd // nil on a system without sh or cat; all signals are then passed on
	in   io.Writer
	out  io.Reader
	seen os.Signal // the signal of which the last cat has died, until saw has reported it
}

func (w *witness) start(ctx context.Context) {
	cat := exec.CommandContext(context.WithoutCancel(ctx), "/bin/sh", "-c", "ulimit -c 0; exec cat") // no core file after SIGQUIT
	in, errIn := cat.StdinPipe()
	out, errOut := cat.StdoutPipe()
	if errIn != nil || errOut != nil || cat.Start() != nil {
		return
	}
	if w.cat, w.in, w.out = cat, in, out; !w.echoes() {
		w.stop()
	}
}

func (w *witness) stop() {
	if w.cat != nil {
		_ = w.cat.Process.Kill() // it may have ended already
		_ = w.cat.Wait()
		w.cat = nil
	}
}

// echoes reports whether cat lives. A process with a pending fatal signal cannot answer, so no time limit is needed.
func (w *witness) echoes() bool {
	probe := []byte{'\n'}
	_, _ = w.in.Write(probe) // if this fails, so does the read
	_, err := w.out.Read(probe)
	return err == nil
}

// saw reports whether the whole process group has got a signal. It reports each signal once.
func (w *witness) saw(ctx context.Context, sig os.Signal) bool {
	if cat := w.cat; cat != nil && !w.echoes() {
		w.stop()
		status, _ := cat.ProcessState.Sys().(syscall.WaitStatus)
		w.seen = status.Signal()
		w.start(ctx)
	}
	if w.seen != sig {
		return false
	}
	w.seen = nil
	return true
}

// endLike returns the exit code of a process, or dies of the same signal: a shell ends its script after Ctrl-C only if the
// running program has died of SIGINT.
func endLike(state *os.ProcessState) int {
	status, _ := state.Sys().(syscall.WaitStatus)
	if !status.Signaled() {
		return state.ExitCode()
	}
	// Go would ignore other signals, or print its goroutines. The first process of a container cannot kill itself.
	sig := status.Signal()
	if slices.Contains([]syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL}, sig) && os.Getpid() != 1 {
		signal.Reset(sig)
		_ = syscall.Kill(os.Getpid(), sig)
		elapses(context.Background(), sameSignal) // another thread may get the signal
	}
	return exitSignal + int(sig)
}
