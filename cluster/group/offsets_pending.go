package group

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A producer can commit offsets as a part of its transaction. The log has these offsets in records of the usual format,
// in a batch with the producer's id. The offsets are pending until the marker of the transaction follows:
//
//	CommitOffsets --PendingCommit--> appended --marker--> committed, or removed if the transaction is aborted
//	                     '-- refused by the leader: removed
//
// Transactions can end in a different order than their records have in the log. The order of the records decides, not that of the
// markers: the committed offset of a partition comes from the last record for this partition. Records of open or aborted transactions
// do not count. Compaction keeps the record with the committed offset.

// pendingOffset is an offset that takes effect once the transaction of its producer is committed.
type pendingOffset struct {
	committedOffset
	producer wire.ProducerID
	number   uint64 // PendingCommit.number while the record is being appended; 0 once it is in the log
	outdated bool   // another offset, which follows this one in the log, has already taken effect
}

// PendingCommit is a commit of offsets in a transaction. The leader of the partition may refuse its records, for
// example because the transaction has timed out. The Group then continues without these records. A refusal must not affect
// other records, so the coordinator appends those of a PendingCommit as a batch of their own. Then it calls CommitAppended
// with the outcome.
type PendingCommit struct {
	Of      wire.TransactionalCommit
	Records []Record

	number     uint64
	partitions []namedPartition
	reply      *wire.CommittedOffsets
}

// Refusal returns the reply to the client after the leader has refused the Records.
func (c *PendingCommit) Refusal(err error) *wire.CommittedOffsets {
	reply := &wire.CommittedOffsets{Err: err, Errs: slices.Clone(c.reply.Errs)}
	for i := range reply.Errs {
		if reply.Errs[i] == nil {
			reply.Errs[i] = err
		}
	}
	return reply
}

// validateTransactionalCommit checks the member that a transactional commit names. Old clients name no member. If the member
// may not commit, the producer gets an error that makes it abort the transaction and continue.
//
// Kafka: accepts a commit from a member that has no assignment in its generation yet. Troupe refuses it with ILLEGAL_GENERATION.
func (g *Group) validateTransactionalCommit(t *turn, q *wire.CommitOffsets) error {
	if g.shares == nil && q.Generation < 0 && q.Member == "" && q.Instance == "" {
		return nil
	}
	err := g.validateMemberCommit(t, q)
	if q.AbortsIfStale && wire.Code(err) == wire.StaleMemberEpoch {
		return err
	}
	return abortable(err)
}

// abortable replaces an error that producers treat as fatal. The producer gets ILLEGAL_GENERATION instead, and aborts its
// transaction.
func abortable(err error) error {
	switch wire.Code(err) {
	case wire.StaleMemberEpoch, wire.RebalanceInProgress:
		return wire.Errorf(wire.IllegalGeneration, "%s", wire.Sentence(err))
	default:
		return err
	}
}

// abortableIn returns the error for one offset of a commit. If the commit belongs to a transaction, the error makes the
// producer abort the transaction and continue.
func abortableIn(t *turn, err error) error {
	if t.pending != nil {
		return abortable(err)
	}
	return err
}

// addPending adds a pending offset, whose record follows all others in the log. It removes the partition's earlier pending
// offset with the same producer and the same PendingCommit.number. During a replay, this number is always 0, so a transaction keeps
// only its last offset for each partition.
func (o *offsets) addPending(topic *topicOffsets, partition int32, v offsetValue, of wire.ProducerID, number uint64) committedOffset {
	o.removePending(topic, partition, func(p *pendingOffset) bool { return p.producer == of && p.number == number })
	c := newCommittedOffset(v)
	topic.noteID(v)
	topic.countTopicIDs(committedOffset{}, c)
	if topic.pending == nil {
		topic.pending = map[int32][]pendingOffset{}
	}
	topic.pending[partition] = append(topic.pending[partition], pendingOffset{committedOffset: c, producer: of, number: number})
	if o.transactions == nil {
		o.transactions = map[wire.ProducerID]map[namedPartition]int{}
	}
	if o.transactions[of] == nil {
		o.transactions[of] = map[namedPartition]int{}
	}
	o.transactions[of][namedPartition{topic.name, partition}]++
	return c
}

// removePending removes the pending offsets of a partition for which remove returns true.
func (o *offsets) removePending(topic *topicOffsets, partition int32, remove func(*pendingOffset) bool) {
	at, list := namedPartition{topic.name, partition}, topic.pending[partition]
	kept := list[:0]
	for i := range list {
		p := &list[i]
		if !remove(p) {
			kept = append(kept, *p)
			continue
		}
		topic.countTopicIDs(p.committedOffset, committedOffset{})
		of := o.transactions[p.producer]
		if of[at]--; of[at] == 0 {
			delete(of, at)
		}
		if len(of) == 0 {
			delete(o.transactions, p.producer)
		}
	}
	clear(list[len(kept):])
	if len(kept) > 0 {
		topic.pending[partition] = kept
	} else {
		delete(topic.pending, partition)
	}
}

// markLogged marks the pending offset of a partition as appended to the log. The offset replaces an earlier one of the same
// transaction.
func (o *offsets) markLogged(topic *topicOffsets, partition int32, number uint64) {
	list := topic.pending[partition]
	i := slices.IndexFunc(list, func(p pendingOffset) bool { return p.number == number })
	if i < 0 {
		return // the offset was deleted before its record was committed
	}
	of := list[i].producer
	o.removePending(topic, partition, func(p *pendingOffset) bool { return p.producer == of && p.number == 0 })
	for i := range topic.pending[partition] {
		if p := &topic.pending[partition][i]; p.number == number {
			p.number = 0
		}
	}
}

// replayPending replays the record of a pending offset.
func (o *offsets) replayPending(key recordKey, value []byte, of wire.ProducerID) error {
	v, err := readOffsetValue(value)
	if err != nil {
		return err
	}
	o.addPending(o.topic(string(key.name)), key.number, v, of, 0)
	return nil
}

// end ends the transaction of a producer. Offsets whose records are still being appended belong to the next transaction,
// because these records follow the marker in the log.
func (o *offsets) end(of wire.ProducerID, commit bool) {
	for at := range o.transactions[of] {
		topic := o.topics[at.topic]
		if commit {
			topic.commitPending(at.partition, of)
		}
		o.removePending(topic, at.partition, func(p *pendingOffset) bool { return p.producer == of && p.number == 0 })
		o.removeIfEmpty(topic)
	}
}

// commitPending replaces the committed offset of a partition by the pending offset of a producer, unless the present
// committed offset is later in the log.
func (topic *topicOffsets) commitPending(partition int32, of wire.ProducerID) {
	list := topic.pending[partition]
	for i := range list {
		if p := &list[i]; p.producer == of && p.number == 0 && !p.outdated {
			topic.store(partition, p.committedOffset)
			for j := range i {
				list[j].outdated = true
			}
		}
	}
}

// CommitAppended handles the outcome of a PendingCommit: err is nil if its records are committed. Otherwise the log has none
// of them.
func (g *Group) CommitAppended(c *PendingCommit, err error, now time.Time) Effects {
	t := &turn{now: now}
	for _, at := range c.partitions {
		topic := g.offsets.topics[at.topic]
		switch {
		case topic == nil: // the offsets were deleted before the outcome was known
		case err == nil:
			g.offsets.markLogged(topic, at.partition, c.number)
		default:
			g.offsets.removePending(topic, at.partition, func(p *pendingOffset) bool { return p.number == c.number })
			g.offsets.removeIfEmpty(topic)
		}
	}
	return g.transactionEffects(t)
}

// EndTransaction handles the marker that ends the transaction of a producer, once the marker is committed. The group
// may be in any state, also in a rebalance. The producer may have no pending offsets, because a transaction coordinator
// can send the same marker more than once.
func (g *Group) EndTransaction(of wire.ProducerID, commit bool, now time.Time) Effects {
	g.offsets.end(of, commit)
	return g.transactionEffects(&turn{now: now})
}

// transactionEffects returns the effects of an event that may have removed pending offsets. If a group without members
// has no offsets left, it is deleted at the next expiry check at the latest.
func (g *Group) transactionEffects(t *turn) Effects {
	if g.offsets.isEmpty() {
		g.scheduleExpiry(t)
	}
	return g.effects(t)
}

// ReplayTransactional is Replay for a record in a batch of a transaction.
func (g *Group) ReplayTransactional(of wire.ProducerID, r Record) error {
	key, known, err := readKey(r.Key)
	if err != nil || !known || string(key.group) != string(g.id) || key.kind != offsetRecord || r.Value == nil {
		return g.Replay(r)
	}
	if err := g.offsets.replayPending(key, r.Value, of); err != nil {
		return g.replayError(key, err)
	}
	return nil
}

// ReplayMarker replays the marker that ends the transaction of a producer.
func (g *Group) ReplayMarker(of wire.ProducerID, commit bool) { g.offsets.end(of, commit) }

// describePending returns the partitions with pending offsets.
func (o *offsets) describePending(view wire.View) []wire.NamedPartitions {
	var all []topicPartitions
	for _, topic := range o.topics {
		if len(topic.pending) > 0 {
			tp := topicPartitions{topic: topic.name}
			for p := range topic.pending {
				tp.partitions = append(tp.partitions, p)
			}
			all = append(all, tp)
		}
	}
	return namedInOrder(view, all)
}
