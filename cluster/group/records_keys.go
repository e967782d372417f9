package group

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// recordKind is the kind of a record in the offsets topic. Kafka stores it as the version at the start of the key.
type recordKind int16

// The kinds of records. Key version 0 is an older form of offsetRecord.
const (
	offsetRecord            recordKind = 1  // group, topic, partition: committed offset
	classicRecord           recordKind = 2  // group: generation of a classic group
	consumerEpochRecord     recordKind = 3  // group: epoch of a consumer group
	consumerTopicsRecord    recordKind = 4  // group: subscribed topics; written only by Kafka before 4.1
	consumerMemberRecord    recordKind = 5  // group, member: metadata of the member
	targetEpochRecord       recordKind = 6  // group: epoch for which the target assignments were computed
	targetAssignmentRecord  recordKind = 7  // group, member: target assignment
	currentAssignmentRecord recordKind = 8  // group, member: current assignment
	patternRecord           recordKind = 16 // group, pattern: matching topics

	shareMemberRecord      recordKind = 10 // group, member: metadata of the member
	shareEpochRecord       recordKind = 11 // group: epoch of a share group
	shareTargetEpochRecord recordKind = 12 // group: epoch for which the target assignments were computed
	shareTargetRecord      recordKind = 13 // group, member: target assignment
	shareCurrentRecord     recordKind = 14 // group, member: current assignment
	shareStatesRecord      recordKind = 15 // group: partitions with a state in __share_group_state

	streamsEpochRecord       recordKind = 17 // group: epoch of a Streams group
	streamsMemberRecord      recordKind = 19 // group, member: metadata of the member
	streamsTargetEpochRecord recordKind = 20 // group: epoch for which the target tasks were computed
	streamsTargetRecord      recordKind = 21 // group, member: target tasks
	streamsCurrentRecord     recordKind = 22 // group, member: current tasks
	topologyRecord           recordKind = 23 // group: topology of the application

	// historyRecord is Troupe's own kind. Its key has the group and the number of a slot, and its value is a past
	// rebalance. A group has a fixed number of slots, which it overwrites in turn. Kafka's tools skip unknown kinds.
	historyRecord recordKind = 29696
)

// recordKey is a decoded key. Depending on the kind, recordKey.name is a topic, a member or a pattern, and recordKey.number
// is a partition or a history slot. The slices alias the encoded key.
type recordKey struct {
	kind   recordKind
	group  []byte
	name   []byte
	number int32
}

// named reports whether keys of this kind have a name after the group.
func (k recordKind) named() bool {
	switch k {
	case offsetRecord, consumerMemberRecord, targetAssignmentRecord, currentAssignmentRecord, patternRecord,
		streamsMemberRecord, streamsTargetRecord, streamsCurrentRecord, shareMemberRecord, shareTargetRecord, shareCurrentRecord:
		return true
	default:
		return false
	}
}

// numbered reports whether keys of this kind end with a number.
func (k recordKind) numbered() bool { return k == offsetRecord || k == historyRecord }

// known reports whether this broker can read records of this kind.
func (k recordKind) known() bool {
	switch k {
	case offsetRecord, classicRecord, consumerEpochRecord, consumerTopicsRecord, consumerMemberRecord,
		targetEpochRecord, targetAssignmentRecord, currentAssignmentRecord, patternRecord, historyRecord:
		return true
	default:
		return k.ofStreams() || k.ofShares()
	}
}

// isGroupEpoch reports whether records of this kind have the epoch of a group. Their tombstones remove the group.
func (k recordKind) isGroupEpoch() bool {
	return k == consumerEpochRecord || k == streamsEpochRecord || k == shareEpochRecord
}

// ofStreams reports whether records of this kind belong to Streams groups.
func (k recordKind) ofStreams() bool {
	switch k {
	case streamsEpochRecord, streamsMemberRecord, streamsTargetEpochRecord, streamsTargetRecord, streamsCurrentRecord, topologyRecord:
		return true
	default:
		return false
	}
}

// ofShares reports whether records of this kind belong to share groups.
func (k recordKind) ofShares() bool { return k >= shareMemberRecord && k <= shareStatesRecord }

// readKey decodes a key. Some kinds of records are written only by newer versions of Troupe or Kafka. For these kinds, the
// second result is false, and there is no error.
func readKey(b []byte) (key recordKey, known bool, err error) {
	r := newReader(b, false)
	key.kind = recordKind(r.Int16())
	if r.Err != nil {
		return key, false, r.Err
	}
	if key.kind == 0 {
		key.kind = offsetRecord
	}
	if !key.kind.known() {
		return key, false, nil
	}
	key.group = r.Name()
	if key.kind.named() {
		key.name = r.Name()
	}
	if key.kind.numbered() {
		key.number = r.Int32()
	}
	if r.Err == nil && len(r.Rest) > 0 {
		r.Fail("%d bytes after the key", len(r.Rest))
	}
	if r.Err != nil {
		return key, false, fmt.Errorf("key of kind %d: %w", key.kind, r.Err)
	}
	return key, true, nil
}

// encodeKey encodes the key of a record.
func encodeKey(kind recordKind, group wire.GroupID, name string, number int32) []byte {
	w := newWriter(make([]byte, 0, 2+2+len(group)+2+len(name)+4), false)
	w.Int16(int16(kind))
	w.Text(string(group))
	if kind.named() {
		w.Text(name)
	}
	if kind.numbered() {
		w.Int32(number)
	}
	return w.Written
}

// record returns a record of a group. The record has the value that w has encoded.
func (w *writer) record(kind recordKind, group wire.GroupID, name string) Record {
	return Record{Key: encodeKey(kind, group, name, 0), Value: w.Written}
}

// tombstone returns a record that deletes the record with the same key.
func tombstone(kind recordKind, group wire.GroupID, name string, number int32) Record {
	return Record{Key: encodeKey(kind, group, name, number)}
}

// GroupOf returns the group of a record from its key. It returns false for malformed keys and for kinds that this
// broker cannot read. The coordinator skips these records when it loads a partition.
func GroupOf(key []byte) (wire.GroupID, bool) { //nolint:revive // revive suggests group.Of, which does not say what is returned
	k, known, err := readKey(key)
	if err != nil || !known {
		return "", false
	}
	return wire.GroupID(k.group), true
}

// IsOffset reports whether a key belongs to a committed offset.
func IsOffset(key []byte) bool {
	k, known, err := readKey(key)
	return err == nil && known && k.kind == offsetRecord
}
