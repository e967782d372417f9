package txn

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/cluster/fields"
	"github.com/troupe-mq/troupe/wire"
)

// Records of __transaction_state are in Kafka's format:
//
//	key:   version int16 = 0, transactional id string
//	value: version int16 = 0 or 1, producer id int64, epoch int16, timeout int32, state int8,
//	       partitions: nullable array of (topic string, array of int32), updated int64, started int64
//	tags:  0 previous producer id int64, 1 next producer id int64, 2 transaction version int16
//
// In version 1 of the value, the lengths of arrays and strings are varints, and each struct ends with its tagged fields.
// Troupe writes version 1. Tag 3, the next epoch, belongs to two-phase commit, which Troupe does not have.

// errMalformed is wrapped by all errors about malformed records of the transactions topic.
var errMalformed = errors.New("malformed record of a transaction")

// errVersion is returned for records of a later version. A broker skips them.
var errVersion = errors.New("unknown version of a transaction's record")

const valueVersion = 1

// The tagged fields of a value.
const (
	previousTag = iota
	nextTag
	versionTag
)

// value is the persisted state of a transactional id.
type value struct {
	// identity has the producer id and the epoch that the producer must use.
	// In the states PrepareCommit and PrepareAbort, the markers have this identity.
	identity wire.ProducerIdentity
	// previous is the producer id of the producer's previous identity. With that identity, the producer may repeat its
	// last request. The field is NoProducer if the producer had no other identity, for example because it has just started.
	previous wire.ProducerID
	// next is the producer id after this transaction, or NoProducer if the producer keeps its id.
	next       wire.ProducerID
	timeout    int32 // milliseconds
	state      state
	partitions []wire.TopicNamePartition // sorted
	updated    int64                     // milliseconds since 1970
	started    int64                     // milliseconds since 1970; -1 if no transaction has begun
	version    wire.TransactionVersion
}

func encodeKey(id wire.TransactionalID) []byte {
	b := make([]byte, 0, 4+len(id))
	b = binary.BigEndian.AppendUint16(b, 0)
	b = binary.BigEndian.AppendUint16(b, uint16(len(id)))
	return append(b, id...)
}

// decodeKey returns the transactional id in the key of a record.
func decodeKey(key []byte) (wire.TransactionalID, error) {
	switch {
	case len(key) < 2:
		return "", fmt.Errorf("%w: the key has %d bytes", errMalformed, len(key))
	case binary.BigEndian.Uint16(key) != 0:
		return "", errVersion
	case len(key) < 4 || int(binary.BigEndian.Uint16(key[2:])) != len(key)-4:
		return "", fmt.Errorf("%w: the length of the id does not match the key", errMalformed)
	}
	return wire.TransactionalID(key[4:]), nil
}

func (v *value) encode() []byte {
	w := fields.Writer{Written: make([]byte, 0, 96+8*len(v.partitions)), Flexible: true}
	w.Int16(valueVersion)
	w.Int64(int64(v.identity.Producer))
	w.Int16(int16(v.identity.Epoch))
	w.Int32(v.timeout)
	w.Int8(int8(v.state))
	v.writePartitions(&w)
	w.Int64(v.updated)
	w.Int64(v.started)
	var version []byte
	if v.version != 0 {
		version = binary.BigEndian.AppendUint16(nil, uint16(v.version))
	}
	w.Tags(producerTag(v.previous), producerTag(v.next), version)
	return w.Written
}

func (v *value) writePartitions(w *fields.Writer) {
	if v.state == empty {
		w.Array(-1)
		return
	}
	topics := 0
	for i := range v.partitions {
		if i == 0 || v.partitions[i].Topic != v.partitions[i-1].Topic {
			topics++
		}
	}
	w.Array(topics)
	for rest := v.partitions; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Topic == rest[0].Topic {
			n++
		}
		w.Text(rest[0].Topic)
		w.Array(n)
		for _, p := range rest[:n] {
			w.Int32(p.Partition)
		}
		w.NoTags()
		rest = rest[n:]
	}
}

// producerTag returns the tagged field with a producer id, or nil for no field.
func producerTag(id wire.ProducerID) []byte {
	if id == wire.NoProducer {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, uint64(id))
}

// decodeValue decodes a value of either version.
func decodeValue(b []byte) (value, error) {
	r := fields.Reader{Rest: b, Malformed: errMalformed}
	version := r.Int16()
	if r.Err == nil && uint16(version) > valueVersion {
		return value{}, errVersion
	}
	r.Flexible = version >= 1
	v := value{previous: wire.NoProducer, next: wire.NoProducer}
	v.identity = wire.ProducerIdentity{Producer: wire.ProducerID(r.Int64()), Epoch: wire.ProducerEpoch(r.Int16())}
	v.timeout = r.Int32()
	v.state = state(r.Int8())
	for range r.Array(1) {
		topic := string(r.Name())
		for range r.Array(4) {
			v.partitions = append(v.partitions, wire.TopicNamePartition{Topic: topic, Partition: r.Int32()})
		}
		r.Tagged(nil)
	}
	v.updated, v.started = r.Int64(), r.Int64()
	r.Tagged(func(tag int, value []byte) {
		f := fields.Reader{Rest: value, Malformed: errMalformed}
		switch tag {
		case previousTag:
			v.previous = wire.ProducerID(f.Int64())
		case nextTag:
			v.next = wire.ProducerID(f.Int64())
		case versionTag:
			v.version = wire.TransactionVersion(f.Int16())
		}
		if f.Err != nil {
			r.Err = f.Err
		}
	})
	if r.Err == nil && !v.state.valid() {
		r.Fail("unknown state %d", v.state)
	}
	sortPartitions(v.partitions)
	return v, r.Err
}
