package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/bucket"
)

// tieringSizes has the flags of the scenario "tiering".
type tieringSizes struct {
	gb, replicaGB             float64
	localMB, uploadMB, readMB int64
	objects                   []int
	partitions                int32
	rounds                    int
	delay, duration           time.Duration
	bucketDir, before         string
}

func tieringScenario() scenario {
	var z tieringSizes
	s := figuresScenario("tiering", "Measure tiered storage with a mock of S3", []measurement{
		{"read", "speed of one consumer of old records, compared with a plain parallel download", z.measureRead},
		{"latency", "latency at the end of a log, with and without uploads and reads of old records", z.measureLatency},
		{"replica", "time until a new replica is in sync; needs up to twice --replica-gb in TMPDIR", z.measureReplica},
		{"untiered", "CPU time and memory without tiering, compared with the binary --before", z.measureUntiered},
		{"history", "start time and memory of a broker with few and with many objects", z.measureHistory},
	})
	common, run := s.flags, s.run
	s.flags = func(set *pflag.FlagSet) {
		common(set)
		set.IntVar(&z.rounds, "rounds", 3, "number of rounds")
		set.DurationVar(&z.delay, "delay", 100*time.Millisecond, "time after which the store answers")
		set.StringVar(&z.bucketDir, "bucket-dir", "/dev/shm", "place of the objects for read, latency and history; best not on the disk of the logs")
		set.Float64Var(&z.gb, "gb", 1, "size of the old records for read and latency, in GB; must exceed the broker's cache")
		set.DurationVar(&z.duration, "duration", 5*time.Second, "duration of each half of a round for latency, and of a round for history")
		set.Int64Var(&z.uploadMB, "upload-mb", 20, "rate of the uploads for latency, in MB/s")
		set.Int64Var(&z.readMB, "read-mb", oldPerSec/1e6, "rate of the reads of old records for latency, in MB/s")
		set.Float64Var(&z.replicaGB, "replica-gb", 10, "size of the records in the store for replica, in GB")
		set.Int64Var(&z.localMB, "local-mb", 100, "size of the records on the disk for replica, in MB")
		set.StringVar(&z.before, "before", "", "troupe binary of another version; without it, untiered is left out")
		set.Int32Var(&z.partitions, "partitions", manyPartitions, "number of idle partitions for untiered")
		set.IntSliceVar(&z.objects, "objects", []int{1000, 100_000}, "numbers of data objects for history")
	}
	s.run = func(ctx context.Context, b *bench) (report, error) {
		least := min(z.localMB, z.uploadMB, z.readMB, int64(z.partitions), int64(z.rounds))
		if least < 1 || min(z.gb, z.replicaGB) <= 0 || z.duration < 10*time.Millisecond {
			return nil, errors.New("sizes, rates and --rounds must be above 0, and --duration at least 10ms")
		}
		return run(ctx, b)
	}
	return s
}

// tiered is a cluster with a store for tiered topics. Its system has only the first broker.
type tiered struct {
	*system
	cluster *testbed.Cluster
	store   *bucket.Server
	admin   *kadm.Client
}

// withTieredBroker calls work with an empty broker, whose store has its objects below the given directory.
func withTieredBroker(ctx context.Context, b *bench, bucketDir string, work func(s *tiered) error) (err error) {
	cfg := testbed.ClusterConfig{Brokers: 1}
	if cfg.Binary, err = b.troupe(ctx); err != nil {
		return err
	}
	if cfg.Dir, err = os.MkdirTemp(b.work, "tiered-"); err != nil {
		return err
	}
	defer os.RemoveAll(cfg.Dir) //nolint:errcheck // a temporary directory
	if bucketDir, err = os.MkdirTemp(bucketDir, "troupe-bucket-"); err != nil {
		return err
	}
	defer os.RemoveAll(bucketDir) //nolint:errcheck // a temporary directory
	s := new(tiered)
	if s.store, err = bucket.Start(bucketDir); err != nil {
		return err
	}
	defer s.store.Close()
	cfg.Flags = append(s.store.Flags("remote.storage"),
		"--set", "remote.log.manager.task.interval.ms=1000", "--set", "log.retention.check.interval.ms=1000", "--set", "store.delete.delay.ms=0")
	if s.cluster, err = testbed.StartCluster(ctx, cfg); err != nil {
		return err
	}
	defer s.cluster.Close()
	s.system = systemOf(s.cluster, true)
	client, err := s.dial(kgo.MetadataMinAge(50 * time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	s.admin = kadm.NewClient(client)
	return s.explain(work(s))
}

// restart kills the first broker, unless it has ended, and starts it with an empty cache.
func (s *tiered) restart(ctx context.Context) error {
	m := s.cluster.Members[0]
	m.Process().Kill()
	err := m.Start(ctx)
	s.processes[0] = m.Process()
	return err
}

// tieredConfigs returns the configurations of a tiered topic that keeps the given number of bytes on the disk.
func tieredConfigs(localBytes int64) map[string]*string {
	return map[string]*string{"remote.storage.enable": new("true"), "local.retention.bytes": new(fmt.Sprint(localBytes))}
}

// bulkWorkload returns a load of records of 1 KB in batches of 1 MB.
func bulkWorkload(topic string, gb float64) workload {
	w := defaultWorkload()
	w.topic, w.valueBytes, w.records = topic, 1000, int64(gb*1e6/1.05) // sendBatches adds a twentieth to warm up
	return w
}

// oldTopic is the topic with a history in the store. It has one partition.
const oldTopic = "old"

// fill writes records to oldTopic, and waits for their upload. At most localBytes and a segment stay on the disk. fill
// returns the local start.
func (s *tiered) fill(ctx context.Context, gb float64, localBytes int64) (int64, error) {
	w, segment := bulkWorkload(oldTopic, gb), int64(0) // without local bytes, the last segment goes too
	if s.configs = tieredConfigs(localBytes); localBytes > 0 {
		segment = max(localBytes/10, 1<<20)
		s.configs["segment.bytes"] = new(fmt.Sprint(segment))
	}
	if _, err := sendBatches(ctx, s.system, w); err != nil {
		return 0, fmt.Errorf("write %g GB: %w", gb, err)
	}
	if _, err := s.awaitNearEnd(ctx, s.admin.ListLatestRemoteOffsets, oldTopic, 1+segment/int64(w.valueBytes)); err != nil {
		return 0, err
	}
	return s.awaitNearEnd(ctx, s.admin.ListLocalLogStartOffsets, oldTopic, (localBytes+segment)/int64(w.valueBytes))
}

// offsetLister is a method of kadm.Client that lists one kind of offset.
type offsetLister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// awaitNearEnd waits until an offset of a topic's first partition is at most the given distance below the log end, and
// returns that offset.
func (s *tiered) awaitNearEnd(ctx context.Context, list offsetLister, topic string, distance int64) (int64, error) {
	ctx, cancel := testbed.Within(ctx, 10*time.Minute)
	defer cancel()
	for {
		ends, endErr := s.admin.ListEndOffsets(ctx, topic)
		listed, err := list(ctx, topic)
		offset, least := listed[topic][0].Offset, ends[topic][0].Offset-distance
		if err = errors.Join(err, endErr, listed.Error(), ends.Error()); err == nil && offset >= least {
			return offset, nil
		}
		if sleepErr := testbed.Sleep(ctx, 50*time.Millisecond); sleepErr != nil {
			return 0, fmt.Errorf("wait for the uploads of topic %s: %w", topic, errors.Join(sleepErr, err))
		}
	}
}
