package controller

import (
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// voters is a raft group of several controllers in one actor system. A test can disconnect a voter from the others.
// The keys of the maps are raft ids.
type voters struct {
	t     *testing.T
	sys   *system.System
	disks map[uint64]*crashfs.FS
	runs  map[uint64]*controllerRun // running voters

	mu           sync.Mutex
	disconnected map[uint64]bool
	snapshots    int                      // number of snapshots sent between voters
	preVotes     int                      // number of requests for a pre-vote, including lost ones
	delay        time.Duration            // time that a message needs from one voter to another
	applyTime    map[uint64]time.Duration // time that each voter needs to apply entries
}

// voterTransport is the raftTransport of one voter.
type voterTransport struct {
	*voters
	from uint64
}

// Send implements raftTransport.
func (w voterTransport) Send(m *raftpb.Message) bool {
	w.mu.Lock()
	to := w.runs[m.GetTo()]
	lost := to == nil || w.disconnected[w.from] || w.disconnected[m.GetTo()]
	if m.GetType() == raftpb.MsgPreVote {
		w.preVotes++
	}
	if !lost && m.GetType() == raftpb.MsgSnap {
		w.snapshots++
	}
	delay := w.delay
	w.mu.Unlock()
	step := &stepRaft{message: proto.CloneOf(m)} // voters on different brokers share no memory
	switch {
	case lost:
	case delay > 0:
		time.AfterFunc(delay, func() { w.sys.Send(to.pid, step) })
	default:
		w.sys.Send(to.pid, step)
	}
	return !lost
}

// startVoters starts a cluster of n voters with the raft ids 1 to n.
func startVoters(t *testing.T, n uint64) *voters {
	v := &voters{
		t: t, sys: system.New(system.Config{Self: 1, Incarnation: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)}),
		disks: map[uint64]*crashfs.FS{}, runs: map[uint64]*controllerRun{}, disconnected: map[uint64]bool{},
	}
	var ids []uint64
	for id := range n {
		ids = append(ids, id+1)
	}
	for _, id := range ids {
		v.disks[id] = dataDisk(t)
		w, _, err := wal.Open(v.disks[id], "/data/"+metadataLogDir, wal.DefaultConfig())
		if err != nil {
			t.Fatal(err)
		}
		one := proto.Uint64(1)
		hardState, err1 := proto.Marshal(&raftpb.HardState{Term: one, Commit: one})
		snapshot, err2 := proto.Marshal(&raftpb.Snapshot{
			Data:     metadata.NewImage().EncodeSnapshot(),
			Metadata: &raftpb.SnapshotMetadata{Index: one, Term: one, ConfState: &raftpb.ConfState{Voters: ids}},
		})
		err = errors.Join(err1, err2, w.InstallSnapshot(hardState, wal.Snapshot{Index: 1, Term: 1, Data: snapshot}), w.Close())
		if err != nil {
			t.Fatal(err)
		}
		v.start(id)
	}
	return v
}

// start starts one voter on its disk.
func (v *voters) start(id uint64) {
	v.t.Helper()
	cfg := controllerTestConfig(v.disks[id])
	cfg.raftID, cfg.foundCluster, cfg.transport = id, false, voterTransport{v, id}
	cfg.applyEntries = func(m *applyEntries) *entriesApplied {
		v.mu.Lock()
		took := v.applyTime[id]
		v.mu.Unlock()
		time.Sleep(took)
		return m.apply()
	}
	run := startControllerIn(v.t, v.sys, cfg)
	v.mu.Lock()
	v.runs[id] = run
	v.mu.Unlock()
}

// stop stops one voter.
func (v *voters) stop(id uint64) {
	v.mu.Lock()
	run := v.runs[id]
	delete(v.runs, id)
	v.mu.Unlock()
	run.stop()
}

// setConnected connects a voter to the others, or disconnects it.
func (v *voters) setConnected(id uint64, connected bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.disconnected[id] = !connected
}

// ask sends a command to one connected voter after the other, until the leader answers. It returns the raft id of the
// leader.
func (v *voters) ask(c metadata.Command) (leader uint64) {
	v.t.Helper()
	for range 100 {
		for id, run := range v.runs {
			if v.disconnected[id] {
				continue
			}
			reply := run.propose(c)
			synctest.Wait()
			select {
			case p := <-reply:
				if p.err == nil {
					return id
				}
				if !errors.Is(p.err, wire.NotController) {
					v.t.Fatal(p.err)
				}
			default: // this voter still considers itself the leader, but has no majority
			}
		}
		time.Sleep(raftTickInterval)
	}
	v.t.Fatalf("no voter answered within %v, want a leader", 100*raftTickInterval)
	return 0
}

// expectSame gives the voters time to replicate, and checks that the metadata image of each voter has n features.
func (v *voters) expectSame(n int) {
	v.t.Helper()
	time.Sleep(20 * raftTickInterval)
	synctest.Wait()
	for id, run := range v.runs {
		if got := len(run.image.Load().Features()); got != n {
			v.t.Errorf("voter %d has %d features, want %d", id, got, n)
		}
	}
}

func (v *voters) end() {
	for id := range v.disks {
		if v.runs[id] != nil {
			v.stop(id)
		}
	}
	v.sys.Root.ActorSystem().Shutdown()
	// After a message to a stopped actor, protoactor runs a goroutine, which ends within this virtual time.
	time.Sleep(2 * time.Second)
}

func TestVotersElectAnotherControllerWhenTheLeaderStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 3)
		defer v.end()
		leader := v.ask(setFeature{name: "one"})
		for id, run := range v.runs {
			if id == leader {
				continue
			}
			reply := run.propose(setFeature{name: "two"})
			synctest.Wait()
			if p := <-reply; !errors.Is(p.err, wire.NotController) {
				t.Fatalf("reply of follower %d = %v, %v, want NOT_CONTROLLER", id, p.reply, p.err)
			}
		}
		v.stop(leader)
		next := v.ask(setFeature{name: "two"})
		if next == leader {
			t.Fatalf("leader after voter %d has stopped = %d, want another voter", leader, next)
		}
		v.start(leader)
		v.expectSame(2)
	})
}

func TestVoterThatRefusesPreVoteRequestsVotesOnlyIfNoElectionRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 3)
		defer v.end()
		synctest.Wait()
		v.setConnected(1, false)
		// ask sends voter 1 a request from a voter whose log ends at the given index. It returns whether voter 1 has requested votes.
		ask := func(kind raftpb.MessageType, from, term, index uint64) bool {
			v.sys.Send(v.runs[1].pid, &stepRaft{message: &raftpb.Message{
				Type: kind.Enum(), From: &from, To: proto.Uint64(1), Term: &term, Index: &index, LogTerm: &index,
			}})
			synctest.Wait()
			v.mu.Lock()
			defer v.mu.Unlock()
			return v.preVotes > 0
		}
		if ask(raftpb.MsgVote, 2, 2, 1) || ask(raftpb.MsgPreVote, 3, 2, 1) {
			t.Fatal("voter 1 has requested votes after a late pre-vote for the term in which it has voted, want no request")
		}
		if !ask(raftpb.MsgPreVote, 3, 3, 0) {
			t.Error("voter 1 has requested no votes after a pre-vote of a voter with a shorter log, want a request")
		}
	})
}

func TestDisconnectedControllerCommitsNothingAndFollowsNewLeaderLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 3)
		defer v.end()
		old := v.ask(setFeature{name: "before"})
		v.setConnected(old, false)
		lost := v.runs[old].propose(setFeature{name: "lost"})
		next := v.ask(setFeature{name: "after"})
		if next == old {
			t.Fatalf("leader after voter %d was disconnected = %d, want another voter", old, next)
		}
		time.Sleep(2 * raftElectionTicks * raftTickInterval) // until the old leader steps down, since it reaches no majority
		synctest.Wait()
		if p := <-lost; !errors.Is(p.err, wire.NotController) {
			t.Fatalf("reply of the disconnected leader = %v, %v, want NOT_CONTROLLER", p.reply, p.err)
		}
		v.setConnected(old, true)
		v.expectSame(2)
		for id, run := range v.runs {
			if hasFeature(run.image.Load(), "lost") {
				t.Errorf("voter %d has the feature that the disconnected leader could not commit", id)
			}
		}
	})
}

func TestDisconnectedControllerAnswersNoReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 5)
		defer v.end()
		old := v.ask(setFeature{name: "before"})
		answered := v.runs[old].propose(countFeatures{})
		synctest.Wait()
		if p := <-answered; p.reply != 1 || p.err != nil {
			t.Fatalf("number of features before the disconnection = %v, %v, want 1", p.reply, p.err)
		}
		v.setConnected(old, false)
		read := v.runs[old].propose(countFeatures{})
		next := v.ask(setFeature{name: "after"})
		if next == old {
			t.Fatalf("leader after voter %d was disconnected = %d, want another voter", old, next)
		}
		time.Sleep(3 * raftElectionTicks * raftTickInterval)
		synctest.Wait()
		if p := <-read; !errors.Is(p.err, wire.NotController) || p.outcomeUnknown {
			t.Fatalf("read from the disconnected leader = %v, %v, outcome unknown = %t, want NOT_CONTROLLER and a known outcome",
				p.reply, p.err, p.outcomeUnknown)
		}
	})
}

func TestVoterFarBehindReceivesSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 3)
		defer v.end()
		leader := v.ask(setFeature{name: "first"})
		away := leader%3 + 1
		v.setConnected(away, false)
		for i := range 100 {
			v.ask(addBroker{id: wire.BrokerID(i)})
		}
		v.setConnected(away, true)
		v.expectSame(1)
		if n := len(v.runs[away].image.Load().Brokers()); n != 100 || v.snapshots == 0 {
			t.Fatalf("brokers in the image of the voter = %d, snapshots sent = %d, want 100 brokers and at least 1 snapshot", n, v.snapshots)
		}
		// The voter must also be able to restart from the snapshot that it has received.
		v.stop(away)
		v.start(away)
		v.ask(setFeature{name: "last"})
		v.expectSame(2)
	})
}
