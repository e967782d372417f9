package mirroring

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// source is a model of Kafka, as a consumer sees it. source_changes.go has what happens to its logs.
type source struct {
	topics           []*sourceTopic                // sorted by name
	byID             map[wire.TopicID]*sourceTopic // also the deleted topics
	quiet            bool                          // the operator has stopped the producers
	unreachableUntil time.Duration
}

type sourceTopic struct {
	play.Process // of its producers; dead after the deletion of the topic
	name         string
	id           wire.TopicID
	partitions   []*sourcePartition
}

// sourceLeader is the leader of a partition in one epoch.
type sourceLeader struct {
	log
	epoch wire.LeaderEpoch
	ended []wire.EpochEnd // earlier epochs
}

type sourcePartition struct {
	sourceLeader
	name   string
	topic  *sourceTopic
	number int32

	replaced      sourceLeader // still answers for a moment
	replacedUntil time.Duration
	rising        wire.Offset // high watermark of a new leader, which is too low for a moment
	risingUntil   time.Duration
	everywhere    wire.Offset // all replicas have the log up to here, so no election loses that part

	lastSent      *batch // of the idempotent producer
	producerMoved bool

	// For the checks.
	newest       *write
	local        *partition // nil while the partition is not mirrored
	lost, jumped bool       // an election has lost records, or has skipped many epochs
	emptied      bool       // the operator has deleted the copy
}

const (
	sourceCluster = "source"
	// replacedTime is how long a replaced leader can answer. Other brokers can name it as the leader for as long.
	replacedTime = 3 * time.Second
)

// survey lists the topics, with their settings and bounds.
func (w *World) survey() *mirror.Survey {
	s := &mirror.Survey{ClusterID: sourceCluster}
	for _, t := range w.source.topics {
		if t.Dead {
			continue
		}
		found := mirror.SourceTopic{Name: t.name, ID: t.id, Settings: map[string]string{
			"delete.retention.ms": strconv.FormatInt(w.profile.DeleteRetention.Milliseconds(), 10),
		}}
		for _, p := range t.partitions {
			at := mirror.Place{ID: t.id, Partition: p.number, Leader: wire.LeaderHint{LeaderEpoch: p.epoch}}
			if w.Now() < p.replacedUntil && w.Chance(50) {
				at.Leader.LeaderEpoch = p.replaced.epoch
			}
			found.Partitions = append(found.Partitions, mirror.SourcePartition{Leader: at.Leader, Bounds: w.bounds(at)})
		}
		s.Topics = append(s.Topics, found)
	}
	return s
}

// leaderAt returns the leader that answers a request, and its high watermark.
func (w *World) leaderAt(at mirror.Place) (*sourceLeader, wire.Offset, error) {
	t := w.source.byID[at.ID]
	switch p := t.partitions[at.Partition]; {
	case t.Dead:
		return nil, 0, wire.UnknownTopicID
	case at.Leader.LeaderEpoch == p.epoch && w.Now() < p.risingUntil:
		return &p.sourceLeader, max(p.rising, p.start), nil
	case at.Leader.LeaderEpoch == p.epoch:
		return &p.sourceLeader, p.end, nil
	case at.Leader.LeaderEpoch == p.replaced.epoch && w.Now() < p.replacedUntil:
		w.stats.ReplacedAnswers++
		return &p.replaced, p.replaced.end, nil
	}
	return nil, 0, wire.FencedLeaderEpoch
}

func (w *World) bounds(at mirror.Place) mirror.Bounds {
	l, committed, err := w.leaderAt(at)
	if err != nil || committed < l.end {
		return mirror.Bounds{Err: cmp.Or[error](err, wire.OffsetNotAvailable)}
	}
	return mirror.Bounds{Start: l.start, LastStable: l.lastStable(), End: l.end}
}

func (w *World) fetch(f mirror.Fetch) mirror.Fetched {
	l, committed, err := w.leaderAt(f.Place)
	if err != nil {
		return mirror.Fetched{Err: err}
	}
	a := mirror.Fetched{Start: l.start, End: committed}
	switch end := l.epochEnd(f.LastEpoch); {
	case f.Offset < l.start, f.LastEpoch > l.epoch:
		a.Err = wire.OffsetOutOfRange
	case f.LastEpoch != wire.NoEpoch && (end.LeaderEpoch < f.LastEpoch || end.EndOffset < f.Offset):
		a.Diverging = &end
	case f.Offset > l.end:
		a.Err = wire.OffsetOutOfRange
	default:
		a.Batches = encode(l.between(f.Offset, committed), min(int(f.MaxBytes), w.profile.AnswerBytes))
	}
	if len(a.Batches) > 0 && w.FaultOccurs(w.profile.Cut, 20) {
		w.stats.CutAnswers++
		a.Batches = a.Batches[:w.Random.IntN(len(a.Batches))]
	}
	return a
}

// epochEnd returns the end of an epoch, or of the next lower one. Like Kafka, it ignores the epochs before the log start.
func (l *sourceLeader) epochEnd(asked wire.LeaderEpoch) wire.EpochEnd {
	if asked == l.epoch {
		return wire.EpochEnd{LeaderEpoch: asked, EndOffset: l.end}
	}
	for _, e := range slices.Backward(l.ended) {
		if e.LeaderEpoch <= asked && e.EndOffset > l.start {
			return e
		}
	}
	return wire.EpochEnd{LeaderEpoch: asked, EndOffset: l.start}
}

// encode returns the bytes of batches up to a limit, but at least the first batch.
func encode(batches []*batch, limit int) (all []byte) {
	for _, b := range batches {
		at := len(all)
		all = append(all, b.bytes...)
		record.SetBaseOffset(all[at:], b.BaseOffset)
		record.SetLeaderEpoch(all[at:], b.LeaderEpoch)
		if len(all) >= limit {
			return all[:max(limit, batches[0].Size())]
		}
	}
	return all
}

// sourceGroups returns the offsets that the consumers have committed at the source.
func (w *World) sourceGroups() (groups []mirror.Group) {
	for _, c := range w.consumers {
		if c.atSource != nil && !c.input.topic.Dead {
			groups = append(groups, mirror.Group{ID: c.id, Offsets: []wire.OffsetCommit{*c.atSource}})
		}
	}
	return groups
}
