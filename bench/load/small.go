package main

import (
	"context"
	"errors"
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
	consumers                int
	copyMB                   int64
}

// smallLoad is one way to run the producers.
type smallLoad struct {
	name    string
	rate    int                                    // records per second; 0 for a closed loop
	limited bool                                   // whether the volumes have a limit
	consume bool                                   // whether consumers read the records
	copy    func(*smallBed, context.Context) error // copies bulkTopic once; nil for no background work
}

func smallScenario() scenario {
	f := &smallFlags{load: workload{topic: "small", replicas: smallBrokers}}
	return scenario{
		name: "small", short: "Measure many small producers on three brokers that each have a volume of their own",
		long: `Each producer is idempotent, and sends one record in each request. The volumes are loop devices, so the scenario needs root. The loads:
  closed     one request in flight for each producer
  consumers  the same, with consumers at the ends of the partitions
  open       a fixed rate
  moves      a fixed rate, without and with a replica that moves from broker to broker; not for Kafka
  backup     a fixed rate, without and with backups; not for Kafka
Each load also exists with a limit on the volumes, for example as closed-iops.

All systems run side by side, and get each load in turns. A ratio is the median of the ratios of the rounds, with their range. If the speed of
the machine changes within seconds, compare also "broker CPU : client CPU": both are measured in the same run, so this quotient varies less.`,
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
	set.IntVar(&f.consumers, "consumers", 30, "number of consumers for the load consumers; they share the partitions")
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
		{name: "consumers", consume: true},
		{name: "open", rate: f.load.rate},
		{name: "moves", rate: f.rateBesideCopies, copy: (*smallBed).moveBulk},
		{name: "backup", rate: f.rateBesideCopies, copy: (*smallBed).backUpBulk},
	} {
		all = append(all, l, smallLoad{name: l.name + "-iops", rate: l.rate, limited: true, consume: l.consume, copy: l.copy})
	}
	return all
}

func (f *smallFlags) run(ctx context.Context, b *bench) (report, error) {
	w := f.load
	counts := []int{f.rounds, f.consumers, f.iops, f.rateBesideCopies, int(f.copyMB), int(f.volumeGB), w.producers, int(w.partitions), w.valueBytes, w.rate}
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
	beds := make(smallBeds, len(contestants))
	for i, c := range contestants {
		r.Contestants = append(r.Contestants, c.name)
		beds[i] = &smallBed{volumeBed: f.newBed(c, r, b.progress), flags: f, all: beds}
	}
	err = beds.compare(ctx, b.work, loads)
	if ctx.Err() != nil {
		err = context.Cause(ctx) // without the logs of the brokers
	}
	r.err = errors.Join(err, beds.close())
	return r, nil // after an error, the figures so far are still printed
}
