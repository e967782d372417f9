package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// system represents the brokers under load. Each broker is a process.
type system struct {
	addresses []string  // addresses of all brokers for clients
	options   []kgo.Opt // how franz-go connects, if the addresses need encryption
	processes []*testbed.Process
	configs   map[string]*string // topic configurations that give the wanted durability
	data      string             // directory that close removes, or ""

	otherClients *testbed.Process // clients that run beside the measured ones, or nil
}

func newSystem(data string, configs map[string]*string, processes ...*testbed.Process) *system {
	s := &system{processes: processes, configs: configs, data: data}
	for _, p := range processes {
		s.addresses = append(s.addresses, p.Kafka())
	}
	return s
}

func (s *system) pids() (pids []int) {
	for _, p := range s.processes {
		pids = append(pids, p.PID())
	}
	return pids
}

// otherPids returns the id of the process s.otherClients, if there is one.
func (s *system) otherPids() []int {
	if s.otherClients == nil {
		return nil
	}
	return []int{s.otherClients.PID()}
}

// dial returns a client of the brokers.
func (s *system) dial(options ...kgo.Opt) (*kgo.Client, error) {
	return newFranz(s.addresses, append(options, s.options...)...)
}

// close kills all processes and removes the data of the brokers.
func (s *system) close() {
	if s.otherClients != nil {
		s.otherClients.Kill()
	}
	for _, p := range s.processes {
		p.Kill()
	}
	os.RemoveAll(s.data) //nolint:errcheck // the parent directory is removed at the end of the run
}

// restartKilled starts each broker again that has ended.
func (s *system) restartKilled(ctx context.Context) error {
	for i, p := range s.processes {
		if p.Alive() {
			continue
		}
		next, err := p.StartAgain(ctx)
		if err != nil {
			return err
		}
		s.processes[i] = next
	}
	return nil
}

// explain adds the last log lines of the brokers to an error. If the process s.otherClients has ended, explain returns an error even if
// err is nil.
func (s *system) explain(err error) error {
	if s.otherClients != nil && !s.otherClients.Alive() {
		err = errors.Join(fmt.Errorf("the other clients have ended: %s", s.otherClients.Log()), err)
	}
	if err == nil {
		return nil
	}
	for _, p := range s.processes {
		if log := p.Log(); log != "" {
			err = fmt.Errorf("%w\n%s", err, log)
		}
	}
	return err
}

// builds holds the broker programs that comparisons start. A program may be missing if no comparison needs it.
type builds struct {
	work   string // the systems create their data directories here
	troupe string
	floor  string
	kafka  testbed.Kafka
}

// buildWithKafka builds Troupe, and the Java programs of bench/clients. These programs need Apache Kafka, so Maven
// downloads it.
func (b *bench) buildWithKafka(ctx context.Context) (builds, error) {
	troupe, err := b.troupe(ctx)
	if err != nil {
		return builds{}, err
	}
	kafka, err := testbed.BuildKafka(ctx)
	return builds{work: b.work, troupe: troupe, kafka: kafka}, err
}

// starter is a function that starts a system with empty data directories.
type starter func(ctx context.Context) (*system, error)

// troupeStarter returns a function that starts Troupe. The flags are for all brokers.
func (b builds) troupeStarter(brokers int, durable bool, flags ...string) starter {
	return func(ctx context.Context) (*system, error) {
		return startTroupe(ctx, b.troupe, b.work, brokers, durable, flags...)
	}
}

// promptDeletion returns settings of Kafka. With its defaults, deleteTopics would have to wait for a minute.
func promptDeletion() []string {
	return []string{"log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100"}
}

// kafkaStarter returns a function that starts Apache Kafka. If durable is set, all topics are synced before each acknowledgement,
// also the internal ones. Further settings have the form KEY=VALUE.
func (b builds) kafkaStarter(brokers int, durable bool, more ...string) starter {
	settings := append(promptDeletion(), more...)
	if durable {
		settings = append(settings, "log.flush.interval.messages=1")
	}
	return func(ctx context.Context) (*system, error) {
		data, err := os.MkdirTemp(b.work, "kafka-")
		if err != nil {
			return nil, err
		}
		nodes, err := b.kafka.Start(ctx, data, brokers, settings...)
		if err != nil {
			return nil, err
		}
		return newSystem(data, nil, nodes...), nil
	}
}

// besideKafka returns c with Apache Kafka as its base and Troupe as its other side. Both keep running through all rounds. The
// flags are for Troupe.
func (b builds) besideKafka(c comparison, with client, brokers int, durable bool, flags ...string) comparison {
	c.base = side{name: "Kafka " + b.kafka.Version, client: with, start: b.kafkaStarter(brokers, durable), leastWarmUp: leastWarmUpOfJVM}
	c.tests = []side{{name: "Troupe", client: with, start: b.troupeStarter(brokers, durable, flags...), leastWarmUp: leastWarmUpOfGo}}
	return c
}

// systemOf returns a running cluster as a system. If durable is set, its brokers acknowledge the records of new topics after the fsync.
func systemOf(c *testbed.Cluster, durable bool) *system {
	var processes []*testbed.Process
	for _, m := range c.Members {
		processes = append(processes, m.Process())
	}
	return newSystem("", troupeConfigs(durable), processes...)
}

// troupeConfigs returns the configurations of new topics. If durable is set, it returns nil, because by default Troupe acknowledges a record
// after the fsync.
func troupeConfigs(durable bool) map[string]*string {
	if durable {
		return nil
	}
	return map[string]*string{"durability": new("replicated")}
}

// startTroupe starts Troupe with empty data directories, which it creates in the given directory.
func startTroupe(ctx context.Context, binary, work string, brokers int, durable bool, flags ...string) (*system, error) {
	data, err := os.MkdirTemp(work, "troupe-")
	if err != nil {
		return nil, err
	}
	config := testbed.ClusterConfig{Binary: binary, Dir: data, Brokers: brokers, Flags: flags}
	if !durable {
		// troupeConfigs is only for the topics that the benchmark creates. --set also applies to the internal topics, which
		// store the offsets of groups and the state of transactions.
		config.Flags = append(config.Flags, "--set", "log.durability=replicated")
	}
	c, err := testbed.StartCluster(ctx, config)
	if err != nil {
		return nil, err
	}
	s := systemOf(c, durable)
	s.data = data
	return s, nil
}

// startFloor starts the floor broker, which is the minimal broker in bench/floor. It creates an empty data directory for the broker in the
// given directory.
func startFloor(ctx context.Context, binary, work string, durable bool) (*system, error) {
	data, err := os.MkdirTemp(work, "floor-")
	if err != nil {
		return nil, err
	}
	durability := "none"
	if durable {
		durability = "group"
	}
	p, err := testbed.StartProcess(ctx, binary, "-data", data, "-durability", durability)
	if err != nil {
		return nil, err
	}
	return newSystem(data, nil, p), nil
}
