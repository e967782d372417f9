package share

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Coordinator has the states that are stored in one partition of __share_group_state. A state is the progress of one share
// group in one partition. A Coordinator is not safe for concurrent use.
//
//	Replay ...        at the start, for each record of the partition
//	Handle            requests
//	TopicsChanged     a new metadata image in which topics were deleted
//
// The log is the source of truth. The Coordinator changes a state when it emits a record, and never reverts the change.
// So the actor must hold back an answer until the log has committed all records that were emitted earlier. If an append
// fails, the actor drops the Coordinator, and a new Coordinator replays the log.
type Coordinator struct {
	config CoordinatorConfig
	states map[wire.ShareKey]*state
	// logged is the number of records in the log since the last checkpoint began.
	logged int
	// pending has the keys whose snapshots the present checkpoint must still write. The checkpoint takes keys from the end.
	pending []wire.ShareKey
}

// Record is a record of __share_group_state. A nil Value makes it a tombstone.
type Record struct{ Key, Value []byte }

// StateEffects is what the coordinator's actor must do after an event.
type StateEffects struct {
	// Records must be appended to the partition in this order, all or none.
	Records []Record
	// Answer answers the request. The actor sends it when the log has committed all records that were emitted up to
	// now.
	Answer *wire.ShareState
	// Begins and Ends mark a checkpoint: a series of records with a snapshot of every state. If Begins is set, the actor notes the log end
	// offset before it appends Records. If Ends is set, the actor waits until Records are committed, and then deletes everything below the
	// noted offset (DeleteRecords).
	Begins, Ends bool
}

// state is the persisted state of a share group in one partition.
type state struct {
	snapshot int32 // snapshot epoch: the first snapshot has 0, the next one 1
	epoch    int32 // state epoch; a reset of the offset raises it
	leader   wire.LeaderEpoch
	start    wire.Offset // NoOffset if no leader has chosen it yet
	complete int32       // number of processed records at or above the start offset; -1 if it is unknown
	batches  []wire.ShareStateBatch
	created  int64 // milliseconds since 1970
	updates  int   // number of updates since the last snapshot
	moved    bool  // a leader has moved the start offset since the state was initialized
}

// CoordinatorConfig has the settings of share coordinators.
type CoordinatorConfig struct {
	// UpdatesPerSnapshot is the number of updates of a state after which the coordinator writes a snapshot
	// (share.coordinator.snapshot.update.records.per.snapshot).
	UpdatesPerSnapshot int
	// A checkpoint begins only if the log has at least CheckpointRecords records.
	CheckpointRecords int
}

// DefaultCoordinatorConfig returns the defaults. UpdatesPerSnapshot is that of Kafka.
func DefaultCoordinatorConfig() CoordinatorConfig {
	return CoordinatorConfig{UpdatesPerSnapshot: 500, CheckpointRecords: 10_000}
}

const (
	// A checkpoint begins when the log has checkpointFactor records for each state. The checkpoint writes one snapshot of
	// each state. So at most a quarter of all records come from checkpoints.
	checkpointFactor = 4
	// checkpointStep is how many snapshots of a checkpoint the coordinator adds to the records of one event.
	checkpointStep = 100
)

// NewCoordinator returns a coordinator without states, and with the default settings.
func NewCoordinator() *Coordinator {
	return &Coordinator{config: DefaultCoordinatorConfig(), states: make(map[wire.ShareKey]*state)}
}

// Configure changes the settings. They apply from the next request on.
func (c *Coordinator) Configure(config CoordinatorConfig) { c.config = config }

// Replay applies a record of the log. If Replay returns an error, the record changes no state. Either the record is malformed, or
// a later version of Kafka or Troupe has written it (Skippable).
func (c *Coordinator) Replay(r Record) error {
	kind, key, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	c.logged++
	if r.Value == nil {
		delete(c.states, key)
		return nil
	}
	v, err := decodeValue(kind, r.Value)
	if err != nil {
		return err
	}
	s := c.states[key]
	switch {
	case kind == snapshotRecord:
		c.states[key] = v
	case s != nil:
		s.merge(v)
	}
	return nil
}

// merge adds an update to a state.
func (s *state) merge(update *state) {
	s.updates++
	s.leader = max(s.leader, update.leader)
	s.complete = update.complete
	for _, b := range update.batches {
		s.put(b)
	}
	s.moved = s.moved || update.start > s.start
	s.advance(update.start)
}

// truncate removes the progress from an offset on, and reports whether there was any. It keeps a start offset that an
// operator has chosen, since this offset can come from a later leader epoch than the rest of the state.
func (s *state) truncate(end wire.Offset) bool {
	n := len(s.batches)
	beyond := n > 0 && s.batches[n-1].Last >= end || s.moved && s.start > end
	if !beyond {
		return false
	}
	s.start, s.complete, s.moved = min(s.start, end), 0, true
	s.batches = slices.DeleteFunc(s.batches, func(b wire.ShareStateBatch) bool { return b.First >= end })
	for i := range s.batches {
		b := &s.batches[i]
		if b.Last = min(b.Last, end-1); b.State.Final() {
			s.complete += int32(b.Last - b.First + 1)
		}
	}
	return true
}

// advance moves the start offset, and drops the batches below it.
func (s *state) advance(start wire.Offset) {
	if start <= s.start {
		return
	}
	s.start = start
	kept := 0
	for kept < len(s.batches) && s.batches[kept].Last < start {
		kept++
	}
	s.batches = slices.Delete(s.batches, 0, kept)
	if len(s.batches) > 0 {
		s.batches[0].First = max(s.batches[0].First, start)
	}
}

// put adds a batch. A write can arrive late or twice. So if batches overlap, put keeps the one with more deliveries. If
// they have equally many, put keeps the one whose wire.DeliveryState has the higher number. Kafka does the same.
func (s *state) put(b wire.ShareStateBatch) {
	b.First = max(b.First, s.start)
	if b.First > b.Last {
		return
	}
	// The batches from i to j overlap b, or are its neighbours.
	i, _ := slices.BinarySearchFunc(s.batches, b.First-1, func(old wire.ShareStateBatch, o wire.Offset) int { return cmp.Compare(old.Last, o) })
	j := i
	var merged []wire.ShareStateBatch
	add := func(first, last wire.Offset, like wire.ShareStateBatch) {
		if first > last {
			return
		}
		like.First, like.Last = first, last
		if n := len(merged) - 1; n >= 0 && merged[n].State == like.State && merged[n].Deliveries == like.Deliveries {
			merged[n].Last = last
			return
		}
		merged = append(merged, like)
	}
	at := b.First
	for ; j < len(s.batches) && s.batches[j].First <= b.Last+1; j++ {
		old := s.batches[j]
		add(old.First, min(old.Last, b.First-1), old)
		add(at, min(old.First-1, b.Last), b)
		winner := b
		if cmp.Or(cmp.Compare(old.Deliveries, b.Deliveries), cmp.Compare(old.State, b.State)) > 0 {
			winner = old
		}
		add(max(old.First, at), min(old.Last, b.Last), winner)
		add(max(old.First, b.Last+1), old.Last, old)
		at = max(at, old.Last+1)
	}
	add(at, b.Last, b)
	s.batches = slices.Replace(s.batches, i, j, merged...)
}

// Handle answers a request.
func (c *Coordinator) Handle(q wire.ShareStateRequest, view wire.View, now time.Time) StateEffects {
	t := &stateTurn{Coordinator: c, now: now.UnixMilli()}
	key := q.Share()
	answer, err := &wire.ShareState{}, error(nil)
	if _, exists := view.Partition(key.Topic, key.Partition); !exists {
		err = wire.Errorf(wire.UnknownTopicOrPartition, "topic %s has no partition %d", key.Topic, key.Partition)
	} else {
		answer, err = t.handle(key, q)
	}
	if err != nil {
		answer = &wire.ShareState{Err: err}
		if s := c.states[key]; s != nil {
			answer.StateEpoch = s.epoch
		}
	}
	t.effects.Answer = answer
	t.checkpoint()
	return t.effects
}

// stateTurn is the handling of one event.
type stateTurn struct {
	*Coordinator

	now     int64
	effects StateEffects
}

func (t *stateTurn) handle(key wire.ShareKey, q wire.ShareStateRequest) (*wire.ShareState, error) {
	s := t.states[key]
	switch q := q.(type) {
	case *wire.InitializeShareState:
		return &wire.ShareState{}, t.initialize(key, s, q)
	case *wire.DeleteShareState:
		if s != nil && q.StateEpoch < s.epoch {
			return nil, errOldState(s, q.StateEpoch)
		}
		if s != nil {
			t.remove(key)
		}
		return &wire.ShareState{}, nil
	case *wire.SummarizeShareState:
		if s == nil {
			return &wire.ShareState{StartOffset: wire.NoOffset, CompleteCount: -1}, nil
		}
		return &wire.ShareState{StateEpoch: s.epoch, LeaderEpoch: s.leader, StartOffset: s.start, CompleteCount: s.complete}, nil
	case *wire.ReadShareState:
		return t.read(key, s, q)
	case *wire.WriteShareState:
		return &wire.ShareState{}, t.write(key, s, q)
	}
	return nil, wire.Errorf(wire.InvalidRequest, "unknown request %T", q)
}

// initialize creates or resets a state. A repeated request changes nothing.
func (t *stateTurn) initialize(key wire.ShareKey, s *state, q *wire.InitializeShareState) error {
	created := &state{epoch: q.StateEpoch, start: max(q.StartOffset, wire.NoOffset), complete: -1, created: t.now}
	if created.start >= 0 {
		created.complete = 0
	}
	if s != nil {
		switch {
		case q.Keep:
			return nil
		case q.StateEpoch < s.epoch:
			return errOldState(s, q.StateEpoch)
		case q.StateEpoch == s.epoch:
			return nil
		}
		created.leader, created.snapshot = s.leader, s.snapshot+1
	}
	t.states[key] = created
	t.emit(snapshotRecord, key, created)
	return nil
}

// read returns the state to a new leader, and fences the leaders before it. If the new leader lacks records that the
// previous one has delivered, other records get their offsets. So the progress at these offsets is removed.
func (t *stateTurn) read(key wire.ShareKey, s *state, q *wire.ReadShareState) (*wire.ShareState, error) {
	switch {
	case s == nil:
		return nil, errNoState(key)
	case q.LeaderEpoch < s.leader:
		return nil, errOldLeader(s, q.LeaderEpoch)
	case q.LeaderEpoch > s.leader:
		i := slices.IndexFunc(q.Ends, func(e wire.EpochEnd) bool { return e.LeaderEpoch >= s.leader })
		if i >= 0 && s.truncate(q.Ends[i].EndOffset) {
			s.leader = q.LeaderEpoch
			t.snapshot(key, s) // an update cannot take progress back
		} else {
			t.update(key, s, &state{leader: q.LeaderEpoch, start: s.start, complete: s.complete})
		}
	}
	return &wire.ShareState{
		StateEpoch: s.epoch, LeaderEpoch: s.leader, StartOffset: s.start, CompleteCount: s.complete, Batches: slices.Clone(s.batches),
	}, nil
}

// write changes a state at the request of the partition's leader.
func (t *stateTurn) write(key wire.ShareKey, s *state, q *wire.WriteShareState) error {
	switch {
	case s == nil:
		return errNoState(key)
	case q.LeaderEpoch < s.leader:
		return errOldLeader(s, q.LeaderEpoch)
	case q.StateEpoch != s.epoch:
		return errOldState(s, q.StateEpoch)
	}
	u := &state{leader: max(q.LeaderEpoch, s.leader), start: q.StartOffset, complete: q.CompleteCount}
	switch { // a late write must not lower the number of processed records
	case q.StartOffset < s.start:
		u.start, u.complete = s.start, s.complete
	case q.StartOffset == s.start:
		u.complete = max(q.CompleteCount, s.complete)
	}
	normal := state{start: u.start}
	for _, b := range q.Batches {
		normal.put(b)
	}
	u.batches = normal.batches
	t.update(key, s, u)
	return nil
}

func errNoState(key wire.ShareKey) error {
	return wire.Errorf(wire.InvalidRequest, "group %q has no state for the partition", key.Group)
}

func errOldState(s *state, epoch int32) error {
	return wire.Errorf(wire.FencedStateEpoch, "the state epoch is %d, not %d", s.epoch, epoch)
}

func errOldLeader(s *state, epoch wire.LeaderEpoch) error {
	return wire.Errorf(wire.FencedLeaderEpoch, "the partition has a leader of epoch %d, not %d", s.leader, epoch)
}

// update changes a state, and emits the change or the whole state.
func (t *stateTurn) update(key wire.ShareKey, s, change *state) {
	s.merge(change)
	if s.updates <= t.config.UpdatesPerSnapshot {
		change.snapshot = s.snapshot
		t.emit(updateRecord, key, change)
		return
	}
	t.snapshot(key, s)
}

func (t *stateTurn) snapshot(key wire.ShareKey, s *state) {
	s.snapshot++
	s.updates = 0
	t.emit(snapshotRecord, key, s)
}

func (t *stateTurn) remove(key wire.ShareKey) {
	delete(t.states, key)
	t.effects.Records = append(t.effects.Records, Record{Key: encodeKey(snapshotRecord, key)})
	t.logged++
}

func (t *stateTurn) emit(kind int16, key wire.ShareKey, s *state) {
	t.effects.Records = append(t.effects.Records, Record{Key: encodeKey(kind, key), Value: s.encode(kind, t.now)})
	t.logged++
}

// checkpoint continues a checkpoint, or begins one if the log has become too long. An idle coordinator writes none.
func (t *stateTurn) checkpoint() {
	if len(t.effects.Records) == 0 {
		return
	}
	if len(t.pending) == 0 {
		if t.logged < max(t.config.CheckpointRecords, checkpointFactor*len(t.states)) {
			return
		}
		t.begin()
	}
	for range min(checkpointStep, len(t.pending)) {
		last := len(t.pending) - 1
		key := t.pending[last]
		t.pending = t.pending[:last]
		if s := t.states[key]; s != nil {
			t.snapshot(key, s)
		}
	}
	t.effects.Ends = len(t.pending) == 0
}

func (t *stateTurn) begin() {
	t.effects.Begins = true
	t.logged = len(t.effects.Records)
	t.pending = make([]wire.ShareKey, 0, len(t.states))
	for key := range t.states {
		t.pending = append(t.pending, key)
	}
	slices.SortFunc(t.pending, compareKeys)
}

func compareKeys(a, b wire.ShareKey) int {
	return cmp.Or(strings.Compare(string(a.Group), string(b.Group)), bytes.Compare(a.Topic[:], b.Topic[:]),
		cmp.Compare(a.Partition, b.Partition))
}

// TopicsChanged deletes the states of topics that no longer exist.
func (c *Coordinator) TopicsChanged(view wire.View, now time.Time) StateEffects {
	t := &stateTurn{Coordinator: c, now: now.UnixMilli()}
	var gone []wire.ShareKey
	for key := range c.states {
		if _, exists := view.TopicByID(key.Topic); !exists {
			gone = append(gone, key)
		}
	}
	slices.SortFunc(gone, compareKeys)
	for _, key := range gone {
		t.remove(key)
	}
	t.checkpoint()
	return t.effects
}

// Len returns the number of states.
func (c *Coordinator) Len() int { return len(c.states) }
