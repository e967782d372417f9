package clients

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func transactional(id string) []kgo.Opt {
	return []kgo.Opt{
		kgo.TransactionalID(id), kgo.TransactionTimeout(5 * time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
}

// transact writes r.Records to r.Topic in a transaction. If r.Count is not 0, the client must be a member of a group. Then
// the client also reads up to r.Count records, writes them to r.Topic, and commits their offsets in the transaction.
func (m *franzMember) transact(ctx context.Context, r request) (a answer, err error) {
	if m.client == nil {
		options := append(transactional(r.ID), kgo.SeedBrokers(strings.Split(m.bootstrap, ",")...), kgo.Dialer(m.connections.dial))
		if m.client, err = kgo.NewClient(options...); err != nil {
			return a, err
		}
	}
	if !m.inTransaction {
		if err := m.begin(); err != nil {
			return a, err
		}
		m.inTransaction = true
	}
	if r.Count > 0 {
		patience, cancel := context.WithTimeout(ctx, time.Duration(r.Millis)*time.Millisecond)
		defer cancel()
		fetches := m.client.PollRecords(patience, r.Count)
		if err := fetches.Err0(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return a, err
		}
		for _, record := range fetches.Records() {
			a.Records = append(a.Records, fromFranz(record))
		}
	}
	var written []*kgo.Record
	for _, record := range append(r.Records, a.Records...) {
		out := toFranz(record)
		out.Topic = r.Topic
		written = append(written, out)
	}
	if err := m.client.ProduceSync(ctx, written...).FirstErr(); err != nil {
		return a, err
	}
	if r.End == "" {
		return a, nil
	}
	m.inTransaction = false
	return a, m.end(ctx, kgo.TransactionEndTry(r.End == "commit"))
}

func (m *franzMember) begin() error {
	if m.session != nil {
		return m.session.Begin()
	}
	return m.client.BeginTransaction()
}

func (m *franzMember) end(ctx context.Context, how kgo.TransactionEndTry) error {
	if m.session != nil {
		_, err := m.session.End(ctx, how) // aborts after a rebalance; the next owner of the partitions reads the records again
		return err
	}
	return m.client.EndTransaction(ctx, how)
}
