package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

// TestMain makes the test binary run as troupe if the environment variable TEST_AS_TROUPE is set. So tests can check real exit codes, signals
// and pipes.
func TestMain(m *testing.M) {
	if os.Getenv(asTroupe) != "" {
		os.Exit(run(os.Args[1:], terminal()))
	}
	_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // the parallel tests mostly wait for clusters
	os.Exit(m.Run())
}

const asTroupe = "TEST_AS_TROUPE"

// troupe returns a command that runs troupe in a process of its own.
func troupe(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// The cleanup of the test stops a broker by a signal. t.Context() is cancelled before the cleanup. So the command must ignore this
	// cancellation, which would kill the broker.
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), self, args...)
	cmd.Env = []string{asTroupe + "=1", "GORACE=atexit_sleep_ms=0", "HOME=" + os.Getenv("HOME"), "PATH=" + os.Getenv("PATH")}
	cmd.Dir = t.TempDir()
	return cmd
}

// result is the exit code and output of a command line.
type result struct {
	code     int
	out, err string
}

// inProcess runs a command line in the process of the test, with a local time that is not UTC.
func inProcess(t *testing.T, stdin string, args ...string) result {
	t.Helper()
	var out, errs bytes.Buffer
	now := func() time.Time { return time.Now().In(time.FixedZone("five hours ahead", 5*60*60)) }
	code := run(args, streams{in: strings.NewReader(stdin), out: &out, err: &errs, now: now})
	return result{code, out.String(), errs.String()}
}

// commandCase is a command line with its exit code, and a text that the command writes to stderr.
type commandCase struct {
	args string
	code int
	want string
}

// checkCommands runs command lines, each with the given --bootstrap. Commands that fail must write a single line to stderr.
func checkCommands(t *testing.T, bootstrap string, cases []commandCase) {
	t.Helper()
	for _, c := range cases {
		got := inProcess(t, "", strings.Fields(c.args+" "+bootstrap)...)
		if got.code != c.code || !strings.Contains(got.err, c.want) || c.code != exitDone && strings.Count(got.err, "\n") != 1 {
			t.Errorf("troupe %s: exit code = %d, stderr = %q, want %d and one line with %q", c.args, got.code, got.err, c.code, c.want)
		}
	}
}

func TestExitCodeDistinguishesUsageErrors(t *testing.T) {
	ended := make(map[int]bool) // exit codes that a process has returned
	for _, c := range []struct {
		args []string
		code int
		err  string // text in the only line on stderr
	}{
		{[]string{"version"}, exitDone, ""},
		{[]string{"--help"}, exitDone, ""},
		{[]string{}, exitDone, ""},
		{[]string{"topik"}, exitUsage, "did you mean troupe topic?"},
		{[]string{"xyzzy"}, exitUsage, "only: acl, actors, backup, broker"},
		{[]string{"topic"}, exitUsage, "needs one more word: alter, create"},
		{[]string{"topic", "create"}, exitUsage, "troupe topic create --help"},
		{[]string{"topic", "creat", "x"}, exitUsage, "did you mean troupe topic create?"},
		{[]string{"version", "--nope"}, exitUsage, "there is no flag --nope; see troupe version --help"},
		{[]string{"version", "extra"}, exitUsage, `"extra" is one argument too many`},
		{[]string{"topic", "list", "extra"}, exitUsage, `"extra" is one argument too many`},
		{[]string{"--version"}, exitDone, ""},
		{[]string{"foo"}, exitUsage, "there is no troupe foo, only: acl, actors, backup, broker"},
		{[]string{"foo", "--help"}, exitUsage, "there is no troupe foo, only: acl, actors, backup, broker"},
		{[]string{"topic", "creat", "--help"}, exitUsage, "did you mean troupe topic create?"},
		{[]string{"help", "topic", "creat"}, exitUsage, "did you mean troupe topic create?"},
		{[]string{"completion"}, exitUsage, "SHELL is missing"},
		{[]string{"topic", "create", "x", "--partitions", "abc"}, exitUsage, "--partitions abc: write a whole number; see"},
		{[]string{"topic", "create", "x", "--partitions", "99999999999"}, exitUsage, "too large for 32 bits"},
		{[]string{"topic", "create", "x", "--partition", "3"}, exitUsage, "there is no flag --partition; did you mean --partitions?"},
		{[]string{"consume", "x", "--from-beginnin"}, exitUsage, "did you mean --from-beginning?"},
		{[]string{"consume", "x", "--exit-at-ned"}, exitUsage, "did you mean --exit-at-end?"},
		{[]string{"topic", "list", "--bootstrap-server=x"}, exitUsage, "did you mean --bootstrap?"},
		{[]string{"produce", "x", "--key=a", "--key-separator=:"}, exitUsage, "--key and --key-separator exclude each other"},
		{[]string{"produce", "x", "--file=a", "--tombstone"}, exitUsage, "--file writes whole files"},
		{[]string{"topic", "list", "--json=maybe"}, exitUsage, "--json maybe: write true or false"},
		{[]string{"produce", "x", "--acks"}, exitUsage, "--acks needs a value"},
		{[]string{"consume", "x", "-q"}, exitUsage, "there is no flag -q"},
		{[]string{"produce", "x", os.Args[0]}, exitUsage, "use troupe produce x < " + os.Args[0]},
		{[]string{"produce", "x", "no such file"}, exitUsage, `"no such file" is one argument too many; see`},
		{[]string{"topic", "create", "x", "--config", "retention.ms=soon"}, exitFailed, "write one like 90s, 30m, 12h or 7d"},
		{[]string{"broker", "--listen", "nowhere"}, exitUsage, "--listen: "},
		{[]string{"broker", "--set", "num.partition=3"}, exitUsage, "num.partitions"},
		{[]string{"broker", "--set", "x"}, exitUsage, "key=value"},
		{[]string{"broker", "--log-level", "loud"}, exitUsage, "debug, info, warn or error"},
		{[]string{"broker", "--config", "/nonexistent"}, exitUsage, "/nonexistent"},
		{[]string{"topic", "list", "--bootstrap", "127.0.0.1:1"}, exitFailed, "no broker at 127.0.0.1:1: connect: connection refused"},
		{[]string{"topic", "list", "--bootstrap", ","}, exitUsage, "--bootstrap"},
		{[]string{"log", "verify", "/nonexistent"}, exitFailed, "/nonexistent"},
	} {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			got := inProcess(t, "", c.args...)
			if got.code != c.code {
				t.Errorf("exit code = %d, want %d; stderr: %s", got.code, c.code, got.err)
			}
			if c.err == "" && got.err != "" {
				t.Errorf("stderr = %q, want nothing", got.err)
			}
			if c.err != "" && (!strings.Contains(got.err, c.err) || strings.Count(got.err, "\n") != 1 || !strings.HasPrefix(got.err, "troupe: ")) {
				t.Errorf("stderr = %q, want one line with %q", got.err, c.err)
			}
			if ended[c.code] { // one process for each exit code is enough
				return
			}
			ended[c.code] = true
			var errs bytes.Buffer
			cmd := troupe(t, c.args...)
			cmd.Stderr = &errs
			_ = cmd.Run() // the exit code is checked below
			if code := cmd.ProcessState.ExitCode(); code != c.code || errs.String() != got.err {
				t.Errorf("exit code of a process = %d, stderr = %q, want %d, %q", code, errs.String(), c.code, got.err)
			}
		})
	}
}

func TestHelpTextsHaveExamplesAndShortLines(t *testing.T) {
	var paths [][]string
	walk(newRoot(streams{}), func(cmd *cobra.Command) {
		if cmd.IsAvailableCommand() || !cmd.HasParent() {
			paths = append(paths, strings.Fields(cmd.CommandPath())[1:])
		}
	})
	if len(paths) < 15 {
		t.Fatalf("commands = %d, want at least 15", len(paths))
	}
	for _, path := range paths {
		got := inProcess(t, "", append(path, "--help")...)
		if got.code != exitDone || !strings.Contains(got.out, "Example") || !strings.Contains(got.out, "  troupe ") {
			t.Errorf("help of %q =\n%s\nwant an example", path, got.out)
		}
		for _, line := range strings.Split(got.out, "\n") {
			if len([]rune(line)) > 120 {
				t.Errorf("help of %q has a line of %d characters, want at most 120: %s", path, len(line), line)
			}
		}
	}
}

func TestHelpOfOfflineCommandsOmitsBootstrap(t *testing.T) {
	for verb, offered := range map[string]bool{"recover": false, "yield": false, "replace-directory": false, "describe": true} {
		if help := must(t, "", "cluster", verb, "--help"); strings.Contains(help, "--bootstrap") != offered {
			t.Errorf("--bootstrap is in the help of cluster %s: %t, want %t:\n%s", verb, !offered, offered, help)
		}
	}
}

func TestCompletionSupportsFourShells(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		if got := inProcess(t, "", "completion", shell); got.code != exitDone || !strings.Contains(got.out, "troupe") {
			t.Errorf("completion %s: exit code = %d with %d bytes, want 0 and a script", shell, got.code, len(got.out))
		}
	}
	if got := inProcess(t, "", "completion", "tcsh"); got.code != exitUsage {
		t.Errorf("completion tcsh: exit code = %d, want %d", got.code, exitUsage)
	}
}

func TestTabCompletesTopicsGroupsAndFlagValues(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	for _, topic := range []string{"orders", "orders-old", "clicks"} {
		must(t, "", "topic", "create", topic, bootstrap)
	}
	must(t, "", "topic", "alter", "orders", "--config=retention.ms=1", bootstrap)
	must(t, "", "group", "reset", "orders", "--topic=orders", "--to-earliest", "--yes", bootstrap)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"produce", bootstrap, "or"}, "orders\norders-old\n"},
		{[]string{"consume", bootstrap, ""}, "clicks\norders\norders-old\n"},
		{[]string{"consume", bootstrap, "orders", ""}, ""},
		{[]string{"topic", "delete", bootstrap, "orders", "o"}, "orders-old\n"},
		{[]string{"produce", "--acks", ""}, "all\n1\n0\n"},
		{[]string{"group", "list", "--state", "Stable,Em"}, "Stable,Empty\nStable,Assigning\nStable,Reconciling\nStable,PreparingRebalance\nStable,CompletingRebalance\nStable,Dead\nStable,NotReady\n"},
		{[]string{"topic", "create", bootstrap, "new", "--config", "cle"}, "cleanup.policy=\n"},
		{[]string{"topic", "alter", bootstrap, "orders", "--config", "retention.m"}, "retention.ms=\n"},
		{[]string{"topic", "alter", bootstrap, "orders", "--delete-config", ""}, "retention.ms\n"},
		{[]string{"topic", "alter", bootstrap, "clicks", "--delete-config", ""}, ""},
		{[]string{"topic", "alter", bootstrap, "unknown", "--delete-config", ""}, ""},
		{[]string{"topic", "alter", bootstrap, "--delete-config", ""}, ""},
		{[]string{"consume", bootstrap, "orders", "--group", ""}, "orders\n"},
		{[]string{"group", "delete", bootstrap, "orders", "--topic", "cl"}, "clicks\n"},
		{[]string{"consume", "--bootstrap=127.0.0.1:1", ""}, ""},
	} {
		got := inProcess(t, "", append([]string{cobra.ShellCompNoDescRequestCmd}, c.args...)...)
		completions, _, found := strings.Cut(got.out, ":")
		if !found || completions != c.want {
			t.Errorf("completions of %q = %q, want %q", c.args, completions, c.want)
		}
	}
}

func TestTabShowsFlagTextsWithoutBackticks(t *testing.T) {
	got := inProcess(t, "", cobra.ShellCompRequestCmd, "group", "reset", "g", "--")
	if !strings.Contains(got.out, "--to-offset\tto an offset\n") || !strings.Contains(got.out, "--bootstrap\taddresses of") || strings.Contains(got.out, "`") {
		t.Errorf("completions of -- =\n%s\nwant the texts of the flags without backticks", got.out)
	}
}

func TestVersionFlagEqualsVersionCommand(t *testing.T) {
	var build buildInfo
	if err := json.Unmarshal([]byte(inProcess(t, "", "version", "--json").out), &build); err != nil {
		t.Fatal(err)
	}
	people := inProcess(t, "", "version").out
	if flag := inProcess(t, "", "--version").out; flag != people {
		t.Errorf("troupe --version = %q, want the output of troupe version: %q", flag, people)
	}
	for _, want := range []string{build.Version, build.Commit, build.Go, build.Platform} {
		if !strings.Contains(people, want) {
			t.Errorf("troupe version =\n%s\nwant %q in it", people, want)
		}
	}
}
