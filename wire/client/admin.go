package client

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Topic describes a topic.
type Topic struct {
	Name       string
	ID         string // 22 characters, in the format of Kafka's tools
	Internal   bool
	Partitions []PartitionInfo
}

// PartitionInfo describes a partition. Each replica is given as the id of its broker.
type PartitionInfo struct {
	Partition      int32
	Leader         int32 // -1 if there is none
	LeaderEpoch    int32
	PartitionEpoch int32   // grows with each change of this description
	Replicas       []int32 // preferred leader first
	ISR            []int32
	ELR            []int32 // eligible leader replicas, which may lead if the ISR is empty (KIP-966)
	Offline        []int32 // replicas on brokers that are fenced or unreachable, or whose directory is offline
	Adding         []int32 // replicas that a reassignment adds
	Removing       []int32 // replicas that a reassignment removes

	// Unavailable means that clients cannot use the partition: it has no leader, or the cluster has no controller and a
	// replica in the ISR is offline.
	Unavailable     bool
	UnderReplicated bool // a replica is out of sync or offline; the replicas in Adding do not count
}

// DescribeTopics describes the named topics, in the order of the names. Without names it describes all topics, also internal ones. A
// missing topic is an error.
func (cl *Client) DescribeTopics(ctx context.Context, names ...string) ([]Topic, error) {
	req := wire.MetadataRequest{All: len(names) == 0, Names: names}
	var reply wire.MetadataReply
	if err := cl.askWithRetries(ctx, wire.KindMetadata, &req, &reply); err != nil {
		return nil, fmt.Errorf("describe topics: %w", err)
	}
	topics := make([]Topic, 0, len(reply.Topics))
	for i := range reply.Topics {
		t := &reply.Topics[i]
		if t.Err != nil {
			return nil, fmt.Errorf("topic %s: %w", t.Name, t.Err)
		}
		topics = append(topics, describeTopic(t))
	}
	return topics, nil
}

func describeTopic(t *wire.TopicMetadata) Topic {
	described := Topic{Name: t.Name, ID: t.ID.String(), Internal: t.Internal}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		described.Partitions = append(described.Partitions, PartitionInfo{
			Partition: int32(i), Leader: int32(p.Leader), LeaderEpoch: int32(p.LeaderEpoch), PartitionEpoch: int32(p.PartitionEpoch),
			Replicas: plain(p.Replicas), ISR: plain(p.ISR), ELR: plain(p.ELR), Offline: plain(p.Offline),
			Adding: plain(p.Adding), Removing: plain(p.Removing),
			Unavailable: p.Unavailable(), UnderReplicated: p.UnderReplicated(),
		})
	}
	return described
}

func plain(ids []wire.BrokerID) []int32 {
	list := make([]int32, len(ids))
	for i, id := range ids {
		list[i] = int32(id)
	}
	return list
}

// askForChange sends a request that changes the cluster's metadata, and retries like askWithRetries. It sends the request to one broker
// at a time, and only to a broker that knows the controller. A second broker could forward its copy of the request much later, and so
// undo a newer change.
func (cl *Client) askForChange(ctx context.Context, kind wire.Kind, req, reply wire.Message) error {
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	addrs := cl.candidates()
	return cl.retry(ctx, func() error {
		var known wire.MetadataReply
		addr, err := cl.askAddrs(ctx, addrs, wire.KindMetadata, &wire.MetadataRequest{}, &known)
		addrs = cl.candidatesAfter(addr)
		switch {
		case err != nil:
			return err
		case known.Controller == wire.NoBroker:
			return wire.Errorf(wire.NotController, "the broker at %s knows no controller: see troupe cluster health", addr)
		}
		_, err = cl.askAddrs(ctx, []string{addr}, kind, req, reply)
		return err
	})
}

// askWithRetries sends a request to any broker. It retries after temporary errors, until ctx ends or RequestTimeout has passed.
func (cl *Client) askWithRetries(ctx context.Context, kind wire.Kind, req, reply wire.Message) error {
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	return cl.retry(ctx, func() error { return cl.askAny(ctx, kind, req, reply) })
}

// NewTopic describes a topic to create. Zero fields stand for the defaults of the cluster.
type NewTopic struct {
	Name              string
	Partitions        int32
	ReplicationFactor int16
	Configs           map[string]string
}

// CreateTopic creates a topic. The topic exists when CreateTopic returns, but some of its partitions may have no leader for a moment.
func (cl *Client) CreateTopic(ctx context.Context, topic NewTopic) error {
	orDefault(&topic.Partitions, -1)
	orDefault(&topic.ReplicationFactor, -1)
	asked := wire.NewTopic{
		Name: topic.Name, Partitions: topic.Partitions, ReplicationFactor: topic.ReplicationFactor,
	}
	for _, name := range slices.Sorted(maps.Keys(topic.Configs)) {
		value := topic.Configs[name]
		asked.Configs = append(asked.Configs, wire.ConfigValue{Name: name, Value: &value})
	}
	var reply wire.CreateTopicsReply
	err := cl.askOnce(ctx, wire.KindCreateTopics, &wire.CreateTopicsRequest{Topics: []wire.NewTopic{asked}}, &reply)
	err = checkCount(err, len(reply.Topics), 1)
	if err == nil {
		err = reply.Topics[0].Err
	}
	if err != nil {
		return fmt.Errorf("create topic %s: %w", topic.Name, err)
	}
	return nil
}

// DeleteTopic deletes a topic with all its records.
func (cl *Client) DeleteTopic(ctx context.Context, name string) error {
	return cl.DeleteTopics(ctx, name)[0]
}

// deletedAtOnce is the maximum number of topics in one request to delete topics.
const deletedAtOnce = 1000

// DeleteTopics deletes topics with all their records. It returns one result for each name, in the same order. The result is nil if the
// topic was deleted. If a name is repeated, its second result is ErrUnknownTopic, because the topic is already deleted.
func (cl *Client) DeleteTopics(ctx context.Context, names ...string) []error {
	errs := make([]error, len(names))
	var first []int // index of the first occurrence of each name in names
	seen := make(map[string]bool, len(names))
	for i, name := range names {
		if seen[name] {
			errs[i] = wire.UnknownTopicOrPartition
			continue
		}
		seen[name] = true
		first = append(first, i)
	}
	for some := range slices.Chunk(first, deletedAtOnce) {
		var req wire.DeleteTopicsRequest
		for _, i := range some {
			req.Topics = append(req.Topics, wire.TopicRef{Name: names[i]})
		}
		var reply wire.DeleteTopicsReply
		err := cl.askOnce(ctx, wire.KindDeleteTopics, &req, &reply)
		err = checkCount(err, len(reply.Topics), len(some))
		for at, i := range some {
			if errs[i] = err; err == nil {
				errs[i] = reply.Topics[at].Err
			}
		}
	}
	for i, err := range errs {
		if err != nil {
			errs[i] = fmt.Errorf("delete topic %s: %w", names[i], err)
		}
	}
	return errs
}

// CreatePartitions adds partitions to a topic. count is the total number of partitions afterwards. The partitioner
// ByKey may then choose another partition for the same key.
func (cl *Client) CreatePartitions(ctx context.Context, name string, count int32) error {
	req := wire.CreatePartitionsRequest{Topics: []wire.MorePartitions{{Topic: name, Count: count}}}
	if err := cl.askErrors(ctx, wire.KindCreatePartitions, &req); err != nil {
		return fmt.Errorf("create partitions of %s: %w", name, err)
	}
	return nil
}

// askErrors sends a request for a single change and returns its error.
func (cl *Client) askErrors(ctx context.Context, kind wire.Kind, req wire.Message) error {
	var reply wire.ErrorsReply
	if err := cl.askOnce(ctx, kind, req, &reply); err != nil {
		return err
	}
	return onlyError(&reply)
}

// onlyError returns the result of a request for one change: an error, or nil if the change was made.
func onlyError(reply *wire.ErrorsReply) error {
	if len(reply.Errors) != 1 {
		return errAnswerCount
	}
	return reply.Errors[0]
}

// DeleteRecords deletes the records of a partition below an offset, or all committed records if the offset is -1. It
// returns the new log start offset.
func (cl *Client) DeleteRecords(ctx context.Context, topicName string, partition int32, before Offset) (Offset, error) {
	var reply wire.DeleteRecordsReply
	err := cl.askLeader(ctx, topicName, partition, func(ctx context.Context, c *conn, t *topic) (wire.LeaderHint, error) {
		req := wire.DeleteRecords{Topic: t.id, Partition: partition, Before: before}
		return wire.NoHint, c.ask(ctx, wire.KindDeleteRecords, &req, &reply)
	})
	if err != nil {
		return wire.NoOffset, fmt.Errorf("delete records: %w", err)
	}
	return reply.LogStartOffset, nil
}

// ConfigResource names a resource with configurations, such as a topic, a broker or a group.
type ConfigResource = wire.ConfigResource

// ConfigEntry is a configuration key with its current value, and the place where the value is set.
type ConfigEntry = wire.ConfigEntry

// ConfigSource says where a value is set. It has Kafka's numbers.
type ConfigSource = wire.ConfigSource

// ConfigChange changes one configuration key. The functions Set and Unset create such changes.
type ConfigChange = wire.ConfigChange

// TopicConfigs returns the resource for the configurations of a topic.
func TopicConfigs(topic string) ConfigResource {
	return ConfigResource{Type: wire.ConfigTopic, Name: topic}
}

// BrokerConfigs returns the resource for the configurations of a broker. The id "" stands for the defaults of all brokers.
func BrokerConfigs(id string) ConfigResource {
	return ConfigResource{Type: wire.ConfigBroker, Name: id}
}

// Set returns a change that sets a configuration key to a value.
func Set(name, value string) ConfigChange {
	return ConfigChange{Name: name, Op: wire.OpSet, Value: &value}
}

// Unset returns a change that removes a value, so that the default applies.
func Unset(name string) ConfigChange { return ConfigChange{Name: name, Op: wire.OpDelete} }

// DescribeConfigs returns the current configurations of a topic, broker or group.
func (cl *Client) DescribeConfigs(ctx context.Context, resource ConfigResource) ([]ConfigEntry, error) {
	described, err := cl.DescribeManyConfigs(ctx, resource)
	if err == nil {
		err = described[0].Err
	}
	if err != nil {
		return nil, fmt.Errorf("describe configurations of %q: %w", resource.Name, err)
	}
	return described[0].Entries, nil
}

// DescribedConfigs contains the current configurations of a resource, or an error.
type DescribedConfigs = wire.DescribedConfigs

// maxConfigsAsked is the maximum number of resources in one request. The answer has about 10 KB for each resource.
const maxConfigsAsked = 250

// DescribeManyConfigs is DescribeConfigs for many resources. The results are in the order of the resources.
func (cl *Client) DescribeManyConfigs(ctx context.Context, resources ...ConfigResource) ([]DescribedConfigs, error) {
	described := make([]DescribedConfigs, len(resources))
	var shared []ConfigResource // resources that every broker can describe
	var places []int            // described[places[i]] is the result for shared[i]
	var addrs map[string]string // address of each broker, by its id
	if slices.ContainsFunc(resources, belongsToBroker) {
		var err error
		if addrs, err = cl.brokerAddrs(ctx); err != nil {
			return nil, err
		}
	}
	for i, resource := range resources {
		if !belongsToBroker(resource) {
			shared, places = append(shared, resource), append(places, i)
			continue
		}
		var reply wire.DescribeConfigsReply
		err := cl.askBroker(ctx, addrs, resource.Name, wire.KindDescribeConfigs, &wire.DescribeConfigsRequest{Resources: []ConfigResource{resource}}, &reply)
		switch {
		case err != nil:
			described[i].Err = err
		case len(reply.Resources) != 1:
			described[i].Err = errAnswerCount
		default:
			described[i] = reply.Resources[0]
		}
	}
	for part := range slices.Chunk(shared, maxConfigsAsked) {
		var reply wire.DescribeConfigsReply
		err := cl.askWithRetries(ctx, wire.KindDescribeConfigs, &wire.DescribeConfigsRequest{Resources: part}, &reply)
		if err = checkCount(err, len(reply.Resources), len(part)); err != nil {
			return nil, err
		}
		for i, result := range reply.Resources {
			described[places[i]] = result
		}
		places = places[len(part):]
	}
	return described, nil
}

// AlterConfigs changes configurations of a topic, broker or group. It applies either all changes or none.
func (cl *Client) AlterConfigs(ctx context.Context, resource ConfigResource, changes ...ConfigChange) error {
	return cl.alterConfigs(ctx, resource, changes, false)
}
