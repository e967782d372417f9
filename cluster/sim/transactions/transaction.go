package transactions

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// transaction is one transaction of a client, and what is known about its end.
type transaction struct {
	w        *World
	number   int
	by       *producer
	identity wire.ProducerIdentity
	streams  []*stream
	sent     []*sent
	offsets  *wire.CommitOffsets // nil if the transaction has none

	added         bool // the coordinator has added partitions at the request of the client
	missing       int  // number of batches that no leader has acknowledged
	offsetsAcked  bool
	offsetsLogged bool        // the offsets topic has the offsets; they take effect once the transaction is committed
	offsetsAt     wire.Offset // where the offsets topic has them first
	over          bool        // the client sends no further batches
	asked         bool        // the client has asked to commit
	incarnation   int         // member.incarnation when the transaction began; it differs if the group has removed the member since

	fate      fate
	decidedAt time.Duration // when the first evidence was found
	evidence  evidence      // the first evidence of how the transaction has ended
}

type fate int

const (
	unknown fate = iota
	committed
	aborted
)

// stream has the batches of a transaction for one partition.
type stream struct {
	of      *transaction
	to      *partition
	batches int
	unacked []*sent
	attempt int // number of the last attempt to send the unacked batches; errors of earlier attempts are ignored
	read    int // number of batches that consumers have received
}

// sent is a batch of a client.
type sent struct {
	*stream
	number   int // in its stream
	identity wire.ProducerIdentity
	sequence wire.Sequence
	count    int32
	acked    bool
	input    *input // input records from which the batch was produced, or nil
}

// input is a range of the records of the input topic.
type input struct {
	partition  int32
	from, upTo wire.Offset
}

// plan chooses at random what a transaction writes.
func (t *transaction) plan() {
	w := t.w
	for range 1 + w.Random.IntN(3) {
		to := w.someOutput(outputTopic, scratchTopic)
		for range 1 + w.Random.IntN(4) {
			t.add(to, 1+int32(w.Random.IntN(3)), nil)
		}
	}
	if w.Chance(40) {
		t.offsets = w.ledgerCommit(t.number)
	}
}

// add adds a batch to the transaction.
func (t *transaction) add(to *partition, count int32, from *input) {
	i := slices.IndexFunc(t.streams, func(s *stream) bool { return s.to == to })
	if i < 0 {
		i = len(t.streams)
		t.streams = append(t.streams, &stream{of: t, to: to})
	}
	s, p := t.streams[i], t.by
	b := &sent{stream: s, number: s.batches, identity: p.identity, sequence: p.sequences[to], count: count, input: from}
	p.sequences[to] = b.sequence.Next(count)
	s.batches++
	s.unacked = append(s.unacked, b)
	t.sent = append(t.sent, b)
	t.missing++
}

// someOutput returns a partition of one of the topics.
func (w *World) someOutput(topics ...string) *partition {
	var all []*partition
	for _, p := range w.partitions {
		if !p.deleted && slices.Contains(topics, p.Topic) {
			all = append(all, p)
		}
	}
	return all[w.Random.IntN(len(all))]
}

// The ids of the consumer groups. The members of "processors" consume the input topic. The group "ledger" has no members.
// Each transaction that commits an offset for "ledger" commits its own number as the offset. The group "monitors" has positions
// in the output topic.
const (
	processors wire.GroupID = "processors"
	ledger     wire.GroupID = "ledger"
	monitors   wire.GroupID = "monitors"
)

func (w *World) ledgerCommit(number int) *wire.CommitOffsets {
	topic, _ := w.image.Topic(inputTopic)
	return &wire.CommitOffsets{Group: ledger, Generation: wire.NoGeneration, Offsets: []wire.OffsetCommit{{
		Topic: inputTopic, Partition: int32(w.Random.IntN(int(topic.Partitions))), Offset: wire.Offset(number), LeaderEpoch: wire.NoEpoch,
	}}}
}

// evidence shows how a transaction has ended.
type evidence struct {
	what  string
	batch *batch // the batch or marker that is the evidence; nil if the evidence is an answer to the client
}

func (e evidence) String() string {
	if e.batch == nil {
		return e.what
	}
	return e.what + " " + e.batch.String()
}

// decided stores evidence of how the transaction has ended. All evidence must agree.
func (t *transaction) decided(commit bool, what string, b *batch) {
	why := evidence{what, b}
	found := aborted
	if commit {
		found = committed
	}
	switch {
	case t.fate == unknown:
		t.fate, t.evidence, t.decidedAt = found, why, t.w.Now()
		if commit && !t.asked {
			t.w.Violate("transaction %d of %s is committed, but the client has not requested the commit: %s", t.number, t.by.name, why)
		}
	case t.fate != found:
		t.w.Violate("transaction %d of %s is committed and aborted: %s; earlier evidence: %s", t.number, t.by.name, why, t.evidence)
	}
}
