package clients

import (
	"bufio"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// copier is Kafka's own test program for transactions. It copies a partition in transactions, some of which it aborts
// at random.
type copier struct {
	t      *testing.T
	cmd    *exec.Cmd
	status *bufio.Scanner
	stderr strings.Builder
}

func startCopier(t *testing.T, bootstrap, in, out string, size int) *copier {
	t.Helper()
	c := &copier{t: t, cmd: javaCommand(t, "org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", bootstrap,
		"--input-topic", in, "--input-partition", "0", "--output-topic", out, "--consumer-group", in, "--transactional-id", in,
		"--transaction-size", fmt.Sprint(size), "--transaction-timeout", "60000", "--enable-random-aborts", "--use-group-metadata")}
	c.cmd.Stderr = &c.stderr
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	status, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.kill)
	c.status = bufio.NewScanner(status)
	return c
}

func (c *copier) kill() {
	_ = c.cmd.Process.Kill()
	_ = c.cmd.Wait() // returns an error, because the process was killed
}

// awaitRemaining waits until at most n records remain to be copied.
func (c *copier) awaitRemaining(n int) {
	c.t.Helper()
	last := ""
	for c.status.Scan() {
		last = c.status.Text()
		_, after, _ := strings.Cut(last, `"remaining":`)
		if left := 0; after != "" {
			if _, err := fmt.Sscanf(after, "%d", &left); err == nil && left <= n {
				return
			}
		}
	}
	c.t.Fatalf("the copier ended; its last status line was %q, want one with at most %d remaining records:\n%s", last, n, &c.stderr)
}

// numbered returns the texts 0, 1, 2 and so on.
func numbered(n int) []string {
	texts := make([]string, n)
	for i := range texts {
		texts[i] = fmt.Sprint(i)
	}
	return texts
}

func TestKafkaCopierCopiesExactlyOnceAfterKill(t *testing.T) {
	t.Parallel()
	in, out, want := newTopic(t, 1), newTopic(t, 1), numbered(2000)
	produce(t, franz{bootstrap}, request{Topic: in, Codec: "none", Acks: "all", Records: textRecords(want...)})
	first := startCopier(t, bootstrap, in, out, 100)
	first.awaitRemaining(1500)
	first.kill()
	startCopier(t, bootstrap, in, out, 100).awaitRemaining(0)
	wantOnlyTexts(t, bootstrap, request{Topic: out}, want...)
}

// While the copier works, each broker is killed once.
func TestKafkaCopierCopiesExactlyOnceWhileBrokersFail(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	javaCommand(t, javaDriver) // skips the test early if Java is not installed
	cluster := startThree(t)
	g := newTestGroupAt(t, cluster.Kafka(), 1, 3)
	out := newTestGroupAt(t, cluster.Kafka(), 1, 3).topic
	want := numbered(7000)
	produce(t, franz{cluster.Kafka()}, request{Topic: g.topic, Codec: "none", Acks: "all", Records: textRecords(want...)})
	c := startCopier(t, cluster.Kafka(), g.topic, out, 50)
	for i, m := range cluster.Members {
		left := len(want) * (6 - 2*i) / 7
		c.awaitRemaining(left)
		testbed.KillAll(m)
		c.awaitRemaining(left - len(want)/7) // the copier continues with the other two brokers
		restart(t, m)
	}
	c.awaitRemaining(0)
	wantOnlyTexts(t, cluster.Kafka(), request{Topic: out}, want...)
}
