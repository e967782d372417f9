package metadata

import (
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// TopicConfigEntries returns the configuration that a topic has on this broker, sorted by key, as DescribeConfigs shows it. It
// returns nil if the topic does not exist.
func (l *Local) TopicConfigEntries(name string) []wire.ConfigEntry {
	t := l.topicByName(name)
	if t == nil {
		return nil
	}
	return topicEntries(t, l.sources())
}

// BrokerConfigEntries returns the configuration of this broker, sorted by key. It omits keys that have neither an
// effect nor a value. As in Kafka, the result has all settings that the broker was started with, also those for one listener.
func (l *Local) BrokerConfigEntries() []wire.ConfigEntry {
	keys := settings.BrokerKeys()
	entries := make([]wire.ConfigEntry, 0, len(keys))
	for i := range keys {
		k := &keys[i]
		e := l.sources().entry(k, nil, k.Update == settings.ReadOnly)
		if k.Name == settings.KeyDefaultReplicationFactor && e.Value == nil {
			factor := strconv.Itoa(l.defaultReplicationFactor(l.sources()))
			e.Value, e.Synonyms = &factor, []wire.ConfigSynonym{{Name: k.Name, Value: &factor, Source: wire.SourceDefault}}
		}
		if e.Value != nil || k.Effect == settings.HasEffect {
			entries = append(entries, e)
		}
	}
	for key, value := range l.static {
		if _, known := settings.LookupBrokerKey(key); !known {
			entries = append(entries, unlistedEntry(key, value))
		}
	}
	slices.SortFunc(entries, func(a, b wire.ConfigEntry) int { return strings.Compare(a.Name, b.Name) })
	return entries
}

// unlistedEntry returns the entry of a static setting that is not in the table of keys. This is a setting for one listener, or one of
// Troupe's own keys, such as cluster.listener.
func unlistedEntry(key, value string) wire.ConfigEntry {
	k := settings.Key{Name: key, Type: wire.TypeString, Unset: true}
	for _, general := range settings.SecurityKeys() {
		if strings.HasSuffix(key, "."+general.Name) {
			k.Type, k.Sensitive, k.Doc = general.Type, general.Sensitive, general.Doc
		}
	}
	k.Synonyms = []settings.Synonym{{Name: key}}
	return sources{static: map[string]string{key: value}}.entry(&k, nil, true)
}

// GroupConfigEntries returns the configuration of a group, sorted by key. The group need not exist.
func (l *Local) GroupConfigEntries(group wire.GroupID) []wire.ConfigEntry {
	own := l.GroupSettings(group)
	keys := settings.GroupKeys()
	entries := make([]wire.ConfigEntry, 0, len(keys))
	for i := range keys {
		e := l.sources().entry(&keys[i], own, false)
		if e.Source == wire.SourceDynamicTopic { // entry returns this source for topics and groups alike
			e.Source, e.Synonyms[0].Source = wire.SourceDynamicGroup, wire.SourceDynamicGroup
		}
		entries = append(entries, e)
	}
	return entries
}

// ClusterConfigEntries returns the settings that all brokers share, sorted by key.
func (img *Image) ClusterConfigEntries() []wire.ConfigEntry {
	entries := make([]wire.ConfigEntry, 0, len(img.clusterConfigs))
	for _, s := range img.clusterConfigs {
		if k, known := settings.LookupBrokerKey(s.Key); known {
			entries = append(entries, img.sources(nil).entry(k, nil, false))
		}
	}
	return entries
}

func topicEntries(t *topic, src sources) []wire.ConfigEntry {
	keys := settings.TopicKeys()
	entries := make([]wire.ConfigEntry, 0, len(keys))
	for i := range keys {
		k := &keys[i]
		e := src.of(t.defaults).entry(k, t.configs, false)
		e.Synonyms = append(e.Synonyms, src.overriddenBy(t.defaults, k)...)
		switch {
		case k.Name == settings.KeyDurability:
			entries = append(entries, durabilityEntry(e, t))
		case !k.Unset || e.Value != nil:
			entries = append(entries, e)
		}
	}
	return entries
}

// overriddenBy returns the values of the brokers for a key, if a default of the topic replaces them with another value. So a synonym
// after one from SourceDefault shows that this default is the topic's. Kafka's protocol has no source for such a default.
func (src sources) overriddenBy(defaults Defaults, k *settings.Key) []wire.ConfigSynonym {
	if _, kept := setting(defaults.Kept, k.Name); !kept && k.Name != settings.KeyMinISR {
		return nil
	}
	if topicValue(k.Name, nil, src.of(defaults)).text() == topicValue(k.Name, nil, src).text() {
		return nil
	}
	return src.entry(k, nil, false).Synonyms
}

// durabilityEntry returns the entry with the durability that the topic was created with. If the brokers have another one now, that
// durability is a default of the topic.
func durabilityEntry(e wire.ConfigEntry, t *topic) wire.ConfigEntry {
	e.ReadOnly = true
	value := t.durability()
	if *e.Value == value {
		return e
	}
	var overridden []wire.ConfigSynonym // as in overriddenBy
	if e.Source != wire.SourceDynamicTopic {
		e.Source = wire.SourceDefault
		overridden = e.Synonyms
	}
	e.Value = &value
	e.Synonyms = append([]wire.ConfigSynonym{{Name: e.Name, Value: &value, Source: e.Source}}, overridden...)
	return e
}

// durability returns the value of that key, which was fixed when the topic was created.
func (t *topic) durability() string {
	if t.replicated {
		return "replicated"
	}
	return "fsync"
}

// entry returns the entry of one key: the value in force, and the values of all its synonyms.
func (src sources) entry(k *settings.Key, own []Setting, readOnly bool) wire.ConfigEntry {
	e := wire.ConfigEntry{
		Name: k.Name, Type: k.Type, ReadOnly: readOnly, Sensitive: k.Sensitive, Doc: k.Doc, Source: wire.SourceDefault,
	}
	for v := range src.all(k, own) {
		if e.Synonyms == nil {
			e.Source = v.source
			if !k.Sensitive {
				text := v.text()
				e.Value = &text
			}
		}
		synonym := wire.ConfigSynonym{Name: v.name, Source: v.source}
		if !k.Sensitive {
			synonym.Value = &v.value
		}
		e.Synonyms = append(e.Synonyms, synonym)
	}
	return e
}
