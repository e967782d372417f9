package share

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Acknowledge applies the acknowledgements of a member to the window. The window has the records that the group is
// processing in one partition. If one of the acknowledgements is not valid, Acknowledge applies none of them. It ignores
// acknowledgements of records below the start offset: these records are already processed or deleted.
func (w *Window) Acknowledge(c Call, m wire.MemberID, list []wire.AcknowledgedRecords, now time.Time) {
	err := w.failure
	if err == nil {
		err = w.check(m, list)
	}
	if err != nil {
		w.effects.Answers = append(w.effects.Answers, Answer{Call: c, Member: m, Err: err})
		return
	}
	for i := range list {
		r := &list[i]
		if len(r.Types) == 1 {
			w.apply(r.First, r.Last+1, r.Types[0], now)
			continue
		}
		for from := 0; from < len(r.Types); {
			to := from + 1
			for to < len(r.Types) && r.Types[to] == r.Types[from] {
				to++
			}
			w.apply(r.First+wire.Offset(from), r.First+wire.Offset(to), r.Types[from], now)
			from = to
		}
	}
	w.advance()
	w.answer(Answer{Call: c, Member: m}, now)
}

// check validates the acknowledgements of a member.
func (w *Window) check(m wire.MemberID, list []wire.AcknowledgedRecords) error {
	next := wire.Offset(0)
	for i := range list {
		r := &list[i]
		if r.First < next || r.Last < r.First || len(r.Types) == 0 || len(r.Types) > 1 && int64(len(r.Types)) != int64(r.Last-r.First)+1 {
			return wire.Errorf(wire.InvalidRequest, "invalid acknowledgement of the records from %d to %d", r.First, r.Last)
		}
		next = r.Last + 1
		for _, t := range r.Types {
			switch {
			case t < wire.AcknowledgeGap || t > wire.AcknowledgeRenew:
				return wire.Errorf(wire.InvalidRequest, "unknown type of acknowledgement: %d", t)
			case t == wire.AcknowledgeRenew && !w.config.Renew:
				return wire.Errorf(wire.InvalidRecordState, "members of group %q must not renew their locks", w.key.Group)
			}
		}
		if err := w.checkOwner(m, r); err != nil {
			return err
		}
	}
	return nil
}

// checkOwner returns an error unless the member holds the locks of all records in r.
func (w *Window) checkOwner(m wire.MemberID, r *wire.AcknowledgedRecords) (err error) {
	switch {
	case r.Last < w.start:
		return nil
	case w.start == w.end:
		return wire.Errorf(wire.InvalidRecordState, "no member has records of the partition")
	case r.Last >= w.end:
		return wire.Errorf(wire.InvalidRequest, "no member has record %d yet", r.Last)
	}
	number, known := w.members.index[m]
	w.ranges.each(r.First, r.Last+1, func(s span) {
		switch {
		case err != nil:
		case !known || s.state != wire.ShareAcquired || s.member != number || s.until == never:
			err = wire.Errorf(wire.InvalidRecordState, "the member does not have record %d: its lock has expired, or the record is acknowledged", s.first)
		case r.Deliveries != 0 && r.Deliveries != s.deliveries:
			err = wire.Errorf(wire.InvalidRecordState, "the acknowledgement is for an earlier delivery: the member has acquired record %d again", s.first)
		}
	})
	return err
}

// apply acknowledges the records between two offsets. All of them belong to the member.
func (w *Window) apply(first, end wire.Offset, t wire.AcknowledgeType, now time.Time) {
	for _, s := range w.collect(first, min(end, w.end)) {
		switch t {
		case wire.AcknowledgeAccept:
			w.finish(s, wire.ShareAcknowledged)
		case wire.AcknowledgeGap:
			w.finish(s, wire.ShareArchived)
		case wire.AcknowledgeReject:
			w.bury(s, true)
		case wire.AcknowledgeRelease:
			w.giveBack(s, now)
		case wire.AcknowledgeRenew:
			s.until = now.Add(w.config.LockDuration).UnixMilli()
			w.set(s)
		}
	}
}

// Release makes all records of a member available again. It is called when the member leaves, or its share session ends.
func (w *Window) Release(m wire.MemberID, now time.Time) {
	number, known := w.members.index[m]
	if !known {
		return
	}
	for _, s := range w.collect(w.start, w.end) {
		if s.state == wire.ShareAcquired && s.member == number {
			w.giveBack(s, now)
		}
	}
	w.advance()
}

// Cancel withdraws a Fetch whose member no longer waits for the answer. The records become available again, and this
// delivery does not count towards the limit of deliveries. But if the share coordinator has stored the delivery, a new
// leader counts it. If Effects has already returned the answer, Cancel has no effect.
func (w *Window) Cancel(c Call, now time.Time) {
	for _, changed := range []*changes{&w.next, w.current} {
		if changed == nil {
			continue
		}
		for i := range changed.answers {
			if changed.answers[i].Call != c {
				continue
			}
			for _, r := range changed.answers[i].Acquired {
				for _, s := range w.undelivered(changed.answers[i].Member, r) {
					w.giveBack(s, now)
				}
			}
			changed.answers = append(changed.answers[:i], changed.answers[i+1:]...)
			return
		}
	}
}

// undelivered returns the spans of r that the member has acquired, but not received yet.
func (w *Window) undelivered(m wire.MemberID, r wire.AcquiredRecords) []span {
	number, known := w.members.index[m]
	if !known {
		return nil
	}
	spans := w.collect(r.First, r.Last+1)
	kept := spans[:0]
	for _, s := range spans {
		if s.state == wire.ShareAcquired && s.until == never && s.member == number && s.deliveries == r.Deliveries {
			kept = append(kept, s)
		}
	}
	return kept
}

// Tick releases the records whose locks have expired.
func (w *Window) Tick(now time.Time) {
	for {
		s, found := w.ranges.expired(now.UnixMilli())
		if !found {
			break
		}
		w.giveBack(s, now)
	}
	w.advance()
}

// giveBack makes acquired records available again, or archives them if they have reached the limit of deliveries.
func (w *Window) giveBack(s span, now time.Time) {
	switch {
	case s.until == never: // the member has not received the records
		s.status = status{deliveries: s.deliveries - 1}
	case int(s.deliveries) >= w.config.MaxDeliveries:
		w.bury(s, false)
		return
	default:
		s.status = status{deliveries: s.deliveries}
		if pause := w.config.pause(s.deliveries); pause > 0 {
			s.until = now.Add(pause).UnixMilli()
		}
	}
	w.set(s)
}

// finish sets the state of records that no member will get again.
func (w *Window) finish(s span, state wire.DeliveryState) { w.conclude(s, status{state: state}) }

// conclude gives the status "next" to records that no member will get again. The caller need not set next.deliveries.
func (w *Window) conclude(s span, next status) {
	next.deliveries = s.deliveries
	if s.state == wire.ShareAvailable {
		// Perhaps Cancel has withdrawn a delivery that the share coordinator has stored. s.deliveries does not count this
		// delivery, but the coordinator does. The coordinator would ignore a state with fewer deliveries, so add one.
		next.deliveries++
	}
	s.status = next
	w.set(s)
	w.mark(s)
}
