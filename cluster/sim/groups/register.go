package groups

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// notCommitted is the log position of a commit that is not in the log.
const notCommitted = -1

// commit is one offset in a commit request of a client. The metadata of the offset is the id of the commit.
type commit struct {
	id            string
	partition     namedPartition
	topic         wire.TopicID // topic that the client consumed
	offset        wire.Offset
	position      int64        // log position of its record, or of the last one if the request was repeated
	acceptedTopic wire.TopicID // id that the topic had when the coordinator accepted the record at this position
}

// accepted is a commit that a coordinator has accepted. A repeated commit is accepted again, possibly for a new
// topic with the same name.
type accepted struct {
	*commit
	topic      wire.TopicID // id that the topic had when the coordinator accepted the commit
	acceptedAt time.Duration
}

// newCommit returns the commit of an offset with unique metadata.
func (w *World) newCommit(p namedPartition, topic wire.TopicID, offset wire.Offset) wire.OffsetCommit {
	c := &commit{id: fmt.Sprintf("commit %d", len(w.commits)), partition: p, topic: topic, offset: offset, position: notCommitted}
	w.commits[c.id] = c
	return wire.OffsetCommit{
		Topic: p.topic, Partition: p.partition, Offset: offset, LeaderEpoch: wire.NoEpoch, Metadata: c.id,
	}
}

// register has the state of the committed offset of one partition in a group.
type register struct {
	namedPartition
	acknowledged knownOffset // newest commit that a client knows to be committed
	removed      int64       // position of the last tombstone
	inLog        *accepted   // committed value, or nil
	latest       *accepted   // value that the present coordinator has accepted or loaded
	pending      []*accepted // accepted by the coordinator, not committed yet
}

// takePending returns the entry of r.pending whose record is now committed in the log. It removes this entry and all
// earlier ones from r.pending.
func (r *register) takePending(c *commit) *accepted {
	i := slices.IndexFunc(r.pending, func(a *accepted) bool { return a.commit == c })
	if i < 0 {
		return &accepted{commit: c}
	}
	a := r.pending[i]
	r.pending = r.pending[i+1:]
	return a
}

// knownOffset has the log position and the topic of an acknowledged commit.
type knownOffset struct {
	position int64
	topic    wire.TopicID
}

func (t *truth) register(p namedPartition) *register {
	for _, r := range t.registers {
		if r.namedPartition == p {
			return r
		}
	}
	r := &register{namedPartition: p, acknowledged: knownOffset{position: notCommitted}, removed: notCommitted}
	t.registers = append(t.registers, r)
	return r
}

// onCommitted handles a record that the log has committed.
func (w *World) onCommitted(r *logged) {
	w.stats.Committed++
	id, p, isOffset := readOffsetKey(r.record.Key)
	if !isOffset {
		return
	}
	if r.record.Value == nil {
		w.stats.Tombstones++
		w.truth(id).register(p).removed = r.offset
		w.truth(id).register(p).inLog = nil
		return
	}
	offset, metadata := readOffsetValue(r.record.Value)
	c := w.commits[metadata]
	if c == nil || c.offset != offset || c.partition != p {
		w.Violate("%s: log has offset %d with metadata %q for %v, which no client committed", id, offset, metadata, p)
		return
	}
	register := w.truth(id).register(p)
	register.inLog = register.takePending(c)
	c.position, c.acceptedTopic = r.offset, register.inLog.topic
}

// readOffsetKey decodes the key of an offset commit. This is a second implementation of the record formats, to test the
// implementation in package group.
func readOffsetKey(key []byte) (wire.GroupID, namedPartition, bool) {
	r := &reader{b: key}
	version := r.uint16()
	id, p := wire.GroupID(r.string()), namedPartition{r.string(), r.int32()}
	return id, p, version <= 1 && !r.bad
}

func readOffsetValue(value []byte) (offset wire.Offset, metadata string) {
	r := &reader{b: value}
	version := r.uint16()
	offset = wire.Offset(r.int64())
	if version >= 3 {
		r.int32() // leader epoch
	}
	if version < 4 {
		return offset, r.string()
	}
	length, n := binary.Uvarint(r.b)
	r.take(n)
	return offset, string(r.take(int(length) - 1))
}

// acknowledgedOffsets returns the offsets that were acknowledged before a fetch. The reply to the fetch must not have older
// offsets.
func (t *truth) acknowledgedOffsets(q wire.GroupRequest) map[namedPartition]knownOffset {
	if _, fetches := q.(*wire.FetchOffsets); !fetches {
		return nil
	}
	floor := make(map[namedPartition]knownOffset, len(t.registers))
	for _, r := range t.registers {
		floor[r.namedPartition] = r.acknowledged
	}
	return floor
}

// checkCommitReply checks that acknowledged commits are in the log.
func (t *truth) checkCommitReply(q *wire.CommitOffsets, reply *wire.CommittedOffsets) {
	if reply.Err == nil && len(reply.Errs) != len(q.Offsets) {
		t.violate("reply to a commit of %d offsets has %d results", len(q.Offsets), len(reply.Errs))
		return
	}
	for i, err := range reply.Errs {
		if err != nil || reply.Err != nil {
			continue
		}
		c := t.w.commits[q.Offsets[i].Metadata]
		if c.position == notCommitted {
			t.violate("%s of %v was acknowledged but is not committed", c.id, c.partition)
			return
		}
		t.w.stats.Acknowledged++
		if r := t.register(c.partition); c.position > r.acknowledged.position {
			r.acknowledged = knownOffset{c.position, c.acceptedTopic}
		}
	}
}

// checkFetchReply checks that fetched offsets are not older than those acknowledged before the fetch was sent.
func (t *truth) checkFetchReply(by *coordinator, asked *call, reply *wire.FetchedOffsets) {
	w := t.w
	if reply.Err != nil {
		return
	}
	for _, f := range reply.Offsets {
		p := namedPartition{f.Topic, f.Partition}
		if f.Err != nil {
			continue
		}
		if f.Offset == wire.NoOffset {
			t.checkNoOffset(by, asked, p)
			continue
		}
		w.stats.Fetched++
		c, least := w.commits[f.Metadata], t.minPosition(by, asked, p)
		switch {
		case c == nil || c.partition != p || c.offset != f.Offset:
			t.violate("%v: fetched offset %d with metadata %q, which no client committed", p, f.Offset, f.Metadata)
		case c.position == notCommitted:
			t.violate("%v: fetched %s, which is not committed", p, c.id)
		case c.position < least:
			t.violate("%v: fetched %s at log position %d, but a commit at log position %d was acknowledged before", p, c.id, c.position, least)
		}
	}
	if !asked.request.(*wire.FetchOffsets).All {
		return
	}
	for _, r := range t.registers {
		if !slices.ContainsFunc(reply.Offsets, func(f wire.FetchedOffset) bool { return namedPartition{f.Topic, f.Partition} == r.namedPartition }) {
			t.checkNoOffset(by, asked, r.namedPartition)
		}
	}
}

// checkNoOffset checks that a partition really has no committed offset, as the reply says.
func (t *truth) checkNoOffset(by *coordinator, asked *call, p namedPartition) {
	if least := t.minPosition(by, asked, p); least != notCommitted && t.register(p).removed < least {
		t.violate("%v: fetch returned no offset, but a commit at log position %d was acknowledged before", p, least)
	}
}

// minPosition returns the log position of the oldest commit that a fetch may return for a partition. It returns
// notCommitted if the fetch may return any commit. This is so in two cases: no commit for the present topic was
// acknowledged, or another broker leads the offsets log by now. The former leader may return old commits, but clients
// cannot commit anything through it.
func (t *truth) minPosition(by *coordinator, asked *call, p namedPartition) int64 {
	floor, ok := asked.acknowledged[p]
	topic, _ := by.shard.broker.image.Topic(p.topic)
	if !ok || topic.ID != floor.topic || by.shard.epoch != t.w.log.epoch {
		return notCommitted
	}
	return floor.position
}

// checkRecords checks that each deletion of an offset has a reason: the topic is gone, a request deletes the offset,
// or the offset has expired and no member subscribes to the topic.
func (t *truth) checkRecords(by *coordinator, records []group.Record) {
	w := t.w
	if by.shard.epoch != w.log.epoch {
		return // another broker leads by now, so these records are never committed
	}
	for _, r := range records {
		_, p, isOffset := readOffsetKey(r.Key)
		if !isOffset {
			continue
		}
		register := t.register(p)
		topic, _ := by.shard.broker.image.Topic(p.topic)
		if r.Value != nil {
			_, metadata := readOffsetValue(r.Value)
			register.latest = &accepted{commit: w.commits[metadata], topic: topic.ID, acceptedAt: w.Now()}
			register.pending = append(register.pending, register.latest)
			continue
		}
		was := register.latest
		register.latest = nil
		switch {
		case was == nil:
			t.violate("%v: the rules delete an offset that does not exist", p)
		case p.partition >= topic.Partitions || topic.ID != was.topic:
		case t.isDeleting(p):
			if member := t.activeMember(); member != nil {
				t.violate("%v: the offset is deleted although %s is a member", p, member.id)
			}
		case w.Now()-was.acceptedAt < w.profile.Retention-timerTolerance && !w.profile.Skew:
			t.violate("%v: the offset is deleted %v after its commit, before the retention time of %v", p, w.Now()-was.acceptedAt, w.profile.Retention)
		default:
			w.stats.Expired++
			if member := t.activeSubscriber(p.topic); member != nil {
				t.violate("%v: the offset expires although %s subscribes to the topic", p, member.id)
			}
			state := by.group.Listed().State
			empty := state == wire.GroupEmpty || state == wire.GroupDead
			early := w.Now()-t.emptySince < w.profile.Retention-timerTolerance
			if empty && early && !w.profile.Skew {
				t.violate("%v: the offset expires %v after the last member left, before the retention time of %v", p, w.Now()-t.emptySince, w.profile.Retention)
			}
		}
	}
}

// isDeleting reports whether the present request deletes an offset.
func (t *truth) isDeleting(p namedPartition) bool {
	switch q := t.deleting.(type) {
	case *wire.DeleteGroup:
		return true
	case *wire.DeleteOffsets:
		return slices.ContainsFunc(q.Topics, func(n wire.NamedPartitions) bool {
			return n.Topic == p.topic && slices.Contains(n.Partitions, p.partition)
		})
	default:
		return false
	}
}

// checkReplay checks that a group has all acknowledged offsets. It also checks that a replay of the log gives the same
// state as the coordinator has.
func (t *truth) checkReplay(c *coordinator) {
	w := t.w
	if c.ended || c.shard.loading || !c.idle() || c.gone || c.shard.epoch != w.log.epoch {
		return
	}
	if s := c.group.Listed().State; s == wire.GroupPreparingRebalance || s == wire.GroupCompletingRebalance {
		return // the log has no assignments of this generation yet
	}
	w.stats.ReplayChecks++
	again := group.New(t.id, w.config)
	for _, r := range w.log.records {
		if id, _ := group.GroupOf(r.record.Key); id == t.id {
			if err := again.Replay(r.record); err != nil {
				t.violate("replay of the record at offset %d: %v", r.offset, err)
			}
		}
	}
	now := c.shard.broker.clock()
	everything := &wire.FetchOffsets{Group: t.id, All: true, MemberEpoch: wire.UnknownMemberEpoch}
	fetched := c.group.Handle(everything, peekCall, c.shard.broker.image, now).Answers[0].Reply.(*wire.FetchedOffsets)
	t.checkFetchReply(c, &call{request: everything, acknowledged: t.acknowledgedOffsets(everything)}, fetched)
	if e := again.Loaded(c.shard.broker.image, now); len(e.Records) > 0 {
		return // Group.Loaded has changed the replayed group, so the two can differ until the coordinator makes the same change
	}
	for _, q := range []wire.GroupRequest{
		&wire.DescribeGroup{Group: t.id}, &wire.GroupHistory{Group: t.id}, everything,
	} {
		is, would := c.peek(c.group, q), c.peek(again, q)
		if is != would {
			t.violate("the coordinator has\n%s\nbut the replayed log gives\n%s", is, would)
		}
	}
}

// peekCall is the call id of requests that the checks pass to group.Group. The checks read the answer from the returned effects.
const peekCall = 1 << 62

// peek passes a read-only request to a group.Group and returns the formatted reply.
func (c *coordinator) peek(rules *group.Group, q wire.GroupRequest) string {
	e := rules.Handle(q, peekCall, c.shard.broker.image, c.shard.broker.clock())
	if len(e.Answers) != 1 || len(e.Records) != 0 {
		c.world().Violate("%s: %T leads to %d answers and %d records, want 1 answer and no records", c.id, q, len(e.Answers), len(e.Records))
		return ""
	}
	switch reply := e.Answers[0].Reply.(type) {
	case *wire.FetchedOffsets:
		sorted := slices.Clone(reply.Offsets)
		slices.SortFunc(sorted, func(a, b wire.FetchedOffset) int {
			return namedPartition{a.Topic, a.Partition}.compare(namedPartition{b.Topic, b.Partition})
		})
		for i := range sorted {
			sorted[i].Pace = wire.CommitPace{} // depends on earlier commits, which compaction may have removed from the log
		}
		return fmt.Sprintf("%+v", sorted)
	default:
		return show(reply)
	}
}
