package metadata

import (
	"reflect"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// recovered returns a cluster that was recovered with broker 1 as its only voter, and a topic on brokers 1, 2 and 3.
func recovered(t *testing.T) (*cluster, wire.TopicID) {
	c := newCluster(t, 3)
	for id := range wire.BrokerID(3) {
		r := registration(id+1, 2)
		r.RaftID = 100 + uint64(id) + 1
		c.do(r)
	}
	id := c.assigned()
	if err := c.do(Recover{RaftID: 101}); err != nil {
		t.Fatal(err)
	}
	return c, id
}

// back registers the next process of a broker and unfences it.
func (c *cluster) back(id wire.BrokerID) {
	r := registration(id, 9)
	r.Fenced = true
	c.do(r)
	c.fence(false, id)
}

// report reports the log end of a broker's replica of the first partition.
func (c *cluster) report(id wire.TopicID, of wire.BrokerID, epoch wire.LeaderEpoch, end wire.Offset) {
	c.t.Helper()
	b, _ := c.img.Registration(of)
	reported := ReportedReplica{Topic: id, LastEpoch: epoch, End: end}
	if err := c.do(ReportReplicas{Broker: of, Incarnation: b.Incarnation, Replicas: []ReportedReplica{reported}}); err != nil {
		c.t.Fatal(err)
	}
}

func TestRecoveryFencesAllBrokersAndKeepsOneRaftID(t *testing.T) {
	c, id := recovered(t)
	if c.img.RecoveryEpoch() != 1 {
		t.Errorf("recovery epoch after the first recovery = %d, want 1", c.img.RecoveryEpoch())
	}
	for _, b := range c.img.Brokers() {
		r, _ := c.img.Registration(b.ID)
		if !b.Fenced || (r.RaftID != 0) != (b.ID == 1) {
			t.Errorf("registration after the recovery = %+v, want it fenced, and a raft id only for broker 1", r)
		}
	}
	c.expect(id, 0, want{wire.NoBroker, [2]int32{1 << 20, 1}, nil, nil})
	before, _ := c.img.Registration(2)
	c.back(2)
	if r, _ := c.img.Registration(2); r.Epoch <= before.Epoch || r.Epoch>>epochIndexBits != 1 || r.RegisteredAt() != c.img.Index()-1 {
		t.Errorf("registration after the recovery = %+v, want a broker epoch above %d, with recovery epoch 1 and the log index %d", r, before.Epoch, c.img.Index()-1)
	}
	if c.img.nextProducerID < recoveredProducerIDs {
		t.Errorf("next producer id after the recovery = %d, want at least %d", c.img.nextProducerID, recoveredProducerIDs)
	}
}

func TestMostCompleteReplicaLeadsAfterARecovery(t *testing.T) {
	for name, tc := range map[string]struct {
		epochs [3]wire.LeaderEpoch
		ends   [3]wire.Offset
		leader wire.BrokerID
	}{
		"highest log end offset":                 {[3]wire.LeaderEpoch{4, 4, 4}, [3]wire.Offset{10, 12, 11}, 2},
		"highest leader epoch of the last batch": {[3]wire.LeaderEpoch{4, 3, 5}, [3]wire.Offset{10, 99, 7}, 3},
		"all equal":                              {[3]wire.LeaderEpoch{4, 4, 4}, [3]wire.Offset{10, 10, 10}, 1},
		"all empty":                              {[3]wire.LeaderEpoch{-1, -1, -1}, [3]wire.Offset{0, 0, 0}, 1},
	} {
		c, id := recovered(t)
		for n := range wire.BrokerID(3) {
			c.back(n + 1)
			if p := c.partition(id, 0); p.Leader != wire.NoBroker {
				t.Fatalf("partition before all replicas have reported (%s) = %+v, want no leader", name, p)
			}
			if awaited := slices.Collect(c.img.AwaitingReportOf(n + 1)); !slices.Equal(awaited, []wire.TopicPartition{{Topic: id}}) {
				t.Errorf("partitions that wait for a report of broker %d (%s) = %v, want only %s-0", n+1, name, awaited, id)
			}
			c.report(id, n+1, tc.epochs[n], tc.ends[n])
			if c.img.awaitsReportOf(id, 0, n+1) {
				t.Errorf("partition still waits for a report of broker %d (%s), want it to have the report", n+1, name)
			}
		}
		if p := c.partition(id, 0); p.Leader != tc.leader || !slices.Equal(p.ISR, ids{tc.leader}) || !c.img.Unclean(id, 0) {
			t.Errorf("partition after all reports (%s) = %+v, unclean %t; want leader %d, elected uncleanly", name, p, c.img.Unclean(id, 0), tc.leader)
		}
		if c.img.reports.len() > 0 || c.img.awaitsReports(PartitionRef{1, 0}) {
			t.Errorf("reports kept after the election (%s) = %d, want none", name, c.img.reports.len())
		}
	}
}

func TestElectionStopsWaitingForAMissingBroker(t *testing.T) {
	c, id := recovered(t)
	c.back(1)
	c.back(3)
	c.report(id, 1, 4, 10)
	c.do(ElectReported{})
	if p := c.partition(id, 0); p.Leader != wire.NoBroker {
		t.Errorf("partition while broker 3, which is available, has not reported = %+v, want no leader", p)
	}
	c.report(id, 3, 4, 11)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker {
		t.Errorf("partition before the controller stops waiting for broker 2 = %+v, want no leader", p)
	}
	c.do(ElectReported{})
	if p := c.partition(id, 0); p.Leader != 3 {
		t.Errorf("partition after the controller stopped waiting for broker 2 = %+v, want leader 3", p)
	}
}

// Broker 2 has the most complete replica, and is fenced before it can lead.
func TestElectionWaitsForTheMostCompleteReplica(t *testing.T) {
	c, id := recovered(t)
	for n := range wire.BrokerID(3) {
		c.back(n + 1)
	}
	c.report(id, 2, 5, 20)
	c.fence(true, 2)
	c.report(id, 1, 5, 10)
	c.report(id, 3, 5, 10)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker {
		t.Errorf("partition while its most complete replica is fenced = %+v, want no leader", p)
	}
	c.fence(false, 2)
	if p := c.partition(id, 0); p.Leader != 2 {
		t.Errorf("partition after its most complete replica came back = %+v, want leader 2", p)
	}
}

func TestReportOfAnEarlierIncarnationIsDropped(t *testing.T) {
	c, id := recovered(t)
	for n := range wire.BrokerID(3) {
		c.back(n + 1)
	}
	c.report(id, 1, 5, 10)
	c.do(registration(1, 10))
	if !c.img.awaitsReportOf(id, 0, 1) {
		t.Error("the report is kept after its broker has restarted, want the partition to wait for a new one")
	}
	stale := ReportReplicas{Broker: 1, Incarnation: 9, Replicas: []ReportedReplica{{Topic: id, End: 99}}}
	if err, _ := c.do(stale).(error); wire.Code(err) != wire.StaleBrokerEpoch {
		t.Errorf("report of an earlier incarnation = %v, want STALE_BROKER_EPOCH", err)
	}
}

func TestUnneededReportsWriteNothing(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	entries := len(c.log)
	c.report(id, 1, 4, 10)
	c.report(wire.TopicID{7}, 1, 4, 10)
	if len(c.log) != entries {
		t.Errorf("log entries of reports that no partition waits for = %d, want 0", len(c.log)-entries)
	}
}

func TestRequestedUncleanElectionTakesTheMostCompleteReportedReplica(t *testing.T) {
	c, id := recovered(t)
	c.back(1)
	c.back(2)
	c.back(3)
	c.report(id, 2, 4, 10)
	c.report(id, 3, 4, 12)
	if err := c.elect(true); err != nil {
		t.Fatal(err)
	}
	if p := c.partition(id, 0); p.Leader != 3 || !c.img.Unclean(id, 0) {
		t.Errorf("partition after a requested election = %+v, unclean %t; want leader 3, elected uncleanly", p, c.img.Unclean(id, 0))
	}
}

func TestSnapshotKeepsReports(t *testing.T) {
	c, id := recovered(t)
	c.back(3)
	c.back(1)
	c.report(id, 3, 4, 10)
	c.report(id, 1, 4, 10)
	again, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(again, c.img) {
		t.Errorf("image restored from a snapshot = %+v, want %+v", again, c.img)
	}
	c.do(DeleteTopics{Topics: []wire.TopicRef{{Name: "t"}}})
	if c.img.reports.len() > 0 {
		t.Errorf("reports after their topic was deleted = %d, want none", c.img.reports.len())
	}
}

func TestRecoverNeedsACluster(t *testing.T) {
	c := &cluster{t: t, img: NewImage()}
	if err, _ := c.do(Recover{}).(error); wire.Code(err) != wire.InvalidRequest {
		t.Errorf("recovery of an empty metadata log = %v, want INVALID_REQUEST", err)
	}
}

// asking returns a cluster that collects reports before an unclean election. The cluster has a topic on brokers 1, 2 and 3. All
// three brokers are fenced. Only broker 3 has a complete replica.
func asking(t *testing.T) (*cluster, wire.TopicID) {
	c := newCluster(t, 3)
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionReports}})
	id := c.assigned("unclean.leader.election.enable", "true")
	c.fence(true, 1, 2) // after this, only replica 3 is in sync
	c.fence(true, 3)
	return c, id
}

func TestUncleanElectionTakesTheMostCompleteReplica(t *testing.T) {
	c, id := asking(t)
	c.fence(false, 1, 2)
	if p := c.partition(id, 0); p.Leader != wire.NoBroker || !c.img.awaitsReportOf(id, 0, 2) {
		t.Errorf("partition before the first report = %+v, want no leader, and to wait for broker 2", p)
	}
	c.report(id, 1, 3, 10)
	c.report(id, 2, 3, 15)
	if p := c.partition(id, 0); p.Leader != 2 || !slices.Equal(p.ISR, ids{2}) || p.ELR != nil || !c.img.Unclean(id, 0) {
		t.Errorf("partition after the reports of brokers 1 and 2 = %+v, unclean %t; want leader 2, elected uncleanly", p, c.img.Unclean(id, 0))
	}
}

func TestUncleanElectionDoesNotWaitForUnavailableBrokers(t *testing.T) {
	c, id := asking(t)
	c.fence(false, 1)
	c.report(id, 1, 3, 10)
	if p := c.partition(id, 0); p.Leader != 1 || !c.img.Unclean(id, 0) {
		t.Errorf("partition after the only available broker reported = %+v, unclean %t; want leader 1, elected uncleanly", p, c.img.Unclean(id, 0))
	}
}

func TestCompleteReplicaThatComesBackLeadsWithoutReports(t *testing.T) {
	c, id := asking(t)
	c.fence(false, 1, 2)
	c.report(id, 1, 3, 10)
	c.fence(false, 3)
	if p := c.partition(id, 0); p.Leader != 3 || c.img.Unclean(id, 0) || c.img.reports.len() > 0 || c.img.awaitsReportOf(id, 0, 2) {
		t.Errorf("partition after its complete replica came back = %+v, unclean %t; want leader 3, elected cleanly, and no reports", p, c.img.Unclean(id, 0))
	}
}

func TestUncleanElectionCanBeAllowedAfterTheLeaderIsLost(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.fence(true, 1, 2)
	c.fence(true, 3)
	c.fence(false, 2)
	c.do(ElectReported{})
	if p := c.partition(id, 0); p.Leader != wire.NoBroker {
		t.Errorf("partition without a complete replica = %+v, want no leader", p)
	}
	topic := wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}
	if err := c.alter(topic, false, set("unclean.leader.election.enable", "true")); err != nil {
		t.Fatal(err)
	}
	c.do(ElectReported{})
	if p := c.partition(id, 0); p.Leader != wire.NoBroker || !c.img.awaitsReportOf(id, 0, 2) {
		t.Errorf("partition after unclean elections were allowed = %+v, want no leader, and to wait for broker 2", p)
	}
	c.report(id, 2, 3, 10)
	if p := c.partition(id, 0); p.Leader != 2 || !c.img.Unclean(id, 0) {
		t.Errorf("partition after broker 2 reported = %+v, unclean %t; want leader 2, elected uncleanly", p, c.img.Unclean(id, 0))
	}
	entries := len(c.log)
	c.do(ElectReported{})
	if len(c.log) != entries {
		t.Errorf("log entries of ElectReported while every partition has a leader = %d, want 0", len(c.log)-entries)
	}
}

// Each broker looks for awaited reports after each change of the metadata.
func TestSearchForAwaitedReportsSkipsTopicsWithLeaders(t *testing.T) {
	c := newCluster(t, 2)
	led := c.createOn("led", ids{1})
	c.createOn("leaderless", ids{2})
	c.fence(true, 2)
	c.img.topicByID(led).chunks[0] = nil // a visit of its partitions panics
	if awaited := slices.Collect(c.img.AwaitingReportOf(1)); len(awaited) != 0 {
		t.Errorf("partitions that wait for a report of broker 1 = %v, want none", awaited)
	}
}
