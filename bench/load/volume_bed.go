package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/volume"
)

const smallBrokers = 3

// volumeFlags has the flags that the scenarios with volumes have in common.
type volumeFlags struct {
	before, cgroup string
	iops           int
	volumeGB       int64
	settings       []string

	// Each scenario has its own defaults for these flags.
	kafka               bool
	warmUp, kafkaWarmUp time.Duration
}

func (f *volumeFlags) add(set *pflag.FlagSet) {
	set.StringVar(&f.before, "before", "", "also measure this troupe binary")
	set.StringVar(&f.cgroup, "cgroup", "", "directory of an existing cgroup that gets the brokers and the limits of their volumes (default: a new one)")
	set.StringArrayVar(&f.settings, "set", nil, "setting KEY=VALUE for the brokers of --binary; may be repeated")
	set.IntVar(&f.iops, "iops", 3000, "limit of each volume, in writes per second")
	set.Int64Var(&f.volumeGB, "volume-gb", 4, "size of each volume, in GB; written blocks take memory")
}

// contestant is a version of Troupe, or Apache Kafka.
type contestant struct {
	name   string
	binary string         // "" for Kafka
	kafka  *testbed.Kafka // nil for Troupe
	warmUp time.Duration
}

// thisVersion is the name of the contestant that the report compares with the others.
const thisVersion = "Troupe"

func (f *volumeFlags) contestants(ctx context.Context, b *bench) ([]contestant, error) {
	binary, err := b.troupe(ctx)
	if err != nil {
		return nil, err
	}
	all := []contestant{{name: thisVersion, binary: binary, warmUp: f.warmUp}}
	if f.before != "" {
		all = append(all, contestant{name: "before", binary: f.before, warmUp: f.warmUp})
	}
	if f.kafka {
		kafka, err := testbed.BuildKafka(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, contestant{name: "Kafka " + kafka.Version, kafka: &kafka, warmUp: f.kafkaWarmUp})
	}
	return all, nil
}

// volumeBed has the brokers of one contestant, each with a volume of its own.
type volumeBed struct {
	*system
	contestant
	common   *volumeFlags
	report   *smallReport
	progress io.Writer

	cluster *testbed.Cluster // nil for Kafka
	volumes []*volume.Volume // by broker
	cgroup  volume.Cgroup    // "" until a load needs a limit
}

func (f *volumeFlags) newBed(c contestant, r *smallReport, progress io.Writer) volumeBed {
	return volumeBed{contestant: c, common: f, report: r, progress: progress}
}

// start mounts the volumes, and starts the brokers. The caller must call close, also after an error. The function "prepare" returns
// further settings for Troupe, and may be nil.
func (b *volumeBed) start(ctx context.Context, work string, prepare func(first *volume.Volume) ([]string, error)) error {
	dir, err := os.MkdirTemp(work, "bed-")
	if err != nil {
		return err
	}
	for i := range smallBrokers {
		v, err := volume.Mount(filepath.Join(dir, fmt.Sprint("volume-", i+1)), b.common.volumeGB*1e9)
		if err != nil {
			return err
		}
		b.volumes = append(b.volumes, v)
	}
	if b.kafka != nil {
		return b.startKafka(ctx, dir)
	}
	var settings []string
	if prepare != nil {
		if settings, err = prepare(b.volumes[0]); err != nil {
			return err
		}
	}
	return b.startTroupe(ctx, dir, settings)
}

func (b *volumeBed) startKafka(ctx context.Context, dir string) error {
	if err := b.linkData(func(i int) string { return testbed.KafkaData(dir, i) }); err != nil {
		return err
	}
	nodes, err := b.kafka.Start(ctx, dir, smallBrokers, promptDeletion()...)
	b.system = newSystem(dir, nil, nodes...)
	return err
}

func (b *volumeBed) startTroupe(ctx context.Context, dir string, settings []string) (err error) {
	if b.name == thisVersion {
		settings = append(settings, b.common.settings...)
	}
	cfg := testbed.ClusterConfig{Binary: b.binary, Dir: dir, Brokers: smallBrokers}
	for _, s := range settings {
		cfg.Flags = append(cfg.Flags, "--set", s)
	}
	if b.cluster, err = testbed.NewCluster(cfg); err != nil {
		return err
	}
	if err := b.linkData(func(i int) string { return b.cluster.Members[i].Data() }); err != nil {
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
func (b *volumeBed) linkData(dataOf func(broker int) string) (err error) {
	for i, v := range b.volumes {
		target := filepath.Join(v.Dir, "data")
		err = errors.Join(err, os.Mkdir(target, 0o700), os.Symlink(target, dataOf(i)))
	}
	return err
}

// withLimit limits the writes to the volumes while work runs.
func (b *volumeBed) withLimit(work func() error) (err error) {
	if b.cgroup == "" {
		if err := b.joinCgroup(); err != nil {
			return fmt.Errorf("move the brokers into a cgroup: %w", err)
		}
	}
	defer func() { err = errors.Join(err, b.cgroup.Limit(0, b.volumes...)) }()
	if err := b.cgroup.Limit(b.common.iops, b.volumes...); err != nil {
		return err
	}
	return work()
}

func (b *volumeBed) joinCgroup() (err error) {
	if b.cgroup = volume.Cgroup(b.common.cgroup); b.cgroup == "" {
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

func (b *volumeBed) close() (err error) {
	if b.cluster != nil {
		b.cluster.Close()
	}
	if b.system != nil {
		b.system.close()
	}
	if b.cgroup != "" && b.common.cgroup == "" {
		err = b.cgroup.Remove()
	}
	for _, v := range b.volumes {
		err = errors.Join(err, v.Close())
	}
	return err
}
