package nativetest

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// transactions has the state of the transaction coordinator. The producer epoch grows after each transaction, as in
// wire.TransactionV2. The coordinator writes the markers and completes the transaction in one step, so no transaction is ever in the state
// PrepareCommit or PrepareAbort.
type transactions struct {
	byID      map[wire.TransactionalID]*transaction
	intercept func(q wire.TransactionRequest, answer func() wire.TransactionReply) (wire.TransactionReply, error)
}

type transaction struct {
	wire.TransactionDescription

	offsets map[wire.GroupID]map[wire.TopicNamePartition]wire.FetchedOffset // applied if the transaction commits
}

// abortedTransaction is an aborted transaction in one partition. Consumers with read_committed skip its records.
type abortedTransaction struct {
	wire.AbortedTransaction

	marker wire.Offset // offset of the abort marker
}

// maxTransactionTimeout is transaction.max.timeout.ms.
const maxTransactionTimeout = 15 * time.Minute

// InterceptTransactions makes the broker call f for each request to a transaction coordinator. The client gets the reply or the
// error that f returns. The coordinator carries out the request only when f calls answer, which returns the coordinator's
// reply. So a test can simulate a lost request or a lost reply.
func (b *Broker) InterceptTransactions(f func(q wire.TransactionRequest, answer func() wire.TransactionReply) (wire.TransactionReply, error)) {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	b.cluster.transactions.intercept = f
}

// ExpireTransactions aborts all open transactions, as if they had timed out.
func (b *Broker) ExpireTransactions() {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.transactions.byID {
		if t.State == wire.TransactionOngoing {
			c.end(t, false)
		}
	}
}

// ForgetTransaction removes a transactional id from its coordinator. An open transaction of this id then stays open in the partitions.
func (b *Broker) ForgetTransaction(id wire.TransactionalID) {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	delete(b.cluster.transactions.byID, id)
}

// AskTransaction replies like a transaction coordinator.
func (b *Broker) AskTransaction(_ context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	c := b.cluster
	c.mu.Lock()
	intercept := c.transactions.intercept
	c.mu.Unlock()
	answer := func() wire.TransactionReply {
		c.mu.Lock()
		defer c.mu.Unlock()
		return b.transact(q)
	}
	if intercept != nil {
		return intercept(q, answer)
	}
	return answer(), nil
}

func (b *Broker) transact(q wire.TransactionRequest) wire.TransactionReply {
	c := b.cluster
	switch q := q.(type) {
	case *wire.InitProducerID:
		next, err := b.initialize(q)
		return &wire.TransactionProducer{Next: next, Err: err}
	case *wire.EndTransaction:
		next, err := c.endTransaction(q)
		return &wire.TransactionProducer{Next: next, Err: err}
	case *wire.AddPartitions:
		reply := &wire.AddedPartitions{Errs: make([]error, len(q.Partitions))}
		t, err := c.ongoing(q.ID, q.Identity)
		if reply.Err = err; err == nil {
			t.Partitions = append(t.Partitions, q.Partitions...)
		}
		return reply
	case *wire.DescribeTransaction:
		if t := c.transactions.byID[q.ID]; t != nil {
			return new(t.TransactionDescription)
		}
		return &wire.TransactionDescription{ID: q.ID, Err: wire.TransactionalIDNotFound}
	}
	return &wire.AddedPartitions{Err: wire.InvalidRequest}
}

// initialize fences the former producer of a transactional id, and aborts its transaction.
func (b *Broker) initialize(q *wire.InitProducerID) (wire.ProducerIdentity, error) {
	c := b.cluster
	timeout := time.Duration(q.TimeoutMillis) * time.Millisecond
	if timeout <= 0 || timeout > maxTransactionTimeout {
		return wire.ProducerIdentity{}, wire.Errorf(wire.InvalidTransactionTimeout,
			"the transaction timeout of %s is not between 1 ms and %s", timeout, maxTransactionTimeout)
	}
	t := c.transactions.byID[q.Transaction()]
	if t == nil {
		c.producer++
		t = &transaction{TransactionDescription: wire.TransactionDescription{
			ID: q.Transaction(), Coordinator: b.id, Identity: wire.ProducerIdentity{Producer: c.producer, Epoch: -1},
		}}
		c.transactions.byID[t.ID] = t
	} else if q.Producer != wire.NoProducer {
		switch asked := (wire.ProducerIdentity{Producer: q.Producer, Epoch: q.Epoch}); {
		case asked.Producer == t.Identity.Producer && asked.Epoch == t.Identity.Epoch-1:
			return t.Identity, nil // a retry
		case asked != t.Identity:
			return wire.ProducerIdentity{}, wire.ProducerFenced
		}
	}
	if t.State == wire.TransactionOngoing {
		c.end(t, false)
	}
	t.Identity.Epoch++
	t.State, t.Timeout, t.ClientID, t.ClientHost = wire.TransactionEmpty, timeout, q.ClientID, q.ClientHost
	return t.Identity, nil
}

func (c *cluster) endTransaction(q *wire.EndTransaction) (wire.ProducerIdentity, error) {
	t := c.transactions.byID[q.ID]
	if t == nil || t.Identity.Producer != q.Identity.Producer {
		return wire.ProducerIdentity{}, wire.InvalidProducerIDMapping
	}
	completed := t.State == wire.TransactionCompleteCommit || t.State == wire.TransactionCompleteAbort
	switch {
	case completed && q.Identity.Epoch == t.Identity.Epoch-1:
		if q.Commit != (t.State == wire.TransactionCompleteCommit) {
			return wire.ProducerIdentity{}, wire.InvalidTxnState
		}
		return t.Identity, nil // a retry
	case q.Identity != t.Identity:
		return wire.ProducerIdentity{}, wire.ProducerFenced
	case q.Commit && t.State != wire.TransactionOngoing:
		return wire.ProducerIdentity{}, wire.InvalidTxnState
	}
	c.end(t, q.Commit)
	return t.Identity, nil
}

// end writes the markers of a transaction, applies or drops its offsets, and increments the producer epoch.
func (c *cluster) end(t *transaction, commit bool) {
	t.Identity.Epoch++
	for _, at := range t.Partitions {
		if topic := c.topics[at.Topic]; topic != nil {
			topic.partitions[at.Partition].mark(t.Identity, record.Marker{Commit: commit})
		}
	}
	t.State = wire.TransactionCompleteAbort
	if commit {
		t.State = wire.TransactionCompleteCommit
		for id, offsets := range t.offsets {
			maps.Copy(c.group(id).offsets, offsets)
		}
	}
	t.offsets, t.Partitions, t.Started = nil, nil, time.Time{}
}

// ongoing returns the transaction of a producer, and begins one if none is open.
func (c *cluster) ongoing(id wire.TransactionalID, producer wire.ProducerIdentity) (*transaction, error) {
	t := c.transactions.byID[id]
	switch {
	case t == nil || t.Identity.Producer != producer.Producer:
		return nil, wire.InvalidProducerIDMapping
	case t.Identity.Epoch != producer.Epoch:
		return nil, wire.ProducerFenced
	}
	if t.State != wire.TransactionOngoing {
		t.State, t.Started = wire.TransactionOngoing, time.UnixMilli(time.Hour.Milliseconds())
	}
	return t, nil
}

// enlist adds the partition of a produce request to the transaction of the producer.
func (c *cluster) enlist(p *wire.Produce) error {
	h, _, _, err := record.Next(p.Batches)
	if err != nil {
		return err
	}
	t, err := c.ongoing(p.Transaction, wire.ProducerIdentity{Producer: h.Producer, Epoch: h.ProducerEpoch})
	if err != nil {
		return wire.InvalidProducerEpoch
	}
	at := wire.TopicNamePartition{Topic: c.byID[p.Topic].Name, Partition: p.Partition}
	if !slices.Contains(t.Partitions, at) {
		t.Partitions = append(t.Partitions, at)
	}
	return nil
}

// pending returns the offsets that the transaction will commit for a group.
func (t *transaction) pending(id wire.GroupID) map[wire.TopicNamePartition]wire.FetchedOffset {
	if t.offsets == nil {
		t.offsets = make(map[wire.GroupID]map[wire.TopicNamePartition]wire.FetchedOffset)
	}
	if t.offsets[id] == nil {
		t.offsets[id] = make(map[wire.TopicNamePartition]wire.FetchedOffset)
	}
	return t.offsets[id]
}

func (c *cluster) hasPending(id wire.GroupID, at wire.TopicNamePartition) bool {
	for _, t := range c.transactions.byID {
		if _, pending := t.offsets[id][at]; pending {
			return true
		}
	}
	return false
}

// mark ends the transaction of a producer with a marker. It does nothing if no transaction is open.
func (p *partition) mark(producer wire.ProducerIdentity, m record.Marker) {
	known := p.producers[producer.Producer]
	if known == nil || !known.open {
		return
	}
	batch := record.EncodeMarker(producer, m, 0)
	h, _ := record.ParseHeader(batch)
	if !m.Commit {
		p.aborted = append(p.aborted, abortedTransaction{wire.AbortedTransaction{Producer: producer.Producer, FirstOffset: known.first}, p.end})
	}
	known.open, known.epoch, known.recent, known.coordinator = false, producer.Epoch, nil, m.CoordinatorEpoch
	p.store(&h, batch)
}

// readable returns the end of the records that consumers may read, exclusive.
func (p *partition) readable(isolation wire.IsolationLevel) wire.Offset {
	end := p.end
	if isolation == wire.ReadCommitted {
		for _, known := range p.producers {
			if known.open {
				end = min(end, known.first)
			}
		}
	}
	return end
}

// abortedWithin returns the aborted transactions among the records from one offset to another. They are sorted by the offsets of their
// markers, and not by their first offsets.
func (p *partition) abortedWithin(from, to wire.Offset) []wire.AbortedTransaction {
	var list []wire.AbortedTransaction
	for _, a := range p.aborted {
		if a.marker >= from && a.FirstOffset < to {
			list = append(list, a.AbortedTransaction)
		}
	}
	return list
}

// ListTransactions lists the transactional ids that match the filters.
func (b *Broker) ListTransactions(_ context.Context, q *wire.ListTransactions) wire.TransactionList {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	pattern, err := regexp.Compile("^(?:" + q.Pattern + ")$")
	if err != nil {
		return wire.TransactionList{Err: wire.InvalidRegularExpression}
	}
	var list wire.TransactionList
	for _, id := range slices.Sorted(maps.Keys(c.transactions.byID)) {
		t := c.transactions.byID[id]
		if len(q.States) > 0 && !slices.ContainsFunc(q.States, func(s string) bool { return strings.EqualFold(s, string(t.State)) }) ||
			len(q.Producers) > 0 && !slices.Contains(q.Producers, t.Identity.Producer) ||
			q.Pattern != "" && !pattern.MatchString(string(id)) {
			continue
		}
		list.Transactions = append(list.Transactions, wire.ListedTransaction{
			ID: id, Producer: t.Identity.Producer, State: t.State, Coordinator: t.Coordinator, Started: t.Started,
		})
	}
	return list
}

// WriteMarkers ends transactions only in the partitions that the request names. It does not change the coordinator's state.
func (b *Broker) WriteMarkers(_ context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	var written wire.WrittenMarkers
	for _, m := range q.Markers {
		errs := make([]error, len(m.Partitions))
		for i, at := range m.Partitions {
			if p := c.topics[at.Topic].at(at.Partition); p == nil {
				errs[i] = wire.UnknownTopicOrPartition
			} else {
				p.mark(m.Identity, record.Marker{Commit: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch})
			}
		}
		written.Markers = append(written.Markers, wire.WrittenMarker{Errs: errs})
	}
	return written
}

// Producers returns the producers of a partition.
func (b *Broker) Producers(_ context.Context, topic wire.TopicID, partition int32) ([]wire.ProducerState, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.byID[topic].at(partition)
	if p == nil {
		return nil, wire.UnknownTopicOrPartition
	}
	known := p.producers
	var states []wire.ProducerState
	for _, id := range slices.Sorted(maps.Keys(known)) {
		s := wire.ProducerState{
			Producer: id, Epoch: known[id].epoch, LastSequence: -1, LastOffset: wire.NoOffset, CoordinatorEpoch: known[id].coordinator,
			LastTimestamp: time.Hour.Milliseconds(), CurrentTxnStart: wire.NoOffset,
		}
		if n := len(known[id].recent); n > 0 {
			s.LastSequence = known[id].recent[n-1].last
		}
		if known[id].open {
			s.CurrentTxnStart = known[id].first
		}
		states = append(states, s)
	}
	return states, nil
}
