package actors

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// mountPoint is a store that a test can replace while its broker runs.
type mountPoint struct{ store atomic.Pointer[objects.Store] }

func (m *mountPoint) mount(s objects.Store) { m.store.Store(&s) }
func (m *mountPoint) now() objects.Store    { return *m.store.Load() }

func (m *mountPoint) Put(ctx context.Context, key string, content []byte) error {
	return m.now().Put(ctx, key, content)
}

func (m *mountPoint) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	return m.now().Get(ctx, key, position, length)
}

func (m *mountPoint) List(ctx context.Context, prefix string) ([]objects.Object, error) {
	return m.now().List(ctx, prefix)
}

func (m *mountPoint) Folders(ctx context.Context, prefix string) ([]string, error) {
	return m.now().Folders(ctx, prefix)
}

func (m *mountPoint) Delete(ctx context.Context, keys ...string) error {
	return m.now().Delete(ctx, keys...)
}

// startWith starts a stopped broker with a store of its own.
func (b *tierBed) startWith(id wire.BrokerID, store objects.Store) *mountPoint {
	m := new(mountPoint)
	m.mount(store)
	b.stores = map[string]objects.Store{"file:///tiers": m}
	b.start(id)
	b.stores = nil
	return m
}

// swallowing is a store that confirms the puts of keys with a suffix, and drops them.
type swallowing struct {
	objects.Store
	suffix string
}

func (s swallowing) Put(ctx context.Context, key string, content []byte) error {
	if strings.HasSuffix(key, s.suffix) {
		return nil
	}
	return s.Store.Put(ctx, key, content)
}

// shortening is a store that loses the last byte of each data object.
type shortening struct{ objects.Store }

func (s shortening) Put(ctx context.Context, key string, content []byte) error {
	if strings.HasSuffix(key, ".data") {
		content = content[:len(content)-1]
	}
	return s.Store.Put(ctx, key, content)
}

// webPage answers each request with success.
type webPage struct{ swallowing }

func (webPage) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("<html>Down for maintenance</html>")), nil
}

func (b *tierBed) warns(text string) bool {
	return slices.ContainsFunc(b.any().ClusterHealth(b.t.Context()).Warnings, func(w string) bool { return strings.Contains(w, text) })
}

func (b *tierBed) awaitWarning(text string) {
	b.t.Helper()
	b.awaitAtMost(time.Minute, "health warns: "+text, func() bool { time.Sleep(time.Second); return b.warns(text) })
}

func (b *tierBed) awaitNoWarning() {
	b.t.Helper()
	b.awaitAtMost(time.Minute, "the warning has ended", func() bool { time.Sleep(time.Second); return !b.warns("tiered storage: ") })
}

func (b *tierBed) awaitProblem(text string) {
	b.t.Helper()
	b.await("broker 1 reports: "+text, func() bool {
		s, _ := b.members[1].tiers.Status(b.tp())
		return strings.Contains(s.Problem, text)
	})
}

func (b *tierBed) expectOnDisk(id wire.BrokerID, start, end wire.Offset) {
	b.t.Helper()
	if log := b.logOn(id, b.orders); log.StartOffset() != start || log.EndOffset() != end {
		b.t.Fatalf("broker %d has the offsets %d to %d, want %d to %d", id, log.StartOffset(), log.EndOffset(), start, end)
	}
}

// writeToTier writes batches, and waits until they have left the disk.
func (b *tierBed) writeToTier(batches int) {
	b.t.Helper()
	b.enable()
	b.write(batches)
	b.offload()
}

// writeToBothTiers writes batches, and waits for an upload. All of them stay on the disk.
func (b *tierBed) writeToBothTiers(batches int) {
	b.t.Helper()
	b.write(batches)
	b.set("remote.storage.enable", "true")
	b.await("the sealed segments are uploaded", func() bool { return b.head().End > 0 })
}

func TestUploadToLyingStoreIsRepeatedOnceStoreIsRight(t *testing.T) {
	for name, lying := range map[string]func(objects.Store) objects.Store{
		"web page":        func(objects.Store) objects.Store { return webPage{swallowing{objectstest.NewMemory(), ""}} },
		"drops data":      func(s objects.Store) objects.Store { return swallowing{s, ".data"} },
		"drops manifests": func(s objects.Store) objects.Store { return swallowing{s, ".manifest"} },
		"shortens data":   func(s objects.Store) objects.Store { return shortening{s} },
	} {
		t.Run(name, func(t *testing.T) {
			withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
				b.kill(1)
				m := b.startWith(1, b.bucket)
				for _, uploaded := range []wire.Offset{0, 20} {
					m.mount(lying(b.bucket))
					b.enable()
					b.write(5)
					b.awaitWarning("stands still")
					b.expectOnDisk(1, uploaded, uploaded+20)
					m.mount(b.bucket)
					b.offload()
					b.awaitNoWarning()
				}
				if got := len(b.readAll()); got != 10 {
					t.Errorf("partition has %d batches, want 10", got)
				}
			})
		})
	}
}

func TestFirstUploadWaitsUntilBrokersShareStore(t *testing.T) {
	withTierBed(t, 2, onlyFirst, func(_ *testing.T, b *tierBed) {
		b.kill(2)
		m := b.startWith(2, objectstest.NewMemory())
		b.write(5)
		b.enable()
		b.awaitProblem("brokers 1 and 2 do not see the same store")
		b.awaitObjects(0, 0)
		m.mount(b.bucket)
		b.offload()
	})
}

func TestLeaderKeepsRecordsThatStoreHasLostSinceTheirUpload(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.writeToBothTiers(12)
		key := b.keys(".data")[0]
		content := b.bucket.Remove(key)
		b.enable()
		b.awaitWarning(key)
		b.expectOnDisk(1, 0, 48)
		_ = b.bucket.Put(t.Context(), key, content) // the store has no fault
		b.offload()
		b.awaitNoWarning()
		b.bucket.Remove(b.lead().tiers.Reader(b.tp(), nil).Folder.Key(b.head().Manifest))
		b.awaitWarning("lacks the objects") // although the partition is idle
	})
}

func TestFollowerWithAnotherStoreNeitherFreesNorSkipsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		replicas   []wire.BrokerID
		meanwhile  int // batches while the follower is down
		start, end wire.Offset
	}{
		"in sync":                   {[]wire.BrokerID{1, 2}, 0, 4, 8},
		"behind the leader's start": {[]wire.BrokerID{1, 2}, 1, 4, 8},
		"new":                       {onlyFirst, 1, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withTierBed(t, 2, c.replicas, func(_ *testing.T, b *tierBed) {
				b.writeToTier(1)
				b.set("local.retention.bytes", "-2")
				b.write(1)
				time.Sleep(10 * time.Second) // for the follower's checkpoint
				if b.kill(2); c.meanwhile > 0 {
					b.inSync(b.orders, 1, 1)
					b.write(c.meanwhile)
				}
				b.enable()
				b.offload()
				m := b.startWith(2, objectstest.NewMemory())
				b.move(1, 2)
				b.awaitWarning("neither frees nor skips")
				b.expectOnDisk(2, c.start, c.end)
				m.mount(b.bucket)
				b.awaitNoWarning()
				b.inSync(b.orders, 1, 2)
				b.expectOnDisk(2, b.head().End, b.head().End)
			})
		})
	}
}

func TestUncleanLeaderKeepsItsLogUntilStoreShowsTier(t *testing.T) {
	slow.Test(t)
	withTierBed(t, 5, []wire.BrokerID{4, 5}, func(_ *testing.T, b *tierBed) {
		b.set("unclean.leader.election.enable", "true")
		b.write(2)
		time.Sleep(10 * time.Second) // for the follower's checkpoint
		b.kill(5)
		b.inSync(b.orders, 1, 1)
		b.write(2)
		want := b.readAll()
		b.enable()
		b.offload()
		b.kill(4)
		m := b.startWith(5, objectstest.NewMemory())
		time.Sleep(time.Minute) // for the election
		b.awaitWarning("neither frees nor skips")
		b.expectOnDisk(5, 0, 8)
		m.mount(b.bucket)
		b.awaitNoWarning()
		b.expectBatches(want)
	})
}

func TestLogHasNoGapAfterTieringOffOnAndElection(t *testing.T) {
	withTierBed(t, 2, onlyFirst, func(t *testing.T, b *tierBed) {
		b.writeToBothTiers(30)
		b.move(1, 2)
		b.inSync(b.orders, 1, 2)
		start := b.logOn(2, b.orders).StartOffset()
		want := b.readAll()[start/4:]
		b.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		b.set("remote.storage.enable", "true", "remote.copy.lag.ms", "-1", "remote.copy.lag.bytes", "1500")
		b.await("the oldest segments are uploaded again", func() bool { return b.head().End > 0 })
		if end := b.head().End; end >= start {
			t.Fatalf("second tier ends at %d, want an end below the follower's start %d", end, start)
		}
		b.move(2)
		b.await("the log starts later", func() bool { return b.lookUp(wire.EarliestTimestamp).Offset == start })
		b.expectBatches(want)
	})
}

func TestLossOfOldestLocalSegmentStopsUploadsUntilOperatorTrims(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.writeToTier(1)
		b.hang()
		b.write(12)
		time.Sleep(10 * time.Second) // for the checkpoint
		b.kill(1)
		if err := b.disks[1].Remove("/data/orders-0/00000000000000000004.log"); err != nil {
			t.Fatal(err)
		}
		b.start(1)
		time.Sleep(10 * time.Second)
		b.kill(1) // the next process must still know of the loss
		b.bucket.SetFault(nil)
		b.start(1)
		b.awaitProblem("neither in the store nor on the leader's disk")
		b.awaitWarning("stands still")
		for offset, want := range map[wire.Offset]error{0: nil, 4: wire.KafkaStorageError} {
			if f, _ := b.fetch(readCommitted(b.orders, offset)); !errors.Is(f.Err, want) {
				t.Errorf("fetch at %d = %v, want %v", offset, f.Err, want)
			}
		}
		b.trim(b.logOn(1, b.orders).StartOffset())
		b.offload()
		b.awaitNoWarning()
	})
}

func TestHistoryOutlastsElectionAmongReplicasThatHaveLostTheirStarts(t *testing.T) {
	withTierBed(t, 2, []wire.BrokerID{1, 2}, func(t *testing.T, b *tierBed) {
		b.enable()
		b.write(1)
		b.offload()
		time.Sleep(time.Second) // for the follower's proof
		b.hang()
		b.write(30)
		time.Sleep(10 * time.Second) // for the checkpoints
		lost := map[wire.BrokerID][]wire.Offset{1: {4}}
		for offset := range wire.Offset(60) {
			lost[2] = slices.Compact(append(lost[2], b.logOn(2, b.orders).SealedBelow(4+offset)))
		}
		b.kill(2)
		b.kill(1)
		for id, bases := range lost {
			for _, base := range bases {
				if err := b.disks[id].Remove(fmt.Sprintf("/data/orders-0/%020d.log", base)); err != nil {
					t.Fatal(err)
				}
			}
		}
		b.bucket.SetFault(nil)
		b.start(1)
		b.start(2)
		b.awaitWarning("stands still")
		b.move(2)
		if time.Sleep(10 * time.Second); b.head().Start != 0 {
			t.Fatalf("head = %+v, want the start 0", b.head())
		}
		b.trim(b.logOn(1, b.orders).StartOffset())
		b.await("broker 2 leads", func() bool { return b.lead().Self() == 2 })
	})
}

func TestFutureTimestampDelaysOnlyTotalRetention(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(_ *testing.T, b *tierBed) {
		var early record.Builder
		early.Append(time.Now().Add(50*time.Minute).UnixMilli(), nil, []byte("early"), nil)
		b.commitBatch(b.orders, early.Finish(wire.NoProducer, -1, -1), "")
		want := b.readAll()
		b.set("remote.storage.enable", "true", "local.retention.ms", "1000", "retention.ms", "1000")
		b.offload()
		time.Sleep(5 * time.Second)
		b.expectBatches(want)
	})
}

// recoverToNow uploads ten batches, and then recovers the stopped cluster from the disk that it has now.
func (b *tierBed) recoverToNow() (all []fetchedBatch) {
	time.Sleep(time.Second)
	b.kill(1)
	old := b.copyOfStoppedDisk(1)
	b.start(1)
	b.set("retention.ms", "-1")
	b.writeToTier(10)
	all = b.readAll()
	b.kill(1)
	b.disks[1] = old
	b.recoverCluster()
	return all
}

func TestRecoveredClusterWaitsWhileStoreIsEmpty(t *testing.T) {
	for _, uploaded := range []int{0, 1} {
		withTierBed(t, 1, onlyFirst, func(_ *testing.T, b *tierBed) {
			b.writeToTier(uploaded)
			want := b.recoverToNow()
			m := b.startWith(1, objectstest.NewMemory())
			b.awaitProblem("no sign that this cluster has used it")
			m.mount(b.bucket)
			b.expectBatches(want)
		})
	}
}

func TestRecoveryToMetadataFromBeforeTieringFindsHistory(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(_ *testing.T, b *tierBed) {
		b.set("retention.ms", "1000") // must not apply to the history
		want := b.recoverToNow()
		b.bucket.SetFault(func(string, string) error { time.Sleep(200 * time.Millisecond); return nil }) // slower than an election
		b.start(1)
		time.Sleep(10 * time.Second)
		b.bucket.SetFault(nil)
		b.expectBatches(want)
		b.trim(40)
		b.awaitObjects(0, 0)
	})
}

func TestRecoveryThatHasLostLaterTierWaitsForOperatorsChoice(t *testing.T) {
	for name, c := range map[string]struct {
		trimmed wire.Offset
		later   bool
	}{"later tier": {0, true}, "later tier after an empty one": {8, true}, "recovered tier": {8, false}} {
		t.Run(name, func(t *testing.T) {
			withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
				b.enable()
				b.write(2)
				b.offload()
				b.trim(c.trimmed)
				time.Sleep(time.Second)
				chosen := b.head().ID
				b.kill(1)
				old := b.copyOfStoppedDisk(1)
				b.start(1)
				b.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
				b.enable()
				b.write(3)
				b.offload()
				var want []fetchedBatch
				if c.later {
					chosen, want = b.head().ID, b.readAll()
				}
				folder := b.lead().tiers.Reader(b.tp(), nil).Folder.Prefix(chosen)
				b.kill(1)
				b.disks[1] = old
				b.recoverCluster()
				b.start(1)
				b.awaitProblem(folder + " (ends at")
				_ = b.bucket.Put(t.Context(), folder+"chosen-1", nil) // the store has no fault
				b.expectBatches(want)
				b.write(1)
				want = b.readAll()
				b.offload()
				b.expectBatches(want)
				if head := b.head(); head.Bytes != int64(len(want)*len(want[0].bytes)) {
					t.Errorf("head = %+v, want the size of %d batches", head, len(want))
				}
			})
		})
	}
}

func TestHistoryIsFoundInStoreThatIsMountedAfterRecovery(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.write(2)
		want := b.recoverToNow()[:2]
		m := b.startWith(1, objectstest.NewMemory())
		b.write(1)
		want = append(want, b.readAll()[2])
		b.trim(8) // stands in for the local retention of the lost metadata
		m.mount(b.bucket)
		b.await("the log starts at 0 again", func() bool { return b.lookUp(wire.EarliestTimestamp).Offset == 0 })
		b.expectBatches(want)
		b.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		b.kill(1)
		b.start(1)
		if time.Sleep(5 * time.Second); b.head().ID != 0 {
			t.Errorf("head after tiering was turned off = %+v, want none", b.head())
		}
	})
}

func TestEmptyStoreDoesNotEndDeletionOfTopic(t *testing.T) {
	slow.Test(t)
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.enable()
		b.write(1)
		b.offload()
		b.kill(1)
		m := b.startWith(1, objectstest.NewMemory())
		b.any().DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})
		time.Sleep(11 * time.Minute)
		m.mount(b.bucket)
		b.awaitObjects(0, 0)
	})
}

// unmounting is a share that is replaced by an empty directory just before it gets records.
type unmounting struct {
	objects.Store
	at *mountPoint
}

func (u unmounting) Put(ctx context.Context, key string, content []byte) error {
	if !strings.HasSuffix(key, ".data") {
		return u.Store.Put(ctx, key, content)
	}
	u.at.mount(objectstest.NewMemory())
	return u.at.Put(ctx, key, content)
}

func TestUploadThatEndsInWrongStoreDoesNotReplaceHistory(t *testing.T) {
	withTierBed(t, 1, onlyFirst, func(t *testing.T, b *tierBed) {
		b.kill(1)
		m := b.startWith(1, b.bucket)
		b.writeToTier(5)
		before := b.head()
		m.mount(unmounting{b.bucket, m})
		b.write(5)
		time.Sleep(time.Minute)
		if head := b.head(); head != before {
			t.Fatalf("head with the wrong store = %+v, want %+v", head, before)
		}
		m.mount(b.bucket)
		b.offload()
		if got := len(b.readAll()); got != 10 {
			t.Errorf("partition has %d batches, want 10", got)
		}
	})
}
