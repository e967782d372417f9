package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

// plantedBug is a deliberate bug. The environment variable TROUPE_MUTANT turns it on in a binary with the build tag "mutants". Package
// actors/planted describes the bugs.
type plantedBug struct {
	name   string
	faults string // arguments of troupe chaos, with faults that trigger the bug
	// kinds lists the violations that the bug causes. Other violations do not prove that a run has found the bug. For example, any bug
	// can also have the effect that the cluster does not recover.
	kinds []history.Kind
}

var plantedBugs = []plantedBug{
	{"ack-before-isr", "--faults alone --workloads=", []history.Kind{history.Lost}},
	{"ack-before-fsync", "--faults blackout --workloads=", []history.Kind{history.Lost}},
	{"read-past-watermark", "--faults alone --workloads=", []history.Kind{history.Inconsistent, history.Phantom, history.Unwritten}},
	{"fetch-off-by-one", "--faults kill --workloads=", []history.Kind{history.Skipped}},
	{"truncate-by-offset", "--faults alone --workloads=", []history.Kind{history.Diverged, history.Inconsistent, history.Lost}},

	{"duplicate-appended", "--faults kill,replica --workloads=", []history.Kind{history.Doubled}},
	{"duplicate-offset-off-by-one", "--faults kill,replica --workloads=", []history.Kind{history.Misplaced}},
	{"producers-not-recovered", "--faults all --workloads=", []history.Kind{history.Doubled}},
	{"producers-not-replicated", "--faults kill,alone --workloads=", []history.Kind{history.Doubled}},
	{"producer-ids-reused", "--faults kill --workloads transfers", []history.Kind{history.Lost, history.Misplaced, history.Inconsistent}},

	{"stable-offset-ignores-open", "--faults kill --workloads transfers", []history.Kind{history.Uncommitted}},
	{"stable-offset-off-by-one", "--faults kill --workloads transfers", []history.Kind{history.Uncommitted}},
	{"abort-not-indexed", "--faults kill --workloads transfers", []history.Kind{history.Uncommitted, history.Doubled}},
	{"snapshot-without-open", "--faults term,replica --workloads transfers", []history.Kind{history.Uncommitted, history.Torn, history.Skipped}},
	{"partition-not-added", "--faults kill --workloads transfers", []history.Kind{history.Unhealed}},
	{"repeated-marker-refused", "--faults kill --aim commit --workloads transfers", []history.Kind{history.Unhealed}},
	{"marker-epoch-not-checked", "--faults kill --workloads transfers", []history.Kind{history.Torn, history.Uncommitted, history.Lost}},
	{"marker-before-decision", "--faults kill,all --workloads transfers", []history.Kind{history.Torn}},
	{"decision-answered-early", "--faults kill --aim commit --workloads transfers", []history.Kind{history.Lost, history.Torn, history.Doubled}},
	{"prepared-not-loaded", "--faults kill --aim commit --workloads transfers", []history.Kind{history.Unhealed, history.Torn}},
	{"completed-with-missing-markers", "--faults kill --aim commit --workloads transfers", []history.Kind{history.Unhealed, history.Torn}},

	{"pending-offsets-visible", "--faults kill --workloads transfers", []history.Kind{history.Lost}},
	{"last-offsets-not-loaded", "--faults all --workloads groups", []history.Kind{history.Rewound}},
	{"offsets-answered-early", "--faults all --workloads groups", []history.Kind{history.Rewound}},
	{"lease-not-checked", "--faults cut --workloads compaction,groups", []history.Kind{history.Outdated, history.Rewound}},
}

// mutantsReport says for each planted bug whether troupe chaos has found it.
type mutantsReport []mutantRun

type mutantRun struct {
	Bug     string           `json:"bug"`
	Faults  string           `json:"faults"`
	Found   bool             `json:"found"`
	Runs    int              `json:"runs"`
	Took    time.Duration    `json:"took_ns"`           // until the bug was found, or until the time limit
	Seed    uint64           `json:"seed"`              // seed of the last run
	Witness *history.Finding `json:"witness,omitempty"` // a violation that the bug has caused
}

// leastFound is the smallest fraction of the bugs that troupe chaos must find.
const leastFound = 0.95

func mutantsScenario() scenario {
	limit, duration, only := 5*time.Minute, 12*time.Second, []string(nil)
	return scenario{
		name: "mutants", short: "Check that troupe chaos finds planted bugs",
		long: `If troupe chaos misses a planted bug, its verdict "valid" proves nothing. So this command runs troupe chaos with each bug
again and again, each time with another seed, until a run finds the bug. At least 95 % of the bugs must be found within the time limit.
Package actors/planted describes the bugs.`,
		example: "mutants --bug ack-before-isr,duplicate-appended --within 2m",
		flags: func(set *pflag.FlagSet) {
			set.DurationVar(&limit, "within", limit, "time limit for each bug")
			set.DurationVar(&duration, "duration", duration, "how long a run injects faults")
			set.StringSliceVar(&only, "bug", nil, "plant only these `bugs` (default: all, one after the other)")
		},
		run: func(ctx context.Context, b *bench) (report, error) {
			bugs, err := chooseBugs(only)
			if err != nil {
				return nil, err
			}
			if b.binary == "" {
				if b.binary, err = buildWithBugs(ctx, b.work); err != nil {
					return nil, err
				}
			}
			var all mutantsReport
			for _, bug := range bugs {
				found, err := hunt(ctx, b, bug, duration, limit)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", bug.name, err)
				}
				fmt.Fprintln(b.progress, found)
				all = append(all, found)
			}
			return all, nil
		},
	}
}

func chooseBugs(names []string) ([]plantedBug, error) {
	if len(names) == 0 {
		return plantedBugs, nil
	}
	var chosen []plantedBug
	for _, name := range names {
		i := slices.IndexFunc(plantedBugs, func(b plantedBug) bool { return b.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no planted bug %q", name)
		}
		chosen = append(chosen, plantedBugs[i])
	}
	return chosen, nil
}

func buildWithBugs(ctx context.Context, dir string) (string, error) {
	binary := filepath.Join(dir, "troupe")
	build := exec.CommandContext(ctx, "go", "build", "-tags", "mutants", "-o", binary, "github.com/troupe-mq/troupe/cmd/troupe")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build with planted bugs: %w\n%s", err, out)
	}
	return binary, nil
}

// hunt runs troupe chaos with one bug until a run finds it, or until the time limit.
func hunt(ctx context.Context, b *bench, bug plantedBug, duration, limit time.Duration) (mutantRun, error) {
	begun, outcome := time.Now(), mutantRun{Bug: bug.name, Faults: bug.faults}
	for outcome.Took < limit && !outcome.Found {
		outcome.Runs++
		outcome.Seed = uint64(rand.Uint32())
		result, err := runWithBug(ctx, b, bug, outcome.Seed, duration)
		if err != nil {
			return outcome, fmt.Errorf("seed %d: %w", outcome.Seed, err)
		}
		outcome.Witness = bug.witness(result)
		outcome.Found, outcome.Took = outcome.Witness != nil, time.Since(begun)
		if !outcome.Found {
			fmt.Fprintf(b.progress, "%s: not found in run %d with the seed %d; the verdict is %s\n", bug.name, outcome.Runs, outcome.Seed, result.Verdict)
			for _, other := range result.Witnesses[:min(3, len(result.Witnesses))] {
				fmt.Fprintln(b.progress, "    another violation:", other)
			}
		}
	}
	return outcome, nil
}

// witness returns a violation that the bug has caused, or nil.
func (bug *plantedBug) witness(result *chaos.Result) *history.Finding {
	for i := range result.Witnesses {
		if slices.Contains(bug.kinds, result.Witnesses[i].Kind) {
			return &result.Witnesses[i]
		}
	}
	return nil
}

// runWithBug runs troupe chaos against brokers with a planted bug. It ignores the exit code, because the command also exits with a code
// other than 0 when it finds violations.
func runWithBug(ctx context.Context, b *bench, bug plantedBug, seed uint64, duration time.Duration) (*chaos.Result, error) {
	dir, err := os.MkdirTemp(b.work, "chaos-")
	if err != nil {
		return nil, err
	}
	args := []string{"chaos", "--json", "--seed", fmt.Sprint(seed), "--duration", duration.String()}
	cmd := exec.CommandContext(ctx, b.binary, append(args, strings.Fields(bug.faults)...)...)
	cmd.Env = append(os.Environ(), "TROUPE_MUTANT="+bug.name, "TMPDIR="+dir)
	var log bytes.Buffer
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		return nil, err
	}
	result := new(chaos.Result)
	if err := json.Unmarshal(out, result); err != nil {
		return nil, fmt.Errorf("read the result of troupe chaos: %w\n%s", err, &log)
	}
	return result, os.RemoveAll(dir)
}

func (r mutantRun) String() string {
	if !r.Found {
		return fmt.Sprintf("%s: not found within %s", r.Bug, r.Took.Round(time.Second))
	}
	return fmt.Sprintf("%s: found after %s, in run %d: %s", r.Bug, r.Took.Round(time.Second), r.Runs, r.Witness)
}

func (all mutantsReport) found() (n int) {
	for _, r := range all {
		if r.Found {
			n++
		}
	}
	return n
}

func (all mutantsReport) write(w io.Writer) {
	fmt.Fprintln(w, "planted bug\targuments\tfound after\tviolation\t")
	for _, r := range all {
		after, violation := "not found", ""
		if r.Found {
			after, violation = r.Took.Round(time.Second).String(), string(r.Witness.Kind)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t\n", r.Bug, r.Faults, after, violation)
	}
	fmt.Fprintf(w, "found\t\t%d of %d\t\t\n", all.found(), len(all))
}

func (all mutantsReport) failure() error {
	if n := all.found(); float64(n) < leastFound*float64(len(all)) {
		return fmt.Errorf("%d of %d planted bugs were found, want at least %.0f %%", n, len(all), 100*leastFound)
	}
	return nil
}
