package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// smallBeds has the beds of all contestants. All brokers keep running, and the contestants get each load in turns, so that a drift in the
// speed of the machine affects them alike.
type smallBeds []*smallBed

func (all smallBeds) compare(ctx context.Context, work string, loads []smallLoad) error {
	// Kafka is the last contestant. It begins, so that the others are not idle during its long warm-up.
	for _, b := range slices.Backward(all) {
		if err := b.start(ctx, work, b.flags.copySettings); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
		if err := b.warm(ctx, loads); err != nil {
			return fmt.Errorf("%s: warm up: %w", b.name, b.explain(err))
		}
	}
	for round := range all[0].flags.rounds {
		for _, l := range loads {
			if err := all.inOrderOf(round).takeTurns(ctx, l); err != nil {
				return err
			}
		}
	}
	return nil
}

// inOrderOf reverses the order in every second round, so that a steady drift favors no contestant.
func (all smallBeds) inOrderOf(round int) smallBeds {
	ordered := slices.Clone(all)
	if round%2 == 1 {
		slices.Reverse(ordered)
	}
	return ordered
}

// takeTurns runs a load once for each contestant. If one needs a new topic, all get one before the first run: the runs then stay close
// together, and the topics have the same age.
func (all smallBeds) takeTurns(ctx context.Context, l smallLoad) error {
	if slices.ContainsFunc(all, (*smallBed).needsTopic) {
		for _, b := range all {
			if err := b.replaceTopic(ctx); err != nil {
				return fmt.Errorf("%s: %w", b.name, b.explain(err))
			}
		}
	}
	for _, b := range all {
		var err error
		if l.copy == nil {
			err = b.measureLoad(ctx, l)
		} else if b.kafka == nil {
			err = b.measureCopies(ctx, l)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", b.name, l.name, b.explain(err))
		}
	}
	return nil
}

// pidsExcept returns the process ids of the brokers that have started, without those of one bed. The bed may be nil.
func (all smallBeds) pidsExcept(except *smallBed) (pids []int) {
	for _, b := range all {
		if b != except && b.system != nil {
			pids = append(pids, b.pids()...)
		}
	}
	return pids
}

// awaitQuiet waits until the brokers have ended the work that the last run has left, such as a trim of a journal or a compilation in a JVM.
// Brokers with many partitions are never quiet, so the wait has a limit.
func (all smallBeds) awaitQuiet(ctx context.Context) error {
	const step = 100 * time.Millisecond
	const limit = 3 * time.Second
	for range limit / step {
		cost, err := measureCost(all.pidsExcept(nil), nil, func() error { return testbed.Sleep(ctx, step) })
		if err != nil || percentOfCores(cost) < measure.MaxOthers {
			return err
		}
	}
	return nil
}

func (all smallBeds) close() (err error) {
	for _, b := range all {
		err = errors.Join(err, b.close())
	}
	return err
}
