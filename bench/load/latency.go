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

// latencies holds the latencies of records that were sent at a fixed rate. Each latency starts at the intended send time of the
// record, and not at the real one. So if a slow broker delays the sending, the latency includes this delay.
type latencies struct {
	acknowledged measure.Quantiles // until the producer got the acknowledgement
	consumed     measure.Quantiles // until a consumer got the record
	cost         measure.Cost
}

// The value of a record contains its intended send time, and whether the record is measured. Records of the warm-up are not measured.
const (
	atSentTime   = 0 // position of the send time in the value
	atCounted    = 8 // position of the byte that is 1 if the record is measured, and otherwise 0
	latencyBytes = 9 // smallest size of a value
)

// latency sends w.rate records per second for w.duration, whether the brokers answer or not. Before that, it sends records for a second
// to warm up.
func latency(ctx context.Context, c client, s *system, w workload) (*latencies, error) {
	if err := createTopic(ctx, s, w); err != nil {
		return nil, err
	}
	begun := time.Now()
	p, err := c.newProducer(ctx, s, w)
	if err != nil {
		return nil, err
	}
	defer p.close()
	total := int(float64(w.rate) * w.duration.Seconds())
	reader, err := startReader(ctx, c, s, w, total, begun)
	if err != nil {
		return nil, err
	}
	defer reader.stop()
	if _, err := offer(ctx, p, w, min(w.rate, total), begun, false); err != nil {
		return nil, fmt.Errorf("warm up: %w", err)
	}
	var acknowledged, consumed []time.Duration
	cost, err := measureCost(s.pids(), s.otherPids(), func() (err error) {
		if acknowledged, err = offer(ctx, p, w, total, begun, true); err == nil {
			consumed, err = reader.wait(5 * time.Second)
		}
		return err
	})
	return &latencies{measure.NewQuantiles(acknowledged), measure.NewQuantiles(consumed), cost}, err
}

// offer sends n records at w.rate. For each record, it returns the time from the intended send time to the
// acknowledgement.
func offer(ctx context.Context, p producer, w workload, n int, begun time.Time, counted bool) (took []time.Duration, err error) {
	var mu sync.Mutex
	var failed error
	start, interval := time.Now(), time.Second/time.Duration(w.rate)
	for i := range n {
		at := start.Add(time.Duration(i) * interval)
		measure.SleepUntil(at)
		value := make([]byte, max(w.valueBytes, latencyBytes))
		binary.BigEndian.PutUint64(value[atSentTime:], uint64(at.Sub(begun)))
		if counted {
			value[atCounted] = 1
		}
		p.produce(ctx, value, func(err error) {
			since := time.Since(at)
			mu.Lock()
			defer mu.Unlock()
			took, failed = append(took, since), cmp.Or(failed, err)
		})
	}
	err = p.flush(ctx)
	mu.Lock()
	defer mu.Unlock()
	return took, errors.Join(err, failed)
}

// latencyReader consumes the records of a latency run.
type latencyReader struct {
	cancel context.CancelFunc
	ended  chan struct{}
	want   int // number of records to wait for
	took   []time.Duration
	err    error
}

func startReader(ctx context.Context, c client, s *system, w workload, want int, begun time.Time) (*latencyReader, error) {
	// A consumer that looks for the end of the topic may find it late, and miss records. So only old records are skipped.
	reader, err := c.newConsumer(s, w, w.oldBytes > 0)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &latencyReader{cancel: cancel, ended: make(chan struct{}), want: want}
	go func() {
		defer close(r.ended)
		defer reader.close()
		for len(r.took) < want && r.err == nil {
			r.err = reader.poll(ctx, func(value []byte) {
				if value[atCounted] == 1 {
					r.took = append(r.took, time.Since(begun)-time.Duration(binary.BigEndian.Uint64(value[atSentTime:])))
				}
			})
		}
	}()
	return r, nil
}

// wait returns the time from the intended send time to the arrival at the consumer, for each record. It returns an error if records are
// still missing after the time d.
func (r *latencyReader) wait(d time.Duration) ([]time.Duration, error) {
	select {
	case <-r.ended:
		return r.took, r.err
	case <-time.After(d):
		r.stop()
		return nil, fmt.Errorf("%d of %d records were consumed within %s", len(r.took), r.want, d)
	}
}

func (r *latencyReader) stop() {
	r.cancel()
	<-r.ended
}
