package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
)

// backupClients are a producer at a fixed rate, and one that commits each record in a transaction of its own.
type backupClients struct {
	load        workload
	steady      producer
	transacting *producers
	disturbance string
}

// measureLatency runs the clients in rounds. In one half of a round, the broker makes one full backup after the other.
func (z *backupSizes) measureLatency(ctx context.Context, b *bench) ([]figure, error) {
	var p99 [2][]float64 // in ms, without and with backups
	var longest [2]time.Duration
	var ratios []float64
	c := backupClients{load: defaultWorkload()}
	c.load.topic, c.load.valueBytes, c.load.linger, c.load.idempotent = "steady", 1000, 0, true
	c.load.rate, c.load.duration, c.load.records = 1000, z.duration, 1000
	err := withFilledBroker(ctx, b, z.gb, func(s *backedUp, _ string) error {
		steady, err := startProducers(ctx, franz{}, s.system, c.load)
		if err != nil {
			return err
		}
		defer steady.close()
		c.steady = steady.each[0]
		w := c.load
		w.topic = "transactions"
		if c.transacting, err = startProducers(ctx, transacting{}, s.system, w); err != nil {
			return err
		}
		defer c.transacting.close()
		for round := range z.rounds {
			for turn := range 2 {
				side := (round + turn) % 2
				latency, transaction, err := c.measure(ctx, s, side == 1)
				if err != nil {
					return err
				}
				p99[side], longest[side] = append(p99[side], millis(latency)), max(longest[side], transaction)
			}
			ratios = append(ratios, p99[1][round]/p99[0][round])
		}
		return nil
	})
	return []figure{
		spreadOf("p99 of a producer without a backup", p99[0], "ms", ""),
		spreadOf("p99 of a producer during backups", p99[1], "ms", ""),
		spreadOf("p99 during backups, compared with p99 without", ratios, "times", c.disturbance),
		{Name: "longest transaction without a backup", Value: millis(longest[0]), Unit: "ms", Note: "one record and its commit"},
		{Name: "longest transaction during backups", Value: millis(longest[1]), Unit: "ms", Note: "one record and its commit"},
	}, err
}

// measure returns the p99 of the steady producer, and the longest transaction. It deletes its backups afterwards.
func (c *backupClients) measure(ctx context.Context, s *backedUp, withBackups bool) (p99, longest time.Duration, err error) {
	if err := runTool(ctx, "sync", "--file-system", s.data); err != nil { // the deletions of the previous half
		return 0, 0, err
	}
	stopTransactions := repeatUntilStopped(5*time.Millisecond, func() error {
		begun := time.Now()
		err := c.transacting.send(ctx, 1)
		longest = max(longest, time.Since(begun))
		return err
	})
	var made []string
	stopBackups := func() error { return nil }
	if withBackups {
		stopBackups = repeatUntilStopped(0, func() error {
			backup, err := s.backUp(ctx, true)
			made = append(made, backup.ID)
			return err
		})
	}
	var took []time.Duration
	cost, err := measureCost(s.pids(), nil, func() (err error) {
		took, err = offer(ctx, c.steady, c.load, int(float64(c.load.rate)*c.load.duration.Seconds()), time.Now(), true)
		return err
	})
	err = errors.Join(err, stopBackups(), stopTransactions())
	for _, id := range made {
		if err == nil {
			_, err = s.admin.DeleteBackup(ctx, id)
		}
	}
	c.disturbance = cmp.Or(c.disturbance, cost.Disturbance())
	return measure.NewQuantiles(took).P99, longest, err
}
