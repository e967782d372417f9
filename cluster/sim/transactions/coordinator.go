package transactions

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// coordinator passes the requests for the transactional ids of one partition of the transactions topic to a
// txn.Coordinator. It takes the place of the actor in package actors/transaction.
type coordinator struct {
	appends
	w       *World
	rules   *txn.Coordinator
	loading bool
	calls   map[txn.Call]func(wire.TransactionReply, error)
	order   []txn.Call               // keys of coordinator.calls, oldest first, so that a seed always gives the same run
	halts   map[txn.Call]func(error) // halts and releases without an answer

	allocatedAt time.Duration // when the last requested producer id arrives

	emitted   uint64 // number of txn.Effects with records so far
	committed uint64 // number of these Effects whose records are committed
	due       time.Time
	timer     int
	idleTicks int // number of consecutive ticks that had no effect and returned no deadline in the future
}

func newCoordinator(l *leader) *coordinator {
	c := &coordinator{w: l.w, loading: true, calls: make(map[txn.Call]func(wire.TransactionReply, error)), rules: txn.New(l.w.config, l.epoch)}
	c.halts = make(map[txn.Call]func(error))
	c.appends = appends{leader: l, fail: c.restart}
	c.load(func(b *batch) {
		for _, r := range b.records {
			if err := c.rules.Replay(txn.Record(r)); err != nil {
				c.w.Violate("%s: record at %d: %v", l.name(), b.base, err)
			}
		}
	}, func() {
		c.loading = false
		e := c.rules.Loaded(l.broker.image, l.broker.clock())
		if c.w.mutant == LoadForgetsPrepared {
			e.Sends = nil
		}
		c.perform(e)
	})
	return c
}

// restart replaces a coordinator whose state may differ from the log.
func (c *coordinator) restart() {
	c.w.stats.Restarts++
	c.w.Note(c.leader.name(), "the coordinator on %s loads its partition again", c.leader.broker.name())
	c.end(wire.NotCoordinator)
	c.leader.beginShard()
}

// end implements the interface shard.
func (c *coordinator) end(why error) {
	c.over = true
	for _, id := range c.order {
		if answer := c.calls[id]; answer != nil {
			answer(nil, notCoordinator(why))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.halts)) {
		c.halts[id](notCoordinator(why))
	}
	c.calls = nil
	c.order = nil
	c.halts = nil
}

// notCoordinator returns the error that clients get when a coordinator ends.
func notCoordinator(why error) error {
	if errors.Is(why, errDisconnected) {
		return why
	}
	return wire.NotCoordinator
}

func (c *coordinator) handle(q wire.TransactionRequest, answer func(wire.TransactionReply, error)) {
	if c.loading {
		answer(nil, wire.CoordinatorLoadInProgress)
		return
	}
	c.w.lastCall++
	id := txn.Call(c.w.lastCall)
	c.calls[id] = answer
	c.order = append(c.order, id)
	c.perform(c.rules.Handle(c.mutateRequest(q), id, c.leader.broker.image, c.leader.broker.clock()))
	if end, ok := q.(*wire.EndTransaction); ok && c.w.profile.Cuts && c.calls[id] != nil {
		c.checkDelay(end, id)
	}
}

// perform carries out the effects that a method of txn.Coordinator has returned.
func (c *coordinator) perform(e txn.Effects) {
	c.answerHalts(e.Halts)
	var held []func()
	for _, a := range e.Answers {
		answer := c.calls[a.Call]
		if answer == nil {
			c.w.Violate("%s: call %d is answered twice: %+v", c.leader.name(), a.Call, a.Reply)
			return
		}
		delete(c.calls, a.Call)
		if a.Held && c.w.mutant != AnswerBeforeDecision {
			held = append(held, func() { answer(a.Reply, nil) })
		} else {
			answer(a.Reply, nil)
		}
	}
	if len(c.order) > 2*len(c.calls)+16 {
		c.removeAnswered()
	}
	release := func(number uint64) {
		c.committed = max(c.committed, number)
		for _, answer := range held {
			answer()
		}
		c.perform(c.rules.Committed(c.committed, c.leader.broker.image, c.leader.broker.clock()))
	}
	if len(e.Records) > 0 {
		c.emitted++
		number := c.emitted
		// The error is always nil: if this append fails, the coordinator restarts, and does not call the function.
		batch := &emission{then: []func(error){func(error) { release(number) }}}
		for _, r := range e.Records {
			batch.records = append(batch.records, record(r))
		}
		c.emit(batch)
		if c.w.mutant == MarkerBeforeDecision {
			c.committed = number
			defer func() { c.perform(c.rules.Committed(number, c.leader.broker.image, c.leader.broker.clock())) }()
		}
	} else if len(held) > 0 {
		c.after(func() { release(c.committed) })
	}
	c.w.stats.TimedOut += int64(len(e.TimedOut))
	for _, id := range e.TimedOut {
		c.w.programOf(id).fence(nil)
	}
	c.w.stats.Repeated += int64(e.Repeated)
	for _, s := range e.Sends {
		c.sendMarkers(s)
	}
	for range e.ProducerIDs {
		c.allocate()
	}
	c.arm(e.Deadline)
}

func (c *coordinator) removeAnswered() {
	kept := c.order[:0]
	for _, id := range c.order {
		if c.calls[id] != nil {
			kept = append(kept, id)
		}
	}
	c.order = kept
}

// sendMarkers sends markers to the leader of their partitions.
func (c *coordinator) sendMarkers(s txn.Send) {
	c.w.stats.Markers += int64(len(s.Markers.Markers))
	b := c.leader.broker
	b.send(s.To, func(to *broker, answer func(*wire.WrittenMarkers)) { to.writeMarkers(&s.Markers, answer) }, func(reply *wire.WrittenMarkers, err error) {
		if err == nil && c.w.mutant == CompleteWithMarkerMissing {
			for _, m := range reply.Markers {
				clear(m.Errs)
			}
		}
		if !c.over {
			c.perform(c.rules.Written(s.Number, reply, err, b.image, b.clock()))
		}
	})
	if !c.w.FaultOccurs(c.w.profile.Late, 10) {
		return
	}
	for _, m := range s.Markers.Markers {
		for _, p := range m.Partitions {
			c.w.late(p, func(l *leader) {
				if m.Version >= wire.TransactionV2 || l.hasNewerMarker(&m) {
					l.receiveMarker(&m, func(error) {})
				}
			})
		}
	}
}

// hasNewerMarker returns whether the partition has a marker of a later coordinator for the same producer as m. The simulation calls
// it in TransactionV1, where m is a delayed copy of a marker. With a newer marker, the leader refuses m. Without
// one, the leader would write m, which could end the producer's next transaction. TransactionV1 cannot prevent this, not
// even in Kafka. So the simulation delivers m only if there is a newer marker.
func (l *leader) hasNewerMarker(m *wire.TransactionMarker) bool {
	return slices.ContainsFunc(l.producers.States(), func(s wire.ProducerState) bool {
		return s.Producer == m.Identity.Producer && s.CoordinatorEpoch > m.CoordinatorEpoch
	})
}

// writeMarkers writes markers into partitions that this broker leads.
func (b *broker) writeMarkers(q *wire.WriteMarkers, done func(*wire.WrittenMarkers)) {
	reply := &wire.WrittenMarkers{Markers: make([]wire.WrittenMarker, len(q.Markers))}
	missing := 1
	settle := func() {
		if missing--; missing == 0 {
			done(reply)
		}
	}
	for i := range q.Markers {
		m := &q.Markers[i]
		errs := make([]error, len(m.Partitions))
		reply.Markers[i].Errs = errs
		for j, p := range m.Partitions {
			missing++
			written := func(err error) {
				errs[j] = err
				settle()
			}
			if l, err := b.find(p); err != nil {
				written(err)
			} else {
				l.receiveMarker(m, written)
			}
		}
	}
	settle()
}

// receiveMarker writes a marker. In a partition of the offsets topic, the coordinator of groups writes the marker,
// because its groups need to know that the transaction has ended.
func (l *leader) receiveMarker(m *wire.TransactionMarker, done func(error)) {
	if groups, ok := l.shard.(*groupShard); ok {
		groups.writeMarker(m, done)
		return
	}
	l.writeMarker(m, done)
}

// allocate asks the controller for a producer id.
func (c *coordinator) allocate() {
	b, delay := c.leader.broker, c.w.delay()
	c.allocatedAt = max(c.allocatedAt, c.w.Now()+delay)
	c.w.At(delay, c.leader.process, func() {
		if c.over {
			return
		}
		var err error
		if c.w.FaultOccurs(c.w.profile.Lossy, 20) {
			err = errDisconnected
		}
		c.w.lastProducer++
		c.perform(c.rules.Allocated(c.w.lastProducer, err, b.image, b.clock()))
	})
}

// arm makes sure that Tick is called at a deadline.
func (c *coordinator) arm(deadline time.Time) {
	if deadline.IsZero() || !c.due.IsZero() && !deadline.Before(c.due) {
		return
	}
	c.due = deadline
	c.timer++
	mine, b := c.timer, c.leader.broker
	c.w.At(max(deadline.Sub(b.clock()), time.Millisecond), c.leader.process, func() {
		if !c.over && c.timer == mine {
			c.due = time.Time{}
			e := c.rules.Tick(b.image, b.clock())
			if c.idleTicks++; len(e.Records)+len(e.Answers)+len(e.Sends)+e.Repeated+e.ProducerIDs > 0 || e.Deadline.After(b.clock()) {
				c.idleTicks = 0
			} else if c.idleTicks > 3 && !e.Deadline.IsZero() {
				c.w.Violate("%s: several ticks had no effect, but another tick has been due since %v", c.leader.name(), e.Deadline)
			}
			c.perform(e)
		}
	})
}

// askCoordinator sends a request from a partition's leader to the coordinator of a transactional id. It retries while the role of
// coordinator moves to another broker, and while the coordinator loads its partition.
func (w *World) askCoordinator(from *broker, q wire.TransactionRequest, answered func(wire.TransactionReply, error)) {
	process, began := from.process, w.Now()
	var try func()
	try = func() {
		to := from.image.coordinatorOf(q.Transaction())
		if to == nil {
			answered(nil, wire.CoordinatorNotAvailable)
			return
		}
		call(w, process, to.broker, requestTimeout, func(answer func(wire.TransactionReply, error)) { to.broker.coordinate(q, answer) },
			func(reply wire.TransactionReply, err error) {
				if coordinatorMoves(err) && w.Now()-began < requestTimeout {
					w.At(w.Between(10*time.Millisecond, 100*time.Millisecond), process, try)
					return
				}
				answered(reply, err)
			})
	}
	try()
}

func coordinatorMoves(err error) bool {
	return errors.Is(err, wire.NotCoordinator) || errors.Is(err, wire.CoordinatorLoadInProgress) || errors.Is(err, wire.CoordinatorNotAvailable)
}

// coordinate handles a request to the coordinator of a transactional id.
func (b *broker) coordinate(q wire.TransactionRequest, answer func(wire.TransactionReply, error)) {
	for _, l := range b.leading {
		c, ok := l.shard.(*coordinator)
		if ok && b.image.coordinatorOf(q.Transaction()) == l {
			if !l.isPresent() {
				// Another broker is the coordinator already, but this broker does not know that yet. As in Kafka, this broker may
				// therefore refuse a producer that only the new coordinator knows. The checks of the simulation must accept
				// this refusal.
				b.w.programOf(q.Transaction()).fence(nil)
			}
			c.handle(q, answer)
			return
		}
	}
	answer(nil, wire.NotCoordinator)
}
