package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
)

// produce sends w.records records as fast as the brokers accept them, and measures the time and the CPU time.
func produce(ctx context.Context, c client, s *system, w workload) (run, error) {
	p, err := startProducers(ctx, c, s, w)
	if err != nil {
		return run{}, err
	}
	defer p.close()
	if err := w.touchMemory(); err != nil {
		return run{}, err
	}
	before := p.batches()
	cost, err := measureCost(s.pids(), nil, func() error { return p.send(ctx, w.records) })
	r := newRun(w.records, w, cost)
	r.batches = p.batches() - before
	return r, err
}

// producers holds the producers of a workload, ready to be measured.
type producers struct {
	each  []producer
	value []byte
}

// startProducers creates the topic and the producers. It sends some records first, so that the memory of clients and brokers
// grows to its usual size before the measurement.
func startProducers(ctx context.Context, c client, s *system, w workload) (*producers, error) {
	if err := createTopic(ctx, s, w); err != nil {
		return nil, err
	}
	p := &producers{value: make([]byte, w.valueBytes)}
	_, _ = rand.Read(p.value) // never fails
	for range w.producers {
		one, err := c.newProducer(ctx, s, w)
		if err != nil {
			p.close()
			return nil, err
		}
		p.each = append(p.each, one)
	}
	if err := p.send(ctx, warmUp(w)); err != nil {
		p.close()
		return nil, fmt.Errorf("warm up: %w", err)
	}
	return p, nil
}

// warmUp returns the number of records that startProducers sends.
func warmUp(w workload) int64 { return w.records/20 + 1 }

// send sends n records and waits for their acknowledgements. It returns the first error.
func (p *producers) send(ctx context.Context, n int64) error {
	var first atomic.Pointer[error]
	done := func(err error) {
		if err != nil {
			first.CompareAndSwap(nil, &err)
		}
	}
	var sending sync.WaitGroup
	for i, one := range p.each {
		count := n / int64(len(p.each))
		if i == 0 {
			count += n % int64(len(p.each))
		}
		sending.Go(func() {
			for range count {
				one.produce(ctx, p.value, done)
			}
			done(one.flush(ctx))
		})
	}
	sending.Wait()
	if err := first.Load(); err != nil {
		return fmt.Errorf("a record was not acknowledged: %w", *err)
	}
	return nil
}

func (p *producers) batches() (n int64) {
	for _, one := range p.each {
		n += one.batches()
	}
	return n
}

func (p *producers) close() {
	for _, one := range p.each {
		one.close()
	}
}
