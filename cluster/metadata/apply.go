package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// ErrMismatch is wrapped by every error about a record that does not fit the image. The controller makes each record for its
// own image. If a record does not fit the image of a broker, this image differs from the controller's, and the broker must not
// apply any more entries.
var ErrMismatch = errors.New("metadata record does not fit the image")

func mismatch(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrMismatch}, args...)...)
}

// Apply applies the records of the log entry at an index. It returns the new image and its differences from img, which
// stays unchanged. The caller must not change the records afterwards.
func (img *Image) Apply(index uint64, records []Record) (*Image, Delta, error) {
	if index <= img.index {
		return nil, Delta{}, mismatch("entry %d follows entry %d, but the indexes of entries must ascend", index, img.index)
	}
	d := &draft{Image: *img}
	d.index = index
	for i, rec := range records {
		if err := rec.apply(d); err != nil {
			return nil, Delta{}, fmt.Errorf("entry %d, record %d (kind %d): %w", index, i, rec.kind(), err)
		}
	}
	next := &d.Image
	return next, Diff(img, next), nil
}

// draft is an image under construction. At first, the draft and the previous image point to the same data. A
// change never writes to this data: it replaces the data with a changed copy.
type draft struct {
	Image
	ownBrokers bool // whether the list of brokers is a copy that can be changed
}

func (*ignored) apply(*draft) error { return nil }

func (r *ClusterCreated) apply(d *draft) error {
	if d.clusterID != "" {
		return mismatch("cluster %s exists already", d.clusterID)
	}
	if r.ClusterID == "" {
		return mismatch("the cluster has no id")
	}
	d.clusterID = r.ClusterID
	return nil
}

func (r *FeatureLevelChanged) apply(d *draft) error {
	i, found := slices.BinarySearchFunc(d.features, r.Feature, func(f Feature, name string) int {
		return strings.Compare(f.Name, name)
	})
	d.features = slices.Clone(d.features)
	if found {
		d.features[i].Level = r.Level
	} else {
		d.features = slices.Insert(d.features, i, Feature{r.Feature, r.Level})
	}
	return nil
}

func (r *ProducerIDsAllocated) apply(d *draft) error {
	if r.First != d.nextProducerID || r.Count <= 0 {
		return mismatch("the record allocates %d producer ids, beginning with %d, but the next free id is %d", r.Count, r.First, d.nextProducerID)
	}
	d.nextProducerID += wire.ProducerID(r.Count)
	return nil
}

func (r *TopicCreated) apply(d *draft) error {
	switch {
	case r.Topic != d.nextTopic:
		return mismatch("the new topic has number %d, but the next free number is %d", r.Topic, d.nextTopic)
	case r.Name == "" || r.ID.IsZero():
		return mismatch("the new topic needs a name and an id, but has name %q and id %s", r.Name, r.ID)
	case d.topicByName(r.Name) != nil:
		return mismatch("topic %q exists already", r.Name)
	case d.topicByID(r.ID) != nil:
		return mismatch("topic id %s is in use", r.ID)
	case !slices.IsSortedFunc(r.Configs, func(a, b Setting) int { return cmp.Compare(a.Key, b.Key) }):
		return mismatch("the configurations of topic %q are not sorted", r.Name)
	case !orderedSettings(r.Defaults.Kept):
		return mismatch("the defaults of topic %q are not sorted", r.Name)
	}
	t := &topic{number: r.Topic, id: r.ID, name: r.Name, replicated: r.Replicated, defaults: r.Defaults, configs: r.Configs}
	added, err := d.newPartitions(t, r.Partitions)
	if err != nil {
		return err
	}
	d.addTopic(t.withPartitions(added))
	d.nextTopic = r.Topic + 1
	return nil
}

// addTopic adds a topic to the image, and to the lists in which topics are found by name, id or broker.
func (d *draft) addTopic(t *topic) {
	d.topics = d.topics.with(t, atTopic(t.number))
	d.names = d.names.with(nameRef{t.name, t.number}, atName(t.name))
	d.ids = d.ids.with(idRef{t.id, t.number}, atID(t.id))
	if key, can := collisionKey(t.name); can {
		d.collisions = d.collisions.with(nameRef{key, t.number}, atName(key))
	}
	d.partitions += int(t.partitions)
	d.updateLists(t)
	d.indexHosts(t)
}

func (r *TopicDeleted) apply(d *draft) error {
	t := d.topic(r.Topic)
	if t == nil {
		return mismatch("topic %d does not exist", r.Topic)
	}
	d.topics = d.topics.without(atTopic(t.number))
	d.names = d.names.without(atName(t.name))
	d.ids = d.ids.without(atID(t.id))
	d.rememberDeletion(t.id)
	if key, can := collisionKey(t.name); can {
		d.collisions = d.collisions.without(atName(key))
	}
	d.leaderless = d.leaderless.without(atNumber(t.number))
	d.reassigning = d.reassigning.without(atNumber(t.number))
	d.partitions -= int(t.partitions)
	d.dropBalancing(t.number)
	d.dropTiers(t)
	d.dropReports(func(rep report) bool { return rep.Topic == t.number })
	for _, id := range t.hosts() {
		b := *d.broker(id)
		b.topics = b.topics.without(atNumber(t.number))
		b.dropReplicas(func(ref PartitionRef) bool { return ref.Topic == t.number })
		d.setBroker(&b)
	}
	return nil
}

func (r *PartitionsAdded) apply(d *draft) error {
	t := d.topic(r.Topic)
	if t == nil || t.partitions != r.First {
		return mismatch("topic %d does not have %d partitions", r.Topic, r.First)
	}
	added, err := d.newPartitions(t, r.Partitions)
	if err != nil {
		return err
	}
	t = t.withPartitions(added)
	d.partitions += len(added)
	d.setTopic(t)
	d.indexHosts(t)
	return nil
}

// newPartitions validates the new partitions of a record, and returns them in the form that the image has.
func (d *draft) newPartitions(t *topic, list []NewPartition) ([]partition, error) {
	if len(list) == 0 {
		return nil, mismatch("the record has no partitions for topic %s", t.name)
	}
	added := make([]partition, len(list))
	for i, n := range list {
		p := partition{topic: t.number, number: t.partitions + int32(i), replicas: n.Replicas}
		if len(n.Replicas) == 0 || len(n.Replicas) > settings.MaxReplicas {
			return nil, mismatch("%s-%d cannot have %d replicas", t.name, p.number, len(n.Replicas))
		}
		for j, id := range n.Replicas {
			if d.broker(id) == nil || slices.Contains(n.Replicas[:j], id) {
				return nil, mismatch("%s-%d cannot have a replica on broker %d", t.name, p.number, id)
			}
		}
		p.dirs = replicaDirs(n.Directories, len(n.Replicas))
		if len(p.dirs) != len(p.replicas) {
			return nil, mismatch("%s-%d has %d replicas, but directories for %d", t.name, p.number, len(p.replicas), len(p.dirs))
		}
		p.isr = n.ISR
		if err := p.setLeader(n.Leader); err != nil {
			return nil, err
		}
		added[i] = p
	}
	return added, nil
}

func (r *ConfigChanged) apply(d *draft) error {
	switch r.Resource.Type {
	case wire.ConfigTopic:
		old := d.topicByName(r.Resource.Name)
		if old == nil {
			return mismatch("cannot configure topic %q, which does not exist", r.Resource.Name)
		}
		t := *old
		t.configs = changedSettings(t.configs, r.Set, r.Unset)
		if !t.tiered() {
			d.dropTiers(old)
		}
		d.setTopic(&t)
		return nil
	case wire.ConfigBroker:
		if r.Resource.Name == "" {
			d.clusterConfigs = changedSettings(d.clusterConfigs, r.Set, r.Unset)
			d.defaults = defaultsFrom(d.sources(nil))
			return nil
		}
		id, ok := parseBrokerID(r.Resource.Name)
		if !ok {
			return mismatch("cannot configure broker %q: this is not a broker id", r.Resource.Name)
		}
		d.setBrokerConfigs(id, changedSettings(d.ownBrokerConfigs(id), r.Set, r.Unset))
		return nil
	default:
		return mismatch("a ConfigChanged cannot have the resource type %d", r.Resource.Type)
	}
}

func (d *draft) setBrokerConfigs(id wire.BrokerID, own []Setting) {
	next := slices.DeleteFunc(slices.Clone(d.brokerConfigs), func(c brokerConfig) bool { return c.broker == id })
	if len(own) > 0 {
		next = append(next, brokerConfig{id, own})
		slices.SortFunc(next, func(a, b brokerConfig) int { return cmp.Compare(a.broker, b.broker) })
	}
	d.brokerConfigs = next
	if len(next) == 0 {
		d.brokerConfigs = nil
	}
}

// setTopic replaces a topic by its new state t. The number, name and id must be the same.
func (d *draft) setTopic(t *topic) {
	d.topics = d.topics.with(t, atTopic(t.number))
	d.updateLists(t)
}

// updateLists updates the lists of topics that have partitions without a leader, and of topics that are being reassigned.
func (d *draft) updateLists(t *topic) {
	d.leaderless = listed(d.leaderless, t.number, t.leaderless > 0)
	d.reassigning = listed(d.reassigning, t.number, t.reassigning > 0)
}

func listed(list sorted[TopicNumber], number TopicNumber, is bool) sorted[TopicNumber] {
	_, was := list.find(atNumber(number))
	switch {
	case is && !was:
		return list.with(number, atNumber(number))
	case was && !is:
		return list.without(atNumber(number))
	}
	return list
}

// indexHosts adds a topic to the list of topics of each broker that has a replica of the topic.
func (d *draft) indexHosts(t *topic) {
	for _, id := range t.hosts() {
		old := d.broker(id)
		if _, known := old.topics.find(atNumber(t.number)); known {
			continue
		}
		b := *old
		b.topics = b.topics.with(t.number, atNumber(t.number))
		d.setBroker(&b)
	}
}
