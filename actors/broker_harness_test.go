package actors

import (
	"log/slog"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// testBroker is a whole broker whose disk is in memory. It runs in virtual time (testing/synctest).
type testBroker struct {
	*Broker
	t     *testing.T
	disk  *faultfs.FS
	dirs  []*storage.Dir
	ahead atomic.Int64 // time in nanoseconds by which the broker's clock is ahead of the virtual time
	wall  atomic.Int64 // number of seconds by which an operator has changed the wall clock; the monotonic clock is unaffected
	// planted has the name of a function, or is nil. When this function next reads the clock, directly or not, the clock panics.
	planted atomic.Pointer[string]
}

// lastIncarnation is the incarnation of the broker that was started last.
var lastIncarnation wire.Incarnation = 1

// start starts a broker that runs alone. The paths are its log directories, by default /data.
func start(t *testing.T, fsys disk.FS, paths ...string) *testBroker {
	t.Helper()
	return startWith(t, fsys, Dependencies{Logger: slog.New(slog.DiscardHandler)}, paths...)
}

// startWith is like start, but the test chooses the dependencies, such as the logger or the metrics.
func startWith(t *testing.T, fsys disk.FS, deps Dependencies, paths ...string) *testBroker {
	t.Helper()
	if len(paths) == 0 {
		paths = []string{"/data"}
	}
	c := &testBroker{t: t, disk: faultfs.New(fsys)}
	lastIncarnation++
	cfg := DefaultConfig()
	cfg.ID, cfg.Incarnation, cfg.ClusterID = 1, lastIncarnation, "cluster"
	cfg.Registration = metadata.RegisterBroker{
		ID: 1, Incarnation: lastIncarnation, Host: "localhost", Port: 9092, MetadataVersion: metadata.LatestMetadataVersion,
	}
	for _, path := range paths {
		dir := openDir(t, c.disk, path)
		c.dirs = append(c.dirs, dir)
		cfg.Registration.Directories = append(cfg.Registration.Directories, metadata.DirectoryID(dir.Identity().DirectoryID))
	}
	var err error
	deps.Dirs, deps.RaftID, deps.Now = c.dirs, 1, c.now
	c.Broker, err = Start(t.Context(), cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// openDir opens a log directory.
func openDir(t *testing.T, fsys disk.FS, path string) *storage.Dir {
	t.Helper()
	cfg := storage.DefaultDirConfig()
	cfg.Now, cfg.BootID, cfg.ReserveBytes = time.Now, "boot", 0
	dir, err := storage.OpenDir(fsys, path, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// now returns the time on the broker's clock.
func (c *testBroker) now() time.Time {
	if name := c.planted.Load(); name != nil && strings.Contains(string(debug.Stack()), *name) && c.planted.CompareAndSwap(name, nil) {
		panic("planted")
	}
	return clock(time.Duration(c.ahead.Load()), c.wall.Load())
}

// end stops the broker and closes its directories.
func (c *testBroker) end() {
	c.t.Helper()
	if err := c.Stop(c.t.Context()); err != nil {
		c.t.Error(err)
	}
	for _, d := range c.dirs {
		if err := d.Close(); err != nil && d.Err() == nil {
			c.t.Error(err)
		}
	}
	// protoactor logs messages that were sent to stopped actors, and a goroutine limits the rate of these log lines. This
	// goroutine ends during the sleep, which takes only virtual time.
	time.Sleep(2 * time.Second)
}

// topic creates a topic with one replica and returns its id. The parameter "configs" has keys and values in turn.
func (c *testBroker) topic(name string, partitions int32, configs ...string) wire.TopicID {
	c.t.Helper()
	t := wire.NewTopic{Name: name, Partitions: partitions, ReplicationFactor: 1}
	for i := 0; i < len(configs); i += 2 {
		t.Configs = append(t.Configs, wire.ConfigValue{Name: configs[i], Value: &configs[i+1]})
	}
	created := c.CreateTopics(c.t.Context(), []wire.NewTopic{t}, false)
	if created[0].Err != nil {
		c.t.Fatal(created[0].Err)
	}
	return created[0].ID
}

// produceDone receives the replies to produce requests.
type produceDone chan wire.ProduceReply

// ProduceDone implements wire.ProduceDone.
func (d produceDone) ProduceDone(_ int, reply wire.ProduceReply) { d <- reply }

// replies collects the replies to produce requests. Each request has a slot number, and its reply has the same
// number.
type replies struct {
	mu  sync.Mutex
	got map[int][]wire.ProduceReply
}

// ProduceDone implements wire.ProduceDone.
func (r *replies) ProduceDone(slot int, reply wire.ProduceReply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.got == nil {
		r.got = make(map[int][]wire.ProduceReply)
	}
	r.got[slot] = append(r.got[slot], reply)
}

// of returns the replies for a slot, after all actors have finished their work.
func (r *replies) of(slot int) []wire.ProduceReply {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.got[slot]
}

// one returns the only reply for a slot.
func (r *replies) one(t *testing.T, slot int) wire.ProduceReply {
	t.Helper()
	got := r.of(slot)
	if len(got) != 1 {
		t.Fatalf("replies for produce request %d = %+v, want exactly one", slot, got)
	}
	return got[0]
}

// none checks that there is no reply for a slot.
func (r *replies) none(t *testing.T, slot int) {
	t.Helper()
	if got := r.of(slot); len(got) != 0 {
		t.Fatalf("replies for produce request %d = %+v, want none yet", slot, got)
	}
}

// recordsOf returns a batch of n records.
func recordsOf(n int, producer wire.ProducerID, sequence wire.Sequence) []byte {
	var b record.Builder
	for i := range n {
		b.Append(time.Now().UnixMilli(), nil, []byte("value "+strconv.Itoa(i)), nil)
	}
	epoch := wire.ProducerEpoch(0)
	if producer == wire.NoProducer {
		epoch, sequence = -1, -1
	}
	return b.Finish(producer, epoch, sequence)
}

// produce sends a batch to the first partition of a topic, and returns at once. The reply goes to r.
func (c *testBroker) produce(r *replies, slot int, topic wire.TopicID, acks wire.Acks, batch []byte) {
	c.Produce(&wire.Produce{Topic: topic, Acks: acks, Batches: batch, Done: r, Slot: slot, Deadline: time.Now().Add(time.Minute)})
}

// replicaOf returns the replica actor of a topic's first partition.
func (c *testBroker) replicaOf(topic wire.TopicID) *actor.PID {
	return c.partitions.Find(topic, 0).Replica()
}

// offsets returns the log start offset and the high watermark of a topic's first partition, or NoOffset if this broker
// does not lead the partition.
func (c *testBroker) offsets(topic wire.TopicID) (start, highWatermark wire.Offset) {
	if view := c.partitions.View(topic, 0); view != nil {
		return view.Start, view.HighWatermark
	}
	return wire.NoOffset, wire.NoOffset
}

// epochOf returns the leader epoch in which this broker leads a topic's first partition.
func (c *testBroker) epochOf(topic wire.TopicID) wire.LeaderEpoch {
	c.t.Helper()
	view := c.partitions.Find(topic, 0).View()
	if view == nil {
		c.t.Fatal("this broker does not lead the partition")
	}
	return view.LeaderEpoch
}
