package share

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// topics is a metadata image in which all topics exist, except those in the field "gone".
type topics struct {
	wire.View

	gone map[wire.TopicID]bool
}

func (v topics) Partition(id wire.TopicID, p int32) (wire.Partition, bool) {
	return wire.Partition{}, !v.gone[id] && p < 10
}

func (v topics) TopicByID(id wire.TopicID) (wire.Topic, bool) { return wire.Topic{}, !v.gone[id] }

// store is a coordinator with its log.
type store struct {
	*testing.T
	*Coordinator

	view topics
	log  []Record
	mark int // length of the log before the present checkpoint
	cuts int // number of checkpoints after which the beginning of the log was deleted
}

func newStore(t *testing.T) *store {
	t.Helper()
	return &store{T: t, Coordinator: NewCoordinator(), view: topics{gone: map[wire.TopicID]bool{}}}
}

func (s *store) perform(e StateEffects) *wire.ShareState {
	if e.Begins {
		s.mark = len(s.log)
	}
	s.log = append(s.log, e.Records...)
	if e.Ends {
		s.log = s.log[s.mark:]
		s.cuts++
	}
	return e.Answer
}

func (s *store) ask(q wire.ShareStateRequest) *wire.ShareState {
	return s.perform(s.Handle(q, s.view, began))
}

// want checks the error code of a request.
func (s *store) want(what string, q wire.ShareStateRequest, code wire.ErrorCode) {
	s.Helper()
	check(s.T, what, wire.Code(s.ask(q).Err), code)
}

// replayed returns the states that a new coordinator reads from the log.
func (s *store) replayed() map[wire.ShareKey]*state {
	s.Helper()
	c := NewCoordinator()
	for _, r := range s.log {
		if err := c.Replay(r); err != nil {
			s.Fatal(err)
		}
	}
	return c.states
}

func (s *store) verify() {
	s.Helper()
	replayed := s.replayed()
	if len(replayed) != len(s.states) {
		s.Fatalf("the log has %d states, want %d", len(replayed), len(s.states))
	}
	for key, want := range s.states {
		got := replayed[key]
		if got == nil || got.epoch != want.epoch || got.leader != want.leader || got.start != want.start || got.complete != want.complete ||
			got.snapshot != want.snapshot || got.updates != want.updates || len(got.batches)+len(want.batches) > 0 && !reflect.DeepEqual(got.batches, want.batches) {
			s.Fatalf("state in the log = %+v, want %+v", got, want)
		}
	}
}

func TestCoordinatorFencesOldEpochs(t *testing.T) {
	s := newStore(t)
	write := func(leader wire.LeaderEpoch, epoch int32, start wire.Offset) *wire.WriteShareState {
		return &wire.WriteShareState{ShareKey: testKey, LeaderEpoch: leader, StateEpoch: epoch, StartOffset: start}
	}
	s.want("write before the state exists", write(1, 3, 0), wire.InvalidRequest)
	s.want("read before the state exists", &wire.ReadShareState{ShareKey: testKey, LeaderEpoch: 1}, wire.InvalidRequest)
	check(t, "start offset in the summary", s.ask(&wire.SummarizeShareState{ShareKey: testKey}).StartOffset, wire.NoOffset)

	s.want("initialize", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 3, StartOffset: wire.NoOffset}, wire.None)
	s.want("read by leader 5", &wire.ReadShareState{ShareKey: testKey, LeaderEpoch: 5}, wire.None)
	s.want("write by leader 4", write(4, 3, 10), wire.FencedLeaderEpoch)
	s.want("read by leader 4", &wire.ReadShareState{ShareKey: testKey, LeaderEpoch: 4}, wire.FencedLeaderEpoch)
	s.want("write by leader 5", write(5, 3, 10), wire.None)
	s.want("initialize again", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 3, StartOffset: 0}, wire.None)
	check(t, "start offset after a repeated initialization", s.ask(&wire.SummarizeShareState{ShareKey: testKey}).StartOffset, 10)

	s.want("reset", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 4, StartOffset: 2}, wire.None)
	s.want("write with the former state epoch", write(5, 3, 20), wire.FencedStateEpoch)
	s.want("late initialization", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 3}, wire.FencedStateEpoch)
	s.want("write by leader 4 after the reset", write(4, 4, 10), wire.FencedLeaderEpoch)
	check(t, "start offset after the reset", s.ask(&wire.SummarizeShareState{ShareKey: testKey}).StartOffset, 2)

	s.want("creation of a state that exists", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 9, StartOffset: 0, Keep: true}, wire.None)
	s.want("late deletion", &wire.DeleteShareState{ShareKey: testKey, StateEpoch: 3}, wire.FencedStateEpoch)
	check(t, "start offset after the creation and the late deletion", s.ask(&wire.SummarizeShareState{ShareKey: testKey}).StartOffset, 2)
	s.want("delete", &wire.DeleteShareState{ShareKey: testKey, StateEpoch: 4}, wire.None)
	s.want("delete again", &wire.DeleteShareState{ShareKey: testKey, StateEpoch: 4}, wire.None)
	s.want("write after the deletion", write(5, 4, 10), wire.InvalidRequest)
	s.verify()
}

// Leader 5 has written the state, and leader 8 reads it.
func TestNewLeaderGetsNoProgressForRecordsThatItLacks(t *testing.T) {
	done := func(first, last wire.Offset) []wire.ShareStateBatch {
		return []wire.ShareStateBatch{{First: first, Last: last, State: wire.ShareAcknowledged, Deliveries: 1}}
	}
	endingAt := func(end wire.Offset) []wire.EpochEnd {
		return []wire.EpochEnd{{LeaderEpoch: 4, EndOffset: 1}, {LeaderEpoch: 5, EndOffset: end}, {LeaderEpoch: 7, EndOffset: 1000}}
	}
	type progress struct {
		start    wire.Offset
		complete int32
		batches  []wire.ShareStateBatch
	}
	for name, c := range map[string]struct {
		written progress
		ends    []wire.EpochEnd
		want    progress
	}{
		"a complete log":                 {progress{20, 10, done(30, 39)}, endingAt(40), progress{20, 10, done(30, 39)}},
		"a leader of an older version":   {progress{20, 10, done(30, 39)}, nil, progress{20, 10, done(30, 39)}},
		"a log that ends in a batch":     {progress{20, 10, done(30, 39)}, endingAt(33), progress{20, 3, done(30, 32)}},
		"a log that ends below a batch":  {progress{10, 10, done(30, 39)}, endingAt(5), progress{start: 5}},
		"a log that ends below start":    {progress{start: 20}, endingAt(15), progress{start: 15}},
		"a start offset of the operator": {progress{start: 10}, endingAt(5), progress{start: 10}},
	} {
		for _, updates := range []int{0, 500} { // the state is replayed from a snapshot, or from updates
			s := newStore(t)
			s.Configure(CoordinatorConfig{UpdatesPerSnapshot: updates, CheckpointRecords: 100})
			s.want("initialize", &wire.InitializeShareState{ShareKey: testKey, StartOffset: 10}, wire.None)
			s.want("write", &wire.WriteShareState{
				ShareKey: testKey, LeaderEpoch: 5, StartOffset: c.written.start, CompleteCount: c.written.complete, Batches: c.written.batches,
			}, wire.None)
			s.states = s.replayed()
			a := s.ask(&wire.ReadShareState{ShareKey: testKey, LeaderEpoch: 8, Ends: c.ends})
			if a.StartOffset != c.want.start || a.CompleteCount != c.want.complete || !slices.Equal(a.Batches, c.want.batches) {
				t.Errorf("state for %s, with %d updates for each snapshot = %+v, want %+v", name, updates, a, c.want)
			}
			s.want("late write", &wire.WriteShareState{ShareKey: testKey, LeaderEpoch: 5, StartOffset: 50}, wire.FencedLeaderEpoch)
			s.verify()
		}
	}
}

func TestStatesOfDeletedTopicsAreDeleted(t *testing.T) {
	s := newStore(t)
	s.want("initialize", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 3}, wire.None)
	other := testKey
	other.Topic = wire.TopicID{9}
	s.want("initialize another topic", &wire.InitializeShareState{ShareKey: other, StateEpoch: 3}, wire.None)
	s.view.gone[testKey.Topic] = true
	s.perform(s.TopicsChanged(s.view, began))
	check(t, "number of states", s.Len(), 1)
	s.want("read the state of a deleted topic", &wire.ReadShareState{ShareKey: testKey, LeaderEpoch: 1}, wire.UnknownTopicOrPartition)
	s.verify()
}

func TestRecordsOfCancelledFetchAreArchivedAfterCompactionRemovesThem(t *testing.T) {
	s, b := newStore(t), newBench(t, nil)
	s.want("initialize", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 1}, wire.None)
	b.open(s.ask(&wire.ReadShareState{ShareKey: testKey, LeaderEpoch: 1}), nil)
	store := func() {
		b.write.ShareKey = testKey
		b.commit(s.ask(b.write).Err)
	}
	b.manual = true
	b.begin("a", 10)
	store()
	b.settle()
	b.Cancel(b.begin("b", 10), b.now)
	store()
	b.batches = b.batches[2:]
	b.begin("b", 10)
	store()
	want := []wire.ShareStateBatch{{First: 0, Last: 9, Deliveries: 1}, {First: 10, Last: 19, State: wire.ShareArchived, Deliveries: 1}, {First: 20, Last: 29, Deliveries: 1}}
	if got := s.ask(&wire.ReadShareState{ShareKey: testKey, LeaderEpoch: 1}).Batches; !reflect.DeepEqual(got, want) {
		t.Errorf("batches = %v, want %v", got, want)
	}
}

// TestBatchesAreMerged adds random batches to a state, some late or twice, and compares the result with a model that has an entry for each
// record.
func TestBatchesAreMerged(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := state{}
		type rank struct {
			deliveries int16
			state      wire.DeliveryState
		}
		want := map[wire.Offset]rank{}
		for range 40 {
			first := wire.Offset(r.IntN(50))
			b := wire.ShareStateBatch{
				First: first, Last: first + wire.Offset(r.IntN(12)), Deliveries: int16(r.IntN(3)), State: []wire.DeliveryState{0, 2, 4}[r.IntN(3)],
			}
			s.put(b)
			for o := max(b.First, s.start); o <= b.Last; o++ {
				old, known := want[o]
				if !known || b.Deliveries > old.deliveries || b.Deliveries == old.deliveries && b.State > old.state {
					want[o] = rank{b.Deliveries, b.State}
				}
			}
			if r.IntN(10) == 0 {
				s.advance(s.start + wire.Offset(r.IntN(5)))
				for o := range want {
					if o < s.start {
						delete(want, o)
					}
				}
			}
			got := map[wire.Offset]rank{}
			for i, b := range s.batches {
				if i > 0 {
					before := s.batches[i-1]
					if b.First <= before.Last || b.First == before.Last+1 && b.State == before.State && b.Deliveries == before.Deliveries {
						t.Fatalf("seed %d: batches overlap, or two of them could be merged: %v", seed, s.batches)
					}
				}
				for o := b.First; o <= b.Last; o++ {
					got[o] = rank{b.Deliveries, b.State}
				}
			}
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: batches = %v, want %v", seed, got, want)
			}
		}
	}
}

func TestCheckpointsKeepLogShort(t *testing.T) {
	s := newStore(t)
	keys := make([]wire.ShareKey, 300)
	for i := range keys {
		keys[i] = testKey
		keys[i].Topic[0] = byte(i)
		keys[i].Partition = int32(i % 3)
		s.want("initialize", &wire.InitializeShareState{ShareKey: keys[i], StateEpoch: 1}, wire.None)
	}
	for i := range 30_000 {
		start := wire.Offset(i)
		s.want("write", &wire.WriteShareState{
			ShareKey: keys[i%7], StateEpoch: 1, StartOffset: start,
			Batches: []wire.ShareStateBatch{{First: start + 5, Last: start + 5, State: wire.ShareAcknowledged, Deliveries: 1}},
		}, wire.None)
		if i%5000 == 0 {
			s.verify()
		}
	}
	s.verify()
	if s.cuts < 2 || len(s.log) > 2*s.config.CheckpointRecords {
		t.Errorf("checkpoints that deleted the beginning of the log = %d, records left = %d; want at least 2, and at most %d records", s.cuts, len(s.log), 2*s.config.CheckpointRecords)
	}
}

func TestCoordinatorHasSameStateAsWindow(t *testing.T) {
	s := newStore(t)
	s.want("initialize", &wire.InitializeShareState{ShareKey: testKey, StateEpoch: 1}, wire.None)
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 2))
		leader := wire.LeaderEpoch(seed + 1)
		read := s.ask(&wire.ReadShareState{ShareKey: testKey, LeaderEpoch: leader})
		w := Open(testKey, leader, read, 0, DefaultConfig())
		now := began
		for i := range 100 {
			m := wire.MemberID([]string{"a", "b"}[r.IntN(2)])
			from, _ := w.Next(now)
			if r.IntN(3) == 0 {
				w.Acquire(&Fetch{Call: Call(i), Member: m, From: from, Batches: []Batch{{from, from + 9, false}}, Limit: 1 << 40, Records: 5, Exact: true}, now)
			}
			first := w.Figures().Start + wire.Offset(r.IntN(20))
			w.Acknowledge(Call(i), m, []wire.AcknowledgedRecords{{First: first, Last: first, Types: []wire.AcknowledgeType{wire.AcknowledgeType(r.IntN(4))}}}, now)
			now = now.Add(time.Second)
			w.Tick(now)
			for e := w.Effects(now); e.Write != nil; e = w.Effects(now) {
				w.Written(s.ask(e.Write).Err, now)
			}
		}
		got := *s.ask(&wire.SummarizeShareState{ShareKey: testKey})
		want := w.State()
		if want.Batches = nil; !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: state at the coordinator = %+v, want %+v", seed, got, want)
		}
	}
	s.verify()
}
