package metadata

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestFailedReplicaDoesNotLeadUntilItsBrokerRegistersAgain(t *testing.T) {
	c := newCluster(t, 1)
	id := c.mustCreate("t", 2, 1)
	entries := len(c.log)
	for range 2 { // the second report changes nothing
		if err := c.failReplica(id, 1); err != nil || len(c.log) != entries+1 {
			t.Fatalf("report of a failed replica = %v with %d log entries in all, want no error and 1 entry", err, len(c.log)-entries)
		}
	}
	c.expect(id, 0, want{wire.NoBroker, [2]int32{1, 1}, nil, nil})
	c.expect(id, 1, want{1, [2]int32{0, 0}, ids{1}, nil})
	if p := c.partition(id, 0); !slices.Equal(p.LastKnownELR, ids{1}) || !slices.Equal(p.Offline, ids{1}) {
		t.Errorf("partition after its only replica failed = %+v, want replica 1 offline and in the last known ELR", p)
	}
	// Only a new registration makes the replica usable again.
	c.fence(true, 1)
	c.fence(false, 1)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker {
		t.Errorf("partition after the broker of the failed replica was unfenced = %+v, want no leader", p)
	}
	c.do(registration(1, 2))
	if p := c.partition(id, 0); p.Leader != 1 || !slices.Equal(p.ISR, ids{1}) || p.Offline != nil {
		t.Errorf("partition after the broker of the failed replica registered again = %+v, want leader 1 and ISR [1]", p)
	}
	if err := c.failReplica(id, 1); err != nil || c.partition(id, 0).Leader != wire.NoBroker {
		t.Errorf("second failure of the replica = %v, partition %+v; want no error and no leader", err, c.partition(id, 0))
	}
}

// If a broker cannot open the log of a replica, this log may lack committed records. So the replica leaves the ISR and the
// ELR, and another replica becomes the leader.
func TestFailedReplicaNeitherJoinsISRNorLeads(t *testing.T) {
	c := newCluster(t, 3)
	id := c.mustCreate("t", 1, 3, "min.insync.replicas", "3", "unclean.leader.election.enable", "true")
	leader := c.partition(id, 0).Leader
	if err := c.failReplica(id, leader); err != nil {
		t.Fatal(err)
	}
	p := c.partition(id, 0)
	if p.Leader == leader || p.Leader == wire.NoBroker || len(p.ISR) != 2 || p.ELR != nil || c.img.Unclean(id, 0) {
		t.Errorf("partition after its leader %d failed = %+v, want another leader, 2 replicas in sync and an empty ELR", leader, p)
	}
	isr := slices.Clone(p.Replicas)
	if err := c.join(id, isr...); !errors.Is(err, wire.IneligibleReplica) {
		t.Errorf("proposal of an ISR with the failed replica = %v, want INELIGIBLE_REPLICA", err)
	}
	c.fence(true, p.ISR...)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker {
		t.Errorf("partition with only the failed replica left = %+v, want no leader", p)
	}
}

func TestFailReplicasIgnoresDeletedTopicsAndRefusesReplicasOfOtherBrokers(t *testing.T) {
	c := newCluster(t, 2)
	id := c.mustCreate("t", 1, 1)
	on := c.partition(id, 0).Replicas[0]
	if err := c.failReplica(wire.TopicID{9}, on); err != nil {
		t.Errorf("failed replica of an unknown topic = %v, want no error", err)
	}
	if err := c.failReplica(id, 3-on); !errors.Is(err, wire.UnknownTopicOrPartition) {
		t.Errorf("failed replica of another broker = %v, want UNKNOWN_TOPIC_OR_PARTITION", err)
	}
	if err, _ := c.do(FailReplicas{Broker: on, Incarnation: 9}).(error); !errors.Is(err, wire.StaleBrokerEpoch) {
		t.Errorf("failed replica of an earlier incarnation = %v, want STALE_BROKER_EPOCH", err)
	}
	if err := c.failReplica(id, on); err != nil {
		t.Fatal(err)
	}
	c.do(DeleteTopics{Topics: []wire.TopicRef{{ID: id}}})
	if b := c.img.broker(on); len(b.failed) != 0 {
		t.Errorf("failed replicas after their topic was deleted = %v, want none", b.failed)
	}
}
