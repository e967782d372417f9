package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/wire/slow"
)

// devScript returns troupe dev with a shell script as its command. The script can call troupe.
func devScript(t *testing.T, script string, flags ...string) *exec.Cmd {
	t.Helper()
	cmd := troupe(t, append([]string{"dev"}, flags...)...)
	cmd.Args = append(cmd.Args, "--", "sh", "-c", `troupe() { "$0" "$@"; }; `+script, cmd.Path)
	return cmd
}

// resultOf runs a process to its end.
func resultOf(cmd *exec.Cmd) result {
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	_ = cmd.Run() // the result has the exit code
	return result{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// runningDev is a process of troupe dev in a session of its own.
type runningDev struct {
	*exec.Cmd
	t      *testing.T
	in     io.WriteCloser
	output *bufio.Reader // stdout and stderr
	seen   string        // output so far
	ready  map[string]string
}

// startDev returns once the process has announced its addresses. If cmd has an input, it must be a terminal.
func startDev(t *testing.T, cmd *exec.Cmd) *runningDev {
	t.Helper()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	d := &runningDev{Cmd: cmd, t: t, output: bufio.NewReader(out), ready: make(map[string]string)}
	cmd.Stderr, cmd.SysProcAttr = cmd.Stdout, &syscall.SysProcAttr{Setsid: true, Setctty: cmd.Stdin != nil}
	if cmd.Stdin == nil {
		if d.in, err = cmd.StdinPipe(); err != nil {
			t.Fatal(err)
		}
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	for _, field := range strings.Fields(d.await("ready kafka=")) {
		name, value, _ := strings.Cut(field, "=")
		d.ready[name] = value
	}
	return d
}

// await returns the next line that contains a text.
func (d *runningDev) await(text string) string {
	d.t.Helper()
	for {
		line, err := d.output.ReadString('\n')
		if d.seen += line; err != nil {
			d.t.Fatalf("output =\n%s\nwant a further line with %q", d.seen, text)
		}
		if strings.Contains(line, text) {
			return strings.TrimSpace(line)
		}
	}
}

func (d *runningDev) signal(sig syscall.Signal) {
	d.t.Helper()
	if err := d.Process.Signal(sig); err != nil {
		d.t.Fatal(err)
	}
}

// ends waits until both troupe and its command have ended, and checks the state of troupe.
func (d *runningDev) ends(want string) {
	d.t.Helper()
	rest, _ := io.ReadAll(d.output)
	_ = d.Wait()
	if d.seen += string(rest); d.ProcessState.String() != want {
		d.t.Errorf("end = %v, want %s; output:\n%s", d.ProcessState, want, d.seen)
	}
}

// register registers a schema at the announced registry.
func (d *runningDev) register(subject string) {
	d.t.Helper()
	c, err := sr.NewClient(sr.URLs(d.ready["registry"]), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	if err == nil {
		_, err = c.CreateSchema(d.t.Context(), subject, sr.Schema{Schema: `"int"`})
	}
	if err != nil {
		d.t.Fatalf("register a schema: %v; output:\n%s", err, d.seen)
	}
}

// withSignal runs a command through env, whose option decides whether a signal is ignored, whatever the test has inherited.
func withSignal(option string, cmd *exec.Cmd) *exec.Cmd {
	cmd.Path, cmd.Args = "/usr/bin/env", append([]string{"env", option}, cmd.Args...)
	return cmd
}

func TestDevAloneTakesUsualPortsOrTheNextFreeOnes(t *testing.T) {
	slow.Test(t) // a plain "go test" must not take the ports of a broker that the developer is about to start
	first, second := startDev(t, troupe(t, "dev")), startDev(t, troupe(t, "dev"))
	for name, prefix := range map[string]string{"kafka": "127.0.0.1:909", "console": "http://127.0.0.1:964", "registry": "http://127.0.0.1:808"} {
		if a, b := first.ready[name], second.ready[name]; a == b || !strings.HasPrefix(a, prefix) || !strings.HasPrefix(b, prefix) {
			t.Errorf("%s = %s and %s, want two addresses that begin with %s", name, a, b, prefix)
		}
	}
	if want := "export TROUPE_BOOTSTRAP=" + second.ready["kafka"]; !strings.Contains(second.seen, want) {
		t.Errorf("output = %q, want %q", second.seen, want)
	}
	must(t, "1\n", "produce", "numbers", "--bootstrap", second.ready["kafka"])
	second.register("numbers-value")
	console := runningBroker{ready: map[string]string{"admin": strings.TrimPrefix(second.ready["console"], "http://")}}
	if status, _ := console.get(t, "/topics"); status != http.StatusOK {
		t.Errorf("status of the console = %d, want 200", status)
	}
	first.signal(syscall.SIGINT)
	second.signal(syscall.SIGTERM)
	first.ends("exit status 0")
	second.ends("exit status 0")
}

func TestDevFailsIfChosenPortIsTaken(t *testing.T) {
	taken, err := net.Listen("tcp", anyLocalPort)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	got := resultOf(devScript(t, "echo ran", "--set", "admin="+taken.Addr().String()))
	if got.code != exitFailed || got.out != "" || !strings.Contains(got.err, "choose another address") {
		t.Errorf("result = %+v, want a failure with advice, and no run of the command", got)
	}
}

func TestDevLeavesStreamsAndExitCodeToCommand(t *testing.T) {
	cmd := devScript(t, "troupe produce t 2>/dev/null; troupe consume t --group g --from-beginning --exit-at-end 2>/dev/null; echo oops >&2; exit 42")
	cmd.Stdin = strings.NewReader("a\nb\n")
	got := resultOf(cmd)
	if _, afterReady, _ := strings.Cut(got.err, "\n"); got.code != 42 || got.out != "a\nb\n" || afterReady != "oops\n" {
		t.Errorf("result = %+v, want 42, the input on stdout, and only the addresses and oops on stderr", got)
	}
}

func TestDevEndsLikeCommandThatDiesOfSignal(t *testing.T) {
	for sig, want := range map[syscall.Signal]string{
		syscall.SIGINT: "signal: interrupt", syscall.SIGTERM: "signal: terminated", syscall.SIGUSR1: "exit status 138",
	} {
		d := startDev(t, withSignal("--default-signal", devScript(t, "exec cat")))
		fmt.Fprintln(d.in, "running")
		d.await("running")
		d.signal(sig)
		d.ends(want)
	}
}

// trapScript prints the signals that it gets. After SIGTERM, it uses the brokers and exits. It spins, because a shell can miss a
// signal just before it blocks.
const trapScript = `for s in HUP INT QUIT USR1 USR2; do trap "echo got $s" $s; done; trap 'troupe topic create last && exit 7' TERM
	echo running; while :; do :; done`

func TestDevPassesSignalsOnAndKeepsBrokersUntilCommandEnds(t *testing.T) {
	d := startDev(t, withSignal("--default-signal", devScript(t, trapScript)))
	d.await("running")
	for name, sig := range map[string]syscall.Signal{
		"HUP": syscall.SIGHUP, "INT": syscall.SIGINT, "QUIT": syscall.SIGQUIT, "USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2,
	} {
		d.signal(sig)
		d.await("got " + name)
	}
	d.signal(syscall.SIGTERM)
	d.ends("exit status 7")
}

func TestDevCommandIgnoresHangupAfterNohup(t *testing.T) {
	if got := resultOf(withSignal("--ignore-signal=HUP", devScript(t, "kill -HUP $$ $PPID; echo alive"))); got.code != 0 || got.out != "alive\n" {
		t.Errorf("result = %+v, want 0 and alive", got)
	}
}

func TestDevCommandReadsTerminalAndGetsEachCtrlCOnce(t *testing.T) {
	person, program := openTerminal(t)
	cmd := withSignal("--default-signal", devScript(t, `read line; echo "typed $line"; `+trapScript))
	cmd.Stdin = program
	d := startDev(t, cmd)
	fmt.Fprintln(person, "hello")
	d.await("typed hello")
	d.await("running")
	for range 2 {
		// troupe pauses until the command has handled the signal. Otherwise the kernel could merge a second signal with the first.
		d.signal(syscall.SIGSTOP)
		if _, err := syscall.Wait4(d.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(person, "\x03")
		d.await("got INT")
		d.signal(syscall.SIGCONT)
		for range 2 { // until troupe has handled the interrupt, which the first of these signals may overtake
			d.signal(syscall.SIGUSR1)
			d.await("got USR1")
		}
	}
	d.signal(syscall.SIGINT) // this one is not from the terminal
	d.await("got INT")
	d.signal(syscall.SIGTERM)
	if d.ends("exit status 7"); strings.Count(d.seen, "got INT") != 3 {
		t.Errorf("output =\n%s\nwant three interrupts", d.seen)
	}
}

func TestDevLeavesNeitherFilesNorCommandBehind(t *testing.T) {
	for sig, want := range map[syscall.Signal]string{syscall.SIGTERM: "signal: terminated", syscall.SIGKILL: "signal: killed"} {
		cmd := devScript(t, "echo 1 | troupe produce t && echo running && exec cat")
		cmd.Env = append(cmd.Env, "HOME="+cmd.Dir, "TMPDIR="+cmd.Dir)
		d := startDev(t, cmd)
		d.await("running")
		d.signal(sig)
		d.ends(want)
		if files, err := os.ReadDir(cmd.Dir); err != nil || len(files) > 0 {
			t.Errorf("files after %v = %v, %v; want none", sig, files, err)
		}
	}
}

func TestTenDevsRunSideBySide(t *testing.T) {
	slow.Test(t)
	var all []*runningDev
	for range 10 {
		all = append(all, startDev(t, devScript(t, `troupe produce t && echo "read <$(troupe consume t --from-beginning --exit-at-end)>"`)))
	}
	for i, d := range all {
		fmt.Fprintln(d.in, i)
		d.in.Close()
	}
	for i, d := range all {
		d.await(fmt.Sprintf("read <%d>", i))
		d.ends("exit status 0")
	}
}

func TestDevCreatesTopicsOnAllBrokersWithGivenSettings(t *testing.T) {
	d := startDev(t, devScript(t, "cat", "--brokers=3", "--topic=orders:6", "--topic=plain", "--set=num.partitions=2", "--set=admin=off"))
	for topic, want := range map[string]int{"orders": 6, "plain": 2} {
		if got := describe(t, topic, "--bootstrap="+d.ready["kafka"]).Partitions; len(got) != want || len(got[0].Replicas) != 3 {
			t.Errorf("partitions of %s = %+v, want %d with three replicas", topic, got, want)
		}
	}
	if d.ready["console"] != "off" {
		t.Errorf("console = %s, want off", d.ready["console"])
	}
}

func TestDevContinuesWithItsDataAfterExitAndAfterKill(t *testing.T) {
	slow.Test(t)
	for _, brokers := range []string{"1", "3"} {
		flags := []string{"--brokers", brokers, "--data", t.TempDir(), "--topic", "t:1"}
		const script = "echo x | troupe produce t; troupe consume t --from-beginning --exit-at-end; "
		for i, end := range []string{"exit", "kill -9 $PPID", "exit"} {
			if got := resultOf(devScript(t, script+end, flags...)); got.out != strings.Repeat("x\n", i+1) {
				t.Fatalf("start %d of %s brokers = %+v, want a record of each start", i+1, brokers, got)
			}
		}
		startDev(t, devScript(t, "cat", flags...))
		if got := resultOf(devScript(t, "echo ran", flags...)); got.code != exitFailed || got.out != "" {
			t.Errorf("start on a directory in use = %+v, want a failure", got)
		}
	}
}

func TestDevIgnoresVariablesOfOtherClusters(t *testing.T) {
	other := startBroker(t, t.TempDir()).ready
	bucket := t.TempDir()
	cmd := devScript(t, `echo 1 | troupe produce mine && troupe topic list && ! troupe topic create tiered --config remote.storage.enable=true && env`)
	cmd.Env = append(cmd.Env,
		"TROUPE_BOOTSTRAP="+other["kafka"], "KAFKA_BOOTSTRAP_SERVERS="+other["kafka"], "SPRING_KAFKA_BOOTSTRAP_SERVERS="+other["kafka"],
		"TROUPE_JOIN="+other["cluster"], "SCHEMA_REGISTRY_URL=http://"+other["admin"], "TROUPE_SCHEMA_REGISTRY_URL=http://"+other["admin"],
		"TROUPE_REMOTE_STORAGE_URL=file://"+bucket, "TROUPE_BACKUP_URL=file://"+bucket, "KAFKA_LOG_DIRS="+bucket, "KAFKA_AUTO_CREATE_TOPICS_ENABLE=false",
		"TROUPE_LOGIN=alice", "TROUPE_LOGIN_PASSWORD=secret", "TROUPE_TLS_CA=missing", "TROUPE_COMMAND_CONFIG=missing", "TROUPE_BACKUP_KEY=secret",
		"TROUPE_CONFIRM=true", "AWS_REGION=mine")
	d := startDev(t, cmd)
	d.ends("exit status 0")
	for _, want := range []string{
		"TROUPE_BOOTSTRAP=" + d.ready["kafka"], "KAFKA_BOOTSTRAP_SERVERS=" + d.ready["kafka"], "SPRING_KAFKA_BOOTSTRAP_SERVERS=" + d.ready["kafka"],
		"SCHEMA_REGISTRY_URL=" + d.ready["registry"], "TROUPE_CONFIRM=true", "AWS_REGION=mine",
	} {
		if !strings.Contains(d.seen, "\n"+want+"\n") {
			t.Errorf("output =\n%s\nwant the line %s", d.seen, want)
		}
	}
	if strings.Count(d.seen, "\nTROUPE_") != 2 {
		t.Errorf("output =\n%s\nwant only two TROUPE_ variables", d.seen)
	}
	files, _ := os.ReadDir(bucket)
	if topics := must(t, "", "topic", "list", "--bootstrap", other["kafka"]); strings.Contains(topics, "mine") || len(files) > 0 {
		t.Errorf("topics of the other cluster = %q, files of its bucket = %v; want none", topics, files)
	}
}

func TestDevServesRecordsAndSchemasWhileChaosKillsEachBroker(t *testing.T) {
	slow.Test(t)
	d := startDev(t, devScript(t, `troupe produce t; echo read $(troupe consume t --from-beginning --exit-at-end); exit 5`,
		"--brokers=3", "--chaos", "--seed=7", "--topic=t:1"))
	for i := range 3 {
		d.await("killed broker")
		fmt.Fprintln(d.in, i)
		d.register(fmt.Sprint("subject-", i))
	}
	d.in.Close()
	d.await("read 0 1 2")
	d.await("kills; repeat with --seed 7")
	if d.ends("exit status 5"); strings.Contains(d.seen, "crashfs") {
		t.Errorf("output =\n%s\nwant no log of killed brokers", d.seen)
	}
}

func TestDevChaosTakesFirstFreePortOfRegistryForAllBrokers(t *testing.T) {
	slow.Test(t) // it takes the usual ports, if they are free
	d := startDev(t, troupe(t, "dev", "--brokers=3", "--chaos"))
	// The registry's usual port is below all other ports of a broker.
	if want := fmt.Sprint("http://127.0.0.1:", slices.Min(listeningPorts(t, d.Process.Pid))); d.ready["registry"] != want {
		t.Errorf("registry = %s, want the lowest port of the process, %s", d.ready["registry"], want)
	}
	d.await("killed broker")
	d.register("orders-value")
}

func TestDevChaosAnnouncesNoRegistryThatIsOff(t *testing.T) {
	slow.Test(t)
	if d := startDev(t, devScript(t, "cat", "--brokers=3", "--chaos", "--set=schema.registry.listen=off")); d.ready["registry"] != "off" {
		t.Errorf("registry = %s, want off", d.ready["registry"])
	}
}

// listeningPorts returns the TCP ports of IPv4 at which a process listens.
func listeningPorts(t *testing.T, pid int) (ports []uint64) {
	t.Helper()
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid))
	if err != nil {
		t.Fatal(err)
	}
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	owned := make(map[string]bool)
	for _, descriptor := range descriptors {
		file, _ := os.Readlink(descriptor) // the process may have closed it
		owned[file] = true
	}
	const listening = "0A"
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		address := fields[1]
		state := fields[3]
		inode := fields[9]
		if state == listening && owned["socket:["+inode+"]"] {
			_, digits, _ := strings.Cut(address, ":")
			port, _ := strconv.ParseUint(digits, 16, 16)
			ports = append(ports, port)
		}
	}
	return ports
}
