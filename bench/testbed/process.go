package testbed

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Limits for the start of a broker, and for its end after SIGTERM.
const (
	startLimit = 60 * time.Second
	stopLimit  = 30 * time.Second // a broker whose stop hangs ends earlier, and names the cause
)

const module = "github.com/troupe-mq/troupe"

// Build compiles a command of this module, such as "cmd/troupe", into dir and returns the binary.
func Build(ctx context.Context, dir, command string) (string, error) {
	binary := filepath.Join(dir, path.Base(command))
	// Without debug information, the linker needs a third less time.
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-w", "-o", binary, module+"/"+command)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", command, err, out)
	}
	return binary, nil
}

// FindTroupe returns the absolute path of a program that the user has named. If path is "", it builds cmd/troupe into dir.
func FindTroupe(ctx context.Context, path, dir string) (string, error) {
	if path == "" {
		return Build(ctx, dir, "cmd/troupe")
	}
	return filepath.Abs(path)
}

// ModuleDir returns the directory of this module's source.
func ModuleDir(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return "", fmt.Errorf("find the source of %s: %w", module, err)
	}
	return strings.TrimSpace(string(out)), nil
}

// BuildJava builds the Java programs of bench/clients with Maven, which downloads Apache Kafka. It returns a directory that has their jar, and the
// jars of Kafka in the folder lib.
func BuildJava(ctx context.Context) (string, error) { return Maven(ctx, "bench/clients/java") }

// Maven builds a Maven project of this module, such as "bench/clients/java", and returns the path of its target directory.
func Maven(ctx context.Context, project string) (string, error) {
	root, err := ModuleDir(ctx)
	if err != nil {
		return "", err
	}
	build := exec.CommandContext(ctx, "mvn", "-q", "-B", "-ntp", "-Dstyle.color=never", "-DskipTests", "package")
	build.Dir = filepath.Join(root, project)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s with Maven: %w\n%s", project, err, out)
	}
	return filepath.Join(build.Dir, "target"), nil
}

// BrokerArgs returns the arguments that make troupe run a broker on the directory data, with free ports of the loopback interface.
func BrokerArgs(data string, extra ...string) []string {
	const anyPort = "127.0.0.1:0"
	return append([]string{"broker", "--data", data, "--listen", anyPort, "--cluster", anyPort, "--admin", anyPort}, extra...)
}

// Process is a running broker.
type Process struct {
	command Command
	cmd     *exec.Cmd
	ready   map[string]string
	begun   time.Time
	stderr  *tail
	log     *os.File // file with the name Command.LogFile, or nil
	ended   chan struct{}
	err     error // result of cmd.Wait; valid once the process has ended
}

// Command describes how to start a broker.
type Command struct {
	Binary      string
	Args        []string
	Environment []string // further environment variables; the broker also gets those of this process, except for TROUPE_ variables
	Inside      []string // command that runs the broker, such as ip netns exec NAME
	LogFile     string   // file to which standard error is appended, or ""

	StartLimit time.Duration // time until the broker must serve clients; 0 stands for a minute
}

// StartProcess starts a broker and returns when it serves clients.
func StartProcess(ctx context.Context, binary string, args ...string) (*Process, error) {
	return Command{Binary: binary, Args: args}.Start(ctx)
}

// Start starts the broker and returns when it serves clients.
func (c Command) Start(ctx context.Context) (*Process, error) {
	line := slices.Concat(c.Inside, []string{c.Binary}, c.Args)
	p := &Process{command: c, cmd: exec.Command(line[0], line[1:]...), stderr: &tail{limit: logBytes}, ended: make(chan struct{})}
	p.cmd.Stderr = p.stderr
	if c.LogFile != "" {
		file, err := os.OpenFile(c.LogFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			return nil, err
		}
		p.log = file
		p.cmd.Stderr = io.MultiWriter(p.stderr, file)
	}
	p.cmd.Env = append(withoutTroupe(os.Environ()), c.Environment...)
	if err := p.start(ctx, cmp.Or(c.StartLimit, startLimit)); err != nil {
		return nil, err
	}
	return p, nil
}

// StartAgain starts another process with the command of p, which must have ended.
func (p *Process) StartAgain(ctx context.Context) (*Process, error) { return p.command.Start(ctx) }

// StartAgainInside is like StartAgain, with another Command.Inside.
func (p *Process) StartAgainInside(ctx context.Context, inside []string) (*Process, error) {
	command := p.command
	command.Inside = inside
	return command.Start(ctx)
}

func (p *Process) start(ctx context.Context, limit time.Duration) error {
	p.cmd.SysProcAttr = endWithParent()
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	p.begun = time.Now()
	if err := p.cmd.Start(); err != nil {
		p.closeLog()
		return err
	}
	line := make(chan string, 1)
	go func() {
		defer close(p.ended)
		out := bufio.NewReader(stdout)
		first, _ := out.ReadString('\n') // empty if the broker ends
		line <- first
		_, _ = io.Copy(io.Discard, out) // no other output is expected
		p.err = p.cmd.Wait()
		p.closeLog()
	}()
	ctx, cancel := Within(ctx, limit)
	defer cancel()
	select {
	case first := <-line:
		p.ready, err = parseReady(first)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		p.Kill()
		return fmt.Errorf("start %s: %w\n%s", filepath.Base(p.cmd.Path), err, p.stderr)
	}
	return nil
}

func (p *Process) closeLog() {
	if p.log != nil {
		_ = p.log.Close() // an error does not matter: the log is only shown to the user
	}
}

// withoutTroupe removes variables that would configure a broker.
func withoutTroupe(environment []string) []string {
	return slices.DeleteFunc(environment, func(v string) bool { return strings.HasPrefix(v, "TROUPE_") })
}

// parseReady parses a line like "ready kafka=127.0.0.1:9092 data=/tmp/d".
func parseReady(line string) (map[string]string, error) {
	fields := strings.Fields(line)
	if len(fields) == 0 || fields[0] != "ready" {
		return nil, fmt.Errorf("the broker printed %q instead of a line that begins with \"ready\"", strings.TrimSpace(line))
	}
	values := map[string]string{}
	for _, field := range fields[1:] {
		key, value, ok := strings.Cut(field, "=")
		if !ok {
			return nil, fmt.Errorf("the ready line has %q instead of key=value", field)
		}
		values[key] = value
	}
	if values["kafka"] == "" {
		return nil, fmt.Errorf("the ready line has no kafka address: %q", line)
	}
	return values, nil
}

// Kafka returns the address for clients.
func (p *Process) Kafka() string { return p.ready["kafka"] }

// Ready returns a value of the ready line, or "".
func (p *Process) Ready(key string) string { return p.ready[key] }

// Begun returns the start time of the process.
func (p *Process) Begun() time.Time { return p.begun }

// PID returns the id of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Log returns the last lines that the broker wrote to standard error.
func (p *Process) Log() string { return p.stderr.String() }

// Ended returns a channel that is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Kill ends the process with SIGKILL, and returns when it has ended.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // returns an error if the process has ended
	<-p.ended
}

// Alive reports whether the process runs or is paused.
func (p *Process) Alive() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Stop ends the process with SIGTERM. It returns an error if the process does not end within stopLimit, or if its exit status is not 0.
func (p *Process) Stop() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	patience, cancel := Within(context.Background(), stopLimit)
	defer cancel()
	select {
	case <-p.ended:
		if p.err != nil {
			return fmt.Errorf("stop: %w\n%s", p.err, p.stderr)
		}
		return nil
	case <-patience.Done():
		p.Kill()
		return fmt.Errorf("the broker did not end within %s of SIGTERM\n%s", stopLimit, p.stderr)
	}
}

// logBytes limits the result of Process.Log, which is the end of the broker's log.
const logBytes = 16 << 10

// tail keeps the last bytes that were written to it.
type tail struct {
	limit int // number of bytes; 0 for all

	mu  sync.Mutex
	buf []byte
}

// Write implements io.Writer.
func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = append(t.buf, b...)
	if t.limit > 0 && len(t.buf) > 2*t.limit {
		t.buf = append(t.buf[:0], t.buf[len(t.buf)-t.limit:]...)
	}
	return len(b), nil
}

// String returns the last complete lines.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.buf
	if t.limit > 0 && len(b) > t.limit {
		b = b[len(b)-t.limit:]
		if _, after, ok := bytes.Cut(b, []byte("\n")); ok {
			b = after
		}
	}
	return string(b)
}
