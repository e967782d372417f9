package actors

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

func TestProduceToOneReplicaIsAnsweredAfterTheFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		gate := c.disk.Hold("/data")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(3, wire.NoProducer, 0))
		c.produce(&r, 2, topic, wire.AcksLeader, recordsOf(2, wire.NoProducer, 0))
		r.none(t, 1)
		r.none(t, 2)
		if f := c.Fetch(&wire.Fetch{Topic: topic, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch, MaxBytes: 1 << 20}); f.HighWatermark != 0 || f.Records.Length != 0 {
			t.Fatalf("fetch before the fsync = %+v, want high watermark 0 and no records", f)
		}
		gate.Release()
		if reply := r.one(t, 1); reply.Err != nil || reply.BaseOffset != 0 {
			t.Fatalf("reply to acks=all after the fsync = %+v, want offset 0", reply)
		}
		if reply := r.one(t, 2); reply.Err != nil || reply.BaseOffset != 3 {
			t.Fatalf("reply to acks=1 after the fsync = %+v, want offset 3", reply)
		}
		f := c.Fetch(&wire.Fetch{Topic: topic, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch, MaxBytes: 1 << 20})
		defer f.Records.Release()
		if f.Err != nil || f.HighWatermark != 5 || f.Records.Length == 0 {
			t.Fatalf("fetch after the fsync = %+v, want high watermark 5 and records", f)
		}
	})
}

func TestProduceWithReplicatedDurabilityIsAnsweredBeforeTheFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1, "durability", "replicated")
		gate := c.disk.Hold("/data")
		defer gate.Release()
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 1); reply.Err != nil {
			t.Fatal(reply.Err)
		}
	})
}

func TestProduceGetsRetriableErrorsUntilStoppedReplicaIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		before := c.epochOf(topic)
		gate := c.disk.Hold("/data")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.none(t, 1)
		c.sys.Stop(c.replicaOf(topic))
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.NotLeaderOrFollower) {
			t.Fatalf("reply to a produce that waited in the stopped replica = %+v, want NOT_LEADER_OR_FOLLOWER", reply)
		}
		// The test still blocks the fsync, so the log cannot be closed, and the next replica actor cannot open it.
		c.produce(&r, 2, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 2); !errors.Is(reply.Err, wire.NotLeaderOrFollower) {
			t.Fatalf("reply to a produce without a replica actor = %+v, want NOT_LEADER_OR_FOLLOWER", reply)
		}
		gate.Release()
		synctest.Wait()
		c.produce(&r, 3, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 3); reply.Err != nil || reply.BaseOffset != 1 {
			t.Fatalf("reply of the next replica actor = %+v, want offset 1", reply)
		}
		if after := c.epochOf(topic); after <= before {
			t.Fatalf("leader epoch of the next replica actor = %d, want more than %d", after, before)
		}
	})
}

func TestReplicaRecoversProducerStatesAfterAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(2, 9, 0))
		r.one(t, 1)
		// After the first panic, the next replica actor starts at once. After each later panic, it starts after a pause.
		for restart := range 4 {
			c.sys.Send(c.replicaOf(topic), &system.KillActor{})
			time.Sleep(time.Second) // virtual time
			synctest.Wait()
			c.produce(&r, 10+restart, topic, wire.AcksAll, recordsOf(2, 9, 0))
			if reply := r.one(t, 10+restart); reply.Err != nil || reply.BaseOffset != 0 {
				t.Fatalf("reply to the repeated batch after panic %d = %+v, want the original offset 0", restart+1, reply)
			}
		}
		c.produce(&r, 2, topic, wire.AcksAll, recordsOf(1, 9, 2))
		if reply := r.one(t, 2); reply.Err != nil || reply.BaseOffset != 2 {
			t.Fatalf("reply to the next batch = %+v, want offset 2", reply)
		}
	})
}

func TestDuplicateBatchWaitsForTheHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		gate := c.disk.Hold("/data")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(2, 9, 0))
		c.produce(&r, 2, topic, wire.AcksAll, recordsOf(2, 9, 0))
		r.none(t, 1)
		r.none(t, 2)
		gate.Release()
		if one, two := r.one(t, 1), r.one(t, 2); one.Err != nil || two.Err != nil || one.BaseOffset != two.BaseOffset {
			t.Fatalf("replies to a batch and its duplicate = %+v, %+v, want the same offset for both", one, two)
		}
	})
}

func TestRestartedBrokerLeadsInANewEpochWithAllRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		topic := c.topic("events", 1)
		last := c.epochOf(topic)
		for restarts := range 3 {
			var r replies
			c.produce(&r, 1, topic, wire.AcksAll, recordsOf(2, wire.NoProducer, 0))
			if reply := r.one(t, 1); reply.Err != nil || reply.BaseOffset != wire.Offset(2*restarts) {
				t.Fatalf("reply to a produce after %d restarts = %+v, want offset %d", restarts, reply, 2*restarts)
			}
			c.end()
			c = start(t, disk)
			if epoch := c.epochOf(topic); epoch <= last {
				t.Fatalf("leader epoch after restart %d = %d, want more than %d", restarts+1, epoch, last)
			} else {
				last = epoch
			}
		}
		c.end()
	})
}

func TestBrokerDoesNotRegisterInAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		c.end()
		cfg := c.cfg
		cfg.ClusterID = "another"
		c.dirs = []*storage.Dir{openDir(t, disk, "/data")}
		broker, err := Start(t.Context(), cfg, Dependencies{Dirs: c.dirs, RaftID: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		if !errors.Is(err, wire.InconsistentClusterID) {
			t.Errorf("start with the metadata log of another cluster = %v, want %v", err, wire.InconsistentClusterID)
		}
		if err == nil {
			c.Broker = broker
		}
		c.end()
	})
}

func TestHighWatermarkWakesParkedFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		gate := c.disk.Hold("/data")
		w := wire.NewWaiter()
		woken := func() bool {
			synctest.Wait()
			select {
			case <-w.C():
				return true
			default:
				return false
			}
		}
		c.ParkAt(w.Spot(topic), &wire.Fetch{Topic: topic}, 0)
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if woken() {
			t.Fatal("an uncommitted append woke the parked fetch, want the fetch to wait")
		}
		gate.Release()
		if !woken() {
			t.Fatal("the parked fetch still waits, although the high watermark has advanced")
		}
		if c.ParkAt(w.Spot(topic), &wire.Fetch{Topic: topic}, 0) {
			t.Fatal("a fetch below the high watermark waits, want no wait")
		}
		c.ParkAt(w.Spot(topic), &wire.Fetch{Topic: topic}, 1)
		w.Leave()
		c.produce(&r, 2, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if woken() {
			t.Fatal("an append woke the fetch after Leave, want it not woken")
		}
		c.ParkAt(w.Spot(topic), &wire.Fetch{Topic: topic}, 2)
		synctest.Wait() // lets the replica actor handle its queued messages first, since Stop would overtake them
		c.sys.Stop(c.replicaOf(topic))
		if !woken() {
			t.Fatal("the parked fetch still waits, although the replica actor has stopped")
		}
	})
}

func TestDeletionOfTopicAnswersProducersAndRemovesLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		topic := c.topic("events", 2)
		gate := c.disk.Hold("/data")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.none(t, 1)
		deleted := make(chan []wire.DeletedTopic, 1)
		go func() { deleted <- c.DeleteTopics(context.Background(), []wire.TopicRef{{Name: "events"}}) }()
		synctest.Wait()
		gate.Release() // the deletion waits for a sync of the metadata log, which the gate also holds
		if d := <-deleted; d[0].Err != nil {
			t.Fatal(d[0].Err)
		}
		r.one(t, 1) // the reply may be an error, since the fsync and the deletion are concurrent
		c.produce(&r, 2, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 2); !errors.Is(reply.Err, wire.UnknownTopicOrPartition) {
			t.Fatalf("reply to a produce to a deleted topic = %+v, want UNKNOWN_TOPIC_OR_PARTITION", reply)
		}
		again := c.topic("events", 1)
		if again == topic {
			t.Fatal("the new topic has the id of the deleted topic of the same name, want a new id")
		}
		c.produce(&r, 3, again, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 3); reply.Err != nil || reply.BaseOffset != 0 {
			t.Fatalf("reply to a produce to the new topic = %+v, want offset 0", reply)
		}
		c.end()
		c = start(t, disk)
		defer c.end()
		refs, err := c.dirs[0].Logs()
		if err != nil || len(refs) != 1 || refs[0].ID != again {
			t.Fatalf("logs on disk = %+v, %v, want only that of the new topic", refs, err)
		}
	})
}

// lostDirectory returns whether err is one of the two errors for a partition whose log directory has failed. At first, the replica
// returns KAFKA_STORAGE_ERROR. Once the metadata has changed, the error is NOT_LEADER_OR_FOLLOWER.
func lostDirectory(err error) bool {
	return errors.Is(err, wire.KafkaStorageError) || errors.Is(err, wire.NotLeaderOrFollower)
}

func TestFailedSyncTakesOneDirectoryOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New(), "/data", "/more")
		defer c.end()
		first, second := c.topic("a", 1), c.topic("b", 1)
		lost, kept := first, second
		if c.partitions.Find(first, 0).Log().Dir() == c.dirs[0] {
			lost, kept = second, first
		}
		c.disk.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Under("/more"), Nth: 1})
		var r replies
		c.produce(&r, 1, lost, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 1); !lostDirectory(reply.Err) {
			t.Fatalf("reply to a produce whose fsync failed = %+v, want KAFKA_STORAGE_ERROR or NOT_LEADER_OR_FOLLOWER", reply)
		}
		c.produce(&r, 2, lost, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 2); !lostDirectory(reply.Err) {
			t.Fatalf("reply to the next produce = %+v, want KAFKA_STORAGE_ERROR or NOT_LEADER_OR_FOLLOWER", reply)
		}
		if state, _ := c.View().Partition(lost, 0); state.Leader != wire.NoBroker {
			t.Fatalf("leader of the partition in the metadata = %d, want none", state.Leader)
		}
		c.produce(&r, 3, kept, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 3); reply.Err != nil {
			t.Fatalf("reply to a produce in the other directory = %+v, want no error", reply)
		}
		select {
		case <-c.Failed():
			t.Fatalf("the broker failed: %v, want it to keep running", c.Err())
		default:
		}
	})
}

func TestProduceWithAcksAllTimesOutWhenTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		time.Sleep(59 * time.Second)
		r.none(t, 1)
		time.Sleep(2 * time.Second)
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.RequestTimedOut) {
			t.Fatalf("reply after the deadline = %+v, want REQUEST_TIMED_OUT", reply)
		}
	})
}

func TestProducerIDsAreUniqueAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		seen := make(map[wire.ProducerID]bool)
		for range 2 {
			c := start(t, disk)
			for range 1500 { // more ids than the controller allocates to a broker at a time
				id, err := c.InitProducerID(t.Context(), wire.InitProducerID{Producer: wire.NoProducer, Epoch: -1})
				if err != nil || seen[id.Producer] || id.Epoch != 0 {
					t.Fatalf("InitProducerID = %+v, %v (allocated before: %t), want a new id with epoch 0",
						id, err, seen[id.Producer])
				}
				seen[id.Producer] = true
			}
			c.end()
		}
	})
}

// InitProducerID must fail soon, so that the producer can ask another broker.
func TestInitProducerIDFailsWithinTwoSecondsWithoutAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitReady()
		cl.net.cut(1, 3)
		cl.net.cut(2, 3)
		began := time.Now()
		id, err := cl.members[3].InitProducerID(t.Context(), wire.InitProducerID{Producer: wire.NoProducer, Epoch: -1})
		if took := time.Since(began); !errors.Is(err, wire.CoordinatorLoadInProgress) || took > 2*time.Second {
			t.Errorf("InitProducerID at a disconnected broker = %+v, %v after %v, want COORDINATOR_LOAD_IN_PROGRESS within 2s", id, err, took)
		}
	})
}

func TestProduceSucceedsWithoutAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		for round := range 3 {
			pid := c.client.Local()
			c.sys.Stop(pid)
			var r replies
			c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
			if reply := r.one(t, 1); reply.Err != nil {
				t.Fatalf("reply to a produce without a controller = %+v, want no error", reply)
			}
			time.Sleep(time.Second) // virtual time, until the next controller actor runs
			synctest.Wait()
			c.topic("more-"+strconv.Itoa(round), 1)
		}
	})
}

func TestRestartedReplicaLeadsOnceTheControllerRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		before := c.epochOf(topic)
		pid := c.client.Local()
		c.sys.Stop(pid)
		c.sys.Stop(c.replicaOf(topic))
		time.Sleep(time.Second) // virtual time
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 1); reply.Err != nil || c.epochOf(topic) <= before {
			t.Fatalf("reply of the restarted replica = %+v in leader epoch %d, want no error and an epoch above %d", reply, c.epochOf(topic), before)
		}
	})
}

func TestDeleteTopicWhileReplicaRestartsLeavesNoLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		topic := c.topic("events", 1)
		c.sys.Stop(c.replicaOf(topic))
		if d := c.DeleteTopics(t.Context(), []wire.TopicRef{{ID: topic}}); d[0].Err != nil {
			t.Fatal(d[0].Err)
		}
		c.end()
		c = start(t, disk)
		defer c.end()
		if refs, err := c.dirs[0].Logs(); err != nil || len(refs) != 0 {
			t.Fatalf("logs on disk after the topic was deleted = %+v, %v, want none", refs, err)
		}
	})
}

// alter changes the configuration of a topic or of all brokers. Each pair is "key=value".
func (c *testBroker) alter(resource wire.ConfigResource, pairs ...string) {
	c.t.Helper()
	alter := wire.AlterConfigs{Resource: resource}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		alter.Changes = append(alter.Changes, wire.ConfigChange{Name: key, Value: &value})
	}
	if errs := c.AlterConfigs(c.t.Context(), []wire.AlterConfigs{alter}, false); errs[0] != nil {
		c.t.Fatal(errs[0])
	}
	synctest.Wait()
}

func TestTopicConfigurationReachesTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "events"}, "retention.ms=3600000")
		if cfg := c.partitions.Find(topic, 0).Log().Config(); cfg.RetentionAge != time.Hour || cfg.Synced == nil || cfg.Producers == nil {
			t.Fatalf("configuration of the log after retention.ms=3600000 = %+v, want a retention of 1h and the callbacks Synced and Producers", cfg)
		}
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(3, wire.NoProducer, 0))
		r.one(t, 1)
		c.ahead.Add(int64(2 * time.Hour))
		time.Sleep(time.Minute) // virtual time; the broker looks for expired records every 30 seconds
		synctest.Wait()
		if start, end := c.offsets(topic); start != 3 || end != 3 {
			t.Fatalf("log start and end after the retention time = %d, %d, want 3, 3", start, end)
		}
	})
}
