package main

import (
	"context"
	"fmt"
	"io"
)

// runner runs the workload of a comparison on one of its sides.
type runner struct {
	side
	load workload
	kept *system // the brokers that serve all runs, or nil if each run starts new ones
	runs int     // number of runs on the kept brokers so far
}

// runners has a runner for each side of a comparison. The first one is for the base.
type runners []*runner

// prepare returns the runners of a comparison. It starts and warms up the systems that keep running.
func (c comparison) prepare(ctx context.Context, progress io.Writer) (all runners, err error) {
	for _, of := range append([]side{c.base}, c.tests...) {
		r := &runner{side: of, load: c.load}
		if r.run == nil {
			r.run = c.measure
		}
		all = append(all, r)
		if r.leastWarmUp == 0 {
			continue
		}
		warmWith := c.warmWith
		if warmWith == nil {
			warmWith = r.run
		}
		fmt.Fprintf(progress, "%s: warm-up of %s\n", c.name, r.name)
		if r.kept, err = r.start(ctx); err == nil {
			err = r.warmUp(ctx, progress, warmWith)
		}
		if err != nil {
			all.close()
			return nil, fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return all, nil
}

// round runs the workload once on each system, in the order of the comparison or in the opposite order.
func (all runners) round(ctx context.Context, backwards bool) (round, error) {
	samples := make([]sample, len(all))
	for i := range all {
		if backwards {
			i = len(all) - 1 - i
		}
		var err error
		if samples[i], err = all[i].sample(ctx, all[i].run); err != nil {
			return round{}, fmt.Errorf("%s: %w", all[i].name, err)
		}
	}
	return round{samples[0], samples[1:]}, nil
}

func (all runners) close() {
	for _, r := range all {
		if r.kept != nil {
			r.kept.close()
		}
	}
}

// sample runs the workload once, on brokers that have no topics.
func (r *runner) sample(ctx context.Context, take sampler) (sample, error) {
	if r.kept == nil {
		s, err := r.start(ctx)
		if err != nil {
			return sample{}, err
		}
		defer s.close()
		found, err := take(ctx, r.client, s, r.load)
		return found, s.explain(err)
	}
	r.runs++
	load := r.load
	load.topic += fmt.Sprint(r.runs) // groups take their names from the topic, and must not continue an earlier run
	found, err := take(ctx, r.client, r.kept, load)
	if err == nil {
		err = deleteTopics(ctx, r.kept)
	}
	return found, r.kept.explain(err)
}
