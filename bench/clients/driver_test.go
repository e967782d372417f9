package clients

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// missing skips the test because a client is not installed. With TROUPE_CLIENTS=require, it fails the test instead.
func missing(t *testing.T, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...) + "; \".ci/run clients\" installs it"
	if os.Getenv("TROUPE_CLIENTS") == "require" {
		t.Fatal(reason)
	}
	t.Skip(reason)
}

// driver is a client in a process of its own.
type driver struct {
	mu     sync.Mutex // one request at a time
	in     io.Writer
	out    *bufio.Scanner
	stderr *strings.Builder
	kill   func()
}

const (
	helloLimit  = 60 * time.Second // time until a new driver must have printed its first line
	answerLimit = 60 * time.Second // time until a client must have answered a request
)

// openDriver starts a driver, and kills it at the end of the test.
func openDriver(t *testing.T, cmd *exec.Cmd) client {
	t.Helper()
	d := &driver{stderr: &strings.Builder{}}
	cmd.Stderr = d.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	d.in, d.out = in, bufio.NewScanner(out)
	d.out.Buffer(nil, 64<<20)
	d.kill = sync.OnceFunc(func() {
		in.Close()
		_ = cmd.Process.Kill() // the process may already have ended
		_ = cmd.Wait()         // returns an error, because the process was killed
	})
	t.Cleanup(d.kill)
	hello, err := d.line(t.Context(), helloLimit)
	if err != nil {
		d.kill()
		t.Fatalf("first line of %s: error %v, want the name of its client library:\n%s", cmd.Path, err, d.stderr)
	}
	t.Logf("%s", hello)
	return d
}

// die kills the client before it can leave its group.
func (d *driver) die() { d.kill() }

func (d *driver) do(ctx context.Context, r request) (answer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	line, err := json.Marshal(r)
	if err != nil {
		return answer{}, err
	}
	if _, err := d.in.Write(append(line, '\n')); err != nil {
		return answer{}, fmt.Errorf("%s: %w\n%s", r.Op, err, d.stderr)
	}
	reply, err := d.line(ctx, answerLimit)
	if err != nil {
		d.kill() // otherwise a late answer would be taken for the answer to the next request
		return answer{}, fmt.Errorf("%s: %w\n%s", r.Op, err, d.stderr)
	}
	var a answer
	if err := json.Unmarshal(reply, &a); err != nil {
		return answer{}, fmt.Errorf("%s: %w in %q", r.Op, err, reply)
	}
	if a.Error != "" {
		return a, fmt.Errorf("%s: %s", r.Op, a.Error)
	}
	return a, nil
}

func (d *driver) line(ctx context.Context, limit time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	read := make(chan error, 1)
	go func() {
		if !d.out.Scan() {
			read <- errors.Join(io.ErrUnexpectedEOF, d.out.Err())
			return
		}
		read <- nil
	}()
	select {
	case err := <-read:
		return d.out.Bytes(), err
	case <-ctx.Done():
		d.kill()
		return nil, errors.Join(ctx.Err(), <-read)
	}
}

// goDrivers builds the drivers in the directory gomod once for all tests, and returns the output of the build.
var goDrivers = sync.OnceValues(func() ([]byte, error) {
	build := exec.Command("go", "build", "-o", work+"/", "./...")
	build.Dir = "gomod"
	// Tests must not download modules.
	build.Env = append(os.Environ(), "GOPROXY=off", "GOFLAGS=-mod=readonly", "GOWORK=off")
	return build.CombinedOutput()
})

// openGo returns a function that starts a driver in gomod.
func openGo(name string) func(*testing.T, string) client {
	return func(t *testing.T, bootstrap string) client {
		t.Helper()
		if out, err := goDrivers(); err != nil {
			if strings.Contains(string(out), "GOPROXY") {
				missing(t, "the modules of %s are not installed", name)
			}
			t.Fatalf("build the driver of %s: %v\n%s", name, err, out)
		}
		return openDriver(t, exec.Command(filepath.Join(work, strings.ReplaceAll(name, "-", "")), bootstrap))
	}
}

// findPython returns the interpreter of the environment with the Python clients.
func findPython(t *testing.T, name string) string {
	t.Helper()
	python, err := filepath.Abs("../../.ci/cache/venv/bin/python")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(python); err != nil {
		missing(t, "the Python environment with %s does not exist", name)
	}
	return python
}

func openPython(name string) func(*testing.T, string) client {
	return func(t *testing.T, bootstrap string) client {
		t.Helper()
		return openDriver(t, exec.Command(findPython(t, name), filepath.Join("python", name+"_driver.py"), bootstrap))
	}
}

func openKafkaJS(t *testing.T, bootstrap string) client {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		missing(t, "node is not installed")
	}
	if _, err := os.Stat("kafkajs/node_modules/kafkajs"); err != nil {
		missing(t, "kafkajs is not installed (npm ci in bench/clients/kafkajs)")
	}
	cmd := exec.Command(node, "driver.js", bootstrap)
	cmd.Dir = "kafkajs"
	return openDriver(t, cmd)
}
