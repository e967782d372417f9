package node_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // the parallel tests mostly wait for clusters
	os.Exit(m.Run())
}

// patience is the longest wait of a test for an expected state. The machine may be busy.
const patience = 30 * time.Second

// eventually waits until holds returns true.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for tick := time.NewTicker(10 * time.Millisecond); ; {
		if holds() {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("condition not reached within %v: %s", patience, what)
		}
	}
}

// logTo returns the logger of a broker. It discards everything unless TROUPE_TEST_LOG is set.
func logTo(t *testing.T, name string) *slog.Logger {
	t.Helper()
	if os.Getenv("TROUPE_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil)).With("broker", name)
}

// options returns the options of a broker on a disk in memory.
func options(t *testing.T, disk *crashfs.FS) node.Options {
	t.Helper()
	return node.Options{FS: disk, Logger: logTo(t, fmt.Sprintf("%p", disk))}
}

// startBroker starts a broker on a disk, with addresses to join.
func startBroker(t *testing.T, disk *crashfs.FS, join ...string) *node.Node {
	t.Helper()
	n, err := node.Start(t.Context(), joining(join...), options(t, disk))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, n) })
	return n
}

func joining(join ...string) config.Config {
	cfg := localConfig("/a")
	cfg.Join = join
	return cfg
}

func stopBroker(t *testing.T, n *node.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		t.Errorf("stop of broker %d = %v, want no error", n.Ready().BrokerID, err)
	}
}

// startAll starts several brokers at the same time and waits until all are ready.
func startAll(t *testing.T, configs []config.Config, opts []node.Options) []*node.Node {
	t.Helper()
	nodes, errs := make([]*node.Node, len(configs)), make([]error, len(configs))
	var starting sync.WaitGroup
	for i := range configs {
		starting.Go(func() { nodes[i], errs[i] = node.Start(t.Context(), configs[i], opts[i]) })
	}
	starting.Wait()
	t.Cleanup(func() {
		var stopping sync.WaitGroup // all stop at the same time, so that no broker tries to hand its partitions over to another
		for _, n := range nodes {
			if n != nil {
				stopping.Go(func() { stopBroker(t, n) })
			}
		}
		stopping.Wait()
	})
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return nodes
}

// brokersOf lists the ids of the brokers that a broker knows and that are not fenced.
func brokersOf(n *node.Node) []wire.BrokerID {
	var ids []wire.BrokerID
	for _, b := range n.Broker().View().Brokers() {
		if !b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// expectOneCluster waits until each of the given brokers lists exactly the given brokers, and checks that all have the
// same cluster id.
func expectOneCluster(t *testing.T, nodes ...*node.Node) {
	t.Helper()
	var all []wire.BrokerID
	for _, n := range nodes {
		all = append(all, n.Ready().BrokerID)
	}
	slices.Sort(all)
	for _, n := range nodes {
		eventually(t, fmt.Sprintf("broker %d lists %v", n.Ready().BrokerID, all), func() bool { return slices.Equal(brokersOf(n), all) })
		if n.Ready().ClusterID != nodes[0].Ready().ClusterID {
			t.Errorf("cluster of broker %d = %s, want %s", n.Ready().BrokerID, n.Ready().ClusterID, nodes[0].Ready().ClusterID)
		}
	}
}

func TestJoinedBrokersAreListedByAll(t *testing.T) {
	t.Parallel()
	first := startBroker(t, crashfs.New())
	second := startBroker(t, crashfs.New(), first.Ready().Cluster)
	third := startBroker(t, crashfs.New(), second.Ready().Cluster) // the second broker sends the third one the address of the first
	expectOneCluster(t, first, second, third)
}

// bindCluster binds the cluster port of a broker that has not started yet, so that join lists can contain this address.
func bindCluster(t *testing.T) (net.Listener, net.PacketConn) {
	t.Helper()
	for range 100 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if packets, err := net.ListenPacket("udp", l.Addr().String()); err == nil {
			return l, packets
		}
		_ = l.Close()
	}
	t.Fatal("no port number is free for both TCP and UDP, want one")
	return nil, nil
}

func TestBrokersStartedTogetherWithSameJoinListFormOneCluster(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for round := range 5 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			t.Parallel()
			opts := make([]node.Options, 3)
			var list []string
			for i := range opts {
				opts[i] = options(t, crashfs.New())
				opts[i].Cluster, opts[i].ClusterPackets = bindCluster(t)
				list = append(list, opts[i].Cluster.Addr().String())
			}
			configs := []config.Config{joining(list...), joining(list[2], list[0], list[1]), joining(list[1], list[2], list[0])}
			expectOneCluster(t, startAll(t, configs, opts)...)
		})
	}
}

func TestClusterFindsBrokerRestartedOnAnotherPort(t *testing.T) {
	t.Parallel()
	disks := []*crashfs.FS{crashfs.New(), crashfs.New(), crashfs.New()}
	first := startBroker(t, disks[0])
	second := startBroker(t, disks[1], first.Ready().Cluster)
	third := startBroker(t, disks[2], first.Ready().Cluster)
	expectOneCluster(t, first, second, third)
	for i, n := range []*node.Node{third, second} {
		stopBroker(t, n)
		again := startBroker(t, disks[2-i]) // without --join: the broker has saved the addresses of the other brokers
		if again.Ready().BrokerID != n.Ready().BrokerID || again.Ready().Cluster == n.Ready().Cluster {
			t.Errorf("broker %d at %s restarted as broker %d at %s, want the same id at another address", n.Ready().BrokerID, n.Ready().Cluster, again.Ready().BrokerID, again.Ready().Cluster)
		}
		if i == 0 {
			third = again
		} else {
			second = again
		}
		expectOneCluster(t, first, second, third)
	}
}

func TestClusterFormsAgainWhenAllBrokersRestartOnOtherPorts(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	disks := []*crashfs.FS{crashfs.New(), crashfs.New(), crashfs.New()}
	nodes := []*node.Node{startBroker(t, disks[0])}
	for _, disk := range disks[1:] {
		nodes = append(nodes, startBroker(t, disk, nodes[0].Ready().Cluster))
	}
	expectOneCluster(t, nodes...)
	cluster := nodes[0].Ready().ClusterID
	for _, n := range nodes {
		stopBroker(t, n)
	}
	// The new address of the first broker is enough for all to find each other.
	opts, configs := make([]node.Options, 3), make([]config.Config, 3)
	for i := range opts {
		opts[i], configs[i] = options(t, disks[i]), joining()
	}
	opts[0].Cluster, opts[0].ClusterPackets = bindCluster(t)
	configs[1].Join = []string{opts[0].Cluster.Addr().String()}
	configs[2].Join = configs[1].Join
	again := startAll(t, configs, opts)
	expectOneCluster(t, again...)
	if again[0].Ready().ClusterID != cluster {
		t.Errorf("cluster id after the restart = %s, want %s", again[0].Ready().ClusterID, cluster)
	}
}

func TestBrokerWithClusterDoesNotJoinAnotherCluster(t *testing.T) {
	t.Parallel()
	ours, theirs := crashfs.New(), crashfs.New()
	home := startBroker(t, crashfs.New())
	member := startBroker(t, ours, home.Ready().Cluster)
	other := startBroker(t, theirs)
	expectOneCluster(t, home, member)
	stopBroker(t, member)

	_, err := node.Start(t.Context(), joining(other.Ready().Cluster), options(t, ours))
	if err == nil || !strings.Contains(err.Error(), "belongs to cluster "+home.Ready().ClusterID) || !strings.Contains(err.Error(), other.Ready().ClusterID) {
		t.Fatalf("error of a broker that joins another cluster = %v, want one that names both clusters", err)
	}
	expectOneCluster(t, other)
	// The address of another cluster does no harm if the list also has an address of the broker's own cluster.
	member = startBroker(t, ours, other.Ready().Cluster, home.Ready().Cluster)
	expectOneCluster(t, home, member)
	expectOneCluster(t, other)

	_, err = node.Start(t.Context(), joining(other.Ready().Cluster, home.Ready().Cluster), options(t, crashfs.New()))
	if err == nil || !strings.Contains(err.Error(), "a broker can join only one cluster") {
		t.Fatalf("error of a blank broker with addresses of two clusters = %v, want one with \"a broker can join only one cluster\"", err)
	}
}

func TestClustersDoNotMergeWhenJoinListNamesBoth(t *testing.T) {
	t.Parallel()
	disks := []*crashfs.FS{crashfs.New(), crashfs.New()}
	homes, members := make([]*node.Node, 2), make([]*node.Node, 2)
	for i, disk := range disks {
		homes[i] = startBroker(t, crashfs.New())
		members[i] = startBroker(t, disk, homes[i].Ready().Cluster)
		expectOneCluster(t, homes[i], members[i])
	}
	var everybody []string
	for _, n := range slices.Concat(homes, members) {
		everybody = append(everybody, n.Ready().Cluster)
	}
	for i, disk := range disks {
		stopBroker(t, members[i])
		members[i] = startBroker(t, disk, everybody...)
	}
	for i := range disks {
		expectOneCluster(t, homes[i], members[i])
		if homes[i].Ready().ClusterID == homes[1-i].Ready().ClusterID {
			t.Error("both clusters have the same id, want different ids")
		}
	}
}

func TestWipedBrokerGetsItsIDBack(t *testing.T) {
	t.Parallel()
	opts := options(t, crashfs.New())
	opts.Cluster, opts.ClusterPackets = bindCluster(t)
	address := opts.Cluster.Addr().String()
	first := startBroker(t, crashfs.New())
	second := startBroker(t, crashfs.New(), first.Ready().Cluster)
	lost, err := node.Start(t.Context(), joining(first.Ready().Cluster), opts)
	if err != nil {
		t.Fatal(err)
	}
	expectOneCluster(t, first, second, lost)
	stopBroker(t, lost)

	restart := func(name string, cfg config.Config) {
		t.Run(name, func(t *testing.T) {
			again, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
			if err != nil {
				t.Fatal(err)
			}
			expectOneCluster(t, first, second, again)
			stopBroker(t, again)
			if again.Ready().BrokerID != lost.Ready().BrokerID {
				t.Errorf("id of the restarted broker = %d, want %d", again.Ready().BrokerID, lost.Ready().BrokerID)
			}
		})
	}
	cfg := joining(first.Ready().Cluster)
	cfg.Cluster = address
	restart("with the old cluster address", cfg)
	cfg = joining(first.Ready().Cluster)
	cfg.Static = map[string]string{"node.id": fmt.Sprint(lost.Ready().BrokerID)}
	restart("with a new cluster address and the old node.id", cfg)
}

func TestBlankBrokerWaitsUntilBrokerOfJoinListAnswers(t *testing.T) {
	t.Parallel()
	opts := options(t, crashfs.New())
	opts.Cluster, opts.ClusterPackets = bindCluster(t)
	address := opts.Cluster.Addr().String()
	waiting := make(chan *node.Node, 1)
	go func() {
		n, err := node.Start(t.Context(), joining(address), options(t, crashfs.New()))
		if err != nil {
			t.Error(err)
		}
		waiting <- n
	}()
	// Close the first connection without an answer, as if no broker ran at the listed address.
	c, err := opts.Cluster.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
	select {
	case n := <-waiting:
		t.Fatalf("the broker started as %+v, want it to wait for the listed broker", n.Ready())
	default:
	}
	first, err := node.Start(t.Context(), joining(), opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, first) })
	late := <-waiting
	t.Cleanup(func() { stopBroker(t, late) })
	expectOneCluster(t, first, late)
}

// untilWaiting returns a logger that calls f when a broker logs that it waits for a cluster.
func untilWaiting(f func()) *slog.Logger { return slog.New(&waitingHandler{f: f}) }

type waitingHandler struct{ f func() }

func (*waitingHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h *waitingHandler) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "waiting for a cluster") {
		h.f()
	}
	return nil
}

func (h *waitingHandler) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h *waitingHandler) WithGroup(string) slog.Handler { return h }
