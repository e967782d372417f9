package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// producer simulates one process of an application that has a transactional producer. It makes one transaction
// after the other, and reacts to errors as Kafka's Java client does. It repeats a request after a retriable error, and
// aborts the transaction after most other errors. It ends if a coordinator has fenced it.
type producer struct {
	w        *World
	program  *program
	name     string
	process  *play.Process
	version  wire.TransactionVersion
	identity wire.ProducerIdentity
	// mayBeFenced is true once an event may have fenced this process: another process has started with its
	// transactional id, a transaction has timed out, or the transactional id has expired.
	mayBeFenced bool
	member      *member // of the group that consumes the input; nil for a program that only writes

	present   *transaction
	sequences map[*partition]wire.Sequence // next sequences of the present epoch
	broken    *bool                        // whether the present connection for batches is broken; nil before the first batch
	arrival   time.Duration                // time at which the last batch arrives
}

var noIdentity = wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}

// coordinatorTimeout is how long a producer waits for the answer of a coordinator. It exceeds the longest time for which
// txn.Coordinator delays an answer.
const coordinatorTimeout = 7 * time.Second

func (p *producer) note(format string, args ...any) { p.w.Note(p.name, format, args...) }

// refused ends the process if the coordinator returns an error that a client cannot handle. Such an error is a violation,
// unless another process or a timeout may have fenced this process.
func (p *producer) refused(err error) {
	if !p.mayBeFenced {
		p.w.Violate("%s: the coordinator refuses this producer, although nothing can have fenced it: %v", p.name, err)
	}
	p.stop(err)
}

func (p *producer) stop(why any) {
	if p.process.Dead {
		return
	}
	p.note("ends: %v", why)
	p.process.Dead = true
	p.program.ended(p)
}

// ask sends a request to the coordinator of the transactional id, and repeats it until the answer is final.
func (p *producer) ask(q wire.TransactionRequest, on func(wire.TransactionReply, error)) {
	w := p.w
	again := func() { w.At(w.Between(10*time.Millisecond, 100*time.Millisecond), p.process, func() { p.ask(q, on) }) }
	to := w.image.coordinatorOf(p.program.id)
	if to == nil {
		again()
		return
	}
	_, begins := q.(*wire.InitProducerID)
	call(w, p.process, to.broker, coordinatorTimeout, func(answer func(wire.TransactionReply, error)) {
		if begins {
			p.program.fence(p)
		}
		to.broker.coordinate(q, answer)
	},
		func(reply wire.TransactionReply, err error) {
			if err == nil {
				err = failureOf(reply)
			}
			if code := wire.Code(err); code.Retriable() && code != wire.UnknownTopicOrPartition {
				again()
				return
			}
			on(reply, err)
		})
	if w.FaultOccurs(w.profile.Late, 5) && !mayEndNextTransaction(q) {
		w.late(to.TopicNamePartition, func(l *leader) {
			if begins {
				p.program.fence(nil)
			}
			l.broker.coordinate(q, func(wire.TransactionReply, error) {})
		})
	}
}

func failureOf(reply wire.TransactionReply) error {
	if added, ok := reply.(*wire.AddedPartitions); ok && added.Err == nil {
		for _, err := range added.Errs {
			if err != nil {
				return err
			}
		}
	}
	return reply.Failure()
}

// mayEndNextTransaction returns whether a late copy of a request could end the producer's next transaction. The
// simulation sends no such copies. In TransactionV1, as in Kafka, EndTxn is such a request, because all transactions of
// a producer have the same epoch.
func mayEndNextTransaction(q wire.TransactionRequest) bool {
	end, ok := q.(*wire.EndTransaction)
	return ok && end.Version < wire.TransactionV2
}

// init requests a producer id and epoch from the coordinator. To continue after an error, a producer sends its present
// identity.
func (p *producer) init(present wire.ProducerIdentity) {
	id := string(p.program.id)
	p.mayBeFenced = p.program.mayFence(p)
	q := &wire.InitProducerID{
		TransactionalID: &id, TimeoutMillis: int32(p.w.profile.Timeout.Milliseconds()), Producer: present.Producer, Epoch: present.Epoch,
	}
	p.ask(q, func(reply wire.TransactionReply, err error) {
		if err != nil {
			p.refused(err)
			return
		}
		p.enter(reply.(*wire.TransactionProducer).Next)
		p.begin()
	})
}

// enter starts to use an identity that the coordinator has returned. The sequences of each epoch begin at 0.
func (p *producer) enter(next wire.ProducerIdentity) {
	if next != p.identity {
		p.note("has producer id %d, epoch %d", next.Producer, next.Epoch)
		p.identity, p.sequences = next, make(map[*partition]wire.Sequence)
	}
}

// begin begins the next transaction after a while.
func (p *producer) begin() {
	w := p.w
	p.present = nil
	p.member.reconcile()
	pause := w.Between(0, w.profile.Pause)
	if w.Calm {
		pause = w.Between(200*time.Millisecond, 800*time.Millisecond)
	}
	w.At(pause, p.process, func() {
		if w.closing {
			p.stop("the program is complete")
			return
		}
		if p.member != nil && !p.member.hasInput() {
			p.begin()
			return
		}
		t := w.truth.newTransaction(p)
		if p.member == nil {
			t.plan()
		} else {
			p.member.plan(t)
		}
		p.present = t
		p.note("begins transaction %d with %d batches", t.number, len(t.sent))
		p.addPartitions(t, func() { p.produce(t) })
	})
}

// addPartitions adds the partitions of a transaction before the first batch, as TransactionV1 requires.
func (p *producer) addPartitions(t *transaction, then func()) {
	w := p.w
	if p.version >= wire.TransactionV2 {
		then()
		return
	}
	q := &wire.AddPartitions{ID: p.program.id, Identity: p.identity, Version: p.version}
	for _, s := range t.streams {
		if s.to.deleted {
			p.abort(t, wire.UnknownTopicOrPartition)
			return
		}
		q.Partitions = append(q.Partitions, s.to.TopicNamePartition)
	}
	p.ask(q, func(_ wire.TransactionReply, err error) {
		switch wire.Code(err) {
		case wire.None:
			t.added = true
			then()
		case wire.UnknownTopicOrPartition, wire.OperationNotAttempted: // the coordinator may have an older metadata image
			w.At(w.Between(10*time.Millisecond, 100*time.Millisecond), p.process, func() { p.addPartitions(t, then) })
		default:
			p.refused(err)
		}
	})
}

// produce sends all batches of a transaction, and then its offsets. The application may abort the transaction before
// the answers arrive.
func (p *producer) produce(t *transaction) {
	if p.w.Chance(5) {
		p.w.At(p.w.Between(0, 10*time.Millisecond), p.process, func() { p.abort(t, nil) })
	}
	for _, s := range t.streams {
		p.transmit(s)
	}
	p.continueIfAcked(t)
}

func (p *producer) continueIfAcked(t *transaction) {
	if t.missing > 0 || t.over {
		return
	}
	if t.offsets == nil {
		p.finish(t)
		return
	}
	p.commitOffsets(t, func() { p.finish(t) })
}

// transmit sends those batches of a stream that have no answer yet, in their order. A stream has the batches of a
// transaction for one partition.
func (p *producer) transmit(s *stream) {
	w := p.w
	s.attempt++
	attempt := s.attempt
	repeat := func() {
		s.attempt++
		w.At(w.Between(10*time.Millisecond, 100*time.Millisecond), p.process, func() {
			if !s.of.over {
				p.transmit(s)
			}
		})
	}
	l := w.image.leaderOf(s.to.TopicNamePartition)
	switch {
	case s.to.deleted:
		p.abort(s.of, wire.UnknownTopicOrPartition)
		return
	case l == nil:
		repeat()
		return
	}
	for i, b := range s.unacked {
		p.send(b, l.broker, func(err error) {
			if s.of.over || b.acked {
				return
			}
			if err == nil {
				b.acked = true
				s.of.missing--
				for len(s.unacked) > 0 && s.unacked[0].acked {
					s.unacked = s.unacked[1:]
				}
				p.continueIfAcked(s.of)
				return
			}
			if s.attempt != attempt {
				return
			}
			code := wire.Code(err)
			if code.Retriable() || code == wire.OutOfOrderSequenceNumber && s.unacked[0] != b {
				repeat()
				return
			}
			p.abort(s.of, err)
		})
		if i == 0 && w.FaultOccurs(w.profile.Late, 10) {
			w.late(s.to.TopicNamePartition, func(l *leader) {
				if l.topic == s.to.topic {
					l.produce(p.request(b, func(error) {}))
				}
			})
		}
	}
}

// request returns the request for a batch.
func (p *producer) request(s *sent, done func(error)) *produce {
	return &produce{id: p.program.id, done: done, batch: &batch{sent: s, Batch: replica.Batch{
		Producer: s.identity.Producer, Epoch: s.identity.Epoch, Sequence: s.sequence, Count: s.count, Transactional: true, Version: p.version,
	}}}
}

// send sends a batch. Batches arrive in the order in which they were sent. If the connection breaks, all later batches
// on this connection are lost.
func (p *producer) send(s *sent, to *broker, answered func(error)) {
	w := p.w
	if p.broken == nil || *p.broken {
		p.broken = new(bool)
	}
	broken := p.broken
	p.arrival = max(p.arrival, w.Now()+w.delay())
	if w.FaultOccurs(w.profile.Lossy, 2) {
		w.stats.LostMessages++
		*broken = true
	}
	once := false
	finish := func(err error) {
		if !once {
			once = true
			answered(err)
		}
	}
	lost := func() {
		*broken = true
		finish(errDisconnected)
	}
	w.At(requestTimeout, p.process, lost)
	w.At(p.arrival-w.Now(), nil, func() {
		if *broken || to.process == nil {
			w.At(w.delay(), p.process, lost)
			return
		}
		w.At(0, to.process, func() {
			answer := func(err error) { w.At(w.delay(), p.process, func() { finish(err) }) }
			switch l, err := to.find(s.to.TopicNamePartition); {
			case err != nil:
				answer(err)
			case l.topic != s.to.topic:
				answer(wire.UnknownTopicOrPartition)
			default:
				l.produce(p.request(s, answer))
			}
		})
	})
}

// commitOffsets commits offsets as a part of the transaction.
func (p *producer) commitOffsets(t *transaction, then func()) {
	q := t.offsets
	q.Transaction = &wire.TransactionalCommit{ID: p.program.id, Identity: p.identity, Version: p.version}
	commit := func() {
		p.member.identify(t, q)
		p.askGroup(q, func() bool { return !t.over }, func(_ wire.GroupReply, err error) {
			if err != nil {
				p.abort(t, err)
				return
			}
			t.offsetsAcked = true
			then()
		})
	}
	if p.version >= wire.TransactionV2 {
		commit()
		return
	}
	p.ask(&wire.AddGroupOffsets{ID: p.program.id, Identity: p.identity, Group: q.Group}, func(_ wire.TransactionReply, err error) {
		switch {
		case err != nil && !t.over:
			p.refused(err)
		case !t.over:
			t.added = true
			commit()
		}
	})
}

// askGroup sends a request to the coordinator of groups. It repeats the request until the answer is final, or until
// wanted returns false.
func (p *producer) askGroup(q wire.GroupRequest, wanted func() bool, on func(wire.GroupReply, error)) {
	w := p.w
	if !wanted() {
		return
	}
	again := func() {
		w.At(w.Between(10*time.Millisecond, 100*time.Millisecond), p.process, func() { p.askGroup(q, wanted, on) })
	}
	to := w.image.leaderOf(wire.TopicNamePartition{Topic: wire.OffsetsTopic})
	if to == nil {
		again()
		return
	}
	call(w, p.process, to.broker, requestTimeout, func(answer func(wire.GroupReply, error)) { to.broker.handleGroup(q, answer) },
		func(reply wire.GroupReply, err error) {
			if !wanted() {
				return
			}
			if err == nil {
				err = reply.Failure()
			}
			if committed, ok := reply.(*wire.CommittedOffsets); ok && err == nil {
				for _, failure := range committed.Errs {
					if failure != nil {
						err = failure
					}
				}
			}
			if wire.Code(err).Retriable() {
				again()
				return
			}
			on(reply, err)
		})
	if commit, ok := q.(*wire.CommitOffsets); ok && commit.Transaction.Version >= wire.TransactionV2 && w.FaultOccurs(w.profile.Late, 10) {
		w.late(to.TopicNamePartition, func(l *leader) { l.broker.handleGroup(q, func(wire.GroupReply, error) {}) })
	}
}

// finish commits the transaction after a pause. Sometimes it aborts the transaction instead, as an application may do.
func (p *producer) finish(t *transaction) {
	w := p.w
	pause := w.Between(0, 50*time.Millisecond)
	if w.FaultOccurs(w.profile.SlowClients, 10) {
		pause = w.Between(0, 2*w.profile.Timeout)
	}
	w.At(pause, p.process, func() {
		if t.over {
			return
		}
		if w.Chance(20) {
			p.abort(t, nil)
			return
		}
		t.asked = true
		p.end(t, true)
	})
}

// abort aborts the transaction. Batches may still be on their way.
func (p *producer) abort(t *transaction, why error) {
	if t.over {
		return
	}
	p.note("aborts transaction %d: %v", t.number, why)
	if p.version < wire.TransactionV2 && !t.added {
		t.over = true
		// The batches have sequences, but none of them was sent. In this epoch, later batches would leave a gap in the sequences.
		// So the producer requests the next epoch, in which the sequences begin at 0 again.
		p.init(p.identity)
		return
	}
	p.end(t, false)
}

func (p *producer) end(t *transaction, commit bool) {
	t.over = true
	q := &wire.EndTransaction{ID: p.program.id, Identity: p.identity, Commit: commit, Version: p.version}
	p.ask(q, func(reply wire.TransactionReply, err error) {
		if err != nil {
			p.refused(err)
			return
		}
		t.decided(commit, "the coordinator has answered", nil)
		if commit {
			p.w.stats.Commits++
			p.program.commits++
		} else {
			p.w.stats.Aborts++
		}
		p.member.ended(t, commit)
		p.enter(reply.(*wire.TransactionProducer).Next)
		unanswered := t.missing > 0 || t.offsets != nil && !t.offsetsAcked
		if unanswered && p.version < wire.TransactionV2 || p.w.Chance(2) {
			p.init(p.identity) // late batches must not become part of the next transaction
			return
		}
		p.begin()
	})
}
