package mirroring

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// truth is what the checks know about a partition of this cluster.
type truth struct {
	restartEpoch wire.LeaderEpoch
	leaderEpoch  wire.LeaderEpoch // of the last leader that has committed
	committed    log              // since the last restart
	highest      wire.Offset      // highest end that was ever committed
	unverifiable bool             // see noteUnverified and noteEmptyLog
	finished     int              // number of local producers whose batches are all acknowledged
}

// checkLogs runs after every event.
func (w *World) checkLogs() {
	for _, p := range w.partitions {
		for _, r := range p.replicas {
			if r.start > p.source.start {
				w.Violate("%s starts at offset %d, but the source still has offset %d", r.name, r.start, p.source.start)
			}
			if r.leads && r.epoch >= p.leaderEpoch {
				w.checkLeader(p, r)
			}
		}
	}
}

func (w *World) checkLeader(p *partition, r *localReplica) {
	if state := &r.topic.Partitions[p.Partition]; state.RestartEpoch > p.restartEpoch {
		p.restartEpoch, p.leaderEpoch, p.committed, p.unverifiable = state.RestartEpoch, r.epoch, log{}, false
	}
	if r.end < p.committed.end {
		w.Violate("%s leads with the log end %d, but offset %d was committed", r.name, r.end, p.committed.end)
	}
	if r.committed <= p.committed.end {
		return
	}
	for _, b := range r.between(p.committed.end, r.committed) {
		before := r.upTo(b.BaseOffset)
		if r.topic.ReadOnly() || b.LeaderEpoch < r.state().PromotedEpoch {
			w.checkMirrored(r, &before, b)
		} else if !b.Control() && before.hasTransaction() {
			w.Violate("%s has accepted a client's batch at offset %d while a transaction of the source is open", r.name, b.BaseOffset)
		}
	}
	p.leaderEpoch, p.committed, p.highest = r.epoch, r.upTo(r.committed), max(p.highest, r.committed)
	if got, want := r.lastStable(), p.committed.lastStable(); got != want {
		w.Violate("%s has the last stable offset %d, but its log gives %d", r.name, got, want)
	}
}

func (l *log) hasTransaction() bool {
	return slices.ContainsFunc(transactionalIDs, func(id wire.ProducerID) bool { _, open := l.open(id); return open })
}

// checkMirrored checks that a committed batch continues the local log as it has continued the source's.
func (w *World) checkMirrored(r *localReplica, before *log, b *batch) {
	w.stats.CopiedBatches++
	if b.origin.in != r.partition.source || b.origin.first.BaseOffset != b.BaseOffset || b.LeaderEpoch < r.state().RestartEpoch {
		w.Violate("%s has a batch at offset %d that is not the source's, or is from before the restart", r.name, b.BaseOffset)
		return
	}
	if r.partition.unverifiable {
		return
	}
	end, last := before.first, before.last()
	if last != nil {
		end = last.NextOffset()
	}
	w.checkDeletions(r, before, b.origin, b.records)
	skipped := b.origin.previous
	for ; skipped != nil && skipped.first.NextOffset() > end; skipped = skipped.previous {
		if w.checkDeletions(r, before, skipped, nil); !skipped.removed {
			w.Violate("%s lacks the source's batch at offset %d", r.name, skipped.first.BaseOffset)
		}
	}
	if last != nil && last.origin != skipped {
		w.Violate("%s copies offset %d, although its batch at offset %d differs from the source", r.name, b.BaseOffset, last.BaseOffset)
	}
}

// checkDeletions checks that a log needs none of the tombstones and markers that the source has removed before they were copied.
func (w *World) checkDeletions(r *localReplica, before *log, of *write, copied []record.Record) {
	for _, deletion := range of.expired {
		sameKey := func(r record.Record) bool { return bytes.Equal(r.Key, deletion.Key) }
		if slices.ContainsFunc(copied, sameKey) {
			continue
		}
		w.stats.MissedDeletions++
		_, needed := before.open(of.first.Producer)
		needed = needed && of.first.Control()
		for _, b := range before.between(of.in.start, before.end) {
			needed = needed || slices.ContainsFunc(b.records, func(r record.Record) bool { return !b.Control() && sameKey(r) && r.Value != nil })
		}
		if needed {
			w.Violate("%s has missed the tombstone or marker at offset %d, and keeps the records before it", r.name, of.first.BaseOffset)
		}
	}
}

// noteUnverified allows a log to differ from the source, if the cursor has named all lost batches as unverified.
func (w *World) noteUnverified(r *localReplica, named wire.OffsetRange) {
	w.checkNamed(r, named.Start)
	if last := r.last(); last != nil && last.origin.lostAt != 0 {
		r.partition.unverifiable = true
	}
}

// noteEmptyLog allows a log to continue after a lost batch that both clusters have deleted.
func (w *World) noteEmptyLog(r *localReplica) {
	if last := r.last(); r.start == r.end && last != nil && last.origin.lostAt != 0 {
		r.partition.unverifiable = true
	}
}

// checkNamed checks that a log has no batch below an offset which the source had lost before the cursor's epoch there.
func (w *World) checkNamed(r *localReplica, from wire.Offset) {
	if r.partition.unverifiable || r.cursor.Place().Leader.LeaderEpoch != r.partition.source.epoch {
		return
	}
	for _, b := range r.between(r.start, from) {
		if b.origin.lostAt != 0 {
			w.Violate("%s names the offsets from %d on, but the source has also lost offset %d", r.name, from, b.BaseOffset)
		}
	}
}

// checkInterruption checks that the source has given a cause for a stop or a restart.
func (w *World) checkInterruption(r *localReplica, e mirror.Effects) {
	var caused bool
	switch source := r.partition.source; {
	case e.Restart != 0:
		w.stats.Restarts++
		caused = r.end < e.Restart && e.Restart <= source.start
	case e.Stop.Differs:
		w.stats.StopsForLoss++
		caused = source.lost
		w.checkNamed(r, e.Stop.From)
	default:
		w.stats.StopsForDelay++
		caused = w.profile.Compact && w.profile.DeleteRetention < time.Hour
	}
	if !caused {
		w.Violate("%s is interrupted, although the source is healthy: %+v", r.name, e)
	}
}

// checkPromotion checks that the committed logs are those that the source had shortly before the last survey.
func (w *World) checkPromotion(source *sourceTopic, state *mirror.Topic) {
	known := state.Partitions[0].CaughtUp.At.Sub(play.Epoch)
	if w.profile.Replaced {
		known -= replacedTime
	}
	for _, s := range source.partitions {
		last, local := s.newest, cmp.Or(s.local, new(partition))
		for last != nil && last.at >= known {
			last = last.previous
		}
		if last != nil && last.first.NextOffset() > local.committed.end {
			w.Violate("the planned promotion of %s loses offset %d", s.name, last.first.LastOffset())
		}
		if b := local.committed.last(); b != nil && 0 < b.origin.lostAt && b.origin.lostAt < known && !local.unverifiable {
			w.Violate("the planned promotion of %s keeps offset %d, which differs from the source", s.name, b.BaseOffset)
		}
	}
}
