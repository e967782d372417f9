package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
)

// Workload is something that clients do during a run, beside the Load. The history file has all that these clients saw, so that
// history.Check can judge the run.
type Workload struct {
	Name  string
	Help  string // one line
	start func(ctx context.Context, s *scene) (activity, error)
}

const workloadTransfers = "transfers"

// Workloads lists all workloads.
var Workloads = []Workload{
	{workloadTransfers, "programs turn orders into transfers between accounts, in transactions; some of the programs die", startTransfers},
	{workloadGroups, "groups read and commit with both group protocols, while their members join, leave and die", startGroups},
	{workloadKeys, "producers write records with keys, which must stay in their order", startKeys},
	{workloadCompaction, "producers replace the values of keys in a compacted topic; the last ones must survive", startCompaction},
	{workloadFollowers, "a reader reads from the brokers in its rack, which are often followers", startFollowers},
}

// WorkloadNames returns the names of all workloads.
func WorkloadNames() []string {
	names := make([]string, len(Workloads))
	for i, w := range Workloads {
		names[i] = w.Name
	}
	return names
}

// scene has what workloads need.
type scene struct {
	addresses []string
	main      *LoadConfig // load on the main topic
	native    bool        // whether the brokers understand Troupe's own client
	replicas  int         // of each topic
	orders    int         // per second
	seed      uint64
	begun     time.Time
	rec       *history.Recorder
}

func (s *scene) now() time.Duration { return time.Since(s.begun) }

// activity is a running workload.
type activity interface {
	// topic returns the topic that the report names if the workload has a problem.
	topic() string
	// killed is called after all brokers were killed at the same time.
	killed()
	// finish is called when the cluster has recovered from the last fault. It ends the workload, and reads all its records. An error means that the
	// cluster did not recover for these clients.
	finish(ctx context.Context) error
	close()
}

func (s *Stage) startWorkloads(ctx context.Context) error {
	scene := &scene{
		addresses: s.cfg.Load.Addresses, main: &s.cfg.Load, replicas: min(3, len(s.Cluster.Members)),
		orders: s.cfg.Orders, seed: s.cfg.Seed, begun: s.begun, rec: s.Recorder,
		native: slices.Contains(s.cfg.Load.Libraries, Library(Native{})),
	}
	for _, name := range s.cfg.Workloads {
		i := slices.IndexFunc(Workloads, func(w Workload) bool { return w.Name == name })
		if i < 0 {
			return fmt.Errorf("unknown workload %q, want one of %s", name, strings.Join(WorkloadNames(), ", "))
		}
		a, err := Workloads[i].start(ctx, scene)
		if errors.Is(err, errNoRacks) || errors.Is(err, errNoTransactions) {
			s.leftOut = append(s.leftOut, fmt.Sprintf("workload %s left out: %v", name, err))
			continue
		}
		if err != nil {
			return fmt.Errorf("start the workload %s: %w", name, err)
		}
		s.activities = append(s.activities, a)
		if t, is := a.(*Transfers); is {
			s.Transfers = t
		}
	}
	return nil
}

// workloadFlags returns flags for the brokers. With these flags, the workloads test more within a minute: coordinators find dead members
// soon, compaction begins soon, and followers serve readers in their rack.
func workloadFlags() []string {
	var flags []string
	for _, setting := range []string{
		"group.initial.rebalance.delay.ms=500", "group.consumer.heartbeat.interval.ms=1000", "group.consumer.session.timeout.ms=6000",
		"log.cleaner.backoff.ms=1000", "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
	} {
		flags = append(flags, "--set", setting)
	}
	return flags
}

// finishWorkloads ends all workloads in parallel, because each call of finish mostly waits.
func (s *Stage) finishWorkloads(ctx context.Context) {
	errs := make([]error, len(s.activities))
	var finishing sync.WaitGroup
	for i, a := range s.activities {
		finishing.Go(func() { errs[i] = a.finish(ctx) })
	}
	finishing.Wait()
	for i, a := range s.activities {
		if errs[i] != nil {
			s.Found.Add(history.Unhealed, history.Place{Topic: a.topic(), Partition: -1}, "%v", errs[i])
		}
	}
}
