package txn

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// halt delays commits while a backup reads the ends of all partitions (the cut, see package cluster/backup). Aborts do not
// wait: a restore aborts each transaction that has no marker, so an abort needs none of its markers in a backup.
//
// A halt is not persisted. So the next coordinator knows nothing of it, and confirms no release.
type halt struct {
	cut       uint64
	call      Call      // the call of Halt, which gets its answer with the confirmation
	until     time.Time // when the halt expires
	confirmed bool      // each commit has all its markers
}

// Halt makes the coordinator decide no commit until Release is called with the same cut, or until wire.LongestHalt has
// passed. The answer in Effects.Halts comes once all earlier commits have their markers. While another cut halts the
// coordinator, Halt refuses.
//
// The caller must have passed the request to Cuts.Admit.
func (c *Coordinator) Halt(cut uint64, call Call, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	if c.halt != nil || len(c.delaying) > 0 {
		t.answerHalt(call, wire.Errorf(wire.ConcurrentTransactions, "another backup halts the coordinator of transactions"))
	} else {
		c.halt = &halt{cut: cut, call: call, until: now.Add(wire.LongestHalt)}
	}
	return c.end(t)
}

// Release ends the halt of a cut, and handles the delayed requests. The answer in Effects.Halts has no error only if this
// coordinator has confirmed the halt, and the halt has not expired. Release leaves the halt of another cut unchanged.
func (c *Coordinator) Release(cut uint64, call Call, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	c.expireHalt(t)
	h := c.halt
	switch {
	case h == nil || h.cut != cut:
		t.answerHalt(call, wire.Errorf(wire.RequestTimedOut,
			"the halt of transactions has expired after %s, or their coordinator has been replaced", wire.LongestHalt))
	case h.confirmed:
		t.answerHalt(call, nil)
		c.endHalt(t)
	default:
		t.answerHalt(call, c.errUnconfirmed())
		c.endHalt(t)
	}
	return c.end(t)
}

func (t *turn) answerHalt(call Call, err error) {
	if call != 0 {
		t.Halts = append(t.Halts, HaltAnswer{Call: call, Err: err})
	}
}

func (c *Coordinator) errUnconfirmed() error {
	return wire.Errorf(wire.RequestTimedOut, "markers of committed transactions are not written yet (transactions: %d)", c.counts[prepareCommit])
}

// confirmHalt answers the call of Halt once no commit lacks a marker. The state PrepareCommit also covers decisions that
// are not committed in the log yet, and those of earlier coordinators.
func (c *Coordinator) confirmHalt(t *turn) {
	if h := c.halt; h != nil && !h.confirmed && c.counts[prepareCommit] == 0 {
		h.confirmed = true
		t.answerHalt(h.call, nil)
	}
}

// expireHalt ends a halt whose time is over. It also handles the requests that an earlier halt has left.
func (c *Coordinator) expireHalt(t *turn) {
	if c.halt == nil || !c.halt.until.After(t.now) {
		c.endHalt(t)
	}
}

// endHalt ends the halt, if there is one, and handles the delayed requests. If their records are too many for one event,
// the next Tick continues.
func (c *Coordinator) endHalt(t *turn) {
	if h := c.halt; h != nil && !h.confirmed {
		t.answerHalt(h.call, c.errUnconfirmed())
	}
	c.halt = nil
	for len(c.delaying) > 0 && !t.full() {
		x := c.delaying[0]
		c.delaying[0] = nil
		c.delaying = c.delaying[1:]
		delayed := x.delayed
		x.delayed = nil
		for _, r := range delayed {
			c.handle(t, r)
		}
		if c.ids[x.id] == x {
			c.watch(x) // Tick has ignored the timeout of this transaction
		}
	}
}

// delay lets a request wait until the halt ends. The first delayed request of a transactional id is a commit. Later requests
// that could end the transaction wait behind the commit, and the transaction does not time out. So a halt changes no outcome.
func (c *Coordinator) delay(t *turn, r *request, x *transaction) {
	if len(x.delayed) >= maxWaiting {
		c.refuse(t, r, x, wire.ConcurrentTransactions)
		return
	}
	if r.delayed && c.halt != nil {
		c.halt.until = t.now // the request has waited for a producer id since the previous halt, and must not wait for a second one
	}
	if len(x.delayed) == 0 {
		c.delaying = append(c.delaying, x)
	}
	r.delayed, r.until = true, time.Time{}
	x.delayed = append(x.delayed, r)
}

// haltDeadline returns when Tick must end the halt, or handle further delayed requests; zero for never.
func (c *Coordinator) haltDeadline(now time.Time) time.Time {
	switch {
	case c.halt != nil:
		return c.halt.until
	case len(c.delaying) > 0:
		return now
	}
	return time.Time{}
}

// Cuts has the ids of the latest cuts that have reached a broker. It outlives the broker's coordinators. The zero value is
// ready for use.
type Cuts struct{ latest []uint64 }

// rememberedCuts is far above the number of cuts that can begin while one cut is in progress.
const rememberedCuts = 256

// Admit returns an error for a halt that repeats an earlier halt, or that arrives after its release. A coordinator may have
// decided commits since the first halt of this cut. With a second halt, it would confirm the release nevertheless.
func (s *Cuts) Admit(q *wire.HaltTransactions) error {
	switch {
	case !slices.Contains(s.latest, q.Cut):
		s.latest = append(s.latest[max(0, len(s.latest)+1-rememberedCuts):], q.Cut)
	case !q.Release:
		return wire.Errorf(wire.InvalidRequest, "the request to halt transactions is repeated, or arrives after its release")
	}
	return nil
}
