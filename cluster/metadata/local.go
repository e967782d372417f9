package metadata

import (
	"reflect"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// Local is the image as one broker sees it. It adds the static configuration of that broker, which the dynamic configuration in
// the image overrides. A Local is cheap to make, so a broker makes one for each image.
type Local struct {
	*Image
	Self wire.BrokerID
	// Linked reports whether this broker has a link to the given incarnation of another broker. It is nil if the links are
	// unknown. Several goroutines may call it.
	Linked func(wire.BrokerID, wire.Incarnation) bool
	static map[string]string
	topics *topicDefaults
	policy *access.Policy // has no effect unless authorizer is true
	// authorizer says whether the broker checks the permissions of its clients.
	authorizer bool
}

var (
	_ wire.View = (*Image)(nil)
	_ wire.View = (*Local)(nil)
)

// Local returns the image as a broker sees it. The static configuration comes from the broker's file, flags and
// environment. The caller has validated it and must not change it afterwards.
func (img *Image) Local(self wire.BrokerID, static map[string]string) *Local {
	l := &Local{Image: img, Self: self, static: static}
	l.topics = defaultsFrom(l.sources())
	l.policy, l.authorizer = l.accessPolicy()
	return l
}

// Topic returns a topic by name. Its Limits take the static configuration of this broker into account.
func (l *Local) Topic(name string) (wire.Topic, bool) { return l.view(l.topicByName(name)) }

// TopicByID returns a topic by id, with the same Limits as Topic.
func (l *Local) TopicByID(id wire.TopicID) (wire.Topic, bool) { return l.view(l.topicByID(id)) }

func (l *Local) view(t *topic) (wire.Topic, bool) {
	if t == nil {
		return wire.Topic{}, false
	}
	return t.view(l.topics), true
}

// TopicConfig returns the configuration that is in force for a topic on this broker.
func (l *Local) TopicConfig(id wire.TopicID) (TopicConfig, bool) {
	t := l.topicByID(id)
	if t == nil {
		return TopicConfig{}, false
	}
	config := l.topics.with(t)
	config.Held = l.held(t)
	return config, true
}

// ConfiguresPartitionsAs reports whether the settings of brokers have the same effect on partitions as in another image: topics have
// the same defaults and holds, and replication has the same throttles.
func (l *Local) ConfiguresPartitionsAs(other *Local) bool {
	for _, b := range l.brokers {
		if l.followerRate(b.ID) != other.followerRate(b.ID) {
			return false
		}
	}
	sameDefaults := reflect.DeepEqual(l.topics, other.topics) && reflect.DeepEqual(l.defaults, other.defaults)
	return sameDefaults && l.LeaderRate() == other.LeaderRate() && slices.Equal(l.restore.holds, other.restore.holds)
}

// Value returns the value that is in force for a broker key, or false if the key has no value.
func (l *Local) Value(key string) (string, bool) {
	k, known := settings.LookupBrokerKey(key)
	if !known {
		return "", false
	}
	v, ok := l.sources().inForce(k, nil)
	return v.value, ok
}

// Number returns the value that is in force for a broker key whose values are numbers.
func (l *Local) Number(key string) int64 { return brokerNumber(key, l.sources()) }

// Millis returns the value that is in force for a broker key whose values are times in milliseconds.
func (l *Local) Millis(key string) time.Duration {
	return time.Duration(l.Number(key)) * time.Millisecond
}

// ProducerExpiry returns how long a partition keeps the state of an idempotent producer after its last batch.
func (l *Local) ProducerExpiry() time.Duration {
	return durationOrMax(l.Number("producer.id.expiration.ms"))
}

func (l *Local) sources() sources {
	return sources{broker: l.ownBrokerConfigs(l.Self), cluster: l.clusterConfigs, static: l.static}
}
