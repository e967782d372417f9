package mirror

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Local is a topic of this cluster that belongs to a mirror.
type Local struct {
	Name string
	ID   wire.TopicID
	*Topic
}

func byName(topics []Local) map[string]Local {
	named := make(map[string]Local, len(topics))
	for _, t := range topics {
		named[t.Name] = t
	}
	return named
}

// Progress has the reports of the local leaders, in their present leader epochs.
type Progress map[wire.TopicPartition]*wire.PulledPartition

// Of returns the report about a partition, or nil.
func (p Progress) Of(t Local, partition int) *wire.PulledPartition {
	return p[wire.TopicPartition{Topic: t.ID, Partition: int32(partition)}]
}

// Round is one copy of the offsets of groups. The steward first reads the offsets, and then the ends of all partitions.
// It commits the offsets once the local logs have passed these ends. So the position of a group is ahead neither of the
// records that the group reads, nor of those that it has written.
type Round struct {
	ReadAt time.Time // before the offsets were read
	Groups []Group
	Survey *Survey // with bounds
}

// RoundInterval is the time between two rounds. A round waits as long for a partition in its first copy.
const RoundInterval = 5 * time.Second

// Waiting returns what the round waits for, or "".
func (r *Round) Waiting(topics []Local, progress Progress, now time.Time) string {
	for _, t := range topics {
		source, err := r.Survey.Find(t.Name, t.SourceID)
		if err != nil || !t.ReadOnly() {
			continue
		}
		for i := range min(len(t.Partitions), len(source.Partitions)) {
			p, s := progress.Of(t, i), &source.Partitions[i]
			firstCopy := p == nil && t.Partitions[i].CaughtUp.At.IsZero() || p != nil && p.FirstCopy
			stopped := t.Partitions[i].Stop.Why != "" || p != nil && p.Stopped
			excused := stopped || firstCopy && now.Sub(r.ReadAt) >= RoundInterval
			if !excused && (!agrees(p, s) || p.LastStable < s.End) {
				return fmt.Sprintf("%s/%d has not reached offset %d, or has an open transaction before it", t.Name, i, s.End)
			}
		}
	}
	return ""
}

// agrees reports whether a leader has compared its log with the source since the source's last known election.
func agrees(p *wire.PulledPartition, s *SourcePartition) bool {
	return p != nil && p.Compared != wire.NoEpoch && p.Compared >= s.Leader.LeaderEpoch
}

// Check returns an error if the survey lacks an end that the round has to wait for.
func (r *Round) Check(topics []Local) error {
	for _, t := range topics {
		source, err := r.Survey.Find(t.Name, t.SourceID)
		switch {
		case !t.ReadOnly() || errors.Is(err, wire.UnknownTopicID):
			continue
		case err != nil:
			return fmt.Errorf("the source does not describe topic %s: %w", t.Name, err)
		}
		for i := range source.Partitions {
			if err := source.Partitions[i].Err; err != nil {
				return fmt.Errorf("the source does not say where %s/%d ends: %w", t.Name, i, err)
			}
		}
	}
	return nil
}

// Outdated reports whether a later survey shows that the round may wait for ever: the source has lost a topic or records.
func (r *Round) Outdated(later *Survey) bool {
	for _, t := range r.Survey.Topics {
		now, err := later.Find(t.Name, t.ID)
		if t.Err == nil && errors.Is(err, wire.UnknownTopicID) {
			return true
		}
		for i := 0; err == nil && i < min(len(t.Partitions), len(now.Partitions)); i++ {
			was, is := &t.Partitions[i], &now.Partitions[i]
			if is.Err == nil && (is.End < was.End || is.Leader.LeaderEpoch < was.Leader.LeaderEpoch) {
				return true
			}
		}
	}
	return false
}

// Commits returns the offsets to commit. It lowers those that are ahead of their records, and leaves out those of logs
// that may differ from the source.
func (r *Round) Commits(topics []Local, progress Progress, now time.Time) (commits []Group) {
	named := byName(topics)
	for _, g := range r.Groups {
		var offsets []wire.OffsetCommit
		for _, o := range g.Offsets {
			t := named[o.Topic]
			if limit := r.limit(t, int(o.Partition), progress, now); limit != wire.NoOffset && o.Offset >= 0 {
				o.TopicID, o.Offset, o.LeaderEpoch = t.ID, min(o.Offset, limit), wire.NoEpoch
				offsets = append(offsets, o)
			}
		}
		if len(offsets) > 0 {
			commits = append(commits, Group{ID: g.ID, Offsets: offsets})
		}
	}
	return commits
}

// Precedes reports whether a partition has begun after the round, which then leaves out its offsets.
func (r *Round) Precedes(topics []Local) bool {
	return slices.ContainsFunc(topics, func(t Local) bool {
		return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return r.ReadAt.Before(p.Began) })
	})
}

// TakesOffsets reports whether the mirror copies the offsets of groups for a partition.
func (t *Topic) TakesOffsets(partition int32, now time.Time) bool {
	followed := t.ReadOnly() || t.Watched(now)
	return followed && 0 <= partition && int(partition) < len(t.Partitions) && !t.Partitions[partition].Stop.Differs
}

// limit returns the highest offset that a group may get for a partition, or NoOffset.
func (r *Round) limit(t Local, partition int, progress Progress, now time.Time) wire.Offset {
	if !t.TakesOffsets(int32(partition), now) {
		return wire.NoOffset
	}
	source, err := r.Survey.Find(t.Name, t.SourceID)
	state, p := &t.Partitions[partition], progress.Of(t, partition)
	switch {
	case err != nil || partition >= len(source.Partitions):
		return wire.NoOffset
	case r.ReadAt.Before(state.Began): // the offsets may be those of an earlier topic with this name
		return wire.NoOffset
	case !t.ReadOnly():
		return state.CaughtUp.End // the promotion offset
	case agrees(p, &source.Partitions[partition]), p != nil && state.Stop.Why != "":
		return p.LastStable
	}
	return wire.NoOffset
}
