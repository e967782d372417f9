package client

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Offset is the position of a record in its partition.
type Offset = wire.Offset

// Record is a record to produce, or a consumed one.
type Record struct {
	Topic string
	// Partition is the partition of a consumed record, or of a record that a producer's callback gets. In a record to produce,
	// the partitioner Explicit uses this field, and ByKey and RoundRobin ignore it.
	Partition int32
	// Offset is set in consumed and acknowledged records; -1 if it is not known.
	Offset Offset
	// Timestamp has millisecond precision. If it is zero, Produce sets the current time.
	Timestamp time.Time
	Key       []byte // nil means no key, which differs from an empty key
	Value     []byte // nil means no value, which deletes the key in a compacted topic
	Headers   []Header
}

// Header is a name and a value attached to a record. Several headers may have the same name.
type Header struct {
	Key   string
	Value []byte
}

// bytes estimates the memory that a record needs until it is acknowledged: its encoded bytes in the batch, and the Record for
// the callback.
func (r *Record) bytes() int {
	n := recordOverheadBytes + len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += headerOverheadBytes + len(r.Headers[i].Key) + len(r.Headers[i].Value)
	}
	return n
}

const (
	recordOverheadBytes = 24 + 160 // 24 for the encoding in the batch, and 160 for a struct of the type pending
	headerOverheadBytes = 6
)
