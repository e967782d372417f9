package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// appends is the queue of a coordinator's uncommitted batches, as in package actors/coordinator. An ordinary batch
// waits until all batches before it are committed. A transactional batch or a marker waits only for the ordinary batches
// before it.
type appends struct {
	leader *leader
	// fail makes the coordinator load its partition again. It is called after each failed append of an ordinary batch. After
	// a failed append of a transactional batch or marker, it is called only if the log may have the batch.
	fail  func()
	queue []*emission
	sent  int // number of batches at the start of the queue that are being appended
	over  bool
}

// emission is a batch that a coordinator appends.
type emission struct {
	records []record
	of      *wire.TransactionalCommit // the transaction of the records; nil for an ordinary batch
	marker  *wire.TransactionMarker   // the marker to append instead of records, or nil
	settled bool
	err     error
	// then is called with nil after the append, or with an error if the log has refused the batch. After appends.fail, it
	// is not called.
	then []func(error)
}

func (e *emission) transactional() bool { return e.of != nil || e.marker != nil }

// emit appends a batch.
func (a *appends) emit(e *emission) {
	a.queue = append(a.queue, e)
	a.flush()
}

// after calls then once all batches in the queue are committed or refused.
func (a *appends) after(then func()) {
	if len(a.queue) == 0 {
		then()
		return
	}
	last := a.queue[len(a.queue)-1]
	last.then = append(last.then, func(error) { then() })
}

func (a *appends) flush() {
	for !a.over && a.sent < len(a.queue) {
		e := a.queue[a.sent]
		if a.sent > 0 && (!e.transactional() || !a.queue[a.sent-1].transactional()) {
			return
		}
		a.sent++
		a.append(e)
	}
}

func (a *appends) append(e *emission) {
	l := a.leader
	done := func(err error) {
		l.w.At(0, l.process, func() {
			e.settled, e.err = true, err
			a.settle()
		})
	}
	if e.marker != nil {
		l.writeMarker(e.marker, done)
		return
	}
	b := &batch{records: e.records, Batch: replica.Batch{Producer: wire.NoProducer, Epoch: -1, Sequence: -1, Count: int32(len(e.records))}}
	m := &produce{batch: b, trusted: true, done: done}
	if e.of != nil {
		b.Producer, b.Epoch, b.Transactional, b.Version = e.of.Identity.Producer, e.of.Identity.Epoch, true, e.of.Version
		m.id = e.of.ID
	}
	l.produce(m)
}

// settle handles the outcomes of the appends in the order of the queue. It stops at the first batch whose outcome is not
// known yet.
func (a *appends) settle() {
	for !a.over && a.sent > 0 && a.queue[0].settled {
		e := a.queue[0]
		if e.err != nil && (!e.transactional() || mayBeAppended(e.err)) {
			a.fail()
			return
		}
		a.queue = a.queue[1:]
		a.sent--
		for _, then := range e.then {
			then(e.err)
		}
		a.flush()
	}
}

// mayBeAppended returns whether a batch may be in the log although its append has failed.
func mayBeAppended(err error) bool {
	switch wire.Code(err) {
	case wire.RequestTimedOut, wire.NotLeaderOrFollower, wire.NetworkException:
		return true
	default:
		return false
	}
}

// load waits until the log is committed up to its present end. Then it calls replay for each batch up to there.
// Finally it calls loaded.
func (a *appends) load(replay func(*batch), loaded func()) {
	l, w := a.leader, a.leader.w
	end := l.log.end
	var try func()
	try = func() {
		if a.over {
			return
		}
		if l.highWatermark < end {
			w.At(20*time.Millisecond, l.process, try)
			return
		}
		w.stats.Loads++
		for _, b := range l.log.batches {
			if b.base < end {
				replay(b)
			}
		}
		w.Note(l.name(), "%s has loaded the log in epoch %d, up to offset %d", l.broker.name(), l.epoch, end)
		loaded()
	}
	w.At(w.Between(time.Millisecond, 100*time.Millisecond), l.process, try)
}
