package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/kafkaconnect"
)

// Each side copies a topic of its own, since both keep the name.
const (
	mirroredTopic = "mirrored"
	makerTopic    = "made"
)

// makerSettings are those of cmd/manual/mirror.properties, for one topic.
const makerSettings = `clusters = kafka, troupe
kafka.bootstrap.servers = %s
troupe.bootstrap.servers = %s
kafka->troupe.enabled = true
topics = %s
tasks.max = %d
replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
kafka.exactly.once.source.support = enabled
troupe.exactly.once.source.support = enabled
kafka.consumer.isolation.level = read_committed
troupe.consumer.isolation.level = read_committed
sync.group.offsets.enabled = true
sync.group.offsets.interval.seconds = 10
emit.checkpoints.interval.seconds = 10
offset-syncs.topic.location = target
emit.heartbeats.enabled = false
%s
`

// copyRace lets mirrors and one running MirrorMaker copy equal backlogs in turns.
type copyRace struct {
	*mirrorBed
	maker   *testbed.Program
	records int64 // of each backlog
	deleted int64 // offsets of earlier rounds in MirrorMaker's copy
}

func (z *mirrorSizes) measureCopy(ctx context.Context, b *mirrorBed) ([]figure, error) {
	jars, err := kafkaconnect.Build(ctx)
	if err != nil {
		return nil, err
	}
	r := &copyRace{mirrorBed: b, records: z.megabytes * 1000}
	if err := errors.Join(r.fill(ctx, mirroredTopic), createTopic(ctx, b.source, backlog(makerTopic))); err != nil {
		return nil, err
	}
	settings := fmt.Sprintf(makerSettings, b.source.addresses[0], b.target.addresses[0], makerTopic, mirrorPartitions,
		strings.Join(z.makerSettings, "\n"))
	// The JVM gets the options of connect-mirror-maker.sh.
	if r.maker, err = kafkaconnect.StartMirrorMaker(jars, b.work, -1, settings, testbed.KafkaJVM("256M", "2G")...); err != nil {
		return nil, err
	}
	defer r.maker.End(syscall.SIGKILL)
	_, err = r.round(ctx, "start", 0)
	for begun := time.Now(); err == nil && time.Since(begun) < z.warmUp; {
		_, err = r.round(ctx, "warm-up", 0)
	}
	if err != nil {
		return nil, err
	}
	var rates, cpu [2][]float64
	var disturbance string
	for round := range z.rounds {
		runs, err := r.round(ctx, fmt.Sprint("round ", round+1), round%2)
		if err != nil {
			return nil, err
		}
		for side, copied := range runs {
			if copied.records < r.records/2 {
				return nil, errors.New("half of a copy was done before its measurement began: raise --mb")
			}
			rates[side], cpu[side] = append(rates[side], copied.perSecond()/1000), append(cpu[side], copied.cpuPerMB()/1000)
			disturbance = cmp.Or(disturbance, copied.cost.Disturbance())
		}
	}
	return []figure{
		spreadOf("rate of MirrorMaker", rates[0], "MB/s", ""),
		spreadOf("rate of a mirror", rates[1], "MB/s", ""),
		spreadOf("rate, mirror : MirrorMaker", quotients(rates[1], rates[0]), "times", disturbance),
		spreadOf("CPU time of MirrorMaker and Troupe", cpu[0], "ms/MB", ""),
		spreadOf("CPU time of Troupe with a mirror", cpu[1], "ms/MB", ""),
		spreadOf("CPU time, mirror : MirrorMaker", quotients(cpu[1], cpu[0]), "times", disturbance),
	}, nil
}

// round measures MirrorMaker as side 0, and a mirror as side 1.
func (r *copyRace) round(ctx context.Context, name string, first int) (runs [2]run, err error) {
	ctx, cancel := testbed.Within(ctx, mirrorRoundLimit)
	defer cancel()
	sides := [2]func(context.Context) (run, error){r.byMaker, r.byMirror}
	for _, side := range []int{first, 1 - first} {
		if runs[side], err = sides[side](ctx); err != nil {
			return runs, fmt.Errorf("%s: %w\n%s", name, err, r.maker.Log())
		}
	}
	fmt.Fprintf(r.progress, "  %s: %s µs of CPU per MB with MirrorMaker, %s with a mirror\n",
		name, number(runs[0].cpuPerMB()), number(runs[1].cpuPerMB()))
	return runs, nil
}

func (r *copyRace) byMirror(ctx context.Context) (run, error) {
	if err := errors.Join(r.settle(ctx), r.createMirror(ctx, mirroredTopic)); err != nil {
		return run{}, err
	}
	copied, err := r.watch(ctx, mirroredTopic, 0, r.target.pids(), append(r.source.pids(), r.maker.PID()))
	if err != nil {
		return run{}, err
	}
	return copied, r.deleteMirror(ctx, mirroredTopic)
}

// byMaker uses the same topic in each round, since a new topic would restart the tasks of MirrorMaker.
func (r *copyRace) byMaker(ctx context.Context) (run, error) {
	if err := r.fill(ctx, makerTopic); err != nil {
		return run{}, err
	}
	copied, err := r.watch(ctx, makerTopic, r.deleted, append(r.target.pids(), r.maker.PID()), r.source.pids())
	if err != nil {
		return run{}, err
	}
	_, sourceErr := deleteRecords(ctx, r.source, makerTopic)
	r.deleted, err = deleteRecords(ctx, r.target, makerTopic)
	return copied, errors.Join(sourceErr, err)
}

// watch measures a copy from its first record at the target on, and then verifies it. The measurement counts offsets, so
// the markers of MirrorMaker's transactions count in its favour.
func (r *copyRace) watch(ctx context.Context, topic string, before int64, measured, helpers []int) (run, error) {
	first, err := awaitRecords(ctx, r.maker, r.target, topic, before+1)
	if err != nil {
		return run{}, err
	}
	var last int64
	cost, err := measureCost(measured, helpers, func() (err error) {
		// measureCost needs a moment to begin, and the copy goes on meanwhile.
		if first, err = awaitRecords(ctx, r.maker, r.target, topic, first); err == nil {
			last, err = awaitRecords(ctx, r.maker, r.target, topic, before+r.records)
		}
		return err
	})
	if err != nil {
		return run{}, err
	}
	return newRun(last-first, backlog(topic), cost), r.verify(ctx, topic, r.records)
}

// backlog describes records of 1 KB, in batches of the Java client's default size.
func backlog(topic string) workload {
	w := defaultWorkload()
	w.topic, w.partitions, w.valueBytes, w.batchBytes, w.idempotent = topic, mirrorPartitions, 1000, 16<<10, true
	return w
}

// fill writes a backlog to the source in one transaction. MirrorMaker reads only committed records, so it finds the whole
// backlog at once, and does not compete with the producer.
func (r *copyRace) fill(ctx context.Context, topic string) error {
	w := backlog(topic)
	if err := createTopic(ctx, r.source, w); err != nil {
		return err
	}
	p, err := franz{}.start(ctx, r.source, w, kgo.TransactionalID(topic), kgo.TransactionTimeout(mirrorRoundLimit),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer p.close()
	if err := p.client.BeginTransaction(); err != nil {
		return err
	}
	all := producers{each: []producer{p}, value: make([]byte, w.valueBytes)}
	if err := errors.Join(all.send(ctx, r.records), r.settle(ctx)); err != nil {
		return err
	}
	return p.client.EndTransaction(ctx, kgo.TryCommit)
}

// settle gives the brokers time to remove deleted records, and lets the disk finish all earlier writes.
func (r *copyRace) settle(ctx context.Context) error {
	return errors.Join(testbed.Sleep(ctx, 1500*time.Millisecond), runTool(ctx, "sync", "--file-system", r.work))
}

// deleteRecords empties a topic, and returns the sum of its end offsets.
func deleteRecords(ctx context.Context, s *system, topic string) (offsets int64, err error) {
	client, err := s.dial()
	if err != nil {
		return 0, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return 0, err
	}
	ends.Each(func(end kadm.ListedOffset) { offsets += end.Offset })
	deleted, err := admin.DeleteRecords(ctx, ends.Offsets())
	return offsets, errors.Join(err, deleted.Error())
}
