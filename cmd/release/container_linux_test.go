package main

import (
	"encoding/json"
	"flag"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	shellRoot   = flag.String("shell-root", "", "`directory` with the files of the image with a shell; its tests need root and an empty network namespace")
	shellConfig = flag.String("shell-config", "", "`file` with the output of buildah inspect for that image")
)

const (
	containerIP      = "10.0.1.2" // has the names box and alias
	containerTimeout = 30 * time.Second
)

// container runs the image with a shell without a Docker engine. It has its own files, processes and host name. It shares the
// network with the test, so only one can run at a time.
type container struct {
	t       *testing.T
	image   imageConfig
	root    string
	logFile string
	process *exec.Cmd
	ended   chan struct{} // closed when all processes have ended
}

type imageConfig struct {
	User, WorkingDir     string
	Env, Entrypoint, Cmd []string
}

func newContainer(t *testing.T) *container {
	t.Helper()
	if *shellRoot == "" {
		t.Skip("needs -shell-root and -shell-config")
	}
	if !hasOwnNetwork() {
		t.Fatal("this test uses fixed ports and mounts: run it with unshare --net --mount")
	}
	command(t, "link set lo up\naddress replace "+containerIP+"/24 dev lo\n", "ip", "-batch", "-")
	var inspected struct{ OCIv1 struct{ Config imageConfig } }
	text, err := os.ReadFile(*shellConfig)
	check(t, err)
	check(t, json.Unmarshal(text, &inspected))

	dir := t.TempDir()
	c := &container{t: t, image: inspected.OCIv1.Config, root: dir + "/root", logFile: dir + "/log", ended: make(chan struct{})}
	check(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { check(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	command(t, "", "mkdir", c.root, dir+"/upper", dir+"/work")
	check(t, syscall.Mount("overlay", c.root, "overlay", 0, "lowerdir="+*shellRoot+",upperdir="+dir+"/upper,workdir="+dir+"/work"))
	c.copyIn("/etc/hosts", []byte("127.0.0.1 localhost\n"+containerIP+" box alias\n"))
	return c
}

// copyIn writes a file that belongs to root. The file appears with its whole content.
func (c *container) copyIn(path string, content []byte) {
	c.t.Helper()
	path = filepath.Join(c.root, path)
	check(c.t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(c.t, os.WriteFile(path+".new", content, 0o755))
	check(c.t, os.Rename(path+".new", path))
}

// inside returns the arguments of chroot that run a command with the user, the directory and the variables of the image.
func (c *container) inside(variables, args []string) []string {
	return slices.Concat([]string{"--userspec=" + c.image.User, c.root, "env", "-i", "--chdir=" + c.image.WorkingDir}, c.image.Env, variables, args)
}

// start does what "docker run --detach" does.
func (c *container) start(variables []string, args ...string) {
	c.t.Helper()
	log, err := os.Create(c.logFile)
	check(c.t, err)
	defer func() { _ = log.Close() }()
	enter := []string{"-c", `hostname box && mount -t proc proc "$0/proc" && exec chroot "$@"`, c.root}
	c.process = exec.CommandContext(c.t.Context(), "sh", slices.Concat(enter, c.inside(variables, slices.Concat(c.image.Entrypoint, args)))...)
	c.process.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS}
	c.process.Stdout, c.process.Stderr = log, log
	check(c.t, c.process.Start())
	go func() {
		defer close(c.ended)
		_ = c.process.Wait() // ProcessState has the result
	}()
	c.t.Cleanup(func() {
		<-c.ended
		if c.t.Failed() {
			c.t.Logf("log of the container:\n%s", c.log())
		}
	})
}

func (c *container) exec(args ...string) {
	c.t.Helper()
	command(c.t, "", "chroot", c.inside(nil, args)...)
}

// publish forwards a free port to a port of the container, and returns its address.
func (c *container) publish(port string) string {
	c.t.Helper()
	listener, err := new(net.ListenConfig).Listen(c.t.Context(), "tcp", "127.0.0.1:0")
	check(c.t, err)
	c.t.Cleanup(func() { _ = listener.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for outer, err := listener.Accept(); err == nil; outer, err = listener.Accept() {
			inner, err := c.dial(port)
			if err != nil {
				_ = outer.Close()
				continue
			}
			go forward(inner, outer)
			go forward(outer, inner)
		}
	}()
	return strings.Replace(listener.Addr().String(), "127.0.0.1", "localhost", 1)
}

func (c *container) dial(port string) (net.Conn, error) {
	return new(net.Dialer).DialContext(c.t.Context(), "tcp", net.JoinHostPort(containerIP, port))
}

func (c *container) log() string {
	text, _ := os.ReadFile(c.logFile) // start has created the file
	return string(text)
}

func (c *container) awaitLog(pattern string) {
	c.t.Helper()
	line := regexp.MustCompile(pattern)
	c.await("the line "+pattern, func() bool { return line.MatchString(c.log()) })
}

func (c *container) awaitPort(port string) {
	c.t.Helper()
	c.await("port "+port, func() bool {
		conn, err := c.dial(port)
		return err == nil && conn.Close() == nil
	})
}

func (c *container) await(what string, holds func() bool) {
	c.t.Helper()
	poll, timeout := time.Tick(10*time.Millisecond), time.After(containerTimeout)
	for !holds() {
		select {
		case <-poll:
		case <-c.ended:
			c.t.Fatalf("the container has ended, want %s", what)
		case <-timeout:
			c.t.Fatalf("waited %v for %s", containerTimeout, what)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// hasOwnNetwork reports whether the process began in an empty network namespace, which the tests may change.
var hasOwnNetwork = sync.OnceValue(func() bool {
	addresses, err := net.InterfaceAddrs()
	return err == nil && len(addresses) == 0
})

// command runs a program, and ends the test if the program fails.
func command(t *testing.T, stdin, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
