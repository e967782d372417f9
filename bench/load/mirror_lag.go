package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
)

func (z *mirrorSizes) measureLag(ctx context.Context, b *mirrorBed) ([]figure, error) {
	source := *b.source
	source.otherClients = b.target.processes[0] // so its CPU time is no disturbance
	var p50, p99, whole []float64
	var disturbance string
	for round := range 1 + z.rounds {
		w, err := b.follow(ctx, fmt.Sprint("lag-", round))
		if err != nil {
			return nil, err
		}
		w.duration = z.duration
		across := &acrossMirror{target: b.target}
		took, err := latency(ctx, across, &source, w)
		if err = errors.Join(err, b.deleteMirror(ctx, w.topic)); err != nil {
			return nil, err
		}
		if round > 0 { // the first round warms the brokers up
			lag := across.lag()
			p50, p99, whole = append(p50, millis(lag.P50)), append(p99, millis(lag.P99)), append(whole, millis(took.consumed.P99))
			disturbance = cmp.Or(disturbance, took.cost.Disturbance())
		}
	}
	return []figure{
		spreadOf("from the source's acknowledgement to a consumer at Troupe, p50", p50, "ms", ""),
		spreadOf("from the source's acknowledgement to a consumer at Troupe, p99", p99, "ms", disturbance),
		spreadOf("from the intended send time to a consumer at Troupe, p99", whole, "ms", ""),
	}, nil
}

// acrossMirror is a client for the function latency. It produces at the source, and consumes at the target.
type acrossMirror struct {
	target                 *system
	acknowledged, consumed recordTimes
}

func (a *acrossMirror) newProducer(ctx context.Context, s *system, w workload) (producer, error) {
	p, err := franz{}.newProducer(ctx, s, w)
	return timedProducer{p, &a.acknowledged}, err
}

func (a *acrossMirror) newConsumer(_ *system, w workload, fromEnd bool) (consumer, error) {
	c, err := franz{}.newConsumer(a.target, w, fromEnd)
	return timedConsumer{c, &a.consumed}, err
}

// lag returns the times from the acknowledgements to the consumer. A record that overtakes its acknowledgement has 0.
func (a *acrossMirror) lag() measure.Quantiles {
	var took []time.Duration
	for id, at := range a.consumed.at {
		took = append(took, max(at.Sub(a.acknowledged.at[id]), 0))
	}
	return measure.NewQuantiles(took)
}

// recordTimes has a time for each measured record. The intended send time identifies the record.
type recordTimes struct {
	mu sync.Mutex
	at map[uint64]time.Time
}

func (t *recordTimes) note(value []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at == nil {
		t.at = make(map[uint64]time.Time)
	}
	if value[atCounted] == 1 {
		t.at[binary.BigEndian.Uint64(value[atSentTime:])] = time.Now()
	}
}

// timedProducer notes when each record is acknowledged.
type timedProducer struct {
	producer
	times *recordTimes
}

func (p timedProducer) produce(ctx context.Context, value []byte, done func(error)) {
	p.producer.produce(ctx, value, func(err error) {
		p.times.note(value)
		done(err)
	})
}

// timedConsumer notes when each record arrives. It leaves out the short records of mirrorBed.follow.
type timedConsumer struct {
	consumer
	times *recordTimes
}

func (c timedConsumer) poll(ctx context.Context, each func(value []byte)) error {
	return c.consumer.poll(ctx, func(value []byte) {
		if len(value) >= latencyBytes {
			c.times.note(value)
			each(value)
		}
	})
}
