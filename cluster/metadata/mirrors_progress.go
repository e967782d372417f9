package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// StoresUnverified reports whether an Interruption may have unverified offsets. An older controller would take it for a restart.
func (img *Image) StoresUnverified() bool { return img.metadataVersion() >= versionComparisons }

// InterruptMirror stops or restarts mirrored partitions for their leader, or notes their unverified offsets. It ignores those
// that have another leader epoch by now. The reply is nil.
type InterruptMirror struct{ Partitions []Interruption }

// Interruption is a part of an InterruptMirror.
type Interruption struct {
	wire.TopicPartition
	LeaderEpoch wire.LeaderEpoch
	End         wire.Offset // of the leader's log
	Stop        mirror.Stop
	Restart     wire.Offset      // unless there is a Stop
	Unverified  wire.OffsetRange // unless it is empty, the partition neither stops nor restarts
}

// Decide implements Command.
func (c InterruptMirror) Decide(img *Image, env Env) Decision {
	var e mirrorEdit
	seen := make(map[wire.TopicPartition]bool)
	for _, i := range c.Partitions {
		t, p, ok := img.mirroredIn(i.TopicPartition, i.LeaderEpoch)
		if !ok || seen[i.TopicPartition] || !i.Unverified.Empty() && !img.StoresUnverified() {
			continue
		}
		seen[i.TopicPartition] = true
		state := &e.state(t).Partitions[p.number]
		if !i.Unverified.Empty() {
			state.Unverified = i.Unverified
			continue
		}
		if i.Stop.Why != "" {
			state.Stop = i.Stop
			state.Stop.Why = shortFailure(i.Stop.Why)
			if img.metadataVersion() < versionInheritedOffsets {
				state.Stop.From = 0
			}
			continue
		}
		if begun := i.End > state.RestartOffset || !state.CaughtUp.At.IsZero(); begun {
			state.Skipped += int64(i.Restart - i.End)
		}
		e.restart(t, p, i.Restart, env)
	}
	return e.decision()
}

// mirroredIn returns a partition if it is being copied in the given leader epoch.
func (img *Image) mirroredIn(tp wire.TopicPartition, epoch wire.LeaderEpoch) (*topic, partition, bool) {
	t, p, ok := img.partition(tp.Topic, tp.Partition)
	return t, p, ok && t.mirror.ReadOnly() && p.leaderEpoch == epoch && t.mirror.Partitions[p.number].Stop.Why == ""
}

// MarkMirror notes how far the partitions of a mirror have caught up. The reply is an error or nil.
type MarkMirror struct {
	MirrorVersion
	Reached []mirror.Reached
	// Promote also promotes the holding topics. Reached must then have all their partitions, in their present leader epochs.
	Promote bool
}

// Decide implements Command.
func (c MarkMirror) Decide(img *Image, env Env) Decision {
	m, err := c.find(img)
	if err != nil {
		return refused(err)
	}
	var e mirrorEdit
	marked := make(map[PartitionRef]bool, len(c.Reached))
	for _, r := range c.Reached {
		if t, p, ok := img.mirroredIn(r.TopicPartition, r.LeaderEpoch); ok {
			state := &e.state(t).Partitions[p.number]
			state.CaughtUp, state.Overdue = mirror.Mark{At: inMillis(r.At), End: r.End}, false
			marked[p.ref()] = true
		}
	}
	if !c.Promote {
		return e.decision()
	}
	topics, _ := img.readOnlyTopics(m, nil)
	topics = slices.DeleteFunc(topics, func(t *topic) bool { return t.mirror.State != wire.MirrorHolding })
	for _, t := range topics {
		for p := range t.all {
			if !marked[p.ref()] {
				return refused(wire.Errorf(wire.InvalidUpdateVersion, "%s/%d has changed since it was compared with the source", t.name, p.number))
			}
		}
		e.state(t).Promoted = inMillis(env.Now)
	}
	next := *m
	next.Version++
	e.promote(&next, topics)
	e.setState(&next, nil, wire.MirrorPromoted, m.State == wire.MirrorHolding)
	return e.decision(&MirrorChanged{Mirror: next})
}
