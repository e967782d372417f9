package metadata

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// condition reports a new condition of a broker's replica. The report also has a replica of an unknown topic, which the controller ignores.
func (c *cluster) condition(id wire.TopicID, broker wire.BrokerID, condition ReplicaCondition) {
	c.t.Helper()
	b, _ := c.img.Registration(broker)
	if reply := c.do(ReportDamage{
		Broker: broker, Incarnation: b.Incarnation, Condition: condition, Replicas: []wire.TopicPartition{{Topic: id}, {Topic: wire.TopicID{9}}},
	}); reply != nil {
		c.t.Fatalf("report of condition %d of broker %d = %v, want no error", condition, broker, reply)
	}
}

func TestIntactReplicasTakeOverFromADamagedOne(t *testing.T) {
	for _, tc := range []struct {
		name    string
		fenced  ids // brokers that are fenced before the damage
		damaged wire.BrokerID
		leader  wire.BrokerID
		isr     ids
		changes bool // the leader or the ISR changes; either begins a new leader epoch
	}{
		{"the leader is damaged", nil, 1, 2, ids{2, 3}, true},
		{"a follower is damaged", nil, 3, 1, ids{1, 2}, true},
		{"the leader is damaged, and the other replicas are too few to commit without it", ids{3}, 1, 2, ids{1, 2}, true},
		{"a follower is damaged, and the other replicas are too few to commit without it", ids{3}, 2, 1, ids{1, 2}, false},
		{"the only replica in sync is damaged", ids{2, 3}, 1, 1, ids{1}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 3)
			id := c.assigned("min.insync.replicas", "2")
			if tc.fenced != nil {
				c.fence(true, tc.fenced...)
			}
			before := c.partition(id, 0)
			c.condition(id, tc.damaged, ReplicaDamaged)
			p := c.partition(id, 0)
			if p.Leader != tc.leader || !slices.Equal(p.ISR, tc.isr) || slices.Contains(p.ELR, tc.damaged) && !slices.Contains(before.ELR, tc.damaged) {
				t.Errorf("partition after replica %d was damaged = %+v, want leader %d and ISR %v, and the replica not in the ELR", tc.damaged, p, tc.leader, tc.isr)
			}
			if (p.LeaderEpoch > before.LeaderEpoch) != tc.changes || c.img.Unclean(id, 0) {
				t.Errorf("leader epoch after the damage = %d, before = %d, unclean election = %t; want a new leader epoch = %t, and no unclean election",
					p.LeaderEpoch, before.LeaderEpoch, c.img.Unclean(id, 0), tc.changes)
			}
			if got := c.img.ReplicaCondition(id, 0, tc.damaged); got != ReplicaDamaged {
				t.Errorf("condition of the damaged replica = %d, want %d", got, ReplicaDamaged)
			}
			entries := len(c.log)
			if c.condition(id, tc.damaged, ReplicaDamaged); len(c.log) != entries {
				t.Errorf("log entries that a repeated report adds = %d, want 0", len(c.log)-entries)
			}
		})
	}
}

func TestDamagedReplicaLeavesTheISROnceTheOthersCanCommit(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned("min.insync.replicas", "2")
	c.fence(true, 3)
	c.condition(id, 1, ReplicaDamaged)
	c.fence(false, 3)
	before := c.partition(id, 0).LeaderEpoch
	c.mustJoin(id, 1, 2, 3)
	if p := c.partition(id, 0); p.Leader != 2 || !slices.Equal(p.ISR, ids{2, 3}) || p.LeaderEpoch == before {
		t.Errorf("partition after a third replica caught up = %+v, want leader 2 in a new epoch and ISR [2 3]", p)
	}
}

// If both damaged replicas left the ISR, the partition could not commit. So they are repaired one after the other.
func TestOnlyOneOfTwoDamagedReplicasLeavesTheISR(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned("min.insync.replicas", "2")
	c.fence(true, 3)
	c.condition(id, 1, ReplicaDamaged)
	c.condition(id, 2, ReplicaDamaged)
	if p := c.partition(id, 0); !slices.Equal(p.ISR, ids{1, 2}) {
		t.Fatalf("partition with only damaged replicas in sync = %+v, want ISR [1 2]", p)
	}
	c.fence(false, 3)
	c.mustJoin(id, 1, 2, 3)
	if p := c.partition(id, 0); p.Leader != 3 || len(p.ISR) != 2 {
		t.Errorf("partition after an intact replica joined = %+v, want leader 3 and 2 replicas in sync", p)
	}
}

func TestDamagedPreferredLeaderIsElectedOnlyAfterItsRepair(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned("min.insync.replicas", "2")
	c.fence(true, 3)
	c.condition(id, 1, ReplicaDamaged) // replica 1 stays in the ISR, because the partition needs two replicas to commit
	balanced := func() bool { return c.do(BalanceLeaders{To: ids{1, 2, 3}}).(int) > 0 }
	if balanced() {
		t.Errorf("partition after BalanceLeaders with a damaged preferred leader = %+v, want no change", c.partition(id, 0))
	}
	if err := c.elect(false); wire.Code(err) != wire.PreferredLeaderNotAvailable {
		t.Errorf("requested election of a damaged preferred leader = %v, want PREFERRED_LEADER_NOT_AVAILABLE", err)
	}
	c.fence(false, 3)
	c.mustJoin(id, 1, 2, 3)
	c.condition(id, 1, ReplicaRefilling)
	c.mustJoin(id, 1, 2, 3)
	c.condition(id, 1, ReplicaWhole)
	if p := c.partition(id, 0); !slices.Equal(p.ISR, ids{1, 2, 3}) || !balanced() || c.partition(id, 0).Leader != 1 {
		t.Errorf("partition after the repair of its preferred leader = %+v, want leader 1 and all replicas in sync", c.partition(id, 0))
	}
}

// The condition describes the log on the disk. So it does not change when the broker restarts.
func TestConditionOfAReplicaSurvivesARestart(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.condition(id, 1, ReplicaRefilling)
	c.do(registration(1, 2))
	if got := c.img.ReplicaCondition(id, 0, 1); got != ReplicaRefilling {
		t.Errorf("condition of the replica after a restart = %d, want %d", got, ReplicaRefilling)
	}
	restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil {
		t.Fatal(err)
	}
	for got := range restored.DamagedReplicas() {
		if want := (DamagedReplica{"t", 0, 1, ReplicaRefilling}); got != want {
			t.Errorf("damaged replica in a snapshot = %+v, want %+v", got, want)
		}
		c.do(DeleteTopics{Topics: []wire.TopicRef{{ID: id}}})
		for left := range c.img.DamagedReplicas() {
			t.Errorf("damaged replica after its topic was deleted = %+v, want none", left)
		}
		return
	}
	t.Error("the snapshot has no damaged replica, want one")
}
