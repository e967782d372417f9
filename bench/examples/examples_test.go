package examples

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/embedded"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

const payments = 3000

var work string // directory of the binaries

// build compiles all examples once for all tests, without debug information.
var build = sync.OnceValue(func() error {
	if out, err := exec.Command("go", "build", "-ldflags=-w", "-o", work, "./...").CombinedOutput(); err != nil {
		return fmt.Errorf("build the examples: %w\n%s", err, out)
	}
	return nil
})

func TestMain(m *testing.M) {
	os.Exit(func() int {
		var err error
		if work, err = os.MkdirTemp("", "examples"); err != nil {
			panic(err)
		}
		defer os.RemoveAll(work) //nolint:errcheck // a temporary directory

		_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // the tests mostly wait for members of groups
		return m.Run()
	}())
}

func TestAtLeastOncePrintsEveryRecordAfterKill(t *testing.T) {
	slow.Test(t)
	b := newBench(t)
	first := b.run("atleastonce")
	b.produce(1, payments/2)
	first.await(t, 100)
	first.kill()
	b.produce(payments/2+1, payments)
	second := b.run("atleastonce")
	seen := map[string]bool{}
	b.eventually("all records are printed", func() bool {
		for _, line := range append(first.lines(), second.lines()...) {
			seen[line] = true
		}
		return len(seen) == payments
	})
}

func TestShareGroupPrintsEveryRecordAfterKill(t *testing.T) {
	slow.Test(t)
	b := newBench(t)
	first, second := b.run("shared"), b.run("shared")
	b.produce(1, payments/2)
	first.await(t, 100)
	first.kill()
	b.produce(payments/2+1, payments)
	seen := map[string]bool{}
	b.eventually("all records are printed", func() bool {
		for _, line := range append(first.lines(), second.lines()...) {
			seen[line] = true
		}
		return len(seen) == payments
	})
}

func TestAtMostOnceRaisesNoAlarmTwiceAfterKill(t *testing.T) {
	slow.Test(t)
	b := newBench(t)
	first := b.run("atmostonce")
	b.produce(1, payments/2)
	first.await(t, 100)
	first.kill()
	second := b.run("atmostonce")
	b.produce(payments/2+1, payments)
	b.eventually("the second process has raised an alarm for at least half of the payments", func() bool {
		return len(second.lines()) >= payments/2
	})
	seen := map[string]bool{}
	for _, line := range append(first.lines(), second.lines()...) {
		if seen[line] {
			t.Fatalf("alarm raised twice, want once: %s", line)
		}
		seen[line] = true
	}
}

func TestExactlyOnceAddsEveryRecordOnceAfterKills(t *testing.T) {
	slow.Test(t)
	b := newBench(t)
	dir := t.TempDir()
	first, second := b.run("exactlyonce", "--store", dir), b.run("exactlyonce", "--store", dir)
	b.produce(1, payments/2)
	b.eventually("the stored sums include more than 100 records", func() bool { return total(t, dir).Next > 100 })
	first.kill()
	b.produce(payments/2+1, payments)
	third := b.run("exactlyonce", "--store", dir)
	defer func() { second.kill(); third.kill() }()
	b.eventually("the stored sums include all records", func() bool { return total(t, dir).Next == payments })
	if got, want := total(t, dir).Sum, int64(payments*(payments+1)/2); got != want {
		t.Fatalf("sum of all keys = %d, want %d", got, want)
	}
}

func TestTransactionsWriteOneReceiptForEachPaymentAfterKills(t *testing.T) {
	slow.Test(t)
	b := newBench(t)
	if err := b.c.CreateTopic(t.Context(), client.NewTopic{Name: "receipts", Partitions: 2}); err != nil {
		t.Fatal(err)
	}
	first, second := b.run("transactions", "--id", "a"), b.run("transactions", "--id", "b")
	r, err := b.c.NewConsumer(client.Topics("receipts"))
	if err != nil {
		t.Fatal(err)
	}
	receipts := make(map[string]int) // number of receipts by payment
	await := func(n int) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		for len(receipts) < n {
			records, err := r.Poll(ctx)
			if err != nil {
				t.Fatalf("payments with a receipt = %d, want %d within two minutes: %v", len(receipts), n, err)
			}
			for _, r := range records {
				receipts[string(r.Key)]++
			}
		}
	}
	b.produce(1, payments/2)
	await(100)
	first.kill()
	b.produce(payments/2+1, payments)
	again := b.run("transactions", "--id", "a")
	await(payments / 2)
	second.kill()
	b.run("transactions", "--id", "b")
	await(payments)
	again.kill()
	for payment, n := range receipts {
		if n != 1 {
			t.Errorf("receipts of payment %s = %d, want 1", payment, n)
		}
	}
}

func TestExactlyOnceFailsIfStoredOffsetIsBeyondLogEnd(t *testing.T) {
	slow.Test(t)
	b := newBench(t)
	dir := t.TempDir()
	for partition := range partitions {
		if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(partition)), []byte(`{"Next":1000000,"Sum":7}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b.produce(1, 10)
	m := b.run("exactlyonce", "--store", dir)
	<-m.ended
	if m.cmd.ProcessState.ExitCode() != 1 || total(t, dir).Sum != 7*partitions {
		t.Fatalf("the program ended with %s and the sum %d, want exit status 1 and the sum %d", m.cmd.ProcessState, total(t, dir).Sum, 7*partitions)
	}
	group, err := b.c.DescribeGroup(t.Context(), "sums")
	if err != nil || len(group.Members) != 0 {
		t.Errorf("group after the end of its member = %+v, %v, want no members", group, err)
	}
}

func TestExamplesEndIfGroupRejectsMember(t *testing.T) {
	slow.Test(t)
	b := newBench(t, "group.consumer.max.size=1")
	for group, example := range map[string][]string{
		"printers": {"atleastonce"}, "alarms": {"atmostonce"}, "sums": {"exactlyonce", "--store", t.TempDir()},
	} {
		g, err := b.c.NewGroupConsumer(group, client.Topics("payments"))
		if err != nil {
			t.Fatal(err)
		}
		b.eventually("the first member owns all partitions", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			_, _ = g.Poll(ctx) // returns an error, since there are no records
			return len(g.Owned()) == partitions
		})
		m := b.run(example[0], example[1:]...)
		select {
		case <-m.ended:
			if m.cmd.ProcessState.ExitCode() != 1 {
				t.Errorf("%s ended with %s, want exit status 1", example[0], m.cmd.ProcessState)
			}
		case <-time.After(20 * time.Second):
			t.Errorf("%s still runs 20 seconds after the group rejected it", example[0])
		}
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
}

// total returns how many records the stored sums of all partitions include, and the total of these sums.
func total(t *testing.T, dir string) (all struct{ Next, Sum int64 }) {
	for partition := range partitions {
		b, err := os.ReadFile(filepath.Join(dir, strconv.Itoa(partition)))
		if os.IsNotExist(err) {
			continue
		}
		var one struct{ Next, Sum int64 }
		if err == nil {
			err = json.Unmarshal(b, &one)
		}
		if err != nil {
			t.Fatal(err)
		}
		all.Next, all.Sum = all.Next+one.Next, all.Sum+one.Sum
	}
	return all
}

const partitions = 4

// bench is a broker with the topic payments and short sessions for group members.
type bench struct {
	t    *testing.T
	addr string
	c    *client.Client
}

// newBench starts a broker. Each setting is a KEY=VALUE.
func newBench(t *testing.T, settings ...string) *bench {
	t.Parallel()
	cfg := embedded.Config{Settings: map[string]string{
		"group.consumer.session.timeout.ms": "2000", "group.consumer.heartbeat.interval.ms": "300",
		"group.share.session.timeout.ms": "2000", "group.share.heartbeat.interval.ms": "300", "group.share.record.lock.duration.ms": "2000",
	}}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		cfg.Settings[key] = value
	}
	cluster := embedded.StartWith(t, cfg)
	cluster.CreateTopic("payments", partitions)
	b := &bench{t: t, addr: cluster.Bootstrap()}
	var err error
	if b.c, err = client.New(b.addr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.c.Close() })
	return b
}

// produce writes records with the keys from, from+1, ..., to.
func (b *bench) produce(from, to int) {
	p, err := b.c.NewProducer()
	if err != nil {
		b.t.Fatal(err)
	}
	for n := from; n <= to; n++ {
		err := p.Produce(b.t.Context(), client.Record{Topic: "payments", Key: []byte(strconv.Itoa(n)), Value: fmt.Appendf(nil, "payment %d", n)}, nil)
		if err != nil {
			b.t.Fatal(err)
		}
	}
	if err := p.Close(); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) eventually(what string, holds func() bool) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), 2*time.Minute)
	defer cancel()
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for !holds() {
		select {
		case <-look.C:
		case <-ctx.Done():
			b.t.Fatalf("still false after 2 minutes: %s", what)
		}
	}
}

// member is a running example program.
type member struct {
	cmd   *exec.Cmd
	ended chan struct{}

	mu      sync.Mutex
	printed []string
	more    *sync.Cond
}

func (b *bench) run(example string, args ...string) *member {
	b.t.Helper()
	if err := build(); err != nil {
		b.t.Fatal(err)
	}
	m := &member{ended: make(chan struct{})}
	m.more = sync.NewCond(&m.mu)
	m.cmd = exec.Command(filepath.Join(work, example), append([]string{"--bootstrap", b.addr}, args...)...)
	m.cmd.Stderr = b.t.Output()
	out, err := m.cmd.StdoutPipe()
	if err == nil {
		err = m.cmd.Start()
	}
	if err != nil {
		b.t.Fatal(err)
	}
	go func() {
		defer close(m.ended)
		for lines := bufio.NewReader(out); ; {
			line, err := lines.ReadString('\n')
			m.mu.Lock()
			if err == nil { // ignore a line that the kill has interrupted
				m.printed = append(m.printed, strings.TrimSuffix(line, "\n"))
			}
			m.more.Broadcast()
			m.mu.Unlock()
			if err != nil {
				break
			}
		}
		_ = m.cmd.Wait() // returns an error for a killed process
	}()
	b.t.Cleanup(m.kill)
	return m
}

func (m *member) lines() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]string(nil), m.printed...)
}

func (m *member) await(t *testing.T, lines int) {
	t.Helper()
	stop := context.AfterFunc(t.Context(), m.more.Broadcast)
	defer stop()
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.printed) < lines && t.Context().Err() == nil {
		m.more.Wait()
	}
}

// kill kills the process and waits for its end.
func (m *member) kill() {
	_ = m.cmd.Process.Kill() // returns an error if the process has ended
	<-m.ended
}
