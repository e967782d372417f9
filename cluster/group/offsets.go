package group

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// offsets has the committed offsets of a group. The groups of one coordinator may have a million offsets.
type offsets struct {
	topics map[string]*topicOffsets // by name; a topic without offsets has no entry
	named  TopicFilter              // all topics that have ever had an entry
	// For each producer with an open transaction, the field "transactions" counts the pending offsets of each partition.
	transactions map[wire.ProducerID]map[namedPartition]int
	numbered     uint64 // number of the last PendingCommit
	// nextExpiry is the time of the next check for expired offsets; zero if no check is necessary.
	nextExpiry time.Time
	// emptySince is the time at which the group lost its last member, or was loaded without members. After a classic group was
	// loaded, classicGroup.stateSince has the exact time at which it lost its last member.
	emptySince time.Time
}

// topicOffsets has the committed and the pending offsets of one topic. They belong to the topic id: a new topic with the
// same name does not inherit them.
type topicOffsets struct {
	name        string
	id          wire.TopicID // zero if unknown
	withTopicID int          // number of offsets whose records contain the topic id; if 0, the id is unknown
	existed     bool         // a metadata image has contained the topic; if a later image does not, the topic was deleted
	partitions  map[int32]committedOffset
	pending     map[int32][]pendingOffset // in the order of the log; no list is empty
}

// committedOffset is a committed offset. Rarely used fields are in extra, which saves memory.
type committedOffset struct {
	offset      int64
	committedAt int64 // when it was committed, in milliseconds
	leaderEpoch int32
	hasTopicID  bool         // the offset's record contains the topic id
	pace        pace         // how many records and commits there were in about the last minute; not in the log
	extra       *offsetExtra // nil if the offset has neither metadata nor an expiry time
}

// offsetExtra has the fields that few offsets need.
type offsetExtra struct {
	metadata  string
	expiresAt int64 // in milliseconds; -1 for the broker's retention time
}

func (c committedOffset) metadata() string {
	if c.extra == nil {
		return ""
	}
	return c.extra.metadata
}

func (c committedOffset) expiresAt() int64 {
	if c.extra == nil {
		return -1
	}
	return c.extra.expiresAt
}

// isEmpty reports whether the group has neither committed nor pending offsets.
func (o *offsets) isEmpty() bool { return len(o.topics) == 0 }

// replay replays the record of a committed offset, or its tombstone.
func (o *offsets) replay(key recordKey, value []byte) error {
	if value == nil {
		o.removeFromState(o.topics[string(key.name)], key.number)
		return nil
	}
	v, err := readOffsetValue(value)
	if err != nil {
		return err
	}
	topic := o.topics[string(key.name)] // this lookup does not allocate
	if topic == nil {
		topic = o.topic(string(key.name))
	}
	o.put(topic, key.number, v)
	return nil
}

// topic returns the offsets of a topic, and creates an empty set if necessary.
func (o *offsets) topic(name string) *topicOffsets {
	if o.topics == nil {
		o.topics = map[string]*topicOffsets{}
	}
	topic := o.topics[name]
	if topic == nil {
		topic = &topicOffsets{name: strings.Clone(name), partitions: map[int32]committedOffset{}}
		o.topics[topic.name] = topic
		o.named.Add(name)
	}
	return topic
}

// put stores the value of a record that belongs to no transaction.
func (o *offsets) put(topic *topicOffsets, partition int32, v offsetValue) committedOffset {
	for i := range topic.pending[partition] {
		topic.pending[partition][i].outdated = true
	}
	c := newCommittedOffset(v)
	topic.noteID(v)
	topic.store(partition, c)
	return c
}

func newCommittedOffset(v offsetValue) committedOffset {
	c := committedOffset{offset: v.offset, committedAt: v.committedAt, leaderEpoch: v.leaderEpoch, hasTopicID: !v.topic.IsZero()}
	if len(v.metadata) > 0 || v.expiresAt >= 0 {
		c.extra = &offsetExtra{metadata: string(v.metadata), expiresAt: v.expiresAt}
	}
	return c
}

// store replaces the committed offset of a partition.
func (topic *topicOffsets) store(partition int32, c committedOffset) {
	replaced, known := topic.partitions[partition]
	if known {
		c.pace = replaced.pace.next(&replaced, &c)
	}
	topic.partitions[partition] = c
	topic.countTopicIDs(replaced, c)
}

// noteID stores the topic id of a record, if the record has one.
func (topic *topicOffsets) noteID(v offsetValue) {
	if !v.topic.IsZero() && v.topic != topic.id {
		topic.id, topic.existed = v.topic, false
	}
}

// countTopicIDs updates the number of offsets with a topic id when one offset replaces another.
func (topic *topicOffsets) countTopicIDs(before, after committedOffset) {
	if before.hasTopicID {
		topic.withTopicID--
	}
	if after.hasTopicID {
		topic.withTopicID++
	}
	if topic.withTopicID == 0 {
		topic.id, topic.existed = wire.TopicID{}, false
	}
}

// removeFromState removes the committed and the pending offsets of a partition without emitting a tombstone.
func (o *offsets) removeFromState(topic *topicOffsets, partition int32) {
	if topic == nil {
		return
	}
	if removed, committed := topic.partitions[partition]; committed {
		delete(topic.partitions, partition)
		topic.countTopicIDs(removed, committedOffset{})
	}
	o.removePending(topic, partition, func(*pendingOffset) bool { return true })
	o.removeIfEmpty(topic)
}

func (o *offsets) removeIfEmpty(topic *topicOffsets) {
	if len(topic.partitions) == 0 && len(topic.pending) == 0 {
		delete(o.topics, topic.name)
	}
}

// deleteOffset deletes the committed and the pending offsets of a partition, also from the log.
func (o *offsets) deleteOffset(t *turn, group wire.GroupID, topic *topicOffsets, partition int32) {
	t.emit(tombstone(offsetRecord, group, topic.name, partition))
	o.removeFromState(topic, partition)
}

// deleteTopic deletes the offsets of a topic, up to the limit for one event (maxTurnRecords). It returns false if
// some are left.
func (o *offsets) deleteTopic(t *turn, group wire.GroupID, topic *topicOffsets) bool {
	for _, p := range topic.sorted() {
		if t.full() {
			return false
		}
		o.deleteOffset(t, group, topic, p)
	}
	return true
}

// sorted returns the topics sorted by name, since effects must not depend on the order of a map.
func (o *offsets) sorted() []*topicOffsets { return o.sortedFrom("") }

// sortedFrom returns the topics from a name on, sorted by name.
func (o *offsets) sortedFrom(name string) []*topicOffsets {
	topics := make([]*topicOffsets, 0, len(o.topics))
	for _, topic := range o.topics {
		if topic.name >= name {
			topics = append(topics, topic)
		}
	}
	slices.SortFunc(topics, func(a, b *topicOffsets) int { return strings.Compare(a.name, b.name) })
	return topics
}

// sorted returns the partitions with a committed or a pending offset.
func (topic *topicOffsets) sorted() []int32 {
	partitions := slices.AppendSeq(make([]int32, 0, len(topic.partitions)), maps.Keys(topic.partitions))
	for p := range topic.pending {
		if !has(topic.partitions, p) {
			partitions = append(partitions, p)
		}
	}
	slices.Sort(partitions)
	return partitions
}

// loaded finds out which topics exist in the present metadata image.
func (o *offsets) loaded(t *turn) {
	for _, topic := range o.topics {
		topic.checkDeleted(t.view)
	}
}

// checkDeleted reports whether the topic was deleted: an earlier metadata image contained it, and the present image does
// not. If no image has contained the topic yet, checkDeleted returns false, because the present image may be too old.
// The previous coordinator may have accepted the offsets with a newer image.
func (topic *topicOffsets) checkDeleted(view wire.View) (deleted bool) {
	if topic.isMissing(view) {
		return topic.existed
	}
	topic.existed = true
	return false
}

// deleteOffsetsOfDeletedTopics deletes the offsets of deleted topics.
func (g *Group) deleteOffsetsOfDeletedTopics(t *turn) {
	for _, topic := range g.offsets.sorted() {
		if !topic.checkDeleted(t.view) {
			continue
		}
		if !g.offsets.deleteTopic(t, g.id, topic) {
			return // the next change of a topic of the group, or the next expiry check, deletes the rest
		}
		g.keepUntilCheck(t)
	}
}
