package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Transaction is a transaction of a TransactionalProducer. Many goroutines may use it at the same time.
//
//	open --Commit--> records acknowledged, offsets accepted --> commit sent until it is answered --> ended
//	  '---- Abort, any failure, or TransactionTimeout --------> abort sent until it is answered ----^
//
// The client sends the commit or abort in the background, until the coordinator answers. So the transaction ends even if the context of
// Commit ends before the answer.
type Transaction struct {
	producer *TransactionalProducer
	identity wire.ProducerIdentity
	records  *Producer // writes only the records of this transaction
	written  func(Record, error)
	timer    *time.Timer
	ctx      context.Context // canceled by the first failure
	cancel   context.CancelFunc
	done     chan struct{} // closed when the transaction has ended

	mu      sync.Mutex
	ending  bool  // Commit or Abort was called
	used    bool  // the brokers may know of the transaction
	err     error // first failure: the transaction cannot be committed
	aborted error // why the client has decided to abort; nil otherwise
	outcome error // set before done is closed; nil if the transaction was committed
	consumedPositions
}

// newTransaction begins a transaction. The caller holds the mutex of the producer.
func newTransaction(p *TransactionalProducer) (*Transaction, error) {
	t := &Transaction{producer: p, identity: p.identity, done: make(chan struct{})}
	t.positioned = make(chan struct{})
	t.written = func(_ Record, err error) {
		if err != nil {
			_ = t.fail(err) // Commit returns this error
		}
	}
	var err error
	if t.records, err = p.client.newProducer(p.cfg, t); err != nil {
		return nil, err
	}
	t.ctx, t.cancel = context.WithCancel(p.ctx)
	t.mu.Lock() // expire may run at once, and needs t.timer
	t.timer = time.AfterFunc(p.cfg.TransactionTimeout, t.expire)
	t.mu.Unlock()
	return t, nil
}

// Produce queues records, and returns before they are acknowledged. Commit waits for the acknowledgements. Produce waits only for the
// metadata of a topic that the client does not know yet, and for room in the producer's buffer. After an error, the transaction can
// no longer be committed.
//
// The caller must not change Key, Value and Headers before the transaction has ended.
func (t *Transaction) Produce(ctx context.Context, records ...Record) error {
	for _, r := range records {
		t.mu.Lock()
		err := t.checkOpen()
		t.used = t.used || err == nil
		t.mu.Unlock()
		if err != nil {
			return err
		}
		err = t.records.Produce(ctx, r, t.written)
		if errors.Is(err, ErrClosed) {
			err = errTransactionEnded
		}
		if err != nil {
			return t.fail(err) // a commit without this record would be incomplete
		}
	}
	return nil
}

// checkOpen returns an error if nothing can be added to the transaction. The caller holds the mutex.
func (t *Transaction) checkOpen() error {
	if t.err == nil && t.ending {
		return errTransactionEnded
	}
	return t.err
}

var errTransactionEnded = errors.New("client: the transaction has already been committed or aborted")

// fail stores the first failure and returns it. All records that are not acknowledged yet fail, too.
func (t *Transaction) fail(err error) error {
	t.mu.Lock()
	first := t.err == nil
	if first {
		t.err = err
	}
	err = t.err
	t.mu.Unlock()
	if first {
		t.cancel()
		t.records.drop(err)
	}
	return err
}

func (t *Transaction) failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

var errTooLong = errors.New("the transaction took too long")

// expire aborts the transaction after TransactionTimeout. The coordinator aborts it after the same time.
func (t *Transaction) expire() {
	err := fmt.Errorf("%w: it was open for %s: make it smaller, or see WithTransactionTimeout", errTooLong, t.producer.cfg.TransactionTimeout)
	_ = t.fail(withLastError(err, t.records.problem())) // Commit returns this error
	t.Abort()
}

// Commit commits the transaction once all its records are acknowledged. If Commit returns nil, consumers will get all records, and the
// offsets from CommitOffsets are committed. An error that wraps ErrAborted means that nothing was committed, and a new transaction may be
// tried.
//
// If ctx ends before all records and offsets are acknowledged, the transaction is aborted. Once they are acknowledged, the client sends the
// commit to the coordinator. If ctx ends before the coordinator answers, the outcome is unknown. Call Commit again to wait for the outcome.
// TransactionalProducer.Begin and GroupConsumer.Poll also wait for the outcome.
func (t *Transaction) Commit(ctx context.Context) error {
	if t.startEnding() {
		err := t.prepare(ctx)
		if err != nil {
			err = t.fail(err)
		}
		t.decide(err)
	}
	select {
	case <-t.done:
		return t.outcome
	case <-ctx.Done():
	}
	t.mu.Lock()
	aborted := t.aborted
	t.mu.Unlock()
	if aborted != nil {
		return abortedBecause(aborted)
	}
	return fmt.Errorf("the outcome of the transaction is unknown: call Commit again to wait for it: %w", withLastError(ctx.Err(), t.producer.obstacle()))
}

// Abort aborts the transaction. It does nothing if the transaction has ended or Commit was called, so a program can defer Abort
// directly after Begin. Abort does not wait for the coordinator, but the next transaction begins only after the abort.
func (t *Transaction) Abort() {
	if t.startEnding() {
		t.decide(t.fail(errProgramAborts))
	}
}

var errProgramAborts = errors.New("the program has aborted it")

func abortedBecause(err error) error { return fmt.Errorf("%w: %w", ErrAborted, err) }

// startEnding marks the transaction as ending. It returns true only for the first call.
func (t *Transaction) startEnding() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := !t.ending
	t.ending = true
	return first
}

// prepare sends the offsets, and waits until all records and offsets of the transaction are acknowledged.
func (t *Transaction) prepare(ctx context.Context) error {
	t.records.outstanding.close() // makes Produce fail on other goroutines
	t.records.endLingerAll()      // sends the last records now, so that they do not wait for the offsets
	if err := t.sendOffsets(ctx); err != nil {
		return err
	}
	if err := t.records.Flush(ctx); err != nil {
		return err
	}
	return t.failure()
}

// decide commits the transaction if failure is nil, and otherwise aborts it. A goroutine sends the decision until the
// coordinator answers. Before an abort, decide moves the consumers back to their positions before the transaction.
func (t *Transaction) decide(failure error) {
	t.timer.Stop()
	if failure != nil {
		t.mu.Lock()
		t.aborted = failure
		t.mu.Unlock()
		t.rewindConsumers()
	}
	if !t.producer.inBackground(func() { t.end(failure) }) {
		t.stopConsumers(ErrClosed) // does nothing if rewindConsumers was called above
		t.settle(withLastError(ErrClosed, failure))
	}
}

// end sends the decision and ends the transaction.
func (t *Transaction) end(failure error) {
	t.mu.Lock()
	used := t.used
	t.mu.Unlock()
	switch {
	case used:
		t.settle(t.sendDecision(failure))
	case failure != nil:
		t.settle(abortedBecause(failure))
	default:
		t.settle(nil)
	}
	<-t.producer.turn
}

// sendDecision sends the decision until the coordinator has answered, and returns the outcome.
func (t *Transaction) sendDecision(failure error) error {
	p := t.producer
	q := wire.EndTransaction{ID: p.id, Identity: t.identity, Commit: failure == nil, Version: wire.TransactionV2}
	next, repeated, err := p.ask(&q)
	if q.Commit && errors.Is(err, wire.InvalidTxnState) {
		failure = err // the coordinator has aborted the transaction, usually after its timeout
		q.Commit = false
		next, _, err = p.ask(&q) // the answer to an abort has the next epoch
	}
	unknown := q.Commit && err != nil && (repeated || errors.Is(err, ErrClosed)) // an attempt without an answer may have committed
	switch {
	case err == nil:
		p.proceed(next, nil)
	case unknown, errors.Is(err, ErrFenced), errors.Is(err, ErrClosed):
		p.proceed(noIdentity, err)
	default: // for example, the coordinator has removed a transactional id that was idle for days
		p.initialize(t.identity)
	}
	switch {
	case unknown:
		err = fmt.Errorf("the outcome of the transaction is unknown: %w", err)
		t.stopConsumers(err)
		return err
	case failure == nil && err == nil:
		t.advanceConsumers()
		return nil
	}
	t.rewindConsumers()
	if errors.Is(err, ErrFenced) {
		return err
	}
	return abortedBecause(cmp.Or(failure, err))
}

// settle ends the transaction. Its records have been acknowledged or dropped.
func (t *Transaction) settle(outcome error) {
	_ = t.records.Close() // Close fails only if a callback of t.records calls it
	t.cancel()
	t.mu.Lock()
	t.outcome = outcome
	t.mu.Unlock()
	close(t.done)
}
