package txn

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// hold delays commits while a backup reads the ends of all partitions (the cut, see package cluster/backup). Aborts do not
// wait: a restore aborts each transaction that has no marker, so an abort needs none of its markers in a backup.
//
// A hold is not persisted. So the next coordinator knows nothing of it, and confirms no release.
type hold struct {
	cut       uint64
	call      Call      // the call of Hold, which gets its answer with the confirmation
	until     time.Time // when the hold expires
	confirmed bool      // each commit has all its markers
}

// Hold makes the coordinator decide no commit until Release is called with the same cut, or until wire.LongestHold has
// passed. The answer in Effects.Holds comes once all earlier commits have their markers. While another cut holds the
// coordinator, Hold refuses.
//
// The caller must have passed the request to Cuts.Admit.
func (c *Coordinator) Hold(cut uint64, call Call, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	if c.hold != nil || len(c.delaying) > 0 {
		t.answerHold(call, wire.Errorf(wire.ConcurrentTransactions, "another backup holds the coordinator of transactions"))
	} else {
		c.hold = &hold{cut: cut, call: call, until: now.Add(wire.LongestHold)}
	}
	return c.end(t)
}

// Release ends the hold of a cut, and handles the delayed requests. The answer in Effects.Holds has no error only if this
// coordinator has confirmed the hold, and the hold has not expired. Release leaves the hold of another cut unchanged.
func (c *Coordinator) Release(cut uint64, call Call, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	c.expireHold(t)
	h := c.hold
	switch {
	case h == nil || h.cut != cut:
		t.answerHold(call, wire.Errorf(wire.RequestTimedOut,
			"the hold of transactions has expired after %s, or their coordinator has been replaced", wire.LongestHold))
	case h.confirmed:
		t.answerHold(call, nil)
		c.endHold(t)
	default:
		t.answerHold(call, c.errUnconfirmed())
		c.endHold(t)
	}
	return c.end(t)
}

func (t *turn) answerHold(call Call, err error) {
	if call != 0 {
		t.Holds = append(t.Holds, HoldAnswer{Call: call, Err: err})
	}
}

func (c *Coordinator) errUnconfirmed() error {
	return wire.Errorf(wire.RequestTimedOut, "markers of committed transactions are not written yet (transactions: %d)", c.counts[prepareCommit])
}

// confirmHold answers the call of Hold once no commit lacks a marker. The state PrepareCommit also covers decisions that
// are not committed in the log yet, and those of earlier coordinators.
func (c *Coordinator) confirmHold(t *turn) {
	if h := c.hold; h != nil && !h.confirmed && (c.counts[prepareCommit] == 0 || c.mutant == HoldIgnoresMarkers) {
		h.confirmed = true
		t.answerHold(h.call, nil)
	}
}

// expireHold ends a hold whose time is over. It also handles the requests that an earlier hold has left.
func (c *Coordinator) expireHold(t *turn) {
	if c.hold == nil || !c.hold.until.After(t.now) {
		c.endHold(t)
	}
}

// endHold ends the hold, if there is one, and handles the delayed requests. If their records are too many for one event,
// the next Tick continues.
func (c *Coordinator) endHold(t *turn) {
	if h := c.hold; h != nil && !h.confirmed {
		t.answerHold(h.call, c.errUnconfirmed())
	}
	c.hold = nil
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

// delay lets a request wait until the hold ends. The first delayed request of a transactional id is a commit. Later requests
// that could end the transaction wait behind the commit, and the transaction does not time out. So a hold changes no outcome.
func (c *Coordinator) delay(t *turn, r *request, x *transaction) {
	if len(x.delayed) >= maxWaiting {
		c.refuse(t, r, x, wire.ConcurrentTransactions)
		return
	}
	if r.delayed && c.hold != nil {
		c.hold.until = t.now // the request has waited for a producer id since the previous hold, and must not wait for a second one
	}
	if len(x.delayed) == 0 {
		c.delaying = append(c.delaying, x)
	}
	r.delayed, r.until = true, time.Time{}
	x.delayed = append(x.delayed, r)
}

// holdDeadline returns when Tick must end the hold, or handle further delayed requests; zero for never.
func (c *Coordinator) holdDeadline(now time.Time) time.Time {
	switch {
	case c.hold != nil:
		return c.hold.until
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

// Admit returns an error for a hold that repeats an earlier hold, or that arrives after its release. A coordinator may have
// decided commits since the first hold of this cut. With a second hold, it would confirm the release nevertheless.
func (s *Cuts) Admit(q *wire.HoldTransactions) error {
	switch {
	case !slices.Contains(s.latest, q.Cut):
		s.latest = append(s.latest[max(0, len(s.latest)+1-rememberedCuts):], q.Cut)
	case !q.Release:
		return wire.Errorf(wire.InvalidRequest, "the request to hold transactions is repeated, or arrives after its release")
	}
	return nil
}
