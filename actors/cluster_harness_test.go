package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/mirror"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
)

// cluster is a cluster of brokers for tests. Its disks and its network are in memory, and its time is virtual
// (testing/synctest).
type cluster struct {
	t     *testing.T
	net   *memoryNetwork
	disks map[wire.BrokerID]*crashfs.FS
	wiped uint64                 // number of disks that were replaced; a new disk gets a new raft id
	boots map[wire.BrokerID]int  // number of power cuts of each broker's machine
	joins map[wire.BrokerID]bool // brokers with a blank metadata log, which copy the log of other brokers at the next start
	tune  func(*Config)          // changes the configuration of each broker that starts; or nil

	journalBytes int64 // 0 for the default

	id        string                   // id of the cluster; "" for the usual one
	store     objects.Store            // store of backups at any URL; or nil
	stores    map[string]objects.Store // exceptions from the field "store", by URL
	claims    objects.Store            // see claimsApart
	source    clusterSource            // source of mirrors at any address
	secondDir string                   // a log directory besides /data for each broker that starts; or ""
	logger    *slog.Logger             // log of all brokers; or nil

	mu      sync.Mutex
	members map[wire.BrokerID]*testBroker // running brokers
}

// startStopTimeout limits the virtual time for the start or the stop of a broker. Without a limit, timers would keep a failed test running forever.
const startStopTimeout = 5 * time.Minute

// blankDisk returns a disk with an empty /data.
func blankDisk(t testing.TB) *crashfs.FS {
	t.Helper()
	fsys := crashfs.New()
	if err := errors.Join(fsys.MkdirAll("/data", 0o755), fsys.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return fsys
}

// startCluster starts n brokers, one after the other. Broker 1 founds the cluster, and the others join it.
func startCluster(t *testing.T, n int) *cluster { return startTuned(t, n, nil) }

// startTuned is like startCluster, but tune changes the configuration of each broker before its start.
func startTuned(t *testing.T, n int, tune func(*Config)) *cluster {
	t.Helper()
	return (&cluster{t: t, tune: tune}).found(n)
}

// found starts the first n brokers.
func (cl *cluster) found(n int) *cluster {
	t := cl.t
	t.Helper()
	cl.claims = objectstest.NewMemory()
	cl.net, cl.disks, cl.boots, cl.members = newMemoryNetwork(), map[wire.BrokerID]*crashfs.FS{}, map[wire.BrokerID]int{}, map[wire.BrokerID]*testBroker{}
	for i := range n {
		id := wire.BrokerID(i + 1)
		cl.disks[id] = blankDisk(t)
		cl.start(id)
		if id == 3 && n > 3 {
			cl.awaitVoters(1, 2, 3) // otherwise the controller may choose a later broker as a voter
		}
	}
	return cl
}

// clusterLog is the logger of all brokers. Set it to another logger to debug a test.
var clusterLog = slog.New(slog.DiscardHandler)

// start starts a broker on its disk and returns once it is registered.
func (cl *cluster) start(id wire.BrokerID) {
	cl.t.Helper()
	c, err := cl.begin(id)
	if err != nil {
		cl.t.Errorf("start of broker %d = %v, want no error", id, err)
		return
	}
	cl.mu.Lock()
	cl.members[id] = c
	cl.mu.Unlock()
}

// begin starts a broker on its disk, and returns the error if that fails.
func (cl *cluster) begin(id wire.BrokerID) (*testBroker, error) {
	ctx, cancel := context.WithTimeout(cl.t.Context(), startStopTimeout)
	defer cancel()
	return cl.beginWithin(ctx, id)
}

func (cl *cluster) beginWithin(ctx context.Context, id wire.BrokerID) (*testBroker, error) {
	cl.mu.Lock()
	lastIncarnation++
	incarnation, boot := lastIncarnation, fmt.Sprint("boot-", cl.boots[id])
	cl.mu.Unlock()
	c := &testBroker{t: cl.t, disk: faultfs.New(cl.disks[id])}
	cfg := DefaultConfig()
	cfg.ID, cfg.Incarnation = id, incarnation
	cfg.Registration = metadata.RegisterBroker{
		ID: id, Incarnation: incarnation, Host: "localhost", Port: 9092 + int32(id),
		ClusterAddress: fmt.Sprintf("10.0.0.%d:7946", id), BootID: boot, MetadataVersion: metadata.LatestMetadataVersion,
	}
	logger := clusterLog.With("broker", id)
	dc := storage.DefaultDirConfig()
	dc.Now, dc.BootID, dc.ReserveBytes = c.now, boot, 0
	dc.JournalBytes = cmp.Or(cl.journalBytes, dc.JournalBytes)
	dir, err := storage.OpenDir(c.disk, "/data", dc, logger)
	if err != nil {
		return nil, err
	}
	c.dirs = append(c.dirs, dir)
	identity := dir.Identity()
	switch {
	case cl.joins[id]:
		cfg.Join = true
	case !identity.Blank():
	case id == 1:
		cfg.ClusterID = cmp.Or(cl.id, "cluster")
	default:
		cfg.Join = true
	}
	if identity.Blank() {
		identity.ClusterID, identity.BrokerID, identity.RaftID = cmp.Or(cl.id, "cluster"), id, 100*(1+cl.wiped)+uint64(id)
	}
	if err := dir.SaveIdentity(identity); err != nil {
		return nil, err
	}
	if cl.tune != nil {
		cl.tune(&cfg)
	}
	cfg.Registration.Directories = []metadata.DirectoryID{metadata.DirectoryID(identity.DirectoryID)}
	if cl.secondDir != "" {
		second := openDir(cl.t, c.disk, cl.secondDir)
		c.dirs = append(c.dirs, second)
		cfg.Registration.Directories = append(cfg.Registration.Directories, metadata.DirectoryID(second.Identity().DirectoryID))
	}
	c.Broker, err = Start(ctx, cfg, Dependencies{
		Dirs: c.dirs, RaftID: identity.RaftID, Links: cl.net.join(id, incarnation), Now: c.now, Logger: cmp.Or(cl.logger, logger),
		Connections: twoConnections,
		OpenSource:  func([]string, wire.MirrorLogin, string) (mirror.Source, error) { return &cl.source, nil },
		OpenStore: func(url string, _ objects.Access) (objects.Store, error) {
			return claimsApart{cmp.Or(cl.stores[url], cl.store), cl.claims}, nil
		},
	})
	if err != nil {
		cl.net.leave(id)
		return nil, errors.Join(err, dir.Close())
	}
	return c, nil
}

// wipe gives a stopped broker an empty disk.
func (cl *cluster) wipe(id wire.BrokerID) {
	cl.wiped++
	cl.disks[id] = blankDisk(cl.t)
}

// startAll starts brokers at the same time. Use it when a broker cannot complete its start before the others run.
func (cl *cluster) startAll(ids ...wire.BrokerID) {
	cl.t.Helper()
	var all sync.WaitGroup
	for _, id := range ids {
		all.Go(func() { cl.start(id) })
	}
	all.Wait()
	if cl.t.Failed() {
		cl.t.FailNow()
	}
}

// kill stops a broker as if its process were killed: the broker sends nothing more to other brokers.
func (cl *cluster) kill(id wire.BrokerID) {
	cl.t.Helper()
	cl.mu.Lock()
	c := cl.members[id]
	delete(cl.members, id)
	cl.mu.Unlock()
	cl.net.leave(id)
	ctx, cancel := context.WithTimeout(cl.t.Context(), startStopTimeout)
	defer cancel()
	if err := c.Stop(ctx); err != nil {
		cl.t.Errorf("stop of broker %d = %v, want no error", id, err)
	}
	for _, d := range c.dirs {
		if err := d.Close(); err != nil && d.Err() == nil {
			cl.t.Errorf("close of a log directory of broker %d = %v, want no error", id, err)
		}
	}
}

// end stops all running brokers.
func (cl *cluster) end() {
	cl.t.Helper()
	for id := range cl.disks {
		if cl.members[id] != nil {
			cl.kill(id)
		}
	}
	cl.net.end(cl.t)
	// protoactor has a goroutine that limits its log lines about messages to stopped actors. The goroutine ends within this virtual time.
	time.Sleep(2 * time.Second)
}

// any returns the running broker with the lowest id.
func (cl *cluster) any() *testBroker {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.anyLocked()
}

// memberOrAny returns the broker with the given id. If this broker does not run, it returns another one.
func (cl *cluster) memberOrAny(id wire.BrokerID) *testBroker {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if c := cl.members[id]; c != nil {
		return c
	}
	return cl.anyLocked()
}

// anyLocked is like any, for callers that hold cl.mu. It panics if no broker runs.
func (cl *cluster) anyLocked() *testBroker {
	return cl.members[slices.Min(slices.Collect(maps.Keys(cl.members)))]
}

// await waits until condition returns true, for at most 10 seconds. That is enough for a failover.
func (cl *cluster) await(description string, condition func() bool) {
	cl.t.Helper()
	cl.awaitAtMost(10*time.Second, description, condition)
}

// awaitAtMost waits until condition returns true. If that takes longer than the limit, the test fails with the description.
func (cl *cluster) awaitAtMost(limit time.Duration, description string, condition func() bool) {
	cl.t.Helper()
	for began := time.Now(); time.Since(began) < limit; time.Sleep(10 * time.Millisecond) {
		synctest.Wait()
		if condition() {
			return
		}
	}
	cl.t.Fatalf("still false after %v, want true: %s", limit, description)
}

// awaitReady waits until every running broker is ready.
func (cl *cluster) awaitReady() {
	cl.t.Helper()
	cl.await("every broker is ready", func() bool {
		for _, c := range cl.members {
			if c.Ready() != nil {
				return false
			}
		}
		return true
	})
}

// voters returns the voters of the metadata log, according to the controller.
func (cl *cluster) voters() (ids []wire.BrokerID) {
	for id, c := range cl.members {
		if c.View().Controller() == id {
			for _, v := range c.Quorum().Voters {
				ids = append(ids, v.Broker)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// awaitVoters waits until exactly the given brokers are voters, and no running broker has an older list of voters. Call it
// before the test stops a voter. Otherwise a broker with an older list might need the vote of the stopped broker to
// become the controller.
func (cl *cluster) awaitVoters(want ...wire.BrokerID) {
	cl.t.Helper()
	cl.await(fmt.Sprint("the voters are ", want), func() bool {
		for _, c := range cl.members {
			if q := c.Quorum(); q.Changing || len(q.Voters) != len(want) && len(q.Voters) > 0 {
				return false
			}
		}
		return slices.Equal(cl.voters(), want)
	})
}

// awaitLearners waits until all brokers are ready, and the metadata log has three voters and two learners.
func (cl *cluster) awaitLearners() {
	cl.t.Helper()
	cl.awaitReady()
	cl.await("there are three voters and two learners", func() bool {
		q := cl.members[1].Quorum()
		return len(q.Voters) == 3 && len(q.Learners) == 2
	})
}

// awaitTopic waits until every running broker has a topic in its metadata image.
func (cl *cluster) awaitTopic(name string) {
	cl.t.Helper()
	cl.await("every broker has topic "+name+" in its image", func() bool {
		for _, c := range cl.members {
			if _, ok := c.View().Topic(name); !ok {
				return false
			}
		}
		return true
	})
}

// observer returns a broker that is neither voter nor learner.
func (cl *cluster) observer() wire.BrokerID {
	for id, c := range cl.members {
		q := cl.members[c.View().Controller()].Quorum()
		if !slices.ContainsFunc(slices.Concat(q.Voters, q.Learners), func(m wire.QuorumMember) bool { return m.Broker == id }) {
			return id
		}
	}
	cl.t.Fatal("every broker is a voter or learner, want an observer")
	return 0
}
