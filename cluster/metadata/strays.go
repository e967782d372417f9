package metadata

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// A broker that was away may have logs that the metadata no longer assigns to it. That alone is no reason to delete them:
// the metadata may have been recovered from an older voter, and the log may be the last copy of its records.

// StrayFate says what a broker does with a log that is not assigned to it.
type StrayFate int

// The fates of a log that is not assigned to its broker.
const (
	StrayKept    StrayFate = iota // nothing proves that the records are unneeded, so only an operator deletes the log
	StrayWaits                    // the partition has moved, but not all of its replicas are in sync yet
	StrayDeleted                  // the topic was deleted, or the partition has moved and all its replicas are in sync
)

// FateOfStray returns the fate of a log that is not assigned to its broker. lastEpoch is the leader epoch of the log's last
// batch, or wire.NoEpoch.
func (img *Image) FateOfStray(tp wire.TopicPartition, lastEpoch wire.LeaderEpoch) StrayFate {
	t, p, exists := img.partition(tp.Topic, tp.Partition)
	switch {
	case t == nil && img.WasDeleted(tp.Topic):
		return StrayDeleted
	case !exists || lastEpoch != wire.NoEpoch && !p.continues(lastEpoch):
		return StrayKept
	case p.adding|p.removing != 0 || p.leader == noLeader || p.isr != p.all():
		return StrayWaits
	}
	for i, id := range p.replicas {
		if img.availability(&p, i) != usable || img.ReplicaCondition(tp.Topic, tp.Partition, id) != ReplicaWhole {
			return StrayWaits
		}
	}
	return StrayDeleted
}

// continues returns whether the present replicas have all committed records of a log that ends in a leader epoch. They may
// not if the metadata is older than the log, or if an unclean election or a recovery of the cluster came after this epoch.
func (p *partition) continues(epoch wire.LeaderEpoch) bool {
	return p.uncleanEpoch <= epoch && epoch <= p.leaderEpoch && epoch/recoveredEpochs == p.leaderEpoch/recoveredEpochs
}

// WasDeleted returns whether the image remembers the deletion of a topic. It remembers at least the last 10,000 deletions,
// unless it comes from a snapshot of an older version.
func (img *Image) WasDeleted(id wire.TopicID) bool {
	_, found := img.deleted.find(atDeletion(id))
	return found
}

// rememberedDeletions is the number of deletions that stay when the list has become twice as long.
const rememberedDeletions = 10_000

// deletion is the id of a deleted topic, with the index of the log entry that has deleted it.
type deletion struct {
	id    wire.TopicID
	index uint64
}

func atDeletion(id wire.TopicID) position[deletion] {
	return func(d deletion) int { return bytes.Compare(d.id[:], id[:]) }
}

func compareDeletions(a, b deletion) int { return atDeletion(b.id)(a) }

func (d *draft) rememberDeletion(id wire.TopicID) {
	d.deleted = d.deleted.with(deletion{id, d.index}, atDeletion(id))
	if d.deleted.len() < 2*rememberedDeletions {
		return
	}
	newest := slices.SortedStableFunc(d.deleted.all(), func(a, b deletion) int { return cmp.Compare(b.index, a.index) })
	d.deleted, _ = sortedRefs(newest[:rememberedDeletions], compareDeletions)
}

// deletionFields writes or reads the deletions in a snapshot.
func (img *Image) deletionFields(f *codec) {
	all := slices.Collect(img.deleted.all())
	list(f, &all, func(d *deletion, f *codec) {
		f.topicID(&d.id)
		number(f, &d.index)
	})
	if !f.reads() {
		return
	}
	var unique bool
	if img.deleted, unique = sortedRefs(all, compareDeletions); !unique {
		f.r.fail("a deleted topic is listed twice")
	}
}
