package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/volume"
)

const smallBrokers = 3

// smallBed has the brokers of one contestant, with their volumes and producers.
type smallBed struct {
	*system
	contestant
	flags    *smallFlags
	report   *smallReport
	progress io.Writer

	cluster   *testbed.Cluster // nil for Kafka
	volumes   []*volume.Volume // by broker
	cgroup    volume.Cgroup    // "" until a load needs a limit
	producers smallProducers
	topics    int   // number of topics that the producers have had
	written   int64 // bytes of values in their present topic
	hasBulk   bool  // whether bulkTopic exists
}

// start mounts the volumes, and starts the brokers. The caller must call close, also after an error.
func (b *smallBed) start(ctx context.Context, work string) error {
	dir, err := os.MkdirTemp(work, "bed-")
	if err != nil {
		return err
	}
	for i := range smallBrokers {
		v, err := volume.Mount(filepath.Join(dir, fmt.Sprint("volume-", i+1)), b.flags.volumeGB*1e9)
		if err != nil {
			return err
		}
		b.volumes = append(b.volumes, v)
	}
	if b.kafka != nil {
		return b.startKafka(ctx, dir)
	}
	return b.startTroupe(ctx, dir)
}

func (b *smallBed) startKafka(ctx context.Context, dir string) error {
	if err := b.linkData(func(i int) string { return testbed.KafkaData(dir, i) }); err != nil {
		return err
	}
	nodes, err := b.kafka.Start(ctx, dir, smallBrokers, promptDeletion()...)
	b.system = newSystem(dir, nil, nodes...)
	return err
}

func (b *smallBed) startTroupe(ctx context.Context, dir string) (err error) {
	store := filepath.Join(b.volumes[0].Dir, "backups")
	settings := copySettings(store, b.flags.load.topic)
	if b.name == thisVersion {
		settings = append(settings, b.flags.settings...)
	}
	cfg := testbed.ClusterConfig{Binary: b.binary, Dir: dir, Brokers: smallBrokers}
	for _, s := range settings {
		cfg.Flags = append(cfg.Flags, "--set", s)
	}
	if b.cluster, err = testbed.NewCluster(cfg); err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(store, 0o700), b.linkData(func(i int) string { return b.cluster.Members[i].Data() })); err != nil {
		return err
	}
	for _, m := range b.cluster.Members {
		if err := m.Start(ctx); err != nil {
			return err
		}
	}
	b.system = systemOf(b.cluster, true)
	b.data = dir
	return nil
}

// linkData makes the data directory of each broker a link into its volume.
func (b *smallBed) linkData(dataOf func(broker int) string) (err error) {
	for i, v := range b.volumes {
		target := filepath.Join(v.Dir, "data")
		err = errors.Join(err, os.Mkdir(target, 0o700), os.Symlink(target, dataOf(i)))
	}
	return err
}

// prepareTopic starts the producers. It replaces their topic once that fills a quarter of a volume, so that a long run fits into memory.
func (b *smallBed) prepareTopic(ctx context.Context) (err error) {
	if b.producers != nil {
		if b.written < b.flags.volumeGB*1e9/4 {
			return nil
		}
		b.producers.close()
		if err := deleteTopics(ctx, b.system); err != nil {
			return err
		}
	}
	b.topics, b.written, b.hasBulk = b.topics+1, 0, false
	w := b.flags.load
	w.topic += fmt.Sprint(b.topics)
	if b.producers, err = startSmallProducers(ctx, b.system, w); err != nil || b.topics == 1 {
		return err
	}
	_, err = b.produce(ctx, 0, min(b.warmUp, warmUpStep)) // new partitions cause extra work at first
	return err
}

// withLimit limits the writes to the volumes while work runs.
func (b *smallBed) withLimit(work func() error) (err error) {
	if b.cgroup == "" {
		if err := b.joinCgroup(); err != nil {
			return fmt.Errorf("move the brokers into a cgroup: %w", err)
		}
	}
	defer func() { err = errors.Join(err, b.cgroup.Limit(0, b.volumes...)) }()
	if err := b.cgroup.Limit(b.flags.iops, b.volumes...); err != nil {
		return err
	}
	return work()
}

func (b *smallBed) joinCgroup() (err error) {
	if b.cgroup = volume.Cgroup(b.flags.cgroup); b.cgroup == "" {
		if b.cgroup, err = volume.NewCgroup(); err != nil {
			return err
		}
	}
	if b.cgroup.MissesWriteback() {
		b.report.note("%s: the kernel's write-back has bypassed the limit; with cgroup v1, only --cgroup %s includes it", b.name, volume.RootV1)
	}
	for _, pid := range b.pids() {
		err = errors.Join(err, b.cgroup.Add(pid))
	}
	return err
}

func (b *smallBed) close() (err error) {
	b.producers.close()
	if b.cluster != nil {
		b.cluster.Close()
	}
	if b.system != nil {
		b.system.close()
	}
	if b.cgroup != "" && b.flags.cgroup == "" {
		err = b.cgroup.Remove()
	}
	for _, v := range b.volumes {
		err = errors.Join(err, v.Close())
	}
	return err
}
