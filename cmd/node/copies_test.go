package node_test

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire/slow"
)

// copyOfDisk copies the directory of a broker, which may run.
func copyOfDisk(t *testing.T, from *crashfs.FS) *crashfs.FS {
	t.Helper()
	to := crashfs.New()
	if err := copyBetweenDisks(from, to, "/a"); err != nil {
		t.Fatal(err)
	}
	return to
}

func copyBetweenDisks(from, to *crashfs.FS, dir string) error {
	entries, err := from.ReadDir(dir)
	err = errors.Join(err, to.MkdirAll(dir, 0o755))
	for _, e := range entries {
		copyEntry := copyFileBetweenDisks
		if e.IsDir() {
			copyEntry = copyBetweenDisks
		}
		if failed := copyEntry(from, to, dir+"/"+e.Name()); !errors.Is(failed, fs.ErrNotExist) { // temporary files disappear
			err = errors.Join(err, failed)
		}
	}
	return err
}

func copyFileBetweenDisks(from, to *crashfs.FS, name string) error {
	in, err := from.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	size, err := in.Size()
	if err != nil {
		return err
	}
	content := make([]byte, size)
	n, _ := in.ReadAt(content, 0) // the file may have become shorter
	out, err := to.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = out.WriteAt(content[:n], 0)
	return errors.Join(err, out.Close())
}

// original is a running cluster of three voters, with records in a topic.
type original struct {
	disks     []*crashfs.FS
	addresses []string
	nodes     []*node.Node
}

func startOriginal(t *testing.T) *original {
	t.Helper()
	o := &original{}
	o.disks, o.addresses = threeWithRecords(t)
	o.start(t)
	return o
}

// start starts all brokers at their addresses.
func (o *original) start(t *testing.T, join ...string) {
	t.Helper()
	configs, opts := make([]config.Config, len(o.disks)), make([]node.Options, len(o.disks))
	for i := range configs {
		configs[i], opts[i] = joining(join...), options(t, o.disks[i])
		configs[i].Cluster = o.addresses[i]
	}
	o.nodes = startAll(t, configs, opts)
	expectOneCluster(t, o.nodes...)
}

func (o *original) stop(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stopped := make(chan error)
	for _, n := range o.nodes {
		go func() { stopped <- n.Stop(ctx) }()
	}
	for range o.nodes {
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	}
}

// expectUnharmed checks that the brokers still run, are registered at their addresses, and can create a topic.
func (o *original) expectUnharmed(t *testing.T, newTopic string) {
	t.Helper()
	expectOneCluster(t, o.nodes...)
	createTopic(t, o.nodes[0], newTopic)
	for i, n := range o.nodes {
		select {
		case err := <-n.Ended():
			t.Fatalf("broker %d has ended with %v, want it to run", i+1, err)
		default:
		}
		if got := o.nodes[0].Broker().Cluster().Brokers[i].ClusterAddress; got != o.addresses[i] {
			t.Errorf("registered address of broker %d = %s, want %s", i+1, got, o.addresses[i])
		}
	}
}

func createTopic(t *testing.T, n *node.Node, name string) {
	t.Helper()
	c := clientOf(t, n)
	defer c.Close()
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, name); err != nil {
		t.Fatal(err)
	}
}

// expectAlarms waits until the health of a broker's cluster has the given number of warnings that name the command for the decision.
func expectAlarms(t *testing.T, n *node.Node, want int) {
	t.Helper()
	eventually(t, "health has the expected warnings about a recovery", func() bool {
		select {
		case err := <-n.Ended():
			t.Fatalf("broker %d has ended with %v, want it to run", n.Ready().BrokerID, err)
		default:
		}
		warnings := slices.Clone(n.Broker().ClusterHealth(t.Context()).Warnings)
		return len(slices.DeleteFunc(warnings, func(w string) bool { return !strings.Contains(w, "troupe cluster yield") })) == want
	})
}

// The command was able to recover the copy, because the original could not be reached at that time.
func TestRunningClusterRefusesRecoveredCopyAlsoAfterRestarts(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	o := startOriginal(t)
	disk := copyOfDisk(t, o.disks[0])
	createTopic(t, o.nodes[0], "newer")
	recoverDisk(t, disk)
	for i := range o.nodes { // no process is older than the recovery any more
		stopBroker(t, o.nodes[i])
		o.nodes[i] = restart(t, o.disks[i], o.addresses[i])
		expectOneCluster(t, o.nodes...)
	}

	recovered := startBroker(t, disk)
	expectAlarms(t, o.nodes[1], 3)
	expectAlarms(t, recovered, 1)
	o.expectUnharmed(t, "after-the-copy")

	o.stop(t)
	o.start(t, recovered.Ready().Cluster)
	expectAlarms(t, o.nodes[1], 3)
	o.expectUnharmed(t, "after-the-restart")
	if _, ok := o.nodes[2].Broker().View().Topic("newer"); !ok {
		t.Error("the topic that is newer than the copy is missing, want it kept")
	}

	stopBroker(t, recovered)
	expectAlarms(t, o.nodes[1], 0)
}

// oneIsACopy is in the refusal of the process that starts second, which may be the original.
const oneIsACopy = ", so one of the two is a copy: if this directory is the original, or the broker moves here, stop the other process"

func TestCopyOfRunningBrokerDoesNotStart(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	o := startOriginal(t)
	for i, disk := range o.disks {
		copied := copyOfDisk(t, disk)
		if i == 0 { // as an older version writes the file
			editJSON(t, copied, "/a/peers.json", map[string]any{"own_cluster_address": ""})
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		n, err := node.Start(ctx, joining(), options(t, copied))
		cancel()
		if err == nil {
			stopBroker(t, n)
		}
		if want := "runs at " + o.addresses[i] + oneIsACopy; err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("start of a copy of broker %d = %v, want an error with %q", i+1, err, want)
		}
	}
	o.expectUnharmed(t, "after-the-copies")
}

// lateDialer fails a number of dials, as a network that is not up yet.
type lateDialer struct{ failures atomic.Int32 }

func (d *lateDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	if d.failures.Add(-1) >= 0 {
		return nil, errors.New("network is unreachable")
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func TestCopyStopsWhenItReachesOriginalLate(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	o := startOriginal(t)
	dialer := new(lateDialer)
	dialer.failures.Store(3) // the first question to each of the three brokers
	opts := options(t, copyOfDisk(t, o.disks[0]))
	opts.Dialer = dialer
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	n, err := node.Start(ctx, joining(), opts)
	if err == nil {
		stopBroker(t, n)
	}
	if want := "runs at " + o.addresses[0] + oneIsACopy; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("start of the copy = %v, want an error with %q", err, want)
	}
	for _, n := range o.nodes {
		if slices.ContainsFunc(n.Contacts(), func(a string) bool { return !slices.Contains(o.addresses, a) }) {
			t.Errorf("addresses that broker %d knows = %v, want only those in %v", n.Ready().BrokerID, n.Contacts(), o.addresses)
		}
	}
	o.expectUnharmed(t, "after-the-copy")
}

// While the original is stopped, the start of its copies cannot be told from a move to other addresses.
func TestOriginalStartsBesideCopiesThatStartedFirst(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	o := &original{}
	o.disks, o.addresses = threeWithRecords(t)
	opts, configs := make([]node.Options, 3), make([]config.Config, 3)
	var disks []*crashfs.FS
	var addresses []string
	for i := range opts {
		disks = append(disks, copyOfDisk(t, o.disks[i]))
		opts[i] = options(t, disks[i])
		opts[i].Cluster, opts[i].ClusterPackets = bindCluster(t)
		addresses = append(addresses, opts[i].Cluster.Addr().String())
	}
	for i := range configs {
		configs[i] = joining(addresses...)
	}
	copies := &original{disks, addresses, startAll(t, configs, opts)}
	copies.expectUnharmed(t, "only-in-the-copy")
	for _, n := range copies.nodes {
		eventually(t, "the copy has dropped the addresses of the original", func() bool {
			return !slices.ContainsFunc(n.Contacts(), func(a string) bool { return slices.Contains(o.addresses, a) })
		})
	}

	o.start(t)
	o.expectUnharmed(t, "only-in-the-original")
	copies.expectUnharmed(t, "also-in-the-copy")
	if _, ok := o.nodes[0].Broker().View().Topic("only-in-the-copy"); ok {
		t.Error("the original has a topic of the copy, want two separate clusters")
	}
}
