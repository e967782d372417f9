package transaction

import (
	"cmp"
	"context"
	"regexp"
	"slices"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// look is a message to a shard, the actor with the transactional ids of one partition. The shard calls the function
// in the message. In this way, another goroutine gets data from the shard's state.
type look struct{ read func(*txn.Coordinator) }

// read calls f in the actor of a shard, and returns the result. f must return quickly.
func read[T any](ctx context.Context, sys *system.System, of *coordinator.Shard, f func(*txn.Coordinator) T) (result T, err error) {
	if err := of.Ready(); err != nil {
		return result, err
	}
	done := make(chan T, 1)
	sys.Send(of.PID, &look{func(rules *txn.Coordinator) { done <- f(rules) }})
	return system.Await(ctx, &of.Ending, done)
}

// List lists the transactional ids that this broker coordinates.
func (t *Transactions) List(ctx context.Context, q *wire.ListTransactions) wire.TransactionList {
	var list wire.TransactionList
	pattern, err := regexp.Compile(`^(?:` + q.Pattern + `)$`)
	if err != nil {
		return wire.TransactionList{Err: wire.Errorf(wire.InvalidRegularExpression, "the pattern %.300q is not a regular expression: %v", q.Pattern, err)}
	}
	matches := pattern.MatchString
	if q.Pattern == "" {
		matches = func(string) bool { return true }
	}
	for _, shard := range t.shards.All() {
		if shard == nil {
			continue
		}
		part, err := read(ctx, t.Sys, shard, func(rules *txn.Coordinator) []wire.ListedTransaction {
			return rules.List(q, matches, t.Sys.Now())
		})
		if err != nil {
			list.Err = err
		}
		list.Transactions = append(list.Transactions, part...)
	}
	for i := range list.Transactions {
		list.Transactions[i].Coordinator = t.Sys.Self
	}
	sortByID(list.Transactions)
	return list
}

func sortByID(list []wire.ListedTransaction) {
	slices.SortFunc(list, func(a, b wire.ListedTransaction) int { return cmp.Compare(a.ID, b.ID) })
}

// ListEverywhere lists the transactional ids of all brokers. If the list has an error, some ids may be missing.
func (t *Transactions) ListEverywhere(ctx context.Context, q *wire.ListTransactions) wire.TransactionList {
	parts, err := coordinator.Gather[wire.TransactionList](ctx, t.Sys, wire.KindListTransactions, q)
	list := wire.TransactionList{Err: err}
	for _, part := range append(parts, t.List(ctx, q)) {
		list.Transactions = append(list.Transactions, part.Transactions...)
		list.Err = cmp.Or(list.Err, part.Err)
	}
	sortByID(list.Transactions)
	return list
}
