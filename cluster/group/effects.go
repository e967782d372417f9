package group

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Call identifies a request that waits for its answer. 0 means that the request needs no answer.
type Call uint64

// Record is a record of the offsets topic. A nil Value makes it a tombstone.
type Record struct{ Key, Value []byte }

// Answer is the reply to a call.
type Answer struct {
	Call  Call
	Reply wire.GroupReply
}

// StateRequests is a list of requests for the share coordinators. The group continues its work once it has the answers to all of them.
type StateRequests struct {
	Number   uint64 // identifies the list in Group.StatesAnswered
	Requests []wire.ShareStateRequest
}

// Effects is what the coordinator must do after an event, in the order of the fields.
type Effects struct {
	// Records must be appended to the group's partition in this order, all or none.
	Records []Record
	// Pending is a commit of offsets in a transaction, or nil. The coordinator appends its records after Records. If
	// the leader of the partition refuses them, the coordinator sends the result of Pending.Refusal instead of the
	// reply in Answers.
	Pending *PendingCommit
	// Answers may be sent once all records that the group has emitted so far, including Records and Pending, are
	// committed.
	Answers []Answer
	// States has requests for the share coordinators. Like Answers, they may be sent once all records are committed. The group coordinator
	// passes the answers of the share coordinators to Group.StatesAnswered.
	States []StateRequests
	// Deadline is when Tick must be called next; zero for never. Each event replaces the previous deadline.
	Deadline time.Time
	// Gone is true if nothing is left of the group once the Records are committed. The caller may then drop the Group.
	Gone bool
	// Expired has the members that the group has removed because they missed a deadline.
	Expired []wire.MemberID
}

// turn is the handling of one event: its input, and the effects collected so far.
type turn struct {
	view    wire.View
	now     time.Time
	records []Record
	answers []Answer
	states  []StateRequests
	pending *PendingCommit // nil unless the event is a commit in a transaction
	size    int            // bytes of all records
	expired []wire.MemberID
}

// Limits on the records of one turn, which the log appends as one batch. Operations that could emit any number of
// records stop at these limits, and later turns continue them.
const (
	maxTurnRecords = 50_000
	maxTurnBytes   = 8 << 20
)

// full reports whether the turn has reached maxTurnRecords or maxTurnBytes. Records that can wait are then left to a later
// turn.
func (t *turn) full() bool { return len(t.records) >= maxTurnRecords || t.size >= maxTurnBytes }

// emit adds records to the effects. By the end of the turn, the state of the group must equal the result of replaying all its records.
func (t *turn) emit(records ...Record) {
	t.records = append(t.records, records...)
	for _, r := range records {
		t.size += len(r.Key) + len(r.Value)
	}
}

// emitTombstones emits one tombstone for each given kind of record. The parameter "name" is the member id or the pattern
// in the keys of these records, or "" for records of the whole group.
func (t *turn) emitTombstones(group wire.GroupID, name string, kinds ...recordKind) {
	for _, kind := range kinds {
		t.emit(tombstone(kind, group, name, 0))
	}
}

// emitPending adds the record of a pending offset to the effects.
func (t *turn) emitPending(r Record, of namedPartition) {
	t.pending.Records = append(t.pending.Records, r)
	t.pending.partitions = append(t.pending.partitions, of)
	t.size += len(r.Key) + len(r.Value)
}

// answer adds the reply to a call. Call 0 is ignored.
func (t *turn) answer(call Call, reply wire.GroupReply) {
	if call != 0 {
		t.answers = append(t.answers, Answer{Call: call, Reply: reply})
	}
}
