package share

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// DeadLetters are records that the group could not process.
type DeadLetters struct {
	First, Last wire.Offset // both inclusive
	Deliveries  int16
	Rejected    bool // a member has rejected the records; otherwise they have reached the limit of deliveries
}

const (
	// After a failure, the window (see the type Window) waits for copyPause before it tries again to copy dead letters.
	// The pause doubles with each further failure, up to maxCopyPause. Both are the same as in Kafka.
	copyPause    = time.Second
	maxCopyPause = 30 * time.Second
	// copyTime is how long the window tries to copy a record. Then it archives the record without a copy. No member gets
	// an archived record again.
	//
	// Kafka: gives up after five attempts, and after a single one for most errors.
	copyTime = 5 * time.Minute
	// The window gives up at a multiple of copyTimeStep. So records that are rejected shortly after each other have the
	// same time limit, and can share a span (a range of records with the same status).
	copyTimeStep = 10 * time.Second
	// maxCopied is the largest number of elements in Effects.Dead, the dead letters that the actor must copy next.
	maxCopied = 1000
)

// copies has the progress of copying dead letters. Only one Effects.Dead is under way at a time.
type copies struct {
	current  []DeadLetters // the last Effects.Dead, until Buried is called
	wanted   bool          // some dead letters may wait for a copy
	failures int           // failed attempts in a row
	retry    int64         // when the next attempt may begin after a failure, in milliseconds since 1970
}

// bury archives records that the group could not process. If the group has a dead letter topic, the records are first
// copied to it. The copy waits until the share coordinator has stored that the records are dead. Otherwise the next
// leader could deliver them again.
func (w *Window) bury(s span, rejected bool) {
	w.dead += s.records()
	if !w.config.DeadLetters {
		w.finish(s, wire.ShareArchived)
		return
	}
	w.conclude(s, status{state: wire.ShareArchiving, rejected: rejected, until: never})
	w.next.dead = append(w.next.dead, changed{s.first, s.end})
}

// storedDead is called when the share coordinator has stored that records are dead.
func (w *Window) storedDead(ranges []changed) {
	for _, r := range ranges {
		for _, s := range w.collect(r.first, r.end) {
			if s.state == wire.ShareArchiving && s.until == never {
				s.until, w.copies.wanted = 0, true
				w.set(s)
			}
		}
	}
}

// copyDead returns the next dead letters that the actor must copy, sorted by offset.
func (w *Window) copyDead(now int64) []DeadLetters {
	if !w.copies.wanted || w.copies.current != nil || w.copies.retry > now || w.failure != nil {
		return nil
	}
	var waiting []span
	w.ranges.each(w.start, w.end, func(s span) {
		if s.state == wire.ShareArchiving && s.until != never && len(waiting) < maxCopied {
			waiting = append(waiting, s)
		}
	})
	w.copies.wanted = len(waiting) > 0
	for _, s := range waiting {
		if s.until == 0 {
			step := copyTimeStep.Milliseconds()
			s.until = (now + copyTime.Milliseconds() + step) / step * step
			w.set(s)
		}
		w.copies.current = append(w.copies.current, DeadLetters{First: s.first, Last: s.end - 1, Deliveries: s.deliveries, Rejected: s.rejected})
	}
	return w.copies.current
}

// Buried tells the window the outcome of copying the last Effects.Dead. The records below the offset "next" are in the
// dead letter topic. The window puts the other records into the next Effects.Dead. It does so at once if they did not
// fit into one batch, and after a pause if there was an error. If there is an error after copyTime has passed, the window
// archives these records without a copy (Effects.Lost).
func (w *Window) Buried(next wire.Offset, err error, now time.Time) {
	dead := w.copies.current
	w.copies.current = nil
	if w.failure != nil {
		return
	}
	if err == nil {
		w.copies.failures, w.copies.retry = 0, 0
	} else {
		w.copies.retry = now.Add(min(copyPause<<min(w.copies.failures, 5), maxCopyPause)).UnixMilli()
		w.copies.failures++
	}
	for _, d := range dead {
		for _, s := range w.collect(d.First, d.Last+1) {
			if s.state != wire.ShareArchiving {
				continue
			}
			if s.first < next {
				w.finish(s.within(s.first, next), wire.ShareArchived)
			}
			if s.first = max(s.first, next); s.first < s.end && err != nil && s.until <= now.UnixMilli() {
				w.effects.Lost = append(w.effects.Lost, DeadLetters{First: s.first, Last: s.end - 1, Deliveries: s.deliveries, Rejected: s.rejected})
				w.finish(s, wire.ShareArchived)
			}
		}
	}
	w.advance()
}
