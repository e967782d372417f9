package share

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Fetch is the request of a member for records.
type Fetch struct {
	Call    Call
	Member  wire.MemberID
	From    wire.Offset // offset that Next has returned
	Batches []Batch     // the batches of the log from the offset Fetch.From on, up to the size that the leader can send
	// Limit is the first offset that the group must not get yet: the high watermark, or the last stable offset with read_committed
	// (share.isolation.level).
	Limit   wire.Offset
	Records int // number of records that the member wants
	// Exact means that the member gets at most Records (share.acquire.mode=record_limit). Otherwise the last batch is not divided, so the
	// member may get more.
	Exact bool
	// Unit is the number of records that the member acknowledges together; 0 means no limit. If the member acquires
	// more records, Answer.Acquired lists them in several elements. Batches are not divided, so an element may have
	// more than Unit records.
	Unit int
	// Delayed lists the records that must not be delivered yet, sorted by offset. It has no effect on records that were delivered before.
	Delayed []Delay
}

// Batch is a record batch of the log.
type Batch struct {
	First, Last wire.Offset // both inclusive
	// Skip marks a batch that the group does not get: a transaction marker, a batch of an aborted transaction, or a batch
	// whose records compaction has removed.
	Skip bool
}

// Delay says when a member can get records for the first time.
type Delay struct {
	First, Last wire.Offset // both inclusive
	Until       time.Time
}

// acquisition is the handling of one Fetch.
type acquisition struct {
	*Window
	*Fetch

	now      int64
	taken    int
	most     int // largest number of records that this delivery may have (see careful); 0 for no limit
	acquired []wire.AcquiredRecords
}

// Acquire gives records to a member. Effects returns the answer when the share coordinator has committed the
// delivery, or at once if the member gets no records. If the member gets none, but Next now returns a higher offset,
// the leader should read the log from there and call Acquire again.
func (w *Window) Acquire(f *Fetch, now time.Time) {
	answer := Answer{Call: f.Call, Member: f.Member}
	if w.failure != nil || f.From > w.end {
		answer.Err = w.failure
		w.effects.Answers = append(w.effects.Answers, answer)
		return
	}
	a := acquisition{Window: w, Fetch: f, now: now.UnixMilli()}
	at := max(f.From, w.start)
	for _, b := range f.Batches {
		if b.Last >= f.Limit {
			break
		}
		if b.Last < at {
			continue
		}
		a.skip(at, b.First) // compaction has removed these records
		at = max(at, b.First)
		if b.Skip {
			a.skip(at, b.Last+1)
		} else if !a.take(at, b.Last+1) {
			break
		}
		at = b.Last + 1
	}
	w.advance()
	if answer.Acquired = a.acquired; len(a.acquired) == 0 {
		w.effects.Answers = append(w.effects.Answers, answer)
		return
	}
	w.answer(answer, now)
}

// skip archives records that compaction has removed from the log, or that the group does not need.
func (a *acquisition) skip(first, end wire.Offset) {
	if first >= end {
		return
	}
	a.extend(end)
	for _, s := range a.collect(first, end) {
		if s.state == wire.ShareAvailable {
			a.finish(s, wire.ShareArchived)
		}
	}
}

// room returns how many more records the member can get.
func (a *acquisition) room() int {
	return min(a.Records-a.taken, a.config.MaxLocks-a.counts[wire.ShareAcquired])
}

// take acquires the available records of a batch. It returns false if the member gets no records of later batches.
func (a *acquisition) take(first, end wire.Offset) bool {
	room := a.room()
	if room <= 0 {
		return false
	}
	if !a.Exact {
		room = max(room, maxBatch)
	}
	batchEnd := end
	if end > a.end {
		if a.ranges.spans() >= maxSpans {
			return false
		}
		grow := room
		if len(a.Delayed) > 0 {
			grow = max(grow, maxBatch) // otherwise a fetch of a single record would get past only one delayed record
		}
		end = min(end, a.end+wire.Offset(grow))
		a.extend(end)
	}
	a.delay(first, end)
	a.examined = max(a.examined, end)
	for begun := first; room > 0; {
		s, found := a.ranges.available(first, a.now)
		if !found || s.first >= end {
			return end == batchEnd // a later batch would add the rest of this one to the window without its delays
		}
		s = s.within(first, min(end, s.first+wire.Offset(room)))
		first = s.end
		if int(s.deliveries) >= a.config.MaxDeliveries {
			a.bury(s, false) // the limit was lowered, or the leader changed during the last delivery that the limit allows
			continue
		}
		most := a.careful(s)
		if a.taken > 0 && most != a.most || most > 0 && a.taken >= most {
			return false // these records must be delivered apart from the others
		}
		if a.most = most; most > 0 {
			s.end = min(s.end, s.first+wire.Offset(most-a.taken))
			first = s.end
		}
		a.acquire(s, s.first == begun)
		room -= s.records()
	}
	return false
}

// careful returns how many records of a span may be delivered together; 0 means all. A single record can make members fail again and
// again, and each time all records of the delivery fail with it. So each further delivery has fewer records, and the last delivery has
// a single record. Then only the bad record reaches the limit of deliveries.
func (a *acquisition) careful(s span) int {
	beyond := int(s.deliveries) - a.config.throttled()
	switch {
	case beyond < 0:
		return 0
	case a.config.MaxDeliveries > 2 && int(s.deliveries) == a.config.MaxDeliveries-1:
		return 1
	default:
		return max(1, a.Records>>min(beyond+1, 31))
	}
}

// acquire gives a span to the member. newBatch tells whether a batch of the log begins with the span.
func (a *acquisition) acquire(s span, newBatch bool) {
	s.status = status{state: wire.ShareAcquired, deliveries: s.deliveries + 1, member: a.members.number(a.Member), until: never}
	a.set(s)
	a.mark(s)
	a.taken += s.records()
	if last := len(a.acquired) - 1; last >= 0 {
		r := &a.acquired[last]
		full := newBatch && a.Unit > 0 && int(s.first-r.First) >= a.Unit
		if r.Last+1 == s.first && r.Deliveries == s.deliveries && !full {
			r.Last = s.end - 1
			return
		}
	}
	a.acquired = append(a.acquired, wire.AcquiredRecords{First: s.first, Last: s.end - 1, Deliveries: s.deliveries})
}

// delay holds back records before their first delivery. Config.Pause decides about later deliveries. Delays are not
// written to the share coordinator, because a new leader finds them in the log.
func (a *acquisition) delay(first, end wire.Offset) {
	for len(a.Delayed) > 0 && a.Delayed[0].First < end {
		d := a.Delayed[0]
		for _, s := range a.collect(max(d.First, first), min(d.Last+1, end)) {
			if s.state == wire.ShareAvailable && s.deliveries == 0 && d.Until.UnixMilli() > a.now {
				s.until = d.Until.UnixMilli()
				a.set(s)
			}
		}
		if d.Last >= end {
			return
		}
		a.Delayed = a.Delayed[1:]
	}
}
