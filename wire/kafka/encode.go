package kafka

import (
	"encoding/binary"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// encoder appends Kafka's primitive types to b. It encodes the answers to Produce and Fetch; kmsg encodes all
// others.
type encoder struct {
	b        []byte
	flexible bool
}

func (e *encoder) int16(v int16) { e.b = binary.BigEndian.AppendUint16(e.b, uint16(v)) }
func (e *encoder) int32(v int32) { e.b = binary.BigEndian.AppendUint32(e.b, uint32(v)) }
func (e *encoder) int64(v int64) { e.b = binary.BigEndian.AppendUint64(e.b, uint64(v)) }

func (e *encoder) uvarint(v int) { e.b = binary.AppendUvarint(e.b, uint64(v)) }

// arrayLength writes the length n of an array or of bytes. For null, n is -1.
func (e *encoder) arrayLength(n int) {
	if e.flexible {
		e.uvarint(n + 1)
		return
	}
	e.int32(int32(n))
}

func (e *encoder) stringLength(n int) {
	if e.flexible {
		e.uvarint(n + 1)
		return
	}
	e.int16(int16(n))
}

func (e *encoder) string(s string) {
	e.stringLength(len(s))
	e.b = append(e.b, s...)
}

// nullable writes a string, or null if it is empty.
func (e *encoder) nullable(s string) {
	if s == "" {
		e.stringLength(null)
		return
	}
	e.string(s)
}

// noTags ends a structure that has no tagged fields. In flexible versions, it writes their number, which is 0.
func (e *encoder) noTags() {
	if e.flexible {
		e.b = append(e.b, 0)
	}
}

// leaderTag writes the tagged field CurrentLeader (KIP-951).
func (e *encoder) leaderTag(tag int, leader wire.LeaderHint) {
	e.uvarint(tag)
	e.uvarint(4 + 4 + 1)
	e.int32(int32(leader.Broker))
	e.int32(int32(leader.LeaderEpoch))
	e.noTags()
}

// endpoints writes the tagged fields at the end of an answer: the addresses of the brokers that the answer names as leaders
// (KIP-951).
func (e *encoder) endpoints(brokers []wire.Broker) {
	if len(brokers) == 0 {
		e.noTags()
		return
	}
	e.uvarint(1) // one tagged field
	e.uvarint(0) // tag of NodeEndpoints
	size := uvarintBytes(len(brokers) + 1)
	for _, b := range brokers {
		size += 4 + stringBytes(b.Host) + 4 + max(stringBytes(b.Rack), 1) + 1
	}
	e.uvarint(size)
	e.arrayLength(len(brokers))
	for _, b := range brokers {
		e.int32(int32(b.ID))
		e.string(b.Host)
		e.int32(b.Port)
		e.nullable(b.Rack)
		e.noTags()
	}
}

func stringBytes(s string) int { return uvarintBytes(len(s)+1) + len(s) }

func uvarintBytes(v int) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// leaders returns the brokers with the given ids, each once. It omits brokers to which the client cannot connect.
func (c *conn) leaders(hinted []wire.BrokerID) []wire.Broker {
	brokers, _ := wire.BrokersAt(c.caller.Listener, c.server.backend.View().Brokers())
	return slices.DeleteFunc(brokers, func(b wire.Broker) bool { return b.Fenced || !slices.Contains(hinted, b.ID) })
}

// beginAnswer appends the header of an answer. The size field is 0 until endAnswer sets it.
func beginAnswer(b []byte, correlation int32, flexibleHeader bool) []byte {
	b = append(b, 0, 0, 0, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(correlation))
	if flexibleHeader {
		b = append(b, 0) // no tagged fields
	}
	return b
}

// endAnswer sets the size of the answer that begins at b[start]. fileBytes is the size of those records of the answer that are not in b,
// but are sent from files.
func endAnswer(b []byte, start, fileBytes int) {
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4+fileBytes))
}
