package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
)

// tiering turns tiered storage on for the topics of a run, and reads old records during the faults. Its checks are in
// tiering_check.go.
type tiering struct {
	*run
	admin  *kadm.Client
	topics []string
	cease  context.CancelFunc
	ended  chan struct{}

	outOfRange error // belongs to the goroutine of readRepeatedly until it has ended
}

// tieringSettings leave only a few seconds of records on the disks. Segments end by time, since a broker refuses a
// batch that is larger than a segment.
var tieringSettings = []kadm.AlterConfig{
	{Name: "remote.storage.enable", Value: new("true")},
	{Name: "segment.ms", Value: new("3000")},
	{Name: "local.retention.bytes", Value: new("32768")},
}

// tieringFlags returns the flags with which brokers use the store, and upload and remove segments soon.
func (r *run) tieringFlags() []string {
	if !r.cfg.Tiering {
		return nil
	}
	return append(r.nemesis.store.Flags("remote.storage"),
		"--set", "remote.log.manager.task.interval.ms=500", "--set", "log.retention.check.interval.ms=500", "--set", "store.delete.delay.ms=500")
}

func (r *run) startTiering(ctx context.Context) (*tiering, error) {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(r.Cluster.Addresses()...), kgo.MetadataMinAge(metadataMinAge))
	if err != nil {
		return nil, err
	}
	t := &tiering{run: r, admin: admin, topics: []string{topic}, ended: make(chan struct{})}
	if r.Transfers != nil {
		t.topics = append(t.topics, ordersTopic, accountsTopic)
	}
	if slices.Contains(r.cfg.Workloads, workloadKeys) {
		t.topics = append(t.topics, keysTopic)
	}
	err = until(ctx, "turn tiering on", func(ctx context.Context) (bool, error) {
		answers, err := admin.AlterTopicConfigs(ctx, tieringSettings, t.topics...)
		for _, answer := range answers {
			err = errors.Join(err, answer.Err)
		}
		return err == nil, err
	})
	if err != nil {
		admin.Close()
		return nil, err
	}
	ctx, t.cease = context.WithCancel(ctx)
	go t.readRepeatedly(ctx)
	return t, nil
}

// readRepeatedly reads the topic of the load from its start, again and again. The pauses grow, so that the size of the
// history file stays in proportion to the duration of the run.
func (t *tiering) readRepeatedly(ctx context.Context) {
	defer close(t.ended)
	for i := 0; testbed.Sleep(ctx, max(passEvery, t.Now()/10)) == nil; i++ {
		library := watchedLibrary{t.cfg.Libraries[i%len(t.cfg.Libraries)], &t.outOfRange}
		pass, cancel := testbed.Within(ctx, readWithin)
		_, _ = readOnce(pass, &t.Load.cfg, library, t.begun, fmt.Sprintf("pass %d", i+1), false) // faults can end a pass
		cancel()
	}
}

func (t *tiering) stopReading() {
	t.cease()
	<-t.ended
}

func (t *tiering) close() {
	t.stopReading()
	t.admin.Close()
}

// report adds a violation, unless err is nil.
func (t *tiering) report(what string, err error) {
	if err != nil {
		t.Found.Add(history.Unhealed, history.Place{Topic: topic, Partition: -1}, "%s: %v", what, err)
	}
}

// watchedLibrary notes if one of its readers gets OFFSET_OUT_OF_RANGE. Most consumers skip records after this error.
type watchedLibrary struct {
	Library
	outOfRange *error
}

// NewReader implements Library.
func (l watchedLibrary) NewReader(cfg *LoadConfig) (Reader, error) {
	r, err := l.Library.NewReader(cfg)
	if r == nil || err != nil {
		return nil, err
	}
	return watchedReader{r, l.outOfRange}, nil
}

type watchedReader struct {
	Reader
	outOfRange *error
}

// Poll implements Reader.
func (r watchedReader) Poll(ctx context.Context, each func(partition int32, offset int64, value []byte)) error {
	err := r.Reader.Poll(ctx, each)
	if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, wire.OffsetOutOfRange) {
		*r.outOfRange = err
	}
	return err
}
