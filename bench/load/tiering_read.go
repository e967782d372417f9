package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/testbed/bucket"
	"github.com/troupe-mq/troupe/cluster/tier"
)

// plainDownloads is the number of parallel requests of a plain download. Each gets as many bytes as a broker's request.
const plainDownloads = 16

// measureRead restarts the broker before each round, so that its cache is empty. The sides take turns in being first.
func (z *tieringSizes) measureRead(ctx context.Context, b *bench) ([]figure, error) {
	var speeds [2][]float64 // of the consumer and of the download, in MB/s
	var percent []float64
	var disturbance string
	err := withTieredBroker(ctx, b, z.bucketDir, func(s *tiered) error {
		records, err := s.fill(ctx, z.gb, 0)
		if err != nil {
			return err
		}
		defer s.store.Delay(z.delay)()
		var bytes int64
		sides := [2]func() error{
			func() (err error) { bytes, err = s.consumeOld(ctx, records); return err },
			func() (err error) { bytes, err = downloadAll(ctx, s.store); return err },
		}
		for round := range z.rounds {
			if err := s.restart(ctx); err != nil {
				return err
			}
			if _, err := s.awaitNearEnd(ctx, s.admin.ListLocalLogStartOffsets, oldTopic, 0); err != nil {
				return err
			}
			for turn := range 2 {
				side := (round + turn) % 2
				cost, err := measureCost(s.pids(), nil, sides[side])
				if err != nil {
					return err
				}
				speeds[side] = append(speeds[side], float64(bytes)/1e6/cost.Elapsed.Seconds())
				disturbance = cmp.Or(disturbance, cost.Disturbance())
			}
			percent = append(percent, 100*speeds[0][round]/speeds[1][round])
		}
		return nil
	})
	return []figure{
		spreadOf("one consumer of old records", speeds[0], "MB/s", disturbance),
		spreadOf(fmt.Sprintf("plain download with %d parallel requests", plainDownloads), speeds[1], "MB/s", ""),
		spreadOf("speed of the consumer", percent, "% of the download", disturbance),
	}, err
}

// consumeOld reads records from the start of oldTopic with franz-go, and returns the size of their values.
func (s *tiered) consumeOld(ctx context.Context, records int64) (bytes int64, err error) {
	reader, err := franz{}.newConsumer(s.system, workload{topic: oldTopic}, false)
	if err != nil {
		return 0, err
	}
	defer reader.close()
	for records > 0 && err == nil {
		err = reader.poll(ctx, func(value []byte) { records, bytes = records-1, bytes+int64(len(value)) })
	}
	return bytes, err
}

// downloadAll downloads and discards all data objects, and returns their size.
func downloadAll(ctx context.Context, store *bucket.Server) (int64, error) {
	client, dialErr := store.Dial()
	all, err := store.Objects.List(ctx, "")
	if err = errors.Join(err, dialErr); err != nil {
		return 0, err
	}
	var bytes atomic.Int64
	var downloads errgroup.Group
	downloads.SetLimit(plainDownloads)
	for _, o := range all {
		for position := int64(0); position < o.Bytes && bucket.HasRecords(o.Key); position += tier.ChunkBytes {
			downloads.Go(func() error {
				body, err := client.Get(ctx, o.Key, position, tier.ChunkBytes)
				if err != nil {
					return err
				}
				n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, make([]byte, 256<<10)) // Discard alone reads 8 KiB
				bytes.Add(n)
				return errors.Join(err, body.Close())
			})
		}
	}
	err = downloads.Wait()
	return bytes.Load(), err
}
