package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// TransactionalProducer writes records in transactions. Consumers get all records of a transaction or none, even if the records
// are in several topics. A producer has one transaction at a time. Many goroutines may use the producer at the same time.
//
//	err := p.Transact(ctx, func(t *client.Transaction) error {
//		return t.Produce(ctx, debit, credit)
//	})
//
// To consume, transform and produce exactly once, use GroupConsumer.Transact.
type TransactionalProducer struct {
	client *Client
	id     wire.TransactionalID
	cfg    ProducerConfig
	ctx    context.Context // canceled when the producer ends
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	turn   chan struct{} // full during the initialization, and from Begin to the end of the transaction; capacity 1

	mu       sync.Mutex
	closed   bool
	current  *Transaction          // last transaction; nil before the first
	identity wire.ProducerIdentity // producer id and epoch of the next transaction
	err      error                 // why there will be no further transaction
	problem  error                 // temporary failure of the last request; nil after a success
}

// NewTransactionalProducer returns a producer with this transactional id. It fences the older producer with the same
// id, and aborts the open transaction of the older producer. So a program keeps its id when it restarts, and every running copy of the
// program needs an id of its own.
func (cl *Client) NewTransactionalProducer(id string, options ...ProducerOption) (*TransactionalProducer, error) {
	cfg := DefaultProducerConfig()
	for _, option := range options {
		option(&cfg)
	}
	orDefault(&cfg.TransactionTimeout, defaultTransactionTimeout)
	if err := cfg.validateTransactional(id); err != nil {
		return nil, err
	}
	p := &TransactionalProducer{
		client: cl, id: wire.TransactionalID(id), cfg: cfg, turn: make(chan struct{}, 1), identity: noIdentity,
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	if err := cl.subscribe(p); err != nil {
		p.cancel()
		return nil, err
	}
	p.turn <- struct{}{}
	p.tasks.Go(func() {
		// Initialize now and not in the first Begin. The initialization aborts an open transaction of the former producer, and
		// read_committed consumers cannot read beyond this transaction until it has ended.
		p.initialize(noIdentity)
		<-p.turn
	})
	return p, nil
}

// defaultTransactionTimeout is the default of transaction.timeout.ms in Kafka's clients.
const defaultTransactionTimeout = time.Minute

func (c *ProducerConfig) validateTransactional(id string) error {
	switch err := c.Validate(); {
	case err != nil:
		return err
	case id == "":
		return errors.New("transactional producer: the transactional id is empty: give each running copy of the program a name of its own")
	case c.Acks != AcksAll || c.NotIdempotent:
		return errors.New("transactional producer: transactions need AcksAll, and NotIdempotent must be false")
	case c.TransactionTimeout < time.Millisecond || c.TransactionTimeout.Milliseconds() > math.MaxInt32:
		return fmt.Errorf("transactional producer: TransactionTimeout is %s: want 1 ms to 24 days", c.TransactionTimeout)
	}
	return nil
}

// Begin begins a transaction. It waits until the previous transaction has ended. The first call waits until the
// coordinator has initialized the producer. The caller must end the transaction with Commit or Abort. After
// TransactionTimeout, the coordinator aborts the transaction.
//
// The error wraps ErrFenced if a newer producer with the same transactional id has started, or an operator has aborted a transaction of
// this producer.
func (p *TransactionalProducer) Begin(ctx context.Context) (*Transaction, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	select {
	case p.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("begin a transaction of %s: %w", p.id, withLastError(ctx.Err(), p.obstacle()))
	case <-p.ctx.Done():
		return nil, ErrClosed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.err
	if p.closed {
		err = ErrClosed
	}
	if err == nil {
		p.current, err = newTransaction(p)
	}
	if err != nil {
		<-p.turn
		return nil, err
	}
	return p.current, nil
}

// obstacle returns why Begin, Commit or Close has to wait.
func (p *TransactionalProducer) obstacle() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.problem, errTransactionOpen)
}

var errTransactionOpen = errors.New("the last transaction with this transactional id has not ended")

// Transact calls f with a new transaction and commits it. If f returns an error, the transaction is aborted, and Transact returns that
// error. If the brokers abort the transaction for a temporary reason, Transact calls f again with another transaction. So f should have no
// effects outside of the transaction.
//
// If ctx ends during the commit, the outcome is unknown, unless the error wraps ErrAborted.
func (p *TransactionalProducer) Transact(ctx context.Context, f func(*Transaction) error) error {
	return p.client.repeatAborted(ctx, func() error { return p.transactOnce(ctx, f) })
}

func (p *TransactionalProducer) transactOnce(ctx context.Context, f func(*Transaction) error) error {
	t, err := p.Begin(ctx)
	if err != nil {
		return err
	}
	defer t.Abort() // has no effect after Commit
	if err := f(t); err != nil {
		if failure := t.failure(); failure != nil && errors.Is(err, failure) {
			return t.Commit(ctx) // the transaction has failed: Commit aborts it, and returns the cause
		}
		return err
	}
	return t.Commit(ctx)
}

// repeatAborted calls try, and repeats the call after each abort for a temporary reason, until ctx ends.
func (cl *Client) repeatAborted(ctx context.Context, try func() error) error {
	for failures := 1; ; failures++ {
		err := try()
		if err == nil && failures > 1 {
			cl.reportRetry("", -1, nil)
		}
		again := repeatable(err) || errors.Is(err, errTooLong) && failures <= maxTooLong
		if err == nil || ctx.Err() != nil || !errors.Is(err, ErrAborted) || !again {
			return err
		}
		cl.reportRetry("", -1, err)
		if pauseErr := cl.pause(ctx, failures); pauseErr != nil {
			return withLastError(pauseErr, err)
		}
	}
}

// maxTooLong is how often a transaction is repeated after it took too long. A repetition helps a program that was suspended, but not a
// program that is always too slow.
const maxTooLong = 2

// repeatable reports whether a new transaction may succeed after one that was aborted with this error. The codes of
// fenced producers are included, because partitions and groups also return them after a timeout of the transaction. If
// a newer producer has really fenced this one, the transaction ends with ErrFenced instead.
func repeatable(err error) bool {
	switch wire.Code(err) {
	case wire.TransactionAbortable, wire.InvalidTxnState, wire.InvalidProducerEpoch, wire.ProducerFenced, wire.InvalidProducerIDMapping, wire.UnknownProducerID,
		wire.OutOfOrderSequenceNumber, wire.UnknownMemberID, wire.IllegalGeneration, wire.StaleMemberEpoch, wire.FencedMemberEpoch:
		return true
	default:
		return retriable(err) || errors.Is(err, ErrNotDelivered) || errors.Is(err, ErrNotOwned)
	}
}

// initialize gets the producer id and epoch for the next transaction. The coordinator fences older producers, and aborts an open
// transaction. The parameter is the identity that the producer has now, or noIdentity for a new producer. If the request has an identity,
// the coordinator checks it, and refuses a producer that a newer one has replaced.
func (p *TransactionalProducer) initialize(current wire.ProducerIdentity) {
	id := string(p.id)
	next, _, err := p.ask(&wire.InitProducerID{
		TransactionalID: &id, TimeoutMillis: int32(p.cfg.TransactionTimeout.Milliseconds()),
		Producer: current.Producer, Epoch: current.Epoch, ClientID: p.client.cfg.Software,
	})
	if err == nil {
		p.client.refresh.want(wire.TransactionsTopic, false) // the topic exists by now, and its leaders are the coordinators
		p.client.refresh.request()
	}
	p.proceed(next, err)
}

// proceed stores the identity of the next transaction, or why there is none.
func (p *TransactionalProducer) proceed(next wire.ProducerIdentity, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.identity, p.err = next, err
}

// ask sends a request to the transaction coordinator until it is answered, and returns the next identity. It stops only after
// a permanent error, or when the producer ends. If the result "repeated" is true, an earlier attempt may have succeeded.
func (p *TransactionalProducer) ask(q wire.TransactionRequest) (next wire.ProducerIdentity, repeated bool, err error) {
	for failures := 1; ; failures++ {
		reply, err := p.client.askTransaction(p.ctx, q)
		if err == nil {
			err = reply.Failure()
		}
		retry := retriable(err) || errors.Is(err, context.DeadlineExceeded)
		p.mu.Lock()
		if p.problem = nil; retry {
			p.problem = err
		}
		p.mu.Unlock()
		if retry || failures > 1 && err == nil {
			p.client.reportRetry("", -1, err)
		}
		switch {
		case err == nil:
			return reply.(*wire.TransactionProducer).Next, failures > 1, nil
		case p.ctx.Err() != nil:
			return noIdentity, true, ErrClosed
		case errors.Is(err, wire.ProducerFenced), errors.Is(err, wire.InvalidProducerEpoch):
			return noIdentity, failures > 1, fmt.Errorf("transactional id %s: %w", p.id, ErrFenced)
		case !retry:
			return noIdentity, failures > 1, fmt.Errorf("transactional id %s: %w", p.id, err)
		}
		if p.client.pause(p.ctx, failures) != nil {
			return noIdentity, true, ErrClosed
		}
	}
}

// inBackground runs f on a goroutine that Close waits for. It returns false if the producer has ended.
func (p *TransactionalProducer) inBackground(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return false
	}
	p.tasks.Go(f)
	return true
}

// Close aborts an open transaction. If a commit has begun, Close waits for its outcome, for ten seconds at most.
func (p *TransactionalProducer) Close() error {
	p.mu.Lock()
	first, last := !p.closed, p.current
	p.closed = true
	p.mu.Unlock()
	if !first {
		p.tasks.Wait()
		return nil
	}
	var err error
	if last != nil {
		last.Abort()
		timer := time.NewTimer(closeTimeout)
		defer timer.Stop()
		select {
		case p.turn <- struct{}{}:
		case <-p.ctx.Done():
		case <-timer.C:
			err = fmt.Errorf("transactional id %s: closed before the end of the last transaction: %w", p.id, p.obstacle())
		}
	}
	p.client.unsubscribe(p)
	p.stop()
	return err
}

func (p *TransactionalProducer) stop() {
	p.mu.Lock()
	p.cancel() // no new task after this
	p.mu.Unlock()
	p.tasks.Wait()
}

// clusterChanged implements subscriber. The requests of the producer retry by themselves.
func (p *TransactionalProducer) clusterChanged() {}

// abandon implements subscriber: the connections have been closed.
func (p *TransactionalProducer) abandon() {
	p.mu.Lock()
	p.closed = true
	last := p.current
	p.mu.Unlock()
	if last != nil {
		_ = last.fail(ErrClosed) // Commit returns this error
		last.Abort()
	}
	p.stop()
}
