package metadata

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// blank returns the registration of a broker with empty disks. This broker has the address of the broker with the given id.
func blank(at wire.BrokerID, dirs ...DirectoryID) RegisterBroker {
	r := registration(at, 77)
	r.ID, r.Directories, r.RaftID, r.Fenced = wire.NoBroker, dirs, 7777, true
	return r
}

func TestBlankBrokerReplacesFencedBrokerAtSameAddress(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	if reply := c.do(blank(2, "new")).(RegisteredBroker); wire.Code(reply.Err) != wire.DuplicateBrokerRegistration {
		t.Errorf("registration of a blank broker at the address of broker 2, which is not fenced, returned %+v, want DUPLICATE_BROKER_REGISTRATION", reply)
	}
	c.fence(true, 2)
	c.mustJoin(id, 1, 3)
	if reply := c.do(blank(2, "new")).(RegisteredBroker); reply.Err != nil || reply.ID != 2 {
		t.Fatalf("registration of a blank broker at the address of fenced broker 2 = %+v, want id 2", reply)
	}
	if b, _ := c.img.Registration(2); b.RaftID != 7777 || !b.Fenced || b.Incarnation != 77 {
		t.Errorf("registration of broker 2 = %+v, want that of the blank broker", b)
	}
	if dir, _ := c.img.Directory(id, 0, 2); dir != "new" {
		t.Errorf("directory of the replica on broker 2 = %q, want \"new\"", dir)
	}
	c.fence(false, 2)
	if !c.img.ReplicaUsable(id, 0, 2) {
		t.Error("the empty replica is not usable, want it usable, so that it can catch up")
	}
	c.mustJoin(id, 1, 2, 3)
	newer := blank(9, "newer")
	newer.RaftID++
	if reply := c.do(newer).(RegisteredBroker); reply.Err != nil || reply.ID != 4 {
		t.Errorf("registration of a blank broker at a new address = %+v, want id 4", reply)
	}
}

func TestBlankBrokerReplacesAFencedBrokerWhoseIDItRequests(t *testing.T) {
	c := newCluster(t, 2)
	moved := blank(9, "new") // at another address
	moved.ID = 2
	if reply := c.do(moved).(RegisteredBroker); wire.Code(reply.Err) != wire.DuplicateBrokerRegistration {
		t.Errorf("registration for the id of a broker that is not fenced returned %+v, want DUPLICATE_BROKER_REGISTRATION", reply)
	}
	c.fence(true, 2)
	if reply := c.do(moved).(RegisteredBroker); reply.Err != nil || reply.ID != 2 {
		t.Errorf("registration for the id of a fenced broker = %+v, want id 2", reply)
	}
}

func TestRegistrationWithDirectoriesOfTwoBrokersIsRefused(t *testing.T) {
	c := newCluster(t, 2)
	c.fence(true, 1, 2)
	both := registration(1, 5)
	both.ID = wire.NoBroker
	both.Directories = append(both.Directories, registration(2, 1).Directories...)
	if reply := c.do(both).(RegisteredBroker); wire.Code(reply.Err) != wire.InvalidRegistration {
		t.Errorf("registration with directories of brokers 1 and 2 = %+v, want INVALID_REGISTRATION", reply)
	}
}

// Broker 2 has the only complete replica. A broker with an empty disk replaces broker 2, but the old disk still has the records.
func TestOldDiskOfAReplacedBrokerBringsItsRecordsBack(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.mustJoin(id, 1, 2)
	c.fence(true, 1)
	c.fence(false, 1)
	c.fence(true, 2)
	if reply := c.do(blank(2, "new")).(RegisteredBroker); reply.Err != nil {
		t.Fatal(reply.Err)
	}
	c.fence(false, 2)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker || p.ISR != nil || p.ELR != nil || !slices.Equal(p.LastKnownELR, ids{2}) {
		t.Errorf("partition whose last complete replica was replaced = %+v, want no leader, and replica 2 in the last known ELR", p)
	}
	back := registration(2, 78)
	if reply := c.do(back).(RegisteredBroker); wire.Code(reply.Err) != wire.DuplicateBrokerRegistration {
		t.Errorf("registration of the old disk while the new one is in use = %+v, want DUPLICATE_BROKER_REGISTRATION", reply)
	}
	c.fence(true, 2)
	if reply := c.do(back).(RegisteredBroker); reply.Err != nil || reply.ID != 2 {
		t.Fatalf("registration of the old disk after the broker was fenced = %+v, want id 2", reply)
	}
	if p := c.partition(id, 0); p.Leader != 2 || !c.img.Unclean(id, 0) {
		t.Errorf("partition after the old disk came back = %+v, unclean %t; want leader 2, elected uncleanly", p, c.img.Unclean(id, 0))
	}
}

func TestBrokerWhoseDirectoriesAllFailedCanRegisterAgainImmediately(t *testing.T) {
	c := newCluster(t, 1)
	c.do(FailDirectories{Broker: 1, Incarnation: 1, Directories: registration(1, 1).Directories})
	if reply := c.do(registration(1, 2)).(RegisteredBroker); reply.Err != nil {
		t.Errorf("registration after all directories failed = %v, want no error", reply.Err)
	}
}

// A request can arrive twice. The second one must not erase what the broker has reported since its registration.
func TestRepeatedRegistrationKeepsFailedAndSlowDirectories(t *testing.T) {
	for _, report := range []Command{
		FailDirectories{Broker: 1, Incarnation: 1, Directories: []DirectoryID{"disk-a"}},
		ReportSlowDisks{Broker: 1, Incarnation: 1, Directories: []DirectoryID{"disk-a"}},
	} {
		c := newCluster(t, 0)
		c.do(twoDisks(1))
		if err := c.do(report); err != nil {
			t.Fatal(err)
		}
		before, _ := c.img.Registration(1)
		if reply := c.do(twoDisks(1)).(RegisteredBroker); reply.Err != nil || reply.ID != 1 {
			t.Errorf("reply to a repeated registration after %+v = %+v, want broker 1", report, reply)
		}
		if after, _ := c.img.Registration(1); !after.equal(&before) {
			t.Errorf("registration after %+v and a repeated RegisterBroker = %+v, want %+v", report, after, before)
		}
	}
}

// The disk of a broker had confirmed the fsync of some records, and lost these records later.
func TestReplicaThatLostDurableRecordsIsNeitherInSyncNorEligible(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned("min.insync.replicas", "3")
	other := c.mustCreate("other", 1, 3, "min.insync.replicas", "3")
	again := registration(2, 2)
	again.LostDurable = []wire.TopicPartition{{Topic: id}, {Topic: wire.TopicID{9}}}
	c.do(again)
	if p := c.partition(id, 0); !slices.Equal(p.ISR, ids{1, 3}) || p.ELR != nil {
		t.Errorf("partition whose replica 2 lost durable records = %+v, want ISR [1 3] and an empty ELR", p)
	}
	if p := c.partition(other, 0); !slices.Equal(p.ELR, ids{2}) {
		t.Errorf("partition whose replica 2 lost no records = %+v, want ELR [2]", p)
	}
}

// A broker opens its logs after its registration. If durable records are missing, it sends LoseTails.
func TestReplicaReportedByLoseTailsIsNeitherInSyncNorEligible(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned("min.insync.replicas", "3")
	c.do(registration(2, 2))
	if p := c.partition(id, 0); !slices.Equal(p.ELR, ids{2}) {
		t.Fatalf("partition after broker 2 restarted = %+v, want ELR [2]", p)
	}
	lost := LoseTails{Broker: 2, Incarnation: 2, Replicas: []wire.TopicPartition{{Topic: id}, {Topic: wire.TopicID{9}}, {Topic: id}}}
	stale := lost
	stale.Incarnation = 1
	if err, ok := c.do(stale).(error); !ok || wire.Code(err) != wire.StaleBrokerEpoch {
		t.Errorf("LoseTails of an earlier incarnation = %v, want STALE_BROKER_EPOCH", err)
	}
	before := c.partition(id, 0).PartitionEpoch
	if reply := c.do(lost); reply != nil {
		t.Fatalf("LoseTails = %v, want no error", reply)
	}
	p := c.partition(id, 0)
	if !slices.Equal(p.ISR, ids{1, 3}) || p.ELR != nil || p.PartitionEpoch == before {
		t.Errorf("partition after LoseTails = %+v, want ISR [1 3], an empty ELR and a new partition epoch", p)
	}
	c.do(lost)
	if again := c.partition(id, 0); again.PartitionEpoch != p.PartitionEpoch {
		t.Errorf("partition epoch after a repeated LoseTails = %d, want %d", again.PartitionEpoch, p.PartitionEpoch)
	}
}

// The only replica was on a lost disk. The election moves it to the new disk, where it begins with an empty log.
func TestRequestedUncleanElectionMovesTheReplicaOfALostDisk(t *testing.T) {
	c := newCluster(t, 2)
	n := wire.NewTopic{Name: "t", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{2}}}
	id := c.do(CreateTopics{Topics: []wire.NewTopic{n}}).([]wire.CreatedTopic)[0].ID
	c.fence(true, 2)
	if reply := c.do(blank(2, "new")).(RegisteredBroker); reply.Err != nil {
		t.Fatal(reply.Err)
	}
	if err := c.elect(true); wire.Code(err) != wire.EligibleLeadersNotAvailable {
		t.Errorf("unclean election while the only broker is fenced = %v, want ELIGIBLE_LEADERS_NOT_AVAILABLE", err)
	}
	c.fence(false, 2)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker {
		t.Errorf("partition before the unclean election = %+v, want no leader", p)
	}
	if err := c.elect(true); err != nil {
		t.Fatal(err)
	}
	if p := c.partition(id, 0); p.Leader != 2 || !c.img.Unclean(id, 0) {
		t.Errorf("partition after the unclean election = %+v, unclean %t; want leader 2, elected uncleanly", p, c.img.Unclean(id, 0))
	}
	if dir, _ := c.img.Directory(id, 0, 2); dir != "new" {
		t.Errorf("directory of the replica after the unclean election = %q, want \"new\"", dir)
	}
}

func TestReplicaOfALostDiskGetsAnEmptyLogAfterUncleanElection(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.fence(true, 2, 3)
	c.fence(true, 1) // the only complete replica
	if reply := c.do(blank(1, "new")).(RegisteredBroker); reply.Err != nil {
		t.Fatal(reply.Err)
	}
	c.fence(false, 1, 2, 3)
	b, _ := c.img.Registration(1)
	empty := MoveReplica{Topic: id, Broker: 1, Incarnation: b.Incarnation, Directory: "new", Empty: true}
	unmoved := func(when string) {
		t.Helper()
		entries := len(c.log)
		if err := c.do(empty); err != nil || len(c.log) != entries || c.img.Superseded(id, 0, 1) {
			t.Fatalf("MoveReplica %s = %v, with %d log entries, superseded %t; want no effect", when, err, len(c.log)-entries, c.img.Superseded(id, 0, 1))
		}
	}
	unmoved("without a leader")
	if err := c.elect(true); err != nil {
		t.Fatal(err)
	}
	if p := c.partition(id, 0); p.Leader != 2 || !c.img.Superseded(id, 0, 1) || c.img.Superseded(id, 0, 3) {
		t.Fatalf("partition after the unclean election = %+v, want leader 2, and Image.Superseded true only for replica 1", p)
	}
	if err := c.join(id, 2, 1); wire.Code(err) != wire.IneligibleReplica {
		t.Errorf("proposal to add the replica while its directory does not work = %v, want INELIGIBLE_REPLICA", err)
	}
	if err := c.do(empty); err != nil {
		t.Fatal(err)
	}
	if dir, _ := c.img.Directory(id, 0, 1); dir != "new" || !c.img.ReplicaUsable(id, 0, 1) {
		t.Errorf("directory of the replica = %q, usable %t; want \"new\", true", dir, c.img.ReplicaUsable(id, 0, 1))
	}
	if !slices.ContainsFunc(c.delta.Topics, func(d TopicDelta) bool { return d.ID == id && slices.Contains(d.Partitions, 0) }) {
		t.Errorf("delta of the move = %+v, want it to list the partition", c.delta)
	}
	unmoved("after the replica has moved")
	c.mustJoin(id, 1, 2, 3)
}

// A replica in the ELR has all committed records, and can lead once its directory is back. With an empty log, it would lose these records.
func TestEligibleReplicaDoesNotGetAnEmptyLog(t *testing.T) {
	c := newCluster(t, 0)
	c.do(twoDisks(1))
	c.do(registration(2, 1))
	n := wire.NewTopic{Name: "t", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{1, 2}}}
	id := c.do(CreateTopics{Topics: []wire.NewTopic{n}}).([]wire.CreatedTopic)[0].ID
	c.fence(true, 2)
	c.fence(true, 1)
	c.fence(false, 2)
	if err := c.elect(true); err != nil {
		t.Fatal(err)
	}
	c.fence(false, 1)
	c.mustJoin(id, 2, 1)
	if err := c.alter(topicT, false, set("min.insync.replicas", "2")); err != nil {
		t.Fatal(err)
	}
	lost, _ := c.img.Directory(id, 0, 1)
	kept := map[DirectoryID]DirectoryID{"disk-a": "disk-b", "disk-b": "disk-a"}[lost]
	c.do(FailDirectories{Broker: 1, Incarnation: 1, Directories: []DirectoryID{lost}})
	if p := c.partition(id, 0); p.Leader != 2 || !slices.Equal(p.ELR, ids{1}) || c.img.UncleanEpoch(id, 0) == 0 {
		t.Fatalf("partition after the directory of replica 1 failed = %+v, want leader 2 and ELR [1] after an unclean election", p)
	}
	c.do(MoveReplica{Topic: id, Broker: 1, Incarnation: 1, Directory: kept, Empty: true})
	if dir, _ := c.img.Directory(id, 0, 1); dir != lost {
		t.Errorf("directory of the eligible replica = %s, want %s, which failed", dir, lost)
	}
}
