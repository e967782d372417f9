package transactions

import (
	"cmp"
	"time"

	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// halt begins or releases a halt of the coordinators on this broker, as package actors/transaction does. It calls done with the first error.
func (b *broker) halt(q *wire.HaltTransactions, done func(error)) {
	if err := b.cuts.Admit(q); err != nil && b.w.mutant != RepeatedHaltAdmitted {
		b.w.stats.RepeatedHalts++
		done(err)
		return
	}
	var first error
	missing := len(q.Shards)
	settle := func(err error) {
		first = cmp.Or(first, err)
		if missing--; missing == 0 {
			done(first)
		}
	}
	for _, number := range q.Shards {
		l := b.leaderForCut(func(l *leader) bool { return l.Topic == wire.TransactionsTopic && l.Partition == number })
		if c, ok := l.shardOf().(*coordinator); ok && !c.loading {
			c.halt(q, settle)
		} else {
			settle(wire.NotCoordinator)
		}
	}
}

func (c *coordinator) halt(q *wire.HaltTransactions, done func(error)) {
	w, l := c.w, c.leader
	w.lastCall++
	id, view, now := txn.Call(w.lastCall), l.broker.image, l.broker.clock()
	c.halts[id] = func(err error) {
		w.Note(l.name(), "%s answers %+v: %v", l.broker.name(), *q, err)
		switch {
		case wire.Code(err) == wire.ConcurrentTransactions:
			w.stats.RivalHalts++
		case err == nil && !q.Release:
			l.haltedCut = q.Cut
			l.haltedBy = c
		case err == nil && !l.isPresent():
			w.stats.ReplacedHalts++
		case err != nil && q.Release && l.haltedCut == q.Cut:
			if l.haltedBy == c && w.mutant == ExpiredHaltConfirmed || l.haltedBy != c && w.mutant == HaltSurvivesCoordinator {
				err = nil
			}
		}
		done(err)
	}
	switch {
	case q.Release:
		c.perform(c.rules.Release(q.Cut, id, view, now))
	case w.mutant == HaltIgnoresMarkers:
		confirm := c.halts[id]
		c.halts[id] = func(error) {}
		c.perform(c.rules.Halt(q.Cut, id, view, now))
		confirm(nil)
	case w.mutant == HaltTooLong:
		c.perform(c.rules.Halt(q.Cut, id, view, now.Add(wire.LongestHalt/2)))
	default:
		c.perform(c.rules.Halt(q.Cut, id, view, now))
	}
}

// answerHalts answers halts and releases.
func (c *coordinator) answerHalts(answers []txn.HaltAnswer) {
	for _, a := range answers {
		answer := c.halts[a.Call]
		if answer == nil {
			c.w.Violate("%s: call %d of a cut is answered twice: %v", c.leader.name(), a.Call, a.Err)
			return
		}
		delete(c.halts, a.Call)
		answer(a.Err)
	}
}

// checkDelay checks that no halt delays the end of a transaction for longer than wire.LongestHalt. It is called when the rules
// have not answered the request at once. An open transaction can also wait for a producer id, or for a paused broker.
func (c *coordinator) checkDelay(q *wire.EndTransaction, id txn.Call) {
	w, process, arrived := c.w, c.leader.process, c.w.Now()
	if c.describe(q.ID).State == wire.TransactionOngoing && c.allocatedAt < arrived {
		w.stats.HaltedEnds++
	}
	const timerSlack = 5 * time.Millisecond
	w.At(wire.LongestHalt+timerSlack, process, func() {
		if c.calls[id] != nil && max(c.allocatedAt, process.PausedUntil) < arrived && c.describe(q.ID).State == wire.TransactionOngoing {
			w.Violate("%s: %+v has waited for more than %s", c.leader.name(), q, wire.LongestHalt)
		}
	})
}
