package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/testbed"
	troupe "github.com/troupe-mq/troupe/wire/client"
)

const (
	balanceTopic = "load" // the clients write to this topic during the whole run
	balanceRate  = 500    // records per second of each client
	// filledTopics is the number of topics that are filled before the measurement. The topic of the clients is as large as one of them.
	filledTopics = 9
)

type balanceFlags struct {
	partitions int
	megabytes  int64 // of all filled partitions together, without their copies
	rate       int64 // balance.bytes.per.second, or 0 for the default
	settle     time.Duration
	steady     time.Duration // length of each time in which no broker joins or restarts
	within     time.Duration // limit of each wait for an even cluster
}

func balanceScenario() scenario {
	f := &balanceFlags{partitions: 1000, megabytes: 4000, settle: 10 * time.Second, steady: time.Minute, within: 20 * time.Minute}
	return scenario{
		name: "balance", short: "Start a fourth broker, and measure how the cluster gives it its share",
		long: `Three brokers get ten topics with three replicas, and partitions of mixed sizes. Two client libraries write to one of the topics at a
fixed rate during the whole run, which has four phases:

  before    nothing happens
  join      a fourth broker starts; the phase ends when the controller calls the cluster even
  steady    nothing happens
  restart   the brokers restart one after the other, and then nothing happens

Sizes and placements come from the Kafka protocol, not from the controller's own figures. The run fails if a broker ends more than 10 % from its
share of bytes, replicas or leaders, if more than 1.2 times the necessary bytes are copied, if a record fails or is lost, if a replica
leaves an ISR during the join, or if a partition moves in another phase. The latency is only reported.

The brokers need about 3.5 times --megabytes on the disk. They report only the sizes of large logs, so the bytes of a much smaller run may stay uneven.`,
		example: "balance --partitions 100 --megabytes 1000 --steady 20s",
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&f.partitions, "partitions", f.partitions, "number of partitions of all topics together")
			set.Int64Var(&f.megabytes, "megabytes", f.megabytes, "size of all partitions together, without their copies")
			set.Int64Var(&f.rate, "rate", 0, "balance.bytes.per.second (default: that of the brokers)")
			set.DurationVar(&f.settle, "settle", f.settle, "balance.settle.ms")
			set.DurationVar(&f.steady, "steady", f.steady, "how long nothing happens in a phase")
			set.DurationVar(&f.within, "within", f.within, "fail if the cluster is not even after this time")
		},
		run: func(ctx context.Context, b *bench) (report, error) {
			switch {
			case f.partitions < filledTopics+1 || f.megabytes < 1 || f.rate < 0:
				return nil, fmt.Errorf("--partitions must be at least %d, --megabytes at least 1, and --rate at least 0", filledTopics+1)
			case f.settle <= 0 || f.steady < 2*f.settle:
				return nil, errors.New("--settle must be above 0, and --steady at least twice as long, or the controller has no time for a needless move")
			}
			return f.run(ctx, b)
		},
	}
}

// balanceRun is a running balance scenario.
type balanceRun struct {
	*chaos.Stage
	flags  *balanceFlags
	bench  *bench
	admin  *troupe.Client
	report balanceReport
}

func (f *balanceFlags) run(ctx context.Context, b *bench) (*balanceReport, error) {
	each := f.partitions / (filledTopics + 1)
	stage, err := b.openStage(ctx, 3, chaos.LoadConfig{
		Topic: balanceTopic, Partitions: int32(f.partitions - filledTopics*each), Rate: balanceRate, Size: 100,
		Libraries: []chaos.Library{chaos.Kafka{}, chaos.Native{}},
	})
	if err != nil {
		return nil, err
	}
	defer stage.Close()
	r := &balanceRun{Stage: stage, flags: f, bench: b, report: balanceReport{Partitions: f.partitions}}
	if r.admin, err = troupe.New(stage.Cluster.Addresses()...); err != nil {
		return nil, err
	}
	defer r.admin.Close() //nolint:errcheck // nothing is left to send
	fmt.Fprintf(b.progress, "writing %d MB\n", f.megabytes)
	if err := fillMixed(ctx, stage.Cluster, each, f.megabytes*1e6); err != nil {
		return nil, err
	}
	if err := r.configure(ctx); err != nil {
		return nil, err
	}
	if err := r.awaitEven(ctx); err != nil {
		return nil, err
	}
	if err := r.measure(ctx); err != nil {
		return nil, err
	}
	if r.report.Problems, err = finishStage(ctx, stage); err != nil {
		return nil, err
	}
	r.report.Sent, _, r.report.Failed = stage.Load.History.Counts()
	return &r.report, nil
}

func (r *balanceRun) configure(ctx context.Context) error {
	changes := []troupe.ConfigChange{troupe.Set("balance.settle.ms", fmt.Sprint(r.flags.settle.Milliseconds()))}
	if r.flags.rate > 0 {
		changes = append(changes, troupe.Set("balance.bytes.per.second", fmt.Sprint(r.flags.rate)))
	}
	return r.admin.AlterConfigs(ctx, troupe.BrokerConfigs(""), changes...)
}

// measure runs the four phases.
func (r *balanceRun) measure(ctx context.Context) error {
	idle := func(ctx context.Context) error { return testbed.Sleep(ctx, r.flags.steady) }
	before, err := r.phase(ctx, "before", idle)
	if err != nil {
		return err
	}
	if err := r.measureJoin(ctx, before); err != nil {
		return err
	}
	steady, err := r.phase(ctx, "steady", idle)
	if err != nil {
		return err
	}
	for i, calm := range r.Load.History.Series(steady.begun, steady.ended, steady.ended-steady.begun) {
		r.report.Latencies[i].After = calm.Intervals[0].P99
	}
	restart, err := r.phase(ctx, "restart", func(ctx context.Context) error {
		if err := r.restartAll(ctx); err != nil {
			return err
		}
		return idle(ctx)
	})
	if err != nil {
		return err
	}
	r.report.MovedSteady, r.report.MovedRestart = len(before.moved)+len(steady.moved), len(restart.moved)
	return nil
}

func (r *balanceRun) measureJoin(ctx context.Context, before *phase) error {
	sizes, err := readSizes(ctx, r.Cluster)
	if err != nil {
		return err
	}
	logged, err := countProposals(r.Cluster)
	if err != nil {
		return err
	}
	join, err := r.phase(ctx, "join", func(ctx context.Context) error {
		if err := r.AddBroker(ctx); err != nil {
			return err
		}
		return r.awaitEven(ctx)
	})
	if err != nil {
		return err
	}
	if len(join.added) == 0 {
		return errors.New("the controller calls the cluster even, but has moved no replica to the new broker")
	}
	after, err := readSizes(ctx, r.Cluster)
	if err != nil {
		return err
	}
	proposals, err := countProposals(r.Cluster)
	if err != nil {
		return err
	}
	if proposals.all == logged.all {
		return fmt.Errorf("replicas have moved, but no broker has logged %q", proposalMessage)
	}
	r.report.LeftISR = max(join.leftISR, proposals.leaving-logged.leaving)
	r.report.Brokers = sharesOf(r.Cluster, join.placed, after)
	r.report.Necessary, r.report.Copied = sizes.total()/int64(len(r.Cluster.Members)), sizes.of(join.added)
	r.report.Moves, r.report.Took = len(join.added), join.lastChange-join.firstChange
	calm := r.Load.History.Series(before.begun, before.ended, before.ended-before.begun)
	to := join.lastChange + watchEvery
	for i, busy := range r.Load.History.Series(join.firstChange, to, to-join.firstChange) {
		r.report.Latencies = append(r.report.Latencies, clientLatency{Client: busy.Client, Before: calm[i].Intervals[0].P99, During: busy.Intervals[0].P99})
	}
	return nil
}

// awaitEven waits until all brokers serve, and the controller has nothing to move.
func (r *balanceRun) awaitEven(ctx context.Context) error {
	ctx, cancel := testbed.Within(ctx, r.flags.within)
	defer cancel()
	last := ""
	for {
		status, err := r.admin.Balance(ctx)
		if err == nil {
			if text := describeBalance(status); text != last {
				fmt.Fprintln(r.bench.progress, " ", text)
				last = text
			}
			serving := slices.DeleteFunc(status.Brokers, func(s troupe.BrokerShare) bool { return !s.Standing.Serves() })
			if status.Even && len(serving) == len(r.Cluster.Members) {
				return nil
			}
		}
		if sleepErr := testbed.Sleep(ctx, time.Second); sleepErr != nil {
			return fmt.Errorf("the cluster is not even after %s: %s: %w", r.flags.within, last, errors.Join(sleepErr, err))
		}
	}
}

// describeBalance returns a line for the progress of a run.
func describeBalance(status *troupe.Balance) string {
	var replicas []int
	for _, s := range status.Brokers {
		replicas = append(replicas, s.Has.Replicas)
	}
	text := fmt.Sprintf("replicas %v, %d moves", replicas, len(status.Running)+status.RunningLeftOut)
	if len(status.Blockers) > 0 {
		text += "; " + status.Blockers[0].Why
	}
	return text
}

// restartAll restarts one broker after the other, each as soon as all replicas are in sync.
func (r *balanceRun) restartAll(ctx context.Context) error {
	for _, m := range r.Cluster.Members {
		if err := m.Process().Stop(); err != nil {
			return err
		}
		if err := m.Start(ctx); err != nil {
			return err
		}
		for _, topic := range append(filledNames(), balanceTopic) {
			if err := awaitWhole(ctx, r.Cluster, topic); err != nil {
				return err
			}
		}
	}
	return nil
}
