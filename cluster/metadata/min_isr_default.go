package metadata

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/cluster/settings"
)

// Each topic has its own default of min.insync.replicas, which applies if neither the topic nor the cluster sets the key. The
// default rises from 1 to 2 once all partitions have three replicas, and it never falls.
// See cluster/decisions/0006-two-in-sync-by-default.md.
//
// A rise needs no change of the ELRs: with the value 1, a partition that has a leader has an empty ELR.
//
// Kafka: the default is 1. Then the leader can acknowledge records that no other replica has.

// MinISRDefault is a topic's default of min.insync.replicas.
type MinISRDefault uint8

// The defaults of min.insync.replicas. The metadata log has these numbers.
const (
	MinISROne     MinISRDefault = 0
	MinISRPending MinISRDefault = 1 // 1 until each partition has a second replica in sync, and then MinISRTwo
	MinISRTwo     MinISRDefault = 2
)

// replicasForTwo is the smallest number of replicas with which two stay in sync after the failure of a broker.
const replicasForTwo = 3

// defaultFor returns the default of a new topic with that many replicas.
func defaultFor(replicas int) MinISRDefault {
	if replicas < replicasForTwo {
		return MinISROne
	}
	return MinISRTwo
}

// postponed returns the default of a new topic whose replication factor follows from the number of brokers. If only one of these
// brokers is usable, the default must wait, because the topic would accept no records.
func (img *Image) postponed(d MinISRDefault, replicas int) MinISRDefault {
	if d == MinISRTwo && replicas > 1 && img.usableBrokers() < 2 {
		return MinISRPending
	}
	return d
}

// setsMinISR reports whether the settings of a topic or those of the cluster have min.insync.replicas.
func setsMinISR(own, cluster []Setting) bool {
	_, ofTopic := setting(own, settings.KeyMinISR)
	_, ofCluster := setting(cluster, settings.KeyMinISR)
	return ofTopic || ofCluster
}

// settled returns the number of replicas without those that a reassignment is adding.
func (p *partition) settled() int { return len(p.replicas) - p.adding.size() }

// after returns the partition with the replicas and the ISR of a change.
func (p partition) after(c *PartitionChange) partition {
	p.isr = c.ISR
	if c.Replicas != nil {
		p.replicas = c.Replicas
		p.adding = c.Adding
	}
	return p
}

// allAfter reports whether a condition holds for all partitions of the topic after its changes, which are sorted.
func (t *topic) allAfter(changes []PartitionChange, holds func(p *partition) bool) bool {
	for p := range t.all {
		if len(changes) > 0 && changes[0].Partition == p.number {
			p = p.after(&changes[0])
			changes = changes[1:]
		}
		if !holds(&p) {
			return false
		}
	}
	return true
}

func hasReplicasForTwo(p *partition) bool { return p.settled() >= replicasForTwo }

// risesWith reports whether the default of the topic becomes 2 with these changes of its partitions. A topic from before
// VersionTopicDefaults can have three replicas and the default 1. So only another number of replicas raises that default.
func (t *topic) risesWith(changes []PartitionChange) bool {
	resizes := func(c PartitionChange) bool {
		before, _ := t.partition(c.Partition)
		after := before.after(&c)
		return after.settled() != before.settled()
	}
	switch t.defaults.MinISR {
	case MinISROne:
		return slices.ContainsFunc(changes, resizes) && t.allAfter(changes, hasReplicasForTwo)
	case MinISRPending:
		return t.allAfter(changes, func(p *partition) bool { return p.isr.size() >= p.requiredISR(2) })
	default:
		return false
	}
}

// risesUnnoticed reports whether the default of a topic with the given settings can become 2 without any effect, because the
// settings override it. The default must rise then, so that a later removal of the settings does not leave 1.
func (t *topic) risesUnnoticed(own, cluster []Setting) bool {
	return t.defaults.MinISR == MinISROne && setsMinISR(own, cluster) && t.allAfter(nil, hasReplicasForTwo)
}

// replicasChanged is partitionsChanged for commands that complete reassignments or extend ISRs. It adds the record that raises
// the defaults of their topics, so that no image has the new replicas with the old default.
func (img *Image) replicasChanged(changes []PartitionChange) []Record {
	records := partitionsChanged(changes) // sorts the changes
	if !img.hasTopicDefaults() {
		return records
	}
	var rising []*topic
	for len(changes) > 0 {
		end := 1
		for end < len(changes) && changes[end].Topic == changes[0].Topic {
			end++
		}
		if t := img.topic(changes[0].Topic); t.risesWith(changes[:end]) {
			rising = append(rising, t)
		}
		changes = changes[end:]
	}
	return append(records, minISRRaised(rising)...)
}

// firstMinISRDefaults returns the records with which an upgrade gives the existing topics their defaults. The value in force
// stays the same for each topic.
func (img *Image) firstMinISRDefaults() []Record {
	var rising []*topic
	for t := range img.topics.all() {
		if t.risesUnnoticed(t.configs, img.clusterConfigs) {
			rising = append(rising, t)
		}
	}
	return minISRRaised(rising)
}

// minISRRaised returns the record that gives topics the default MinISRTwo, or no record without topics. It sorts the topics.
func minISRRaised(topics []*topic) []Record {
	if len(topics) == 0 {
		return nil
	}
	slices.SortFunc(topics, func(a, b *topic) int { return cmp.Compare(a.number, b.number) })
	// A restore keeps the value 1 only for a topic with fewer than three replicas.
	isOne := func(s Setting) bool { return s == Setting{settings.KeyMinISR, "1"} }
	changes := make([]DefaultsChange, len(topics))
	for i, t := range topics {
		changes[i] = DefaultsChange{t.number, Defaults{Kept: settingsWithout(t.defaults.Kept, isOne), MinISR: MinISRTwo}}
	}
	return []Record{&DefaultsChanged{Changes: changes}}
}
