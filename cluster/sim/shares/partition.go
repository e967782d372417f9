package shares

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// partition simulates the results of replication, but not the logs of the followers. When the leader
// changes, uncommitted batches may be lost, but committed ones remain until compaction or retention deletes them.
type partition struct {
	w         *World
	number    int32
	epoch     wire.LeaderEpoch
	leader    *leader
	former    *leader // the previous leader, which may not know that it was replaced
	batches   []batch
	start     wire.Offset // log start offset
	end       wire.Offset // log end offset
	committed wire.Offset // high watermark

	// Derived state: it follows from the committed batches.
	folded  int                             // number of batches that the derived state includes
	open    map[wire.ProducerID]wire.Offset // first offsets of open transactions
	aborted []ended
	ledger  *ledger
}

// batch is a record batch of the log.
type batch struct {
	share.Batch
	share.Source
	commit bool // the batch is a marker that commits the transaction
	lost   bool // compaction has deleted the batch
	abort  bool // the transaction of the batch is aborted
}

// ended is an aborted transaction, with the offset of its marker.
type ended struct {
	wire.AbortedTransaction
	marker wire.Offset
}

// abortedFrom returns the aborted transactions that can have records at or above an offset.
func (p *partition) abortedFrom(from wire.Offset) (aborted []wire.AbortedTransaction) {
	for _, t := range p.aborted {
		if t.marker >= from {
			aborted = append(aborted, t.AbortedTransaction)
		}
	}
	return aborted
}

func (p *partition) key() wire.ShareKey {
	return wire.ShareKey{Group: group, TopicPartition: wire.TopicPartition{Topic: wire.TopicID{1}, Partition: p.number}}
}

// produce appends a batch now and then, until the faults end.
func (p *partition) produce() {
	p.w.At(p.w.Between(time.Millisecond, p.w.profile.ProduceEvery), nil, func() {
		if p.w.Calm {
			return
		}
		b := batch{Source: share.Source{Producer: wire.ProducerID(p.w.Random.IntN(3))}}
		if b.Transactional = b.Producer > 0 && p.w.profile.Transactions; b.Transactional {
			b.Marker, b.commit = p.w.Chance(40), p.w.Chance(50)
		}
		p.append(b)
		p.produce()
	})
}

func (p *partition) append(b batch) {
	b.First, b.Last = p.end, p.end
	if !b.Marker {
		b.Last += wire.Offset(p.w.Random.IntN(6))
	}
	p.batches = append(p.batches, b)
	p.end = b.Last + 1
	end, epoch := p.end, p.epoch
	p.w.At(p.w.delay(), nil, func() {
		if p.epoch == epoch {
			p.commit(end)
		}
	})
}

// commit advances the high watermark.
func (p *partition) commit(end wire.Offset) {
	p.committed = max(p.committed, end)
	for ; p.folded < len(p.batches) && p.batches[p.folded].Last < p.committed; p.folded++ {
		b := &p.batches[p.folded]
		first, open := p.open[b.Producer]
		switch {
		case !b.Transactional:
		case !b.Marker && !open:
			p.open[b.Producer] = b.First
		case b.Marker && open:
			delete(p.open, b.Producer)
			if b.commit {
				break
			}
			p.aborted = append(p.aborted, ended{wire.AbortedTransaction{Producer: b.Producer, FirstOffset: first}, b.First})
			for i := range p.batches[:p.folded] {
				if of := &p.batches[i]; of.First >= first && of.Producer == b.Producer && of.Transactional {
					of.abort = true
				}
			}
		}
	}
	if p.leader != nil {
		p.leader.limit = p.committed
	}
}

// stable returns the last stable offset at a given high watermark.
func (p *partition) stable(limit wire.Offset) wire.Offset {
	for _, first := range p.open {
		limit = min(limit, first)
	}
	return limit
}

// read returns the next batches from an offset on, as a fetch would.
func (p *partition) read(from wire.Offset) (batches []share.Batch, sources []share.Source) {
	for _, b := range p.batches[p.index(from):] {
		if b.lost {
			continue
		}
		batches, sources = append(batches, b.Batch), append(sources, b.Source)
		if len(batches) == 6 {
			break
		}
	}
	return batches, sources
}

// index returns the index of the batch that contains an offset.
func (p *partition) index(at wire.Offset) int {
	i, _ := slices.BinarySearchFunc(p.batches, at, func(b batch, at wire.Offset) int { return int(b.Last - at) })
	return i
}

// wanted returns whether the group must process the record at an offset.
func (p *partition) wanted(at wire.Offset) bool {
	i := p.index(at)
	if at < p.start || i >= len(p.batches) {
		return false
	}
	b := &p.batches[i]
	return !b.lost && !b.Marker && (!b.abort || !p.w.profile.Committed)
}

// elect makes a broker the leader in a new epoch. Uncommitted batches can get lost.
func (p *partition) elect() {
	w := p.w
	w.stats.Elections++
	p.epoch++
	if p.end > p.committed && w.Chance(50) {
		w.stats.LostBatches++
		p.batches = p.batches[:p.folded]
		p.end = p.committed
	}
	if p.former != nil {
		p.former.resign()
	}
	p.former = p.leader
	if former := p.former; former != nil {
		w.At(w.Between(0, 2*time.Second), nil, former.resign)
	}
	end := p.end
	b := w.alive()
	p.leader = &leader{partition: p, broker: b, process: b.process, epoch: p.epoch, limit: p.committed, calls: map[share.Call]*request{}}
	w.Note(b.name, "leads partition %d in epoch %d", p.number, p.epoch)
	w.At(w.delay(), b.process, p.leader.begin)
	epoch := p.epoch
	w.At(w.delay(), nil, func() {
		if p.epoch == epoch {
			p.commit(end)
		}
	})
}
