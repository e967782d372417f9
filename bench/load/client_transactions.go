package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transacting is franz-go with transactions. Its producers commit at a fixed interval, and whenever they flush.
type transacting struct {
	interval    time.Duration // time between two commits; 0 if producers commit only when they flush
	uncommitted bool          // whether consumers use read_uncommitted instead of read_committed
}

// newProducer implements client.
func (t transacting) newProducer(ctx context.Context, s *system, w workload) (producer, error) {
	plain, err := franz{}.start(ctx, s, w, kgo.TransactionalID("load"))
	if err != nil {
		return nil, err
	}
	return &transactingProducer{franzProducer: plain, interval: t.interval}, nil
}

// newConsumer implements client.
func (t transacting) newConsumer(s *system, w workload, fromEnd bool) (consumer, error) {
	isolation := kgo.ReadCommitted()
	if t.uncommitted {
		isolation = kgo.ReadUncommitted()
	}
	return franz{}.consume(s, w, fromEnd, kgo.FetchIsolationLevel(isolation))
}

type transactingProducer struct {
	*franzProducer
	interval time.Duration
	begun    time.Time // start of the open transaction; zero if none is open
	failed   error     // errors of earlier commits; the next flush returns these errors
}

func (p *transactingProducer) produce(ctx context.Context, value []byte, done func(error)) {
	if !p.begun.IsZero() && p.interval > 0 && time.Since(p.begun) >= p.interval {
		p.failed = errors.Join(p.failed, p.commit(ctx))
	}
	if p.begun.IsZero() {
		if err := p.client.BeginTransaction(); err != nil {
			done(err)
			return
		}
		p.begun = time.Now()
	}
	p.franzProducer.produce(ctx, value, done)
}

func (p *transactingProducer) flush(ctx context.Context) error {
	err := errors.Join(p.failed, p.commit(ctx))
	p.failed = nil
	return err
}

func (p *transactingProducer) commit(ctx context.Context) error {
	if p.begun.IsZero() {
		return nil
	}
	p.begun = time.Time{}
	return errors.Join(p.client.Flush(ctx), p.client.EndTransaction(ctx, kgo.TryCommit))
}

// thrice is franz-go with producers that send each record three times, and wait for each answer. The scenario
// "transactions" compares these producers with transactions of one record, because such a transaction also needs three log writes.
type thrice struct{ franz }

// newProducer implements client.
func (thrice) newProducer(ctx context.Context, s *system, w workload) (producer, error) {
	plain, err := franz{}.start(ctx, s, w)
	return thriceProducer{plain}, err
}

type thriceProducer struct{ *franzProducer }

func (p thriceProducer) produce(ctx context.Context, value []byte, done func(error)) {
	var err error
	for range 3 {
		err = errors.Join(err, p.client.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr())
	}
	done(err)
}
