package metadata

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
)

const goneTime = 30 * time.Minute // default of balance.gone.ms

// wait lets time pass, and then writes the marks that a Balancer finds.
func (c *cluster) wait(b *Balancer, d time.Duration) {
	c.t.Helper()
	b.Observe(c.img, c.env.Now)
	c.env.Now = c.env.Now.Add(d)
	c.do(b.Marks(c.img, c.env.Now))
}

func (c *cluster) expectGone(when string, want ...wire.BrokerID) {
	c.t.Helper()
	var gone []wire.BrokerID
	for _, b := range c.img.brokers {
		if b.Gone {
			gone = append(gone, b.ID)
		}
	}
	if !slices.Equal(gone, want) {
		c.t.Errorf("gone brokers %s = %v, want %v", when, gone, want)
	}
}

func TestBrokerIsGoneOnceOneControllerHasSeenItDownLongEnough(t *testing.T) {
	c, b := newCluster(t, 4), new(Balancer)
	c.fence(true, 4)
	c.wait(b, goneTime-time.Second)
	c.fence(false, 4)
	c.wait(b, 0)
	c.fence(true, 4)
	c.wait(b, goneTime-time.Second)
	c.expectGone("after a short return")
	b = new(Balancer)
	c.wait(b, goneTime-time.Second)
	c.expectGone("after a change of the controller")
	late := b.Marks(c.img, c.env.Now.Add(time.Second))
	c.wait(b, time.Second)
	c.expectGone("after balance.gone.ms", 4)

	c.restoreSnapshot()
	c.wait(new(Balancer), 0)
	c.expectGone("for the next controller", 4)
	c.fence(false, 4)
	c.do(late)
	c.expectGone("after the return, and a late command")
}

func TestBrokerThatKeepsFailingAtItsStartStaysGone(t *testing.T) {
	c, b := newCluster(t, 4), new(Balancer)
	c.fence(true, 4)
	for incarnation := range wire.Incarnation(4) {
		r := registration(4, incarnation+2)
		r.Fenced = true
		c.do(r)
		c.wait(b, goneTime/3)
	}
	c.expectGone("after three starts without success", 4)
}

func TestTimeOfOutageDoesNotCountTowardsGone(t *testing.T) {
	c, b := newCluster(t, 6), new(Balancer)
	c.fence(true, 4, 5, 6)
	c.wait(b, 2*goneTime)
	c.expectGone("during the outage")
	c.fence(false, 4)
	c.wait(b, goneTime-time.Second)
	c.expectGone("soon after the outage")
	if left := b.goneIn(c.img.broker(5), goneTime, b.down[location{broker: 5}].Add(time.Second)); left != goneTime-time.Second {
		t.Errorf("time until broker 5 is gone = %s, want %s", left, goneTime-time.Second)
	}
	c.wait(b, time.Second)
	c.expectGone("long after the outage", 5, 6)
	c.fence(true, 4)
	c.wait(b, goneTime)
	c.expectGone("if the others that are down have no replicas any more", 4, 5, 6)
}

func TestDirectoryIsGoneUntilItWorksAgain(t *testing.T) {
	c, b := newCluster(t, 0), new(Balancer)
	expect := func(when string, want bool) {
		t.Helper()
		if dirs := c.img.broker(1).Directories; dirs[0].Gone || dirs[1].Gone != want {
			t.Errorf("directories %s = %+v, want the second one gone = %t", when, dirs, want)
		}
	}
	c.do(twoDisks(1))
	c.do(FailDirectories{Broker: 1, Incarnation: 1, Directories: []DirectoryID{"disk-b"}})
	c.wait(b, goneTime-time.Second)
	expect("before balance.gone.ms", false)
	c.do(twoDisks(2, "disk-a"))
	c.wait(b, time.Second)
	expect("after a restart without the disk", true)
	c.do(twoDisks(3))
	expect("after a restart with the disk", false)
}

func TestReportsAreDueWhenMissingOldOrFromBeforeChangeOfConfiguration(t *testing.T) {
	c, b := newCluster(t, 3).beforePlanner(), new(Balancer)
	released := registration(4, 1)
	released.MetadataVersion = versionBalance - 1
	c.do(released)
	c.fence(true, 3)
	expect := func(when string, want ...wire.BrokerID) {
		t.Helper()
		due := b.ReportsDue(c.img, c.env.Now, time.Minute)
		if !slices.Equal(due, want) {
			t.Errorf("reports that are due %s = %v, want %v", when, due, want)
		}
		for _, id := range due {
			b.Report(id, c.img.broker(id).Incarnation, &wire.SizeReport{Index: c.img.Index()}, c.env.Now)
		}
	}
	expect("at first", 1, 2)
	expect("after the answers")
	c.do(registration(2, 2))
	expect("after a restart", 2)
	c.mustSet(brokerOne, "log.retention.ms", "5")
	expect("after a change of the configuration", 1, 2)
	c.env.Now = c.env.Now.Add(time.Minute)
	expect("after a minute", 1, 2)
	b.reports[1].Dirs = []wire.DirSizes{{Size: 100, Free: 20}}
	b.reports[2].ordered = true
	expect("after an order", 2)
	c.env.Now = c.env.Now.Add(maxRoundInterval)
	expect("in the next round, with a disk that is nearly full", 1)
}

func TestInputAndStatusHaveSizesFromReports(t *testing.T) {
	c, b := newCluster(t, 0), new(Balancer)
	c.do(twoDisks(1, "a", "b", "c"))
	for id := range wire.BrokerID(3) {
		c.do(registration(id+2, 1))
	}
	id := c.unpinned()
	c.do(MoveReplica{Topic: id, Broker: 1, Incarnation: 1, Directory: "a"})
	c.do(c.plan(id, balance.Shares, 3, 4))
	tp, now := wire.TopicPartition{Topic: id}, c.env.Now
	b.Report(1, 1, &wire.SizeReport{Dirs: []wire.DirSizes{
		{ID: "a", Disk: 0, Size: 1000, Free: 100, Logs: []wire.LogSize{{TopicPartition: tp, Bytes: 500}}},
		{ID: "b", Disk: 0, Size: 1000, Free: 100, Cordoned: true, Logs: []wire.LogSize{ // the image does not have these logs
			{TopicPartition: wire.TopicPartition{Topic: id, Partition: -1}, Bytes: 10}, {TopicPartition: wire.TopicPartition{Topic: wire.TopicID{9}}, Bytes: 20},
		}},
		{ID: "c", Path: "/c", Disk: 2, Size: 2000, Free: 1900},
		{ID: "unknown", Disk: 3, Size: 1},
	}, Moves: []wire.LogMove{{TopicPartition: tp, To: "c", Copied: 100}, {TopicPartition: tp, To: "unknown"}}}, now)
	own := string(registration(4, 1).Directories[0])
	b.Report(4, 1, &wire.SizeReport{Dirs: []wire.DirSizes{{ID: own, Logs: []wire.LogSize{{TopicPartition: tp, Bytes: 200}}}}}, now)
	b.Report(2, 7, &wire.SizeReport{}, now) // of another incarnation

	round := b.Round(c.img, now)
	in := round.Cluster
	want := balance.Broker{
		ID: 1, Incarnation: 1, Usable: true, ReportedAt: now,
		Directories: []balance.Directory{{Disk: 0}, {Disk: 0, Cordoned: true}, {Disk: 1}},
		Disks:       []balance.Disk{{SizeBytes: 1000, FreeBytes: 100, LogBytes: 530}, {SizeBytes: 2000, FreeBytes: 1900, LogBytes: 100}},
	}
	if !reflect.DeepEqual(in.Brokers[0], want) || !in.Brokers[1].ReportedAt.IsZero() {
		t.Errorf("brokers = %+v, want %+v, and then one without a report", in.Brokers, want)
	}
	status := round.Status()
	running := []wire.BalanceMove{
		{Topic: "t", Goal: wire.GoalShares, Why: "of the test", From: []wire.BrokerID{3}, To: []wire.BrokerID{4}, Bytes: 500, Left: 300, Rate: 1000},
		{Topic: "t", Goal: wire.GoalClient, From: []wire.BrokerID{1}, To: []wire.BrokerID{1}, ToDir: "/c", Bytes: 500, Left: 400},
	}
	if !reflect.DeepEqual(status.Running, running) || status.Even || status.Mode != "full" || status.Brokers[0].Capacity != 3000 {
		t.Errorf("status = %+v, want the running moves %+v, and 3000 bytes of disks on broker 1", status, running)
	}
	c.do(round.Commands[0])
	if got, want := c.img.broker(1).marks().Directories, []DirectoryMarks{{Full: true}, {Full: true, Cordoned: true}, {}}; !slices.Equal(got, want) {
		t.Errorf("marks of the directories = %+v, want %+v", got, want)
	}
}

func TestClusterIsNotEvenWhileNewBrokerIsStarting(t *testing.T) {
	c, b := newCluster(t, 3), new(Balancer)
	for id := range wire.BrokerID(3) {
		b.Report(id+1, 1, new(wire.SizeReport), c.env.Now)
	}
	if status := b.Round(c.img, c.env.Now).Status(); !status.Even {
		t.Fatalf("status of an empty cluster = %+v, want it even", status)
	}
	starting := registration(4, 1)
	starting.Fenced = true
	c.do(starting)
	if status := b.Round(c.img, c.env.Now).Status(); status.Even {
		t.Errorf("status with a broker that has not reported = %+v, want it uneven", status)
	}
}

func TestPauseDoesNotLastLongerIfClockOfEarlierControllerWasAhead(t *testing.T) {
	c, b := newCluster(t, 3), new(Balancer)
	c.unpinned()
	c.mustReassign(2, 1, 3)
	now := c.env.Now.Add(-24 * time.Hour)
	b.Observe(c.img, now)
	if at := b.Round(c.img, now.Add(time.Minute)).Cluster.ClientMovedAt; !at.Equal(now) {
		t.Errorf("time of the client's move = %v, want %v, when this controller first saw it", at, now)
	}
}

func TestControllerRemovesDrainedBrokerUnlessClientDoesOrCancels(t *testing.T) {
	c, b := newCluster(t, 3), new(Balancer)
	c.do(RemoveBroker{Broker: 2})
	c.do(RemoveBroker{Broker: 3})
	b.Observe(c.img, c.env.Now)
	if early := b.Round(c.img, c.env.Now.Add(removalGrace-time.Second)).Commands; len(early) > 0 {
		t.Errorf("commands while a client may still complete the removals = %+v, want none", early)
	}
	round := b.Round(c.img, c.env.Now.Add(removalGrace))
	if s := round.Status(); s.Even || !slices.ContainsFunc(s.Blockers, func(b wire.BalanceBlocker) bool { return strings.HasPrefix(b.Why, "broker 2 has no") }) {
		t.Errorf("status = %+v, want a cluster that waits for the removal of broker 2", s)
	}
	c.do(RemoveBroker{Broker: 3, Cancel: true})
	for _, command := range round.Commands {
		c.do(command)
	}
	if kept := c.img.broker(3); c.img.broker(2) != nil || kept == nil || kept.Draining {
		t.Errorf("brokers = %+v, want broker 2 removed, and broker 3 kept", c.img.Brokers())
	}
}

func TestControllerDrainsReplicaThatClientIsAdding(t *testing.T) {
	c, b := newCluster(t, 5), new(Balancer)
	id := c.unpinned()
	c.mustReassign(1, 2, 4)
	c.do(applied{c.img.broker(4).draining(true)}) // as if the request had had too many other partitions to move
	for _, command := range b.Round(c.img, c.env.Now).Commands {
		c.do(command)
	}
	if p := c.partition(id, 0); slices.Contains(p.Replicas, 4) && !slices.Contains(p.Removing, 4) {
		t.Errorf("partition = %+v, want broker 4 to leave it", p)
	}
}

// applied is a command that writes its records.
type applied []Record

func (a applied) Decide(*Image, Env) Decision { return Decision{Records: a} }

func TestPreviewFailsLikeTheRemoval(t *testing.T) {
	c, b := newCluster(t, 4), new(Balancer)
	c.unpinned()
	for want, without := range map[wire.ErrorCode][]wire.BrokerID{
		wire.None: {3, 3}, wire.BrokerIDNotRegistered: {9}, wire.InvalidReplicationFactor: {2, 3},
	} {
		status, err := b.Preview(c.img, without, c.env.Now)
		if wire.Code(err) != want || err == nil && !status.Brokers[2].Draining {
			t.Errorf("dry run without the brokers %v = %+v, %v; want %v", without, status, err, want)
		}
	}
}
