package group

import (
	"github.com/troupe-mq/troupe/wire"
)

// offsetValue is the value of a committed offset. Times are in milliseconds. offsetValue.metadata aliases the encoded record.
type offsetValue struct {
	offset      int64
	leaderEpoch int32
	metadata    []byte
	committedAt int64
	expiresAt   int64 // -1 if the broker's retention time applies
	topic       wire.TopicID
}

const highestOffsetVersion int16 = 4

// newOffsetRecord encodes a committed offset. As in Kafka, the record has version 1 if the offset has an expiry time,
// otherwise version 4 if it has a topic id, and otherwise version 3. Version 1 has no leader epoch.
//
// Kafka: has no topic id in version 1. Troupe appends the id after the last field, where other readers ignore it. Without the
// id, a new topic would inherit the offsets of a deleted topic with the same name.
func newOffsetRecord(group wire.GroupID, topic string, partition int32, v offsetValue) Record {
	w := newWriter(make([]byte, 0, 48+len(v.metadata)), false)
	switch {
	case v.expiresAt >= 0:
		w.Int16(1)
		w.Int64(v.offset)
		w.BytesAsString(v.metadata)
		w.Int64(v.committedAt)
		w.Int64(v.expiresAt)
		if !v.topic.IsZero() {
			w.topicID(v.topic)
		}
	case v.topic.IsZero():
		w.Int16(3)
		w.Int64(v.offset)
		w.Int32(v.leaderEpoch)
		w.BytesAsString(v.metadata)
		w.Int64(v.committedAt)
	default:
		w.Flexible = true
		w.Int16(4)
		w.Int64(v.offset)
		w.Int32(v.leaderEpoch)
		w.BytesAsString(v.metadata)
		w.Int64(v.committedAt)
		w.Tags(v.topic[:])
	}
	return Record{Key: encodeKey(offsetRecord, group, topic, partition), Value: w.Written}
}

func readOffsetValue(b []byte) (offsetValue, error) {
	r := newReader(b, false)
	version := r.version(highestOffsetVersion)
	r.Flexible = version >= 4
	v := offsetValue{leaderEpoch: int32(wire.NoEpoch), expiresAt: -1}
	v.offset = r.Int64()
	if version >= 3 {
		v.leaderEpoch = r.Int32()
	}
	v.metadata = r.Text()
	v.committedAt = r.Int64()
	if version == 1 {
		v.expiresAt = r.Int64()
		if len(r.Rest) == len(v.topic) {
			v.topic = r.topicID()
		}
	}
	r.Tagged(func(tag int, value []byte) {
		if tag == 0 && len(value) == len(v.topic) {
			v.topic = wire.TopicID(value)
		}
	})
	return v, r.Err
}
