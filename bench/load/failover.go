package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/chaos"
)

// Victims of a fault.
const (
	victimLeader     = "leader"     // a broker that leads partitions and is not the controller
	victimController = "controller" // the controller
	victimBoth       = "both"       // the controller, while it leads partitions
)

// Faults.
const (
	faultKill = "kill" // SIGKILL
	faultStop = "stop" // SIGSTOP: connections stay open, but the broker does not answer
	faultTerm = "term" // SIGTERM to each broker in turn, as in a rolling restart
	faultAll  = "all"  // SIGKILL to all brokers at the same time
)

const (
	failoverTopic      = "failover"
	failoverPartitions = 12
	failoverRate       = 600              // records per second of each client
	failoverPatience   = 75 * time.Second // time limit for the recovery of the cluster and the clients
)

type failoverFlags struct {
	kills   int
	victim  string
	fault   string
	upgrade string // binary of another version, or ""
	clients []string
	backoff time.Duration // pause of franz-go before a retry, or 0 for its default
	limit   time.Duration // longest time for which a partition may acknowledge no record
}

func failoverScenario() scenario {
	f := &failoverFlags{
		kills: 10, victim: victimLeader, fault: faultKill, limit: 10 * time.Second,
		clients: []string{chaos.Kafka{}.Name(), chaos.Native{}.Name()},
	}
	return scenario{
		name: "failover", short: "Make brokers fail under load, and measure how long their partitions acknowledge no record",
		long: `Idempotent producers write to three brokers with acks=all, at a fixed rate. Again and again a broker fails. For each client library and
each partition that the broker led, the scenario measures the longest time without an acknowledged record. At the end, all records are read
back, and the replicas are compared.

  --fault kill   SIGKILL                            --victim leader      leads partitions, is not the controller
  --fault stop   SIGSTOP: connections stay open     --victim controller  is the controller
  --fault term   SIGTERM to each broker in turn     --victim both        is the controller and leads partitions
  --fault all    SIGKILL to all brokers at the same time

With --fault term --upgrade-to TROUPE, each broker restarts with the binary TROUPE. Once all brokers run it, each broker restarts with the
original binary, and so on.`,
		example: "failover --kills 30 --victim both",
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&f.kills, "kills", f.kills, "number of faults")
			set.StringVar(&f.victim, "victim", f.victim, "leader, controller or both")
			set.StringVar(&f.fault, "fault", f.fault, "kill, stop, term or all")
			set.StringVar(&f.upgrade, "upgrade-to", "", "binary of another version, for --fault term")
			set.StringSliceVar(&f.clients, "clients", f.clients, "client libraries that write records: one or more of franz-go, wire/client and librdkafka")
			set.DurationVar(&f.backoff, "retry-backoff", 0, "pause of franz-go before it retries (default: the pause that franz-go chooses, 250 ms or more)")
			set.DurationVar(&f.limit, "max-gap", f.limit, "fail if a partition acknowledges no record for longer than this")
		},
		run: func(ctx context.Context, b *bench) (report, error) {
			if err := f.check(); err != nil {
				return nil, err
			}
			return f.run(ctx, b)
		},
	}
}

func (f *failoverFlags) check() error {
	switch {
	case !slices.Contains([]string{victimLeader, victimController, victimBoth}, f.victim):
		return fmt.Errorf("--victim %q: want leader, controller or both", f.victim)
	case !slices.Contains([]string{faultKill, faultStop, faultTerm, faultAll}, f.fault):
		return fmt.Errorf("--fault %q: want kill, stop, term or all", f.fault)
	case f.upgrade != "" && f.fault != faultTerm:
		return errors.New("--upgrade-to needs --fault term")
	}
	_, err := f.libraries()
	return err
}

func (f *failoverFlags) libraries() (libraries []chaos.Library, err error) {
	for _, name := range f.clients {
		switch name {
		case chaos.Kafka{}.Name():
			libraries = append(libraries, chaos.Kafka{RetryBackoff: f.backoff})
		case chaos.Native{}.Name():
			libraries = append(libraries, chaos.Native{})
		case librdkafkaName:
			library, err := newLibrdkafka()
			if err != nil {
				return nil, err
			}
			libraries = append(libraries, library)
		default:
			return nil, fmt.Errorf("--clients %q: want franz-go, wire/client or librdkafka", name)
		}
	}
	return libraries, nil
}

// failover is a running failover scenario.
type failover struct {
	*chaos.Stage
	flags     *failoverFlags
	bench     *bench
	libraries []chaos.Library
	restarts  int                        // number of restarts so far; counted only for faultTerm
	silences  map[string][]time.Duration // by library: how long a partition acknowledged no record after a fault
}

func (f *failoverFlags) run(ctx context.Context, b *bench) (*failoverReport, error) {
	run := &failover{flags: f, bench: b, silences: make(map[string][]time.Duration)}
	var err error
	if run.libraries, err = f.libraries(); err != nil {
		return nil, err
	}
	load := chaos.LoadConfig{Topic: failoverTopic, Partitions: failoverPartitions, Libraries: run.libraries, Rate: failoverRate, Size: 100}
	if run.Stage, err = b.openStage(ctx, 3, load); err != nil {
		return nil, err
	}
	defer run.Close()
	if f.fault == faultStop {
		if err := chaos.CreateTopic(ctx, run.Cluster.Addresses(), probeTopic, failoverPartitions, 3, ""); err != nil {
			return nil, err
		}
	}
	if err := run.Load.AwaitAcknowledged(ctx, nil, run.Now(), failoverPatience); err != nil {
		return nil, fmt.Errorf("before the first fault: %w", err)
	}
	for i := range f.kills {
		if err := run.strike(ctx, i+1); err != nil {
			return nil, fmt.Errorf("fault %d: %w", i+1, err)
		}
	}
	problems, err := finishStage(ctx, run.Stage)
	if err != nil {
		return nil, err
	}
	return run.report(problems), nil
}
