package actors

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

const (
	metadataFiles = "/data/__cluster_metadata"
	ordersSegment = "/data/orders-0/00000000000000000000.log"
	// noticeTime is the time within which the cluster reacts to an operation that hangs.
	noticeTime = storage.OverdueAfter + 2*time.Second
)

// withFourOrders calls f with a cluster whose brokers 1, 2 and 3 vote, and with the topic "orders", which has four records.
func withFourOrders(t *testing.T, replicas int, f func(t *testing.T, cl *cluster, topic wire.TopicID)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		topic := cl.smallTopic(replicas)
		cl.produceFours(topic, 1)
		f(t, cl, topic)
	})
}

// awaitLeaderOtherThan waits until all brokers name another leader of partition 0.
func (cl *cluster) awaitLeaderOtherThan(former *testBroker, topic wire.TopicID, limit time.Duration) {
	cl.t.Helper()
	cl.awaitAtMost(limit, "all brokers name another leader", func() bool {
		for _, c := range cl.members {
			if p, _ := c.View().Partition(topic, 0); p.Leader == former.Self() || p.Leader == wire.NoBroker {
				return false
			}
		}
		return true
	})
	synctest.Wait()
}

// awaitRecovery waits until the cluster is healthy, and takes records.
func (cl *cluster) awaitRecovery(topic wire.TopicID) {
	cl.t.Helper()
	cl.awaitAtMost(30*time.Second, "the cluster is healthy again", func() bool { return cl.any().ClusterHealth(cl.t.Context()).Healthy })
	cl.awaitReady()
	cl.produceFours(topic, 1)
}

func TestLeadershipMovesWhileOneOperationHangs(t *testing.T) {
	for _, tc := range []struct {
		kind     faultfs.Kind
		replicas int
	}{{faultfs.Sync, 3}, {faultfs.Write, 3}, {faultfs.Sync, 2}} {
		t.Run(fmt.Sprintf("%v with %d replicas", tc.kind, tc.replicas), func(t *testing.T) {
			withFourOrders(t, tc.replicas, func(t *testing.T, cl *cluster, topic wire.TopicID) {
				hung := cl.leader(topic, 0)
				gate := hung.disk.HoldCalls(faultfs.Under(ordersSegment), tc.kind)
				defer gate.Release()
				go hung.produce(new(replies), 0, topic, wire.AcksAll, recordsOf(4, wire.NoProducer, 0))
				cl.awaitLeaderOtherThan(hung, topic, noticeTime)
				fetched := hung.Fetch(&wire.Fetch{Topic: topic, FetchOffset: 4, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch})
				if !errors.Is(fetched.Err, wire.NotLeaderOrFollower) {
					t.Errorf("fetch from the former leader = %v, want NOT_LEADER_OR_FOLLOWER", fetched.Err)
				}
				cl.leader(topic, 0).produce(new(replies), 0, topic, wire.AcksAll, recordsOf(4, wire.NoProducer, 0))
				cl.awaitAtMost(noticeTime, "the former leader has left the ISR", func() bool { // one of two replicas stays until it lags
					p, _ := hung.View().Partition(topic, 0)
					return !slices.Contains(p.ISR, hung.Self())
				})
				cl.produceFours(topic, 1)
				if err := hung.Ready(); err != nil {
					t.Errorf("Ready of the broker whose probe succeeds = %v, want no error", err)
				}
				cl.expectDiskNamed(hung.Self(), fmt.Sprint(tc.kind, " ", ordersSegment))
				gate.Release()
				cl.awaitRecovery(topic)
			})
		})
	}
}

// expectDiskNamed checks that health and explain name a disk that hangs, through every broker.
func (cl *cluster) expectDiskNamed(hung wire.BrokerID, want string) {
	cl.t.Helper()
	ctx := cl.t.Context()
	for id, c := range cl.members {
		broker, brokerErr := c.ExplainBroker(ctx, hung)
		partition, partitionErr := c.ExplainPartition(ctx, "orders", 0)
		for what, got := range map[string]string{
			"health":            fmt.Sprint(c.ClusterHealth(ctx).Reasons),
			"explain broker":    fmt.Sprint(broker, brokerErr),
			"explain partition": fmt.Sprint(partition, partitionErr),
		} {
			if !strings.Contains(got, want) {
				cl.t.Errorf("%s through broker %d = %s, want it to contain %q", what, id, got, want)
			}
		}
	}
}

func TestBrokerWhoseWholeDiskHangsNamesTheNextLeaderAndTheDisk(t *testing.T) {
	withFourOrders(t, 3, func(_ *testing.T, cl *cluster, topic wire.TopicID) {
		hung := cl.leader(topic, 0)
		gate := hung.disk.HoldCalls(faultfs.Under("/data"), faultfs.Open, faultfs.Read, faultfs.Write, faultfs.Sync, faultfs.ReadDir, faultfs.Space)
		defer gate.Release()
		hung.Observe(cl.t.Context()) // begins to wait for the disk before any operation is overdue
		cl.awaitLeaderOtherThan(hung, topic, 2*noticeTime)
		cl.produceFours(topic, 1)
		time.Sleep(noticeTime)
		cl.expectDiskNamed(hung.Self(), "has not returned")
		gate.Release()
		cl.awaitRecovery(topic)
	})
}

func TestHealthAdvisesAStartOnceTheBrokerWithAHungDiskIsGone(t *testing.T) {
	withFourOrders(t, 3, func(t *testing.T, cl *cluster, _ wire.TopicID) {
		advises := func(want string) func() bool {
			return func() bool { return strings.Contains(cl.members[1].ClusterHealth(t.Context()).Advice, want) }
		}
		defer cl.members[3].disk.Hold("/data").Release()
		cl.awaitAtMost(2*noticeTime, "the advice is about the disk", advises("once the disk responds"))
		cl.net.cut(3, 1)
		cl.net.cut(3, 2)
		cl.await("the advice is to start the broker", advises("start broker 3 again"))
	})
}

func TestOnlyReplicaKeepsLeadingWhileTheMetadataLogOfItsBrokerHangs(t *testing.T) {
	withFourOrders(t, 1, func(t *testing.T, cl *cluster, topic wire.TopicID) {
		hung := cl.leader(topic, 0)
		fresh := hung.WhileFresh()
		defer hung.disk.Hold(metadataFiles).Release()
		time.Sleep(time.Minute)
		cl.produceFours(topic, 1)
		if fresh.Err() != nil {
			t.Error("the broker has disconnected its clients, although it can fetch the metadata from other brokers")
		}
	})
}

// storeFaults are the ways in which a voter answers, but stores no entries. Each returns the function that ends the fault.
var storeFaults = map[string]func(*faultfs.FS) func(){
	"disk hangs": func(disk *faultfs.FS) func() { return disk.Hold("/data").Release },
	"metadata log hangs": func(disk *faultfs.FS) func() {
		return disk.HoldCalls(faultfs.Under(metadataFiles), faultfs.Write).Release
	},
	"metadata log is full": func(disk *faultfs.FS) func() {
		disk.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Under(metadataFiles), Times: -1, Err: syscall.ENOSPC})
		return disk.Heal
	},
}

func TestVoterThatStoresNoEntriesIsNotCountedAndIsReplaced(t *testing.T) {
	for name, begin := range storeFaults {
		for role, faulty := range map[string]wire.BrokerID{"controller": 1, "follower": 2} {
			t.Run(role+": "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cl := startCluster(t, 3)
					defer cl.end()
					cl.awaitVoters(1, 2, 3)
					cl.awaitReady()
					end := begin(cl.members[faulty].disk)
					defer end()
					time.Sleep(20 * time.Second) // no client changes the metadata
					for id, c := range cl.members {
						if h := c.ClusterHealth(t.Context()); h.Healthy || h.MayLose != 0 {
							t.Errorf("health through broker %d = %+v, want an unhealthy cluster that may lose no broker", id, h)
						}
					}
					cl.wipe(4)
					cl.start(4)
					cl.awaitAtMost(30*time.Second, "broker 4 votes instead of the faulty broker", func() bool {
						q := cl.members[4].Quorum()
						return len(q.Voters) == 3 && !slices.ContainsFunc(q.Voters, func(v wire.QuorumMember) bool { return v.Broker == faulty })
					})
					cl.kill(3)
					cl.await("the faulty broker knows that the killed voter is fenced", func() bool { return cl.members[faulty].fenced(3) })
					end()
					cl.awaitReady()
					cl.members[faulty].topic("afterwards", 1)
				})
			})
		}
	}
}

func TestVoterThatNeedsSecondsForEachEntryIsNotCounted(t *testing.T) {
	withFourOrders(t, 3, func(t *testing.T, cl *cluster, topic wire.TopicID) {
		cl.members[2].disk.Slow(metadataFiles, 4*time.Second)
		time.Sleep(15 * time.Second)
		for range 20 {
			if h := cl.members[3].ClusterHealth(t.Context()); h.MayLose != 0 {
				t.Fatalf("health = %+v, want a cluster that may lose no broker", h)
			}
			time.Sleep(time.Second)
		}
		cl.members[2].disk.Slow(metadataFiles, 0)
		cl.awaitRecovery(topic)
	})
}

func TestClusterHealsAfterAllDisksHaveStalled(t *testing.T) {
	for _, path := range []string{"/data", metadataFiles, ordersSegment} {
		t.Run(path, func(t *testing.T) {
			withFourOrders(t, 3, func(t *testing.T, cl *cluster, topic wire.TopicID) {
				var gates []*faultfs.Gate
				for _, c := range cl.members {
					gates = append(gates, c.disk.Hold(path))
				}
				cl.leader(topic, 0).produce(new(replies), 0, topic, wire.AcksAll, recordsOf(4, wire.NoProducer, 0))
				time.Sleep(time.Minute)
				for id, c := range cl.members {
					if err := c.Ready(); err != nil && path != "/data" {
						t.Errorf("Ready of broker %d, whose roles no other broker can take = %v, want no error", id, err)
					}
				}
				for _, gate := range gates {
					gate.Release()
				}
				cl.awaitRecovery(topic)
			})
		})
	}
}
