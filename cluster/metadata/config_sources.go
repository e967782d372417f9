package metadata

import (
	"iter"
	"math"
	"strconv"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// A configuration can be set in several sources. The first source that has a value wins:
//
//	topic or group  ->  kept by the topic  ->  this broker  ->  all brokers  ->  static configuration of this broker  ->  default
//
// The metadata log has the first four sources. If a source has values for several synonyms of a key, the first synonym wins.

// sources has the settings that apply where a topic or group sets no value of its own.
type sources struct {
	broker  []Setting         // dynamic settings of this broker
	cluster []Setting         // dynamic settings of all brokers
	static  map[string]string // configuration that this broker was started with
	topic   Defaults          // zero unless the sources are those of one topic
}

// of returns the sources of a topic with the given defaults.
func (src sources) of(defaults Defaults) sources {
	src.topic = defaults
	return src
}

// sources returns the dynamic settings that apply to all brokers, and the given static configuration of one broker. The static
// configuration can be nil.
func (img *Image) sources(static map[string]string) sources {
	return sources{cluster: img.clusterConfigs, static: static}
}

// ownBrokerConfigs returns the dynamic settings of one broker.
func (img *Image) ownBrokerConfigs(id wire.BrokerID) []Setting {
	for _, c := range img.brokerConfigs {
		if c.broker == id {
			return c.settings
		}
	}
	return nil
}

// value is the value that a key has in one source.
type value struct {
	name   string // the key or its synonym, whichever the source sets
	value  string
	source wire.ConfigSource
	factor int64 // multiplier that converts the value into the unit of the key; 0 means 1
}

// number returns the value in the unit of the key. A negative value has a special meaning, so it is not converted.
func (v value) number() int64 {
	n, err := strconv.ParseInt(v.value, 10, 64)
	if err != nil || n < 0 || v.factor == 0 {
		return n
	}
	if n > math.MaxInt64/v.factor {
		return math.MaxInt64
	}
	return n * v.factor
}

// text returns the value in the unit of the key.
func (v value) text() string {
	if v.factor == 0 {
		return v.value
	}
	return strconv.FormatInt(v.number(), 10)
}

// all yields the values that a key has in all sources, the value in force first. The parameter "own" has the settings of the
// topic or group itself.
func (src sources) all(k *settings.Key, own []Setting) iter.Seq[value] {
	return func(yield func(value) bool) {
		if v, ok := setting(own, k.Name); ok && !yield(value{name: k.Name, value: v, source: wire.SourceDynamicTopic}) {
			return
		}
		if v, ok := setting(src.topic.Kept, k.Name); ok { // no request removes this value, so the other sources never apply
			yield(value{name: k.Name, value: v, source: wire.SourceDefault})
			return
		}
		for _, level := range []struct {
			source wire.ConfigSource
			get    func(name string) (string, bool)
		}{
			{wire.SourceDynamicBroker, func(name string) (string, bool) { return setting(src.broker, name) }},
			{wire.SourceDynamicDefaultBroker, func(name string) (string, bool) { return setting(src.cluster, name) }},
			{wire.SourceStaticBroker, func(name string) (string, bool) { v, ok := src.static[name]; return v, ok }},
		} {
			if k.ClusterOnly && level.source != wire.SourceDynamicDefaultBroker {
				continue
			}
			for _, s := range k.Synonyms {
				if v, ok := level.get(s.Name); ok && !yield(value{s.Name, v, level.source, s.Factor}) {
					return
				}
			}
		}
		src.yieldDefault(k, yield)
	}
}

// yieldDefault yields the default of the topic, or that of the first synonym that has one, or else that of the key itself.
func (src sources) yieldDefault(k *settings.Key, yield func(value) bool) {
	if k.Name == settings.KeyMinISR && src.topic.MinISR == MinISRTwo {
		yield(value{name: k.Name, value: "2", source: wire.SourceDefault})
		return
	}
	for _, s := range k.Synonyms {
		if b, known := settings.LookupBrokerKey(s.Name); known && !b.Unset {
			yield(value{s.Name, b.Default, wire.SourceDefault, s.Factor})
			return
		}
	}
	if !k.Unset {
		yield(value{name: k.Name, value: k.Default, source: wire.SourceDefault})
	}
}

// inForce returns the value in force, or false if the key has none.
func (src sources) inForce(k *settings.Key, own []Setting) (value, bool) {
	for v := range src.all(k, own) {
		return v, true
	}
	return value{}, false
}

// topicValue returns the value in force of a topic key.
func topicValue(key string, own []Setting, src sources) value {
	k, _ := settings.LookupTopicKey(key)
	v, _ := src.inForce(k, own)
	return v
}

// brokerNumber returns the value in force of a numeric broker key, or -1 if the key has no value.
func brokerNumber(key string, src sources) int64 {
	k, _ := settings.LookupBrokerKey(key)
	v, ok := src.inForce(k, nil)
	if !ok {
		return -1
	}
	return v.number()
}

// brokerBool returns the value in force of a boolean broker key.
func brokerBool(key string, src sources) bool {
	k, _ := settings.LookupBrokerKey(key)
	v, _ := src.inForce(k, nil)
	yes, _ := settings.ParseBool(v.value)
	return yes
}
