package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// topicsVariable lists topics that the broker creates at each start if they are missing, as wurstmeister's image does.
const topicsVariable = kafkaPrefix + "CREATE_TOPICS"

// firstTopicsPause is the time between two attempts to create the topics, and the time limit of one attempt.
const firstTopicsPause = 3 * time.Second

// readFirstTopics returns the topics in topicsVariable.
func (l *loader) readFirstTopics() []wire.NewTopic {
	l.variable(topicsVariable + "_SEPARATOR")
	separators, _ := lookupVariable(l.environ, topicsVariable+"_SEPARATOR") // not trimmed: it is often a line break
	isSeparator := func(r rune) bool { return strings.ContainsRune(cmp.Or(separators, ","), r) }
	var topics []wire.NewTopic
	for entry := range strings.FieldsFuncSeq(strings.Trim(l.variable(topicsVariable), `"'`), isSeparator) {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		topic, err := parseFirstTopic(entry)
		if err != nil {
			l.refuse(topicsVariable, fmt.Sprintf("%q: %s", entry, wire.Sentence(err)),
				"write NAME:PARTITIONS:REPLICAS or NAME:PARTITIONS:REPLICAS:CLEANUP_POLICY, as in orders:3:1,users:1:1:compact")
		} else if !slices.ContainsFunc(topics, func(t wire.NewTopic) bool { return t.Name == topic.Name }) {
			topics = append(topics, topic)
		}
	}
	return topics
}

// parseFirstTopic parses NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY].
func parseFirstTopic(entry string) (wire.NewTopic, error) {
	fields := strings.Split(entry, ":")
	if len(fields) != 3 && len(fields) != 4 {
		return wire.NewTopic{}, errors.New("the entry has neither three nor four parts")
	}
	partitions, errPartitions := strconv.ParseInt(fields[1], 10, 32)
	replicas, errReplicas := strconv.ParseInt(fields[2], 10, 16)
	if errPartitions != nil || errReplicas != nil || partitions < 1 || replicas < 1 {
		return wire.NewTopic{}, errors.New("partitions and replicas must be numbers from 1 up")
	}
	topic := wire.NewTopic{Name: fields[0], Partitions: int32(partitions), ReplicationFactor: int16(replicas)}
	if len(fields) == 4 && fields[3] != "" {
		if err := settings.ValidateBrokerConfig("log.cleanup.policy", fields[3]); err != nil {
			return wire.NewTopic{}, err
		}
		topic.Configs = []wire.ConfigValue{{Name: "cleanup.policy", Value: &fields[3]}}
	}
	return topic, metadata.ValidateTopicName(topic.Name)
}

// createFirstTopics creates the topics of topicsVariable. The first attempt comes before the broker serves clients,
// which could create the topics with other settings. Further attempts wait in the background for more brokers.
func (n *Node) createFirstTopics(ctx context.Context) error {
	pending := n.tryFirstTopics(ctx, n.cfg.firstTopics)
	if len(pending) == 0 {
		return nil
	}
	n.log.Warn("cannot create topics yet: waiting for a controller, or for as many brokers as they have replicas",
		"key", topicsVariable, "topics", len(pending))
	n.tasks.Go(func() {
		for len(pending) > 0 && sleepJittered(n.life, firstTopicsPause) == nil {
			pending = n.tryFirstTopics(n.life, pending)
		}
	})
	return nil
}

// tryFirstTopics creates the topics that do not exist, and returns those that need another attempt.
func (n *Node) tryFirstTopics(ctx context.Context, topics []wire.NewTopic) (pending []wire.NewTopic) {
	missing := slices.DeleteFunc(slices.Clone(topics), func(t wire.NewTopic) bool {
		_, exists := n.broker.View().Topic(t.Name)
		return exists
	})
	if len(missing) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, firstTopicsPause)
	defer cancel()
	for i, created := range n.broker.CreateTopics(ctx, missing, false) {
		switch err := created.Err; {
		case err == nil:
			n.log.Info("created a topic", "key", topicsVariable, "topic", created.Name)
		case errors.Is(err, wire.TopicAlreadyExists):
		case ctx.Err() != nil, wire.Code(err).Retriable(), errors.Is(err, wire.InvalidReplicationFactor):
			pending = append(pending, missing[i])
		default:
			n.log.Error("cannot create a topic", "key", topicsVariable, "topic", created.Name, "err", err)
		}
	}
	return pending
}
