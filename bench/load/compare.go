package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"
)

// comparison runs one workload on several systems in turns, and compares some quantities. These rules make it fair:
//
//   - All systems have the same workload, file system and durability, unless the name says "default durability". They also
//     have the same client, except where the comparison is about clients, the native listener or transactions. Where three replicas are
//     compared with one, they get a third of the records.
//   - In a comparison with Kafka, all systems keep running through all rounds, and are warmed up before the first one
//     (warm_up.go). A new JVM would spend most of a round in its compiler. Only a broker that a load has killed starts again, cold.
//     Clients in Java, and the second cluster of the scenario "mirror", are new in each run, on both sides alike.
//   - In the other comparisons, each run starts new processes, unless the side asks for a warm-up.
//   - Each run writes at most 1.2 GB, which are removed afterwards. The page cache can then reuse the memory of earlier runs. With
//     more data, it would also need memory that the kernel has never used, and each write would take several times longer.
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
	measure    sampler
	warmWith   sampler // if not nil, warms the systems up instead of measure
}

// sampler runs a workload once on a system.
type sampler func(ctx context.Context, c client, s *system, w workload) (sample, error)

// side is one of the systems in a comparison.
type side struct {
	name   string
	client client
	start  starter
	run    sampler // if not nil, called instead of comparison.measure

	// leastWarmUp is the shortest warm-up of the system. It is 0 if each run starts new processes.
	leastWarmUp time.Duration
}

// warm returns a side in Go that keeps running through all rounds, after a warm-up.
func (s side) warm() side {
	s.leastWarmUp = leastWarmUpOfGo
	return s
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
		for _, binary := range c.also {
			others, err := prepare(ctx, &bench{binary: binary, work: b.work, progress: b.progress})
			if err != nil {
				return nil, err
			}
			addVersion(all, others, filepath.Base(binary))
		}
		return c.run(ctx, b.progress, all)
	}
	return s
}

// addVersion gives each comparison a further side with this name: the side "Troupe" of the same comparison in others.
func addVersion(all, others []comparison, name string) {
	for i := range all {
		if other := others[i].tests[0]; other.name == "Troupe" {
			other.name = name
			all[i].tests = append(all[i].tests, other)
		}
	}
}

// comparer runs comparisons.
type comparer struct {
	rounds int // requested number of undisturbed rounds of each comparison
	scale  float64
	only   string
	also   []string // further binaries of Troupe
}

func (c *comparer) flags(set *pflag.FlagSet) {
	set.IntVar(&c.rounds, "rounds", c.rounds, "number of undisturbed rounds of each comparison")
	set.StringVar(&c.only, "only", "", "run only the comparisons whose name matches this regular expression; the result has the names in its column Load")
	set.StringArrayVar(&c.also, "also", nil, "another troupe binary that takes turns with Troupe and its rival; may be repeated")
	set.Float64Var(&c.scale, "scale", 1, "factor for the number of records; less than 1 gives a quick first impression")
}

func (c *comparer) run(ctx context.Context, progress io.Writer, all []comparison) (report, error) {
	chosen, err := selected(c.only, all, func(one comparison) string { return one.name })
	if err != nil {
		return nil, err
	}
	var found ratios
	for _, one := range chosen {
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
	runners, err := one.prepare(ctx, progress)
	if err != nil {
		return nil, err
	}
	defer runners.close()
	var calm, all []round
	for i := 0; len(calm) < c.rounds && i < 3*c.rounds; i++ {
		fmt.Fprintf(progress, "%s: round %d, %d undisturbed so far\n", one.name, i+1, len(calm))
		now, err := runners.round(ctx, i%2 == 1)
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
