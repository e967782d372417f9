package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupe-mq/troupe/wire/slow"
)

// openTerminal returns the two ends of a pseudo-terminal: the user's, and that of the program.
func openTerminal(t *testing.T) (person, program *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = person.Close() })
	if err := unix.IoctlSetPointerInt(int(person.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(person.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = program.Close() })
	return person, program
}

// sees reads the output of the terminal until it contains a text.
func sees(t *testing.T, person *os.File, want string) {
	t.Helper()
	var text strings.Builder
	for some := make([]byte, 4096); !strings.Contains(text.String(), want); {
		n, err := person.Read(some)
		if err != nil {
			t.Fatalf("terminal = %q, %v, want %q in it", text.String(), err, want)
		}
		text.Write(some[:n])
	}
}

func TestCommandsAskAtTerminalButNotInScripts(t *testing.T) {
	slow.Test(t)
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	for _, c := range []struct {
		args     []string // the command line
		question string
		// script is the exit code without a terminal and without --yes. It is exitUsage if the command, or its flag --confirm,
		// requires --yes in scripts.
		script int
	}{
		{[]string{"topic", "delete", "doomed"}, "Topics with all their records will be deleted permanently: doomed (0 records).", exitDone},
		{[]string{"topic", "delete", "doomed", "--confirm"}, "Topics with all their records will be deleted permanently: doomed (0 records).", exitUsage},
		{[]string{"group", "delete", "doomed"}, "Groups with all their committed offsets will be deleted permanently: doomed.", exitDone},
		{[]string{"group", "delete", "doomed", "--offsets", "--topic=kept"}, "Committed offsets of topic kept in these groups will be deleted permanently: doomed.", exitDone},
		{[]string{"group", "reset", "doomed", "--topic=kept", "--to-earliest"}, "Group doomed will continue at these offsets.", exitUsage},
	} {
		args := append(c.args, bootstrap)
		prepare := func() {
			for _, topic := range []string{"doomed", "kept"} {
				must(t, "", "topic", "create", topic, "--if-not-exists", bootstrap)
			}
			must(t, "", "group", "reset", "doomed", "--topic=kept", "--to-latest", "--yes", bootstrap)
		}
		for answer, code := range map[string]int{"y\n": exitDone, "\n": exitFailed, "\x04": exitFailed} { // \x04 ends the input
			prepare()
			person, program := openTerminal(t)
			var out bytes.Buffer
			cmd := troupe(t, args...)
			cmd.Stdin, cmd.Stdout, cmd.Stderr = program, &out, program
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			sees(t, person, c.question+" Continue? [y/N] ")
			if _, err := person.WriteString(answer); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait() // the exit code is checked below
			if got := cmd.ProcessState.ExitCode(); got != code {
				t.Errorf("%q after the answer %q: exit code = %d, want %d", c.args, answer, got, code)
			}
			if c.script == exitDone && (out.Len() > 0) != (code == exitDone) {
				t.Errorf("%q after the answer %q: stdout = %q, want output only after y", c.args, answer, out.String())
			}
		}
		prepare()
		if got := inProcess(t, "y\n", args...); got.code != c.script || c.script == exitUsage && (got.out != "" || strings.Contains(got.err, "?") || !strings.Contains(got.err, "give --yes")) {
			t.Errorf("%q in a script: exit code = %d, stdout = %q, stderr = %q, want %d", c.args, got.code, got.out, got.err, c.script)
		}
		prepare()
		must(t, "", append(args, "--yes")...)
	}
}

func TestConfirmationCanBeInterrupted(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", "topic", "create", "kept", bootstrap)
	person, program := openTerminal(t)
	cmd := troupe(t, "topic", "delete", "kept", bootstrap)
	cmd.Stdin, cmd.Stderr = program, program
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	sees(t, person, "[y/N] ")
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // the exit code is checked below
	if code := cmd.ProcessState.ExitCode(); code != exitFailed {
		t.Errorf("exit code = %d, want %d", code, exitFailed)
	}
	sees(t, person, "\r\ntroupe: interrupted\r\n")
	describe(t, "kept", bootstrap)
}

func TestTerminalShowsWhatCommandWaitsFor(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", "topic", "create", "orders", bootstrap)
	for command, want := range map[string]string{
		"produce": "type the records of orders, one on each line; end with Ctrl-D\r\n",
		"consume": "waiting for new records of orders; --from-beginning also reads the existing ones\r\n",
	} {
		person, program := openTerminal(t)
		cmd := troupe(t, command, "orders", bootstrap)
		cmd.Stdin, cmd.Stderr = program, program
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		sees(t, person, want)
		if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // ended by the interrupt
	}
}

func TestPasswordIsAskedTwiceWithoutEcho(t *testing.T) {
	b := newSecurityBed(t)
	for _, c := range []struct {
		name    string
		typed   []string
		code    int
		message string // what the terminal shows at the end
	}{
		{"two passwords", []string{"s3cret\n", "other\n"}, exitFailed, "\r\ntroupe: the two passwords differ; nothing was changed\r\n"},
		{"an interrupt", []string{""}, exitFailed, "\r\ntroupe: interrupted\r\n"},
		{"the same password twice", []string{"s3cret\n", "s3cret\n"}, exitDone, "\r\nadded alice\r\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			person, program := openTerminal(t)
			cmd := troupe(t, "user", "add", "alice", b.bootstrap)
			cmd.Stdin, cmd.Stdout, cmd.Stderr = program, program, program
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			prompts := []string{"New password of alice: ", "\r\nRepeat the password: "}
			for i, text := range c.typed {
				seesOnly(t, person, prompts[i])
				waitForEcho(t, program, false)
				if _, err := person.WriteString(text); err != nil {
					t.Fatal(err)
				}
				if text == "" {
					_ = cmd.Process.Signal(syscall.SIGINT) // fails only if the process has ended, which the exit code shows
				}
			}
			_ = cmd.Wait() // the exit code is checked below
			if code := cmd.ProcessState.ExitCode(); code != c.code {
				t.Errorf("exit code = %d, want %d", code, c.code)
			}
			seesOnly(t, person, c.message)
			waitForEcho(t, program, true)
		})
	}
}

// seesOnly reads the output of the terminal, which must be exactly the given text.
func seesOnly(t *testing.T, person *os.File, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(person, got); err != nil || string(got) != want {
		t.Fatalf("terminal = %q, %v, want %q", got, err, want)
	}
}

// waitForEcho waits until the terminal's echo is on, or off if want is false. If the echo never changes, the test
// fails at its deadline.
func waitForEcho(t *testing.T, program *os.File, want bool) {
	t.Helper()
	for {
		state, err := unix.IoctlGetTermios(int(program.Fd()), unix.TCGETS)
		if err != nil {
			t.Fatal(err)
		}
		if (state.Lflag&unix.ECHO != 0) == want {
			return
		}
		runtime.Gosched()
	}
}
