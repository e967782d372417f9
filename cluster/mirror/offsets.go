package mirror

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A log can change under the offset of a group that runs in the other cluster: its start follows the source, and a restart
// replaces its records. The group would then skip records. So each answer to the group fits the offset to the log. That
// needs neither the source nor a steward, and a forced promotion may have neither.

// Replacement says that restarts have replaced the records from an offset on by other records. It is zero without one.
type Replacement struct {
	At   time.Time // of the last such restart
	From wire.Offset
}

// After returns the replacement after the restart of a stopped partition.
func (r Replacement) After(stop Stop, now time.Time) Replacement {
	switch {
	case !stop.Differs:
		return r
	case r.At.IsZero():
		return Replacement{now, stop.From}
	}
	return Replacement{now, min(r.From, stop.From)}
}

// Replacements returns what a backup must keep of each partition, so that groups skip no records after a restore. It returns nil if there
// is nothing to keep. A copy that has not caught up since its restart counts as replaced, since new records will get the missing offsets.
func (t *Topic) Replacements() []Replacement {
	if t == nil {
		return nil
	}
	all, needed := make([]Replacement, len(t.Partitions)), false
	for i := range t.Partitions {
		p := &t.Partitions[i]
		all[i] = p.Replaced.After(Stop{Differs: p.RestartEpoch > 0 && p.CaughtUp.At.IsZero(), From: p.RestartOffset}, p.Began)
		needed = needed || !all[i].At.IsZero()
	}
	if !needed {
		return nil
	}
	return all
}

// Restored returns the state of a restored topic with replacements. It belongs to no mirror.
func Restored(id wire.TopicID, partitions int, replaced []Replacement) Topic {
	t := Topic{SourceID: id, State: wire.MirrorPromoted, Partitions: make([]Partition, partitions)}
	for i := range min(partitions, len(replaced)) {
		t.Partitions[i].Replaced = replaced[i]
	}
	return t
}

// Since returns when a mirror began to follow a topic. The source's offsets replace those from before.
func (m *Mirror) Since(t *Topic) time.Time {
	if t != nil && t.TakenOver.After(m.Created) {
		return t.TakenOver
	}
	return m.Created
}

// LastReplacement returns when a restart has last replaced records of the topics, or zero.
func LastReplacement(topics []Local) (last time.Time) {
	for _, t := range topics {
		for i := range t.Partitions {
			if at := t.Partitions[i].Replaced.At; at.After(last) {
				last = at
			}
		}
	}
	return last
}

// Inherits reports whether an offset is a copy, or was committed before the promotion. Only such an offset needs Fit. An
// ordinary topic has copies if it was restored from the backup of a standby.
func (t *Topic) Inherits(o *wire.FetchedOffset) bool {
	switch {
	case o.Err != nil || o.Offset < 0:
		return false
	case o.Copied || t.ReadOnly():
		return true
	case t != nil && t.Mirror == 0 && o.Committed.Before(t.Partition(o.Partition).Replaced.At): // see Restored
		return true
	case t == nil || o.LeaderEpoch >= t.Partition(o.Partition).PromotedEpoch:
		return false
	}
	return o.Committed.Before(t.Promoted) || o.Committed.Before(t.Forced)
}

// MayLack reports whether the partition was emptied after a commit, and promoted since. The second copy may then have
// ended below the committed offset.
func (p *Partition) MayLack(o *wire.FetchedOffset) bool {
	return p.PromotedEpoch > 0 && o.Committed.Before(p.Began)
}

// Fit moves an inherited offset to the first record that the group may not have read. The log start offset and the
// promotion offset can be NoOffset. The latter is needed only if MayLack is true.
func (p *Partition) Fit(o *wire.FetchedOffset, start, promotion wire.Offset) {
	offset := o.Offset
	if o.Committed.Before(p.Replaced.At) {
		offset = min(offset, p.Replaced.From)
	}
	if promotion != wire.NoOffset {
		offset = min(offset, promotion)
	}
	if offset = max(offset, start); offset != o.Offset {
		o.Offset, o.LeaderEpoch = offset, wire.NoEpoch
	}
}

// Delivered has the partitions for which a steward has given each group an offset.
type Delivered map[wire.GroupID]map[wire.TopicPartition]bool

// Add notes commits that the coordinator has accepted.
func (d Delivered) Add(g Group) {
	if d[g.ID] == nil {
		d[g.ID] = make(map[wire.TopicPartition]bool, len(g.Offsets))
	}
	for _, o := range g.Offsets {
		d[g.ID][wire.TopicPartition{Topic: o.TopicID, Partition: o.Partition}] = true
	}
}

// Lacking returns the groups that have an offset for a read-only partition at the source, and have not got one here.
func (d Delivered) Lacking(atSource []Group, topics []Local) (groups []string) {
	named := byName(topics)
	for _, g := range atSource {
		if slices.ContainsFunc(g.Offsets, func(o wire.OffsetCommit) bool {
			t := named[o.Topic]
			return t.ReadOnly() && !d[g.ID][wire.TopicPartition{Topic: t.ID, Partition: o.Partition}]
		}) {
			groups = append(groups, string(g.ID))
		}
	}
	return groups
}
