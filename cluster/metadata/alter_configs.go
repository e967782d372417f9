package metadata

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// AlterConfigs changes configurations, as Kafka's IncrementalAlterConfigs does. A change with Replace also removes all other
// settings of the resource, as Kafka's older AlterConfigs does. Each resource is changed or refused independently of the others.
// The reply is a []error in the order of Changes, with nil for each resource that was changed.
type AlterConfigs struct {
	Changes      []wire.AlterConfigs
	ValidateOnly bool
}

// Decide implements Command.
func (c AlterConfigs) Decide(img *Image, env Env) Decision {
	a := alteration{img: img, static: env.Static, nextTopics: make(map[TopicNumber][]Setting), nextCluster: img.clusterConfigs}
	asked := make(map[wire.ConfigResource]int, len(c.Changes))
	for _, res := range c.Changes {
		asked[res.Resource]++
	}
	var records []Record
	reply := make([]error, len(c.Changes))
	for i, res := range c.Changes {
		if asked[res.Resource] > 1 {
			reply[i] = wire.Errorf(wire.InvalidRequest, "%s is listed more than once", describe(res.Resource))
			continue
		}
		rec, err := a.alter(res)
		if err != nil {
			reply[i] = err
			continue
		}
		if rec != nil {
			records = append(records, rec)
		}
	}
	if c.ValidateOnly {
		return Decision{Reply: reply}
	}
	return Decision{Records: append(records, a.followMinISR()...), Reply: reply}
}

func describe(res wire.ConfigResource) string {
	switch {
	case res.Type == wire.ConfigTopic:
		return "topic " + res.Name
	case res.Type == wire.ConfigGroup:
		return "group " + res.Name
	case res.Type == wire.ConfigBroker && res.Name == "":
		return "the default of all brokers"
	case res.Type == wire.ConfigBroker:
		return "broker " + res.Name
	}
	return "resource " + res.Name
}

// alteration is the state of AlterConfigs.Decide, which handles one resource after the other.
type alteration struct {
	img                *Image
	static             map[string]string
	nextTopics         map[TopicNumber][]Setting // settings after the command, of the topics that it changes
	nextCluster        []Setting                 // settings of all brokers after the command
	changesMinISR      bool                      // the command sets, changes or removes min.insync.replicas of a resource
	addedGroupSettings int                       // number of settings that the request adds to groups
}

// resource is what an alteration changes: a topic, a group, a broker, or the default of all brokers.
type resource struct {
	settings []Setting
	topic    *topic // nil if the resource is not a topic
	lookup   func(name string) (*settings.Key, bool)
	allowed  func(key *settings.Key) error
	unknown  func(name string) error
	// validate checks settings that depend on each other, if one of them changes. It may be nil.
	validate func(next []Setting, changed func(key string) bool) error
}

func (a *alteration) alter(m wire.AlterConfigs) (Record, error) {
	res, err := a.find(m.Resource)
	if err != nil {
		return nil, err
	}
	var set []Setting
	var unset []string
	named := make(map[string]bool, len(m.Changes))
	for _, change := range m.Changes {
		if named[change.Name] {
			return nil, wire.Errorf(wire.InvalidRequest, "configuration %.300s is listed more than once", change.Name)
		}
		named[change.Name] = true
		if change.Op == wire.OpDelete {
			// A key that is unknown or not set causes no error, because Kafka's tools remove every key that they may have set before.
			if _, isSet := setting(res.settings, change.Name); isSet {
				unset = append(unset, change.Name)
			}
			continue
		}
		key, known := res.lookup(change.Name)
		if !known {
			return nil, res.unknown(change.Name)
		}
		if err := res.allowed(key); err != nil {
			return nil, err
		}
		value, err := a.value(res, key, change)
		if err != nil {
			return nil, err
		}
		set = append(set, a.img.storable(change.Name, value))
	}
	if m.Replace {
		for _, s := range res.settings {
			if !named[s.Key] && !a.outlastsReplace(m.Resource, s) {
				unset = append(unset, s.Key)
			}
		}
	}
	slices.SortFunc(set, func(x, y Setting) int { return cmp.Compare(x.Key, y.Key) })
	slices.Sort(unset)
	next := changedSettings(res.settings, set, unset)
	if res.validate != nil {
		changed := func(key string) bool { return named[key] || slices.Contains(unset, key) }
		if err := res.validate(next, changed); err != nil {
			return nil, err
		}
	}
	if res.topic != nil {
		set, unset = keepNeeded(a.img.neededSettings(res.topic), set, unset)
		next = changedSettings(res.settings, set, unset)
	}
	if slices.Equal(next, res.settings) {
		return nil, nil
	}
	if m.Resource.Type == wire.ConfigGroup {
		return groupRecord(m.Resource.Name, set, unset), nil
	}
	a.note(m.Resource.Name, res, next)
	return &ConfigChanged{Resource: m.Resource, Set: set, Unset: unset}, nil
}

// note keeps the next settings of a topic or of all brokers for followMinISR.
func (a *alteration) note(name string, res resource, next []Setting) {
	before, _ := setting(res.settings, settings.KeyMinISR)
	after, _ := setting(next, settings.KeyMinISR)
	a.changesMinISR = a.changesMinISR || before != after
	switch {
	case res.topic != nil:
		a.nextTopics[res.topic.number] = next
	case name == "":
		a.nextCluster = next
	}
}

// outlastsReplace reports whether a setting stays although a request with Replace does not name it. These are the settings that
// FoundCluster writes, and of which a tool knows nothing: balance.mode, and the values from the configuration of the brokers.
func (a *alteration) outlastsReplace(res wire.ConfigResource, s Setting) bool {
	if res != (wire.ConfigResource{Type: wire.ConfigBroker}) {
		return false
	}
	key, known := settings.LookupBrokerKey(s.Key)
	return s.Key == settings.KeyBalanceMode || known && key.ClusterOnly && a.static[s.Key] == s.Value
}

// keepNeeded returns a change in which the removal of a needed setting brings back the needed value.
//
// Kafka: removes the setting. Without cleanup.policy=compact, retention then deletes the offsets of groups.
func keepNeeded(needed, set []Setting, unset []string) (nextSet []Setting, nextUnset []string) {
	for _, key := range unset {
		if value, isNeeded := setting(needed, key); isNeeded {
			set = changedSettings(set, []Setting{{key, value}}, nil)
		} else {
			nextUnset = append(nextUnset, key)
		}
	}
	return set, nextUnset
}

// find returns the resource that a request names.
func (a *alteration) find(res wire.ConfigResource) (resource, error) {
	switch res.Type {
	case wire.ConfigTopic:
		if err := ValidateTopicName(res.Name); err != nil {
			return resource{}, err
		}
		t := a.img.topicByName(res.Name)
		if t == nil {
			return resource{}, wire.Errorf(wire.UnknownTopicOrPartition, "topic %s does not exist", res.Name)
		}
		src := a.sources().of(t.defaults)
		return resource{
			settings: t.configs, topic: t, lookup: settings.LookupTopicKey,
			allowed: func(*settings.Key) error { return nil },
			unknown: settings.UnknownTopicKey,
			validate: func(next []Setting, changed func(string) bool) error {
				return cmp.Or(t.checkCopiedSettings(next), a.img.checkOwnedSettings(t, next), validateCompactionLags(next, src, changed),
					a.img.validateTiering(t.name, t.configs, next, src), a.img.validateGainedSettings(t.configs, next))
			},
		}, nil
	case wire.ConfigGroup:
		return a.findGroup(res.Name)
	case wire.ConfigBroker:
		r := resource{
			settings: a.img.allBrokersSettings(), lookup: settings.LookupBrokerKey, allowed: dynamic(res.Name == ""),
			unknown: settings.UnknownBrokerKey,
		}
		if res.Name == "" {
			return r, nil
		}
		id, ok := parseBrokerID(res.Name)
		if !ok {
			return resource{}, wire.Errorf(wire.InvalidRequest, "%.300q is not a broker id", res.Name)
		}
		if a.img.broker(id) == nil {
			return resource{}, brokerUnknown(id)
		}
		r.settings = a.img.ownBrokerConfigs(id)
		return r, nil
	default:
		return resource{}, wire.Errorf(wire.InvalidRequest, "resources of type %d have no configurations", res.Type)
	}
}

// dynamic returns a function that checks whether a broker key can be set while brokers run. allBrokers says whether the
// key is set for all brokers.
func dynamic(allBrokers bool) func(*settings.Key) error {
	return func(key *settings.Key) error {
		switch {
		case key.Update == settings.ReadOnly:
			return wire.Errorf(wire.InvalidRequest,
				"%s cannot be changed while the broker runs: "+
					"change the configuration of the broker and restart the broker", key.Name)
		case key.Update == settings.ClusterWide && !allBrokers:
			return wire.Errorf(wire.InvalidConfig, "%s has one value for the whole cluster and cannot be set for one broker", key.Name)
		}
		return nil
	}
}

// value returns the value that a key has after the change. The change sets the key, adds items to the key's list, or
// removes items from that list.
func (a *alteration) value(res resource, key *settings.Key, change wire.ConfigChange) (string, error) {
	if change.Value == nil {
		return "", wire.Errorf(wire.InvalidRequest, "configuration %s has no value", key.Name)
	}
	if settings.IsBalanceKey(key.Name) && !a.img.Balances() {
		return "", ErrBalanceNeedsUpgrade
	}
	value := *change.Value
	switch change.Op {
	case wire.OpSet:
	case wire.OpAppend, wire.OpSubtract:
		if key.Type != wire.TypeList {
			return "", wire.Errorf(wire.InvalidConfig, "%s is not a list: set it to a new value instead", key.Name)
		}
		value = a.changedList(res, key, change)
	default:
		return "", wire.Errorf(wire.InvalidRequest, "unknown operation %d on a configuration", change.Op)
	}
	value = key.Canonical(value)
	if err := key.Validate(value); err != nil {
		return "", err
	}
	if key.Name == settings.KeyDurability {
		return value, fixedDurability(res, value)
	}
	return value, nil
}

// fixedDurability refuses to change the durability of an existing topic. After such a change, the older records of the
// topic would have another guarantee than the newer ones.
func fixedDurability(res resource, value string) error {
	if res.topic == nil || (value == "replicated") == res.topic.replicated {
		return nil
	}
	return wire.Errorf(wire.InvalidConfig, "the durability of a topic is fixed when it is created: create another topic")
}

// inherited returns the value that a key has when the resource does not set it.
func (a *alteration) inherited(res resource, key *settings.Key) string {
	src := a.sources()
	if res.topic != nil {
		src = src.of(res.topic.defaults)
	}
	v, _ := src.inForce(key, nil)
	return v.value
}

func (a *alteration) sources() sources { return a.img.sources(a.static) }

// changedList returns the current list with items added or removed.
func (a *alteration) changedList(res resource, key *settings.Key, change wire.ConfigChange) string {
	current, own := setting(res.settings, key.Name)
	if !own {
		current = a.inherited(res, key)
	}
	items := settings.SplitList(current)
	for _, item := range settings.SplitList(*change.Value) {
		at := slices.Index(items, item)
		switch {
		case change.Op == wire.OpAppend && at < 0:
			items = append(items, item)
		case change.Op == wire.OpSubtract && at >= 0:
			items = slices.Delete(items, at, at+1)
		}
	}
	return strings.Join(items, ",")
}

// followMinISR returns the records that a change of min.insync.replicas needs besides the settings themselves.
func (a *alteration) followMinISR() []Record {
	if !a.changesMinISR {
		return nil
	}
	defaults := defaultsFrom(sources{cluster: a.nextCluster})
	var changes []PartitionChange
	var rising []*topic
	changesCluster := !slices.Equal(a.nextCluster, a.img.clusterConfigs)
	for t := range a.img.topics.all() {
		configs, changed := a.nextTopics[t.number]
		if !changed && !changesCluster {
			continue
		}
		next := *t
		if changed {
			next.configs = configs
		}
		if defaults.with(&next).MinISR != a.img.minISR(t) {
			changes = append(changes, t.clearELRs()...)
		}
		if a.img.hasTopicDefaults() && t.risesUnnoticed(next.configs, a.nextCluster) {
			rising = append(rising, t)
		}
	}
	return append(partitionsChanged(changes), minISRRaised(rising)...)
}

// clearELRs empties the ELRs of a topic whose min.insync.replicas changes. The old minimum decided which replicas are
// in these ELRs (KIP-966). A partition without a leader keeps its ELR, because perhaps no other replica can lead. The replicas
// in such an ELR stay complete, since nothing is committed without a leader.
//
// Kafka: also clears the ELR of a partition without a leader, which then needs an unclean election.
func (t *topic) clearELRs() (changes []PartitionChange) {
	for p := range t.all {
		if p.leader != noLeader && (p.elr != 0 || p.lastKnownELR != 0) {
			p.elr, p.lastKnownELR = 0, 0
			changes = append(changes, p.change())
		}
	}
	return changes
}
