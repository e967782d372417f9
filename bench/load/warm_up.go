package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
)

const (
	warmUpStep    = 5 * time.Second // shortest time over which the warm-up measures the CPU time
	longestWarmUp = 3 * time.Minute // no step begins later, unless a side has a longer minimum

	// A JVM compiles in bursts, and its CPU time can stay level between two of them. So its warm-up has a larger minimum.
	leastWarmUpOfJVM = 90 * time.Second
	leastWarmUpOfGo  = 3 * warmUpStep
)

// warmUp repeats the workload until the CPU time of the brokers has stopped falling. All runs have the same number of records,
// so the CPU time of a run stands for the CPU time per record.
func (r *runner) warmUp(ctx context.Context, progress io.Writer, with sampler) error {
	var perRun []float64 // for each step
	for spent := time.Duration(0); spent < r.leastWarmUp || isFalling(perRun); {
		if spent >= max(longestWarmUp, r.leastWarmUp) {
			fmt.Fprintln(progress, "  the warm-up has reached its time limit, although the CPU time may still fall")
			break
		}
		runs := 0
		cost, err := measureCost(r.kept.pids(), nil, func() (err error) {
			for begun := time.Now(); err == nil && time.Since(begun) < warmUpStep; runs++ {
				_, err = r.sample(ctx, with)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("warm up: %w", err)
		}
		spent += cost.Elapsed
		perRun = append(perRun, millis(cost.Broker)/float64(runs))
		fmt.Fprintf(progress, "  after %s: %s ms of broker CPU for a run\n", spent.Round(time.Second), number(perRun[len(perRun)-1]))
	}
	return nil
}

// isFalling reports whether the CPU times of the steps may still fall. They have stopped falling if their median in the last third
// of the steps is at most 3 % below that in the third before.
func isFalling(cpu []float64) bool {
	n, third := len(cpu), len(cpu)/3
	if third == 0 {
		return true
	}
	before, now := measure.NewSpread(cpu[n-2*third:n-third]), measure.NewSpread(cpu[n-third:])
	return now.Median < 0.97*before.Median
}
