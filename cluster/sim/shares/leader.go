package shares

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// leader leads a partition, and takes the place of the replica actor. Its window has the records that the group is
// processing.
type leader struct {
	*partition
	broker  *broker
	process *play.Process
	epoch   wire.LeaderEpoch
	limit   wire.Offset // high watermark that the leader knows
	window  *share.Window
	opened  uint64 // number of the present window
	state   int32  // state epoch that the share coordinator returned when the window was opened
	over    bool
	calls   map[share.Call]*request
	written uint64 // value of stateLog.commits after the commit of this leader's last write
	due     time.Time
}

// request is a ShareFetch that waits for its answers.
type request struct {
	answer  func(*fetched)
	reply   fetched
	missing int // number of answers that the window has not given yet
	list    []wire.AcknowledgedRecords
	listed  share.Call // call with which the window received the acknowledgements in request.list
}

// fetched is the answer to a ShareFetch.
type fetched struct {
	err      error // set if the broker does not lead the partition, or has not read the state yet
	ackErr   error
	acquired []wire.AcquiredRecords
}

func (l *leader) resign() {
	l.over = true
	l.window = nil
}

// begin reads the group's state from the share coordinator, and opens the window.
func (l *leader) begin() {
	if l.over {
		return
	}
	w := l.w
	w.states.ask(l.process, &wire.ReadShareState{ShareKey: l.key(), LeaderEpoch: l.epoch}, func(s *wire.ShareState, _ uint64) {
		if l.over || l.window != nil {
			return
		}
		if s == nil || s.Err != nil {
			w.At(100*time.Millisecond, l.process, l.begin)
			return
		}
		if w.mutant == StateLostAtMove {
			s.Batches = nil
		}
		reset := l.start
		if w.profile.Latest {
			reset = l.limit
		}
		w.Note(l.broker.name, "opens partition %d with %+v", l.number, *s)
		w.calls++
		l.opened, l.state = w.calls, s.StateEpoch
		l.window = share.Open(l.key(), l.epoch, s, reset, w.mutateConfig())
		l.perform()
	})
}

// fetch handles a ShareFetch: it first handles the acknowledgements, and then gives records to the member.
func (l *leader) fetch(m wire.MemberID, list []wire.AcknowledgedRecords, records int, answer func(*fetched)) {
	if l.over || l.window == nil {
		answer(&fetched{err: wire.NotLeaderOrFollower})
		return
	}
	w, now := l.w, l.broker.now()
	r, start := &request{answer: answer}, l.window.Figures().Start
	if len(list) > 0 {
		r.list, r.listed = list, l.call(r)
		l.window.Acknowledge(r.listed, m, list, now)
	}
	l.window.DropBelow(l.start)
	if from, more := l.window.Next(now); more && records > 0 {
		batches, sources := l.read(from)
		limit := l.limit
		var aborted []wire.AbortedTransaction
		if w.profile.Committed {
			limit = l.stable(limit)
			if w.mutant != AbortedDelivered {
				aborted = l.abortedFrom(from)
			}
		}
		if w.mutant == PassesLimit {
			limit = l.end
		}
		share.SkipAborted(batches, sources, aborted)
		c := l.call(r)
		f := &share.Fetch{Call: c, Member: m, From: from, Batches: batches, Limit: limit, Records: records, Exact: w.Chance(30)}
		l.window.Acquire(f, now)
		if w.FaultOccurs(w.profile.Lossy, 3) {
			w.stats.Cancelled++
			w.At(w.Between(0, 10*time.Millisecond), l.process, func() { l.cancel(c) })
		}
	}
	if r.missing == 0 {
		answer(&r.reply)
	}
	l.perform()
	if len(list) > 0 && r.reply.ackErr == nil {
		l.ledger.accept(l, start, m, list)
	}
}

// cancel ends a fetch whose member no longer waits for the answer.
func (l *leader) cancel(c share.Call) {
	if l.window != nil {
		l.window.Cancel(c, l.broker.now())
		l.perform()
	}
}

func (l *leader) call(r *request) share.Call {
	l.w.calls++
	c := share.Call(l.w.calls)
	l.calls[c] = r
	r.missing++
	return c
}

// leave ends the share session of a member.
func (l *leader) leave(id wire.MemberID) {
	if l.window == nil {
		return
	}
	l.window.Release(id, l.broker.now())
	l.ledger.leave(l, id)
	l.perform()
}

// perform carries out the effects of the window.
func (l *leader) perform() {
	w, window := l.w, l.window
	e := window.Effects(l.broker.now())
	for _, a := range e.Answers {
		l.reply(a)
	}
	if len(e.Dead) > 0 {
		l.copyDead(e.Dead)
	}
	if len(e.Lost) > 0 {
		w.Violate("%s has given up copying dead letters of partition %d: %+v", l.broker.name, l.number, e.Lost)
	}
	if e.Closed != nil {
		w.stats.ClosedWindows++
		l.window = nil
		w.At(w.delay(), l.process, l.begin)
		return
	}
	if e.Write != nil {
		l.write(e.Write)
	}
	if e.Check != nil {
		w.states.ask(l.process, e.Check, func(s *wire.ShareState, _ uint64) {
			if l.window != window {
				return
			}
			if s == nil {
				s = &wire.ShareState{Err: wire.RequestTimedOut}
			}
			window.Checked(s, l.broker.now())
			l.perform()
		})
	}
	if l.window == window && !e.Deadline.IsZero() && !e.Deadline.Equal(l.due) {
		l.due = e.Deadline
		w.At(max(e.Deadline.Sub(l.broker.now()), time.Millisecond), l.process, func() { l.tick(window, e.Deadline) })
	}
}

// write sends a write of the window to the share coordinator, and passes the outcome to the window.
func (l *leader) write(q *wire.WriteShareState) {
	w := l.w
	window := l.window
	written := func(s *wire.ShareState, commit uint64) {
		if l.window != window {
			return
		}
		err := error(wire.RequestTimedOut)
		if s != nil {
			err = s.Err
		}
		if err == nil {
			l.written = commit
		}
		if w.mutant == IgnoresFailedWrite {
			err = nil
		}
		window.Written(err, l.broker.now())
		l.perform()
	}
	if w.mutant == AnswersBeforeWrite {
		early := written
		w.At(0, l.process, func() { early(&wire.ShareState{}, l.written) })
		written = func(*wire.ShareState, uint64) {}
	}
	l.mutateWrite(q)
	w.states.ask(l.process, q, written)
}

// copyDead copies dead letters to the dead letter topic, or only some of them. The leader can fail before it learns that they are copied.
func (l *leader) copyDead(dead []share.DeadLetters) {
	w, window, state := l.w, l.window, l.state
	next, err := dead[len(dead)-1].Last+1, error(nil)
	switch {
	case w.FaultOccurs(w.profile.Lossy, 20):
		next, err = 0, wire.NotEnoughReplicas
	case w.Chance(30):
		next = dead[0].First + wire.Offset(w.Random.Int64N(int64(next-dead[0].First)))
	}
	upTo := next
	if err == nil && w.FaultOccurs(w.profile.Lossy, 20) {
		next, err = 0, wire.RequestTimedOut // the records are in the topic, but the leader gets no answer
	}
	w.At(w.delay(), nil, func() {
		l.ledger.copied(l, state, dead, upTo)
		w.At(w.delay(), l.process, func() {
			if l.window == window {
				window.Buried(next, err, l.broker.now())
				l.perform()
			}
		})
	})
}

func (l *leader) tick(window *share.Window, due time.Time) {
	if l.window != window {
		return
	}
	if l.due.Equal(due) {
		l.due = time.Time{}
	}
	window.Tick(l.broker.now())
	l.perform()
}

// reply handles an answer of the window. It replies to the member once the window has given all answers for the request.
func (l *leader) reply(a share.Answer) {
	r := l.calls[a.Call]
	delete(l.calls, a.Call)
	switch {
	case a.Call != r.listed:
		l.ledger.deliver(l, a.Member, a.Acquired)
		r.reply.acquired = a.Acquired
	case l.w.mutant == AcceptsFormerLock && wire.Code(a.Err) == wire.InvalidRecordState: // the member gets no error
	case a.Err != nil:
		r.reply.ackErr = a.Err
		l.w.stats.RefusedAcknowledgements++
	default:
		l.ledger.confirm(l, r.list)
	}
	if r.missing--; r.missing == 0 {
		r.answer(&r.reply)
	}
}
