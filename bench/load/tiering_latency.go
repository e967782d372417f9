package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cluster/tier"
)

// interference is work of tiered storage that may delay the clients at the end of a log.
type interference struct {
	name      string
	steps     [2]func() (bytes int, err error) // load without this work, and with it; nil for no load
	megabytes int64                            // rate of the load, per second
	transfers *atomic.Int64                    // count of the store that proves the work
}

// uploadedTopic is the topic whose uploads are an interference.
const uploadedTopic = "uploaded"

func (z *tieringSizes) measureLatency(ctx context.Context, b *bench) (found []figure, err error) {
	err = withTieredBroker(ctx, b, z.bucketDir, func(s *tiered) error {
		records, err := s.fill(ctx, z.gb, 0)
		if err != nil {
			return err
		}
		defer s.store.Delay(z.delay)()
		s.store.Forgets.Store(true)
		uploads := interference{name: "uploads", megabytes: z.uploadMB, transfers: &s.store.Uploads}
		for side, topic := range []string{"local", uploadedTopic} {
			s.configs = map[string]*string{"remote.storage.enable": new(fmt.Sprint(side == 1))}
			w := bulkWorkload(topic, 0)
			w.batchBytes = 100_000
			if _, err := sendBatches(ctx, s.system, w); err != nil {
				return err
			}
			senders, err := startBatchSenders(ctx, s.system, w)
			if err != nil {
				return err
			}
			defer senders.close()
			uploads.steps[side] = func() (int, error) { return 2 * senders.bytes, senders.send(ctx, 2) }
		}
		reader, err := newFetcher(ctx, s.addresses[0], oldTopic)
		if err != nil {
			return err
		}
		defer reader.close()
		reads := interference{name: "reads", megabytes: z.readMB, transfers: &s.store.Downloads}
		reads.steps[1] = func() (int, error) {
			reader.next %= records
			return fetchOld(reader)
		}
		for _, i := range []interference{uploads, reads} {
			more, err := z.compareLatency(ctx, s, i)
			if err != nil {
				return fmt.Errorf("%s: %w", i.name, err)
			}
			found = append(found, more...)
		}
		return nil
	})
	return found, err
}

// fetchOld fetches once. An answer without records is no error, since a download can take longer than a fetch waits.
func fetchOld(f *fetcher) (bytes int, err error) {
	if bytes, err = f.fetch(); errors.Is(err, errNoRecords) {
		return 0, nil
	}
	return bytes, err
}

// compareLatency measures a producer and a consumer of a new topic in each half of a round.
func (z *tieringSizes) compareLatency(ctx context.Context, s *tiered, i interference) ([]figure, error) {
	var produced, consumed, rates [2][]float64 // without and with the interference
	var disturbance string
	w := defaultWorkload()
	w.valueBytes, w.linger, w.idempotent, w.rate, w.duration = 1000, 0, true, 1000, z.duration
	for half := range 2 * z.rounds {
		side := (half + half/2) % 2
		w.topic = fmt.Sprint("beside-", i.name, "-", half)
		_, err := s.awaitNearEnd(ctx, s.admin.ListLatestRemoteOffsets, uploadedTopic, tier.ObjectBytes/1000)
		if err = errors.Join(err, runTool(ctx, "sync", "--file-system", s.cluster.Members[0].Data())); err != nil {
			return nil, err
		}
		before, stop := i.transfers.Load(), startPaced(i.megabytes, i.steps[side])
		took, err := latency(ctx, franz{}, s.system, w)
		rate, loadErr := stop()
		if err = errors.Join(err, loadErr); err != nil {
			return nil, err
		}
		if side == 1 && i.transfers.Load() == before {
			return nil, errors.New("the store has seen none: raise --duration, --upload-mb or --gb")
		}
		produced[side] = append(produced[side], millis(took.acknowledged.P99))
		consumed[side] = append(consumed[side], millis(took.consumed.P99))
		rates[side], disturbance = append(rates[side], rate), cmp.Or(disturbance, took.cost.Disturbance())
	}
	compare := func(client string, p99 [2][]float64) []figure {
		return []figure{
			spreadOf("p99 of a "+client+" without "+i.name, p99[0], "ms", ""),
			spreadOf("p99 of a "+client+" during "+i.name, p99[1], "ms", ""),
			spreadOf("p99 of a "+client+" during "+i.name+" : without", quotients(p99[1], p99[0]), "times", disturbance),
		}
	}
	rate := []figure{spreadOf("load that causes the "+i.name, rates[1], "MB/s", "")}
	return slices.Concat(rate, compare("producer", produced), compare("consumer", consumed)), nil
}

// startPaced repeats a step at a rate in MB/s, unless the step is nil. The returned function reports the reached rate.
func startPaced(megabytes int64, step func() (bytes int, err error)) (stop func() (float64, error)) {
	if step == nil {
		return func() (float64, error) { return 0, nil }
	}
	begun, total := time.Now(), int64(0)
	end := repeatUntilStopped(0, func() error {
		bytes, err := step()
		total += int64(bytes)
		time.Sleep(time.Duration(total/megabytes)*time.Microsecond - time.Since(begun))
		return err
	})
	return func() (float64, error) {
		err := end()
		return float64(total) / micros(time.Since(begun)), err
	}
}

func quotients(dividends, divisors []float64) (all []float64) {
	for i := range dividends {
		all = append(all, dividends[i]/divisors[i])
	}
	return all
}
