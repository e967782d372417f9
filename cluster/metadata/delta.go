package metadata

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/troupe-mq/troupe/wire"
)

// Delta lists the differences between two images, so that a broker need not compare the whole images.
type Delta struct {
	Index   uint64          // index of the later image
	Topics  []TopicDelta    // in the order of their creation
	Brokers []wire.BrokerID // brokers that were registered, changed or removed
	// Configs has the brokers whose settings changed. An empty name stands for the settings that apply to all brokers. Each
	// change can affect every topic, because topics inherit these settings. The holds after restores count as such settings.
	Configs []wire.ConfigResource
	ACLs    bool                  // whether ACLs were added or removed
	Tiers   []wire.TopicPartition // partitions whose tiers have another head
}

// TopicDelta lists the differences of one topic.
type TopicDelta struct {
	ID         wire.TopicID
	Name       string
	Created    bool
	Deleted    bool
	Configured bool    // whether the topic's own settings changed, its defaults, or its state as a mirrored topic
	Partitions []int32 // partitions with a new state, ascending: all if Created, none if Deleted
}

// UncleanElections counts the partitions with an unclean election between two images. It ignores new topics: to a broker
// that has just started, all topics are new, and their elections may be long past.
func (d Delta) UncleanElections(before, after *Image) (elections int64) {
	for i := range d.Topics {
		t := &d.Topics[i]
		if t.Created {
			continue
		}
		for _, number := range t.Partitions {
			if epoch := after.UncleanEpoch(t.ID, number); epoch != 0 && epoch != before.UncleanEpoch(t.ID, number) {
				elections++
			}
		}
	}
	return elections
}

// Diff returns the differences between two images. It skips the parts whose memory both images share, so its cost depends mainly on the
// number of differences. Compared with the empty image of NewImage, every topic, broker and configuration is a difference.
func Diff(old, next *Image) Delta {
	d := Delta{Index: next.index, ACLs: !old.acls.Equal(next.acls), Tiers: diffTiers(old, next)}
	diffSorted(old.topics, next.topics,
		func(a, b *topic) int { return cmp.Compare(a.number, b.number) },
		func(before, after *topic) {
			if before == after {
				return
			}
			if t := diffTopic(before, after); t.Created || t.Deleted || t.Configured || len(t.Partitions) > 0 {
				d.Topics = append(d.Topics, t)
			}
		})
	d.Brokers = diffBrokers(old.brokers, next.brokers)
	if !slices.Equal(old.clusterConfigs, next.clusterConfigs) || !slices.Equal(old.restore.holds, next.restore.holds) {
		d.Configs = append(d.Configs, wire.ConfigResource{Type: wire.ConfigBroker})
	}
	d.Configs = append(d.Configs, diffBrokerConfigs(old, next)...)
	return d
}

// diffTopic compares two states of a topic, of which one may be nil.
func diffTopic(before, after *topic) TopicDelta {
	if after == nil {
		return TopicDelta{ID: before.id, Name: before.name, Deleted: true}
	}
	d := TopicDelta{ID: after.id, Name: after.name, Created: before == nil}
	if before == nil {
		before = &topic{}
	} else {
		d.Configured = !slices.Equal(before.configs, after.configs) || !before.defaults.equal(after.defaults) ||
			before.mirrorState() != after.mirrorState()
	}
	for i, c := range after.chunks {
		var known []state
		if i < len(before.chunks) {
			if before.chunks[i] == c {
				continue
			}
			known = before.chunks[i].states
		}
		for j, st := range c.states {
			if j >= len(known) || known[j] != st {
				d.Partitions = append(d.Partitions, int32(i*chunkPartitions+j))
			}
		}
	}
	return d
}

func diffBrokers(old, next []*broker) (ids []wire.BrokerID) {
	if len(old) > 0 && len(next) > 0 && &old[0] == &next[0] {
		return nil
	}
	for len(old) > 0 || len(next) > 0 {
		switch {
		case len(next) == 0 || len(old) > 0 && old[0].ID < next[0].ID:
			ids, old = append(ids, old[0].ID), old[1:]
		case len(old) == 0 || next[0].ID < old[0].ID:
			ids, next = append(ids, next[0].ID), next[1:]
		default:
			if old[0] != next[0] && !old[0].equal(&next[0].Registration) {
				ids = append(ids, next[0].ID)
			}
			old, next = old[1:], next[1:]
		}
	}
	return ids
}

func diffBrokerConfigs(old, next *Image) (resources []wire.ConfigResource) {
	var ids []wire.BrokerID
	for _, c := range slices.Concat(old.brokerConfigs, next.brokerConfigs) {
		if !slices.Equal(old.ownBrokerConfigs(c.broker), next.ownBrokerConfigs(c.broker)) {
			ids = append(ids, c.broker)
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		resources = append(resources, wire.ConfigResource{
			Type: wire.ConfigBroker, Name: strconv.Itoa(int(id)),
		})
	}
	return resources
}

func (r *Registration) equal(o *Registration) bool {
	return r.ID == o.ID && r.Epoch == o.Epoch && r.Incarnation == o.Incarnation &&
		slices.Equal(r.Directories, o.Directories) && r.Host == o.Host && r.Port == o.Port &&
		r.ClusterAddress == o.ClusterAddress && r.Rack == o.Rack && r.BootID == o.BootID &&
		r.RaftID == o.RaftID && r.Fenced == o.Fenced && r.ShuttingDown == o.ShuttingDown && r.Draining == o.Draining &&
		r.Gone == o.Gone && r.DrainRate == o.DrainRate && r.IP == o.IP && r.StaleName == o.StaleName &&
		r.MetadataVersion == o.MetadataVersion && slices.Equal(r.Endpoints, o.Endpoints)
}

// diffSorted calls visit for each pair of items that have the same key in two sets. If one set lacks the item,
// visit gets the zero value instead. visit can also get two equal items, because diffSorted skips items only if both
// sets share their memory.
func diffSorted[T any](old, next sorted[T], compare func(a, b T) int, visit func(before, after T)) {
	var none T
	a, b := cursor[T]{s: old}, cursor[T]{s: next}
	for !a.done() || !b.done() {
		switch {
		case a.done():
			visit(none, b.take())
		case b.done():
			visit(a.take(), none)
		case a.i == 0 && b.i == 0 && sameLeaf(a.s.leaves[a.leaf], b.s.leaves[b.leaf]):
			a.leaf++
			b.leaf++
		default:
			switch order := compare(a.item(), b.item()); {
			case order < 0:
				visit(a.take(), none)
			case order > 0:
				visit(none, b.take())
			default:
				visit(a.take(), b.take())
			}
		}
	}
}

func sameLeaf[T any](a, b []T) bool { return len(a) == len(b) && &a[0] == &b[0] }

type cursor[T any] struct {
	s       sorted[T]
	leaf, i int
}

func (c *cursor[T]) done() bool { return c.leaf == len(c.s.leaves) }
func (c *cursor[T]) item() T    { return c.s.leaves[c.leaf][c.i] }

func (c *cursor[T]) take() T {
	item := c.item()
	if c.i++; c.i == len(c.s.leaves[c.leaf]) {
		c.leaf, c.i = c.leaf+1, 0
	}
	return item
}
