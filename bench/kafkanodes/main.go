// Command kafkanodes starts a cluster of Apache Kafka on this machine, and runs a command that injects faults into it, such as troupe chaos:
//
//	go run ./bench/kafkanodes troupe chaos --duration 2m
//
//	               flags --external, --bootstrap and --nodes
//	kafkanodes ─────────────────────────────────────────────── troupe chaos
//	   │  └──────────────── Unix socket ─── kafkanodes -control SOCKET kill 2 ──┘
//	   └── node 1, node 2, node 3
//
// The first kafkanodes process owns the nodes, and kills them when the command has ended. It adds three flags to the
// command. Because of the flag --external, the command runs kafkanodes -control for each fault. This second process passes
// the fault to the first one.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/troupe-mq/troupe/bench/testbed"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	nodes := flag.Int("nodes", 3, "number of nodes")
	socket := flag.String("control", "", "pass a fault to the kafkanodes that listens on this Unix `socket`")
	flag.Parse()
	var code int
	var err error
	if *socket != "" {
		code, err = request(*socket, flag.Args())
	} else {
		code, err = run(ctx, *nodes, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "kafkanodes:", err)
	}
	stop()
	os.Exit(code)
}

// run starts the nodes, and returns the exit code of the command.
func run(ctx context.Context, count int, command []string) (code int, err error) {
	if len(command) == 0 || count < 1 {
		return exitFailed, errors.New("want a command, and at least one node; for example: kafkanodes troupe chaos")
	}
	dir, err := os.MkdirTemp("", "troupe-kafkanodes-")
	if err != nil {
		return exitFailed, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	kafka, err := testbed.BuildKafka(ctx)
	if err != nil {
		return exitFailed, err
	}
	commands, err := kafka.Nodes(dir, count)
	if err != nil {
		return exitFailed, err
	}
	c := newCluster(commands)
	defer c.close()
	if err := c.startAll(ctx); err != nil {
		return exitFailed, err
	}
	socket := filepath.Join(dir, "control")
	if err := c.listen(ctx, socket); err != nil {
		return exitFailed, err
	}
	self, err := os.Executable()
	if err != nil {
		return exitFailed, err
	}
	fmt.Fprintf(os.Stderr, "Apache Kafka %s serves with %d nodes at %s\n", kafka.Version, count, strings.Join(c.addresses(), ","))
	command = append(command, "--external", self+" -control "+socket, "--bootstrap", strings.Join(c.addresses(), ","), "--nodes", strconv.Itoa(count))
	child := exec.CommandContext(ctx, command[0], command[1:]...)
	child.Cancel = func() error { return child.Process.Signal(os.Interrupt) }
	child.Stdout, child.Stderr = os.Stdout, os.Stderr
	err = child.Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exit.ExitCode(), nil
	} else if err != nil {
		return exitFailed, err
	}
	return 0, nil
}
