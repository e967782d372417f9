package group

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// commit handles OffsetCommit.
func (g *Group) commit(t *turn, q *wire.CommitOffsets, call Call) {
	reply := &wire.CommittedOffsets{Errs: make([]error, len(q.Offsets))}
	if reply.Err = g.validateCommit(t, q); reply.Err != nil {
		for i := range reply.Errs {
			reply.Errs[i] = reply.Err
		}
		t.answer(call, reply)
		return
	}
	if q.Transaction != nil {
		g.offsets.numbered++
		t.pending = &PendingCommit{Of: *q.Transaction, number: g.offsets.numbered, reply: reply}
	}
	for i, o := range q.Offsets {
		reply.Errs[i] = g.commitOffset(t, q, o)
	}
	t.answer(call, reply)
}

// validateCommit checks whether the group accepts commits from the sender of a request.
func (g *Group) validateCommit(t *turn, q *wire.CommitOffsets) error {
	if q.Transaction != nil {
		return g.validateTransactionalCommit(t, q)
	}
	return g.validateMemberCommit(t, q)
}

// validateMemberCommit accepts a commit from a member of the present generation or epoch, or from an earlier epoch under the
// rule of checkEarlierEpoch. In a group without members, it also accepts a commit without a generation.
func (g *Group) validateMemberCommit(t *turn, q *wire.CommitOffsets) error {
	switch {
	case g.classic != nil:
		return g.classic.validateCommit(t, q)
	case g.consumer != nil:
		return g.consumer.validateCommit(t, q)
	case g.streams != nil:
		return g.streams.validateCommit(t, q)
	case g.shares != nil:
		return errShareGroup(g.id)
	case q.Generation >= 0:
		// Kafka: from version 9 of OffsetCommit on, returns GROUP_ID_NOT_FOUND, which clients treat as fatal. Troupe returns
		// ILLEGAL_GENERATION in every version.
		return wire.Errorf(wire.IllegalGeneration, "group %q has no members", g.id)
	default:
		return nil
	}
}

func (c *classicGroup) validateCommit(t *turn, q *wire.CommitOffsets) error {
	if q.Generation < 0 && c.state == wire.GroupEmpty {
		return nil
	}
	if q.Generation < 0 && q.Member == "" && q.Instance == "" {
		return wire.Errorf(wire.UnknownMemberID, "group %q has members, and only they may commit", c.group.id)
	}
	m, err := c.findMember(q.Member, q.Instance, q.Generation)
	switch {
	case err != nil:
		return err
	case c.state == wire.GroupCompletingRebalance || !m.synced:
		// The member knows its generation, but not its assignment yet: another member may own its previous partitions.
		// Kafka: accepts the commit once the leader has synced, and relies on clients not to send such a commit.
		// Troupe refuses the commit until this member has synced, too.
		return wire.Errorf(wire.RebalanceInProgress, "the member has no assignment in generation %d yet: retry after SyncGroup", c.generation)
	}
	if q.Transaction == nil { // a producer sends the commits in transactions, so only other commits show that the consumer still runs
		c.renewSession(t, m)
	}
	return nil
}

// commitOffset commits one offset of a request.
func (g *Group) commitOffset(t *turn, q *wire.CommitOffsets, o wire.OffsetCommit) error {
	present, err := findPartition(t.view, o)
	if err != nil {
		return err
	}
	if g.consumer != nil && g.consumer.mustRejoinToCommit(q.Member, wire.TopicPartition{Topic: present.ID, Partition: o.Partition}) {
		return abortableIn(t, wire.Errorf(wire.RebalanceInProgress, "the member does not own partition %d of topic %q: join again", o.Partition, present.Name))
	}
	v := offsetValue{
		offset:      int64(o.Offset),
		leaderEpoch: int32(max(o.LeaderEpoch, wire.NoEpoch)),
		metadata:    []byte(o.Metadata),
		committedAt: t.now.UnixMilli(),
		expiresAt:   -1,
		topic:       present.ID,
	}
	if o.ExpiresAfter > 0 { // a record with an expiry time has no leader epoch
		v.expiresAt = t.now.Add(o.ExpiresAfter).UnixMilli()
		v.leaderEpoch = int32(wire.NoEpoch)
	}
	return g.storeOffset(t, present, o.Partition, v)
}

// storeOffset emits the record of an offset, and applies it.
func (g *Group) storeOffset(t *turn, present wire.Topic, partition int32, v offsetValue) error {
	if err := g.checkMetadata(len(v.metadata)); err != nil {
		return err
	}
	r := newOffsetRecord(g.id, present.Name, partition, v)
	if t.size+len(r.Key)+len(r.Value) > maxTurnBytes {
		return wire.Errorf(wire.InvalidCommitOffsetSize, "the commit exceeds %d bytes: commit fewer offsets at once", maxTurnBytes)
	}
	topic := g.offsets.topic(present.Name)
	if !topic.id.IsZero() && topic.id != present.ID { // the stored offsets belong to a deleted topic with the same name
		if !g.offsets.deleteTopic(t, g.id, topic) {
			return wire.Errorf(wire.CoordinatorNotAvailable, "offsets of a deleted topic %q are still being deleted: retry", present.Name)
		}
		topic = g.offsets.topic(present.Name)
	}
	var committed committedOffset
	if t.pending != nil {
		t.emitPending(r, namedPartition{topic.name, partition})
		committed = g.offsets.addPending(topic, partition, v, t.pending.Of.Identity.Producer, t.pending.number)
	} else {
		t.emit(r)
		committed = g.offsets.put(topic, partition, v)
	}
	topic.checkDeleted(t.view)
	g.offsets.nextExpiry = earlier(g.offsets.nextExpiry, time.UnixMilli(g.expiryOf(committed)))
	return nil
}

// checkMetadata refuses the metadata of an offset if it is too large.
func (g *Group) checkMetadata(bytes int) error {
	if limit := min(g.config.MaxOffsetMetadataBytes, maxStringBytes); bytes > limit {
		return wire.Errorf(wire.OffsetMetadataTooLarge, "the metadata has %d bytes, at most %d are allowed", bytes, limit)
	}
	return nil
}

// findPartition checks that the partition of a commit exists, and returns its topic.
func findPartition(view wire.View, o wire.OffsetCommit) (wire.Topic, error) {
	name, err := resolveTopicName(view, o.Topic, o.TopicID)
	if err != nil {
		return wire.Topic{}, err
	}
	topic, there := view.Topic(name)
	switch {
	case !there || o.Partition < 0 || o.Partition >= topic.Partitions:
		return topic, wire.Errorf(wire.UnknownTopicOrPartition, "topic %q has no partition %d", name, o.Partition)
	case !o.TopicID.IsZero() && o.TopicID != topic.ID:
		return topic, wire.Errorf(wire.UnknownTopicID, "topic %q now has another id", name)
	}
	return topic, nil
}

// validateCommit accepts a commit at the present epoch of the member: no other member has owned its partitions since this
// epoch began. For other epochs, checkEarlierEpoch decides. In a group without members, validateCommit accepts commits
// without a generation.
func (c *consumerGroup) validateCommit(t *turn, q *wire.CommitOffsets) error {
	m := c.byID[q.Member]
	switch {
	case c.empty() && q.Generation < 0:
		return nil
	case m == nil:
		return wire.Errorf(wire.UnknownMemberID, "the group has no member %q", q.Member)
	case m.metadata.classic == nil && !q.Modern && q.Transaction == nil: // older versions of OffsetCommit cannot return STALE_MEMBER_EPOCH
		return wire.Errorf(wire.UnsupportedVersion, "a member with the consumer protocol must use OffsetCommit version 9 or later")
	case m.epoch == int32(q.Generation) && m.epoch >= 0: // not -2, the epoch of a static member that has stopped temporarily
		return nil
	}
	err := checkEarlierEpoch(t.view, q, m.epoch, func(topic wire.Topic, partition int32) (int32, bool) {
		since, owns := m.since[wire.TopicPartition{Topic: topic.ID, Partition: partition}]
		return since, owns
	})
	if err != nil && m.metadata.classic != nil {
		return wire.Errorf(wire.IllegalGeneration, "%s", wire.Sentence(err))
	}
	return err
}

// checkEarlierEpoch checks a commit whose epoch is not the present epoch of its member (KIP-1251). Clients send commits and
// heartbeats from different threads, and a transaction can last for several rebalances. So an earlier epoch is valid if the
// member has owned every partition of the commit without a break since that epoch. Otherwise the whole commit is refused.
//
// ownedSince returns the epoch in which the member last received a partition, or false if the member does not own it.
func checkEarlierEpoch(view wire.View, q *wire.CommitOffsets, present int32, ownedSince func(wire.Topic, int32) (int32, bool)) error {
	epoch := int32(q.Generation)
	if epoch < 0 || epoch > present {
		return wire.Errorf(wire.StaleMemberEpoch, "the member is at epoch %d, not %d", present, epoch)
	}
	for _, o := range q.Offsets {
		topic, err := findPartition(view, o)
		if err != nil {
			continue // commitOffset refuses this offset alone
		}
		if since, owns := ownedSince(topic, o.Partition); !owns || epoch < since {
			return wire.Errorf(wire.StaleMemberEpoch, "the member is at epoch %d, and has not owned partition %d of topic %q since epoch %d",
				present, o.Partition, topic.Name, epoch)
		}
	}
	return nil
}
