package txn

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Call identifies a request that waits for its answer. 0 means that the request needs no answer.
type Call uint64

// Record is a record of the transactions topic. A nil Value makes it a tombstone.
type Record struct{ Key, Value []byte }

// Answer is the reply to a call.
type Answer struct {
	Call  Call
	Reply wire.TransactionReply
	// Held means that the answer depends on records that are not committed yet. The actor sends the answer once the records
	// of these Effects and of all earlier Effects are committed.
	Held bool
}

// HaltAnswer is the answer to a call of Coordinator.Halt or Coordinator.Release. It waits for no record.
type HaltAnswer struct {
	Call Call
	Err  error
}

// Send is a message with markers. The actor sends it to the leader of the markers' partitions, and passes the outcome to
// Coordinator.Written.
type Send struct {
	Number  uint64
	To      wire.BrokerID
	Markers wire.WriteMarkers
}

// Effects is what the actor must do after an event, in the order of the fields.
type Effects struct {
	// Records must be appended to the partition in this order, all or none. Once they are committed, the actor calls
	// Coordinator.Committed.
	Records []Record
	Answers []Answer
	Halts   []HaltAnswer
	// Sends has messages that the actor can send at once: the committed log already has the decisions to commit or abort their
	// transactions.
	Sends []Send
	// ProducerIDs is the number of producer ids that the coordinator needs. The actor allocates them, and passes each
	// one to Coordinator.Allocated.
	ProducerIDs int
	// TimedOut lists the transactional ids whose transactions are aborted because they took too long.
	TimedOut []wire.TransactionalID
	// Ended lists the transactions whose markers are all written.
	Ended []Ended
	// Repeated is the number of markers that could not be written, and must be sent again.
	Repeated int
	// Deadline is when Tick must be called next; zero for never. Each event replaces the previous deadline.
	Deadline time.Time
}

// Ended is a transaction that is complete.
type Ended struct {
	Commit bool
	Took   time.Duration // from the decision to the last marker
}

// turn is the handling of one event: its input, and the effects collected so far.
type turn struct {
	view wire.View
	now  time.Time
	Effects

	ready []*transaction // transactions with markers to send
}

// maxTurnRecords limits the records for one event (see the type turn) if many transactional ids expire, or if a halt has delayed
// many commits. The coordinator handles the remaining ids in later events.
const maxTurnRecords = 10_000

func (t *turn) full() bool { return len(t.Records) >= maxTurnRecords }
