package metadata

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// catchUp adds all replicas to the ISR of every partition.
func (c *cluster) catchUp() {
	c.t.Helper()
	for _, name := range c.img.TopicNames() {
		topic, _ := c.img.Topic(name)
		for n := range topic.Partitions {
			p := c.partition(topic.ID, n)
			if len(p.ISR) == len(p.Replicas) {
				continue
			}
			leader, _ := c.img.Registration(p.Leader)
			m := ISRProposal{Topic: topic.ID, Partition: n, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
			for _, b := range p.Replicas {
				r, _ := c.img.Registration(b)
				m.ISR = append(m.ISR, ISRMember{b, r.Incarnation})
			}
			reply := c.do(AlterPartitions{Broker: p.Leader, Incarnation: leader.Incarnation, Proposals: []ISRProposal{m}}).([]error)
			if reply[0] != nil {
				c.t.Fatal(reply[0])
			}
		}
	}
}

// withoutBalanceMode removes the setting that a new cluster has, and an upgraded one lacks.
func (c *cluster) withoutBalanceMode() {
	c.write([]Record{&ConfigChanged{Resource: allBrokers, Unset: []string{settings.KeyBalanceMode}}})
}

// beforePlanner returns the cluster to the last metadata version without the planner.
func (c *cluster) beforePlanner() *cluster {
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionBalance - 1}})
	c.withoutBalanceMode()
	return c
}

func TestBrokerIsRemovedOnceItsReplicasHaveMoved(t *testing.T) {
	c := newCluster(t, 4).beforePlanner()
	c.mustCreate("a", 300, 3)
	c.mustCreate("b", 7, 1)
	before := 0
	for range c.img.Hosted(2) {
		before++
	}
	for round := 0; ; round++ {
		if round == 50 {
			t.Fatal("the broker still has replicas after 50 rounds, want it removed")
		}
		reply := c.do(RemoveBroker{Broker: 2}).(RemovedBroker)
		if reply.Err != nil {
			t.Fatalf("removal in round %d = %v, want no error", round, reply.Err)
		}
		if reply.Done {
			break
		}
		if reply.Moving == 0 || reply.Moving > removalBatch || round == 0 && reply.Left != before {
			t.Fatalf("progress in round %d = %+v, want 1 to %d moving partitions, and %d left in the first round", round, reply, removalBatch, before)
		}
		if again := c.do(RemoveBroker{Broker: 2}).(RemovedBroker); again != reply {
			t.Fatalf("progress of the repeated command = %+v, want %+v", again, reply)
		}
		if placed := c.create("new", 3, 3); placed.Err != nil {
			t.Fatal(placed.Err)
		}
		for tp := range c.img.Hosted(2) {
			if topic, _ := c.img.TopicByID(tp.Topic); topic.Name == "new" {
				t.Fatal("a broker that is being removed got a replica of a new topic, want none")
			}
		}
		c.do(DeleteTopics{Topics: []wire.TopicRef{{Name: "new"}}})
		c.catchUp()
	}
	if _, there := c.img.Registration(2); there {
		t.Error("the removed broker is still registered, want it gone")
	}
	if reply := c.do(registration(2, 2)).(RegisteredBroker); wire.Code(reply.Err) != wire.InvalidRegistration {
		t.Errorf("registration with the directory of the removed broker = %+v, want INVALID_REGISTRATION", reply)
	}
	if reply := c.do(RemoveBroker{Broker: 2}).(RemovedBroker); wire.Code(reply.Err) != wire.BrokerIDNotRegistered {
		t.Errorf("second removal of the broker = %+v, want BROKER_ID_NOT_REGISTERED", reply)
	}
	load := c.img.replicaLoad()
	if total := load[1] + load[3] + load[4]; total != 907 || max(load[1], load[3], load[4]) > 320 {
		t.Errorf("replicas by broker after the removal = %v, want 907 in all, and at most 320 on each", load)
	}
	for _, name := range []string{"a", "b"} {
		topic, _ := c.img.Topic(name)
		for n := range topic.Partitions {
			if p := c.partition(topic.ID, n); len(p.ISR) != len(p.Replicas) || p.Leader == wire.NoBroker {
				t.Fatalf("%s-%d after the removal = %+v, want a leader and all replicas in sync", name, n, p)
			}
		}
	}
}

// A partition can have at most MaxReplicas replicas. To move a replica, the controller first adds one on another broker.
// So no replica can move while a reassignment has given the partition this maximum number.
func TestProgressOfRemovalCountsOnlyReplicasThatMove(t *testing.T) {
	c := newCluster(t, settings.MaxReplicas+1)
	var all []wire.BrokerID
	for id := range wire.BrokerID(settings.MaxReplicas) {
		all = append(all, id+1)
	}
	c.mustCreate("t", 1, settings.MaxReplicas/2)
	c.mustReassign(all...)
	reply := c.do(RemoveBroker{Broker: all[0]}).(RemovedBroker)
	if want := (RemovedBroker{Left: 1, Automatic: true}); reply != want {
		t.Errorf("progress while a partition has as many replicas as possible = %+v, want %+v", reply, want)
	}
}

func TestBrokerThatTheOthersCannotReplaceIsNotRemoved(t *testing.T) {
	c := newCluster(t, 3)
	c.mustCreate("t", 1, 3)
	if reply := c.do(RemoveBroker{Broker: 1}).(RemovedBroker); wire.Code(reply.Err) != wire.InvalidReplicationFactor {
		t.Errorf("removal of one of three brokers while a partition has three replicas = %+v, want INVALID_REPLICATION_FACTOR", reply)
	}
	if r, _ := c.img.Registration(1); r.Draining {
		t.Error("the broker is being removed after a refusal, want it to stay")
	}
	alone := newCluster(t, 1)
	if reply := alone.do(RemoveBroker{Broker: 1}).(RemovedBroker); wire.Code(reply.Err) != wire.InvalidRequest {
		t.Errorf("removal of the last broker = %+v, want INVALID_REQUEST", reply)
	}
	away := newCluster(t, 3)
	away.mustCreate("t", 3, 2)
	away.fence(true, 2, 3)
	if reply := away.do(RemoveBroker{Broker: 1}).(RemovedBroker); wire.Code(reply.Err) != wire.InvalidReplicaAssignment {
		t.Errorf("removal while all other brokers are fenced = %+v, want INVALID_REPLICA_ASSIGNMENT", reply)
	}
}

// A controller never removes its own broker: a removed broker stops, and it may be the only voter.
func TestControllersBrokerIsRemovedByTheNextController(t *testing.T) {
	c := newCluster(t, 2)
	for range 2 {
		if reply := c.do(RemoveBroker{Broker: 1}); reply != (RemovedBroker{Automatic: true}) {
			t.Fatalf("progress while the broker is the controller = %+v, want no progress", reply)
		}
	}
	if r, _ := c.img.Registration(1); !r.Draining {
		t.Error("the broker is not marked as being removed, want it marked, so that another broker can replace it as a voter")
	}
	c.env.Self = 2
	if reply := c.do(RemoveBroker{Broker: 1}); reply != (RemovedBroker{Done: true, Automatic: true}) {
		t.Errorf("progress with another controller = %+v, want it done", reply)
	}
}

func TestRemovalCanBeCancelled(t *testing.T) {
	c := newCluster(t, 4)
	c.mustCreate("t", 20, 3)
	c.do(RemoveBroker{Broker: 1})
	c.do(registration(1, 2)) // a restart does not end the removal
	if r, _ := c.img.Registration(1); !r.Draining {
		t.Error("the broker is not being removed after its restart, want the removal to continue")
	}
	c.do(RemoveBroker{Broker: 1, Cancel: true})
	if r, _ := c.img.Registration(1); r.Draining {
		t.Error("the broker is still being removed after the cancellation, want it to stay")
	}
	c.fence(false, 1)
	c.mustCreate("new", 4, 4)
}

func TestReplicasOfARemovedBrokerStaySpreadOverRacks(t *testing.T) {
	c := newCluster(t, 0).beforePlanner()
	for id, rack := range map[wire.BrokerID]string{1: "a", 2: "a", 3: "b", 4: "b", 5: "c", 6: "c"} {
		r := registration(id, 1)
		r.Rack = rack
		c.do(r)
	}
	c.mustCreate("t", 60, 3)
	for range 5 {
		c.do(RemoveBroker{Broker: 5})
		c.catchUp()
	}
	topic, _ := c.img.Topic("t")
	for n := range topic.Partitions {
		var racks []string
		for _, id := range c.partition(topic.ID, n).Replicas {
			r, _ := c.img.Registration(id)
			racks = append(racks, r.Rack)
		}
		if slices.Sort(racks); !slices.Equal(racks, []string{"a", "b", "c"}) {
			t.Errorf("racks of partition %d = %v, want [a b c]", n, racks)
		}
	}
}

func TestInternalTopicsGetMoreReplicasAsTheClusterGrows(t *testing.T) {
	c := newCluster(t, 1)
	c.mustCreate("users", 2, 1)
	rec := &TopicCreated{Topic: c.img.nextTopic, ID: c.newTopicID(), Name: "__consumer_offsets"}
	rec.Partitions = c.img.newPartitions(rec.Topic, 0, [][]wire.BrokerID{{1}, {1}, {1}})
	c.write([]Record{rec})
	if n := c.do(GrowInternalTopics{}); n != 0 {
		t.Errorf("partitions that get more replicas with one broker = %d, want 0", n)
	}
	for id := range wire.BrokerID(3) {
		c.do(registration(id+2, 1))
	}
	if n := c.do(GrowInternalTopics{}); n != 3 {
		t.Errorf("partitions that get more replicas with four brokers = %d, want 3", n)
	}
	c.catchUp()
	if n := c.do(GrowInternalTopics{}); n != 0 {
		t.Errorf("partitions that get more replicas once they have three = %d, want 0", n)
	}
	for n := range int32(3) {
		if p := c.partition(rec.ID, n); len(p.ISR) != 3 || p.Replicas[0] != 1 {
			t.Errorf("partition %d of the offsets topic = %+v, want 3 replicas in sync, broker 1 first", n, p)
		}
	}
	if config, _ := EffectiveTopicConfig(c.img, wire.OffsetsTopic); config.MinISR != 2 {
		t.Errorf("min.insync.replicas of the offsets topic with three replicas = %d, want 2", config.MinISR)
	}
	before := c.img
	if c.do(GrowInternalTopics{}); c.img != before {
		t.Error("a further GrowInternalTopics changed the image, want no change")
	}
	users, _ := c.img.Topic("users")
	if p := c.partition(users.ID, 0); len(p.Replicas) != 1 {
		t.Errorf("partition of a user's topic = %+v, want 1 replica", p)
	}
}

func TestInternalTopicGrowsOnAnotherBrokerIfTargetIsGone(t *testing.T) {
	for _, pinned := range []bool{false, true} {
		c := newCluster(t, 3)
		rec := &TopicCreated{Topic: c.img.nextTopic, ID: c.newTopicID(), Name: wire.OffsetsTopic}
		rec.Partitions = c.img.newPartitions(rec.Topic, 0, [][]wire.BrokerID{{1}})
		c.write([]Record{rec})
		if pinned {
			c.do(AlterReassignments{Partitions: []wire.Reassignment{{Topic: wire.OffsetsTopic, Replicas: ids{1, 2, 3}}}})
		}
		c.do(GrowInternalTopics{})
		c.mustJoin(rec.ID, 1, 2)
		c.do(registration(4, 1))
		c.fence(true, 3)
		c.do(GrowInternalTopics{})
		c.expectReplicas(rec.ID, ids{1, 2, 3}, ids{2, 3}, nil)
		c.mark(3, func(m *BrokerMarked) { m.Gone = true })
		c.do(GrowInternalTopics{})
		c.do(GrowInternalTopics{})
		if pinned { // the reassignment is a client's
			c.expectReplicas(rec.ID, ids{1, 2, 3}, ids{2, 3}, nil)
		} else {
			c.expectReplicas(rec.ID, ids{1, 2, 4}, ids{4}, nil)
		}
	}
}

func TestInternalTopicsGetNoMoreReplicasThanConfigured(t *testing.T) {
	c := newCluster(t, 3)
	c.env.Static = map[string]string{"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "2"}
	c.do(CreateInternalTopic{Name: wire.OffsetsTopic})
	if n := c.do(GrowInternalTopics{}); n != 0 {
		t.Errorf("with a replication factor of 1: partitions that get more replicas = %d, want 0", n)
	}
	c.env.Static["offsets.topic.replication.factor"] = "2"
	if n := c.do(GrowInternalTopics{}); n != 2 {
		t.Errorf("with a replication factor of 2: partitions that get more replicas = %d, want 2", n)
	}
	c.catchUp()
	before := c.img
	if c.do(GrowInternalTopics{}); c.img != before {
		t.Error("GrowInternalTopics changed a topic with two replicas, want a higher min.insync.replicas only for a topic with three replicas")
	}
}

// The controller removes a voter only after another broker has replaced it. Otherwise the failure of one more voter could stop
// the metadata log. But if no other broker can replace the voter, the controller removes the voter without a replacement.
func TestVoterIsRemovedOnlyAfterItsReplacement(t *testing.T) {
	c := newCluster(t, 0)
	for id := wire.BrokerID(1); id <= 4; id++ {
		r := registration(id, 1)
		r.RaftID = 100 + uint64(id)
		c.do(r)
	}
	removed := func(id wire.BrokerID) bool {
		t.Helper()
		reply := c.do(RemoveBroker{Broker: id}).(RemovedBroker)
		if reply.Err != nil {
			t.Fatalf("removal of broker %d = %v, want no error", id, reply.Err)
		}
		return reply.Done
	}
	c.env.Voters = []uint64{101, 102, 103}
	for range 3 {
		if removed(2) {
			t.Fatal("broker 2 was removed while it voted and broker 4 could replace it, want it to stay")
		}
	}
	c.env.Voters = []uint64{101, 103, 104}
	if !removed(2) {
		t.Fatal("broker 2 was not removed after broker 4 had replaced it as a voter, want it removed")
	}
	removed(3)
	if !removed(3) {
		t.Fatal("broker 3 was not removed although no other broker could replace it as a voter, want it removed")
	}
}

func TestDeadVoterIsRemovedBeforeItsReplacement(t *testing.T) {
	c := newCluster(t, 0)
	for id := wire.BrokerID(1); id <= 4; id++ {
		r := registration(id, 1)
		r.RaftID = 100 + uint64(id)
		c.do(r)
	}
	c.env.Voters = []uint64{101, 102, 103}
	b, _ := c.img.Registration(2)
	c.write([]Record{&BrokerChanged{Broker: 2, Epoch: b.Epoch, Fenced: true}})
	c.do(RemoveBroker{Broker: 2})
	if reply := c.do(RemoveBroker{Broker: 2}).(RemovedBroker); !reply.Done {
		t.Errorf("removal of a dead voter = %+v, want it done", reply)
	}
}
