package mirroring

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// createSourceTopic creates the topic with an index, or deletes it and creates it again.
func (w *World) createSourceTopic(index int) {
	t := &sourceTopic{name: fmt.Sprint("t", index), id: w.newTopicID()}
	if w.source.byID[t.id] = t; index < len(w.source.topics) {
		w.stats.Recreations++
		w.source.topics[index].Dead = true
		w.source.topics[index] = t
	} else {
		w.source.topics = append(w.source.topics, t)
	}
	for range 1 + w.Random.IntN(2) {
		w.addSourcePartition(t)
	}
}

func (w *World) addSourcePartition(t *sourceTopic) {
	p := &sourcePartition{name: fmt.Sprintf("%s/%d", t.name, len(t.partitions)), topic: t, number: int32(len(t.partitions))}
	p.epoch = pick[wire.LeaderEpoch](w.Random, 0, 7, 5000)
	t.partitions = append(t.partitions, p)
	w.Note("source", "%s is created", p.name)
	w.write(p, w.newBatch(wire.NoProducer, -1, false))
	w.spawn(&t.Process, p.produce)
	w.addConsumer(p)
}

func (w *World) anySourcePartition() *sourcePartition {
	return pick(w.Random, pick(w.Random, w.source.topics...).partitions...)
}

func (w *World) write(p *sourcePartition, b *batch) {
	b = b.at(p.end, p.epoch)
	*b.origin = write{first: b, in: p, previous: p.newest, at: w.Now(), hidden: w.Now() < p.replacedUntil}
	p.append(b)
	p.newest, p.risingUntil = b.origin, 0
}

// anyEnd returns the end of one of the last batches, but not an offset below the given one.
func (w *World) anyEnd(p *sourcePartition, from wire.Offset) wire.Offset {
	batches := p.between(from, p.end)
	if len(batches) == 0 {
		return p.end
	}
	return pick(w.Random, batches[max(len(batches)-6, 0):]...).NextOffset()
}

func (w *World) electAtSource(p *sourcePartition, unclean bool) {
	w.stats.SourceElections++
	if w.profile.Replaced {
		p.replaced, p.replacedUntil = p.sourceLeader, w.Now()+w.Between(0, replacedTime)
	}
	p.ended = append(slices.Clone(p.ended), wire.EpochEnd{LeaderEpoch: p.epoch, EndOffset: p.end})
	if end := w.anyEnd(p, p.everywhere); unclean && end < p.end {
		for ; p.newest.first.BaseOffset >= end; p.newest = p.newest.previous {
			p.newest.lostAt = w.Now()
		}
		last := slices.IndexFunc(p.ended, func(e wire.EpochEnd) bool { return e.EndOffset >= end })
		p.ended[last].EndOffset = end
		p.log, p.ended, p.lost = p.upTo(end), p.ended[:last+1], true
	}
	if p.epoch++; w.FaultOccurs(w.profile.Jump, 20) {
		p.epoch, p.jumped = p.epoch+wire.RecoveredEpochs, true
	}
	p.rising, p.risingUntil = w.anyEnd(p, p.everywhere), w.Now()+w.Between(0, time.Second)
	w.Note("source", "%s begins epoch %d at offset %d; has lost records: %t", p.name, p.epoch, p.end, p.lost)
}

// retain moves the log start, also into a batch or a transaction.
func (w *World) retain(p *sourcePartition) {
	p.start += wire.Offset(w.Random.Int64N(int64(p.end-p.start) + 1))
	p.everywhere = max(p.everywhere, p.start)
	w.Note("source", "%s has the offsets from %d to %d", p.name, p.start, p.end)
}

// compact removes aborted and replaced records below the last stable offset. It also removes tombstones, and markers without
// records, delete.retention.ms after it has first seen them. Like Kafka, it keeps the header of the last cleaned batch, and that
// of the idempotent producer's last batch.
func (w *World) compact(p *sourcePartition) {
	from, to := p.index(p.start), p.index(p.lastStable())
	obsolete := p.obsolete(from, to)
	cleaned, lastOfProducer := log{batches: slices.Clone(p.batches[:from])}, p.lastOf(idempotentID)
	for i, b := range p.batches[from:to] {
		if _, needed := cleaned.open(b.Producer); !b.Control() || !needed {
			b = w.rewrite(b, obsolete)
		}
		if b.origin.removed = b.Count == 0 && from+i < to-1 && b.origin != lastOfProducer; !b.origin.removed {
			cleaned.append(b)
		}
	}
	p.batches, p.everywhere, p.risingUntil = append(cleaned.batches, p.batches[to:]...), p.end, 0
	w.Note("source", "%s is compacted up to offset %d", p.name, cleaned.end)
}

// obsolete returns the aborted and replaced records in the batches between two indexes.
func (l *log) obsolete(from, to int) map[*record.Record]bool {
	obsolete, aborted, replaced := map[*record.Record]bool{}, map[wire.ProducerID]bool{}, map[byte]bool{}
	for i, b := range slices.Backward(l.batches) {
		if b.isMarker() {
			aborted[b.Producer] = !record.Commits(&b.records[0])
			continue
		}
		for j := len(b.records) - 1; j >= 0 && from <= i && i < to; j-- {
			r := &b.records[j]
			if obsolete[r] = aborted[b.Producer] || replaced[r.Key[0]]; !obsolete[r] {
				replaced[r.Key[0]] = true
			}
		}
	}
	return obsolete
}

func (w *World) rewrite(b *batch, obsolete map[*record.Record]bool) *batch {
	var kept []record.Record
	horizon := record.NoTimestamp
	for i, r := range b.records {
		switch deletion := b.Control() || r.Value == nil; {
		case obsolete[&b.records[i]]:
			continue
		case deletion && !b.HasDeleteHorizon():
			horizon = w.clock().Add(w.profile.DeleteRetention).UnixMilli()
		case deletion && b.BaseTimestamp < w.clock().UnixMilli():
			b.origin.expired = append(b.origin.expired, r)
			continue
		}
		kept = append(kept, r)
	}
	if len(kept) == len(b.records) && horizon == record.NoTimestamp {
		return b
	}
	var rewriter record.Rewriter
	rewriter.Reset(b.at(0, wire.NoEpoch).Header, horizon)
	for i := range kept {
		rewriter.Keep(&kept[i])
	}
	return w.decode(rewriter.Finish(), b.origin).at(b.BaseOffset, b.LeaderEpoch)
}

// lastOf returns the last batch of a producer that no election has lost, or nil.
func (p *sourcePartition) lastOf(producer wire.ProducerID) *write {
	last := p.newest
	for last != nil && last.first.Producer != producer {
		last = last.previous
	}
	return last
}
