package client

import (
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// pending is a record without an acknowledgement.
type pending struct {
	record Record
	done   func(Record, error)
	bytes  int // bytes taken from Producer.room
}

// batch is a record batch. It exists until the callbacks of all its records have returned.
type batch struct {
	builder  record.Builder
	records  []pending
	bytes    int // bytes taken from Producer.room
	created  time.Time
	noLinger bool // a caller waits for the batch, so it must not linger

	data      []byte // encoded batch; its memory belongs to batch.builder
	sequenced bool   // identity and sequence are set
	identity  wire.ProducerIdentity
	sequence  wire.Sequence

	attempt      int  // number of times that the batch was sent
	answered     bool // the last attempt has an answer
	stillWriting bool // a connection may still send batch.data, so this memory must not be changed or reused
	maybeWritten bool // the batch may be in the log
	settled      bool // base and err are final
	base         Offset
	err          error
}

var batches = sync.Pool{New: func() any { return new(batch) }}

func (b *batch) settle(base Offset, err error) { b.settled, b.base, b.err = true, base, err }

// finish queues the callbacks of a settled batch.
func (pp *producerPartition) finish(b *batch) {
	p := pp.topic.producer
	p.calls.put(func() {
		for i := range b.records {
			r := &b.records[i]
			if b.err == nil && b.base >= 0 {
				r.record.Offset = b.base + Offset(i)
			}
			if r.done != nil {
				r.done(r.record, b.err)
			}
		}
		p.room.Release(int64(b.bytes))
		p.outstanding.done(len(b.records))
		b.recycle()
	})
}

// recycle makes the memory of a finished batch available to new batches.
func (b *batch) recycle() {
	if b.stillWriting {
		return // the garbage collector frees it
	}
	clear(b.records)
	*b = batch{builder: b.builder, records: b.records[:0]}
	batches.Put(b)
}
