package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/wire"
)

// ListedTransaction is an entry in a list of transactional ids, with the state of the last transaction.
type ListedTransaction = wire.ListedTransaction

// TransactionDescription describes a transactional id and its last transaction.
type TransactionDescription = wire.TransactionDescription

// ListTransactions returns the sorted transactional ids whose last transaction is in one of the given states. Without states it returns all
// ids. If it returns an error, it still returns the ids that it could list.
func (cl *Client) ListTransactions(ctx context.Context, states ...string) ([]ListedTransaction, error) {
	return cl.listTransactions(ctx, &wire.ListTransactions{States: states})
}

func (cl *Client) listTransactions(ctx context.Context, q *wire.ListTransactions) ([]ListedTransaction, error) {
	var reply wire.TransactionList
	err := cl.askWithRetries(ctx, wire.KindListTransactions, q, &reply)
	if err == nil {
		err = reply.Err
	}
	if err != nil {
		return reply.Transactions, fmt.Errorf("list transactions: %w", err)
	}
	return reply.Transactions, nil
}

// DescribeTransaction describes a transactional id. If it does not exist, the error is ErrUnknownTransactionalID.
func (cl *Client) DescribeTransaction(ctx context.Context, id string) (*TransactionDescription, error) {
	reply, err := cl.transactionAnswer(ctx, &wire.DescribeTransaction{ID: wire.TransactionalID(id)})
	if err != nil {
		return nil, fmt.Errorf("transactional id %s: %w", id, err)
	}
	return reply.(*wire.TransactionDescription), nil
}

// transactionAnswer is like askTransaction, but retries after temporary errors, until ctx ends or RequestTimeout has passed.
func (cl *Client) transactionAnswer(ctx context.Context, q wire.TransactionRequest) (reply wire.TransactionReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	err = cl.retry(ctx, func() error {
		if reply, err = cl.askTransaction(ctx, q); err != nil {
			return err
		}
		return reply.Failure()
	})
	return reply, err
}

// AbortTransaction aborts the open transaction of a transactional id, and fences its producer. The producer's program then gets
// ErrFenced, or PRODUCER_FENCED in Kafka's clients, and needs a new producer. Without an open transaction, AbortTransaction does
// nothing and returns false.
func (cl *Client) AbortTransaction(ctx context.Context, id string) (aborted bool, err error) {
	t, err := cl.DescribeTransaction(ctx, id)
	if err != nil || t.State != wire.TransactionOngoing {
		return false, err
	}
	_, err = cl.transactionAnswer(ctx, &wire.InitProducerID{
		TransactionalID: &id, TimeoutMillis: int32(t.Timeout.Milliseconds()), Producer: noIdentity.Producer, Epoch: noIdentity.Epoch,
		ClientID: cl.cfg.Software,
	})
	if err != nil {
		return false, fmt.Errorf("abort the transaction of %s: %w", id, err)
	}
	return true, nil
}

// OpenTransaction is a transaction that is open in a partition. Consumers get only the records before its first offset,
// unless they read uncommitted records.
type OpenTransaction struct {
	Topic       string
	Partition   int32
	FirstOffset Offset
	Producer    wire.ProducerIdentity
	LastWrite   time.Time // timestamp of the producer's last batch in the partition
	// Hanging means that no coordinator will end the transaction: see AbortHanging.
	Hanging bool
	// Transaction describes the transactional id. It is nil for a hanging transaction.
	Transaction *TransactionDescription
}

// maxSimultaneous is the maximum number of requests that one call of a method in this file sends at the same time.
const maxSimultaneous = 32

// OpenTransactions returns the open transactions in all partitions of the named topics. Without names, it searches all topics, including
// internal ones. The oldest transaction comes first.
func (cl *Client) OpenTransactions(ctx context.Context, topics ...string) ([]OpenTransaction, error) {
	held, err := cl.heldBack(ctx, topics)
	if err != nil {
		return nil, err
	}
	open, err := cl.openAt(ctx, held)
	if err != nil || len(open) == 0 {
		return nil, err
	}
	known, err := cl.describeProducersOf(ctx, open)
	if err != nil {
		return nil, err
	}
	// The coordinator adds a partition to the transaction before the first record is written there. So if the
	// coordinator does not list the partition, the transaction has ended meanwhile, or it hangs. To tell these
	// cases apart, the client asks the leader of the partition again. If the transaction is still open there, it hangs.
	var doubtful []PartitionName
	for i := range open {
		at := wire.TopicNamePartition{Topic: open[i].Topic, Partition: open[i].Partition}
		t := known[open[i].Producer.Producer]
		if t != nil && t.State.Open() && slices.Contains(t.Partitions, at) {
			open[i].Transaction = t
		} else {
			doubtful = append(doubtful, at)
		}
	}
	again, err := cl.openAt(ctx, doubtful)
	if err != nil {
		return nil, err
	}
	open = slices.DeleteFunc(open, func(o OpenTransaction) bool {
		return o.Transaction == nil && !slices.ContainsFunc(again, func(a OpenTransaction) bool { return a.same(&o) })
	})
	for i := range open {
		open[i].Hanging = open[i].Transaction == nil
	}
	slices.SortStableFunc(open, func(a, b OpenTransaction) int {
		return cmp.Or(a.began().Compare(b.began()), strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return open, nil
}

func (o *OpenTransaction) same(other *OpenTransaction) bool {
	return o.Topic == other.Topic && o.Partition == other.Partition && o.Producer.Producer == other.Producer.Producer && o.FirstOffset == other.FirstOffset
}

func (o *OpenTransaction) began() time.Time {
	if o.Transaction != nil {
		return o.Transaction.Started
	}
	return o.LastWrite
}

// heldBack returns the partitions with records that consumers do not get yet, because a transaction is open.
func (cl *Client) heldBack(ctx context.Context, names []string) ([]PartitionName, error) {
	topics, err := cl.DescribeTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	var all, stable []OffsetQuery
	for _, t := range topics {
		for i := range t.Partitions {
			all = append(all, OffsetQuery{Topic: t.Name, Partition: int32(i), Timestamp: Latest, ReadUncommitted: true})
			stable = append(stable, OffsetQuery{Topic: t.Name, Partition: int32(i), Timestamp: Latest})
		}
	}
	ends, err := cl.ListOffsets(ctx, all...)
	if err != nil {
		return nil, err
	}
	stableEnds, err := cl.ListOffsets(ctx, stable...) // asked last, so that records written in between do not seem to be held back
	if err != nil {
		return nil, err
	}
	var held []PartitionName
	for i := range all {
		if ends[i].Err == nil && stableEnds[i].Err == nil && stableEnds[i].Offset < ends[i].Offset {
			held = append(held, PartitionName{Topic: all[i].Topic, Partition: all[i].Partition})
		}
	}
	return held, nil
}

// openAt returns the transactions that are open in these partitions, according to the leaders. It leaves out partitions without a leader, and
// partitions that the user may not read.
func (cl *Client) openAt(ctx context.Context, partitions []PartitionName) ([]OpenTransaction, error) {
	found := make([][]OpenTransaction, len(partitions))
	asks, ctx := errgroup.WithContext(ctx)
	asks.SetLimit(maxSimultaneous)
	for i, at := range partitions {
		asks.Go(func() error {
			producers, err := cl.DescribeProducers(ctx, at.Topic, at.Partition)
			if leaderless(err) || errors.Is(err, wire.UnknownTopicOrPartition) || errors.Is(err, wire.TopicAuthorizationFailed) {
				return nil
			}
			if err != nil {
				return err
			}
			wire.NoteProgress(ctx)
			for _, p := range producers {
				if p.CurrentTxnStart >= 0 {
					found[i] = append(found[i], OpenTransaction{
						Topic: at.Topic, Partition: at.Partition, FirstOffset: p.CurrentTxnStart,
						Producer: wire.ProducerIdentity{Producer: p.Producer, Epoch: p.Epoch}, LastWrite: timeOf(p.LastTimestamp),
					})
				}
			}
			return nil
		})
	}
	err := asks.Wait()
	return slices.Concat(found...), err
}

// describeProducersOf returns the descriptions of the transactional ids of open transactions, by producer id.
func (cl *Client) describeProducersOf(ctx context.Context, open []OpenTransaction) (map[wire.ProducerID]*TransactionDescription, error) {
	var q wire.ListTransactions
	for i := range open {
		q.Producers = append(q.Producers, open[i].Producer.Producer)
	}
	slices.Sort(q.Producers)
	q.Producers = slices.Compact(q.Producers)
	listed, err := cl.listTransactions(ctx, &q)
	if err != nil {
		return nil, err // a transaction that is missing in the list would seem to hang
	}
	described, err := cl.DescribeTransactions(ctx, listed)
	if err != nil {
		return nil, err
	}
	known := make(map[wire.ProducerID]*TransactionDescription)
	for i, t := range described {
		known[listed[i].Producer] = t
	}
	return known, nil
}

// DescribeTransactions describes the transactional ids of a list, in the same order. The description of an id that no longer exists has no
// state.
func (cl *Client) DescribeTransactions(ctx context.Context, listed []ListedTransaction) ([]*TransactionDescription, error) {
	described := make([]*TransactionDescription, len(listed))
	asks, ctx := errgroup.WithContext(ctx)
	asks.SetLimit(maxSimultaneous)
	for i := range listed {
		asks.Go(func() (err error) {
			described[i], err = cl.DescribeTransaction(ctx, string(listed[i].ID))
			if errors.Is(err, ErrUnknownTransactionalID) {
				described[i], err = &TransactionDescription{ID: listed[i].ID}, nil
			}
			if err == nil {
				wire.NoteProgress(ctx)
			}
			return err
		})
	}
	return described, asks.Wait()
}

// DescribeProducers returns the idempotent and transactional producers that the leader of a partition knows.
func (cl *Client) DescribeProducers(ctx context.Context, topicName string, partition int32) ([]wire.ProducerState, error) {
	var reply wire.DescribedProducers
	err := cl.askLeader(ctx, topicName, partition, func(ctx context.Context, c *conn, t *topic) (wire.LeaderHint, error) {
		return wire.NoHint, c.ask(ctx, wire.KindDescribeProducers, &wire.DescribeProducers{Topic: t.id, Partition: partition}, &reply)
	})
	if err != nil {
		return nil, fmt.Errorf("describe producers: %w", err)
	}
	return reply.Producers, nil
}

// AbortHanging ends a hanging transaction in its partition, so that consumers continue. It refuses all other
// transactions, because their coordinator may already have committed them in other partitions.
func (cl *Client) AbortHanging(ctx context.Context, t OpenTransaction) error {
	if !t.Hanging {
		return fmt.Errorf("the transaction in %s/%d does not hang: use AbortTransaction", t.Topic, t.Partition)
	}
	q := wire.WriteMarkers{Markers: []wire.TransactionMarker{{
		Identity: t.Producer, CoordinatorEpoch: -1, Partitions: []wire.TopicNamePartition{{Topic: t.Topic, Partition: t.Partition}},
	}}}
	var reply wire.WrittenMarkers
	err := cl.askOnce(ctx, wire.KindWriteMarkers, &q, &reply)
	if err == nil && (len(reply.Markers) != 1 || len(reply.Markers[0].Errs) != 1) {
		err = errAnswerCount
	}
	if err == nil {
		err = reply.Markers[0].Errs[0]
	}
	if err != nil {
		return fmt.Errorf("abort the transaction of producer %d in %s/%d: %w", t.Producer.Producer, t.Topic, t.Partition, err)
	}
	return nil
}
