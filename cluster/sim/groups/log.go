package groups

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// offsetsLog is one partition of __consumer_offsets with the guarantees of replication. Committed records stay. When the
// leader changes, the last uncommitted records may be lost. Package sim tests how replication achieves these guarantees.
//
//	0                                      l.committed               l.end
//	| committed records, perhaps compacted | records not committed yet |
type offsetsLog struct {
	w         *World
	epoch     wire.LeaderEpoch
	leader    *broker // nil while no broker leads
	records   []logged
	end       int64   // the offset that the next record gets
	committed int64   // end of the committed records, exclusive
	ends      []int64 // ends of the batches appended in this epoch; an election keeps or loses each batch as a whole
}

// logged is a record with its offset. Compaction removes records and keeps the offsets of the others.
type logged struct {
	offset int64
	record group.Record
}

// append appends a batch for the leader of the given epoch. It commits the batch after a while, unless another epoch has
// begun by then. The batch may also be committed although the leader received an error.
func (l *offsetsLog) append(epoch wire.LeaderEpoch, records []group.Record, done func(ok bool)) {
	w := l.w
	if epoch != l.epoch {
		if w.mutant == OldEpochAppends && l.leader != nil {
			epoch = l.epoch
		} else {
			w.stats.Fenced++
			// Often the old leader never gets a result, because the followers follow another leader and no longer answer.
			if w.Chance(50) {
				w.At(w.Between(0, 200*time.Millisecond), nil, func() { done(false) })
			}
			return
		}
	}
	if w.FaultOccurs(w.profile.AppendsFail, 1) {
		w.stats.FailedAppends++
		w.At(w.Between(0, time.Millisecond), nil, func() { done(false) })
		return
	}
	for _, r := range records {
		l.records = append(l.records, logged{l.end, r})
		l.end++
	}
	l.ends = append(l.ends, l.end)
	upTo := l.end
	took := w.Between(200*time.Microsecond, 5*time.Millisecond)
	if w.FaultOccurs(w.profile.SlowAppends, 5) {
		took = w.Between(20*time.Millisecond, 1500*time.Millisecond)
	}
	timesOut := w.FaultOccurs(w.profile.AppendsFail, 1)
	w.At(took, nil, func() {
		if l.epoch != epoch {
			done(false)
			return
		}
		l.commit(upTo)
		done(!timesOut)
	})
}

func (l *offsetsLog) commit(upTo int64) {
	for i := l.index(l.committed); i < len(l.records) && l.records[i].offset < upTo; i++ {
		l.w.onCommitted(&l.records[i])
	}
	l.committed = max(l.committed, upTo)
}

// index returns the position in l.records of the first record at or after an offset.
func (l *offsetsLog) index(offset int64) int {
	i := len(l.records)
	for i > 0 && l.records[i-1].offset >= offset {
		i--
	}
	return i
}

// elect begins a new epoch with another leader, or with the same one. The new leader has a prefix of the uncommitted records, and
// commits this prefix.
func (l *offsetsLog) elect(b *broker) {
	w := l.w
	keep := l.committed
	if l.end > l.committed {
		w.stats.UncommittedTails++
		for _, end := range l.ends {
			if end > keep && w.Chance(50) {
				keep = end
			}
		}
		w.stats.Lost += l.end - keep
	}
	l.ends = l.ends[:0]
	l.records = l.records[:l.index(keep)]
	l.end = keep
	l.epoch++
	l.leader = b
	w.stats.Moves++
	w.Note("log", "broker %d leads in epoch %d; the log ends at %d and is committed up to %d", b.id, l.epoch, keep, l.committed)
	epoch := l.epoch
	w.At(w.Between(time.Millisecond, 300*time.Millisecond), nil, func() {
		if l.epoch == epoch {
			l.commit(keep)
		}
	})
}

// compact removes committed records that a later committed record replaces, and some of the tombstones.
func (l *offsetsLog) compact() {
	w := l.w
	w.stats.Compactions++
	from, upTo := 0, l.index(l.committed)
	if upTo > 0 {
		upTo = 1 + w.Random.IntN(upTo) // the rest is in the active segment
	}
	last := make(map[string]int64)
	for _, r := range l.records[:upTo] {
		last[string(r.record.Key)] = r.offset
	}
	tombstones := w.Chance(50)
	for _, r := range l.records {
		if r.offset < l.committed {
			if at, ok := last[string(r.record.Key)]; ok && r.offset < at || ok && tombstones && r.record.Value == nil && r.offset == at {
				continue
			}
		}
		l.records[from] = r
		from++
	}
	clear(l.records[from:])
	l.records = l.records[:from]
}
