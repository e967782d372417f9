package groups

import (
	"encoding/binary"
	"errors"

	"github.com/troupe-mq/troupe/wire"
)

// This file encodes and decodes the metadata that Kafka's consumers exchange through a classic group
// (ConsumerProtocolSubscription and ConsumerProtocolAssignment). Package group has another implementation of these formats.
// The simulation checks that implementation against the one in this file.

// subscription is the metadata of a member that joins.
type subscription struct {
	topics     []string
	owned      []namedPartition
	generation wire.GenerationID
}

// subscriptionVersion is the first version with a generation (KIP-792).
const subscriptionVersion = 2

func (s *subscription) encode() []byte {
	b := binary.BigEndian.AppendUint16(nil, subscriptionVersion)
	b = binary.BigEndian.AppendUint32(b, uint32(len(s.topics)))
	for _, t := range s.topics {
		b = appendString(b, t)
	}
	b = binary.BigEndian.AppendUint32(b, 0) // no user data
	b = appendPartitions(b, s.owned)
	return binary.BigEndian.AppendUint32(b, uint32(s.generation))
}

func encodeAssignment(partitions []namedPartition) []byte {
	b := binary.BigEndian.AppendUint16(nil, 1)
	b = appendPartitions(b, partitions)
	return binary.BigEndian.AppendUint32(b, 0) // no user data
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

// appendPartitions encodes sorted partitions, grouped by topic.
func appendPartitions(b []byte, partitions []namedPartition) []byte {
	at, topics := len(b), uint32(0)
	b = binary.BigEndian.AppendUint32(b, 0)
	for len(partitions) > 0 {
		n := 1
		for n < len(partitions) && partitions[n].topic == partitions[0].topic {
			n++
		}
		topics++
		b = appendString(b, partitions[0].topic)
		b = binary.BigEndian.AppendUint32(b, uint32(n))
		for _, p := range partitions[:n] {
			b = binary.BigEndian.AppendUint32(b, uint32(p.partition))
		}
		partitions = partitions[n:]
	}
	binary.BigEndian.PutUint32(b[at:], topics)
	return b
}

// reader decodes the values that appendString and similar functions encode.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) take(n int) []byte {
	if r.bad || n < 0 || n > len(r.b) {
		r.bad = true
		return make([]byte, 8)
	}
	taken := r.b[:n]
	r.b = r.b[n:]
	return taken
}

func (r *reader) uint16() uint16 { return binary.BigEndian.Uint16(r.take(2)) }
func (r *reader) int32() int32   { return int32(binary.BigEndian.Uint32(r.take(4))) }
func (r *reader) int64() int64   { return int64(binary.BigEndian.Uint64(r.take(8))) }
func (r *reader) string() string { return string(r.take(int(r.uint16()))) }

func (r *reader) partitions() []namedPartition {
	var partitions []namedPartition
	for n := r.int32(); n > 0 && !r.bad; n-- {
		topic := r.string()
		for k := r.int32(); k > 0 && !r.bad; k-- {
			partitions = append(partitions, namedPartition{topic, r.int32()})
		}
	}
	return partitions
}

var errMalformed = errors.New("malformed")

func decodeSubscription(b []byte) (s subscription, err error) {
	r := &reader{b: b}
	version := r.uint16()
	for n := r.int32(); n > 0 && !r.bad; n-- {
		s.topics = append(s.topics, r.string())
	}
	if n := r.int32(); n > 0 {
		r.take(int(n))
	}
	s.generation = wire.NoGeneration
	if version >= 1 {
		s.owned = r.partitions()
	}
	if version >= subscriptionVersion {
		s.generation = wire.GenerationID(r.int32())
	}
	if r.bad {
		return s, errMalformed
	}
	return s, nil
}

// decodeAssignment decodes an assignment. Empty input means no partitions.
func decodeAssignment(b []byte) ([]namedPartition, error) {
	if len(b) == 0 {
		return nil, nil
	}
	r := &reader{b: b}
	r.uint16()
	partitions := r.partitions()
	if r.bad {
		return nil, errMalformed
	}
	return partitions, nil
}
