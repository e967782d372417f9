package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/history"
)

// mutantVariable is the environment variable that enables a deliberate bug, which troupe chaos must find. Only a program that was
// built with the option "-tags mutants" has such bugs.
const mutantVariable = "TROUPE_MUTANT"

type chaosFlags struct {
	cfg     chaos.Config
	clients []string // names of client libraries
	asJSON  bool
	keep    bool
	report  reportFlags

	progress  string // file for --resume, or ""
	tokenFile string // file with the chaos token for --cluster, or ""
}

func chaosHelp() string {
	return `Chaos starts three brokers in a temporary directory. Two client libraries write and read continuously while
chaos kills, stops and restarts brokers and actors at random. At the end it repairs the cluster, reads
everything, and compares the replicas on the disks. No acknowledged record may be lost, duplicated,
reordered or moved to another offset. In addition, a test program consumes orders, and produces a transfer between
accounts for each order, in a transaction. Consumers of committed records must see exactly one transfer for each order.

The verdict is valid, invalid or unknown; the exit code is 0, 1 or 3. The verdict is unknown if the run proves too
little. On average, a valid run has at least one fault with a visible effect every 10 s, and at least 100
acknowledged records per second.

With --balance, further brokers join and are removed again during the faults, and some of them are killed. The
controller must give each of them replicas, and drain it. The faults wait a moment for a move that they can hit.

With --backup, the cluster makes backups during the faults. At the end, chaos restores two of them into new clusters.
There, each transfer must be whole, no transaction may be open, and no group may be ahead of its records.

With --tiering, the topics keep only their newest records on the disks. The others are in a mock of S3, which fails,
hangs and is slow. Producers must go on without it, and it must be empty after the deletion of the topics.

With --cluster, chaos tests a running cluster of Troupe whose brokers have the flag --chaos-token-file. With this token,
chaos can end actors, and disturb links and disks. Use a cluster that nobody needs.

With --external, chaos tests any running cluster of Kafka-compatible brokers. You provide a command that injects the
faults. For each fault, chaos runs the command with two more arguments: the fault and the number of a broker, such as
"kill 2". The faults are kill (SIGKILL), term (SIGTERM), start, stop (SIGSTOP) and cont (SIGCONT). The brokers are
numbered from 1, in the order of their ids. Exit code 64 means that the command does not support the fault.

The faults are:
` + listKinds() + `
Most faults hit one broker. An aim says which broker a fault hits, and when:
` + listAims() + `
The same seed gives the same plan, but not exactly the same run.`
}

func newChaos(std streams) *cobra.Command {
	f := chaosFlags{cfg: chaos.DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "chaos",
		Short: "Inject faults into a test cluster, and check that no record is lost",
		Long:  chaosHelp(),
		Example: `  troupe chaos
  troupe chaos --duration 10m --seed 42
  troupe chaos --faults kill,all --json | jq .verdict
  troupe chaos --faults kill --aim leader,commit
  troupe chaos --balance --duration 5m
  troupe chaos --backup
  troupe chaos --tiering
  troupe chaos --cluster host1:9644,host2:9644,host3:9644 --chaos-token-file token
  troupe chaos --external "./inject.sh" --bootstrap host1:9092,host2:9092 --nodes 3`,
		GroupID:     groupInspect,
		Annotations: map[string]string{runsAlone: "yes"},
	}
	set := cmd.Flags()
	durationFlag(set, &f.cfg.Duration, "duration", f.cfg.Duration, "how long to inject faults")
	set.Uint64Var(&f.cfg.Seed, "seed", 0, "seed of the plan (default: a random one, which is printed)")
	set.IntVar(&f.cfg.Skip, "skip-rounds", 0, "leave out this `number` of rounds of faults at the start of the plan")
	set.StringSliceVar(&f.cfg.Faults, "faults", nil, "`kinds` of faults, comma separated (default: all that this machine can inject)")
	set.StringSliceVar(&f.cfg.Aims, "aim", f.cfg.Aims, "`aims` of the faults, comma separated")
	set.Lookup("aim").DefValue = "all"
	set.StringVar(&f.cfg.UpgradeFrom, "upgrade-from", "", "`program` of an older version, from which the brokers are upgraded during the run")
	set.StringSliceVar(&f.cfg.Running.Admin, "cluster", nil, "admin `addresses` of all brokers of a running cluster of Troupe, which allows faults")
	set.StringVar(&f.tokenFile, "chaos-token-file", "", "`file` with the chaos token of the brokers, for --cluster")
	externalFlags(set, &f.cfg.External)
	set.IntVar(&f.cfg.Brokers, "brokers", f.cfg.Brokers, "number of brokers")
	set.BoolVar(&f.cfg.Balance, "balance", false, "add and remove brokers during the faults, while the cluster balances itself")
	set.BoolVar(&f.cfg.Backup, "backup", false, "make backups during the faults, restore some of them, and check the accounts")
	set.BoolVar(&f.cfg.Tiering, "tiering", false, "use tiered topics, and inject faults into their store too")
	set.StringVar(&f.progress, "resume", "", "`file` with the progress of a run; after an interruption, the same command continues it")
	set.BoolVar(&f.keep, "keep", false, "keep the directories, also if the verdict is valid")
	set.BoolVar(&f.asJSON, "json", false, "write JSON instead of a table; the timeline goes to stderr")
	f.report.add(cmd)
	completeList(cmd, "faults", chaos.Faults...)
	completeList(cmd, "aim", chaos.AimNames...)
	f.workloadFlags(cmd)
	cmd.AddCommand(newChaosBench(std), newChaosCheck(std), newChaosReplay(std))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := f.readToken(); err != nil {
			return err
		}
		if !set.Changed("faults") {
			f.chooseFaults(std)
		}
		return f.run(cmd.Context(), std)
	}
	return cmd
}

func (f *chaosFlags) run(ctx context.Context, std streams) error {
	var err error
	if f.cfg.Libraries, err = chaos.FindLibraries(f.clients); err != nil {
		return &usageError{err}
	}
	if f.progress != "" {
		return f.resume(ctx, std)
	}
	_, err = f.runSitting(ctx, std)
	return err
}

// runSitting carries out a sitting, and shows the result. A sitting is a whole run or, with --resume, one part of a run. The
// result is nil if the run was not completed.
func (f *chaosFlags) runSitting(ctx context.Context, std streams) (*chaos.Result, error) {
	result, err := f.injectFaults(ctx, std)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.show(result, std), f.writeReport(result, std)); err != nil {
		return result, err
	}
	return result, verdictError(result.Verdict, result.Reason)
}

// chooseSeed chooses a random seed, unless the user has given one. 32 bits are short enough to type, and every JSON parser reads them without
// rounding.
func (f *chaosFlags) chooseSeed() {
	if f.cfg.Seed == 0 {
		f.cfg.Seed = uint64(rand.Uint32())
	}
}

// injectFaults runs the plan of faults, and prints each fault after its end.
func (f *chaosFlags) injectFaults(ctx context.Context, std streams) (*chaos.Result, error) {
	if err := f.cfg.Validate(); err != nil {
		return nil, &usageError{err}
	}
	var err error
	if f.cfg.Binary, err = os.Executable(); err != nil {
		return nil, fmt.Errorf("find troupe's own program file: %w", err)
	}
	if f.cfg.Dir, err = os.MkdirTemp("", "troupe-chaos-"); err != nil {
		return nil, err
	}
	f.chooseSeed()
	if mutant := os.Getenv(mutantVariable); mutant != "" {
		f.cfg.Environment = []string{mutantVariable + "=" + mutant}
	}
	f.cfg.Command, f.cfg.Program = f.repeat(), readBuildInfo().Version
	timeline := std.out
	if f.asJSON {
		timeline = std.err
	}
	f.cfg.OnEvent = func(at time.Duration, text string) {
		fmt.Fprintf(timeline, "%6.1f s  %s\n", at.Seconds(), text)
	}
	result, err := chaos.Run(ctx, f.cfg)
	if err != nil {
		if ctx.Err() != nil {
			return nil, errors.Join(errInterrupted, os.RemoveAll(f.cfg.Dir))
		}
		return nil, fmt.Errorf("seed %d: %w; the brokers' directories and logs are in %s", f.cfg.Seed, err, f.cfg.Dir)
	}
	return result, nil
}

// show writes the result. It removes the directories if the run was valid, unless --keep is set.
func (f *chaosFlags) show(result *chaos.Result, std streams) error {
	build := readBuildInfo()
	if f.asJSON {
		err := writeJSON(std.out, struct {
			*chaos.Result
			Build buildInfo `json:"build"`
		}{result, build})
		if err != nil {
			return err
		}
	} else {
		if err := result.Write(std.out); err != nil {
			return err
		}
		fmt.Fprintf(std.out, "repeat with: %s\n", f.repeat())
	}
	return f.tidy(f.keep || result.Verdict != history.Valid, std)
}

// tidy removes the directories, or says where they are.
func (f *chaosFlags) tidy(keep bool, std streams) error {
	if keep {
		fmt.Fprintf(std.err, "the brokers' directories and logs are in %s\n", f.cfg.Dir)
		return nil
	}
	return os.RemoveAll(f.cfg.Dir)
}
