package metadata

import (
	"reflect"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// reassign moves the first partition of topic t to the brokers in target. Without a target, it cancels the reassignment.
func (c *cluster) reassign(target ...wire.BrokerID) error {
	c.t.Helper()
	m := wire.Reassignment{Topic: "t", Replicas: target}
	return c.do(AlterReassignments{Partitions: []wire.Reassignment{m}}).([]wire.PartitionOutcome)[0].Err
}

func (c *cluster) mustReassign(target ...wire.BrokerID) {
	c.t.Helper()
	if err := c.reassign(target...); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) mustJoin(id wire.TopicID, isr ...wire.BrokerID) {
	c.t.Helper()
	if err := c.join(id, isr...); err != nil {
		c.t.Fatal(err)
	}
}

// expectReplicas checks the replicas of the first partition, and which of them a reassignment adds and removes.
func (c *cluster) expectReplicas(id wire.TopicID, replicas, adding, removing []wire.BrokerID) {
	c.t.Helper()
	p := c.partition(id, 0)
	if !slices.Equal(p.Replicas, replicas) || !slices.Equal(p.Adding, adding) || !slices.Equal(p.Removing, removing) {
		c.t.Errorf("replicas of %s-0 = %v, adding %v, removing %v; want %v, adding %v, removing %v",
			id, p.Replicas, p.Adding, p.Removing, replicas, adding, removing)
	}
	underWay := 0
	for range c.img.Reassigning() {
		underWay++
	}
	if want := len(adding)+len(removing) > 0; (underWay > 0) != want {
		c.t.Errorf("Reassigning() yields a partition = %t, want %t", underWay > 0, want)
	}
}

func TestReassignmentCompletesOnceAllNewReplicasAreInSync(t *testing.T) {
	c := newCluster(t, 5)
	id := c.assigned()
	c.mustReassign(4, 5, 3)
	c.expectReplicas(id, ids{4, 5, 3, 1, 2}, ids{4, 5}, ids{1, 2})
	c.expect(id, 0, want{1, [2]int32{0, 1}, ids{3, 1, 2}, nil})
	c.mustJoin(id, 1, 2, 3, 4)
	c.expectReplicas(id, ids{4, 5, 3, 1, 2}, ids{4, 5}, ids{1, 2})
	c.mustJoin(id, 1, 2, 3, 4, 5)
	c.expectReplicas(id, ids{4, 5, 3}, nil, nil)
	if p := c.partition(id, 0); p.Leader != 4 || p.LeaderEpoch == 0 || !slices.Equal(p.ISR, ids{4, 5, 3}) {
		t.Errorf("partition after its reassignment = %+v, want leader 4 in a new epoch and ISR [4 5 3]", p)
	}
	for _, gone := range []wire.BrokerID{1, 2} {
		for tp := range c.img.Hosted(gone) {
			t.Errorf("broker %d still has %s after the reassignment, want no partitions", gone, tp)
		}
	}
}

// The leader must ignore acknowledgements that the removed replica sent before its removal.
func TestRemovalOfAReplicaRaisesTheLeaderEpochEvenIfTheLeaderStays(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.mustReassign(1, 2)
	c.expectReplicas(id, ids{1, 2}, nil, nil)
	c.expect(id, 0, want{1, [2]int32{1, 1}, ids{1, 2}, nil})
}

func TestNewOrderOfReplicasTakesEffectImmediately(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.mustReassign(3, 1, 2)
	c.expectReplicas(id, ids{3, 1, 2}, nil, nil)
	c.expect(id, 0, want{1, [2]int32{0, 1}, ids{3, 1, 2}, nil})
	entries := len(c.log)
	c.mustReassign(3, 1, 2) // the replicas have this order already
	if len(c.log) != entries {
		t.Errorf("log entries of a reassignment that changes nothing = %d, want 0", len(c.log)-entries)
	}
}

func TestCancelledReassignmentRestoresTheReplicas(t *testing.T) {
	c := newCluster(t, 5)
	id := c.assigned()
	if err := c.reassign(); wire.Code(err) != wire.NoReassignmentInProgress {
		t.Errorf("cancellation without a reassignment = %v, want NO_REASSIGNMENT_IN_PROGRESS", err)
	}
	c.mustReassign(1, 4, 5)
	c.mustJoin(id, 1, 2, 3, 4)
	epoch := c.partition(id, 0).LeaderEpoch
	c.mustReassign()
	c.expectReplicas(id, ids{1, 2, 3}, nil, nil)
	if p := c.partition(id, 0); p.Leader != 1 || p.LeaderEpoch != epoch+1 || !slices.Equal(p.ISR, ids{1, 2, 3}) {
		t.Errorf("partition after the cancellation = %+v, want leader 1 in epoch %d and ISR [1 2 3]", p, epoch+1)
	}
}

func TestCancellationNeedsAnOriginalReplicaInSync(t *testing.T) {
	c := newCluster(t, 5)
	id := c.assigned()
	c.mustReassign(4, 5, 1)
	c.mustJoin(id, 1, 4)
	c.fence(true, 1)
	if err := c.reassign(); wire.Code(err) != wire.InvalidReplicaAssignment {
		t.Errorf("cancellation with only a new replica in sync = %v, want INVALID_REPLICA_ASSIGNMENT", err)
	}
	c.fence(false, 1)
	c.mustJoin(id, 4, 1)
	c.mustReassign()
	c.expectReplicas(id, ids{1, 2, 3}, nil, nil)
	if p := c.partition(id, 0); p.Leader != 1 || !slices.Equal(p.ISR, ids{1}) {
		t.Errorf("partition after the cancellation = %+v, want leader 1 and ISR [1]", p)
	}
}

// No replica is in sync, and only a new replica has all committed records.
func TestCancellationKeepsTheOnlyReplicaThatCanLead(t *testing.T) {
	c := newCluster(t, 5)
	id := c.assigned()
	c.mustReassign(4, 5, 1)
	c.mustJoin(id, 1, 4)
	c.fence(true, 1)
	c.fence(true, 4)
	if p := c.partition(id, 0); len(p.ISR) != 0 || !slices.Contains(p.ELR, 4) {
		t.Fatalf("partition after both in-sync replicas were fenced = %+v, want an empty ISR and 4 in the ELR", p)
	}
	if err := c.reassign(); wire.Code(err) != wire.InvalidReplicaAssignment {
		t.Errorf("cancellation with only a new replica eligible = %v, want INVALID_REPLICA_ASSIGNMENT", err)
	}
	c.fence(false, 4)
	if p := c.partition(id, 0); p.Leader != 4 || c.img.Unclean(id, 0) {
		t.Errorf("partition after replica 4 was unfenced = %+v, unclean election: %t; want leader 4 and a clean election",
			p, c.img.Unclean(id, 0))
	}
}

func TestSecondReassignmentReplacesTheFirst(t *testing.T) {
	c := newCluster(t, 5)
	id := c.assigned()
	c.mustReassign(1, 2, 4)
	c.mustReassign(1, 2, 5)
	c.expectReplicas(id, ids{1, 2, 5, 4, 3}, ids{5, 4}, ids{4, 3})
	c.mustJoin(id, 1, 2, 3, 5) // the second target does not have replica 4
	c.expectReplicas(id, ids{1, 2, 5}, nil, nil)
}

func TestCancellationAlsoRemovesReplicasOfAnEarlierReassignment(t *testing.T) {
	c := newCluster(t, 5)
	id := c.assigned()
	c.mustReassign(1, 2, 4)
	c.mustJoin(id, 1, 2, 3)
	c.mustReassign(1, 2, 5)
	c.mustReassign()
	c.expectReplicas(id, ids{1, 2, 3}, nil, nil)
}

func TestSingleReplicaCommitsWhileAnotherOneCatchesUp(t *testing.T) {
	c := newCluster(t, 2)
	n := wire.NewTopic{Name: "t", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{1}}}
	n.Configs = []wire.ConfigValue{{Name: "min.insync.replicas", Value: pointer("2")}}
	id := c.do(CreateTopics{Topics: []wire.NewTopic{n}}).([]wire.CreatedTopic)[0].ID
	if enough := c.img.MinISR(id, 0); enough != 1 {
		t.Errorf("required ISR of a single replica = %d, want 1", enough)
	}
	c.mustReassign(1, 2)
	if enough := c.img.MinISR(id, 0); enough != 1 {
		t.Errorf("required ISR while a second replica catches up = %d, want 1", enough)
	}
	c.mustJoin(id, 1, 2)
	if enough := c.img.MinISR(id, 0); enough != 2 {
		t.Errorf("required ISR of two replicas = %d, want 2", enough)
	}
}

// The only in-sync replica is one that the reassignment removes. It stays until another replica is in sync.
func TestReassignmentWaitsForAnInSyncReplicaThatStays(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.mustJoin(id, 1)
	c.mustReassign(2)
	c.expectReplicas(id, ids{2, 1, 3}, nil, ids{1, 3})
	c.fence(true, 1) // the last in-sync replica moves to the ELR, and the partition has no leader
	c.fence(false, 1)
	c.mustJoin(id, 1, 2)
	c.expectReplicas(id, ids{2}, nil, nil)
	c.expect(id, 0, want{2, [2]int32{4, 5}, ids{2}, nil})
}

func TestReassignmentToFewerReplicasKeepsCompleteOnesWhileTargetLags(t *testing.T) {
	for name, tc := range map[string]struct {
		isr    ids
		minISR string
		waits  bool
	}{
		"removed replica is in sync":      {ids{1, 3}, "2", true},
		"staying replica is eligible":     {ids{1, 3}, "3", true},
		"removed replica is eligible":     {ids{1}, "2", true},
		"removed replica is not complete": {ids{1}, "1", false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3)
			id := c.assigned()
			c.mustSet(topicT, "min.insync.replicas", tc.minISR)
			c.mustJoin(id, 1, 3)
			c.mustJoin(id, tc.isr...)
			c.mustReassign(1, 2)
			c.do(CompleteReassignments{})
			if tc.waits {
				c.expectReplicas(id, ids{1, 2, 3}, nil, ids{3})
				c.mustJoin(id, append(tc.isr, 2)...)
			}
			c.expectReplicas(id, ids{1, 2}, nil, nil)
		})
	}
}

// The leader's proposal was on its way when the new replica found the damage.
func TestReassignmentKeepsOldReplicaWhileNewOneIsDamaged(t *testing.T) {
	c := newCluster(t, 2)
	id := c.createOn("t", ids{1})
	c.mustReassign(2)
	proposal := c.proposal(id, 1, 2)
	c.condition(id, 2, ReplicaDamaged)
	c.do(proposal)
	c.expectReplicas(id, ids{2, 1}, ids{2}, ids{1})
	c.condition(id, 2, ReplicaRefilling)
	c.do(c.proposal(id, 1, 2))
	c.expectReplicas(id, ids{2}, nil, nil)
}

// Otherwise a partition with two dead brokers could never be repaired.
func TestReplacementOfReplicaDoesNotWaitForAnotherThatLags(t *testing.T) {
	c := newCluster(t, 4)
	id := c.assigned()
	c.mustSet(topicT, "min.insync.replicas", "3")
	c.fence(true, 2, 3)
	c.mustReassign(1, 2, 4)
	c.mustJoin(id, 1, 4)
	c.expectReplicas(id, ids{1, 2, 4}, nil, nil)
}

func TestInvalidReassignmentsAreRefused(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	before := c.partition(id, 0)
	for name, tc := range map[string]struct {
		m    wire.Reassignment
		same bool
		want wire.ErrorCode
	}{
		"of an unknown topic":     {wire.Reassignment{Topic: "x", Replicas: ids{1}}, false, wire.UnknownTopicOrPartition},
		"of an unknown partition": {wire.Reassignment{Topic: "t", Partition: 1, Replicas: ids{1}}, false, wire.UnknownTopicOrPartition},
		"to no brokers":           {wire.Reassignment{Topic: "t", Replicas: ids{}}, false, wire.InvalidReplicaAssignment},
		"to an unknown broker":    {wire.Reassignment{Topic: "t", Replicas: ids{1, 9}}, false, wire.InvalidReplicaAssignment},
		"to a broker twice":       {wire.Reassignment{Topic: "t", Replicas: ids{1, 1}}, false, wire.InvalidReplicaAssignment},
		"to fewer brokers, which the request does not allow": {wire.Reassignment{Topic: "t", Replicas: ids{1, 2}}, true, wire.InvalidReplicationFactor},
		"to 17 brokers": {wire.Reassignment{Topic: "t", Replicas: make(ids, 17)}, false, wire.InvalidReplicaAssignment},
	} {
		reply := c.do(AlterReassignments{SameFactor: tc.same, Partitions: []wire.Reassignment{tc.m}}).([]wire.PartitionOutcome)
		if wire.Code(reply[0].Err) != tc.want || reply[0].Topic != tc.m.Topic || reply[0].Partition != tc.m.Partition {
			t.Errorf("reply to a reassignment %s = %+v, want %s", name, reply[0], tc.want.Name())
		}
	}
	twice := wire.Reassignment{Topic: "t", Replicas: ids{1, 9}}
	reply := c.do(AlterReassignments{Partitions: []wire.Reassignment{twice, twice}}).([]wire.PartitionOutcome)
	if wire.Code(reply[1].Err) != wire.InvalidRequest {
		t.Errorf("reply to the second reassignment of the same partition = %+v, want INVALID_REQUEST", reply[1])
	}
	if !reflect.DeepEqual(c.partition(id, 0), before) {
		t.Errorf("partition after refused reassignments = %+v, want %+v", c.partition(id, 0), before)
	}
}

// When a replica is removed from its broker, the broker's list of failed replicas drops it. Otherwise a new replica of the
// partition on this broker would count as failed, and could not join the ISR.
func TestRemovedReplicaIsNotListedAsFailedAnyMore(t *testing.T) {
	c := newCluster(t, 4)
	id := c.assigned()
	if err := c.failReplica(id, 3); err != nil {
		t.Fatal(err)
	}
	c.mustReassign(1, 2, 4)
	c.mustJoin(id, 1, 2, 4)
	c.mustReassign(1, 2, 3)
	c.mustJoin(id, 1, 2, 4, 3)
	c.expectReplicas(id, ids{1, 2, 3}, nil, nil)
	if _, err := DecodeSnapshot(c.img.EncodeSnapshot()); err != nil {
		t.Errorf("snapshot after the failed replica was removed = %v, want no error", err)
	}
}

// A silent leader may be dead. Then the replicas that the reassignment would remove may be the last ones with all
// committed records.
func TestReassignmentRemovesNoReplicasWhileTheLeaderIsSilent(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.silence(1)
	c.mustReassign(1)
	c.expectReplicas(id, ids{1, 2, 3}, nil, ids{2, 3})
	c.do(CompleteReassignments{})
	c.expectReplicas(id, ids{1, 2, 3}, nil, ids{2, 3})
	c.silence()
	c.do(CompleteReassignments{})
	c.expectReplicas(id, ids{1}, nil, nil)
}
