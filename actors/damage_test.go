package actors

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// corruptRecord changes a byte in the first segment of the topic orders, on the disk of a running broker.
func (cl *cluster) corruptRecord(id wire.BrokerID) {
	cl.t.Helper()
	f, err := cl.disks[id].OpenFile("/data/orders-0/00000000000000000000.log", os.O_RDWR, 0)
	if err == nil {
		_, err = f.WriteAt([]byte{'X'}, 300)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		cl.t.Fatal(err)
	}
}

// largeRecords is the number of records that produceLarge appends. A segment has room for three of them.
const largeRecords = 12

// produceLarge appends records of 300 kB to a topic, one in each batch.
func (cl *cluster) produceLarge(topic wire.TopicID) {
	cl.t.Helper()
	var r replies
	for slot := range largeRecords {
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, bytes.Repeat([]byte{byte(slot)}, 300_000), nil)
		cl.leader(topic, 0).produce(&r, slot, topic, wire.AcksAll, b.Finish(wire.NoProducer, -1, -1))
	}
	cl.await("the last record is acknowledged", func() bool { return len(r.of(largeRecords-1)) == 1 })
}

// consumeLarge returns the batches that produceLarge has written. Like a consumer, it fetches from the current
// leader and retries after retriable errors.
func (cl *cluster) consumeLarge(topic wire.TopicID) (whole []byte) {
	cl.t.Helper()
	for from, errs := wire.Offset(0), 0; from < largeRecords; {
		leader := cl.leader(topic, 0)
		fetched := leader.Fetch(&wire.Fetch{
			Topic: topic, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch, FetchOffset: from, MaxBytes: 500, AtLeastOne: true,
		})
		if fetched.Err != nil || fetched.Records.Length == 0 {
			if errs++; errs > 100 || fetched.Err != nil && !wire.Code(fetched.Err).Retriable() {
				cl.t.Fatalf("fetch at offset %d from broker %d = %v, want records or a retriable error", from, leader.cfg.ID, fetched.Err)
			}
			time.Sleep(100 * time.Millisecond) // virtual time
			continue
		}
		got := make([]byte, fetched.Records.Length)
		if err := fetched.Records.ReadInto(got); err != nil {
			cl.t.Fatal(err)
		}
		fetched.Records.Release()
		for {
			head, batch, rest, err := record.Next(got)
			if err != nil {
				break // the fetch ended inside this batch
			}
			whole, got, from = append(whole, batch...), rest, head.NextOffset()
		}
	}
	return whole
}

// awaitHealth waits until condition returns true for the health of the cluster. If the test fails, awaitHealth logs
// the last health.
func (cl *cluster) awaitHealth(description string, condition func(wire.ClusterHealth) bool) {
	cl.t.Helper()
	var last wire.ClusterHealth
	defer func() {
		if cl.t.Failed() {
			cl.t.Logf("health: %+v", last)
		}
	}()
	cl.awaitAtMost(2*time.Minute, description, func() bool {
		last = cl.any().ClusterHealth(cl.t.Context())
		return condition(last)
	})
}

// During the repair, consumers get all records as they were produced. They never get the byte that corruptRecord has
// changed on the disk.
func TestDamagedReplicaIsRepairedFromAnIntactOne(t *testing.T) {
	slow.Test(t)
	for _, damaged := range []string{"the leader", "a follower"} {
		t.Run(damaged, func(t *testing.T) {
			logged := logging(t)
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				topic := cl.smallTopic(3, "segment.bytes", "1048576")
				cl.produceLarge(topic)
				want := cl.consumeLarge(topic)
				state, _ := cl.any().View().Partition(topic, 0)
				victim := state.Replicas[0]
				if damaged == "a follower" {
					victim = state.Replicas[2]
				}
				cl.corruptRecord(victim)
				if got := cl.consumeLarge(topic); !bytes.Equal(got, want) {
					t.Fatal("consumers get other records after the damage, want the same as before")
				}
				cl.awaitAtMost(2*time.Minute, "the repair of the damaged replica has begun", func() bool {
					return logged.count("replica is damaged, and gets its records from the leader again") == 1
				})
				cl.awaitHealth("the cluster is healthy after the repair", func(h wire.ClusterHealth) bool { return h.Healthy })
				cl.inSync(topic, 1, 3)
				log := cl.members[victim].partitions.Find(topic, 0).Log()
				if log.Damaged() || log.LostDurable() || log.EndOffset() != largeRecords {
					t.Errorf("log after the repair: damaged = %t, lost records = %t, end = %d, want false, false, %d",
						log.Damaged(), log.LostDurable(), log.EndOffset(), largeRecords)
				}
				cl.awaitAtMost(20*time.Minute, "the preferred replica leads again", func() bool {
					state, _ := cl.any().View().Partition(topic, 0)
					return state.Leader == state.Replicas[0]
				})
				if got := cl.consumeLarge(topic); !bytes.Equal(got, want) {
					t.Error("consumers get other records after the repair, want the same as before")
				}
			})
			if t.Failed() {
				t.Log(logged.text.String())
			}
		})
	}
}

// The first segment of a log loses its end while the broker is stopped. The test also removes the snapshots of the
// producers' state. So the broker must read the whole log when it starts, and notices the damage.
func TestReplicaIsRepairedWhenBrokerFindsDamageDuringItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.smallTopic(3, "segment.bytes", "1048576")
		cl.produceLarge(topic)
		want := cl.consumeLarge(topic)
		state, _ := cl.any().View().Partition(topic, 0)
		victim := state.Replicas[2]
		cl.kill(victim)
		disk := cl.disks[victim]
		entries, err := disk.ReadDir("/data/orders-0")
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range entries {
			if strings.HasSuffix(entry.Name(), ".snapshot") {
				err = errors.Join(err, disk.Remove("/data/orders-0/"+entry.Name()))
			}
		}
		f, openErr := disk.OpenFile("/data/orders-0/00000000000000000000.log", os.O_RDWR, 0)
		if err = errors.Join(err, openErr); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.Truncate(700_000), f.Close()); err != nil {
			t.Fatal(err)
		}
		cl.start(victim)
		cl.awaitHealth("the cluster is healthy after the repair", func(h wire.ClusterHealth) bool { return h.Healthy })
		cl.inSync(topic, 1, 3)
		if got := cl.consumeLarge(topic); !bytes.Equal(got, want) {
			t.Error("consumers get other records after the repair, want the same as before")
		}
	})
}

// raiseLastEpoch flips one bit in the leader epoch of the last batch of the topic orders, on the disk of a stopped broker. The
// checksum of the batch does not cover the epoch.
func (cl *cluster) raiseLastEpoch(id wire.BrokerID) {
	cl.t.Helper()
	disk := cl.disks[id]
	entries, err := disk.ReadDir("/data/orders-0")
	if err != nil {
		cl.t.Fatal(err)
	}
	for _, entry := range slices.Backward(entries) {
		info, err := entry.Info()
		if err != nil {
			cl.t.Fatal(err)
		}
		if !strings.HasSuffix(entry.Name(), ".log") || info.Size() == 0 {
			continue
		}
		f, err := disk.OpenFile("/data/orders-0/"+entry.Name(), os.O_RDWR, 0)
		if err != nil {
			cl.t.Fatal(err)
		}
		content := make([]byte, info.Size())
		_, err = f.ReadAt(content, 0)
		last := 0
		for rest := content; len(rest) > 0 && err == nil; {
			last = len(content) - len(rest)
			_, _, rest, err = record.Next(rest)
		}
		if err == nil {
			_, err = f.WriteAt([]byte{0x40}, int64(last+record.LeaderEpochAt+1))
		}
		if err = errors.Join(err, f.Close()); err != nil {
			cl.t.Fatal(err)
		}
		return
	}
	cl.t.Fatal("the log of orders/0 has no batch")
}

// The broker must not add the damaged epoch to the leader epochs of its log. Otherwise the next leader would truncate this log
// below the high watermark, or the broker could not append as a leader.
func TestReplicaWithDamagedEpochRejoinsAfterRestart(t *testing.T) {
	slow.Test(t)
	for _, damaged := range []string{"the leader", "a follower", "the leader, and all brokers restart"} {
		t.Run(damaged, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				topic := cl.smallTopic(3, "segment.bytes", "1048576")
				cl.produceLarge(topic)
				want := cl.consumeLarge(topic)
				state, _ := cl.any().View().Partition(topic, 0)
				victim, restarted := state.Leader, []wire.BrokerID{state.Leader}
				switch damaged {
				case "a follower":
					victim = state.Replicas[2]
					restarted = []wire.BrokerID{victim}
				case "the leader, and all brokers restart":
					restarted = []wire.BrokerID{1, 2, 3}
				}
				cl.await("all replicas know that all records are committed", func() bool {
					for _, member := range cl.members {
						if member.partitions.Find(topic, 0).Log().CheckpointedHighWatermark() < largeRecords {
							return false
						}
					}
					return true
				})
				for _, id := range restarted {
					cl.kill(id)
				}
				cl.raiseLastEpoch(victim)
				cl.startAll(restarted...)
				cl.awaitHealth("the cluster is healthy after the restart", func(h wire.ClusterHealth) bool { return h.Healthy })
				cl.inSync(topic, 1, 3)
				cl.awaitAtMost(20*time.Minute, "the preferred replica leads again", func() bool {
					state, _ := cl.any().View().Partition(topic, 0)
					return state.Leader == state.Replicas[0]
				})
				if got := cl.consumeLarge(topic); !bytes.Equal(got, want) {
					t.Error("consumers get other records after the restart, want the same as before")
				}
				var r replies
				cl.leader(topic, 0).produce(&r, 0, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, -1))
				cl.await("a record after the restart is acknowledged", func() bool { return len(r.of(0)) == 1 && r.of(0)[0].Err == nil })
				cl.awaitHealth("the cluster is healthy after the next record", func(h wire.ClusterHealth) bool { return h.Healthy })
				epochs := cl.members[1].partitions.Find(topic, 0).Log().Epochs()
				for id, member := range cl.members {
					log := member.partitions.Find(topic, 0).Log()
					if log.Damaged() || log.LostDurable() || log.EndOffset() != largeRecords+1 || !slices.Equal(log.Epochs(), epochs) {
						t.Errorf("log of broker %d: damaged = %t, lost records = %t, end = %d, epochs = %v, want false, false, %d, %v",
							id, log.Damaged(), log.LostDurable(), log.EndOffset(), log.Epochs(), largeRecords+1, epochs)
					}
				}
			})
		})
	}
}

// Without another replica, the damage cannot be repaired. The cluster is healthy again when the damaged segment is
// deleted.
func TestPartitionWithOneReplicaServesIntactRecordsAfterDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.smallTopic(1, "segment.bytes", "1048576")
		cl.produceLarge(topic)
		leader := cl.leader(topic, 0)
		cl.corruptRecord(leader.cfg.ID)
		if f := leader.fetchInRack("", topic, 0); wire.Code(f.Err) != wire.CorruptMessage {
			t.Errorf("fetch of the damaged record = %v, want CORRUPT_MESSAGE", f.Err)
		}
		if f := leader.fetchInRack("", topic, 1); f.Err != nil || f.Records.Length == 0 {
			t.Errorf("fetch of the next record = %+v, want records", f)
		}
		cl.awaitHealth("health reports the damage of orders/0", func(h wire.ClusterHealth) bool {
			return !h.Healthy && slices.ContainsFunc(h.Reasons, func(r string) bool { return strings.HasPrefix(r, "orders/0 is damaged on broker") })
		})
		if got := cl.any().sys.Image.Load().ReplicaCondition(topic, 0, leader.cfg.ID); got != metadata.ReplicaDamaged {
			t.Errorf("condition of the replica = %d, want %d (damaged)", got, metadata.ReplicaDamaged)
		}
		if cl.leader(topic, 0) != leader {
			t.Error("another broker leads the partition, want the broker with the only replica")
		}
		if _, err := leader.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: largeRecords / 2}); err != nil {
			t.Fatal(err)
		}
		cl.awaitHealth("the cluster is healthy after the damaged segment was deleted", func(h wire.ClusterHealth) bool { return h.Healthy })
	})
}

func TestHealthReportsReplicasInRepairAfterDamage(t *testing.T) {
	h := health{ClusterHealth: wire.ClusterHealth{Healthy: true}}
	h.addDamage(metadata.DamagedReplica{Topic: "orders", Partition: 3, Broker: 2, Condition: metadata.ReplicaRefilling})
	want := []string{"orders/3 on broker 2 lacks records that it had confirmed, because its files were damaged, missing or older: " +
		"that replica copies the records from the leader again"}
	if got := h.reasons(); h.Healthy || !slices.Equal(got, want) {
		t.Errorf("health = healthy %t, reasons %q, want unhealthy, reasons %q", h.Healthy, got, want)
	}
}
