package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// QuietTime is how long the source must get no records before a planned promotion. It is below the five seconds
// after which franz-go repeats a refused batch, so that its producers wait only once.
const QuietTime = 4 * time.Second

// Reached says that the log of a partition was found complete up to an offset, in a local leader epoch.
type Reached struct {
	wire.TopicPartition
	LeaderEpoch wire.LeaderEpoch
	Mark
}

// Promotion decides when the holding topics of a mirror are promoted. They are promoted together: an idle topic may belong
// to an application that still writes others. The zero value is ready to use.
type Promotion struct {
	ends       map[wire.TopicPartition]wire.Offset
	quietSince time.Time
	busy       string // partition that has grown last

	firstEnds map[wire.TopicPartition]wire.Offset // of the source, when the hold began
	ready     bool
}

// maxBehind is the lag up to which producers can move. They wait that long, and give up after two minutes by default.
const maxBehind = 30 * time.Second

// Ready reports whether the last Check has found nothing to wait for but the producers at the source.
func (p *Promotion) Ready() bool { return p.ready }

// Check takes a survey with bounds, which was begun at the time "asked", and the progress after it. It returns all
// partitions of the holding topics if they can be promoted, and otherwise what the promotion waits for.
func (p *Promotion) Check(m *Mirror, topics []Local, s *Survey, progress Progress, asked, now time.Time) (all []Reached, waiting string) {
	var reason, hindrance string
	p.ready = false
	mirrored := make(map[string]bool, len(topics))
	for _, t := range topics {
		if mirrored[t.Name] = true; t.State != wire.MirrorHolding {
			continue
		}
		source, err := s.Find(t.Name, t.SourceID)
		if err != nil {
			return nil, fmt.Sprintf("topic %s: %s", t.Name, Text(err))
		}
		if len(source.Partitions) != len(t.Partitions) {
			return nil, fmt.Sprintf("topic %s has %d partitions at the source, and %d here", t.Name, len(source.Partitions), len(t.Partitions))
		}
		for i := range t.Partitions {
			p.observe(t, i, &source.Partitions[i], now)
			report := progress.Of(t, i)
			if why := incomplete(&t.Partitions[i], &source.Partitions[i], report); why != "" {
				why = fmt.Sprintf("%s/%d %s", t.Name, i, why)
				if reason = cmp.Or(reason, why); !p.keepsUp(&t.Partitions[i], &source.Partitions[i], report) {
					hindrance = cmp.Or(hindrance, why)
				}
				continue
			}
			all = append(all, Reached{report.TopicPartition, report.LeaderEpoch, Mark{asked, report.End}})
		}
	}
	missing := slices.IndexFunc(s.Topics, func(t SourceTopic) bool { return m.Selects(t.Name) && !mirrored[t.Name] })
	if m.State == wire.MirrorHolding && missing >= 0 {
		hindrance = fmt.Sprintf("topic %s of the source is not mirrored", s.Topics[missing].Name)
	}
	p.ready = hindrance == ""
	switch quiet := asked.Sub(p.quietSince) >= QuietTime; {
	case !p.ready:
		return nil, hindrance
	case !quiet && p.busy != "":
		return nil, fmt.Sprintf("%s has got records at the source in the last %s: stop its producers", p.busy, QuietTime)
	case reason != "":
		return nil, reason
	case !quiet:
		return nil, fmt.Sprintf("the source has to get no records for %s", QuietTime)
	}
	return all, ""
}

// observe begins the quiet time again if a partition is new, or has another end at the source.
func (p *Promotion) observe(t Local, partition int, s *SourcePartition, now time.Time) {
	tp := wire.TopicPartition{Topic: t.ID, Partition: int32(partition)}
	end, known := p.ends[tp]
	switch {
	case s.Err != nil: // producers may be waiting for this leader
		p.quietSince = now
		return
	case known && end == s.End:
		return
	case known:
		p.busy = fmt.Sprintf("%s/%d", t.Name, partition)
	case p.ends == nil:
		p.ends, p.firstEnds = make(map[wire.TopicPartition]wire.Offset), map[wire.TopicPartition]wire.Offset{tp: s.End}
	default:
		p.firstEnds[tp] = s.End
	}
	p.ends[tp], p.quietSince = s.End, now
}

// keepsUp reports whether a partition will be complete soon after its producers have stopped. A transaction that has been
// open since the hold began may hang.
func (p *Promotion) keepsUp(state *Partition, s *SourcePartition, report *wire.PulledPartition) bool {
	runs := state.Stop.Why == "" && s.Err == nil && agrees(report, s) && report.Problem == ""
	return runs && report.Behind <= maxBehind && report.LastStable >= p.firstEnds[report.TopicPartition]
}

// incomplete returns why the committed log of a partition is not known to equal the source's, or "".
func incomplete(state *Partition, s *SourcePartition, p *wire.PulledPartition) string {
	switch {
	case state.Stop.Why != "":
		return "has stopped"
	case s.Err != nil:
		return "has no known end at the source: " + Text(s.Err)
	case s.LastStable != s.End:
		return "has an open transaction at the source"
	case p == nil:
		return "has no leader here that answers"
	case p.End != s.End && p.Problem != "":
		return "is not being copied: " + p.Problem
	case p.End != s.End:
		return fmt.Sprintf("ends at offset %d at the source, and at %d here", s.End, p.End)
	case !agrees(p, s):
		return "is not compared with the source yet"
	}
	return ""
}

// Unfollowed describes the topics of a survey whose records are not copied because of a promotion. It takes all topics of
// the mirrors with this source.
func (m *Mirror) Unfollowed(topics []Local, s *Survey) (problems []string) {
	const replace = `"troupe mirror create --replace"`
	named, again := byName(topics), replace+" with --reverse"
	if m.Reverse { // a repeated --reverse does not undo a planned promotion
		again = replace + " first without --reverse, and then with it"
	}
	for _, source := range s.Topics {
		var why string
		switch t := named[source.Name]; {
		case source.Err != nil || t.ReadOnly() || m.Selects(source.Name):
		case t.Topic != nil && !t.Promoted.IsZero() && Grown(t, s) > 0:
			why = fmt.Sprintf("has got %d more offsets at the source since its promotion, and they are not copied: "+
				"stop the producers there, or delete this mirror if the source now follows this cluster", Grown(t, s))
			if m.Covers(source.Name) {
				why += "; if the promotion was a trial, run " + again
			}
		case !m.Covers(source.Name):
		case t.Topic == nil:
			why = "is not copied, because it was promoted and then deleted here: " + replace + " copies it again, unless you exclude it"
		case t.SourceID != source.ID:
			why = "was created again at the source, and is not copied: delete the promoted topic here, or exclude it with " + replace
		case t.Promoted.IsZero():
			why = "was promoted by force, and no longer follows the source: exclude it with " + replace + ", or add --reverse to make it follow again"
		}
		if why != "" {
			problems = append(problems, "topic "+source.Name+" "+why)
		}
	}
	return problems
}

// Grown returns the number of offsets that the source has got after the planned promotion of a topic.
func Grown(t Local, s *Survey) (offsets int64) {
	source, err := s.Find(t.Name, t.SourceID)
	if err != nil {
		return 0
	}
	for i, p := range source.Partitions {
		if p.Err == nil {
			offsets += int64(max(p.End-t.Partition(int32(i)).CaughtUp.End, 0))
		}
	}
	return offsets
}
