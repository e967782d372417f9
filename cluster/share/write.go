package share

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// changes is the content of one write of a Window to the share coordinator. A Window has the records of one
// partition that a share group is processing. The type also has the answers and the dead letters that wait until this write
// is committed.
type changes struct {
	ranges  []changed
	moved   bool // the start offset has moved
	answers []Answer
	dead    []changed // records that must be copied to the dead letter topic
}

// changed is a range of records whose state must be written. The window reads the state only when it sends the
// write.
type changed struct{ first, end wire.Offset }

func (c *changes) empty() bool { return len(c.ranges) == 0 && !c.moved }

// retryPause is the time between two attempts to write.
const retryPause = 100 * time.Millisecond

// mark puts a range into the next write.
func (w *Window) mark(s span) {
	if last := len(w.next.ranges) - 1; last >= 0 && w.next.ranges[last].end == s.first {
		w.next.ranges[last].end = s.end
		return
	}
	w.next.ranges = append(w.next.ranges, changed{s.first, s.end})
}

// answer sends an answer once all present changes are committed.
func (w *Window) answer(a Answer, now time.Time) {
	switch {
	case !w.next.empty():
		w.next.answers = append(w.next.answers, a)
	case w.current != nil:
		w.current.answers = append(w.current.answers, a)
	default:
		w.deliver(a, now)
	}
}

// deliver sends an answer. The lock duration of each record in the answer starts now.
func (w *Window) deliver(a Answer, now time.Time) {
	acquired := a.Acquired
	a.Acquired = make([]wire.AcquiredRecords, 0, len(acquired))
	for _, r := range acquired {
		for _, s := range w.undelivered(a.Member, r) {
			s.until = now.Add(w.config.LockDuration).UnixMilli()
			w.set(s)
			a.Acquired = append(a.Acquired, wire.AcquiredRecords{First: s.first, Last: s.end - 1, Deliveries: s.deliveries})
		}
	}
	w.effects.Answers = append(w.effects.Answers, a)
}

// Written tells the window the outcome of the last Effects.Write. The window repeats a write that has failed. But it closes after a
// permanent error, for example if the state belongs to another leader.
func (w *Window) Written(err error, now time.Time) {
	done := w.current
	w.current = nil
	if done == nil || w.failure != nil {
		return
	}
	w.probe.last = now.UnixMilli()
	switch code := wire.Code(err); code {
	case wire.None:
		w.storedDead(done.dead)
		for _, a := range done.answers {
			w.deliver(a, now)
		}
	case wire.FencedLeaderEpoch, wire.FencedStateEpoch:
		w.close(done, wire.Errorf(wire.NotLeaderOrFollower, "the state of group %q has changed: %v", w.key.Group, err))
	case wire.GroupIDNotFound, wire.UnknownTopicOrPartition, wire.InvalidRequest:
		w.close(done, err)
	default:
		w.retry = now.Add(retryPause).UnixMilli()
		done.ranges = append(done.ranges, w.next.ranges...)
		done.moved = done.moved || w.next.moved
		done.answers = append(done.answers, w.next.answers...)
		done.dead = append(done.dead, w.next.dead...)
		w.next = *done
	}
}

// close answers all waiting calls with an error. Later calls get the same error.
func (w *Window) close(done *changes, err error) {
	w.failure = err
	w.effects.Closed = err
	for _, a := range append(done.answers, w.next.answers...) {
		w.effects.Answers = append(w.effects.Answers, Answer{Call: a.Call, Member: a.Member, Err: err})
	}
	w.next = changes{}
}

// An operator can reset the state of a window, for example to let the group process old records again. A window that
// writes nothing notices the reset only if it asks the share coordinator for the state. The type probe has the progress of
// these checks.
type probe struct {
	wanted  bool  // a member has asked for records since the last check
	waiting bool  // for the answer to the last check
	last    int64 // when the share coordinator last answered, in milliseconds since 1970
}

// A window checks its state if the last answer of the share coordinator is older than checkInterval.
const checkInterval = 3 * time.Second

// Checked tells the window the answer to the last Effects.Check. If there was no answer, the caller passes a ShareState with an error.
func (w *Window) Checked(s *wire.ShareState, now time.Time) {
	w.probe.waiting, w.probe.last = false, now.UnixMilli()
	if w.failure == nil && s.Err == nil && (s.StateEpoch != w.epoch || s.LeaderEpoch > w.leader) {
		waiting := changes{}
		if w.current != nil {
			waiting = *w.current
		}
		w.close(&waiting, wire.Errorf(wire.NotLeaderOrFollower, "the state of group %q was reset, or belongs to another leader", w.key.Group))
	}
}

// Effects returns what the actor must do. The result covers all calls of the window's methods since the last call of Effects.
func (w *Window) Effects(now time.Time) Effects {
	at := now.UnixMilli()
	if w.current == nil && w.failure == nil && !w.next.empty() && w.retry <= at {
		w.effects.Write = w.write()
		current := w.next
		w.current, w.next = &current, changes{}
	}
	if w.current == nil && w.failure == nil && w.probe.wanted && !w.probe.waiting && at-w.probe.last >= checkInterval.Milliseconds() {
		w.effects.Check = &wire.SummarizeShareState{ShareKey: w.key}
		w.probe.wanted, w.probe.waiting = false, true
	}
	w.effects.Dead = w.copyDead(at)
	e := w.effects
	w.effects = Effects{}
	if w.failure == nil {
		e.Deadline = w.deadline(at)
	}
	return e
}

// deadline returns the next time at which a lock expires, a record becomes available, or a write or a copy must be
// repeated.
func (w *Window) deadline(now int64) time.Time {
	root := &w.ranges.nodes[w.ranges.root]
	due := root.locked
	if root.ready > now {
		due = min(due, root.ready)
	}
	if w.retry > now && w.current == nil && !w.next.empty() {
		due = min(due, w.retry)
	}
	if w.copies.wanted && w.copies.current == nil && w.copies.retry > now {
		due = min(due, w.copies.retry)
	}
	if due == never {
		return time.Time{}
	}
	return time.UnixMilli(due)
}

func (w *Window) write() *wire.WriteShareState {
	return &wire.WriteShareState{
		ShareKey: w.key, StateEpoch: w.epoch, LeaderEpoch: w.leader, StartOffset: w.start, CompleteCount: int32(w.complete()),
		Batches: w.batches(w.next.ranges),
	}
}

// batches returns the states of all records in the ranges.
func (w *Window) batches(ranges []changed) []wire.ShareStateBatch {
	slices.SortFunc(ranges, func(a, b changed) int { return int(a.first - b.first) })
	var batches []wire.ShareStateBatch
	at := w.start
	for _, r := range ranges {
		w.ranges.each(max(r.first, at), r.end, func(s span) {
			b := wire.ShareStateBatch{First: s.first, Last: s.end - 1, State: s.state, Deliveries: s.deliveries}
			if b.State == wire.ShareAcquired {
				b.State = wire.ShareAvailable // if this leader fails, the next one delivers the record again
			}
			if last := len(batches) - 1; last >= 0 && batches[last].Last+1 == b.First &&
				batches[last].State == b.State && batches[last].Deliveries == b.Deliveries {
				batches[last].Last = b.Last
				return
			}
			batches = append(batches, b)
		})
		at = max(at, r.end)
	}
	return batches
}

// State returns the state that a new leader would get if all changes were committed.
func (w *Window) State() wire.ShareState {
	return wire.ShareState{
		StateEpoch: w.epoch, LeaderEpoch: w.leader, StartOffset: w.start, CompleteCount: int32(w.complete()),
		Batches: w.batches([]changed{{w.start, w.end}}),
	}
}
