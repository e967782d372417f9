package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/pflag"
)

// restartFlags has the flags of the scenario "restart".
type restartFlags struct {
	volumeFlags
	load            workload // its duration is that of the steps before and after the restart
	consumers       int
	fault, profiles string
	away, patience  time.Duration
}

func restartScenario() scenario {
	f := &restartFlags{load: workload{topic: "restart", replicas: smallBrokers}}
	return scenario{
		name: "restart", short: "Restart one of three brokers under load, and measure how it catches up, beside Apache Kafka",
		long: `Each broker has a volume with a limit on its writes. The volumes are loop devices, so the scenario needs root. Each partition has three
replicas and an idempotent producer, which sends one record in each request. Consumers read all records. Troupe and Kafka have their default
settings, so only Troupe waits for the fsync.

Each system first warms up in a closed loop, in which each producer has one request in flight. Its capacity is the rate of this loop in a
further --duration. Then all systems get the same fixed rate, and so the same backlog: half of the lowest capacity, or --rate. The steps:
  before       --duration with all brokers
  away         --away from the signal to a broker that is not the controller
  catching up  from the start of its new process until all replicas are in sync
  after        --duration, in which Troupe returns the leaders; Kafka does that every five minutes

Latency counts from the intended send time. The missing bytes are the batches acknowledged from the signal until all replicas are in sync. The
bytes read and sent are an estimate: what the two other brokers read and write while the third catches up, less what they needed for as many
records while it was away. Elections are counted by leader epochs. The ISRs are read ten times a second, so a shorter exit can be missed.`,
		example: "restart --kafka=false --rate 2000 --away 20s",
		flags:   f.add, run: f.run,
	}
}

func (f *restartFlags) add(set *pflag.FlagSet) {
	f.volumeFlags.add(set)
	set.BoolVar(&f.kafka, "kafka", true, "also measure Apache Kafka; needs Java 17 and Maven")
	set.DurationVar(&f.warmUp, "warm-up", 10*time.Second, "duration of the warm-up of Troupe")
	set.DurationVar(&f.kafkaWarmUp, "kafka-warm-up", leastWarmUpOfJVM, "duration of the warm-up of Kafka")
	set.DurationVar(&f.load.duration, "duration", 20*time.Second, "duration of the measurement of the capacity, and of the steps before and after")
	set.DurationVar(&f.away, "away", time.Minute, "time from the signal to the start of the new process")
	set.DurationVar(&f.patience, "patience", 3*time.Minute, "fail if the replicas are not in sync after this time")
	set.StringVar(&f.fault, "fault", faultTerm, "signal that ends the broker: term or kill")
	set.Int32Var(&f.load.partitions, "partitions", 1000, "number of partitions, and of producers")
	set.IntVar(&f.consumers, "consumers", 10, "number of consumers, which share the partitions")
	set.IntVar(&f.load.valueBytes, "record-bytes", 1000, "size of a record's value")
	set.IntVar(&f.load.rate, "rate", 0, "records per second; the capacity is then not measured (default: half of the lowest capacity)")
	set.StringVar(&f.profiles, "cpu-profiles", "", "directory that gets a CPU profile of each broker of Troupe, for --duration from the return on")
}

func (f *restartFlags) check() error {
	counts := []int{f.iops, int(f.volumeGB), int(f.load.partitions), f.load.valueBytes}
	switch {
	case slices.Min(counts) < 1 || min(f.consumers, f.load.rate) < 0:
		return errors.New("all numbers must be above 0; only --consumers and --rate may be 0")
	case min(f.load.duration, f.away, f.patience) < time.Second:
		return errors.New("--duration, --away and --patience must be at least 1s")
	case f.fault != faultTerm && f.fault != faultKill:
		return fmt.Errorf("--fault %q: want term or kill", f.fault)
	}
	return nil
}

func (f *restartFlags) run(ctx context.Context, b *bench) (report, error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	f.load.producers = int(f.load.partitions)
	contestants, err := f.contestants(ctx, b)
	if err != nil {
		return nil, err
	}
	r := new(smallReport)
	var beds []*restartBed
	for _, c := range contestants {
		r.Contestants = append(r.Contestants, c.name)
		beds = append(beds, &restartBed{volumeBed: f.newBed(c, r, b.progress), flags: f})
	}
	r.err = f.compare(ctx, b.work, beds)
	if ctx.Err() != nil {
		r.err = context.Cause(ctx) // without the logs of the brokers
	}
	for _, bed := range beds {
		r.err = errors.Join(r.err, bed.close())
	}
	return r, nil // after an error, the figures so far are still printed
}

// compare measures one system after the other. The others stay idle meanwhile, because the rate depends on the capacities of all.
func (f *restartFlags) compare(ctx context.Context, work string, beds []*restartBed) error {
	lowest := math.Inf(1)
	for _, bed := range beds {
		if err := bed.start(ctx, work, nil); err != nil {
			return fmt.Errorf("%s: %w", bed.name, err)
		}
		capacity, err := bed.warmAndFindCapacity(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", bed.name, bed.explain(err))
		}
		lowest = min(lowest, capacity)
	}
	rate := f.load.rate
	if rate == 0 {
		rate = max(1, int(lowest/2))
	}
	for _, bed := range beds {
		if err := bed.measureRestart(ctx, rate); err != nil {
			return fmt.Errorf("%s: %w", bed.name, bed.explain(err))
		}
	}
	return nil
}
