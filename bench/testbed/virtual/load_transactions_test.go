//go:build synctests

package virtual_test

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/troupe-mq/troupe/bench/history"
)

// processorGroup reads ordersTopic.
const processorGroup = "processors"

// startTransactions starts the two programs that write transfers, as package history describes them. The processor turns orders
// into transfers. The teller invents its orders, so it knows the outcome of each. Both start anew after an error.
func (l *load) startTransactions() {
	l.recorder.Topic(0, "teller", 1, history.Orders)
	orders := l.judged.NewWriter("teller", history.Place{Topic: "teller"})
	told, processed := l.progress.add("the teller", 3), l.progress.add("the processor", 3)
	l.writers.Go(func() {
		for l.rest(l.writing) {
			l.report("teller", l.tell(orders, told))
		}
	})
	l.readers.Go(func() {
		for l.rest(l.reading) {
			l.report("processor", l.process(processed))
		}
	})
}

// transactionTimeout is also how long the programs wait for one step.
const transactionTimeout = 8 * time.Second

func (l *load) transactional(id string, options ...kgo.Opt) []kgo.Opt {
	if !l.NewProtocols {
		options = append(options, kgo.MaxVersions(kversion.V3_5_0()))
	}
	return append(options, kgo.TransactionalID(id), kgo.TransactionTimeout(transactionTimeout))
}

// transfer writes the debits and credits of orders, in different partitions.
func transfer(c *kgo.Client, orders ...[]byte) error {
	var first kgo.FirstErrPromise
	for _, order := range orders {
		for partition := range int32(2) {
			entry := &kgo.Record{Topic: accountsTopic, Partition: partition, Value: history.EntryValue(order, partition == 1)}
			c.Produce(context.Background(), entry, first.Promise())
		}
	}
	if err := c.Flush(within(transactionTimeout)); err != nil {
		return err
	}
	return first.Err()
}

var errNotCommitted = errors.New("the program has chosen not to commit")

// tell commits most transactions, aborts some after a rest, and abandons a few.
func (l *load) tell(orders *history.Writer, advanced func()) error {
	c := l.newClient(l.transactional("teller")...)
	defer c.Close()
	for ok := true; ok; ok = l.rest(l.writing) {
		if err := begin(c); err != nil {
			return err
		}
		number := orders.Sending(l.now())
		err := transfer(c, history.Value(orders.ID, number, 0))
		if abandons := number%23 == 22; err != nil || abandons || number%3 == 2 {
			orders.Fail(number, history.Aborted, cmp.Or(err, errNotCommitted), l.now())
			if err != nil || abandons {
				return err
			}
			l.rest(l.writing)
			if err := c.EndTransaction(within(transactionTimeout), kgo.TryAbort); err != nil {
				return err
			}
			continue
		}
		if err := c.EndTransaction(within(transactionTimeout), kgo.TryCommit); err != nil {
			orders.Fail(number, history.Unknown, err, l.now())
			return err
		}
		orders.Acknowledge(number, number, l.now())
		advanced()
	}
	return nil
}

// begin begins a transaction. The first call fences the earlier producers with this id, and ends their transaction.
func begin(c *kgo.Client) error {
	if _, _, err := c.ProducerID(within(transactionTimeout)); err != nil {
		return err
	}
	return c.BeginTransaction()
}

// process writes the transfers for each poll, and the offset after it, in one transaction.
func (l *load) process(advanced func()) error {
	session, err := kgo.NewGroupTransactSession(l.options(l.transactional("processor",
		kgo.ConsumerGroup(processorGroup), kgo.InstanceID("processor"), kgo.ConsumeTopics(ordersTopic))...)...)
	if err != nil {
		return err
	}
	defer session.Close()
	for ok := true; ok; ok = l.rest(l.reading) {
		if err := begin(session.Client()); err != nil { // before the poll, which waits for the offsets of an open transaction
			return err
		}
		fetches := session.PollFetches(l.reading)
		if err := fetches.Err(); err != nil {
			return err
		}
		var orders [][]byte
		fetches.EachRecord(func(r *kgo.Record) { orders = append(orders, r.Value) })
		if err := transfer(session.Client(), orders...); err != nil {
			return err
		}
		committed, err := session.End(within(transactionTimeout), kgo.TryCommit)
		if err != nil {
			return err
		}
		if committed {
			advanced()
		}
	}
	return nil
}
