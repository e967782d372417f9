package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/wal"
)

// metadataLogRun is a metadataLog actor under test. A logParent takes the place of the controller.
type metadataLogRun struct {
	t        testing.TB
	log      *actor.PID // the metadataLog
	probe    *actor.PID // the logParent
	messages chan any   // messages from the metadataLog
}

// logParent spawns the metadataLog and passes its messages to the test.
type logParent struct {
	run *metadataLogRun
	cfg controllerConfig
}

func (p *logParent) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		p.run.log = ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return newMetadataLog(p.cfg) }))
	case *walOpened, *walAppended, *walFailed, *snapshotSaved, *actor.Stopped:
		p.run.messages <- msg
	}
}

func startMetadataLog(t testing.TB, fsys disk.FS) (*metadataLogRun, wal.State) {
	t.Helper()
	r := &metadataLogRun{t: t, messages: make(chan any, 100)}
	cfg := controllerTestConfig(fsys)
	var err error
	name := fmt.Sprint("log-parent-", controllerNames.Add(1))
	if r.probe, err = testSystem().Spawn(name, func() actor.Actor { return &logParent{run: r, cfg: cfg} }); err != nil {
		t.Fatal(err)
	}
	opened := expectMessage[*walOpened](r)
	if opened.err != nil {
		t.Fatal(opened.err)
	}
	return r, opened.state
}

// expectMessage returns the next message from the metadataLog, which must have type M.
func expectMessage[M any](r *metadataLogRun) M {
	r.t.Helper()
	msg := <-r.messages
	m, ok := msg.(M)
	if !ok {
		r.t.Fatalf("message from the metadata log = %T, want %T", msg, m)
	}
	return m
}

func (r *metadataLogRun) append(m *raftpb.Message) {
	testSystem().Root.Send(r.log, &appendToWAL{message: m})
}

// stop stops the metadataLog and waits until its files are closed.
func (r *metadataLogRun) stop() {
	testSystem().Root.Stop(r.probe)
	expectMessage[*actor.Stopped](r)
}

// raftEntries returns consecutive entries, one for each word in names. The first entry has the given index, and the
// data of an entry is its name.
func raftEntries(index, term uint64, names string) (entries []*raftpb.Entry) {
	for i, name := range strings.Fields(names) {
		entries = append(entries, &raftpb.Entry{
			Index: proto.Uint64(index + uint64(i)), Term: proto.Uint64(term), Data: []byte(name),
		})
	}
	return entries
}

// entryNames returns the data of the entries, separated by spaces.
func entryNames(t testing.TB, entries []wal.Entry) string {
	t.Helper()
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		var entry raftpb.Entry
		if err := proto.Unmarshal(e.Data, &entry); err != nil || entry.GetIndex() != e.Index || entry.GetTerm() != e.Term {
			t.Fatalf("content of entry %d = index %d, term %d, %v, want the same index and term %d", e.Index, entry.GetIndex(), entry.GetTerm(), err, e.Term)
		}
		names = append(names, string(entry.GetData()))
	}
	return strings.Join(names, " ")
}

// stateAfterPowerCut returns what the log contains after a power cut. It tries ten power cuts that lose different
// unsynced writes. The log must be readable after each of them.
func stateAfterPowerCut(t testing.TB, disk *crashfs.FS) (wal.State, *raftpb.HardState) {
	t.Helper()
	for seed := range uint64(10) {
		r, state := startMetadataLog(t, disk.Crash(newRand(seed)))
		r.stop()
		if seed == 9 {
			var hardState raftpb.HardState
			if err := proto.Unmarshal(state.HardState, &hardState); err != nil {
				t.Fatal(err)
			}
			return state, &hardState
		}
	}
	panic("unreachable")
}

func TestMetadataLogSyncsVoteBeforeReply(t *testing.T) {
	disk := dataDisk(t)
	r, _ := startMetadataLog(t, disk)
	r.append(&raftpb.Message{Term: proto.Uint64(5), Vote: proto.Uint64(3), Commit: proto.Uint64(1)})
	expectMessage[*walAppended](r)
	_, hardState := stateAfterPowerCut(t, disk)
	if hardState.GetTerm() != 5 || hardState.GetVote() != 3 {
		t.Fatalf("hard state after a power cut = %v, want term 5 and vote 3", hardState)
	}
	r.stop()
}

func TestMetadataLogWritesTheCommitIndexWithTheNextEntry(t *testing.T) {
	disk := dataDisk(t)
	fsys := faultfs.New(disk)
	r, _ := startMetadataLog(t, fsys)
	before := fsys.Calls(faultfs.Sync)
	r.append(&raftpb.Message{Term: proto.Uint64(1), Commit: proto.Uint64(2), Entries: raftEntries(2, 1, "a")})
	expectMessage[*walAppended](r)
	r.append(&raftpb.Message{Term: proto.Uint64(1), Commit: proto.Uint64(3)})
	expectMessage[*walAppended](r)
	if n := fsys.Calls(faultfs.Sync) - before; n != 1 {
		t.Fatalf("syncs for an entry and a later commit index = %d, want 1", n)
	}
	r.append(&raftpb.Message{Entries: raftEntries(3, 1, "b")})
	expectMessage[*walAppended](r)
	state, hardState := stateAfterPowerCut(t, disk)
	if names := entryNames(t, state.Entries); names != "a b" || hardState.GetCommit() != 3 {
		t.Fatalf("log after a power cut = entries %q, hard state %v, want entries \"a b\" and commit index 3", names, hardState)
	}
	r.stop()
}

// While entries wait for the next sync, a new leader can send other entries with the same indexes.
func TestLaterAppendReplacesEntriesThatAreNotWrittenYet(t *testing.T) {
	for _, tt := range []struct {
		first uint64
		more  string
		want  string
	}{
		{5, "x", "a b c x"}, {4, "x", "a b x"}, {2, "x y", "x y"}, {1, "x", "x"},
	} {
		entries, err := appendWALEntries(nil, raftEntries(2, 1, "a b c"))
		if err != nil {
			t.Fatal(err)
		}
		entries, err = appendWALEntries(entries, raftEntries(tt.first, 2, tt.more))
		if got := entryNames(t, entries); got != tt.want || err != nil {
			t.Errorf("entries after an append of \"a b c\" at index 2 and of %q at index %d = %q, %v, want %q",
				tt.more, tt.first, got, err, tt.want)
		}
	}
}

func TestMetadataLogReportsAppendsOfOneSyncInOrder(t *testing.T) {
	disk := dataDisk(t)
	fsys := faultfs.New(disk)
	r, _ := startMetadataLog(t, fsys)
	gate := fsys.Hold("/data")
	before := fsys.Calls(faultfs.Sync)
	r.append(&raftpb.Message{Entries: raftEntries(2, 1, "0")})
	<-gate.Arrived()
	var sent []*raftpb.Message
	for i := range uint64(20) {
		m := &raftpb.Message{Entries: raftEntries(3+i, 1, fmt.Sprint(i+1))}
		sent = append(sent, m)
		r.append(m)
	}
	gate.Release()
	if got := expectMessage[*walAppended](r); len(got.messages) != 1 {
		t.Fatalf("appends in the first sync = %d, want 1", len(got.messages))
	}
	if got := expectMessage[*walAppended](r); !slices.Equal(got.messages, sent) {
		t.Fatalf("appends in the second sync = %v, want all %d in the order in which they were sent", got.messages, len(sent))
	}
	if n := fsys.Calls(faultfs.Sync) - before; n != 2 {
		t.Fatalf("syncs = %d, want 2", n)
	}
	state, _ := stateAfterPowerCut(t, disk)
	if len(state.Entries) != 21 {
		t.Fatalf("entries after a power cut = %d, want 21", len(state.Entries))
	}
	r.stop()
}

// The log fails after an append was queued and before it is written, for example because a snapshot cannot be written.
func TestFailedMetadataLogDropsQueuedAppends(*testing.T) {
	l := &metadataLog{hardState: &raftpb.HardState{}, written: &raftpb.HardState{}, flushing: true} // wal is nil, as after a failure
	l.queue = []*raftpb.Message{{Term: proto.Uint64(5), Vote: proto.Uint64(3), Entries: raftEntries(1, 5, "a b")}}
	l.onFlush(nil) // panics if it writes to the log, or tells the controller actor that the appends are written
}

func TestMetadataLogReplacesQueuedEntriesByTheLeadersSnapshot(t *testing.T) {
	disk := dataDisk(t)
	fsys := faultfs.New(disk)
	r, _ := startMetadataLog(t, fsys)
	gate := fsys.Hold("/data")
	r.append(&raftpb.Message{Term: proto.Uint64(1), Entries: raftEntries(2, 1, "a b")})
	<-gate.Arrived()
	fromLeader := &raftpb.Snapshot{
		Data:     []byte("from the leader"),
		Metadata: &raftpb.SnapshotMetadata{Index: proto.Uint64(9), Term: proto.Uint64(2), ConfState: &raftpb.ConfState{}},
	}
	own := &raftpb.Snapshot{
		Data:     []byte("own"),
		Metadata: &raftpb.SnapshotMetadata{Index: proto.Uint64(3), Term: proto.Uint64(1), ConfState: &raftpb.ConfState{}},
	}
	r.append(&raftpb.Message{Entries: raftEntries(4, 1, "c")})
	r.append(&raftpb.Message{Term: proto.Uint64(2), Commit: proto.Uint64(9), Snapshot: fromLeader})
	r.append(&raftpb.Message{Entries: raftEntries(10, 2, "d")})
	gate.Release()
	expectMessage[*walAppended](r)
	if got := expectMessage[*walAppended](r); len(got.messages) != 3 {
		t.Fatalf("appends in the second sync = %d, want 3", len(got.messages))
	}
	testSystem().Root.Send(r.log, &saveSnapshot{snapshot: own})
	expectMessage[*snapshotSaved](r)
	state, hardState := stateAfterPowerCut(t, disk)
	var found raftpb.Snapshot
	if err := proto.Unmarshal(state.Snapshot.Data, &found); err != nil {
		t.Fatal(err)
	}
	if names := entryNames(t, state.Entries); names != "d" || string(found.GetData()) != "from the leader" || state.Snapshot.Index != 9 ||
		raft.IsEmptyHardState(hardState) || hardState.GetCommit() != 9 {
		t.Fatalf("log after a power cut = snapshot %q at index %d, entries %q, hard state %v, want snapshot \"from the leader\" at index 9, entry \"d\" and commit index 9",
			found.GetData(), state.Snapshot.Index, names, hardState)
	}
	r.stop()
}
