package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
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

// kafkaStarter returns a function that starts Apache Kafka. Each of the settings is a KEY=VALUE for all brokers.
func (b builds) kafkaStarter(brokers int, durable bool, settings ...string) starter {
	return func(ctx context.Context) (*system, error) {
		data, err := os.MkdirTemp(b.work, "kafka-")
		if err != nil {
			return nil, err
		}
		// With Kafka's defaults, deleteTopic would have to wait for a minute.
		deleteSoon := []string{"log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100"}
		nodes, err := b.kafka.Start(ctx, data, brokers, append(deleteSoon, settings...)...)
		if err != nil {
			return nil, err
		}
		var configs map[string]*string
		if durable {
			configs = map[string]*string{"flush.messages": new("1")}
		}
		return newSystem(data, configs, nodes...), nil
	}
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

// createTopic creates the topic of a workload, unless it exists, and waits until all partitions have a leader.
func createTopic(ctx context.Context, s *system, w workload) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	client, err := s.dial()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(120_000) // enough for 10,000 partitions on a busy machine
	_, err = admin.CreateTopic(ctx, w.partitions, w.replicas, s.configs, w.topic)
	if errors.Is(err, kerr.PolicyViolation) {
		err = createInSteps(ctx, admin, s, w)
	}
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", w.topic, err)
	}
	for {
		if listed, err := admin.ListTopics(ctx, w.topic); err == nil && len(listed[w.topic].Partitions) >= int(w.partitions) && hasLeaders(listed[w.topic]) {
			return nil
		}
		if err := testbed.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("topic %s lacks partitions or leaders: %w", w.topic, err)
		}
	}
}

// createInSteps creates a topic with several requests, because Kafka refuses requests for 10,000 partitions.
func createInSteps(ctx context.Context, admin *kadm.Client, s *system, w workload) error {
	const step = 5000
	_, err := admin.CreateTopic(ctx, min(w.partitions, step), w.replicas, s.configs, w.topic)
	for n := int32(step); err == nil && n < w.partitions; n += step {
		var grown kadm.CreatePartitionsResponses
		if grown, err = admin.UpdatePartitions(ctx, int(min(w.partitions, n+step)), w.topic); err == nil {
			err = grown.Error()
		}
	}
	return err
}

// deleteTopic deletes a topic, and waits until the brokers have removed its files. Troupe and Kafka remove them only after their answer.
// Without the wait, this work would count as CPU time of the next measurement, and the memory of the files would not be free yet.
func deleteTopic(ctx context.Context, s *system, topic string) error {
	client, err := s.dial()
	if err != nil {
		return err
	}
	defer client.Close()
	deleted, err := kadm.NewClient(client).DeleteTopic(ctx, topic)
	if err = errors.Join(err, deleted.Err); err != nil {
		return fmt.Errorf("delete topic %s: %w", topic, err)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for hasPartitionsOf(s.data, topic) {
		if err := testbed.Sleep(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("the brokers have not removed the files of topic %s: %w", topic, err)
		}
	}
	return nil
}

// hasPartitionsOf reports whether any partition of the topic still has files below dir.
func hasPartitionsOf(dir, topic string) (found bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // files may disappear during the walk
		if found = strings.HasPrefix(filepath.Base(path), topic+"-"); found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

func hasLeaders(topic kadm.TopicDetail) bool {
	for _, p := range topic.Partitions {
		if p.Err != nil || p.Leader < 0 {
			return false
		}
	}
	return topic.Err == nil && len(topic.Partitions) > 0
}

// writeToEach writes a record to each partition of a topic. The first record creates the files of a partition.
func writeToEach(ctx context.Context, s *system, w workload) error {
	client, err := s.dial(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	records := make([]*kgo.Record, w.partitions)
	for n := range records {
		records[n] = &kgo.Record{Topic: w.topic, Partition: int32(n), Value: []byte("first")}
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("write to each partition: %w", err)
	}
	return nil
}
