package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

const oldPerSec = 100_000_000 // bytes that a consumer of old records reads in a second

// sampleOldRecords fills the topic and removes its records from the page cache. Then it measures twice how long a new
// record takes to reach a consumer: first alone, and then while another consumer reads the old records. It returns the
// latencies of the second measurement, and the ratio of its p99 to the p99 of the first measurement.
func sampleOldRecords(ctx context.Context, _ client, s *system, w workload) (sample, error) {
	old := w
	old.batchBytes, old.producers, old.records = 1_000_000, 2, w.oldBytes/int64(w.valueBytes)
	if _, err := sendBatches(ctx, s, old); err != nil {
		return sample{}, fmt.Errorf("write old records: %w", err)
	}
	if err := s.dropFromCache(); err != nil {
		return sample{}, err
	}
	alone, err := sampleLatency(ctx, franz{}, s, w)
	if err != nil {
		return sample{}, err
	}
	both, err := sampleLatency(ctx, lagging{}, s, w)
	if err != nil {
		return sample{}, err
	}
	both.values[addedP99] = both.values[consumeP99] / alone.values[consumeP99]
	both.disturbance = cmp.Or(alone.disturbance, both.disturbance)
	return both, nil
}

// dropFromCache writes all log segments to the disk and removes them from the page cache.
func (s *system) dropFromCache() error {
	return filepath.WalkDir(s.data, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || filepath.Ext(name) != ".log" {
			return err
		}
		return measure.DropFromCache(name)
	})
}

// lagging is franz-go with another consumer beside each producer. This consumer makes the broker read old records
// from the disk.
type lagging struct{ franz }

func (l lagging) newProducer(ctx context.Context, s *system, w workload) (producer, error) {
	p, err := l.start(ctx, s, w)
	if err != nil {
		return nil, err
	}
	other, err := startOldReader(ctx, s.addresses[0], w.topic)
	if err != nil {
		p.close()
		return nil, err
	}
	return laggingProducer{p, other}, nil
}

type laggingProducer struct {
	*franzProducer
	other *oldReader
}

// flush also returns an error if the other consumer has stopped, because the run must measure how this consumer delays new
// records.
func (p laggingProducer) flush(ctx context.Context) error {
	err := p.franzProducer.flush(ctx)
	select {
	case <-p.other.ended:
		return errors.Join(err, fmt.Errorf("the consumer of old records has ended early: %w", p.other.err))
	default:
		return err
	}
}

func (p laggingProducer) close() {
	p.other.stop()
	p.franzProducer.close()
}

// oldReader reads the first partition of a topic from the beginning, at the rate oldPerSec.
type oldReader struct {
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // why it has ended
}

func startOldReader(ctx context.Context, address, topic string) (*oldReader, error) {
	f, err := newFetcher(ctx, address, topic)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &oldReader{cancel: cancel, ended: make(chan struct{})}
	context.AfterFunc(ctx, f.close) // ends a read that waits for data
	go func() {
		defer close(r.ended)
		begun, total := time.Now(), int64(0)
		for r.err == nil {
			var n int
			n, r.err = f.fetch()
			total += int64(n)
			if r.err == nil {
				r.err = testbed.Sleep(ctx, time.Until(begun.Add(time.Duration(total)*time.Second/oldPerSec)))
			}
		}
	}()
	return r, nil
}

func (r *oldReader) stop() {
	r.cancel()
	<-r.ended
}
