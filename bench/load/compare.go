package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/measure"
)

// comparison runs one workload on several systems in turns, and compares some quantities. These rules make it fair:
//
//   - All systems have the same workload, file system and durability. They also have the same client, except where the comparison
//     is about clients, the native listener or transactions. Where three replicas are compared with one, they get a third of the records.
//   - Each run starts new processes on empty directories, and writes at most 1.2 GB. The page cache can then reuse the memory of
//     earlier runs. With more data, the page cache would also need memory that the kernel has never used, and each write would take
//     several times longer.
//   - The order alternates (A B, B A, A B), so that a disturbance of some seconds affects all systems. A round is one run on each
//     system. The result is the median of the ratios of all rounds, not the ratio of two medians.
//   - A round is left out if other processes or the hypervisor took too much CPU time during one of its runs (package measure). Another
//     round replaces it, but there are at most three times as many rounds as requested.
type comparison struct {
	name       string
	load       workload
	base       side
	tests      []side // each is compared with the base side
	quantities []quantity
	measure    func(ctx context.Context, c client, s *system, w workload) (sample, error)
	warm       bool // whether each system first runs the workload unmeasured, so that a JVM can compile its code
}

// side is one of the systems in a comparison.
type side struct {
	name   string
	client client
	start  starter
	run    func(ctx context.Context, c client, s *system, w workload) (sample, error) // if not nil, called instead of comparison.measure
}

// quantity is what a comparison measures.
type quantity struct {
	name   string
	higher bool // whether higher values are better
}

var (
	produceRate     = quantity{"records produced per second", true}
	produceCPU      = quantity{"broker CPU per MB produced, µs", false}
	produceCPUBatch = quantity{"broker CPU per batch produced, µs", false}
	consumeRate     = quantity{"records consumed per second", true}
	consumeCPU      = quantity{"broker CPU per MB consumed, µs", false}
	bothCPU         = quantity{"broker CPU per MB produced and consumed, µs", false}
	memory          = quantity{"memory of the brokers, MiB", false}
	ackMedian       = quantity{"time to acknowledgement, median, µs", false}
	ackP99          = quantity{"time to acknowledgement, p99, µs", false}
	consumeMedian   = quantity{"time to consumer, median, µs", false}
	consumeP99      = quantity{"time to consumer, p99, µs", false}
	longestGap      = quantity{"longest time without an acknowledgement, ms", false}
	keptRate        = quantity{"records produced per second, relative to a topic with 10 partitions", true}
	addedCPU        = quantity{"broker CPU per record, relative to a topic with 10 partitions", false}
	addedP99        = quantity{"time to consumer, p99, relative to a run without the other consumer", false}
)

// sample holds the quantities of one run.
type sample struct {
	values      map[quantity]float64
	disturbance string // why the run is unreliable, or ""
}

// sampleProduce calls produce. It returns the rate of records and the CPU time of the brokers.
func sampleProduce(ctx context.Context, c client, s *system, w workload) (sample, error) {
	r, err := produce(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	values := map[quantity]float64{produceRate: r.perSecond(), produceCPU: r.cpuPerMB()}
	if r.batches > 0 {
		values[produceCPUBatch] = r.cpuPerBatch()
	}
	return sample{values, r.cost.Disturbance()}, nil
}

// sampleProduceAndConsume calls produce and then consume. For each of the two steps, it returns the rate and the CPU time.
// It also returns the memory of the brokers at the end.
func sampleProduceAndConsume(ctx context.Context, c client, s *system, w workload) (sample, error) {
	all, err := sampleProduce(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	r, err := consume(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	all.values[consumeRate], all.values[consumeCPU] = r.perSecond(), r.cpuPerMB()
	all.values[bothCPU] = all.values[produceCPU] + r.cpuPerMB()
	all.disturbance = cmp.Or(all.disturbance, r.cost.Disturbance())
	for _, pid := range s.pids() {
		bytes, err := measure.ResidentBytes(pid)
		if err != nil {
			return sample{}, err
		}
		all.values[memory] += float64(bytes) / (1 << 20)
	}
	return all, nil
}

// sampleLatency calls latency. It returns the times until a record is acknowledged and until the consumer has it.
func sampleLatency(ctx context.Context, c client, s *system, w workload) (sample, error) {
	l, err := latency(ctx, c, s, w)
	if err != nil {
		return sample{}, err
	}
	return sample{map[quantity]float64{
		ackMedian: micros(l.acknowledged.P50), ackP99: micros(l.acknowledged.P99),
		consumeMedian: micros(l.consumed.P50), consumeP99: micros(l.consumed.P99),
	}, l.cost.Disturbance()}, nil
}

// sampleSilence calls silence, which kills a broker. It returns the longest time without an acknowledgement. It
// cannot detect that other processes disturbed the run, because the CPU time of a killed broker is unknown.
func sampleSilence(ctx context.Context, _ client, s *system, w workload) (sample, error) {
	d, err := silence(ctx, s, w)
	return sample{values: map[quantity]float64{longestGap: millis(d)}}, err
}

// measureCost calls work, and returns its cost. The parameters "brokers" and "helpers" are process ids. Cost.Broker is the CPU time of the
// brokers. The CPU time of the helpers is not part of the cost, and does not count as a disturbance of the run.
func measureCost(brokers, helpers []int, work func() error) (measure.Cost, error) {
	all, allErr := measure.Start(slices.Concat(brokers, helpers)...)
	m, err := measure.Start(brokers...)
	if err := errors.Join(allErr, err); err != nil {
		return measure.Cost{}, err
	}
	if err := work(); err != nil {
		return measure.Cost{}, err
	}
	cost, err := m.Stop()
	whole, allErr := all.Stop()
	cost.Others = whole.Others
	return cost, errors.Join(err, allErr)
}

// comparisonScenario returns a scenario that runs comparisons. prepare returns the comparisons, and builds the programs for them.
func comparisonScenario(s scenario, rounds int, prepare func(ctx context.Context, b *bench) ([]comparison, error)) scenario {
	c := &comparer{rounds: rounds}
	s.flags = c.flags
	s.run = func(ctx context.Context, b *bench) (report, error) {
		all, err := prepare(ctx, b)
		if err != nil {
			return nil, err
		}
		return c.run(ctx, b.progress, all)
	}
	return s
}

// comparer runs comparisons.
type comparer struct {
	rounds int // requested number of undisturbed rounds of each comparison
	scale  float64
	only   string
}

func (c *comparer) flags(set *pflag.FlagSet) {
	set.IntVar(&c.rounds, "rounds", c.rounds, "number of undisturbed rounds of each comparison")
	set.StringVar(&c.only, "only", "", "run only the comparisons whose name matches this regular expression; the result has the names in its column Load")
	set.Float64Var(&c.scale, "scale", 1, "factor for the number of records; less than 1 gives a quick first impression")
}

func (c *comparer) run(ctx context.Context, progress io.Writer, all []comparison) (report, error) {
	pattern, err := regexp.Compile(c.only)
	if err != nil {
		return nil, err
	}
	var found ratios
	for _, one := range all {
		if !pattern.MatchString(one.name) {
			continue
		}
		one.load.records = max(int64(float64(one.load.records)*c.scale), 1)
		more, err := c.compare(ctx, progress, one)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", one.name, err)
		}
		found = append(found, more...)
	}
	return found, nil
}

// round has the samples of one run on each system.
type round struct {
	base  sample
	tests []sample
}

func (r round) disturbance() string {
	why := r.base.disturbance
	for _, s := range r.tests {
		why = cmp.Or(why, s.disturbance)
	}
	return why
}

// compare runs rounds until it has the requested number of undisturbed ones. It runs at most three times the
// requested number of rounds.
func (c *comparer) compare(ctx context.Context, progress io.Writer, one comparison) (ratios, error) {
	var calm, all []round
	for i := 0; len(calm) < c.rounds && i < 3*c.rounds; i++ {
		fmt.Fprintf(progress, "%s: round %d, %d undisturbed so far\n", one.name, i+1, len(calm))
		now, err := one.round(ctx, i%2 == 1)
		if err != nil {
			return nil, err
		}
		all = append(all, now)
		for _, q := range one.quantities {
			fmt.Fprintf(progress, "  %s: %s %s", q.name, one.base.name, number(now.base.values[q]))
			for i, test := range one.tests {
				fmt.Fprintf(progress, ", %s %s", test.name, number(now.tests[i].values[q]))
			}
			fmt.Fprintln(progress)
		}
		if why := now.disturbance(); why != "" {
			fmt.Fprintf(progress, "round %d does not count: %s\n", i+1, why)
			continue
		}
		calm = append(calm, now)
	}
	return one.ratios(calm, all, c.rounds), nil
}

// round runs the workload once on each system, in the order of the comparison or in the opposite order.
func (c comparison) round(ctx context.Context, backwards bool) (round, error) {
	sides := append([]side{c.base}, c.tests...)
	samples := make([]sample, len(sides))
	for i := range sides {
		if backwards {
			i = len(sides) - 1 - i
		}
		var err error
		if samples[i], err = c.runSide(ctx, sides[i]); err != nil {
			return round{}, fmt.Errorf("%s: %w", sides[i].name, err)
		}
	}
	return round{samples[0], samples[1:]}, nil
}

// runSide runs the workload on new brokers.
func (c comparison) runSide(ctx context.Context, of side) (sample, error) {
	s, err := of.start(ctx)
	if err != nil {
		return sample{}, err
	}
	defer s.close()
	if of.run != nil {
		c.measure = of.run
	}
	if c.warm {
		load := c.load
		load.topic = "warm-up"
		if _, err := c.measure(ctx, of.client, s, load); err != nil {
			return sample{}, s.explain(err)
		}
		if err := deleteTopic(ctx, s, load.topic); err != nil {
			return sample{}, s.explain(err)
		}
	}
	found, err := c.measure(ctx, of.client, s, c.load)
	return found, s.explain(err)
}
