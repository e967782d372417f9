package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"
)

// smallFlags has the flags of the scenario "small".
type smallFlags struct {
	volumeFlags
	load                     workload
	only, profiles           string
	rounds, rateBesideCopies int
	copyMB                   int64
}

// smallLoad is one way to run the producers.
type smallLoad struct {
	name    string
	rate    int                                    // records per second; 0 for a closed loop
	limited bool                                   // whether the volumes have a limit
	copy    func(*smallBed, context.Context) error // copies bulkTopic once; nil for no background work
}

func smallScenario() scenario {
	f := &smallFlags{load: workload{topic: "small", replicas: smallBrokers}}
	return scenario{
		name: "small", short: "Measure many small producers on three brokers that each have a volume of their own",
		long: `Each producer is idempotent, and sends one record in each request. The volumes are loop devices, so the scenario needs root. The loads:
  closed   one request in flight for each producer
  open     a fixed rate
  moves    a fixed rate, without and with a replica that moves from broker to broker; not for Kafka
  backup   a fixed rate, without and with backups; not for Kafka
Each load also exists with a limit on the volumes, for example as closed-iops.`,
		example: "small --only '^closed' --kafka",
		flags:   f.add, run: f.run,
	}
}

func (f *smallFlags) add(set *pflag.FlagSet) {
	f.volumeFlags.add(set)
	set.StringVar(&f.only, "only", "", "run only the loads whose name matches this regular expression")
	set.BoolVar(&f.kafka, "kafka", false, "also measure Apache Kafka with its default durability; needs Java 17 and Maven")
	set.IntVar(&f.rounds, "rounds", 1, "number of runs of each load")
	set.DurationVar(&f.load.duration, "duration", 20*time.Second, "duration of a run")
	set.DurationVar(&f.warmUp, "warm-up", 10*time.Second, "duration of the warm-up of Troupe")
	set.DurationVar(&f.kafkaWarmUp, "kafka-warm-up", 10*time.Minute, "duration of the warm-up of Kafka")
	set.IntVar(&f.load.producers, "producers", 300, "number of producers; each writes to one partition")
	set.Int32Var(&f.load.partitions, "partitions", 300, "number of partitions")
	set.IntVar(&f.load.valueBytes, "record-bytes", 1000, "size of a record's value")
	set.IntVar(&f.load.rate, "rate", 4000, "records per second for open")
	set.IntVar(&f.rateBesideCopies, "rate-beside-copies", 1000, "records per second for moves and backup")
	set.Int64Var(&f.copyMB, "copy-mb", 200, "size of the partition that moves and backups copy, in MB")
	set.StringVar(&f.profiles, "cpu-profiles", "", "directory that gets a CPU profile of Troupe's first broker for each load")
}

func (f *smallFlags) loads() (all []smallLoad) {
	for _, l := range []smallLoad{
		{name: "closed"},
		{name: "open", rate: f.load.rate},
		{name: "moves", rate: f.rateBesideCopies, copy: (*smallBed).moveBulk},
		{name: "backup", rate: f.rateBesideCopies, copy: (*smallBed).backUpBulk},
	} {
		all = append(all, l, smallLoad{name: l.name + "-iops", rate: l.rate, limited: true, copy: l.copy})
	}
	return all
}

func (f *smallFlags) run(ctx context.Context, b *bench) (report, error) {
	w := f.load
	counts := []int{f.rounds, f.iops, f.rateBesideCopies, int(f.copyMB), int(f.volumeGB), w.producers, int(w.partitions), w.valueBytes, w.rate}
	if slices.Min(counts) < 1 || w.duration < time.Second {
		return nil, errors.New("all numbers must be above 0, and --duration at least 1s")
	}
	loads, err := selected(f.only, f.loads(), func(l smallLoad) string { return l.name })
	if err != nil {
		return nil, err
	}
	contestants, err := f.contestants(ctx, b)
	if err != nil {
		return nil, err
	}
	r := new(smallReport)
	for _, c := range contestants {
		r.Contestants = append(r.Contestants, c.name)
		bed := &smallBed{volumeBed: f.newBed(c, r, b.progress), flags: f}
		if err = bed.start(ctx, b.work, f.copySettings); err == nil {
			err = bed.explain(bed.measureAll(ctx, loads))
		}
		if ctx.Err() != nil {
			err = context.Cause(ctx) // without the logs of the brokers
		}
		if err = errors.Join(err, bed.close()); err != nil {
			r.err = fmt.Errorf("%s: %w", c.name, err) // the figures so far are still printed
			break
		}
	}
	return r, nil
}
