package metadata

import (
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// DeadLetterTopic is the topic for the records that a share group could not process (KIP-1191).
type DeadLetterTopic struct {
	Name    string // "" if the group has no dead letter topic
	Missing bool   // the topic does not exist: the leader that copies the first dead letter must create it
	Copy    bool   // dead letters have the key, value and headers of the record; otherwise they only say where the record is
}

// NewTopic returns the request with which a leader creates the topic before it copies the first dead letter.
func (t *DeadLetterTopic) NewTopic() wire.NewTopic {
	yes, created := "true", "CreateTime"
	return wire.NewTopic{Name: t.Name, Partitions: -1, ReplicationFactor: -1, Configs: []wire.ConfigValue{
		{Name: settings.KeyDeadLetters, Value: &yes}, {Name: "message.timestamp.type", Value: &created},
	}}
}

// DeadLetterTopic returns the dead letter topic of a share group. The error says why the group cannot use this topic.
func (l *Local) DeadLetterTopic(group wire.GroupID) (DeadLetterTopic, error) {
	if l.ShareVersion() < shareVersionDeadLetters {
		return DeadLetterTopic{}, nil
	}
	own := l.GroupSettings(group)
	var t DeadLetterTopic
	t.Name, _ = setting(own, settings.KeyDeadLetterTopic)
	text, _ := setting(own, settings.KeyCopyDeadLetters)
	t.Copy, _ = settings.ParseBool(text)
	if t.Name == "" {
		return t, nil
	}
	topic := l.topicByName(t.Name)
	t.Missing = topic == nil
	prefix, _ := l.Value(settings.KeyDeadLetterPrefix)
	switch {
	case t.Missing && !brokerBool(settings.KeyCreateDeadLetterTopics, l.sources()):
		return t, wire.Errorf(wire.UnknownTopicOrPartition,
			"the dead letter topic %.300q of share group %.300q does not exist: "+
				"create it with %s=true, or set %s=true on the brokers",
			t.Name, group, settings.KeyDeadLetters, settings.KeyCreateDeadLetterTopics)
	case strings.HasPrefix(t.Name, "__"):
		return t, wire.Errorf(wire.InvalidTopic, "the dead letter topic %.300q of share group %.300q is an internal topic: set another one", t.Name, group)
	case !t.Missing && !l.topics.with(topic).DeadLetters:
		return t, wire.Errorf(wire.TopicAuthorizationFailed,
			"topic %.300q does not accept the dead letters of share group %.300q: set %s=true for this topic",
			t.Name, group, settings.KeyDeadLetters)
	case !strings.HasPrefix(t.Name, prefix):
		return t, wire.Errorf(wire.InvalidTopic,
			"the name of the dead letter topic %.300q of share group %.300q does not begin with %q, as %s requires",
			t.Name, group, prefix, settings.KeyDeadLetterPrefix)
	}
	return t, nil
}
