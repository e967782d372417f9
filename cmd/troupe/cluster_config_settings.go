package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// settingJSON is an entry of "cluster config list --json": a key with a value. Brokers with different values have an entry each.
type settingJSON struct {
	Key     string  `json:"key"`
	Value   *string `json:"value"`   // null if the value is hidden, or if there is none
	Default *string `json:"default"` // null if there is none
	Origin  string  `json:"origin"`  // where the value was set; see origins and originTopicDefault
	SetBy   string  `json:"set_by"`  // key that gives the value: retention.ms of a topic can come from log.retention.ms of the broker
	Effect  string  `json:"effect"`  // when a change has an effect; see effectOf
	Brokers []int32 `json:"brokers,omitempty"`
	Meaning string  `json:"meaning"`

	sources []wire.ConfigSynonym // all values, the one in force first
}

// The map origins has the places where a value can be set, with the names that "troupe cluster config" shows.
var origins = map[client.ConfigSource]string{
	wire.SourceDynamicTopic:         "topic",
	wire.SourceDynamicGroup:         "group",
	wire.SourceDynamicBroker:        "broker",
	wire.SourceDynamicDefaultBroker: "all brokers",
	wire.SourceStaticBroker:         "start",
	wire.SourceDynamicBrokerLogger:  "log",
	wire.SourceDefault:              "default",
}

// originTopicDefault is the origin of a default of one topic that differs from the value of the brokers.
const originTopicDefault = "topic default"

// isTopicDefault reports whether the first of some values, in the order of their precedence, is a default of one topic. Brokers list
// the values that such a default overrides after it. Any other default is the last value.
func isTopicDefault(values []wire.ConfigSynonym) bool {
	return len(values) > 1 && values[0].Source == wire.SourceDefault
}

// The effects of a change.
const (
	effectNow     = "at once"
	effectRestart = "after restart"
	effectFixed   = "fixed"
	effectNone    = "none"
)

// effectOf returns when a change of a configuration key has an effect. A read-only key of a topic never changes. A read-only key of a broker
// changes when the broker restarts with another configuration file.
func effectOf(e *client.ConfigEntry, t wire.ConfigResourceType) string {
	switch {
	case strings.HasPrefix(e.Doc, "No effect"):
		return effectNone
	case e.ReadOnly && t == wire.ConfigTopic:
		return effectFixed
	case e.ReadOnly:
		return effectRestart
	}
	return effectNow
}

func newSetting(e *client.ConfigEntry, t wire.ConfigResourceType) settingJSON {
	s := settingJSON{
		Key: e.Name, Value: e.Value, Origin: cmp.Or(origins[e.Source], "unknown"), SetBy: e.Name, Effect: effectOf(e, t), Meaning: e.Doc,
		sources: e.Synonyms,
	}
	if len(e.Synonyms) > 0 {
		s.SetBy = e.Synonyms[0].Name
	}
	if isTopicDefault(e.Synonyms) {
		s.Origin = originTopicDefault
	}
	if at := slices.IndexFunc(e.Synonyms, func(v wire.ConfigSynonym) bool { return v.Source == wire.SourceDefault }); at >= 0 {
		s.Default = inUnitOf(e.Name, e.Synonyms[at])
	}
	return s
}

// inUnitOf returns the value of a synonym in the unit of the key. For example, log.retention.hours is a synonym of the
// key retention.ms.
func inUnitOf(key string, v wire.ConfigSynonym) *string {
	if v.Value == nil {
		return nil
	}
	return new(amount.Convert(v.Name, *v.Value, key))
}

// isChanged reports whether somebody has set the value, or the topic has another default than the brokers.
func (s *settingJSON) isChanged() bool {
	return s.Origin != origins[wire.SourceDefault] && s.Origin != "unknown"
}

// showValue returns a value for people, such as 604800000 (7d).
func showValue(key string, value *string) string {
	switch {
	case value == nil:
		return "-"
	case *value == "":
		return `""`
	}
	if short := amount.Readable(key, *value); short != "" {
		return *value + " (" + short + ")"
	}
	return *value
}

// brokerSettings has the settings of one broker.
type brokerSettings struct {
	broker   int32
	settings []settingJSON
}

// mergeBrokers returns the settings of several brokers, sorted by key. Brokers with the same value from the same origin share an entry.
func mergeBrokers(brokers []brokerSettings) (merged []settingJSON) {
	for _, b := range brokers {
		for _, s := range b.settings {
			at := slices.IndexFunc(merged, func(m settingJSON) bool {
				return m.Key == s.Key && m.Origin == s.Origin && m.SetBy == s.SetBy && showValue(s.Key, m.Value) == showValue(s.Key, s.Value)
			})
			if at < 0 {
				merged, at = append(merged, s), len(merged)
			}
			merged[at].Brokers = append(merged[at].Brokers, b.broker)
		}
	}
	slices.SortStableFunc(merged, func(a, b settingJSON) int { return strings.Compare(a.Key, b.Key) })
	return merged
}

// precedence returns the rank of an origin, from 1. If several origins have a value, the value of the lowest rank is in
// force. The rank of most origins is their number in Kafka's protocol.
func precedence(source client.ConfigSource) client.ConfigSource {
	if source == wire.SourceDynamicGroup || source == wire.SourceDynamicBrokerLogger {
		return 1
	}
	return source
}

// isSetIn reports whether the setting has a value of its own in the source.
func (s *settingJSON) isSetIn(source client.ConfigSource) bool {
	return slices.ContainsFunc(s.sources, func(v wire.ConfigSynonym) bool { return v.Name == s.Key && v.Source == source })
}

// after returns the value that is in force after a change in one source. The change sets the value, or removes it if
// value is nil.
func (s *settingJSON) after(source client.ConfigSource, value *string) *string {
	for _, v := range s.sources {
		switch {
		case value != nil && precedence(v.Source) >= precedence(source):
			return value
		case v.Source == source && v.Name == s.Key: // removed
		default:
			return inUnitOf(s.Key, v)
		}
	}
	return value
}
