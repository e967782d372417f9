package kafka

import (
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// changeTopics returns the Backend for changes of topics. This Backend counts the changes against the client's quota. If the client has
// exceeded its quota, further changes fail with THROTTLING_QUOTA_EXCEEDED. The parameter "version" is the first version of
// the API that has this error. In earlier versions, the changes succeed, but then the client must pause.
func (c *conn) changeTopics(version int16) throttle.TopicBackend {
	return &throttle.Topics{TopicBackend: c.server.backend, Client: &c.quota, Permissive: c.request.version < version}
}

// topicOf returns a topic that the client may use, by id or by name.
func topicOf(client *rights.Client, byID bool, id wire.TopicID, name string) (wire.Topic, error) {
	if byID {
		return client.TopicByID(id)
	}
	return client.Topic(name)
}

// namedTopic is a topic that a request names, or the error that the client gets for all its partitions.
type namedTopic struct {
	wire.Topic

	err error
}

func findTopic(client *rights.Client, name string) namedTopic {
	topic, err := client.Topic(name)
	return namedTopic{topic, err}
}

// check returns an error if the client cannot use the partition.
func (t *namedTopic) check(partition int32) error {
	if t.err == nil && (partition < 0 || partition >= t.Partitions) {
		return wire.UnknownTopicOrPartition
	}
	return t.err
}

// duplicates counts how often a request names each partition.
type duplicates map[namedPartition]int

type namedPartition struct {
	topic     string
	partition int32
}

func (d duplicates) add(topic string, partition int32) { d[namedPartition{topic, partition}]++ }

func (d duplicates) has(topic string, partition int32) bool {
	return d[namedPartition{topic, partition}] > 1
}

// validTopicName reports whether Kafka accepts the name for a topic.
func validTopicName(name string) bool {
	return name != "." && name != ".." && wire.LooksLikeTopic(name)
}
