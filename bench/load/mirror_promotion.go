package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
)

// movedProducers start at the target during a promotion. Their pause depends on how often they retry.
var movedProducers = []struct {
	name    string
	options []kgo.Opt
}{
	{"that retries every 100 ms", []kgo.Opt{
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.MetadataMinAge(100 * time.Millisecond),
	}},
	{"with the defaults of franz-go", nil},
}

func (z *mirrorSizes) measurePromotion(ctx context.Context, b *mirrorBed) (found []figure, _ error) {
	seconds := make([][]float64, len(movedProducers))
	for round := range z.rounds {
		pauses, err := b.promote(ctx, fmt.Sprint("promoted-", round))
		if err != nil {
			return nil, err
		}
		for i, pause := range pauses {
			seconds[i] = append(seconds[i], pause.Seconds())
		}
	}
	for i, p := range movedProducers {
		found = append(found, spreadOf("pause of a producer "+p.name, seconds[i], "s", ""))
	}
	return found, nil
}

// promote writes to a new topic at the source for two seconds, asks for its promotion, and starts the movedProducers. It
// returns the time from the last acknowledgement at the source to the first one of each.
func (b *mirrorBed) promote(ctx context.Context, topic string) ([]time.Duration, error) {
	ctx, cancel := testbed.Within(ctx, mirrorRoundLimit)
	defer cancel()
	w, err := b.follow(ctx, topic)
	if err != nil {
		return nil, err
	}
	old, err := franz{}.newProducer(ctx, b.source, w)
	if err != nil {
		return nil, err
	}
	defer old.close()
	sent, err := offer(ctx, old, w, 2*w.rate, time.Now(), false)
	if err != nil {
		return nil, err
	}
	stopped := time.Now()
	if err := b.admin.ChangeMirror(ctx, wire.ChangeMirror{Name: topic, Action: wire.MirrorPromote}); err != nil {
		return nil, err
	}
	pauses, errs := make([]time.Duration, len(movedProducers)), make([]error, len(movedProducers))
	var moving sync.WaitGroup
	for i, moved := range movedProducers {
		moving.Go(func() {
			p, err := franz{}.start(ctx, b.target, w, moved.options...)
			if err == nil {
				defer p.close()
				err = p.client.ProduceSync(ctx, kgo.StringRecord("moved")).FirstErr()
			}
			pauses[i], errs[i] = time.Since(stopped), err
		})
	}
	moving.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("produce at Troupe: %w", err)
	}
	return pauses, errors.Join(b.verify(ctx, topic, int64(mirrorPartitions+len(sent)+len(pauses))), b.deleteMirror(ctx, topic))
}
