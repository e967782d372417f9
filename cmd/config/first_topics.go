package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// TopicsVariable lists topics that the broker creates at each start if they are missing, as wurstmeister's image does.
const TopicsVariable = kafkaPrefix + "CREATE_TOPICS"

// readFirstTopics returns the topics in TopicsVariable.
func (l *loader) readFirstTopics() []wire.NewTopic {
	l.variable(TopicsVariable + "_SEPARATOR")
	separators, _ := lookupVariable(l.environ, TopicsVariable+"_SEPARATOR") // not trimmed: it is often a line break
	isSeparator := func(r rune) bool { return strings.ContainsRune(cmp.Or(separators, ","), r) }
	var topics []wire.NewTopic
	for entry := range strings.FieldsFuncSeq(strings.Trim(l.variable(TopicsVariable), `"'`), isSeparator) {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		topic, err := parseFirstTopic(entry)
		if err != nil {
			l.refuse(TopicsVariable, fmt.Sprintf("%q: %s", entry, wire.Sentence(err)),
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
