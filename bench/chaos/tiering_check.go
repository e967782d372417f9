package chaos

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// outageLasts is the time for which the store is down before the run looks at the producers. An upload of each
// partition becomes due in this time.
const outageLasts = 3 * time.Second

// finish checks that producers go on while the store is down and all brokers are healthy.
func (t *tiering) finish(ctx context.Context) {
	store := t.nemesis.store
	if t.Observer.AwaitWhole(ctx, wholeWithin) == nil { // otherwise Stage.Finish reports the replicas
		t.event("only the store is down: the producers must go on")
		t.report("while only the store hangs", t.checkOutage(ctx, store.Hang))
		t.report("while only the store fails", t.checkOutage(ctx, func() func() { return store.Fail(100) }))
	}
	t.stopReading()
	t.report("a reader of old records got an error that is not retriable", t.outOfRange)
}

func (t *tiering) checkOutage(ctx context.Context, begin func() (end func())) error {
	disturbed := &t.nemesis.store.Disturbed
	before := disturbed.Load()
	end := begin()
	defer end()
	err := until(ctx, "wait for a request to the store", func(context.Context) (bool, error) {
		return disturbed.Load() > before, nil
	})
	if err = errors.Join(err, testbed.Sleep(ctx, outageLasts)); err != nil {
		return err
	}
	return t.Load.AwaitAcknowledged(ctx, nil, t.Now(), healWithin)
}

// checkStore starts the stopped brokers again, so that their caches are empty. It reads the records of the load once
// more, and then deletes the topics.
func (t *tiering) checkStore(ctx context.Context) {
	defer t.Cluster.Close()
	starts, err := t.highestLocalStarts()
	if err = errors.Join(err, testbed.StartAll(ctx, t.Cluster.Members...)); err != nil {
		t.report("cannot restart the brokers", err)
		return
	}
	t.report("records have left a disk too early", t.checkUploaded(ctx, starts))
	store := t.nemesis.store
	before := store.Downloads.Load()
	reading, cancel := testbed.Within(ctx, readWithin)
	defer cancel()
	_, err = readOnce(reading, &t.Load.cfg, t.cfg.Libraries[0], t.begun, "the restart", true)
	if err == nil && store.Downloads.Load() == before {
		err = errors.New("no record has come from the store")
	}
	t.report("cannot read the records back after a restart", err)
	t.event("%d uploads and %d downloads; deleting the tiered topics", store.Uploads.Load(), store.Downloads.Load())
	t.Recorder.Work(t.Now(), "tiering", store.Downloads.Load(), "downloads of records from the store")
	t.report("after the deletion of the topics", t.deleteTopics(ctx))
}

// highestLocalStarts returns the highest local start of a replica, for each partition of the load.
func (t *tiering) highestLocalStarts() ([]int64, error) {
	starts := make([]int64, t.cfg.Partitions)
	for partition := range t.cfg.Partitions {
		for _, m := range t.Cluster.Members {
			start, err := localStart(m.Data(), history.Place{Topic: topic, Partition: partition})
			if err != nil {
				return nil, err
			}
			starts[partition] = max(starts[partition], start)
		}
	}
	return starts, nil
}

// checkUploaded checks that the store has the records below the local starts. The comparison of replicas omits them.
func (t *tiering) checkUploaded(ctx context.Context, starts []int64) error {
	var uploaded kadm.ListedOffsets
	err := until(ctx, "list the last uploaded offsets", func(ctx context.Context) (_ bool, err error) {
		uploaded, err = t.admin.ListLatestRemoteOffsets(ctx, topic)
		err = errors.Join(err, uploaded.Error())
		return err == nil, err
	})
	if err != nil {
		return err
	}
	for partition, start := range starts {
		if end := uploaded[topic][int32(partition)].Offset + 1; start > end {
			return fmt.Errorf("a replica of partition %d begins at offset %d, but the store ends at %d", partition, start, end)
		}
	}
	return nil
}

// deleteTopics deletes the tiered topics, and waits until the store has no objects of tiers.
func (t *tiering) deleteTopics(ctx context.Context) error {
	return until(ctx, "empty the store", func(ctx context.Context) (bool, error) {
		_, deleteErr := t.admin.DeleteTopics(ctx, t.topics...) // a repetition does no harm
		left, err := t.nemesis.store.Objects.List(ctx, "")
		for _, o := range left {
			if strings.Contains(o.Key, "/tiers/") {
				err = fmt.Errorf("%d objects remain, such as %s", len(left), o.Key)
			}
		}
		return err == nil, errors.Join(err, deleteErr)
	})
}
