package nativetest

import (
	"bytes"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// memory is a wire.RecordFile in memory.
type memory struct{ *bytes.Reader }

func (memory) Descriptor() (uintptr, bool) { return 0, false }
func (memory) Release()                    {}

// Fetch returns the available records.
func (b *Broker) Fetch(f *wire.Fetch) wire.Fetched {
	b.mu.Lock()
	fault := b.fetchFault
	b.mu.Unlock()
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	got := wire.Fetched{HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, Leader: wire.NoHint}
	p, hint, err := b.find(f.Topic, f.Partition, f.CurrentEpoch)
	if err == nil && fault != nil {
		err = fault(f)
	}
	if err != nil {
		got.Err, got.Leader = err, hint
		return got
	}
	got.HighWatermark, got.LastStableOffset, got.LogStartOffset = p.end, p.readable(wire.ReadCommitted), p.start
	if f.FetchOffset < p.start || f.FetchOffset > p.end {
		got.Err = wire.OffsetOutOfRange
		return got
	}
	var out []byte
	end := f.FetchOffset
	for _, batch := range p.batches {
		h, _ := record.ParseHeader(batch)
		if h.NextOffset() <= f.FetchOffset {
			continue
		}
		if h.BaseOffset >= p.readable(f.Isolation) {
			break
		}
		end = h.NextOffset()
		if len(out)+len(batch) > f.MaxBytes && (len(out) > 0 || !f.AtLeastOne) {
			break
		}
		out = append(out, batch...)
	}
	if len(out) > 0 {
		got.Records = wire.Records{File: memory{bytes.NewReader(out)}, Length: len(out)}
	}
	if f.Isolation == wire.ReadCommitted {
		got.Aborted = p.abortedWithin(f.FetchOffset, end)
	}
	return got
}

// ParkAt implements wire.FetchSource.
func (b *Broker) ParkAt(s *wire.Spot, f *wire.Fetch, offset wire.Offset) bool {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.byID[f.Topic].at(f.Partition)
	if p == nil || p.readable(f.Isolation) > offset {
		return false
	}
	p.parkings[f.Isolation].Enter(s, offset)
	return true
}

// Parked returns the number of waiting fetches. A fetch counts once for each of its partitions.
func (b *Broker) Parked() (n int) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.topics {
		for _, p := range t.partitions {
			n += p.parkings[wire.ReadUncommitted].Len() + p.parkings[wire.ReadCommitted].Len()
		}
	}
	return n
}

// ListOffsets searches all records.
func (b *Broker) ListOffsets(q *wire.ListOffsets) wire.ListedOffset {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	got := wire.ListedOffset{Offset: wire.NoOffset, Timestamp: -1, LeaderEpoch: wire.NoEpoch, Leader: wire.NoHint}
	p, hint, err := b.find(q.Topic, q.Partition, q.CurrentEpoch)
	if err != nil {
		got.Err, got.Leader = err, hint
		return got
	}
	got.LeaderEpoch = p.epoch
	switch q.Timestamp {
	case wire.LatestTimestamp:
		got.Offset = p.readable(q.Isolation)
		return got
	case wire.EarliestTimestamp:
		got.Offset = p.start
		return got
	}
	for _, batch := range p.batches {
		if h, _ := record.ParseHeader(batch); h.Control() {
			continue
		}
		_ = record.Iterate(batch, 1<<30, func(r record.Record) error {
			newer := q.Timestamp == wire.MaxTimestamp && r.Timestamp > got.Timestamp
			first := q.Timestamp >= 0 && got.Offset == wire.NoOffset && r.Timestamp >= q.Timestamp
			if newer || first {
				got.Offset, got.Timestamp = r.Offset, r.Timestamp
			}
			return nil
		})
	}
	return got
}

// OffsetForEpoch returns the end of the present epoch, and no offset for earlier ones.
func (b *Broker) OffsetForEpoch(q *wire.OffsetForEpoch) wire.OffsetForEpochReply {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	none := wire.EpochEnd{LeaderEpoch: wire.NoEpoch, EndOffset: wire.NoOffset}
	p, _, err := b.find(q.Topic, q.Partition, q.CurrentEpoch)
	if err != nil || q.LeaderEpoch < p.epoch {
		return wire.OffsetForEpochReply{Err: err, End: none}
	}
	return wire.OffsetForEpochReply{End: wire.EpochEnd{LeaderEpoch: p.epoch, EndOffset: p.end}}
}
