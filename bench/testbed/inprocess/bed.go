// Package inprocess runs whole brokers within a test. Their disks are in memory, and can simulate a power cut. Brokers can
// also get new addresses, and each broker can have its own settings. A test that needs none of this uses package
// cmd/embedded.
package inprocess

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

// TB is the part of testing.TB that Start needs.
type TB interface {
	Helper()
	Fatalf(format string, args ...any)
	Cleanup(f func())
	Context() context.Context
	Output() io.Writer
}

// Bed is a cluster of brokers in this process, each with a disk in memory.
type Bed struct {
	Brokers []*Broker

	t   TB
	log *gate
}

// Broker is a broker of a Bed. It keeps its disk and its addresses when it stops and starts again.
type Broker struct {
	bed   *Bed
	name  int // number of the broker in its log lines
	cfg   node.Config
	disk  *crashfs.FS
	boots int        // number of simulated power cuts; part of the boot id, which changes when a machine restarts
	node  *node.Node // nil while the broker is down
}

// Start starts n brokers that form a cluster, waits until the metadata log has all its voters, and stops the brokers at the end
// of the test. If TROUPE_TEST_LOG is set, the test's output includes their logs.
func Start(t TB, n int) *Bed {
	t.Helper()
	return StartTuned(t, n, func(int, *node.Config) {})
}

// StartTuned does the same as Start, but first passes the configuration of each broker to tune, which may change it. Brokers
// are numbered from 0.
func StartTuned(t TB, n int, tune func(i int, cfg *node.Config)) *Bed {
	t.Helper()
	b := &Bed{t: t, log: &gate{}}
	if os.Getenv("TROUPE_TEST_LOG") != "" {
		b.log.out = t.Output()
	}
	t.Cleanup(b.close)
	for i := range n {
		const anyPort = "127.0.0.1:0"
		cfg := node.DefaultConfig()
		cfg.Data, cfg.Listeners, cfg.Cluster, cfg.Admin = []string{"/data"}, node.ListenAt(anyPort), anyPort, anyPort
		tune(i, &cfg)
		broker := &Broker{bed: b, name: len(b.Brokers) + 1, cfg: cfg, disk: crashfs.New()}
		b.Brokers = append(b.Brokers, broker)
		broker.Start()
	}
	b.Eventually("the metadata log has all its voters", func() bool {
		return len(b.Brokers[0].node.Broker().DescribeCluster(t.Context()).Quorum.Voters) >= testbed.VotersOf(n)
	})
	return b
}

// Start starts a broker that is down, with its old addresses. The broker then joins the other brokers.
func (b *Broker) Start() {
	b.bed.t.Helper()
	if err := b.start(b.bed.t.Context()); err != nil {
		b.bed.t.Fatalf("start a broker: %v", err)
	}
}

// StartAll starts all stopped brokers together, because a broker may become ready only after others have started.
func (b *Bed) StartAll() {
	b.t.Helper()
	var starting sync.WaitGroup
	errs := make([]error, len(b.Brokers))
	for i, broker := range b.Brokers {
		if broker.node == nil {
			starting.Go(func() { errs[i] = broker.start(b.t.Context()) })
		}
	}
	starting.Wait()
	for _, err := range errs {
		if err != nil {
			b.t.Fatalf("start all brokers: %v", err)
		}
	}
}

func (b *Broker) start(ctx context.Context) error {
	if b.cfg.Join == nil {
		for _, other := range b.bed.Brokers {
			if other != b && other.node != nil {
				b.cfg.Join = append(b.cfg.Join, other.cfg.Cluster)
			}
		}
	}
	n, err := node.Start(ctx, b.cfg, node.Options{
		FS: b.disk, BootID: "boot-" + strconv.Itoa(b.boots), Logger: slog.New(slog.NewTextHandler(b.bed.log, nil)).With("of", b.name),
	})
	if err != nil {
		return err
	}
	b.node = n
	ready := n.Ready()
	b.cfg.Listeners, b.cfg.Cluster, b.cfg.Admin = node.ListenAt(ready.Kafka), ready.Cluster, ready.Admin
	return nil
}

// Move assigns new addresses to all brokers that are down, for their next start.
func (b *Bed) Move() {
	b.t.Helper()
	const each = 3
	addresses, err := testbed.FreeAddresses(each * len(b.Brokers))
	if err != nil {
		b.t.Fatalf("assign new addresses: %v", err)
	}
	for i, broker := range b.Brokers {
		if broker.node == nil {
			broker.cfg.Listeners = node.ListenAt(addresses[each*i])
			broker.cfg.Cluster, broker.cfg.Admin = addresses[each*i+1], addresses[each*i+2]
		}
	}
	for _, broker := range b.Brokers {
		broker.cfg.Join = nil
		for _, other := range b.Brokers {
			if other != broker {
				broker.cfg.Join = append(broker.cfg.Join, other.cfg.Cluster)
			}
		}
	}
}

// ID returns the broker id. The broker must be running.
func (b *Broker) ID() int32 { return int32(b.node.Ready().BrokerID) }

// Node returns the running broker, or nil.
func (b *Broker) Node() *node.Node { return b.node }

// Kafka returns the address for clients.
func (b *Broker) Kafka() string { return b.cfg.Listeners[0].Address }

// Admin returns the address of the admin server.
func (b *Broker) Admin() string { return b.cfg.Admin }

// Kafka returns the addresses at which the brokers serve clients.
func (b *Bed) Kafka() []string {
	var addresses []string
	for _, broker := range b.Brokers {
		addresses = append(addresses, broker.Kafka())
	}
	return addresses
}

// Kill ends a broker like SIGKILL: its connections break, and the disk keeps exactly the data written so far. Unlike a killed
// process, the broker may still send a last message.
func (b *Broker) Kill() {
	after := b.disk.Kill()
	b.abandon()
	b.disk = after
}

// CutPower does the same as Kill, and the disk also loses a random part of the unsynced data.
func (b *Broker) CutPower(rng *rand.Rand) {
	after := b.disk.Crash(rng)
	b.abandon()
	b.disk = after
	b.boots++
}

// CutPower cuts the power of all brokers at the same time.
func (b *Bed) CutPower(rng *rand.Rand) {
	disks := make([]*crashfs.FS, len(b.Brokers))
	for i, broker := range b.Brokers {
		disks[i] = broker.disk.Crash(rng) // all disks lose power before the first broker ends
	}
	var dying sync.WaitGroup
	for i, broker := range b.Brokers {
		dying.Go(func() {
			broker.abandon()
			broker.disk = disks[i]
			broker.boots++
		})
	}
	dying.Wait()
}

// abandon ends a broker without a controlled shutdown.
func (b *Broker) abandon() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = b.node.Stop(ctx) // errors are expected, because ctx has ended and the disk may accept no more data
	b.node = nil
}

// close ends all running brokers at the same time. A controlled shutdown would only take longer.
func (b *Bed) close() {
	b.log.close()
	var ending sync.WaitGroup
	for _, broker := range b.Brokers {
		if broker.node != nil {
			ending.Go(broker.abandon)
		}
	}
	ending.Wait()
}

// Eventually waits until holds returns true. It polls, because the brokers do not notify the test when their state changes.
func (b *Bed) Eventually(what string, holds func() bool) {
	b.t.Helper()
	const patience = 30 * time.Second
	for begun := time.Now(); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Since(begun) > patience {
			b.t.Fatalf("condition not reached within %s: %s\n%s", patience, what, b.describe())
		}
	}
}

// describe returns the state of each broker.
func (b *Bed) describe() string {
	var lines []string
	for i, broker := range b.Brokers {
		if broker.node == nil {
			lines = append(lines, fmt.Sprintf("broker %d is down", i+1))
			continue
		}
		view := broker.node.Broker().View()
		lines = append(lines, fmt.Sprintf("broker %d lists %d brokers, controller %d", i+1, len(view.Brokers()), view.Controller()))
	}
	return strings.Join(lines, "\n")
}

// gate passes logs on until it is closed. A killed broker may still log after the end of the test, and a write to the
// output of a finished test panics.
type gate struct {
	mu  sync.Mutex
	out io.Writer // or nil
}

// Write implements io.Writer.
func (g *gate) Write(b []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.out == nil {
		return len(b), nil
	}
	return g.out.Write(b)
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.out = nil
}
