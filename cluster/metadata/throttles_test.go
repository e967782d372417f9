package metadata

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

func (c *cluster) mustSet(res wire.ConfigResource, key, value string) {
	c.t.Helper()
	if err := c.alter(res, false, set(key, value)); err != nil {
		c.t.Fatal(err)
	}
}

func TestLeaderRateCanBeSetForAllBrokersOrForOne(t *testing.T) {
	c := newCluster(t, 1)
	if rate := c.img.Local(1, nil).LeaderRate(); rate != Unthrottled {
		t.Errorf("leader rate without a configuration = %d, want no limit", rate)
	}
	c.mustSet(allBrokers, settings.KeyLeaderRate, "1000")
	c.mustSet(brokerOne, settings.KeyLeaderRate, "500")
	if one, other := c.img.Local(1, nil).LeaderRate(), c.img.Local(2, nil).LeaderRate(); one != 500 || other != 1000 {
		t.Errorf("leader rates = %d on broker 1 and %d on others, want 500 and 1000", one, other)
	}
	c.mustSet(brokerOne, settings.KeyLeaderRate, "0")
	if rate := c.img.Local(1, nil).LeaderRate(); rate != 1 {
		t.Errorf("LeaderRate after the configured rate was set to 0 = %d, want 1, because callers understand 0 as no limit", rate)
	}
}

func TestRatesApplyToListedReplicasOutsideISR(t *testing.T) {
	const inSync, behind, added = 2, 3, 4
	for _, k := range []struct {
		leaders, followers string
		broker             wire.BrokerID
		want               [2]bool // by the rate of the leader, and by that of the follower
	}{
		{"*", "*", inSync, [2]bool{false, false}},
		{"*", "*", behind, [2]bool{true, true}},
		{"", "", behind, [2]bool{false, false}},
		{"", "", added, [2]bool{true, false}},
		{"1:1, 0:1", "0:4,0:3", behind, [2]bool{true, true}},
		{"0:3,1:1", "0:1,1:3,10:3,0:33", behind, [2]bool{false, false}},
		{"", "0:4", added, [2]bool{true, true}},
	} {
		c := newCluster(t, 4)
		id := c.createOn("t", ids{1, 2, 3})
		c.mustJoin(id, 1, 2)
		c.mustReassign(1, 2, 3, 4)
		c.mustSet(topicT, settings.KeyLeaderReplicas, k.leaders)
		c.mustSet(topicT, settings.KeyFollowerReplicas, k.followers)
		tp := wire.TopicPartition{Topic: id}
		if leader, follower := c.img.Local(1, nil).Throttled(tp, k.broker); leader || follower {
			t.Errorf("broker %d is throttled without a rate: %t, %t; want false", k.broker, leader, follower)
		}
		c.mustSet(allBrokers, settings.KeyLeaderRate, "1000")
		c.mustSet(allBrokers, settings.KeyFollowerRate, "1000")
		if leader, follower := c.img.Local(1, nil).Throttled(tp, k.broker); [2]bool{leader, follower} != k.want {
			t.Errorf("broker %d is throttled with the lists %q and %q: %t, %t; want %v", k.broker, k.leaders, k.followers, leader, follower, k.want)
		}
	}
}

// createOn creates a topic with one partition on the given brokers.
func (c *cluster) createOn(name string, replicas []wire.BrokerID) wire.TopicID {
	c.t.Helper()
	topic := wire.NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{replicas}}
	created := c.do(CreateTopics{Topics: []wire.NewTopic{topic}}).([]wire.CreatedTopic)[0]
	if created.Err != nil {
		c.t.Fatal(created.Err)
	}
	return created.ID
}

func TestLeadersOfThrottledReplicasShareRateOfFollower(t *testing.T) {
	c := newCluster(t, 4)
	topics := make(map[string]wire.TopicID)
	for name, leader := range map[string]wire.BrokerID{"a": 2, "b": 2, "c": 3, "unlisted": 4} {
		topics[name] = c.createOn(name, ids{leader, 1})
		c.mustJoin(topics[name], leader)
		if name != "unlisted" {
			c.mustSet(wire.ConfigResource{Type: wire.ConfigTopic, Name: name}, settings.KeyFollowerReplicas, "0:1")
		}
	}
	expect := func(when string, static map[string]string, want int64) {
		t.Helper()
		if share := c.img.Local(2, static).FollowerShare(1); share != want {
			t.Errorf("share of broker 2 %s = %d, want %d", when, share, want)
		}
	}
	expect("without a rate", nil, Unthrottled)
	expect("with an invalid rate in its file", map[string]string{settings.KeyFollowerRate: "fast"}, Unthrottled)
	expect("with a rate in its file", map[string]string{settings.KeyFollowerRate: "80"}, 40)
	c.mustSet(wire.ConfigResource{Type: wire.ConfigBroker, Name: "2"}, settings.KeyFollowerRate, "6")
	c.mustSet(brokerOne, settings.KeyFollowerRate, "1000")
	expect("while two leaders fill the follower", nil, 500)
	c.mustJoin(topics["c"], 3, 1)
	expect("after the other leader has finished", nil, 1000)
}

func TestOnlyDefaultsOfTopicsAndRatesConfigurePartitions(t *testing.T) {
	c := newCluster(t, 2)
	brokerTwo := wire.ConfigResource{Type: wire.ConfigBroker, Name: "2"}
	for _, k := range []struct {
		res   wire.ConfigResource
		key   string
		alike bool
	}{
		{allBrokers, "max.connections", true},
		{brokerTwo, "log.retention.ms", true},
		{brokerOne, "log.retention.ms", false},
		{allBrokers, "min.insync.replicas", false},
		{allBrokers, "message.max.bytes", false},
		{brokerOne, settings.KeyLeaderRate, false},
		{brokerTwo, settings.KeyFollowerRate, false},
	} {
		before := c.img.Local(1, nil)
		c.mustSet(k.res, k.key, "5000")
		if got := c.img.Local(1, nil).ConfiguresPartitionsAs(before); got != k.alike {
			t.Errorf("partitions of broker 1 are configured alike after a change of %s for %+v = %t, want %t", k.key, k.res, got, k.alike)
		}
	}
}
