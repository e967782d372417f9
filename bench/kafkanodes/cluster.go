package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Exit codes of kafkanodes -control, as troupe chaos --external expects them.
const (
	exitFailed      = 1
	exitUnsupported = 64
)

// cluster carries out faults on processes. Its nodes are numbered from 1.
type cluster struct{ nodes []*node }

type node struct {
	command testbed.Command

	mu      sync.Mutex
	process *testbed.Process // newest process, or nil before the first start
}

func newCluster(commands []testbed.Command) *cluster {
	c := &cluster{}
	for _, command := range commands {
		c.nodes = append(c.nodes, &node{command: command})
	}
	return c
}

// startAll starts all nodes at the same time, because a node is ready only after others have started.
func (c *cluster) startAll(ctx context.Context) error {
	errs := make([]error, len(c.nodes))
	var starting sync.WaitGroup
	for i, n := range c.nodes {
		starting.Go(func() { errs[i] = n.act(ctx, "start") })
	}
	starting.Wait()
	return errors.Join(errs...)
}

func (c *cluster) addresses() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.process.Ready("kafka"))
	}
	return all
}

func (c *cluster) close() {
	for _, n := range c.nodes {
		if n.process != nil {
			n.process.Kill()
		}
	}
}

var errUnsupported = errors.New("kafkanodes does not have this fault")

// act carries out a fault. It returns when the fault has taken effect.
func (n *node) act(ctx context.Context, fault string) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if alive := n.process != nil && n.process.Alive(); alive == (fault == "start") {
		return fmt.Errorf("cannot %s the node: process alive = %t", fault, alive)
	}
	switch fault {
	case "start":
		var p *testbed.Process
		if p, err = n.command.Start(ctx); err == nil {
			n.process = p
		}
		return err
	case "kill":
		n.process.Kill()
		return nil
	case "term":
		return n.terminate(ctx)
	case "stop":
		return n.process.Pause()
	case "cont":
		return n.process.Resume()
	}
	return errUnsupported
}

// terminate sends SIGTERM, and waits for the end of the controlled shutdown.
func (n *node) terminate(ctx context.Context) error {
	if err := syscall.Kill(n.process.PID(), syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.process.Ended():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// listen accepts requests on a Unix socket until the process ends. A request is a line such as "kill 2". The answer has an exit code
// and, if the fault failed, the reason.
func (c *cluster) listen(ctx context.Context, socket string) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "unix", socket)
	if err != nil {
		return err
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close() //nolint:errcheck // the other side has the answer, or has ended
				line, _ := bufio.NewReader(io.LimitReader(conn, 100)).ReadString('\n')
				fmt.Fprintln(conn, c.answer(ctx, strings.Fields(line)))
			}()
		}
	}()
	return nil
}

func (c *cluster) answer(ctx context.Context, words []string) string {
	number := 0
	if len(words) == 2 {
		number, _ = strconv.Atoi(words[1]) // 0 if this is not a number; no node has the number 0
	}
	if number < 1 || number > len(c.nodes) {
		return fmt.Sprintf("%d want a fault and a node from 1 to %d, such as: kill 1", exitFailed, len(c.nodes))
	}
	switch err := c.nodes[number-1].act(ctx, words[0]); {
	case errors.Is(err, errUnsupported):
		return fmt.Sprint(exitUnsupported, " ", err)
	case err != nil:
		return fmt.Sprint(exitFailed, " ", err)
	}
	return "0"
}

// request passes a fault to the process that listens on a socket, and returns the exit code.
func request(socket string, words []string) (code int, err error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return exitFailed, err
	}
	defer conn.Close() //nolint:errcheck // everything was read
	if _, err := fmt.Fprintln(conn, strings.Join(words, " ")); err != nil {
		return exitFailed, err
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		return exitFailed, err
	}
	first, reason, _ := strings.Cut(strings.TrimSpace(string(answer)), " ")
	if code, err = strconv.Atoi(first); err != nil {
		return exitFailed, fmt.Errorf("the answer is %q, want an exit code", answer)
	}
	if code != 0 {
		err = errors.New(reason)
	}
	return code, err
}
