package metadata

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// trio is a cluster with one partition on brokers 1, 2 and 3, in that order.
type trio struct {
	*cluster
	id wire.TopicID
}

func newTrio(t *testing.T, minISR string, configs ...wire.ConfigValue) trio {
	c := newCluster(t, 3)
	topic := wire.NewTopic{
		Name: "t", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{1, 2, 3}},
		Configs: append(configs, wire.ConfigValue{Name: "min.insync.replicas", Value: &minISR}),
	}
	return trio{c, c.do(CreateTopics{Topics: []wire.NewTopic{topic}}).([]wire.CreatedTopic)[0].ID}
}

func (c trio) incarnation(id wire.BrokerID) wire.Incarnation {
	b, _ := c.img.Registration(id)
	return b.Incarnation
}

func (c trio) reportLog(id wire.BrokerID, end, lostBelow wire.Offset) {
	c.do(ReportReplicas{id, c.incarnation(id), []ReportedReplica{{Topic: c.id, End: end, LostBelow: lostBelow}}})
}

func (c trio) loseTail(id wire.BrokerID) {
	c.do(LoseTails{id, c.incarnation(id), []wire.TopicPartition{{Topic: c.id}}})
}

// restartWith registers the next process of a broker, whose directory lists the given earlier processes.
func (c trio) restartWith(id wire.BrokerID, earlier ...wire.Incarnation) {
	again := registration(id, c.incarnation(id)+1)
	again.Fenced, again.Starts = true, []DirectoryStarts{{again.Directories[0], append(earlier, again.Incarnation)}}
	c.do(again)
}

func (c trio) expectLeader(when string, leader wire.BrokerID, unclean bool) {
	c.t.Helper()
	p := c.partition(c.id, 0)
	if p.Leader != leader || c.img.Unclean(c.id, 0) != unclean {
		c.t.Fatalf("partition %s = %+v, unclean = %t; want leader %d, and %t", when, p, c.img.Unclean(c.id, 0), leader, unclean)
	}
}

func TestRestartedReplicaInELRWaitsForSecondLog(t *testing.T) {
	restarted := func() trio {
		c := newTrio(t, "2")
		c.env.JustStarted = func(wire.BrokerID) bool { return true }
		c.fence(true, 1, 2, 3)
		c.fence(false, 1)
		c.reportLog(1, 100, 0)
		c.do(ElectReported{})
		c.expectLeader("with one report", wire.NoBroker, false)
		return c
	}
	c := restarted()
	c.reportLog(3, 1000, 0)
	c.expectLeader("while the broker with the longer log is fenced", wire.NoBroker, false)
	c.fence(false, 3)
	c.expectLeader("with a longer log on broker 3", 3, false)

	c = restarted()
	c.reportLog(2, 100, 0)
	c.expectLeader("with two equal logs", 1, false)

	c = restarted()
	c.env.JustStarted = func(wire.BrokerID) bool { return false }
	c.do(ElectReported{Patient: true})
	c.expectLeader("after the wait", 1, false)
}

func TestLivenessEndsWaitForSecondLog(t *testing.T) {
	c := newCluster(t, 1)
	start := c.env.Now
	live := NewLiveness(start)
	beat := &wire.Heartbeat{Sender: 1, Incarnation: 1, DiskHealthy: true, Applied: c.img.Index()}
	live.Heartbeat(beat, c.img, start)
	for waited := time.Second; waited <= 2*comparisonWait; waited += time.Second {
		_, command := live.Heartbeat(beat, c.img, start.Add(waited))
		if live.JustStarted(1) != (waited < comparisonWait) || (command != nil) != (waited == comparisonWait) {
			t.Fatalf("after %v, JustStarted = %t and command = %v; want one election after %v", waited, live.JustStarted(1), command, comparisonWait)
		}
	}
}

func TestOlderCopyOfDirectoryLeavesELR(t *testing.T) {
	c := newTrio(t, "2")
	c.fence(true, 1, 2, 3)
	c.restartWith(1, 1)
	if p := c.partition(c.id, 0); !slices.Contains(p.ELR, 1) || c.img.ReplicaCondition(c.id, 0, 1) != ReplicaWhole {
		t.Fatalf("partition after a restart = %+v, want a whole replica on broker 1 in the ELR", p)
	}
	c.restartWith(1, 1) // the directory has not seen incarnation 2
	c.fence(false, 1)
	c.do(ElectReported{})
	c.expectLeader("with only the older copy", wire.NoBroker, false)
	if condition := c.img.ReplicaCondition(c.id, 0, 1); condition != ReplicaRefilling {
		t.Errorf("condition of the older copy = %d, want ReplicaRefilling", condition)
	}
	c.fence(false, 2)
	c.expectLeader("with an intact replica", 2, false)
}

func TestDirectoryOfOlderVersionIsNoOlderCopy(t *testing.T) {
	c := newTrio(t, "2")
	c.write([]Record{&BrokerRegistered{
		Broker: 1, Incarnation: 5, Directories: registration(1, 5).Directories, BootID: "boot-1", MetadataVersion: versionShortReplicas - 1,
	}})
	c.fence(true, 1, 2, 3)
	c.restartWith(1)
	if p := c.partition(c.id, 0); !slices.Contains(p.ELR, 1) {
		t.Errorf("partition after an upgrade = %+v, want broker 1 in the ELR", p)
	}
}

func TestMostCompleteReplicaLeadsIfAllAreShort(t *testing.T) {
	c := newTrio(t, "2")
	c.fence(true, 1, 2, 3)
	for id := wire.BrokerID(1); id <= 3; id++ {
		c.loseTail(id)
	}
	c.fence(false, 1, 2, 3)
	c.reportLog(1, 500, 10)
	c.reportLog(3, 100, 0)
	c.do(ElectReported{})
	c.expectLeader("without the report of broker 2", wire.NoBroker, false)
	c.reportLog(2, 500, 0)
	c.expectLeader("with all reports", 2, true)
}

func TestOperatorEndsWaitForShortReplicas(t *testing.T) {
	c := newTrio(t, "1")
	c.fence(true, 2, 3)
	c.fence(true, 1)
	c.loseTail(1)
	c.fence(false, 1)
	c.reportLog(1, 100, 0)
	c.expectLeader("while a more complete copy may exist", wire.NoBroker, false)
	c.do(ElectLeaders{Unclean: true})
	c.expectLeader("after an unclean election", 1, true)
}

func TestRefusalFromOutsideELRChangesNothingBeforeUpgradeIsFinished(t *testing.T) {
	c := newTrio(t, "1")
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionShortReplicas - 1}})
	c.fence(true, 2)
	reply := c.do(RefuseTruncation{2, 1, wire.TopicPartition{Topic: c.id}, c.partition(c.id, 0).LeaderEpoch})
	if err, _ := reply.(error); wire.Code(err) != wire.UnsupportedVersion {
		t.Errorf("reply = %v, want UNSUPPORTED_VERSION", reply)
	}
	c.expectLeader("after the refusal", 1, false)
}

func TestFollowerWithCommittedRecordsReplacesShortLeader(t *testing.T) {
	shortLeader := func(minISR string) (trio, RefuseTruncation) {
		c := newTrio(t, minISR)
		c.fence(true, 1, 2, 3)
		c.fence(false, 1)
		c.fence(false, 2)
		return c, RefuseTruncation{2, 1, wire.TopicPartition{Topic: c.id}, c.partition(c.id, 0).LeaderEpoch}
	}
	c, refusal := shortLeader("2")
	late := refusal
	late.LeaderEpoch--
	c.do(late)
	c.expectLeader("after a refusal of an earlier epoch", 1, false)
	c.do(refusal)
	c.expectLeader("after a refusal from the ELR", 2, false)
	if p := c.partition(c.id, 0); slices.Contains(p.ELR, 1) || c.img.ReplicaCondition(c.id, 0, 1) != ReplicaRefilling {
		t.Errorf("partition = %+v, want the former leader refilling and outside the ELR", p)
	}

	c, refusal = shortLeader("1") // the leader could commit alone
	c.do(refusal)
	c.reportLog(1, 100, 0)
	c.reportLog(2, 1000, 0)
	c.expectLeader("after the leader has appended nothing", 2, true)

	c, refusal = shortLeader("1")
	c.do(refusal)
	c.do(ReportReplicas{1, 1, []ReportedReplica{{Topic: c.id, LastEpoch: refusal.LeaderEpoch, End: 101}}})
	c.reportLog(2, 1000, 0)
	c.expectLeader("after the leader has appended records", 1, true)
}

// With durability=replicated, the broker that registers last after a power cut is the last known ELR before it opens its logs.
func TestShortReplicaInLastKnownELRDoesNotOverruleOthers(t *testing.T) {
	for name, lose := range map[string]func(trio){
		"missing files": func(c trio) { c.loseTail(3) },
		"older copy":    func(c trio) { c.restartWith(3) },
	} {
		t.Run(name, func(t *testing.T) {
			replicated := "replicated"
			c := newTrio(t, "2", wire.ConfigValue{Name: "durability", Value: &replicated})
			c.fence(true, 1, 2, 3)
			for id := wire.BrokerID(1); id <= 3; id++ {
				rebooted := registration(id, 2)
				rebooted.Fenced, rebooted.BootID = true, "boot-2"
				c.do(rebooted)
			}
			lose(c)
			c.fence(false, 1, 2, 3)
			c.reportLog(3, 0, 0)
			c.reportLog(1, 990, 0)
			c.reportLog(2, 1000, 0)
			c.expectLeader("with an empty log on broker 3", 2, true)
		})
	}
}

// An older controller elects any replica of a partition that waits for reports, also in a topic without unclean elections.
func TestELRDoesNotWaitForReportsBeforeUpgradeIsFinished(t *testing.T) {
	c := newTrio(t, "2")
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionShortReplicas - 1}})
	c.env.JustStarted = func(wire.BrokerID) bool { return true }
	c.fence(true, 1, 2, 3)
	c.fence(false, 1)
	c.expectLeader("while an older controller can take over", 1, false)
}
