package main

import (
	"context"
	"fmt"
)

// measureUntiered compares two versions without tiered storage: under the load of the scenario "regression", and with
// many idle partitions. Each round starts new brokers.
func (z *tieringSizes) measureUntiered(ctx context.Context, b *bench) (found []figure, err error) {
	if z.before == "" {
		fmt.Fprintln(b.progress, "left out, since the flag --before is missing")
		return nil, nil
	}
	binary, err := b.troupe(ctx)
	if err != nil {
		return nil, err
	}
	loaded, err := compareVersions(ctx, b.work, z.before, binary, usualBatches, 4, z.rounds*roundsPerStart, loadedMemory)
	if err != nil {
		return nil, err
	}
	for _, r := range loaded {
		found = append(found, figure{Name: r.Quantity + ", now : before", Value: r.Ratio.Median, Unit: "times", Note: r.Ratio.String()})
	}
	var idle [2][]float64
	for range z.rounds {
		for side, binary := range []string{z.before, binary} {
			memory, err := z.idleMemory(ctx, binary, b.work)
			if err != nil {
				return nil, err
			}
			idle[side] = append(idle[side], memory)
		}
	}
	name := fmt.Sprintf("memory with %d empty partitions", z.partitions)
	return append(found, spreadOf(name+", before", idle[0], "MiB", ""), spreadOf(name+", now", idle[1], "MiB", "")), nil
}

// idleMemory returns the memory of a new broker that leads many partitions, in MiB.
func (z *tieringSizes) idleMemory(ctx context.Context, binary, work string) (float64, error) {
	s, err := startTroupe(ctx, binary, work, 1, true)
	if err != nil {
		return 0, err
	}
	defer s.close()
	w := defaultWorkload()
	w.partitions = z.partitions
	if err := createTopic(ctx, s, w); err != nil {
		return 0, s.explain(err)
	}
	if err := awaitLogEnds(ctx, s, w); err != nil {
		return 0, s.explain(err)
	}
	return residentMiB(s.pids()[0])
}
