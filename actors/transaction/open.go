package transaction

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// maxOpen is the maximum number of transactions in a list of open transactions. It is also the maximum number of partitions
	// in which Open searches for hanging transactions.
	maxOpen = 200
	// openTime limits how long a broker collects a list of open transactions.
	openTime = 2 * time.Second
)

// openList is the latest list of open transactions.
type openList struct {
	mu    sync.Mutex // locked while a list is collected, so that all callers of Open share the list
	list  wire.OpenTransactions
	taken time.Time
}

// Open returns the open transactions of the cluster. The argument "waiting" has the partitions in which consumers wait for
// the end of a transaction. Open searches these partitions for hanging transactions. For about two seconds, all callers get the
// same list. If fresh is true, Open collects a new list.
func (t *Transactions) Open(ctx context.Context, waiting []wire.HeldPartition, fresh bool) wire.OpenTransactions {
	t.open.mu.Lock()
	defer t.open.mu.Unlock()
	if at := t.Sys.Now(); fresh || at.Sub(t.open.taken) >= system.FreshTime || t.open.list.Err != nil {
		// The end of the request must not cancel the collection, since other callers get the same list.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), openTime)
		defer cancel()
		t.open.list, t.open.taken = t.collectOpen(ctx, waiting), at
	}
	return t.open.list
}

func (t *Transactions) collectOpen(ctx context.Context, held []wire.HeldPartition) (open wire.OpenTransactions) {
	listed := t.ListEverywhere(ctx, &wire.ListTransactions{States: []string{
		string(wire.TransactionOngoing), string(wire.TransactionPrepareCommit), string(wire.TransactionPrepareAbort),
	}})
	open.Err = listed.Err
	oldest := listed.Transactions
	slices.SortStableFunc(oldest, func(a, b wire.ListedTransaction) int { return a.Started.Compare(b.Started) })
	if open.LeftOut = max(len(oldest)-maxOpen, 0); open.LeftOut > 0 {
		oldest = oldest[:maxOpen]
	}
	for _, described := range t.describeAll(ctx, oldest) {
		if described.State.Open() {
			open.Transactions = append(open.Transactions, wire.OpenTransaction{TransactionDescription: described})
		}
	}
	hanging, err := t.hanging(ctx, held[:min(len(held), maxOpen)])
	open.Err = cmp.Or(open.Err, err)
	open.Transactions = append(open.Transactions, hanging...)
	slices.SortStableFunc(open.Transactions, func(a, b wire.OpenTransaction) int { return a.Started.Compare(b.Started) })
	return open
}

// describeAll returns the descriptions of transactional ids, in the order of the ids. If no coordinator describes an id in
// time, its description has no state.
func (t *Transactions) describeAll(ctx context.Context, ids []wire.ListedTransaction) []wire.TransactionDescription {
	described := make([]wire.TransactionDescription, len(ids))
	var asks sync.WaitGroup
	for i := range ids {
		asks.Go(func() {
			reply, err := t.AskAnywhere(ctx, &wire.DescribeTransaction{ID: ids[i].ID})
			if d, ok := reply.(*wire.TransactionDescription); ok && err == nil {
				described[i] = *d
			}
		})
	}
	asks.Wait()
	return described
}

// place is a partition to which a producer writes.
type place struct {
	producer  wire.ProducerID
	topic     string
	partition int32
}

// openAt is a transaction that is open according to the leader of a partition.
type openAt struct {
	wire.HeldPartition

	producer wire.ProducerIdentity
	first    wire.Offset
}

func (o *openAt) place() place { return place{o.producer.Producer, o.Topic, o.Partition} }

// hanging returns the transactions that are open in a partition, but that no coordinator will end.
//
// A coordinator adds a partition to a transaction before the leader appends the first record. So if the coordinator does not have
// the partition, the transaction has ended meanwhile, or it hangs. To find out, this method asks the leader a second time: only a
// hanging transaction is still open then.
func (t *Transactions) hanging(ctx context.Context, held []wire.HeldPartition) (hanging []wire.OpenTransaction, err error) {
	open := t.openIn(ctx, held)
	if len(open) == 0 {
		return nil, nil
	}
	var q wire.ListTransactions
	for i := range open {
		q.Producers = append(q.Producers, open[i].producer.Producer)
	}
	listed := t.ListEverywhere(ctx, &q)
	if listed.Err != nil {
		return nil, listed.Err // a transaction that is missing in the list would seem to hang
	}
	coordinated := make(map[place]bool) // whether the coordinator will end the transaction
	for i, d := range t.describeAll(ctx, listed.Transactions) {
		if d.State == "" {
			return nil, wire.Errorf(wire.CoordinatorNotAvailable, "the coordinator of transactional id %.300q does not answer", listed.Transactions[i].ID)
		}
		for _, p := range d.Partitions {
			coordinated[place{d.Identity.Producer, p.Topic, p.Partition}] = d.State.Open()
		}
	}
	var doubtful []wire.HeldPartition
	open = slices.DeleteFunc(open, func(o openAt) bool { return coordinated[o.place()] })
	for i := range open {
		doubtful = append(doubtful, open[i].HeldPartition)
	}
	for _, o := range t.openIn(ctx, slices.Compact(doubtful)) {
		if slices.Contains(open, o) {
			hanging = appendHanging(hanging, &o, t.Sys.Now())
		}
	}
	return hanging, nil
}

// appendHanging adds a partition to the hanging transaction of its producer. Transactions with the same producer id but
// different epochs are separate ones.
func appendHanging(list []wire.OpenTransaction, o *openAt, now time.Time) []wire.OpenTransaction {
	at := slices.IndexFunc(list, func(h wire.OpenTransaction) bool { return h.Identity == o.producer })
	if at < 0 {
		at = len(list)
		list = append(list, wire.OpenTransaction{Hanging: true, TransactionDescription: wire.TransactionDescription{
			// The first partition has the longest wait (wire.LongestFirst), so its wait tells when the transaction began.
			Identity: o.producer, Coordinator: wire.NoBroker, Started: now.Add(-o.For),
		}})
	}
	list[at].Partitions = append(list[at].Partitions, wire.TopicNamePartition{Topic: o.Topic, Partition: o.Partition})
	return list
}

// openIn asks the leaders of partitions for the open transactions. It leaves out partitions whose leader does not answer.
func (t *Transactions) openIn(ctx context.Context, held []wire.HeldPartition) []openAt {
	leaders, image := replica.NewForwarder(t.Partitions), t.Sys.Image.Load()
	found := make([][]openAt, len(held))
	var asks sync.WaitGroup
	for i, at := range held {
		asks.Go(func() {
			topic, _ := image.Topic(at.Topic)
			producers, _ := leaders.Producers(ctx, topic.ID, at.Partition) // after an error, the list is empty
			for _, p := range producers {
				if p.CurrentTxnStart >= 0 {
					found[i] = append(found[i], openAt{at, wire.ProducerIdentity{Producer: p.Producer, Epoch: p.Epoch}, p.CurrentTxnStart})
				}
			}
		})
	}
	asks.Wait()
	return slices.Concat(found...)
}
