package coordinator

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// counter is a minimal coordinator. It keeps a number for each key, and stores the numbers in an internal topic. It
// answers an addition with the sum, once the record of that sum is committed. Producers can replace numbers in a
// transaction.
type counter struct {
	runtime *Runtime
	sums    *sums
	last    uint64 // what Emit returned for the last addition: the number that identifies its batch
	batches int    // how many batches were committed
}

// add asks a counter to add n to the number of a key. If n is 0, the counter only replies with the number.
type add struct {
	key   string
	n     int
	reply chan int // of capacity 1
}

// sum is the answer to a message of type add.
type sum struct {
	reply chan int
	value int
}

func (s *sum) Release(actor.Context) { s.reply <- s.value }

func (c *counter) Fold() Fold {
	return &sums{numbers: make(map[string]int), pending: make(map[wire.ProducerID]map[string]int)}
}

func (c *counter) Loaded(_ actor.Context, fold Fold) { c.sums = fold.(*sums) }

func (c *counter) Receive(ctx actor.Context) {
	if c.sums == nil {
		return
	}
	switch m := ctx.Message().(type) {
	case *add:
		if m.n == 0 {
			c.runtime.After(ctx, c.last, &sum{m.reply, c.sums.numbers[m.key]})
			return
		}
		c.sums.numbers[m.key] += m.n
		c.last = Emit(ctx, c.runtime, recordOf(m.key, c.sums.numbers[m.key]), &sum{m.reply, c.sums.numbers[m.key]})
	case *replace:
		EmitTransactional(ctx, c.runtime, recordOf(m.key, m.n), m.of, &replaced{m, c})
	case *end:
		c.runtime.EmitMarker(ctx, m.marker, &ended{m, c})
	}
}

func recordOf(key string, n int) []struct{ Key, Value []byte } {
	return []struct{ Key, Value []byte }{{[]byte(key), []byte(strconv.Itoa(n))}}
}

// replace asks a counter to replace the number of a key as a part of a transaction.
type replace struct {
	key   string
	n     int
	of    *wire.TransactionalCommit
	reply chan error // of capacity 1
}

type replaced struct {
	*replace
	c *counter
}

func (r *replaced) Release(actor.Context) {
	r.c.sums.ReplayTransactional(r.of.Identity.Producer, []byte(r.key), []byte(strconv.Itoa(r.n)))
	r.reply <- nil
}

func (r *replaced) Refused(_ actor.Context, err error) { r.reply <- err }

// end asks a counter to end a transaction.
type end struct {
	marker *wire.TransactionMarker
	reply  chan error // of capacity 1
}

type ended struct {
	*end
	c *counter
}

func (e *ended) Release(actor.Context) {
	e.c.sums.ReplayMarker(e.marker.Identity.Producer, e.marker.Commit)
	e.reply <- nil
}

func (e *ended) Refused(_ actor.Context, err error) { e.reply <- err }

func (c *counter) Committed(actor.Context) { c.batches++ }

func (c *counter) Stopping() {}

// sums is the Fold that builds the state of a counter from the log.
type sums struct {
	numbers map[string]int
	pending map[wire.ProducerID]map[string]int
}

func (s *sums) Replay(key, value []byte) { s.numbers[string(key)] = numberOf(value) }

func (s *sums) ReplayTransactional(of wire.ProducerID, key, value []byte) {
	if s.pending[of] == nil {
		s.pending[of] = make(map[string]int)
	}
	s.pending[of][string(key)] = numberOf(value)
}

func (s *sums) ReplayMarker(of wire.ProducerID, commit bool) {
	if commit {
		maps.Copy(s.numbers, s.pending[of])
	}
	delete(s.pending, of)
}

func numberOf(value []byte) int {
	n, err := strconv.Atoi(string(value))
	if err != nil {
		panic("the value of a record is not a number")
	}
	return n
}

func (s *sums) End() {}

// testBroker is a broker with only the parts that a coordinator needs: partitions, and a controller that decides at once.
type testBroker struct {
	t      *testing.T
	disk   *faultfs.FS
	dir    *storage.Dir
	sys    *system.System
	parts  *replica.Partitions
	shards *Shards
	host   *actor.PID

	mu    sync.Mutex
	image *metadata.Image
}

// newImage makes the replica.Host apply a new image of the metadata, and then call done.
type newImage struct {
	image *metadata.Image
	delta metadata.Delta
	done  func()
}

// hostActor runs a replica.Host, as the broker actor does in a whole broker.
type hostActor struct {
	sys  *system.System
	host *replica.Host
	done func() // called when the actors of all topics have stopped
}

// stopHost stops the actors of all topics.
type stopHost struct{ done func() }

func (f *hostActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		f.host.Start(ctx)
	case *newImage:
		image := m.image.Local(f.sys.Self, nil)
		f.host.Follow(ctx, image, m.delta)
		f.sys.Image.Store(image)
		f.host.Followed(image, []func(){m.done})
	case *stopHost:
		f.done = m.done
		f.host.Stop(ctx)
	default:
		f.host.Receive(ctx)
	}
	if f.done != nil && f.host.Stopped() {
		f.done()
		f.done = nil
	}
}

// Request implements replica.Controller. It decides a command, and answers once the image of this broker shows the effect.
func (c *testBroker) Request(command metadata.Command, answered func(any, error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := command.Decide(c.image, metadata.Env{
		Now: time.Now(), Self: 1, Static: map[string]string{"offsets.topic.num.partitions": "1"},
		NewTopicID: func() (id wire.TopicID) {
			_, _ = rand.Read(id[:])
			return id
		},
	})
	image, delta, err := c.image.Apply(c.image.Index()+1, d.Records)
	if err != nil {
		c.t.Error(err)
		return
	}
	c.image = image
	c.sys.Send(c.host, &newImage{image, delta, func() { answered(d.Reply, nil) }})
}

// RequestError implements replica.Controller.
func (c *testBroker) RequestError(command metadata.Command, answered func(error)) {
	c.Request(command, func(reply any, _ error) {
		refusal, _ := reply.(error)
		answered(refusal)
	})
}

// Report implements replica.Controller.
func (c *testBroker) Report(command metadata.Command, done func()) {
	c.Request(command, func(any, error) { done() })
}

// startBroker starts a broker with the coordinators of a topic.
func startBroker(t *testing.T) *testBroker {
	t.Helper()
	c := &testBroker{t: t, disk: faultfs.New(crashfs.New()), image: metadata.NewImage()}
	cfg := storage.DefaultDirConfig()
	cfg.Now, cfg.BootID, cfg.ReserveBytes = time.Now, "boot", 0
	var err error
	if c.dir, err = storage.OpenDir(c.disk, "/data", cfg, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	c.sys = system.New(system.Config{Self: 1, Incarnation: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	c.sys.Image.Store(c.image.Local(1, nil))
	leased := func() bool { return true }
	c.parts = replica.NewPartitions(replica.PartitionsConfig{
		Sys: c.sys, Leased: leased, LeaseEnd: time.Now, RetentionInterval: time.Hour, BytesInFlight: 64 << 20, Memory: new(wire.Memory),
		AddPartitions: func(q *wire.AddPartitions, answered func(*wire.AddedPartitions, error)) {
			answered(&wire.AddedPartitions{Errs: make([]error, len(q.Partitions))}, nil)
		},
	})
	c.shards, err = Start(Config{
		Broker: Broker{Sys: c.sys, Partitions: c.parts, Leased: leased, Request: c.RequestError}, Name: "counters", Topic: wire.OffsetsTopic,
		New: func(r *Runtime) State { return &counter{runtime: r} },
	})
	if err != nil {
		t.Fatal(err)
	}
	host := replica.NewHost(replica.HostConfig{
		Sys: c.sys, Partitions: c.parts, Controller: c, Dirs: []*storage.Dir{c.dir}, Recovered: new(atomic.Bool),
		Moves:       replica.NewDirMoves(c.parts, c, []*storage.Dir{c.dir}),
		Coordinated: map[string]func(*replica.Partition){wire.OffsetsTopic: c.shards.Watch},
	})
	if c.host, err = c.sys.Spawn("host", func() actor.Actor { return &hostActor{sys: c.sys, host: host} }); err != nil {
		t.Fatal(err)
	}
	registered := make(chan struct{})
	c.Report(metadata.FoundCluster{ClusterID: "cluster"}, func() {})
	c.Report(metadata.RegisterBroker{
		ID: 1, Incarnation: 1, Host: "localhost", Port: 9092, MetadataVersion: metadata.LatestMetadataVersion,
		Directories: []metadata.DirectoryID{metadata.DirectoryID(c.dir.Identity().DirectoryID)},
	}, func() { close(registered) })
	<-registered
	if _, err := c.shards.Coordinator(t.Context(), func(int32) int32 { return 0 }); err != nil {
		t.Fatal(err)
	}
	return c
}

// end stops the broker.
func (c *testBroker) end() {
	c.t.Helper()
	c.sys.End()
	c.shards.StopAll()
	stopped := make(chan struct{})
	c.sys.Send(c.host, &stopHost{func() { close(stopped) }})
	<-stopped
	c.shards.StopActor()
	if err := errors.Join(c.sys.Shutdown(c.t.Context()), c.dir.Close()); err != nil {
		c.t.Error(err)
	}
	// protoactor logs messages to stopped actors. A goroutine limits the rate of these log lines, and ends within this
	// virtual time.
	time.Sleep(2 * time.Second)
}

// shard returns the coordinator once it has loaded its partition.
func (c *testBroker) shard() *Shard {
	c.t.Helper()
	for range 1000 {
		synctest.Wait()
		if all := c.shards.All(); len(all) == 1 && all[0].Ready() == nil {
			return all[0]
		}
		time.Sleep(100 * time.Millisecond) // virtual time
	}
	c.t.Fatal("there is no coordinator")
	return nil
}

// add adds n to the number of a key. The channel gets the sum once the record of the sum is committed.
func (c *testBroker) add(key string, n int) <-chan int {
	reply := make(chan int, 1)
	c.sys.Send(c.shard().PID, &add{key, n, reply})
	synctest.Wait()
	return reply
}

func (c *testBroker) expect(key string, want int) {
	c.t.Helper()
	if got := <-c.add(key, 0); got != want {
		c.t.Errorf("number of %q = %d, want %d", key, got, want)
	}
}

// withBroker tests coordinators in virtual time.
func withBroker(t *testing.T, test func(t *testing.T, c *testBroker)) {
	synctest.Test(t, func(t *testing.T) {
		c := startBroker(t)
		defer c.end()
		test(t, c)
	})
}

func TestCoordinatorAnswersOnceItsRecordsAreCommitted(t *testing.T) {
	withBroker(t, func(t *testing.T, c *testBroker) {
		first := c.add("a", 1)
		if got := <-first; got != 1 {
			t.Fatalf("first sum = %d, want 1", got)
		}
		before := c.shard().State.(*counter).batches
		gate := c.disk.Hold("/data")
		defer gate.Release()
		var sums []<-chan int
		for n := range 100 {
			sums = append(sums, c.add("a", n+1))
		}
		read := c.add("a", 0)
		for n, reply := range append(sums, read) {
			if len(reply) != 0 {
				t.Fatalf("request %d was answered before the flush, want an answer after it", n)
			}
		}
		gate.Release()
		want := 1
		for n, reply := range sums {
			want += n + 1
			if got := <-reply; got != want {
				t.Fatalf("sum %d = %d, want %d", n, got, want)
			}
		}
		if got := <-read; got != want {
			t.Errorf("read after uncommitted additions = %d, want %d", got, want)
		}
		synctest.Wait()
		if batches := c.shard().State.(*counter).batches - before; batches != 2 {
			t.Errorf("100 additions during one flush took %d batches, want 2: the first addition alone, and then all others", batches)
		}
	})
}

func TestNewCoordinatorLoadsCommittedRecords(t *testing.T) {
	for name, end := range map[string]func(c *testBroker){
		"after a stop":          func(c *testBroker) { c.sys.Stop(c.shard().PID) },
		"after a panic":         func(c *testBroker) { c.sys.Send(c.shard().PID, &system.KillActor{}) },
		"in a new leader epoch": func(c *testBroker) { c.sys.Stop(c.shard().Partition.Replica()) },
	} {
		t.Run(name, func(t *testing.T) {
			withBroker(t, func(t *testing.T, c *testBroker) {
				for round := range 5 {
					<-c.add("a", 2)
					<-c.add("b", 3)
					before := c.shard()
					end(c)
					synctest.Wait()
					if after := c.shard(); after == before {
						t.Fatal("the ended coordinator still has the partition, want a new coordinator")
					}
					c.expect("a", 2*(round+1))
					c.expect("b", 3*(round+1))
				}
			})
		})
	}
}

func TestNewCoordinatorWaitsForAppendsOfStoppedCoordinator(t *testing.T) {
	withBroker(t, func(t *testing.T, c *testBroker) {
		<-c.add("a", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		lost := c.add("a", 1)
		c.sys.Stop(c.shard().PID)
		time.Sleep(time.Minute) // virtual time
		if err := c.shards.All()[0].Ready(); !errors.Is(err, wire.CoordinatorLoadInProgress) {
			t.Errorf("Ready while an append has no outcome = %v, want COORDINATOR_LOAD_IN_PROGRESS", err)
		}
		gate.Release()
		c.expect("a", 2)
		if len(lost) != 0 {
			t.Error("a client got an answer from the stopped coordinator, want none")
		}
	})
}

func TestCoordinatorEndsWhenOutcomeOfAppendIsUnknown(t *testing.T) {
	withBroker(t, func(t *testing.T, c *testBroker) {
		<-c.add("a", 1)
		shard := c.shard()
		gate := c.disk.Hold("/data")
		defer gate.Release()
		first, second := c.add("a", 1), c.add("b", 1)
		time.Sleep(appendPatience + time.Second) // virtual time
		<-shard.Gone
		if len(first)+len(second) != 0 || !errors.Is(shard.Why, wire.NotCoordinator) {
			t.Errorf("answers = %d, error of the ended shard = %v, want 0 and NOT_COORDINATOR", len(first)+len(second), shard.Why)
		}
		gate.Release()
		c.expect("a", 2) // the coordinator appended this addition before it ended
		c.expect("b", 0) // this addition waited for the result of the first append, so it was never appended
	})
}

// transaction returns the transaction of a producer in epoch 1.
func transaction(producer wire.ProducerID) *wire.TransactionalCommit {
	return &wire.TransactionalCommit{ID: "tx", Identity: wire.ProducerIdentity{Producer: producer, Epoch: 1}, Version: wire.TransactionV2}
}

// enlist adds the partition to a transaction.
func (c *testBroker) enlist(of *wire.TransactionalCommit) {
	c.t.Helper()
	enlisted := make(chan error, 1)
	c.parts.Enlist(c.shard().Partition, of, func(err error) { enlisted <- err })
	if err := <-enlisted; err != nil {
		c.t.Fatalf("Enlist of %+v = %v, want no error", of, err)
	}
}

// replace replaces a number as a part of a transaction.
func (c *testBroker) replace(of *wire.TransactionalCommit, key string, n int) <-chan error {
	reply := make(chan error, 1)
	c.sys.Send(c.shard().PID, &replace{key, n, of, reply})
	return reply
}

// endTransaction ends a transaction. Its producer gets the next epoch.
func (c *testBroker) endTransaction(of *wire.TransactionalCommit, commit bool) <-chan error {
	next := of.Identity
	next.Epoch++
	reply := make(chan error, 1)
	c.sys.Send(c.shard().PID, &end{&wire.TransactionMarker{Identity: next, Commit: commit, Version: wire.TransactionV2}, reply})
	return reply
}

func TestTransactionalRecordsChangeStateOnceCommitMarkerIsCommitted(t *testing.T) {
	withBroker(t, func(t *testing.T, c *testBroker) {
		committed, aborted, open := transaction(4000), transaction(4001), transaction(4002)
		<-c.add("a", 1)
		for i, of := range []*wire.TransactionalCommit{committed, aborted, open} {
			c.enlist(of)
			for _, key := range []string{"a", strconv.Itoa(i)} {
				if err := <-c.replace(of, key, 10*(i+1)); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.expect("a", 1)
		// The third marker repeats the second one. The repetition must change nothing.
		for _, err := range []error{<-c.endTransaction(aborted, false), <-c.endTransaction(committed, true), <-c.endTransaction(committed, true)} {
			if err != nil {
				t.Fatalf("marker of a transaction = %v, want no error", err)
			}
		}
		check := func() {
			t.Helper()
			c.expect("a", 10)
			c.expect("0", 10)
			c.expect("1", 0)
			c.expect("2", 0)
		}
		check()
		c.sys.Stop(c.shard().PID)
		synctest.Wait()
		check() // the new coordinator reads the same from the log
		if err := <-c.endTransaction(open, true); err != nil {
			t.Fatal(err)
		}
		c.expect("2", 30)
	})
}

func TestCoordinatorAppendsLaterBatchesAfterRefusedTransactionalRecords(t *testing.T) {
	withBroker(t, func(t *testing.T, c *testBroker) {
		late, open := transaction(4000), transaction(4001)
		c.enlist(late)
		c.enlist(open)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		first := c.add("a", 1)
		marker := c.endTransaction(late, false)
		refused, accepted := c.replace(late, "late", 1), c.replace(open, "open", 1)
		last := c.add("a", 1)
		gate.Release()
		if <-first != 1 || <-last != 2 {
			t.Error("an addition without a transaction returned a wrong sum, want 1 for the first and 2 for the last")
		}
		if err := <-marker; err != nil {
			t.Errorf("marker that aborts the first transaction = %v, want no error", err)
		}
		if err := <-refused; !errors.Is(err, wire.InvalidTxnState) && !errors.Is(err, wire.InvalidProducerEpoch) {
			t.Errorf("record after the marker of its transaction = %v, want INVALID_TXN_STATE or INVALID_PRODUCER_EPOCH", err)
		}
		if err := <-accepted; err != nil {
			t.Errorf("record of an open transaction = %v, want no error", err)
		}
	})
}

func TestPanicOfFoldIsReturnedAsLoadError(t *testing.T) {
	withBroker(t, func(t *testing.T, c *testBroker) {
		shard := c.shard()
		runtime := shard.State.(*counter).runtime
		bad := runtime.newLoad(panicking{})
		<-c.add("a", 1)
		if loaded := bad.runAll(); loaded.err == nil {
			t.Error("a partition was loaded although its fold panicked, want an error")
		}
		c.expect("a", 1)
	})
}

// panicking is a fold with a bug.
type panicking struct{}

func (panicking) Replay(_, _ []byte) { panic("a bug") }
func (panicking) End()               {}
