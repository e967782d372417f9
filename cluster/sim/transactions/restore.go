package transactions

import (
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// restored is a cluster that was restored from a cut.
type restored struct {
	*attempt
	ends     map[*partition]wire.Offset
	groups   *groupShard
	received map[*stream]int       // number of batches that a consumer with read_committed receives
	present  map[*transaction]bool // transactions with any batch or offset that takes effect
	absent   map[*transaction]bool // transactions with any batch or offset that is aborted
	consumed map[inputRecord]bool  // input records whose output a consumer receives
}

// restore restores a valid cut, and checks the result.
func (a *attempt) restore() {
	r := &restored{
		attempt: a, ends: make(map[*partition]wire.Offset), received: make(map[*stream]int), present: make(map[*transaction]bool),
		absent: make(map[*transaction]bool), consumed: make(map[inputRecord]bool),
	}
	for _, p := range a.w.partitions {
		if batches, ok := a.saved[p]; ok {
			l := r.restoreLog(p, batches)
			r.read(l)
			if p.Topic == wire.OffsetsTopic {
				r.loadGroups(l)
			}
		}
	}
	r.checkPositions()
	for _, t := range a.w.truth.transactions {
		r.checkWhole(t)
	}
	r.checkInput()
}

// restoreLog returns the leader of a restored partition. Its log has the saved batches, and then an abort marker for each
// transaction that is open in them.
func (r *restored) restoreLog(p *partition, batches []*batch) *leader {
	l := &leader{partition: p, broker: &broker{w: r.w, image: r.cut.View().(*image)}, log: &log{batches: slices.Clip(batches)}}
	if len(batches) > 0 {
		l.log.end = batches[len(batches)-1].next()
	}
	r.ends[p] = l.log.end
	l.recoverProducers()
	for _, s := range l.producers.States() {
		if s.CurrentTxnStart == wire.NoOffset || r.w.mutant == RestoreLeavesOpen {
			continue
		}
		r.w.stats.AbortedByRestore++
		b := &batch{base: l.log.end, Batch: replica.Batch{Producer: s.Producer, Count: 1}, marker: &replica.Marker{Producer: s.Producer}}
		l.log.batches, l.log.end = append(l.log.batches, b), b.next()
	}
	return l
}

// read finds the outcome of each transactional batch in a restored log.
func (r *restored) read(l *leader) {
	open := make(map[wire.ProducerID][]*batch)
	for _, b := range l.log.batches {
		if b.marker != nil {
			for _, ended := range open[b.Producer] {
				r.onEnded(ended, b.marker.Commit)
			}
			delete(open, b.Producer)
		} else if b.Transactional {
			open[b.Producer] = append(open[b.Producer], b)
		}
	}
	if len(open) > 0 {
		r.w.Violate("%s: the restored %s has open transactions of the producers %v", r.name(), l.name(), slices.Sorted(maps.Keys(open)))
	}
}

func (r *restored) onEnded(b *batch, commit bool) {
	outcome := r.absent
	if commit {
		outcome = r.present
	}
	for _, offset := range b.records {
		if id, _ := group.GroupOf(offset.Key); id == ledger {
			outcome[r.w.truth.transactions[offsetIn(offset.Value)-1]] = true
		}
	}
	if b.sent == nil {
		return
	}
	if outcome[b.sent.of] = true; !commit {
		return
	}
	r.received[b.sent.stream]++
	if in := b.sent.input; in != nil {
		for offset := in.from; offset < in.upTo; offset++ {
			r.consumed[inputRecord{in.partition, offset}] = true
		}
	}
}

func (r *restored) loadGroups(l *leader) {
	r.groups = &groupShard{w: r.w, appends: appends{leader: l}}
	for _, b := range l.log.batches {
		r.groups.replay(b)
	}
	for _, g := range r.groups.groups {
		g.rules.Loaded(l.broker.image, l.broker.clock())
	}
}

// position returns the committed offset of a restored group, or 0 if it has none.
func (r *restored) position(id wire.GroupID, partition int32) wire.Offset {
	found := r.groups.find(id).fetch(partition, true)
	if found.Err != nil {
		r.w.Violate("%s: the restored group %s has no stable offset for partition %d: %v", r.name(), id, partition, found.Err)
	}
	return max(found.Offset, 0)
}

// checkPositions checks that no committed position is ahead of its records.
func (r *restored) checkPositions() {
	for _, p := range r.w.partitions {
		if p.Topic != outputTopic {
			continue
		}
		position := r.position(monitors, p.Partition)
		if position > r.ends[p] {
			r.w.Violate("%s: the committed position in %s is %d, and its records end at %d", r.name(), p.name(), position, r.ends[p])
		}
		if position > 0 {
			r.w.stats.RestoredPositions++
		}
	}
}

// checkWhole checks that a transaction is whole or absent. It must be whole if it was known as committed before the cut began.
func (r *restored) checkWhole(t *transaction) {
	if r.present[t] {
		r.w.stats.RestoredCommits++
		t.decided(true, "a restored cluster has it", nil)
	} else if t.fate != committed || t.decidedAt >= r.began {
		return
	}
	if r.absent[t] {
		r.w.Violate("%s: transaction %d is committed, but the restored cluster has aborted a part of it", r.name(), t.number)
	}
	for _, s := range t.streams {
		if _, ok := r.saved[s.to]; (ok || !s.to.deleted) && r.received[s] != s.batches {
			r.w.Violate("%s: the restored %s has %d batches of transaction %d, want %d", r.name(), s.to.name(), r.received[s], t.number, s.batches)
		}
	}
	if t.offsets != nil && t.offsets.Group == ledger && (!t.offsetsLogged || t.offsetsAt >= r.ends[r.groups.leader.partition]) {
		r.w.Violate("%s: the restored cluster has transaction %d without its offsets", r.name(), t.number)
	}
}

// checkInput checks that the restored output is from exactly the input records below the restored offsets.
func (r *restored) checkInput() {
	topic, _ := r.w.image.Topic(inputTopic)
	want := 0
	for partition := range topic.Partitions {
		position := r.position(processors, partition)
		want += int(position)
		for offset := range position {
			if !r.consumed[inputRecord{partition, offset}] {
				r.w.Violate("%s: input partition %d has the committed offset %d, but no output of record %d", r.name(), partition, position, offset)
			}
		}
	}
	if len(r.consumed) != want {
		r.w.Violate("%s: the output is from %d input records, and %d are below the committed offsets", r.name(), len(r.consumed), want)
	}
}
