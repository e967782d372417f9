package actors

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// The tests in this file give work a store, a source or a link that is slow, but steady. All their waits are in virtual time.

// slowDown makes each request of the stores take five seconds. The returned function undoes that, and waits for the last requests.
func slowDown(stores ...*objectstest.Memory) (undo func()) {
	const delay = 5 * time.Second
	set := func(fault objectstest.Fault) {
		for _, store := range stores {
			store.SetFault(fault)
		}
	}
	set(func(string, string) error {
		time.Sleep(delay)
		return nil
	})
	return func() {
		set(nil)
		time.Sleep(delay)
	}
}

func TestSlowStoreGetsItsFirstUpload(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(_ *testing.T, b *tierBed) {
		defer slowDown(b.bucket)()
		b.write(1)
		b.enable()
		b.awaitAtMost(2*time.Minute, "the tier has records", func() bool { return b.head().End > 0 })
	})
}

func TestSlowStoresThatDifferGetNoUpload(t *testing.T) {
	withTierBed(t, 2, onlyFirst, func(_ *testing.T, b *tierBed) {
		other := objectstest.NewMemory()
		b.kill(2)
		b.startWith(2, other)
		defer slowDown(b.bucket, other)()
		b.write(1)
		b.enable()
		time.Sleep(25 * time.Second)
		b.awaitProblem("brokers 1 and 2 do not see the same store")
	})
}

func TestRecoveredClusterFindsItsTiersInSlowStore(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(_ *testing.T, b *tierBed) {
		b.recoverToNow()
		defer slowDown(b.bucket)()
		b.start(1)
		b.awaitAtMost(time.Minute, "the topic is tiered again", func() bool {
			head, _ := b.any().sys.Image.Load().Tier(b.tp())
			return head.ID != 0
		})
	})
}

func TestBackupInSlowStoreLeavesNoMarkAndCanBeRestored(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		cl.put(cl.smallTopic(1), "a", someValue)
		defer slowDown(store)()
		cl.backUp()
		if marks := slices.DeleteFunc(store.Keys(""), func(key string) bool { return !strings.HasSuffix(key, ".running") }); len(marks) > 0 {
			t.Errorf("marks after the backup = %q, want none, since they stop sweeps", marks)
		}
		ctx, cancel := wire.WithPatience(t.Context(), 6*time.Second) // as a listener does, with more time
		defer cancel()
		if _, err := cl.any().RestoreBackup(ctx, wire.RestoreBackup{Topic: "orders", As: "copy"}); err != nil {
			t.Fatal(err)
		}
		cl.awaitRestore()
	})
}

// uploadToEach appends a record to each partition of a tiered topic, and waits until no record is on the disk.
func (cl *backedUpTier) uploadToEach(topic wire.TopicID, partitions int32) {
	cl.t.Helper()
	for p := range partitions {
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, someValue, nil)
		done := make(chan wire.ProduceReply, 1)
		cl.leader(topic, p).Produce(&wire.Produce{
			Topic: topic, Partition: p, Acks: wire.AcksAll, Batches: b.Finish(wire.NoProducer, -1, -1), Done: produceDone(done),
		})
		if reply := <-done; reply.Err != nil {
			cl.t.Fatal(reply.Err)
		}
	}
	for p := range partitions {
		cl.awaitAtMost(time.Minute, "the disk has no records", func() bool {
			log := cl.any().partitions.View(topic, p).Log
			return log.StartOffset() == log.EndOffset()
		})
	}
}

// With one store, the backup reads the lists of the tiers before its cut. With two stores, it reads them while the brokers hold the cut.
func TestBackupStaysAliveWhileItReadsListsOfManyTiers(t *testing.T) {
	slow.Test(t)
	const partitions = 384 // twelve rounds of requests, each of half a minute
	for _, sameStore := range []bool{true, false} {
		withBackedUpTier(t, 1, sameStore, func(t *testing.T, cl *backedUpTier) {
			configs := []wire.ConfigValue{{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.ms", Value: new("1000")}}
			wide := wire.NewTopic{Name: "wide", Partitions: partitions, ReplicationFactor: 1, Configs: configs}
			topic := cl.any().CreateTopics(t.Context(), []wire.NewTopic{wide}, false)[0].ID
			cl.uploadToEach(topic, partitions)
			cl.backUp()
			cl.uploadToEach(topic, partitions)
			cl.kill(1)
			cl.static["remote.log.manager.task.interval.ms"] = "3600000" // saves CPU time
			cl.start(1)
			time.Sleep(sweepsTake) // a new leader reads the list too

			var attempts sync.Map
			cl.tiers.SetFault(func(op, key string) error {
				if op != objectstest.Get || !strings.Contains(key, "/tiers/") || !strings.HasSuffix(key, ".manifest") {
					return nil
				}
				count, _ := attempts.LoadOrStore(key, new(atomic.Int32))
				switch count.(*atomic.Int32).Add(1) {
				case 1, 2:
					return objectstest.ErrHang
				case 3:
					time.Sleep(9 * time.Second)
				}
				return nil
			})
			cl.beginBackup(wire.CreateBackup{})
			time.Sleep(340 * time.Second)
			if !slices.ContainsFunc(cl.backups.Keys(""), func(key string) bool { return strings.HasSuffix(key, "-1.running") }) {
				t.Errorf("one store: %v: the backup has not renewed its mark after five minutes", sameStore)
			}
			if s := cl.awaitBackup(); s.Failed.Number != 0 {
				t.Errorf("one store: %v: failure of the backup = %q, want none", sameStore, s.Failed.Why)
			}
		})
	}
}

// answerSlowly takes the time of the requests for one group, and reports their answers as the client of a real source does.
func (s *clusterSource) answerSlowly(ctx context.Context) error {
	if delay := time.Duration(s.perGroup.Load()); delay > 0 {
		select {
		case <-time.After(delay):
			wire.NoteProgress(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func TestMirrorCopiesAndComparesManyGroupsOfSlowSource(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		const groups = 35
		old.putAll(old.smallTopic(1), "a")
		for i := range groups {
			old.commitAt(wire.GroupID(fmt.Sprint("g", i)), "orders", 1)
		}
		cl.source.perGroup.Store(int64(4 * time.Second))
		if plan := cl.createMirror(wire.MirrorConfig{}); len(plan.Groups) != groups {
			t.Errorf("the plan has %d groups, want %d", len(plan.Groups), groups)
		}
		time.Sleep(30 * time.Second) // the status then ends after the first round of the steward
		list, err := cl.any().DescribeMirrors(t.Context(), wire.DescribeMirrors{Groups: true})
		if err != nil {
			t.Fatal(err)
		}
		compared := list.Mirrors[0].Offsets
		if len(compared) != groups || slices.ContainsFunc(compared, func(g wire.MirroredGroup) bool { return g.Copied != 1 }) {
			t.Errorf("groups in the status = %+v, want %d that are copied", compared, groups)
		}
	})
}

func TestObserverGetsMetadataThatTakesLongToArrive(t *testing.T) {
	withObserver(t, func(t *testing.T, cl *cluster, observer, _ wire.BrokerID) {
		const delay = 3 * time.Second
		links := cl.net.brokers[observer]
		cl.net.lose(func(to wire.BrokerID, message any) bool {
			m, fetched := message.(*wire.MetadataFetched)
			if !fetched || to != observer || len(m.Data) == 0 {
				return false
			}
			time.AfterFunc(delay, func() {
				links.handler.Deliver(cl.net.brokers[1].self, copyOf(wire.Envelope{To: "controller", Message: m}, 1))
			})
			return true
		})
		cl.members[1].CreateTopics(t.Context(), []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 1}}, false)
		time.Sleep(2 * delay)
		synctest.Wait()
		if _, known := cl.members[observer].View().Topic("orders"); !known {
			t.Errorf("the observer lacks the new topic, although each reply arrives after %v", delay)
		}
		cl.net.lose(nil)
		time.Sleep(delay)
	})
}
