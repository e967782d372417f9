package transactions

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// partition simulates the results of replication, but not the logs of the followers. Committed batches are never lost.
// When the leader changes, the last uncommitted batches, or all of them, may be lost. Package sim has the simulation with followers.
//
//	[ committed ............ )[ not committed yet ............)
//	                     committed                            log.end
type partition struct {
	wire.TopicNamePartition
	w         *World
	topic     wire.TopicID
	deleted   bool
	epoch     wire.LeaderEpoch
	leader    *leader // the elected leader, which may not know of its election yet; nil if there is none
	log       *log    // of the present leader, or of the last one
	committed wire.Offset
	stalled   time.Duration // until this time, the followers acknowledge no batch

	// A broker is elected only if it has all committed batches, so it has followed the leader that has committed the last one.
	committedIn wire.LeaderEpoch    // epoch of that leader
	followed    [4]wire.LeaderEpoch // committedIn at the last election of each broker, by broker id

	open      map[wire.ProducerID][]*batch // committed batches of transactions without a committed marker
	delivered []*batch                     // what consumers with read_committed have received
}

// batch is a record batch in a log.
type batch struct {
	replica.Batch
	base    wire.Offset
	marker  *replica.Marker // nil for a batch with records
	records []record        // only in an internal topic
	sent    *sent           // what the client has sent; nil if the batch is not from a client

	stable bool // the marker of the batch's transaction is committed
}

// record is a record of an internal topic. A nil value makes it a tombstone.
type record struct{ Key, Value []byte }

func (b *batch) next() wire.Offset { return b.base + wire.Offset(b.Count) }

// log is the log of one replica, with its index of aborted transactions and its producer snapshots.
type log struct {
	batches   []*batch
	end       wire.Offset
	aborted   []replica.Ended // index of aborted transactions, in the order of their markers
	snapshots []snapshot      // of the state of producers, oldest first
}

// snapshot has the state of the producers after all batches below an offset.
type snapshot struct {
	at        wire.Offset
	producers []wire.ProducerBatch
}

// truncated returns a copy of the log up to an offset.
func (l *log) truncated(end wire.Offset, mutant Mutant) *log {
	kept := &log{end: end}
	kept.batches = slices.Clone(l.batches[:l.index(end)])
	for _, a := range l.aborted {
		if a.Marker < end || mutant == CutKeepsIndex {
			kept.aborted = append(kept.aborted, a)
		}
	}
	for _, s := range l.snapshots {
		if s.at <= end {
			kept.snapshots = append(kept.snapshots, s)
		}
	}
	return kept
}

// index returns the index of the first batch at or after an offset.
func (l *log) index(offset wire.Offset) int {
	i, _ := slices.BinarySearchFunc(l.batches, offset, func(b *batch, offset wire.Offset) int { return int(b.base - offset) })
	return i
}

// elect begins a new epoch with a random leader, possibly the same one again. The new leader's log ends after a random
// uncommitted batch, or has only the committed batches.
func (w *World) elect(p *partition) {
	var up []*broker
	for _, b := range w.brokers {
		if b.process != nil {
			up = append(up, b)
		}
	}
	if len(up) == 0 {
		p.leader = nil
		return
	}
	keep, known := p.committed, p.committed
	if p.log.end > p.committed {
		w.stats.Tails++
		for _, b := range p.log.batches[p.log.index(p.committed):] {
			if w.Chance(50) {
				keep = b.next()
			}
		}
	}
	if first := p.log.index(p.committed); first > 0 && w.FaultOccurs(w.profile.Move, 30) {
		known = p.log.batches[max(0, first-1-w.Random.IntN(5))].base // the new leader has not received the newest high watermarks
	}
	b := up[w.Random.IntN(len(up))]
	w.stats.Lost += int64(p.log.end - keep)
	p.log = p.log.truncated(keep, w.mutant)
	p.epoch++
	p.followed[b.id] = p.committedIn
	p.leader = &leader{partition: p, broker: b, process: b.process, epoch: p.epoch, log: p.log, epochStart: keep, highWatermark: known}
	if w.Traced() {
		w.Note(p.name(), "%s leads in epoch %d: log end %d, end of the committed records %d, high watermark %d", b.name(), p.epoch, keep, p.committed, known)
	}
	w.stats.Elections++
	w.setImage(w.image.lead(p, p.leader))
}

// commit commits the log of a leader up to an offset, unless another leader has been elected.
func (p *partition) commit(l *leader, upTo wire.Offset) {
	if !l.isPresent() {
		return
	}
	for i := p.log.index(p.committed); i < len(p.log.batches) && p.log.batches[i].base < upTo; i++ {
		p.w.truth.onCommitted(p, p.log.batches[i])
		p.committedIn = l.epoch
	}
	p.committed = max(p.committed, upTo)
	l.advance(p.committed)
}

// commitTime returns how long it takes until the followers have a batch.
func (p *partition) commitTime() time.Duration {
	w := p.w
	took := w.Between(200*time.Microsecond, 5*time.Millisecond)
	if w.FaultOccurs(w.profile.SlowAppends, 5) {
		took = w.Between(20*time.Millisecond, time.Second)
	}
	return max(took, p.stalled-w.Now())
}
