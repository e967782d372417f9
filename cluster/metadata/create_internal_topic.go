package metadata

import (
	"strconv"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// CreateInternalTopic creates a topic in which the brokers store their own data, such as __consumer_offsets. A broker sends
// this command when it first needs the topic. The configuration of the brokers gives the number of partitions and replicas.
// The command also creates _schemas, which the built-in registry then owns.
// The reply is an error, or nil if the topic exists afterwards.
type CreateInternalTopic struct{ Name string }

// minSegmentBytes is the smallest valid segment.bytes of a topic. The broker keys for internal topics, such as
// offsets.topic.segment.bytes, also accept smaller values. The topic then gets minSegmentBytes.
const minSegmentBytes = 1 << 20

// internalKeys are the broker keys that configure an internal topic.
type internalKeys struct {
	partitions           string // "" for one partition
	factor, segmentBytes string
	minISR               string // "" if no broker key sets the topic's min.insync.replicas
	configs              []Setting
}

var internalTopicKeys = map[string]internalKeys{
	wire.OffsetsTopic: {
		partitions: "offsets.topic.num.partitions", factor: "offsets.topic.replication.factor", segmentBytes: "offsets.topic.segment.bytes",
	},
	wire.TransactionsTopic: {
		partitions: "transaction.state.log.num.partitions", factor: "transaction.state.log.replication.factor",
		segmentBytes: "transaction.state.log.segment.bytes", minISR: "transaction.state.log.min.isr",
		// An unclean election could lose the coordinator's decision to commit a transaction. Then the next coordinator could
		// abort the transaction, although some partitions have committed it already.
		configs: []Setting{{"unclean.leader.election.enable", "false"}},
	},
	wire.ShareStateTopic: {
		partitions: "share.coordinator.state.topic.num.partitions", factor: "share.coordinator.state.topic.replication.factor",
		segmentBytes: "share.coordinator.state.topic.segment.bytes", minISR: "share.coordinator.state.topic.min.isr",
		// A share group has a state for each partition that it reads. Most records are changes of such a state, and the coordinator needs
		// all changes since it last stored the whole state. These changes have the same key, so compaction would keep only the last one.
		// Therefore the topic is not compacted. The coordinator deletes old records itself, once it has stored the whole state again.
		// Unclean elections are not allowed, because they could lose acknowledgements.
		configs: []Setting{{"cleanup.policy", "delete"}, {"retention.ms", "-1"}, {"unclean.leader.election.enable", "false"}},
	},
	wire.SchemasTopic: {
		factor: "offsets.topic.replication.factor", segmentBytes: "offsets.topic.segment.bytes",
		// A batch of the registry can have a few MB, and must fit into a segment. A schema must be as durable as the records of any topic.
		configs: []Setting{{settings.KeyDurability, "fsync"}, {"segment.bytes", "67108864"}, {"unclean.leader.election.enable", "false"}},
	},
}

// Decide implements Command.
func (c CreateInternalTopic) Decide(img *Image, env Env) Decision {
	if _, known := internalTopicKeys[c.Name]; !known {
		return refused(wire.Errorf(wire.InvalidTopic, "topic %.300q is not an internal topic", c.Name))
	}
	if img.topicByName(c.Name) != nil {
		return Decision{}
	}
	d := creation{img: img, env: env, next: img.nextTopic, room: settings.MaxPartitionsPerRequest}
	created, err := d.createInternal(c.Name, wire.TopicID{})
	if err != nil {
		return refused(err)
	}
	if c.Name == wire.SchemasTopic {
		return d.ownCreated(created)
	}
	return Decision{Records: []Record{created}}
}

// validateInternalName checks that the cluster can create an internal topic, or _schemas, now.
func (d *creation) validateInternalName(name string) error {
	switch {
	case !wire.IsInternalTopic(name):
		return d.validateName(name)
	case d.img.topicByName(name) != nil:
		return wire.Errorf(wire.TopicAlreadyExists, "topic %s exists already", name)
	case name == wire.TransactionsTopic && d.img.TransactionVersion() == 0:
		return wire.ErrTransactionsNeedUpgrade
	case name == wire.ShareStateTopic && d.img.ShareVersion() == 0:
		return wire.ErrSharesNeedUpgrade
	}
	return d.img.restore.checkName(name)
}

// createInternal returns the record of a topic in internalTopicKeys, with the configuration of the brokers.
func (d *creation) createInternal(name string, id wire.TopicID) (*TopicCreated, error) {
	if err := d.validateInternalName(name); err != nil {
		return nil, err
	}
	img := d.img
	keys := internalTopicKeys[name]
	src, partitions := d.sources(), int64(1)
	if keys.partitions != "" {
		partitions = brokerNumber(keys.partitions, src)
	}
	// Kafka: creates the topic only once there are as many brokers as replicas. Troupe creates the topic with fewer replicas
	// and adds more as the cluster grows. So groups and transactions work with a single broker, too.
	factor := img.factorUpTo(int(brokerNumber(keys.factor, src)))
	assignment, err := d.assignReplicas(wire.NewTopic{Partitions: int32(partitions), ReplicationFactor: int16(factor)})
	if err != nil {
		return nil, err
	}
	configs := changedSettings([]Setting{
		{"compression.type", "producer"},
		{"segment.bytes", strconv.FormatInt(max(minSegmentBytes, brokerNumber(keys.segmentBytes, src)), 10)},
	}, keys.needed(), nil)
	minISR := img.postponed(defaultFor(factor), factor)
	if minISR != MinISRPending { // otherwise GrowInternalTopics adds the setting later
		configs = changedSettings(configs, keys.minISRSetting(factor, src), nil)
	}
	return d.topic(name, id, configs, assignment, Defaults{MinISR: minISR}), nil
}

// needed returns the settings without which the internal topic could lose records, sorted by key.
func (k internalKeys) needed() []Setting {
	return changedSettings([]Setting{{settings.KeyCleanupPolicy, settings.PolicyCompact}}, k.configs, nil)
}

// neededSettings returns the needed settings of a topic, or none if the topic belongs to clients.
func (img *Image) neededSettings(t *topic) []Setting {
	if !wire.IsInternalTopic(t.name) && !img.ownsSchemas(t) {
		return nil
	}
	return internalTopicKeys[t.name].needed()
}

// minISRSetting returns min.insync.replicas for an internal topic, if a broker key configures it. The setting is always
// below the number of replicas, so that the topic accepts records while one broker is down. With fewer than three replicas,
// minISRSetting returns no setting, so the topic has the default of all topics.
func (k internalKeys) minISRSetting(replicas int, src sources) []Setting {
	if k.minISR == "" || replicas < replicasForTwo {
		return nil
	}
	return []Setting{{settings.KeyMinISR, strconv.FormatInt(min(brokerNumber(k.minISR, src), int64(replicas-1)), 10)}}
}
