package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// The scenario "growth" finds costs that grow faster than the work. It runs two clusters side by side, one with N things of a kind and one
// with 10 N, and causes the same small event in both.
//
//	growth.go           the measurement and its table
//	growth_events.go    the kinds of things, and the events
//	growth_requests.go  the requests that cause the events

// growthKind is a kind of thing of which a cluster can have many, with the events that should not cost more beside them.
type growthKind struct {
	name    string
	most    int // 10 N
	brokers int
	flags   []string
	fill    func(ctx context.Context, g *grown) error // creates g.size things
	events  []growthEvent
}

// growthEvent is a row of the table.
type growthEvent struct {
	name    string
	prepare func(ctx context.Context, g *grown) error // is not measured; may be nil
	run     func(ctx context.Context, g *grown) (events int, err error)
}

// growth has the flags of the scenario.
type growth struct {
	only     string
	scale    float64
	duration time.Duration
	profiles string
}

// afterEvents is how long a measurement continues after the last event, so that it includes the next checkpoint.
const afterEvents = 1100 * time.Millisecond

func growthScenario() scenario {
	s := &growth{}
	return scenario{
		name: "growth", short: "Measure what small events cost beside N and 10 N partitions, groups, producers, connections or segments",
		long: "Each cell has the figure beside 10 N, and its ratio to the figure beside N. CPU time, bytes and allocations are for one event,\n" +
			"and include the brokers' work in the background. The live heap is that of the brokers after the events, above that of empty brokers.",
		example: "growth --only '^groups' --scale 0.2",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&s.only, "only", "", "measure only the rows whose name matches this regular expression")
			set.Float64Var(&s.scale, "scale", 1, "factor for all sizes")
			set.DurationVar(&s.duration, "duration", 3*time.Second, "how long each event is repeated")
			set.StringVar(&s.profiles, "profiles", "", "directory for a CPU profile of each row beside 10 N; profiling adds to the figures")
		},
		run: s.run,
	}
}

func (k *growthKind) nameOf(e growthEvent) string { return k.name + ": " + e.name }

func (s *growth) run(ctx context.Context, b *bench) (report, error) {
	kinds := growthKinds()
	var names []string
	for _, k := range kinds {
		for _, e := range k.events {
			names = append(names, k.nameOf(e))
		}
	}
	chosen, err := selected(s.only, names, func(name string) string { return name })
	if err != nil {
		return nil, err
	}
	var table growthTable
	for _, k := range kinds {
		k.events = slices.DeleteFunc(k.events, func(e growthEvent) bool { return !slices.Contains(chosen, k.nameOf(e)) })
		if len(k.events) == 0 {
			continue
		}
		err := b.withCluster(ctx, k.brokers, func(small *testbed.Cluster) error {
			return b.withCluster(ctx, k.brokers, func(large *testbed.Cluster) error {
				rows, err := s.compare(ctx, b.progress, &k, small, large)
				table = append(table, rows...)
				return err
			}, k.flags...)
		}, k.flags...)
		if err != nil {
			return nil, err
		}
	}
	return table, nil
}

// compare fills two empty clusters, and measures each event in both at the same time. So other work on the machine disturbs both alike.
func (s *growth) compare(ctx context.Context, progress io.Writer, k *growthKind, small, large *testbed.Cluster) (growthTable, error) {
	n := max(int(float64(k.most)*s.scale/10), 1)
	sides := []*grown{newGrown(small, n, s.duration), newGrown(large, 10*n, s.duration)}
	defer sides[0].close()
	defer sides[1].close()
	onBoth := func(name string, do func(ctx context.Context, side int, g *grown) error) error {
		fmt.Fprintln(progress, name)
		both, ctx := errgroup.WithContext(ctx)
		for side, g := range sides {
			both.Go(func() error { return systemOf(g.cluster, true).explain(do(ctx, side, g)) })
		}
		if err := both.Wait(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	}
	if err := onBoth(k.name, func(ctx context.Context, _ int, g *grown) error { return g.fill(ctx, k) }); err != nil {
		return nil, err
	}
	var rows growthTable
	for _, e := range k.events {
		row := growthRow{Name: k.nameOf(e), Size: 10 * n}
		err := onBoth(row.Name, func(ctx context.Context, side int, g *grown) (err error) {
			if side == 0 {
				row.Small, err = g.measure(ctx, e, "")
			} else {
				row.Large, err = g.measure(ctx, e, s.profileOf(row.Name))
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// profileOf returns the file for the CPU profile of a row, or "" if no profiles are wanted.
func (s *growth) profileOf(row string) string {
	if s.profiles == "" {
		return ""
	}
	return filepath.Join(s.profiles, strings.NewReplacer(":", "", " ", "-").Replace(row)+".pprof")
}

// fill creates the things of a kind, and waits until the brokers have finished the work that follows.
func (g *grown) fill(ctx context.Context, k *growthKind) error {
	for _, m := range g.cluster.Members {
		heap, err := testbed.ReadHeap(ctx, m.Admin())
		if err != nil {
			return err
		}
		g.emptyHeap[m] = heap.LiveBytes
	}
	if err := g.open(ctx); err != nil {
		return err
	}
	if err := k.fill(ctx, g); err != nil {
		return err
	}
	return awaitIdle(ctx, systemOf(g.cluster, true))
}

// measure returns the cost of an event. It also saves a CPU profile, unless the name of the file is "".
func (g *grown) measure(ctx context.Context, e growthEvent, profile string) (growthCost, error) {
	if e.prepare != nil {
		if err := e.prepare(ctx, g); err != nil {
			return growthCost{}, err
		}
		if err := testbed.Sleep(ctx, afterEvents); err != nil {
			return growthCost{}, err
		}
	}
	// Reading the heap allocates memory itself. The second reading shows how much.
	first, firstErr := g.heap(ctx)
	before, beforeErr := g.heap(ctx)
	var pids []int
	for _, m := range g.measured {
		pids = append(pids, m.Process().PID())
	}
	var profiling errgroup.Group
	if profile != "" {
		profiling.Go(func() error { return saveCPUProfile(ctx, g.measured[0].Admin(), g.duration+afterEvents, profile) })
	}
	earlier, earlierErr := measure.TrafficOf(pids...)
	events := 0
	cost, err := measureCost(pids, nil, func() (err error) {
		events, err = e.run(ctx, g)
		return cmp.Or(err, testbed.Sleep(ctx, afterEvents))
	})
	later, laterErr := measure.TrafficOf(pids...)
	after, afterErr := g.heap(ctx)
	allocated := after.AllocatedBytes - before.AllocatedBytes - (before.AllocatedBytes - first.AllocatedBytes)
	each := float64(events)
	return growthCost{
		CPUMicros: micros(cost.Broker) / each, Bytes: float64(later.Read+later.Written-earlier.Read-earlier.Written) / each,
		AllocatedBytes: float64(max(allocated, 0)) / each, LiveBytes: float64(max(after.LiveBytes, 0)),
	}, errors.Join(err, firstErr, beforeErr, earlierErr, laterErr, afterErr, profiling.Wait())
}

// heap adds up the heaps of the measured brokers, without the live bytes of empty brokers.
func (g *grown) heap(ctx context.Context) (sum testbed.Heap, _ error) {
	for _, m := range g.measured {
		heap, err := testbed.ReadHeap(ctx, m.Admin())
		if err != nil {
			return sum, err
		}
		sum.AllocatedBytes += heap.AllocatedBytes
		sum.LiveBytes += heap.LiveBytes - g.emptyHeap[m]
	}
	return sum, nil
}

// growthCost is the cost of one event, and the live heap after all events.
type growthCost struct {
	CPUMicros      float64 `json:"cpu_us"`
	Bytes          float64 `json:"bytes"` // read from and written to files and sockets
	AllocatedBytes float64 `json:"allocated_bytes"`
	LiveBytes      float64 `json:"live_bytes"`
}

type growthRow struct {
	Name  string     `json:"name"`
	Size  int        `json:"size"` // 10 N
	Small growthCost `json:"small"`
	Large growthCost `json:"large"`
}

// growthTable is the report of the scenario.
type growthTable []growthRow

func (t growthTable) write(w io.Writer) {
	fmt.Fprintln(w, "EVENT\t10 N\tCPU TIME\t10 N : N\tREAD AND WRITTEN\t10 N : N\tALLOCATED\t10 N : N\tLIVE HEAP\t10 N : N")
	times := []string{"µs", "ms", "s"}
	sizes := []string{"B", "KB", "MB", "GB"}
	for _, r := range t {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\n", r.Name, r.Size,
			withRatio(r.Large.CPUMicros, r.Small.CPUMicros, times), withRatio(r.Large.Bytes, r.Small.Bytes, sizes),
			withRatio(r.Large.AllocatedBytes, r.Small.AllocatedBytes, sizes), withRatio(r.Large.LiveBytes, r.Small.LiveBytes, sizes))
	}
}

func (growthTable) failure() error { return nil }

// withRatio returns two cells: the larger cluster's figure, and its ratio to the smaller cluster's. Each unit is 1,000 times the one before.
func withRatio(large, small float64, units []string) string {
	ratio := "-"
	if small > 0 {
		ratio = fmt.Sprintf("%.1f", large/small)
	}
	for large >= 999.5 && len(units) > 1 {
		large /= 1000
		units = units[1:]
	}
	return fmt.Sprintf("%.3g %s\t%s", large, units[0], ratio)
}
