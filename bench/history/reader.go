package history

import (
	"strconv"
	"time"
)

// Reading describes what a client reads from a partition: one pass, from one offset on.
type Reading struct {
	Client string
	Place  Place
	From   int64  // first offset
	Final  bool   // whether the reading began after the last write; then it must have all records
	Group  string // consumer group that gave the partition to this client, or ""
}

// Reader records a Reading. Its methods must not be called at the same time.
type Reader struct {
	rec     *Recorder
	id      uint32
	first   int64 // offset of the first record in the buffer
	next    int64 // offset after the last record
	records []byte
}

// maxRecordsBytes limits the length of a line with records.
const maxRecordsBytes = 4 << 10

// NewReader adds a Reading. It returns a usable Reader even if r is nil.
func (r *Recorder) NewReader(at time.Duration, reading Reading) *Reader {
	if r == nil {
		return &Reader{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	one := &Reader{rec: r, id: r.readers, first: reading.From, next: reading.From}
	r.readers++
	r.begin(at, "reader")
	r.number("id", int64(one.id))
	r.text("client", reading.Client)
	r.text("topic", reading.Place.Topic)
	r.number("partition", int64(reading.Place.Partition))
	r.number("from", reading.From)
	if reading.Final {
		r.line = append(r.line, `,"final":true`...)
	}
	if reading.Group != "" {
		r.text("group", reading.Group)
	}
	r.end()
	return one
}

// Read adds a record. The record stays in a buffer until the next Flush, or until the buffer is full.
func (r *Reader) Read(at time.Duration, offset int64, value []byte) {
	if r.rec != nil {
		one, known := identify(value)
		r.add(at, offset, one, known)
	}
}

func (r *Reader) add(at time.Duration, offset int64, one record, known bool) {
	if offset != r.next || len(r.records) > maxRecordsBytes {
		r.Flush(at)
	}
	if len(r.records) == 0 {
		r.first = offset
	} else {
		r.records = append(r.records, ' ')
	}
	if known {
		r.records = one.append(r.records)
	} else {
		r.records = append(r.records, '?')
	}
	r.next = offset + 1
}

// Flush writes the records in the buffer to the file. Call it after each poll.
func (r *Reader) Flush(at time.Duration) {
	if r.rec == nil || len(r.records) == 0 {
		return
	}
	r.event(at, "read", func() {
		r.rec.number("offset", r.first)
		r.rec.line = append(append(append(r.rec.line, `,"records":"`...), r.records...), '"')
	})
	r.records = r.records[:0]
}

// End ends the reading. The client has got everything below the given offset. A member of a group calls End before it gives the partition back.
func (r *Reader) End(at time.Duration, end int64) {
	r.Flush(at)
	r.event(at, "end", func() { r.rec.number("offset", end) })
}

// Commit adds the attempt of a group member to commit an offset. Call it just before the request.
func (r *Reader) Commit(at time.Duration, offset int64) {
	r.Flush(at)
	r.event(at, "commit", func() { r.rec.number("offset", offset) })
}

// Committed adds an event which says that the coordinator has accepted the last Commit.
func (r *Reader) Committed(at time.Duration) { r.event(at, "committed", func() {}) }

func (r *Reader) event(at time.Duration, event string, fields func()) {
	if r.rec == nil {
		return
	}
	r.rec.mu.Lock()
	defer r.rec.mu.Unlock()
	r.rec.begin(at, event)
	r.rec.line = strconv.AppendUint(append(r.rec.line, `,"reader":`...), uint64(r.id), 10)
	fields()
	r.rec.end()
}

// Replica adds batches of a partition's replica on a broker, in the order of their offsets. Further calls for the same replica add its later
// batches. A call without batches says that the replica is empty. The parameter "damage" describes bytes that could not
// be read, or is "".
//
// The parameter "from" is the local start of a tiered replica, and otherwise 0. The replica with the lowest one must come first.
func (r *Recorder) Replica(at time.Duration, broker int32, place Place, from int64, batches []Batch, damage string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for first := true; first || len(batches) > 0; first = false {
		some := batches[:min(len(batches), 100)]
		batches = batches[len(some):]
		r.begin(at, "replica")
		r.number("broker", int64(broker))
		r.text("topic", place.Topic)
		r.number("partition", int64(place.Partition))
		if from > 0 {
			r.number("from", from)
		}
		r.line = append(r.line, `,"batches":"`...)
		for i, b := range some {
			if i > 0 {
				r.line = append(r.line, ' ')
			}
			r.line = b.append(r.line)
		}
		r.line = append(r.line, '"')
		if damage != "" {
			r.text("text", damage)
		}
		r.end()
	}
}
