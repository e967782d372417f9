package share

import (
	"encoding/binary"
	"errors"

	"github.com/troupe-mq/troupe/cluster/fields"
	"github.com/troupe-mq/troupe/wire"
)

// Records of __share_group_state are in Kafka's format. All numbers are big endian. A key has no tagged fields:
//
//	key:      kind int16, group string, topic id, partition int32
//	snapshot: version int16 = 0, snapshot epoch int32, state epoch int32, leader epoch int32, start offset int64,
//	          created int64, written int64, batches, tags
//	update:   version int16 = 0, snapshot epoch int32, leader epoch int32, start offset int64, batches, tags
//	batches:  compact array of (first int64, last int64, state int8, deliveries int16, tags)
//	tags:     tagged fields: in snapshots and updates, field 0 is the number of complete records, int32, default -1;
//	          in snapshots, field 63 is Troupe's own: it is empty, and present if a leader has moved the start offset
//
// An update has only the batches that have changed. So a replay needs all updates since the last snapshot. Compaction would keep only the
// last update, so the topic must not be compacted. The coordinator deletes the beginning of the log instead (StateEffects.Begins).
const (
	snapshotRecord int16 = 0
	updateRecord   int16 = 1
)

// movedTag is far from the tags that Kafka is likely to add.
const movedTag = 63

// errMalformed is wrapped by all errors about malformed records.
var errMalformed = errors.New("malformed record of a share group's state")

// errUnknown is returned for records of a later version.
var errUnknown = errors.New("unknown version of a share group's state")

// Skippable reports whether an error of Replay means that a later version has written the record. Such a record is not damaged.
func Skippable(err error) bool { return errors.Is(err, errUnknown) }

func encodeKey(kind int16, key wire.ShareKey) []byte {
	w := fields.Writer{Written: make([]byte, 0, 4+len(key.Group)+len(key.Topic)+4)}
	w.Int16(kind)
	w.Text(string(key.Group))
	w.Raw(key.Topic[:])
	w.Int32(key.Partition)
	return w.Written
}

func decodeKey(b []byte) (kind int16, key wire.ShareKey, err error) {
	r := fields.Reader{Rest: b, Malformed: errMalformed}
	if kind = r.Int16(); r.Err == nil && kind != snapshotRecord && kind != updateRecord {
		return kind, key, errUnknown
	}
	key.Group = wire.GroupID(r.Take(int(uint16(r.Int16()))))
	copy(key.Topic[:], r.Take(len(key.Topic)))
	key.Partition = r.Int32()
	if len(r.Rest) > 0 {
		r.Fail("%d bytes after the key", len(r.Rest))
	}
	return kind, key, r.Err
}

func (s *state) encode(kind int16, now int64) []byte {
	w := fields.Writer{Written: make([]byte, 0, 64+20*len(s.batches)), Flexible: true}
	w.Int16(0)
	w.Int32(s.snapshot)
	if kind == snapshotRecord {
		w.Int32(s.epoch)
	}
	w.Int32(int32(s.leader))
	w.Int64(int64(s.start))
	if kind == snapshotRecord {
		w.Int64(s.created)
		w.Int64(now)
	}
	w.Array(len(s.batches))
	for _, batch := range s.batches {
		w.Int64(int64(batch.First))
		w.Int64(int64(batch.Last))
		w.Int8(int8(batch.State))
		w.Int16(batch.Deliveries)
		w.NoTags()
	}
	var tags [movedTag + 1][]byte
	if s.complete != -1 {
		tags[0] = binary.BigEndian.AppendUint32(nil, uint32(s.complete))
	}
	if s.moved {
		tags[movedTag] = []byte{}
	}
	w.Tags(tags[:]...)
	return w.Written
}

// batchBytes is the smallest size of an encoded batch.
const batchBytes = 20

func decodeValue(kind int16, b []byte) (*state, error) {
	r := fields.Reader{Rest: b, Flexible: true, Malformed: errMalformed}
	if version := r.Int16(); r.Err == nil && version != 0 {
		return nil, errUnknown
	}
	s := &state{complete: -1, snapshot: r.Int32()}
	if kind == snapshotRecord {
		s.epoch = r.Int32()
	}
	s.leader, s.start = wire.LeaderEpoch(r.Int32()), wire.Offset(r.Int64())
	if kind == snapshotRecord {
		s.created = r.Int64()
		r.Int64() // time of the write, which the coordinator does not need
	}
	count := r.Array(batchBytes)
	batches := state{start: s.start, batches: make([]wire.ShareStateBatch, 0, count)}
	for range count {
		batch := wire.ShareStateBatch{First: wire.Offset(r.Int64()), Last: wire.Offset(r.Int64())}
		batch.State, batch.Deliveries = wire.DeliveryState(r.Int8()), r.Int16()
		r.Tagged(nil)
		if r.Err == nil {
			batches.put(batch) // Kafka's batches need not be sorted
		}
	}
	s.batches = batches.batches
	r.Tagged(func(tag int, value []byte) {
		if tag == 0 && len(value) == 4 {
			s.complete = int32(binary.BigEndian.Uint32(value))
		}
		s.moved = s.moved || tag == movedTag
	})
	return s, r.Err
}
