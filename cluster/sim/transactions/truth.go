package transactions

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// truth has all transactions, and everything that was committed. It is for the checks, and the simulated brokers
// cannot read it.
type truth struct {
	w            *World
	transactions []*transaction
	states       map[string]state      // last committed state of each transactional id
	consumed     map[inputRecord]*sent // for each input record, the batch that was produced from it
	offsets      []*offsets            // one for each group and partition with a committed offset, in the order of the first commits
}

type inputRecord struct {
	partition int32
	offset    wire.Offset
}

func (t *truth) newTransaction(by *producer) *transaction {
	next := &transaction{w: t.w, by: by, number: len(t.transactions) + 1, identity: by.identity}
	t.transactions = append(t.transactions, next)
	return next
}

func (p *partition) name() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

func (b *batch) String() string {
	switch {
	case b.marker != nil:
		return fmt.Sprintf("marker of %d/%d at %d, commit %t, coordinator epoch %d", b.Producer, b.Epoch, b.base, b.marker.Commit, b.marker.CoordinatorEpoch)
	case b.sent != nil:
		return fmt.Sprintf("batch %d of transaction %d of %d/%d at %d, sequence %d", b.sent.number, b.sent.of.number, b.Producer, b.Epoch, b.base, b.Sequence)
	}
	return fmt.Sprintf("%d records at %d", b.Count, b.base)
}

// onAppended is called when a leader has appended a batch of a transaction. The coordinator must know the transaction, because
// only the coordinator ends it.
func (t *truth) onAppended(l *leader, m *produce) {
	c := t.coordinator(m.id)
	if c == nil || !l.isPresent() {
		return
	}
	d := c.describe(m.id)
	switch {
	case d.Err == nil && (d.State == wire.TransactionOngoing || d.State == wire.TransactionPrepareCommit || d.State == wire.TransactionPrepareAbort) &&
		slices.Contains(d.Partitions, l.TopicNamePartition):
	default:
		t.w.Violate("%s: a transaction of %d/%d is open, but its coordinator has %+v", l.name(), m.Producer, m.Epoch, d)
	}
}

// coordinator returns the coordinator of a transactional id, or nil if it has not loaded its partition.
func (t *truth) coordinator(id wire.TransactionalID) *coordinator {
	l := t.w.image.coordinatorOf(id)
	if l == nil || !l.isPresent() {
		return nil
	}
	if c, ok := l.shard.(*coordinator); ok && !c.loading && !c.over {
		return c
	}
	return nil
}

// describe returns the state of a transactional id.
func (c *coordinator) describe(id wire.TransactionalID) *wire.TransactionDescription {
	e := c.rules.Handle(&wire.DescribeTransaction{ID: id}, math.MaxInt64, c.leader.broker.image, c.leader.broker.clock())
	return e.Answers[0].Reply.(*wire.TransactionDescription)
}

// onFetched is called when a leader returns batches to a consumer.
func (t *truth) onFetched(l *leader, batches []*batch) {
	for _, b := range batches {
		if b.marker == nil && !b.stable {
			t.w.Violate("%s: a consumer can read %s, and the marker of its transaction is not committed", l.name(), b)
		}
	}
}

// onReceived is called when a consumer receives a batch.
func (t *truth) onReceived(r *reader, b *batch) {
	p, s := r.from, b.sent
	if r.received < len(p.delivered) {
		if before := p.delivered[r.received]; before != b {
			t.w.Violate("%s: receives %s, another consumer has received %s instead", r.name, b, before)
		}
		return
	}
	t.w.stats.Delivered++
	p.delivered = append(p.delivered, b)
	s.of.decided(true, "a consumer has received", b)
	if s.number != s.read {
		t.w.Violate("%s: receives %s, expected batch %d", r.name, b, s.read)
	}
	s.read++
	if s.input == nil {
		return
	}
	for offset := s.input.from; offset < s.input.upTo; offset++ {
		at := inputRecord{s.input.partition, offset}
		if before := t.consumed[at]; before != nil {
			t.w.Violate("%s: input record %d of partition %d was processed twice, in transactions %d and %d",
				r.name, offset, at.partition, before.of.number, s.of.number)
		}
		if t.consumed == nil {
			t.consumed = make(map[inputRecord]*sent)
		}
		t.consumed[at] = s
	}
}

// onCommitted is called when a batch is committed.
func (t *truth) onCommitted(p *partition, b *batch) {
	switch p.Topic {
	case wire.TransactionsTopic:
		for _, r := range b.records {
			t.onState(string(r.Key), r.Value)
		}
	case wire.OffsetsTopic:
		t.onOffsets(b)
	default:
		if p.open == nil {
			p.open = make(map[wire.ProducerID][]*batch)
		}
		if b.marker == nil {
			p.open[b.Producer] = append(p.open[b.Producer], b)
			return
		}
		for _, ended := range p.open[b.Producer] {
			ended.stable = true
		}
		delete(p.open, b.Producer)
	}
}

// state is the state of a transaction in the log, with Kafka's numbers.
type state byte

const (
	prepareCommit  state = 2
	prepareAbort   state = 3
	completeCommit state = 4
	completeAbort  state = 5
)

// onState checks that the decision to commit or abort is never changed, and that no producer gets epoch 32767. Only the markers
// of a transaction can have this epoch. So it is valid in the two prepare states, in which the coordinator writes the markers.
func (t *truth) onState(id string, value []byte) {
	if t.states == nil {
		t.states = make(map[string]state)
	}
	before := t.states[id]
	if value == nil {
		t.w.stats.Expired++
		t.w.programOf(wire.TransactionalID(id[4:])).fence(nil)
		delete(t.states, id)
		return
	}
	epoch, next := int16(binary.BigEndian.Uint16(value[10:])), state(value[16])
	t.states[id] = next
	if before == prepareCommit && next != completeCommit || before == prepareAbort && next != completeAbort {
		t.w.Violate("%q goes from state %d to %d, want 4 after 2, and 5 after 3", id[4:], before, next)
	}
	prepares := next == prepareCommit || next == prepareAbort
	if epoch < 0 || epoch == math.MaxInt16 && !prepares {
		t.w.Violate("%q has epoch %d in state %d, want 0 to 32766, or 32767 in state 2 or 3", id[4:], epoch, next)
	}
	if epoch == math.MaxInt16 {
		t.w.stats.Exhausted++
	}
}

// offsets has the commits for one partition of a group, in the order of the log.
type offsets struct {
	key       string
	group     wire.GroupID
	partition int32
	effective wire.Offset // the committed offset that members receive; NoOffset if there is none
	pending   []pendingOffset
}

type pendingOffset struct {
	offset   wire.Offset
	producer wire.ProducerID
}

func (t *truth) offsetsOf(key []byte) *offsets {
	for _, o := range t.offsets {
		if o.key == string(key) {
			return o
		}
	}
	id, _ := group.GroupOf(key)
	o := &offsets{key: string(key), group: id, partition: int32(binary.BigEndian.Uint32(key[len(key)-4:])), effective: wire.NoOffset}
	t.offsets = append(t.offsets, o)
	return o
}

// onOffsets tracks the committed offsets of groups. An ordinary commit takes effect at once, a transactional commit
// once its transaction is committed. An offset that takes effect replaces all offsets that the log has before it for the
// same group and partition, even if their transactions are still open.
func (t *truth) onOffsets(b *batch) {
	if b.marker != nil {
		for _, o := range t.offsets {
			t.endPending(o, b)
		}
		return
	}
	for _, r := range b.records {
		if !group.IsOffset(r.Key) {
			continue
		}
		o := t.offsetsOf(r.Key)
		switch {
		case r.Value == nil:
			o.effective, o.pending = wire.NoOffset, nil
		case b.Transactional:
			o.pending = append(o.pending, pendingOffset{offsetIn(r.Value), b.Producer})
			if o.group == ledger { // for this group, the offset is the number of the transaction
				if of := t.transactions[offsetIn(r.Value)-1]; !of.offsetsLogged {
					of.offsetsLogged, of.offsetsAt = true, b.base
				}
			}
		default:
			o.effective, o.pending = offsetIn(r.Value), nil
		}
	}
}

func offsetIn(value []byte) wire.Offset { return wire.Offset(binary.BigEndian.Uint64(value[2:])) }

// endPending applies the marker of a transaction to the offsets that the transaction has committed.
func (t *truth) endPending(o *offsets, marker *batch) {
	for i := len(o.pending) - 1; i >= 0; i-- {
		pending := o.pending[i]
		if pending.producer != marker.Producer {
			continue
		}
		if o.group == ledger {
			t.transactions[pending.offset-1].decided(marker.marker.Commit, "the offsets topic has", marker)
		}
		if marker.marker.Commit {
			t.w.stats.OffsetsMoved++
			o.effective, o.pending = pending.offset, o.pending[i+1:]
			break
		}
	}
	o.pending = slices.DeleteFunc(o.pending, func(p pendingOffset) bool { return p.producer == marker.Producer })
}

// checkOffsets compares the offsets of the groups with the committed log.
func (t *truth) checkOffsets(s *groupShard) {
	l := s.leader
	if s.over || len(s.queue) > 0 || !l.isPresent() || l.committed < l.log.end || l.highWatermark < l.committed {
		return
	}
	for _, o := range t.offsets {
		t.w.stats.OffsetsChecked++
		found := s.find(o.group).fetch(o.partition, false)
		if found.Err != nil || found.Offset != o.effective {
			t.w.Violate("%s: the offset of partition %d is %d, %v, want %d", o.group, o.partition, found.Offset, found.Err, o.effective)
		}
	}
}

// fetch returns the offset of a partition of the topic that the group consumes.
func (g *groupState) fetch(partition int32, stable bool) wire.FetchedOffset {
	b, topic := g.shard.leader.broker, inputTopic
	if g.id == monitors {
		topic = outputTopic
	}
	e := g.rules.Handle(&wire.FetchOffsets{
		Group: g.id, MemberEpoch: wire.UnknownMemberEpoch, Stable: stable, Topics: []wire.NamedPartitions{{Topic: topic, Partitions: []int32{partition}}},
	}, math.MaxInt64, b.image, b.clock())
	return e.Answers[0].Reply.(*wire.FetchedOffsets).Offsets[0]
}

// addExhaustedIDs adds transactional ids to the log, in the oldest format of Kafka. Their epochs are nearly used up.
func (w *World) addExhaustedIDs(p *partition) {
	topic, _ := w.image.Topic(wire.TransactionsTopic)
	for n := range w.profile.Writers + w.profile.Processors {
		id := programID(n)
		if !w.profile.Exhausted || id.Partition(topic.Partitions) != p.Partition {
			continue
		}
		key := append([]byte{0, 0, 0, byte(len(id))}, id...)
		value := binary.BigEndian.AppendUint64([]byte{0, 0}, uint64(n+1)) // the producer id
		value = binary.BigEndian.AppendUint16(value, uint16(math.MaxInt16-1-w.Random.IntN(8)))
		value = append(binary.BigEndian.AppendUint32(value, 60_000), byte(completeAbort))
		value = binary.BigEndian.AppendUint32(value, 0) // no partitions
		value = binary.BigEndian.AppendUint64(value, uint64(w.brokers[0].clock().UnixMilli()))
		value = binary.BigEndian.AppendUint64(value, math.MaxUint64)
		b := &batch{base: p.log.end, records: []record{{key, value}}}
		b.Producer, b.Epoch, b.Sequence, b.Count = wire.NoProducer, -1, -1, 1
		p.log.batches, p.log.end = append(p.log.batches, b), b.next()
		p.committed = p.log.end
	}
}

// firstProducer is above all producer ids that the log has at the start. The controller allocates only ids above firstProducer.
const firstProducer wire.ProducerID = 1000
