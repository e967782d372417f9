package txn

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// describe answers a request with the state of a transactional id.
func (c *Coordinator) describe(t *turn, r *request, q *wire.DescribeTransaction) {
	x := c.find(q.ID)
	if x == nil {
		c.refuse(t, r, nil, wire.Errorf(wire.TransactionalIDNotFound, "there is no transactional id %.300q", q.ID))
		return
	}
	c.answer(t, r, x, &wire.TransactionDescription{
		ID: x.id, State: x.state.name(), Identity: x.identity, Timeout: time.Duration(x.timeout) * time.Millisecond,
		Started: c.startOf(x), Partitions: slices.Clone(x.partitions), ClientID: x.clientID, ClientHost: x.host,
	})
}

// startOf returns when the open transaction of an id began; zero if there is none.
func (c *Coordinator) startOf(x *transaction) time.Time {
	if _, open := c.open[x]; !open {
		return time.Time{}
	}
	return time.UnixMilli(x.started)
}

// List returns the ids that a request selects, sorted by id. matches reports whether an id
// matches the pattern of the request.
func (c *Coordinator) List(q *wire.ListTransactions, matches func(string) bool, now time.Time) []wire.ListedTransaction {
	var list []wire.ListedTransaction
	for id, x := range c.ids {
		if x.state == unknown {
			continue
		}
		started := c.startOf(x)
		selected := (len(q.States) == 0 || slices.ContainsFunc(q.States, func(s string) bool { return strings.EqualFold(s, string(x.state.name())) })) &&
			(len(q.Producers) == 0 || slices.Contains(q.Producers, x.identity.Producer)) &&
			// Kafka: a filter by duration also selects ids without an open transaction. Troupe leaves these ids out.
			(q.OpenFor <= 0 || !started.IsZero() && now.Sub(started) > q.OpenFor) &&
			matches(string(id))
		if selected {
			list = append(list, wire.ListedTransaction{ID: id, Producer: x.identity.Producer, State: x.state.name(), Started: started})
		}
	}
	slices.SortFunc(list, func(a, b wire.ListedTransaction) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Stats are the figures of a coordinator.
type Stats struct {
	States     map[wire.TransactionState]int // number of transactional ids in each state
	OldestOpen time.Time                     // start of the oldest open transaction; zero if there is none
}

// Stats returns the figures of the coordinator.
func (c *Coordinator) Stats() Stats {
	s := Stats{States: make(map[wire.TransactionState]int, len(c.counts))}
	for i, n := range c.counts {
		s.States[state(i).name()] = n
	}
	for x := range c.open {
		if started := time.UnixMilli(x.started); s.OldestOpen.IsZero() || started.Before(s.OldestOpen) {
			s.OldestOpen = started
		}
	}
	return s
}
