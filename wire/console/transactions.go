package console

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/web"
)

// transactionList has the open transactions that the visitor may see.
type transactionList struct {
	Err  error // why transactions may be missing, or nil
	Rows []transactionRow
	More int // transactions that are not shown
}

// transactionRow is an open transaction.
type transactionRow struct {
	wire.OpenTransaction
	Age      time.Duration
	Shown    []wire.TopicNamePartition // partitions that the visitor may see, at most maxShown
	More     int                       // other partitions that the visitor may see
	MayAbort bool
}

// Host returns the address of the client, without the leading slash of Kafka's format.
func (t transactionRow) Host() string { return strings.TrimPrefix(t.ClientHost, "/") }

const (
	maxTransactions = 50
	maxShown        = 10
)

// openTransactions returns the open transactions that the visitor may see: the hanging ones first, and then the others. Within
// each of these two parts, the oldest transaction comes first.
func (c *Console) openTransactions(r *http.Request, open wire.OpenTransactions) transactionList {
	list := transactionList{Err: open.Err, More: open.LeftOut}
	var others []transactionRow
	for i := range open.Transactions {
		switch row, seen := c.transactionRow(r, &open.Transactions[i]); {
		case !seen:
		case row.Hanging:
			list.Rows = append(list.Rows, row)
		default:
			others = append(others, row)
		}
	}
	list.Rows = append(list.Rows, others...)
	if over := len(list.Rows) - maxTransactions; over > 0 {
		list.Rows, list.More = list.Rows[:maxTransactions], list.More+over
	}
	return list
}

func (c *Console) transactionRow(r *http.Request, t *wire.OpenTransaction) (row transactionRow, seen bool) {
	row = transactionRow{OpenTransaction: *t, Age: max(c.config.Now().Sub(t.Started), 0)}
	topics := c.client(r, rights.DescribeTransactions)
	if t.Hanging {
		topics, row.MayAbort = c.client(r, rights.DescribeProducers), c.client(r, rights.WriteTxnMarkers).Sees(wire.ClusterResource)
	} else {
		id := wire.Resource{Type: wire.ResourceTransactionalID, Name: string(t.ID)}
		seen, row.MayAbort = topics.Sees(id), c.client(r, rights.InitProducerID).Sees(id)
	}
	for _, p := range t.Partitions {
		switch {
		case !topics.SeesTopic(p.Topic):
		case len(row.Shown) == maxShown:
			row.More++
		default:
			row.Shown = append(row.Shown, p)
		}
	}
	return row, seen || t.Hanging && len(row.Shown) > 0
}

// abortTransaction aborts the transaction that the form names. The form names a hanging transaction by its producer, and
// any other transaction by its transactional id.
func (c *Console) abortTransaction(r *http.Request) error {
	err := c.abort(r)
	if err == nil {
		c.source.Transactions().OpenTransactions(r.Context(), true) // updates the list, so that the next page does not show the transaction
	}
	return err
}

func (c *Console) abort(r *http.Request) error {
	if id := r.PostForm.Get("id"); id != "" {
		return c.abortByID(r, id)
	}
	producer, producerErr := strconv.ParseInt(r.PostForm.Get("producer"), 10, 64)
	epoch, epochErr := strconv.ParseInt(r.PostForm.Get("epoch"), 10, 16)
	if producerErr != nil || epochErr != nil {
		return wire.Errorf(wire.InvalidRequest, "the form has neither a transactional id nor a producer")
	}
	return c.abortHanging(r, wire.ProducerIdentity{Producer: wire.ProducerID(producer), Epoch: wire.ProducerEpoch(epoch)})
}

// abortByID aborts the open transaction of a transactional id. To do so, it registers a new producer with the same id. As in
// Kafka, the coordinator then fences the old producer and aborts its transaction.
func (c *Console) abortByID(r *http.Request, id string) error {
	ask := c.source.Transactions().AskTransaction
	reply, err := c.client(r, rights.DescribeTransactions).AskTransaction(r.Context(), &wire.DescribeTransaction{ID: wire.TransactionalID(id)}, ask)
	if err == nil {
		err = reply.Failure()
	}
	if err != nil {
		return err
	}
	described, ok := reply.(*wire.TransactionDescription)
	if !ok || described.State != wire.TransactionOngoing { // the transaction has ended since the page was loaded
		return nil
	}
	reply, err = c.client(r, rights.InitProducerID).AskTransaction(r.Context(), &wire.InitProducerID{
		TransactionalID: &id, TimeoutMillis: int32(described.Timeout.Milliseconds()), Producer: wire.NoProducer, Epoch: -1,
		ClientID: "troupe-console", ClientHost: web.ClientHost(r),
	}, ask)
	if err == nil {
		err = reply.Failure()
	}
	if errors.Is(err, wire.ConcurrentTransactions) { // the coordinator aborts the transaction, but has not written all markers yet
		return nil
	}
	return err
}

// abortHanging aborts the hanging transaction of a producer in all its partitions. If the transaction does not hang,
// abortHanging returns an error: the coordinator will end such a transaction, and may commit it.
func (c *Console) abortHanging(r *http.Request, producer wire.ProducerIdentity) error {
	if err := c.client(r, rights.WriteTxnMarkers).CheckCluster(); err != nil {
		return err
	}
	transactions := c.source.Transactions()
	open := transactions.OpenTransactions(r.Context(), true)
	at := slices.IndexFunc(open.Transactions, func(t wire.OpenTransaction) bool { return t.Hanging && t.Identity == producer })
	if at < 0 {
		return wire.Errorf(wire.InvalidTxnState, "producer %d has no hanging transaction with epoch %d any more", producer.Producer, producer.Epoch)
	}
	written := transactions.WriteMarkers(r.Context(), &wire.WriteMarkers{Markers: []wire.TransactionMarker{{
		Identity: producer, CoordinatorEpoch: -1, Partitions: open.Transactions[at].Partitions,
	}}})
	for i := range open.Transactions[at].Partitions {
		if err := written.Result(0, i); err != nil {
			return err
		}
	}
	return nil
}
