package main

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// runningBroker is a troupe broker in a process of its own.
type runningBroker struct {
	cmd    *exec.Cmd
	stdout *bufio.Reader
	stderr *bytes.Buffer
	ready  map[string]string // fields of the ready line
	line   string
}

var readyLine = regexp.MustCompile(`^ready kafka=127\.0\.0\.1:\d+ cluster=127\.0\.0\.1:\d+ admin=(127\.0\.0\.1:\d+|off) data=\S+ cluster_id=[A-Za-z0-9_-]{22} broker_id=\d+( registry=\S+)?( listeners=\S+)?\n$`)

// startBroker starts a broker on free ports and waits for its ready line.
func startBroker(t *testing.T, dir string, args ...string) *runningBroker {
	t.Helper()
	return startBrokerWith(t, nil, dir, args...)
}

// startBrokerWith does the same as startBroker, with additional variables in the environment of the broker.
func startBrokerWith(t *testing.T, environ []string, dir string, args ...string) *runningBroker {
	t.Helper()
	all := append([]string{"broker", "--data", dir, "--listen", "127.0.0.1:0", "--cluster", "127.0.0.1:0", "--admin", "127.0.0.1:0"}, args...)
	b := &runningBroker{cmd: troupe(t, all...), stderr: new(bytes.Buffer), ready: make(map[string]string)}
	b.cmd.Env = append(b.cmd.Env, environ...)
	b.cmd.Stderr = b.stderr
	out, err := b.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := b.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	b.stdout = bufio.NewReader(out)
	if b.line, err = b.stdout.ReadString('\n'); err != nil || !readyLine.MatchString(b.line) {
		_ = b.cmd.Process.Kill()
		_ = b.cmd.Wait()
		t.Fatalf("ready line = %q, %v, want the addresses; log:\n%s", b.line, err, b.stderr)
	}
	for _, field := range strings.Fields(b.line)[1:] {
		name, value, _ := strings.Cut(field, "=")
		b.ready[name] = value
	}
	t.Cleanup(func() {
		if b.cmd.ProcessState == nil {
			b.stop(t, syscall.SIGTERM)
		}
	})
	return b
}

// stop sends a signal and checks that the broker exits with 0. It returns what the broker wrote to stdout after the ready
// line.
func (b *runningBroker) stop(t *testing.T, sig syscall.Signal) string {
	t.Helper()
	if err := b.cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(b.stdout) // until the process ends
	_ = b.cmd.Wait()                // the exit code is checked below
	if code := b.cmd.ProcessState.ExitCode(); code != exitDone {
		t.Errorf("exit code after %v = %d, want 0; log:\n%s", sig, code, b.stderr)
	}
	return string(rest)
}

// get sends a request to the admin port.
func (b *runningBroker) get(t *testing.T, path string) (int, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.ready["admin"]+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

func TestBrokerWritesOneReadyLineAndStopsOnSignal(t *testing.T) {
	dir := t.TempDir()
	first := startBroker(t, dir)
	if rest := first.stop(t, syscall.SIGTERM); rest != "" {
		t.Errorf("stdout after the ready line = %q, want nothing", rest)
	}
	if first.ready["data"] != dir {
		t.Errorf("data in the ready line = %s, want %s", first.ready["data"], dir)
	}
	second := startBroker(t, dir)
	if second.ready["cluster_id"] != first.ready["cluster_id"] || second.ready["broker_id"] != first.ready["broker_id"] {
		t.Errorf("ready lines of two starts =\n%s%swant the same ids", first.line, second.line)
	}
	second.stop(t, os.Interrupt.(syscall.Signal))
}

func TestAdminPortServesHealthMetricsAndConsole(t *testing.T) {
	broker := startBroker(t, t.TempDir())
	for path, want := range map[string]string{
		"/healthz": "ok", "/readyz": "ready", "/metrics": "go_goroutines", "/": broker.ready["cluster_id"], "/debug/pprof/": "heap",
	} {
		if status, body := broker.get(t, path); status != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("GET %s = %d, want 200 and a body with %q", path, status, want)
		}
	}
}

func TestCheckSystemReturnsErrorOnlyForWindows(t *testing.T) {
	for _, system := range []string{"linux", "darwin"} {
		if err := checkSystem(system); err != nil {
			t.Errorf("checkSystem(%q) = %v, want nil", system, err)
		}
	}
	err := checkSystem("windows")
	if err == nil || strings.Contains(err.Error(), "\n") {
		t.Errorf("checkSystem(windows) = %v, want an error of one line", err)
	}
}

func TestBrokerFailsWithReasonWhenAddressOrDirectoryIsInUse(t *testing.T) {
	dir := t.TempDir()
	broker := startBroker(t, dir, "--admin", "off")
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"port taken":      {[]string{"--listen", broker.ready["kafka"], "--data", t.TempDir()}, broker.ready["kafka"]},
		"directory taken": {[]string{"--listen", "127.0.0.1:0", "--data", dir}, dir},
	} {
		t.Run(name, func(t *testing.T) {
			var errs, out bytes.Buffer
			cmd := troupe(t, append([]string{"broker", "--cluster", "127.0.0.1:0", "--admin", "off"}, c.args...)...)
			cmd.Stdout, cmd.Stderr = &out, &errs
			_ = cmd.Run() // the exit code is checked below
			if code := cmd.ProcessState.ExitCode(); code != exitFailed || out.Len() > 0 {
				t.Errorf("exit code = %d and stdout = %q, want exit code 1 and nothing on stdout", code, out.String())
			}
			last := errs.String()[strings.LastIndex(strings.TrimSpace(errs.String()), "\n")+1:]
			if !strings.HasPrefix(last, "troupe: ") || !strings.Contains(last, c.want) {
				t.Errorf("last line on stderr = %q, want one that begins with \"troupe: \" and contains %q", last, c.want)
			}
		})
	}
}

func TestBrokerLogsIgnoredKafkaSettingsOnce(t *testing.T) {
	broker := startBroker(t, t.TempDir(), "--set", "num.network.threads=3", "--set", "zookeeper.connect=x")
	broker.stop(t, syscall.SIGTERM)
	if n := strings.Count(broker.stderr.String(), "num.network.threads zookeeper.connect"); n != 1 {
		t.Errorf("log lines with the settings = %d, want 1:\n%s", n, broker.stderr)
	}
}

func TestReadyLineWaitsForUnfencingButNotForever(t *testing.T) {
	for _, tc := range []struct {
		fenced, runs time.Duration
		want         []time.Duration
	}{
		{0, time.Minute, []time.Duration{0}},
		{time.Second, time.Minute, []time.Duration{time.Second}},
		{time.Hour, time.Minute, []time.Duration{unfencingWait}},
		{time.Hour, time.Second, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun, ended, failure := time.Now(), make(chan error, 1), errors.New("failed")
			time.AfterFunc(tc.runs, func() { ended <- failure })
			check := func() error {
				if time.Since(begun) < tc.fenced {
					return errors.New("fenced")
				}
				return nil
			}
			var got []time.Duration
			err := awaitEnd(t.Context(), ended, check, func() { got = append(got, time.Since(begun)) })
			if !errors.Is(err, failure) || !slices.Equal(got, tc.want) {
				t.Errorf("fenced for %v, failed after %v: announcements at %v, error %v; want %v and the failure", tc.fenced, tc.runs, got, err, tc.want)
			}
		})
	}
}
