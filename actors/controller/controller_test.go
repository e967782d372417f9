package controller

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// controllerRun is a controller actor under test. A brokerProbe takes the place of the broker actor.
type controllerRun struct {
	t       testing.TB
	sys     *system.System
	probe   *actor.PID                     // the brokerProbe
	pid     *actor.PID                     // the controller actor
	image   atomic.Pointer[metadata.Image] // last metadata image that the controller sent
	started chan struct{}                  // closed when the controller actor has been spawned
	failed  chan error                     // error in the message controllerFailed
	stopped chan struct{}                  // closed when the controller actor has stopped
	busy    atomic.Int64                   // nanoseconds that the controller actor has spent on messages
}

// timed adds up the time that an actor spends on its messages.
type timed struct {
	actor.Actor
	busy *atomic.Int64
}

func (t *timed) Receive(ctx actor.Context) {
	began := time.Now()
	t.Actor.Receive(ctx)
	t.busy.Add(int64(time.Since(began)))
}

// brokerProbe spawns the controller. Like the broker actor, it receives each ImageApplied, stores the image, and calls the
// functions in ImageApplied.Replies. It also checks that images and deltas match.
type brokerProbe struct {
	run   *controllerRun
	cfg   controllerConfig
	name  string // name of the controller actor
	index uint64 // index of the last ImageApplied
}

func (p *brokerProbe) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		p.cfg.broker = ctx.Self()
		pid, err := p.run.sys.Spawn(p.name, func() actor.Actor { return &timed{newController(p.cfg), &p.run.busy} })
		if err != nil {
			panic(err)
		}
		p.run.pid = pid
		ctx.Watch(pid)
		close(p.run.started)
	case *ImageApplied:
		if msg.index < p.index || msg.Image.Index() > msg.index {
			p.run.t.Errorf("index of ImageApplied = %d, want at least %d (the previous index) and %d (the index of its image)",
				msg.index, p.index, msg.Image.Index())
		}
		before := p.run.image.Swap(msg.Image)
		if before == nil {
			before = metadata.NewImage()
		}
		if want := metadata.Diff(before, msg.Image); before != msg.Image && !reflect.DeepEqual(msg.Delta, want) {
			p.run.t.Errorf("delta of ImageApplied = %+v, want the difference of both images: %+v", msg.Delta, want)
		}
		p.index = msg.index
		for _, reply := range msg.Replies {
			reply()
		}
	case *controllerFailed:
		p.run.failed <- msg.err
		ctx.Stop(p.run.pid)
	case *actor.Terminated:
		close(p.run.stopped)
	}
}

var controllerNames atomic.Int64

// testSystem returns the actor system that the tests share, because creating one takes longer than most tests.
var testSystem = sync.OnceValue(func() *system.System {
	return system.New(system.Config{Self: 1, Incarnation: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
})

func controllerTestConfig(fsys disk.FS) controllerConfig {
	return controllerConfig{
		raftID: 7, self: 1, fs: fsys, dir: "/data/" + metadataLogDir, wal: wal.Config{SegmentBytes: 600},
		positions:    loadPositions(crashfs.New(), "/data", storage.Identity{}),
		foundCluster: true, snapshotBytes: 1500, logger: slog.New(slog.DiscardHandler),
		applyEntries: (*applyEntries).apply, noteLeader: func(wire.BrokerID) {},
		now: func() time.Time { return time.Unix(1_700_000_000, 0) },
		newTopicID: func() (id wire.TopicID) {
			_, _ = rand.Read(id[:])
			return id
		},
	}
}

func startController(t testing.TB, cfg controllerConfig) *controllerRun {
	t.Helper()
	return startControllerIn(t, testSystem(), cfg)
}

func startControllerIn(t testing.TB, sys *system.System, cfg controllerConfig) *controllerRun {
	t.Helper()
	r := &controllerRun{
		t: t, sys: sys,
		started: make(chan struct{}), failed: make(chan error, 1), stopped: make(chan struct{}),
	}
	name := fmt.Sprint("controller-", controllerNames.Add(1))
	var err error
	if r.probe, err = sys.Spawn("probe-of-"+name, func() actor.Actor { return &brokerProbe{run: r, cfg: cfg, name: name} }); err != nil {
		t.Fatal(err)
	}
	<-r.started
	return r
}

// stop stops the controller and waits until its files are closed.
func (r *controllerRun) stop() {
	r.sys.Stop(r.pid)
	<-r.stopped
	r.sys.Stop(r.probe)
}

func (r *controllerRun) propose(c metadata.Command) <-chan proposed {
	reply := make(chan proposed, 1)
	r.sys.Send(r.pid, &propose{command: c, reply: reply})
	return reply
}

// ask sends a command and returns the reply. If the controller stops without a reply, ask returns NotController.
func (r *controllerRun) ask(c metadata.Command) (any, error) {
	return r.await(r.propose(c))
}

func (r *controllerRun) await(reply <-chan proposed) (any, error) {
	select {
	case p := <-reply:
		return p.reply, p.err
	case <-r.stopped:
	}
	select {
	case p := <-reply:
		return p.reply, p.err
	default:
		return nil, wire.NotController
	}
}

// setFeature is a command that adds a feature to the metadata. Its reply is the name of the feature.
type setFeature struct {
	name    string
	decided chan<- *metadata.Image // gets the image that the command is decided on; may be nil
}

func (c setFeature) Decide(img *metadata.Image, _ metadata.Env) metadata.Decision {
	if c.decided != nil {
		c.decided <- img
	}
	return metadata.Decision{Records: []metadata.Record{&metadata.FeatureLevelChanged{Feature: c.name, Level: 1}}, Reply: c.name}
}

// addBroker is a command that registers a broker. The broker epoch is the index of the command's entry.
type addBroker struct {
	id      wire.BrokerID
	decided chan<- *metadata.Image // gets the image that the command is decided on; may be nil
}

func (c addBroker) Decide(img *metadata.Image, _ metadata.Env) metadata.Decision {
	if c.decided != nil {
		c.decided <- img
	}
	return metadata.Decision{Records: []metadata.Record{&metadata.BrokerRegistered{Broker: c.id}}}
}

// countFeatures is a command that changes nothing. Its reply is the number of features.
type countFeatures struct{ decided chan<- *metadata.Image } // the field is the same as in setFeature

func (c countFeatures) Decide(img *metadata.Image, _ metadata.Env) metadata.Decision {
	if c.decided != nil {
		c.decided <- img
	}
	return metadata.Decision{Reply: len(img.Features())}
}

func hasFeature(img *metadata.Image, name string) bool {
	for _, f := range img.Features() {
		if f.Name == name {
			return true
		}
	}
	return false
}

func dataDisk(t testing.TB) *crashfs.FS {
	t.Helper()
	fsys := crashfs.New()
	if err := errors.Join(fsys.MkdirAll("/data", 0o755), fsys.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return fsys
}

func newRand(seed uint64) *mathrand.Rand { return mathrand.New(mathrand.NewPCG(seed, 0)) }

func TestControllerRepliesOnceImageShowsEffectOfCommand(t *testing.T) {
	r := startController(t, controllerTestConfig(dataDisk(t)))
	defer r.stop()
	for i := range 20 {
		name := fmt.Sprint("f", i)
		if reply, err := r.ask(setFeature{name: name}); reply != name || err != nil {
			t.Fatalf("reply to setFeature = %v, %v, want %s", reply, err, name)
		}
		if !hasFeature(r.image.Load(), name) {
			t.Fatalf("the image lacks feature %s, although the command was answered", name)
		}
		if reply, err := r.ask(countFeatures{}); reply != i+1 || err != nil {
			t.Fatalf("number of features = %v, %v, want %d", reply, err, i+1)
		}
	}
}

func TestAnsweredCommandsSurviveAPowerCut(t *testing.T) {
	const commands = 40
	// load sends commands, four at a time, and returns the features whose command was answered.
	load := func(fsys disk.FS) (answered []string) {
		r := startController(t, controllerTestConfig(fsys))
		var waiting []<-chan proposed
		for i := range commands {
			waiting = append(waiting, r.propose(setFeature{name: fmt.Sprintf("feature-%02d", i)}))
			if i%4 == 3 {
				for _, w := range waiting {
					if reply, err := r.await(w); err == nil {
						answered = append(answered, reply.(string))
					}
				}
				waiting = nil
			}
		}
		r.stop()
		return answered
	}
	intact := dataDisk(t)
	before := intact.Steps()
	if n := len(load(intact)); n != commands {
		t.Fatalf("answered commands without a power cut = %d, want %d", n, commands)
	}
	steps := intact.Steps()
	if testing.Short() {
		before = steps - 20
	}
	for n := before + 1; n <= steps; n++ {
		below := dataDisk(t)
		below.AfterStep(n, nil)
		answered := load(below)
		rng := newRand(uint64(n))
		for range 3 {
			r := startController(t, controllerTestConfig(below.Crash(rng)))
			if _, err := r.ask(setFeature{name: "afterwards"}); err != nil {
				t.Fatalf("power cut after disk operation %d: command after the restart = %v, want no error", n, err)
			}
			img := r.image.Load()
			for _, name := range answered {
				if !hasFeature(img, name) {
					t.Fatalf("power cut after disk operation %d: %s is lost, although its command was answered", n, name)
				}
			}
			// The commands were sent in order. So if a feature survived, all earlier features must have survived, too.
			for i := range len(img.Features()) - 1 {
				if name := fmt.Sprintf("feature-%02d", i); !hasFeature(img, name) {
					t.Fatalf("power cut after disk operation %d: %s is lost, although a later feature survived", n, name)
				}
			}
			r.stop()
		}
	}
}

func TestControllerWritesQueuedCommandsInFewSyncs(t *testing.T) {
	fsys := faultfs.New(dataDisk(t))
	cfg := controllerTestConfig(fsys)
	cfg.snapshotBytes, cfg.wal = 1<<20, wal.DefaultConfig()
	r := startController(t, cfg)
	defer r.stop()
	if _, err := r.ask(countFeatures{}); err != nil {
		t.Fatal(err)
	}
	gate := fsys.Hold("/data")
	defer gate.Release()
	before := fsys.Calls(faultfs.Sync)
	first := r.propose(setFeature{name: "first"})
	<-gate.Arrived()
	decided := make(chan *metadata.Image, 100)
	var waiting []<-chan proposed
	for i := range 100 {
		waiting = append(waiting, r.propose(addBroker{id: wire.BrokerID(i), decided: decided}))
	}
	var last *metadata.Image
	for i := range 100 {
		// Each command is decided on an image with the uncommitted entries of the commands before it.
		if last = <-decided; len(last.Brokers()) != i || !hasFeature(last, "first") {
			t.Fatalf("command %d was decided on an image with %d brokers, want %d brokers and the feature \"first\"", i, len(last.Brokers()), i)
		}
	}
	if hasFeature(r.image.Load(), "first") {
		t.Fatal("the committed image has the feature \"first\", although the entry of that feature is not synced yet")
	}
	gate.Release()
	for i, w := range append(waiting, first) {
		if _, err := r.await(w); err != nil {
			t.Fatalf("command %d = %v, want no error", i, err)
		}
	}
	// The epoch of a broker is the index of the log entry that registers the broker. The uncommitted image has to predict
	// this index.
	for id := range wire.BrokerID(99) {
		predicted, _ := last.Registration(id)
		if got, ok := r.image.Load().Registration(id); !ok || got.Epoch != predicted.Epoch {
			t.Fatalf("epoch of broker %d = %d, want %d as in the uncommitted image", id, got.Epoch, predicted.Epoch)
		}
	}
	if n := fsys.Calls(faultfs.Sync) - before; n > 5 {
		t.Fatalf("syncs for 101 commands = %d, want at most 5", n)
	}
}

func TestStoppedControllerFailsEachCommandOnce(t *testing.T) {
	fsys := faultfs.New(dataDisk(t))
	r := startController(t, controllerTestConfig(fsys))
	if _, err := r.ask(countFeatures{}); err != nil {
		t.Fatal(err)
	}
	gate := fsys.Hold("/data")
	decided := make(chan *metadata.Image)
	var waiting []<-chan proposed
	for i := range 6 {
		var c metadata.Command = setFeature{name: fmt.Sprint(i), decided: decided}
		if i%3 == 2 {
			c = countFeatures{decided: decided} // this reply also waits for the disk, because it counts uncommitted features
		}
		waiting = append(waiting, r.propose(c))
		<-decided
	}
	r.sys.Stop(r.pid)
	for i, w := range waiting {
		if p := <-w; !errors.Is(p.err, wire.NotController) {
			t.Errorf("reply to command %d = %v, %v, want NOT_CONTROLLER", i, p.reply, p.err)
		}
	}
	if p := <-r.propose(countFeatures{}); !errors.Is(p.err, wire.NotController) {
		t.Errorf("reply to a command while the controller stops = %v, %v, want NOT_CONTROLLER", p.reply, p.err)
	}
	gate.Release()
	<-r.stopped
	for i, w := range waiting {
		select {
		case p := <-w:
			t.Errorf("command %d got a second reply: %v, %v", i, p.reply, p.err)
		default:
		}
	}
	select {
	case err := <-r.failed:
		t.Errorf("the stopped controller reported the failure %v, want none", err)
	default:
	}
}

func TestStoppedControllerFailsHeldCommands(t *testing.T) {
	fsys := faultfs.New(dataDisk(t))
	gate := fsys.Hold("/data")
	r := startController(t, controllerTestConfig(fsys))
	<-gate.Arrived() // the controller holds commands, since its log is not open yet
	held := r.propose(countFeatures{})
	for range maxHeldCommands - 1 {
		r.propose(countFeatures{})
	}
	if p := <-r.propose(countFeatures{}); !errors.Is(p.err, wire.ThrottlingQuotaExceeded) {
		t.Fatalf("reply while the controller holds %d commands = %v, %v, want THROTTLING_QUOTA_EXCEEDED", maxHeldCommands, p.reply, p.err)
	}
	r.sys.Stop(r.pid)
	if p := <-held; !errors.Is(p.err, wire.NotController) {
		t.Fatalf("reply to a held command after the stop = %v, %v, want NOT_CONTROLLER", p.reply, p.err)
	}
	gate.Release()
	<-r.stopped
}

func TestControllerRestoresTheImageFromSnapshotAndEntries(t *testing.T) {
	disk := dataDisk(t)
	r := startController(t, controllerTestConfig(disk))
	for i := range 200 {
		if _, err := r.ask(setFeature{name: fmt.Sprint("feature-", i)}); err != nil {
			t.Fatal(err)
		}
	}
	r.stop()
	want := r.image.Load()
	segments, snapshots := 0, 0
	entries, err := disk.ReadDir("/data/" + metadataLogDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") {
			segments++
		} else if !strings.HasPrefix(e.Name(), "00000000000000000001-") { // every log begins with a snapshot at index 1
			snapshots++
		}
	}
	if snapshots == 0 || segments > 20 {
		t.Fatalf("log after 200 commands = %d snapshots and %d segments, want at least 1 snapshot and at most 20 segments", snapshots, segments)
	}
	r = startController(t, controllerTestConfig(disk))
	defer r.stop()
	if _, err := r.ask(countFeatures{}); err != nil {
		t.Fatal(err)
	}
	if got := r.image.Load(); !bytes.Equal(got.EncodeSnapshot(), want.EncodeSnapshot()) {
		t.Fatalf("image after the restart = %d features at index %d, want %d features at index %d",
			len(got.Features()), got.Index(), len(want.Features()), want.Index())
	}
}

func TestControllerStopsOnAnyDiskError(t *testing.T) {
	load := func(r *controllerRun) (answered []string, err error) {
		for i := range 30 {
			name := fmt.Sprint("feature-", i)
			if _, err = r.ask(setFeature{name: name}); err != nil {
				return answered, err
			}
			answered = append(answered, name)
		}
		return answered, nil
	}
	intact := faultfs.New(dataDisk(t))
	r := startController(t, controllerTestConfig(intact))
	if _, err := load(r); err != nil {
		t.Fatal(err)
	}
	r.stop()
	for n := 1; n < intact.Calls(faultfs.Any); n++ { // without the last call, which closes the log
		disk := dataDisk(t)
		fsys := faultfs.New(disk)
		fsys.Fail(faultfs.Rule{Nth: n})
		r := startController(t, controllerTestConfig(fsys))
		answered, err := load(r)
		if err != nil {
			if !errors.Is(err, wire.NotController) {
				t.Fatalf("disk call %d failed: next command = %v, want NOT_CONTROLLER", n, err)
			}
			if err := <-r.failed; err == nil {
				t.Fatalf("disk call %d failed: the controller stopped without reporting an error, want an error", n)
			}
			<-r.stopped
			r.sys.Stop(r.probe)
		} else {
			r.stop() // the failed call belonged to a snapshot after the last command
		}
		r = startController(t, controllerTestConfig(disk))
		if _, err := r.ask(countFeatures{}); err != nil {
			t.Fatalf("disk call %d failed: command after the restart = %v, want no error", n, err)
		}
		for _, name := range answered {
			if !hasFeature(r.image.Load(), name) {
				t.Fatalf("disk call %d failed: %s is lost, although its command was answered", n, name)
			}
		}
		r.stop()
	}
}

func TestControllerStopsOnEntryThatContradictsItsImage(t *testing.T) {
	disk := dataDisk(t)
	r := startController(t, controllerTestConfig(disk))
	if _, err := r.ask(countFeatures{}); err != nil {
		t.Fatal(err)
	}
	r.stop()
	w, state, err := wal.Open(disk, "/data/"+metadataLogDir, wal.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	last := state.Entries[len(state.Entries)-1]
	wrong, err := proto.Marshal(&raftpb.Entry{
		Index: proto.Uint64(last.Index + 1), Term: proto.Uint64(last.Term),
		Data: metadata.EncodeRecords([]metadata.Record{&metadata.ProducerIDsAllocated{Broker: 1, First: 999, Count: 1}}),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Append(nil, []wal.Entry{{Index: last.Index + 1, Term: last.Term, Data: wrong}}), w.Close()); err != nil {
		t.Fatal(err)
	}
	r = startController(t, controllerTestConfig(disk))
	if _, err := r.ask(countFeatures{}); !errors.Is(err, wire.NotController) {
		t.Fatalf("command after an entry that does not fit the image = %v, want NOT_CONTROLLER", err)
	}
	if err := <-r.failed; !errors.Is(err, metadata.ErrMismatch) {
		t.Fatalf("failure of the controller = %v, want %v", err, metadata.ErrMismatch)
	}
	<-r.stopped
}

func TestControllerFailsOnBlankLogInExistingCluster(t *testing.T) {
	cfg := controllerTestConfig(dataDisk(t))
	cfg.foundCluster = false
	r := startController(t, cfg)
	if err := <-r.failed; !errors.Is(err, errBlankLog) {
		t.Fatalf("failure of the controller = %v, want %v", err, errBlankLog)
	}
	<-r.stopped
}

func TestControllerReportsDamagedLog(t *testing.T) {
	disk := dataDisk(t)
	r := startController(t, controllerTestConfig(disk))
	for i := range 10 {
		if _, err := r.ask(setFeature{name: fmt.Sprint("feature-", i)}); err != nil {
			t.Fatal(err)
		}
	}
	r.stop()
	f, err := disk.OpenFile("/data/"+metadataLogDir+"/00000000000000000002.wal", 2, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("rot"), 60); err != nil {
		t.Fatal(err)
	}
	r = startController(t, controllerTestConfig(disk))
	var damage *wal.DamageError
	if err := <-r.failed; !errors.As(err, &damage) {
		t.Fatalf("failure of the controller = %v, want a *wal.DamageError", err)
	}
	<-r.stopped
}

func TestControllerRefusesCommandsTooLargeForAnEntry(t *testing.T) {
	r := startController(t, controllerTestConfig(dataDisk(t)))
	defer r.stop()
	if _, err := r.ask(setFeature{name: strings.Repeat("x", maxEntryBytes)}); !errors.Is(err, wire.InvalidRequest) {
		t.Fatalf("command with an entry above %d bytes = %v, want INVALID_REQUEST", maxEntryBytes, err)
	}
	if reply, err := r.ask(countFeatures{}); reply != 0 || err != nil {
		t.Fatalf("number of features after the refused command = %v, %v, want 0", reply, err)
	}
}

func BenchmarkControllerStart(b *testing.B) {
	for _, kind := range []string{"founding", "restart"} {
		b.Run(kind, func(b *testing.B) {
			cfg := controllerTestConfig(disk.OSFS{})
			cfg.dir, cfg.wal, cfg.snapshotBytes = b.TempDir()+"/log", wal.DefaultConfig(), defaultSnapshotBytes
			_ = testSystem()
			for i := 0; b.Loop(); i++ {
				if kind == "founding" {
					cfg.dir = fmt.Sprint(b.TempDir(), "/log", i)
				}
				r := startController(b, cfg)
				if _, err := r.ask(countFeatures{}); err != nil { // the controller replies once it may decide commands
					b.Fatal(err)
				}
				b.StopTimer()
				r.stop()
				b.StartTimer()
			}
		})
	}
}
