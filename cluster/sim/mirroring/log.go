package mirroring

import (
	"slices"
	"sort"
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// batch is a batch in a log. It never changes, so logs share it.
type batch struct {
	record.Header
	bytes   []byte // without the base offset and the leader epoch
	records []record.Record
	origin  *write
}

// write is the history of a batch, which all its copies share. The rules never see it.
type write struct {
	first    *batch           // as the source has appended it; nil if only this cluster has the batch
	in       *sourcePartition // likewise
	previous *write           // in the source's log
	at       time.Duration
	hidden   bool // a replaced leader of the source still answered at that time

	lostAt  time.Duration   // when an unclean election has lost the batch; or 0
	removed bool            // by compaction
	expired []record.Record // tombstones, or the marker, that compaction has removed after delete.retention.ms
}

// decode returns the batch with these bytes, and remembers it for World.split.
func (w *World) decode(bytes []byte, origin *write) *batch {
	b := &batch{bytes: bytes, origin: origin}
	b.Header, _ = record.ParseHeader(bytes)
	if err := record.Iterate(bytes, len(bytes), func(r record.Record) error { b.records = append(b.records, r); return nil }); err != nil {
		panic(err)
	}
	w.encoded[string(bytes[record.CRCAt:])] = b
	return b
}

// newBatch returns a batch with a few values and tombstones.
func (w *World) newBatch(producer wire.ProducerID, sequence wire.Sequence, transactional bool) *batch {
	var b record.Builder
	b.Reset(record.None, 0, transactional)
	for range 1 + w.Random.IntN(2) {
		b.Append(w.unique(), []byte{'a' + byte(w.Random.IntN(12))}, pick(w.Random, nil, []byte("x"), []byte("y")), nil)
	}
	return w.decode(b.Finish(producer, 0, sequence), new(write))
}

func (w *World) newMarker(producer wire.ProducerIdentity, commit bool) *batch {
	return w.decode(record.EncodeMarker(producer, record.Marker{Commit: commit}, w.unique()), new(write))
}

// split returns the batches that a cursor wants to append.
func (w *World) split(bytes []byte) (batches []*batch) {
	for len(bytes) > 0 {
		h, one, rest, err := record.Next(bytes)
		if err != nil || w.encoded[string(one[record.CRCAt:])] == nil {
			w.Violate("a cursor appends bytes that are no batch of the source")
			return nil
		}
		batches, bytes = append(batches, w.encoded[string(one[record.CRCAt:])].at(h.BaseOffset, h.LeaderEpoch)), rest
	}
	return batches
}

// at returns the batch with a place in a log.
func (b *batch) at(base wire.Offset, epoch wire.LeaderEpoch) *batch {
	placed := *b
	placed.BaseOffset, placed.LeaderEpoch = base, epoch
	return &placed
}

func (b *batch) isMarker() bool { return b.Control() && b.Count > 0 }

func (b *batch) ofProducer() replica.Batch {
	return replica.Batch{
		Producer: b.Producer, Epoch: b.ProducerEpoch, Sequence: b.BaseSequence, Count: b.LastOffsetDelta + 1, Transactional: b.Transactional(),
	}
}

// log is a log of either cluster.
type log struct {
	first      wire.Offset // where the log has begun
	start, end wire.Offset
	batches    []*batch // also those below the start, which stand for the snapshot of the producers
}

func (l *log) append(b *batch) { l.batches, l.end = append(l.batches, b), b.NextOffset() }

// index returns the index of the first batch with offsets from the given one on.
func (l *log) index(offset wire.Offset) int {
	return sort.Search(len(l.batches), func(i int) bool { return l.batches[i].NextOffset() > offset })
}

func (l *log) between(from, to wire.Offset) []*batch {
	return l.batches[l.index(from):l.index(max(from, to))]
}

// upTo returns a copy of the log that ends at an offset.
func (l *log) upTo(end wire.Offset) log {
	return log{l.first, l.start, end, slices.Clip(l.batches[:l.index(end)])}
}

func (l *log) last() *batch {
	if len(l.batches) == 0 {
		return nil
	}
	return l.batches[len(l.batches)-1]
}

// endOf returns the offset where the epochs above a leader epoch begin, or the log end.
func (l *log) endOf(epoch wire.LeaderEpoch) wire.Offset {
	if i := sort.Search(len(l.batches), func(i int) bool { return l.batches[i].LeaderEpoch > epoch }); i < len(l.batches) {
		return max(l.batches[i].BaseOffset, l.start)
	}
	return l.end
}

// open returns the first offset of a producer's open transaction. It does not use the rules, so it can check them.
func (l *log) open(producer wire.ProducerID) (first wire.Offset, open bool) {
	for _, b := range slices.Backward(l.batches) {
		if b.Producer == producer && b.isMarker() {
			break
		}
		if b.Producer == producer && b.Transactional() && !b.Control() {
			first, open = b.BaseOffset, true
		}
	}
	return first, open
}

func (l *log) lastStable() wire.Offset {
	stable := l.end
	for _, producer := range transactionalIDs {
		if first, open := l.open(producer); open {
			stable = min(stable, first)
		}
	}
	return max(stable, l.start)
}
