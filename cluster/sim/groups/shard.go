package groups

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// shard is the coordinator of all groups. It lasts while a broker leads the partition of the offsets topic in one epoch.
// Like the actors of a broker, it loads the log and appends the records of the groups, one batch at a time. When an append fails,
// the shard drops all groups and loads them again.
type shard struct {
	broker       *broker
	epoch        wire.LeaderEpoch
	loading      bool
	ended        bool
	coordinators []*coordinator // in the order of their creation
	queue        []emission
	appending    bool // the last append has not ended yet
}

// emission has the records that a group writes because of one event. They are appended together.
type emission struct {
	coordinator *coordinator
	records     []group.Record
}

func newShard(b *broker, epoch wire.LeaderEpoch) *shard {
	return &shard{broker: b, epoch: epoch, loading: true}
}

// load waits until the log is committed up to its present end, and then replays the log.
func (s *shard) load() {
	w := s.broker.w
	upTo := w.log.end
	if w.mutant == LoadToWatermark {
		upTo = w.log.committed
	}
	var try func()
	try = func() {
		if s.ended {
			return
		}
		if w.log.committed < upTo || w.log.epoch != s.epoch { // if another broker leads now, onElection will end this shard
			w.At(20*time.Millisecond, s.broker.process, try)
			return
		}
		s.replay(upTo)
	}
	w.At(w.Between(time.Millisecond, 100*time.Millisecond), s.broker.process, try)
}

func (s *shard) replay(upTo int64) {
	w := s.broker.w
	w.stats.Loads++
	for _, r := range w.log.records {
		if r.offset >= upTo {
			break
		}
		id, known := group.GroupOf(r.record.Key)
		if !known {
			w.Violate("unknown record key %x at offset %d", r.record.Key, r.offset)
			return
		}
		if w.mutantSkips(r.record) {
			continue
		}
		if err := s.coordinator(id).group.Replay(r.record); err != nil {
			w.Violate("load of %s: record at offset %d: %v", id, r.offset, err)
			return
		}
	}
	s.loading = false
	w.Note(s.broker.name(), "has loaded the log in epoch %d, up to offset %d", s.epoch, upTo)
	for _, c := range s.coordinators {
		w.truth(c.id).onLoaded(c)
	}
	for _, c := range slices.Clone(s.coordinators) {
		now := s.broker.clock()
		if w.mutant == SessionsNotRenewed {
			now = now.Add(-w.profile.Session)
		}
		c.justLoaded = true
		c.perform(c.group.Loaded(s.broker.image, now))
	}
}

// coordinator returns the coordinator of a group, and creates it if necessary.
func (s *shard) coordinator(id wire.GroupID) *coordinator {
	for _, c := range s.coordinators {
		if c.id == id {
			return c
		}
	}
	c := newCoordinator(s, id)
	s.coordinators = append(s.coordinators, c)
	return c
}

// topicsChanged informs the groups that may use one of the changed topics.
func (s *shard) topicsChanged(changed *group.TopicFilter) {
	for _, c := range slices.Clone(s.coordinators) {
		used := c.group.Topics()
		if used.Overlaps(changed) && !s.loading && !s.ended && s.broker.w.mutant != TopicsUntold {
			c.perform(c.group.TopicsChanged(s.broker.image, s.broker.clock()))
		}
	}
}

// flush appends the records that were emitted since the last append.
func (s *shard) flush() {
	if s.appending || s.ended || len(s.queue) == 0 {
		return
	}
	batch := s.queue
	s.queue, s.appending = nil, true
	var records []group.Record
	for _, e := range batch {
		records = append(records, e.records...)
	}
	if s.broker.w.mutant == TornBatches && len(batch[0].records) > 1 {
		records = records[:1]
	}
	process := s.broker.process
	s.broker.w.log.append(s.epoch, records, func(ok bool) {
		s.broker.w.At(0, process, func() { s.appended(batch, ok) })
	})
}

func (s *shard) appended(batch []emission, ok bool) {
	if s.ended {
		return
	}
	if !ok {
		s.reload()
		return
	}
	s.appending = false
	for _, e := range batch {
		e.coordinator.committed += len(e.records)
		e.coordinator.sendAnswers()
	}
	s.flush()
	s.removeUnused()
}

// removeUnused drops coordinators of groups that no longer exist, after their last append and answer.
func (s *shard) removeUnused() {
	kept := s.coordinators[:0]
	for _, c := range s.coordinators {
		if c.gone && c.idle() {
			c.stop()
			continue
		}
		kept = append(kept, c)
	}
	clear(s.coordinators[len(kept):])
	s.coordinators = kept
}

// reload drops all groups and loads them again in the same epoch, after a failed append or a crash of a coordinator.
func (s *shard) reload() {
	b := s.broker
	b.w.stats.Dropped++
	b.w.Note(b.name(), "drops all groups in epoch %d, and loads them again", s.epoch)
	s.end(wire.NotCoordinator)
	b.load(s.epoch)
}

// end stops all coordinators, and answers their open calls with err. If err is nil, the broker is dead, and the
// connections close without an answer.
func (s *shard) end(err error) {
	s.ended = true
	for _, c := range s.coordinators {
		c.end(err)
	}
	s.coordinators = nil
}
