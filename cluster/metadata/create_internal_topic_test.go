package metadata

import (
	"reflect"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestOffsetsTopicUsesConfigurationOfBrokers(t *testing.T) {
	for _, tc := range []struct {
		name       string
		brokers    int
		static     map[string]string
		partitions int32
		replicas   int
		minISR     int
	}{
		{"a broker alone", 1, nil, 50, 1, 1},
		{"two brokers", 2, nil, 50, 2, 1},
		{"five brokers", 5, nil, 50, 3, 2},
		{"all numbers configured", 5, map[string]string{"offsets.topic.num.partitions": "7", "offsets.topic.replication.factor": "4"}, 7, 4, 2},
		{"more replicas configured than there are brokers", 2, map[string]string{"offsets.topic.replication.factor": "4"}, 50, 2, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, tc.brokers)
			c.env.Static = tc.static
			if err := c.do(CreateInternalTopic{Name: wire.OffsetsTopic}); err != nil {
				t.Fatal(err)
			}
			topic, ok := c.img.Topic(wire.OffsetsTopic)
			if !ok || !topic.Internal || !topic.Limits.Compacted || topic.Partitions != tc.partitions {
				t.Fatalf("offsets topic = %+v, want an internal, compacted one with %d partitions", topic, tc.partitions)
			}
			if p := c.partition(topic.ID, 0); len(p.Replicas) != tc.replicas {
				t.Errorf("replicas of the offsets topic = %d, want %d", len(p.Replicas), tc.replicas)
			}
			if config, _ := EffectiveTopicConfig(c.img, wire.OffsetsTopic); config.MinISR != tc.minISR || config.SegmentBytes != 100<<20 {
				t.Errorf("configuration of the offsets topic = %+v, want min.insync.replicas %d and segments of 100 MiB", config, tc.minISR)
			}
			before := c.img
			if err := c.do(CreateInternalTopic{Name: wire.OffsetsTopic}); err != nil || c.img != before {
				t.Errorf("second creation of the offsets topic = %v, image changed: %t; want no error and no change", err, c.img != before)
			}
		})
	}
}

func TestClientCreatesInternalTopicWithConfigurationOfBrokers(t *testing.T) {
	for _, name := range internalTopics {
		byBroker := newCluster(t, 3)
		c := newCluster(t, 3)
		byBroker.do(CreateInternalTopic{Name: name})
		asked := CreateTopics{ValidateOnly: true, IDs: []wire.TopicID{{7}}, Topics: []wire.NewTopic{{
			Name: name, Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{1}},
			Configs: []wire.ConfigValue{{Name: "retention.ms", Value: new("1")}},
		}}}
		for _, step := range []string{"validation", "creation", "retry of the creation"} {
			got := c.do(asked).([]wire.CreatedTopic)[0]
			if got.Err != nil || got.Partitions != 50 || got.ReplicationFactor != 3 {
				t.Fatalf("%s of %s: error %v, %d partitions, %d replicas; want no error, 50 and 3", step, name, got.Err, got.Partitions, got.ReplicationFactor)
			}
			asked.ValidateOnly = false
		}
		got := c.img.topicByName(name)
		want := byBroker.img.topicByName(name)
		if pinned := c.img.pinned(got.number); pinned || !slices.Equal(got.configs, want.configs) {
			t.Errorf("%s has the configs %v, pinned = %t; want %v, false", name, got.configs, pinned, want.configs)
		}
		if err := c.create(name, 1, 1).Err; wire.Code(err) != wire.TopicAlreadyExists {
			t.Errorf("second creation of %s = %v, want TOPIC_ALREADY_EXISTS", name, err)
		}
	}
}

func TestClientsCannotChangeInternalTopics(t *testing.T) {
	c := newCluster(t, 1)
	if err, _ := c.do(CreateInternalTopic{Name: "orders"}).(error); wire.Code(err) != wire.InvalidTopic {
		t.Errorf("creation of orders as an internal topic = %v, want INVALID_TOPIC_EXCEPTION", err)
	}
	c.do(CreateInternalTopic{Name: wire.OffsetsTopic})
	before := c.img
	if d := c.do(DeleteTopics{Topics: []wire.TopicRef{{Name: wire.OffsetsTopic}}}).([]wire.DeletedTopic); wire.Code(d[0].Err) != wire.InvalidTopic {
		t.Errorf("deletion of the offsets topic by a client = %v, want INVALID_TOPIC_EXCEPTION", d[0].Err)
	}
	if errs := c.do(CreatePartitions{Topics: []wire.MorePartitions{{Topic: wire.OffsetsTopic, Count: 60}}}).([]error); wire.Code(errs[0]) != wire.InvalidTopic {
		t.Errorf("addition of partitions to the offsets topic by a client = %v, want INVALID_TOPIC_EXCEPTION", errs[0])
	}
	if c.img != before {
		t.Error("refused commands changed the image, want the same image")
	}
}

func TestTransactionsTopicUsesConfigurationOfBrokers(t *testing.T) {
	for _, tc := range []struct {
		name       string
		brokers    int
		static     map[string]string
		partitions int32
		replicas   int
		minISR     int
	}{
		{"a broker alone", 1, nil, 50, 1, 1},
		{"two brokers", 2, nil, 50, 2, 1},
		{"five brokers", 5, nil, 50, 3, 2},
		{"min.isr below the default", 3, map[string]string{"transaction.state.log.min.isr": "1"}, 50, 3, 1},
		// min.isr is lowered to 2. With 3, the failure of one broker would stop all transactions.
		{"min.isr equal to the number of replicas", 3, map[string]string{"transaction.state.log.min.isr": "3"}, 50, 3, 2},
		{"all numbers configured", 5, map[string]string{"transaction.state.log.num.partitions": "7", "transaction.state.log.replication.factor": "4", "transaction.state.log.min.isr": "3"}, 7, 4, 3},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, tc.brokers)
			c.env.Static = tc.static
			value := "true"
			c.do(AlterConfigs{Changes: []wire.AlterConfigs{{
				Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Changes: []wire.ConfigChange{{Name: "unclean.leader.election.enable", Value: &value}},
			}}})
			if err := c.do(CreateInternalTopic{Name: wire.TransactionsTopic}); err != nil {
				t.Fatal(err)
			}
			topic, ok := c.img.Topic(wire.TransactionsTopic)
			if !ok || !topic.Internal || !topic.Limits.Compacted || topic.Partitions != tc.partitions {
				t.Fatalf("transactions topic = %+v, want an internal, compacted one with %d partitions", topic, tc.partitions)
			}
			if p := c.partition(topic.ID, 0); len(p.Replicas) != tc.replicas {
				t.Errorf("replicas of the transactions topic = %d, want %d", len(p.Replicas), tc.replicas)
			}
			if config, _ := EffectiveTopicConfig(c.img, wire.TransactionsTopic); config.MinISR != tc.minISR || config.SegmentBytes != 100<<20 || config.UncleanElection {
				t.Errorf("configuration of the transactions topic = %+v, want min.insync.replicas %d, segments of 100 MiB and no unclean elections", config, tc.minISR)
			}
		})
	}
}

func TestTransactionsTopicGrowsToConfiguredReplicationFactor(t *testing.T) {
	c := newCluster(t, 1)
	c.env.Static = map[string]string{"transaction.state.log.num.partitions": "2", "transaction.state.log.replication.factor": "4", "transaction.state.log.min.isr": "3", "offsets.topic.replication.factor": "1"}
	c.do(CreateInternalTopic{Name: wire.TransactionsTopic})
	for id := range wire.BrokerID(3) {
		c.do(registration(id+2, 1))
	}
	if n := c.do(GrowInternalTopics{}); n != 2 {
		t.Errorf("partitions that get more replicas = %d, want 2", n)
	}
	c.catchUp()
	c.do(GrowInternalTopics{})
	topic, _ := c.img.Topic(wire.TransactionsTopic)
	config, _ := EffectiveTopicConfig(c.img, wire.TransactionsTopic)
	if p := c.partition(topic.ID, 0); len(p.Replicas) != 4 || config.MinISR != 3 {
		t.Errorf("transactions topic has %d replicas and min.insync.replicas %d, want 4 and 3", len(p.Replicas), config.MinISR)
	}
}

func TestRemovalOfNeededSettingOfInternalTopicBringsItBack(t *testing.T) {
	for _, name := range internalTopics {
		c := newCluster(t, 3)
		id := c.internal(name)
		c.mustSet(allBrokers, "unclean.leader.election.enable", "true")
		want := c.config(id)
		res := wire.ConfigResource{Type: wire.ConfigTopic, Name: name}
		c.mustSet(res, "cleanup.policy", "compact,delete")
		c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: res, Changes: []wire.ConfigChange{unset("cleanup.policy")}}}})
		c.do(AlterConfigs{Changes: []wire.AlterConfigs{{Resource: res, Replace: true}}})
		got := c.config(id)
		if got.SegmentBytes == want.SegmentBytes {
			t.Errorf("segment.bytes of %s after its removal = %d, want the default", name, got.SegmentBytes)
		}
		got.SegmentBytes = want.SegmentBytes
		if !reflect.DeepEqual(got, want) {
			t.Errorf("configuration of %s after the removal of all settings = %+v, want %+v", name, got, want)
		}
	}
}
