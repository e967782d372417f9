package metadata

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// unpinned creates the topic t with one partition on the brokers 1, 2 and 3, as if the controller had chosen them.
func (c *cluster) unpinned() wire.TopicID {
	c.t.Helper()
	id := c.createOn("t", []wire.BrokerID{1, 2, 3})
	c.do(ReleaseTopics{All: true})
	return id
}

// plan returns a plan for the present image, which replaces one replica of a topic's first partition.
func (c *cluster) plan(id wire.TopicID, goal balance.Goal, from, to wire.BrokerID) ChangeMoves {
	c.t.Helper()
	p := c.partition(id, 0)
	target := slices.Clone(p.Replicas)
	target[slices.Index(target, from)] = to
	return ChangeMoves{Index: c.img.Index(), Begin: []balance.Move{{
		TopicPartition: wire.TopicPartition{Topic: id}, Epoch: p.PartitionEpoch, Goal: goal, Target: target, From: from, To: to,
		BytesPerSecond: 1000, Reason: "of the test",
	}}}
}

// cancellation returns a plan that cancels the move of a topic's first partition.
func (c *cluster) cancellation(id wire.TopicID) ChangeMoves {
	return ChangeMoves{Index: c.img.Index(), Cancel: []balance.Cancel{{
		TopicPartition: wire.TopicPartition{Topic: id}, Epoch: c.partition(id, 0).PartitionEpoch, Reason: "it is stuck",
	}}}
}

// expectRate checks the rate of the planner's move of a topic's first partition. 0 stands for no move.
func (c *cluster) expectRate(id wire.TopicID, want int64) {
	c.t.Helper()
	if rate, ok := c.img.Local(1, nil).MoveRate(wire.TopicPartition{Topic: id}); rate != want || ok != (want > 0) {
		c.t.Errorf("rate of the move = %d, %t; want %d", rate, ok, want)
	}
}

// expectEvent checks the last event.
func (c *cluster) expectEvent(kind wire.EventKind, broker wire.BrokerID, why string) {
	c.t.Helper()
	all := c.img.Events()
	if len(all) == 0 || all[len(all)-1].Kind != kind || all[len(all)-1].Broker != broker || !strings.Contains(all[len(all)-1].Why, why) {
		c.t.Errorf("events = %+v, want %s of broker %d with %q at the end", all, kind, broker, why)
	}
}

// restoreSnapshot continues with the image from a snapshot, as a new controller may.
func (c *cluster) restoreSnapshot() {
	c.t.Helper()
	restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil {
		c.t.Fatal(err)
	}
	same := reflect.DeepEqual(restored.Moves(), c.img.Moves()) && slices.Equal(restored.EncodeSnapshot(), c.img.EncodeSnapshot())
	if !same || !Diff(c.img, restored).empty() {
		c.t.Fatalf("image from a snapshot = %+v, want %+v", restored, c.img)
	}
	c.img = restored
}

// mark changes the marks of a broker.
func (c *cluster) mark(id wire.BrokerID, change func(*BrokerMarked)) {
	c.t.Helper()
	m := c.img.broker(id).marks()
	change(m)
	c.decide(MarkBrokers{Brokers: []BrokerMarked{*m}})
}

func TestMoveStaysInTheTableUntilItsReplicaIsInSync(t *testing.T) {
	c := newCluster(t, 4)
	id := c.unpinned()
	c.decide(c.plan(id, balance.Shares, 3, 4))
	c.expectEvent(wire.EventMoveBegan, 4, "it replaces the replica on broker 3, because of the test")
	c.expectReplicas(id, []wire.BrokerID{1, 2, 4, 3}, []wire.BrokerID{4}, []wire.BrokerID{3})
	c.fence(true, 1) // other changes of the partition do not end the move
	c.restoreSnapshot()
	c.expectRate(id, 1000)
	if tp := (wire.TopicPartition{Topic: id}); !c.img.CopiedByMove(tp, 4) || c.img.CopiedByMove(tp, 1) {
		t.Error("the copy of the move is not the replica on broker 4, want only that one")
	}
	c.decide(c.proposal(id, 2, 3, 4))
	c.expectEvent(wire.EventMoveEnded, 4, "broker 3")
	c.expectReplicas(id, []wire.BrokerID{1, 2, 4}, nil, nil)
	c.expectRate(id, 0)
}

func TestEventOfLeaderThatHasMovedBlamesNoSlowReplica(t *testing.T) {
	c := newCluster(t, 4)
	id := c.unpinned()
	c.do(c.plan(id, balance.Shares, 1, 4))
	c.decide(c.proposal(id, 1, 2, 3, 4))
	if all := c.img.Events(); len(all) != 3 || all[1].Kind != wire.EventLeaders || !strings.Contains(all[1].Why, "have moved") {
		t.Errorf("events = %+v, want the controller, a leader that has moved, and the end of the move", all)
	}
}

func TestRunningMoveGetsHigherRateWithoutEvent(t *testing.T) {
	c := newCluster(t, 4)
	id := c.unpinned()
	faster := func() ChangeMoves {
		return ChangeMoves{Index: c.img.Index(), Faster: []balance.Faster{
			{TopicPartition: wire.TopicPartition{Topic: id}, Epoch: c.partition(id, 0).PartitionEpoch, BytesPerSecond: 4000},
		}}
	}
	c.decide(faster())
	c.expectRate(id, 0)
	c.decide(c.plan(id, balance.Shares, 3, 4))
	events := len(c.img.Events())
	c.decide(faster())
	c.expectRate(id, 4000)
	if all := c.img.Events(); len(all) != events {
		t.Errorf("events = %+v, want no new one", all)
	}
}

func TestControllerRefusesPlanThatIsOutOfDate(t *testing.T) {
	for name, meanwhile := range map[string]func(c *cluster, id wire.TopicID){
		"partition has changed": func(c *cluster, id wire.TopicID) { c.mustJoin(id, 1, 2) },
		"topic was deleted":     func(c *cluster, id wire.TopicID) { c.do(DeleteTopics{Topics: []wire.TopicRef{{ID: id}}}) },
		"target is fenced":      func(c *cluster, _ wire.TopicID) { c.fence(true, 4) },
		"target is draining":    func(c *cluster, _ wire.TopicID) { c.do(RemoveBroker{Broker: 4}) },
		"target is cordoned": func(c *cluster, _ wire.TopicID) {
			c.mark(4, func(m *BrokerMarked) { m.Directories[0].Cordoned = true })
		},
		"mode is repair": func(c *cluster, _ wire.TopicID) { c.mustSet(allBrokers, settings.KeyBalanceMode, "repair") },
		"version is old": func(c *cluster, _ wire.TopicID) { c.beforePlanner() },
		"topic is pinned": func(c *cluster, _ wire.TopicID) {
			c.do(CreatePartitions{Topics: []wire.MorePartitions{{Topic: "t", Count: 2, Assignment: [][]wire.BrokerID{{1, 2, 3}}}}})
		},
		"client has moved another topic": func(c *cluster, _ wire.TopicID) {
			c.createOn("other", []wire.BrokerID{1})
			c.do(AlterReassignments{Partitions: []wire.Reassignment{{Topic: "other", Replicas: []wire.BrokerID{4}}}})
		},
		"another plan has begun": func(c *cluster, _ wire.TopicID) {
			other := c.createOn("other", []wire.BrokerID{1})
			c.do(ReleaseTopics{All: true})
			c.do(c.plan(other, balance.Shares, 1, 4))
			c.restoreSnapshot()
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 4)
			id := c.unpinned()
			plan := c.plan(id, balance.Shares, 3, 4)
			if d := plan.Decide(c.img, c.env); d.Reply != 1 {
				t.Fatalf("moves that the fresh plan begins = %v, want 1", d.Reply)
			}
			meanwhile(c, id)
			if d := plan.Decide(c.img, c.env); d.Reply != 0 || len(d.Records) > 0 {
				t.Errorf("decision on the old plan = %+v, want no move", d)
			}
		})
	}
}

func TestMoveOnlyReplacesOneReplica(t *testing.T) {
	for name, spoil := range map[string]func(*balance.Move){
		"drops a replica":      func(m *balance.Move) { m.Target = []wire.BrokerID{1, 4} },
		"replaces two":         func(m *balance.Move) { m.Target = []wire.BrokerID{1, 5, 4} },
		"has a broker twice":   func(m *balance.Move) { m.Target, m.To = []wire.BrokerID{1, 2, 2}, 2 },
		"has no such broker":   func(m *balance.Move) { m.Target, m.To = []wire.BrokerID{1, 2, 9}, 9 },
		"has no such source":   func(m *balance.Move) { m.From = 5 },
		"has no such dir":      func(m *balance.Move) { m.Directory = 2 },
		"empties a whole log":  func(m *balance.Move) { m.Target, m.To = []wire.BrokerID{1, 2, 3}, 3 },
		"reorders and changes": func(m *balance.Move) { m.Goal = balance.Leaders },
		"repairs a live one":   func(m *balance.Move) { m.Goal = balance.Repair },
		"drains a kept broker": func(m *balance.Move) { m.Goal = balance.Drain },
	} {
		c := newCluster(t, 5)
		plan := c.plan(c.unpinned(), balance.Shares, 3, 4)
		spoil(&plan.Begin[0])
		if n := c.do(plan); n != 0 {
			t.Errorf("moves of a plan that %s = %v, want 0", name, n)
		}
	}
}

func TestPinnedTopicIsRepairedUnlessModeIsOffAndAlwaysDrained(t *testing.T) {
	c := newCluster(t, 4)
	id := c.createOn("t", []wire.BrokerID{1, 2, 3})
	c.fence(true, 3)
	c.mark(3, func(m *BrokerMarked) { m.Gone = true })
	c.expectEvent(wire.EventBrokerGone, 3, "balance.gone.ms")
	c.do(RemoveBroker{Broker: 2})
	for mode, repairs := range map[string]int{"off": 0, "repair": 1, "full": 1} {
		c.mustSet(allBrokers, settings.KeyBalanceMode, mode)
		if d := c.plan(id, balance.Repair, 3, 4).Decide(c.img, c.env); d.Reply != repairs {
			t.Errorf("repairs in mode %s = %v, want %d", mode, d.Reply, repairs)
		}
		if d := c.plan(id, balance.Drain, 2, 4).Decide(c.img, c.env); d.Reply != 1 {
			t.Errorf("moves of a drain in mode %s = %v, want 1", mode, d.Reply)
		}
	}
}

func TestPlannerCancelsOnlyItsOwnMoves(t *testing.T) {
	c := newCluster(t, 4)
	id := c.unpinned()
	c.do(c.plan(id, balance.Shares, 3, 4))
	c.decide(c.cancellation(id))
	c.expectEvent(wire.EventMoveCanceled, 4, "it is stuck")
	c.expectReplicas(id, []wire.BrokerID{1, 2, 3}, nil, nil)
	c.expectRate(id, 0)

	c.do(c.plan(id, balance.Shares, 3, 4))
	c.decide(AlterReassignments{Partitions: []wire.Reassignment{{Topic: "t", Replicas: []wire.BrokerID{1, 2, 4}}}}) // the same target
	c.expectEvent(wire.EventMoveCanceled, 4, "a client")
	c.expectRate(id, 0)
	c.do(c.cancellation(id))
	c.expectReplicas(id, []wire.BrokerID{1, 2, 4, 3}, []wire.BrokerID{4}, []wire.BrokerID{3})
}

// The move waits only for a heartbeat of the leader. If the leader is dead, the new replica is the last one with all records.
func TestMoveIsNotCanceledOnceItsReplicaIsInSync(t *testing.T) {
	c := newCluster(t, 4)
	id := c.unpinned()
	c.mustSet(topicT, "min.insync.replicas", "1")
	c.do(c.plan(id, balance.Shares, 3, 4))
	c.mustJoin(id, 1)
	c.silence(1)
	c.mustJoin(id, 1, 4)
	c.do(c.cancellation(id))
	c.expectReplicas(id, ids{1, 2, 4, 3}, ids{4}, ids{3})
	c.fence(true, 1)
	c.do(CompleteReassignments{})
	if p := c.partition(id, 0); p.Leader != 4 || !slices.Equal(p.Replicas, ids{1, 2, 4}) {
		t.Errorf("partition after its leader was fenced = %+v, want leader 4 and replicas [1 2 4]", p)
	}
}

func TestDeletedTopicLeavesNoMoveAndNoPin(t *testing.T) {
	c := newCluster(t, 4)
	id := c.createOn("t", []wire.BrokerID{1, 2, 3})
	c.do(RemoveBroker{Broker: 3})
	c.do(c.plan(id, balance.Drain, 3, 4))
	c.expectRate(id, 1000)
	c.do(DeleteTopics{Topics: []wire.TopicRef{{ID: id}}})
	if b := c.img.balancing; b.moves.len()+b.pinned.len() > 0 {
		t.Errorf("moves and pins after the deletion = %+v, want none", b)
	}
}

func TestNewOrderOfPlannerIsOneEventAndNoMove(t *testing.T) {
	c := newCluster(t, 3)
	id := c.unpinned()
	plan := c.plan(id, balance.Leaders, 1, 2)
	plan.Begin[0].Target = []wire.BrokerID{2, 1, 3}
	c.decide(plan)
	c.expectReplicas(id, []wire.BrokerID{2, 1, 3}, nil, nil)
	c.expectEvent(wire.EventReordered, wire.NoBroker, "preferred leaders")
	c.expectRate(id, 0)
}

func TestReplicaOfGoneDirectoryIsRebuiltInAnotherOne(t *testing.T) {
	c := newCluster(t, 0)
	c.do(twoDisks(1))
	c.do(registration(2, 1))
	id := c.createOn("t", []wire.BrokerID{2, 1})
	c.mustSet(topicT, "min.insync.replicas", "2") // so the lost replica stays in the ELR
	lost, _ := c.img.Directory(id, 0, 1)
	c.do(FailDirectories{Broker: 1, Incarnation: 1, Directories: []DirectoryID{lost}})
	if n := c.do(c.plan(id, balance.Repair, 1, 1)); n != 0 {
		t.Fatalf("repairs before the directory is gone = %v, want 0", n)
	}
	c.mark(1, func(m *BrokerMarked) { m.Directories[0].Gone, m.Directories[1].Gone = true, true })
	c.expectEvent(wire.EventDiskGone, 1, "balance.gone.ms")
	c.silence(2)
	if n := c.do(c.plan(id, balance.Repair, 1, 1)); n != 0 {
		t.Fatalf("repairs while the only other replica may be dead = %v, want 0", n)
	}
	c.silence()
	before := c.partition(id, 0)
	c.decide(c.plan(id, balance.Repair, 1, 1))
	after := c.partition(id, 0)
	if dir, _ := c.img.Directory(id, 0, 1); dir == lost || len(before.ELR) != 1 || len(after.ELR)+len(after.Adding)+len(after.Offline) > 0 || after.LeaderEpoch <= before.LeaderEpoch {
		t.Fatalf("partition = %+v with its replica in %s, after %+v; want another directory, a new leader epoch, and no ELR", after, dir, before)
	}
	c.restoreSnapshot()
	c.expectRate(id, 1000)
	c.decide(c.proposal(id, 1, 2))
	c.expectEvent(wire.EventMoveEnded, 1, "another disk")
	c.expectRate(id, 0)
}

// A disk that fails often makes a single log fail first.
func TestRebuiltReplicaIsUsableAlthoughItsOldLogHadFailed(t *testing.T) {
	c := newCluster(t, 0)
	c.do(twoDisks(1))
	c.do(registration(2, 1))
	id := c.createOn("t", []wire.BrokerID{2, 1})
	lost, _ := c.img.Directory(id, 0, 1)
	c.do(FailReplicas{Broker: 1, Incarnation: 1, Replicas: []wire.TopicPartition{{Topic: id}}})
	c.do(FailDirectories{Broker: 1, Incarnation: 1, Directories: []DirectoryID{lost}})
	c.mark(1, func(m *BrokerMarked) { m.Directories[0].Gone, m.Directories[1].Gone = true, true })
	c.do(c.plan(id, balance.Repair, 1, 1))
	c.mustJoin(id, 1, 2)
}

func TestRunningMoveFollowsChangedRates(t *testing.T) {
	c := newCluster(t, 4)
	a, b := c.createOn("a", []wire.BrokerID{1, 2, 3}), c.createOn("b", []wire.BrokerID{1, 2, 3})
	c.do(RemoveBroker{Broker: 3})
	c.do(c.plan(a, balance.Drain, 3, 4))
	c.do(c.plan(b, balance.Drain, 3, 4))
	c.mustSet(allBrokers, settings.KeyBalanceRate, "1000")
	c.expectRate(a, 1)
	c.mustSet(allBrokers, settings.KeyBalanceRate, "100000000")
	c.expectRate(a, 2000)
	c.do(RemoveBroker{Broker: 3, Rate: 600})
	c.do(RemoveBroker{Broker: 3}) // a released command line repeats the request without a rate
	c.do(registration(3, 2))
	c.restoreSnapshot()
	c.expectRate(a, 300)
	c.expectRate(b, 300)
	c.do(RemoveBroker{Broker: 3, Cancel: true})
	if r, _ := c.img.Registration(3); r.DrainRate != 0 {
		t.Errorf("rate of the drain after its cancellation = %d, want 0", r.DrainRate)
	}
}

func TestManyMovesDisplaceNoOtherEvent(t *testing.T) {
	c := newCluster(t, 5)
	id := c.unpinned()
	c.change(5, true, false, "its process has ended")
	for range maxMoveEvents {
		c.decide(c.plan(id, balance.Shares, 3, 4))
		c.decide(c.cancellation(id))
	}
	if all := c.img.Events(); len(all) != 2+maxMoveEvents || all[1].Kind != wire.EventBrokerLost {
		t.Errorf("events = %d, the second of kind %s; want the controller, the lost broker, and %d moves", len(all), all[1].Kind, maxMoveEvents)
	}
}

func TestNewPartitionsHaveReplicationFactorOfTopicDuringMove(t *testing.T) {
	c := newCluster(t, 4)
	id := c.unpinned()
	c.do(c.plan(id, balance.Shares, 3, 4))
	c.do(CreatePartitions{Topics: []wire.MorePartitions{{Topic: "t", Count: 2}}})
	if p := c.partition(id, 1); len(p.Replicas) != 3 {
		t.Errorf("replicas of the new partition = %v, want three", p.Replicas)
	}
}

func TestClientPinsTopicUntilItIsReleased(t *testing.T) {
	c := newCluster(t, 4)
	expect := func(when string, paused bool, want ...string) {
		t.Helper()
		c.restoreSnapshot()
		in := new(Balancer).Input(c.img)
		var pinned []string
		for _, topic := range in.Topics {
			if topic.Pinned {
				pinned = append(pinned, topic.Name)
			}
		}
		if !slices.Equal(pinned, want) || in.ClientMovedAt.Equal(c.env.Now) != paused {
			t.Errorf("%s: pinned topics = %q, client moved at %v; want %q, pause = %t", when, pinned, in.ClientMovedAt, want, paused)
		}
	}
	id := c.mustCreate("t", 1, 3)
	c.createOn("assigned", []wire.BrokerID{1})
	expect("after the creation", false, "assigned")

	p := c.partition(id, 0)
	c.do(c.plan(id, balance.Shares, p.Replicas[0], 1+2+3+4-p.Replicas[0]-p.Replicas[1]-p.Replicas[2]))
	c.do(AlterReassignments{Partitions: []wire.Reassignment{{Topic: "t"}}})
	expect("after a cancellation", true, "assigned")

	c.env.Now = c.env.Now.Add(time.Minute)
	c.mustReassign(c.partition(id, 0).Replicas...)
	expect("after a reassignment to the same brokers", true, "t", "assigned")

	if reply := c.do(ReleaseTopics{Topics: []string{"t", "missing"}}).(ReleasedTopics); wire.Code(reply.Err) != wire.UnknownTopicOrPartition {
		t.Errorf("release of a missing topic = %+v, want UNKNOWN_TOPIC_OR_PARTITION", reply)
	}
	if reply := c.do(ReleaseTopics{Topics: []string{"t", "t"}}).(ReleasedTopics); !slices.Equal(reply.Topics, []string{"t"}) {
		t.Errorf("released topics = %+v, want t", reply)
	}
	expect("after the release", false, "assigned")
}

// A broker of a released version stops at a record that it does not know.
func TestNothingOfThePlannerIsWrittenBeforeUpgradeIsFinished(t *testing.T) {
	c := newCluster(t, 4).beforePlanner()
	first := len(c.log)
	id := c.createOn("t", []wire.BrokerID{1, 2, 3})
	c.do(CreatePartitions{Topics: []wire.MorePartitions{{Topic: "t", Count: 2, Assignment: [][]wire.BrokerID{{1, 2, 3}}}}})
	c.mustReassign(2, 1, 3)
	c.do(ReleaseTopics{All: true})
	c.fence(true, 3)
	c.mark(3, func(m *BrokerMarked) { m.Gone = true })
	if err := c.alter(allBrokers, false, set(settings.KeyBalanceMode, "full")); wire.Code(err) != wire.UnsupportedVersion {
		t.Errorf("change of %s = %v, want UNSUPPORTED_VERSION", settings.KeyBalanceMode, err)
	}
	if reply := c.do(RemoveBroker{Broker: 3, Rate: 1}).(RemovedBroker); wire.Code(reply.Err) != wire.UnsupportedVersion {
		t.Errorf("removal with a rate = %+v, want UNSUPPORTED_VERSION", reply)
	}
	if reply := c.do(RemoveBroker{Broker: 3}); reply != (RemovedBroker{Left: 2, Moving: 2}) {
		t.Errorf("progress of the removal = %+v, want two moves by the command itself", reply)
	}
	c.expectRate(id, 0)
	var b Balancer
	b.Round(c.img, c.env.Now)
	if round := b.Round(c.img, c.env.Now.Add(24*time.Hour)); len(round.Commands)+len(round.Orders) > 0 || !round.Status().NeedsUpgrade {
		t.Errorf("round = %+v, want no command, and a status that asks for the upgrade", round)
	}
	for _, entry := range c.log[first:] {
		records, _ := DecodeRecords(entry)
		for _, rec := range records {
			if rec.kind() >= KindMovesChanged && rec.kind() <= KindDrainThrottled {
				t.Errorf("the log has the record %T, want only those of released versions", rec)
			}
		}
	}
	c.do(FinishUpgrade{})
	if c.img.hasBalancing() || !c.img.Balances() || c.img.balanceMode() != balance.ModeOff {
		t.Errorf("mode after the upgrade = %v with %+v, want off and no state", c.img.balanceMode(), c.img.balancing)
	}
}

func TestNewClusterBalancesUnlessItsFirstBrokerSaysOtherwise(t *testing.T) {
	c := newCluster(t, 1)
	if err := c.alter(allBrokers, true, set("log.retention.ms", "5")); err != nil || c.img.balanceMode() != balance.ModeFull {
		t.Errorf("mode of a new cluster after a tool has replaced all settings = %v, %v; want full", c.img.balanceMode(), err)
	}
	c = &cluster{t: t, img: NewImage(), env: Env{Static: map[string]string{settings.KeyBalanceMode: "repair", settings.KeyBalanceSettle: "2000"}}}
	c.do(FoundCluster{ClusterID: "x"})
	if got := c.img.balanceSettings(); got != (balance.Settings{Mode: balance.ModeRepair, Settle: 2 * time.Second, BytesPerSecond: 50_000_000}) {
		t.Errorf("settings = %+v, want those of the first broker", got)
	}
}

func TestNewReplicasAvoidFullAndCordonedDirectories(t *testing.T) {
	c := newCluster(t, 0)
	c.do(twoDisks(1, "full", "roomy", "cordoned"))
	for id := range wire.BrokerID(3) {
		c.do(registration(id+2, 1))
	}
	c.mark(1, func(m *BrokerMarked) { m.Directories[0].Full, m.Directories[2].Cordoned = true, true })
	c.mark(3, func(m *BrokerMarked) { m.Directories[0].Full = true })
	c.mark(4, func(m *BrokerMarked) { m.Directories[0].Cordoned = true })
	c.restoreSnapshot()
	id := c.mustCreate("t", 12, 2)
	for n := range int32(12) {
		dir, _ := c.img.Directory(id, n, 1)
		if p := c.partition(id, n); dir != "roomy" || !slices.Contains(p.Replicas, 2) {
			t.Errorf("partition %d is on %v, in %s of broker 1; want brokers 1 and 2, and the directory with room", n, p.Replicas, dir)
		}
	}
	c.mustCreate("needs-the-full-broker", 1, 3)
	if err := c.create("needs-all", 1, 4).Err; wire.Code(err) != wire.InvalidReplicationFactor || !strings.Contains(err.Error(), "cordoned") {
		t.Errorf("creation of a topic that needs the cordoned broker = %v, want INVALID_REPLICATION_FACTOR that names the cordon", err)
	}
	if err := c.reassign(1, 4); wire.Code(err) != wire.InvalidReplicaAssignment {
		t.Errorf("reassignment to the cordoned broker = %v, want INVALID_REPLICA_ASSIGNMENT", err)
	}
}

// The planner leaves the reassignments of clients alone. Such a reassignment would wait for ever for a dead broker.
func TestRemovalReplacesBrokerInReassignmentOfClient(t *testing.T) {
	c := newCluster(t, 5)
	id := c.unpinned()
	c.createOn("left-to-the-planner", []wire.BrokerID{4, 1})
	c.mustReassign(1, 2, 4)
	c.fence(true, 4)
	if reply := c.do(RemoveBroker{Broker: 4}); reply != (RemovedBroker{Left: 2, Moving: 1, Automatic: true}) {
		t.Errorf("progress of the removal = %+v, want one of two replicas moving", reply)
	}
	if p := c.partition(id, 0); !slices.Contains(p.Removing, 4) {
		t.Errorf("partition = %+v, want broker 4 replaced", p)
	}
}
