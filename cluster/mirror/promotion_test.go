package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// check passes a survey that was begun some time after the start, and has taken a second.
func (s *scene) check(p *Promotion, after time.Duration) ([]Reached, string) {
	return p.Check(s.mirror, s.topics, s.survey, s.progress, start.Add(after), start.Add(after+time.Second))
}

func TestPromotionWaitsUntilEverythingIsCopied(t *testing.T) {
	for waiting, change := range map[string]func(*scene){
		"":                           func(s *scene) { s.addTopic(); s.mirror.State = wire.MirrorFollowing },
		"u of the source is not":     (*scene).addTopic,
		"2 partitions at the source": (*scene).addPartition,
		"created it again":           func(s *scene) { s.survey.Topics[0].ID = localID },
		"has stopped":                func(s *scene) { s.state.Stop.Why = "lost" },
		"no known end":               func(s *scene) { s.source.Err = wire.OffsetNotAvailable },
		"open transaction":           func(s *scene) { s.source.LastStable = 19 },
		"no leader here":             func(s *scene) { s.progress = nil },
		"and at 19 here":             func(s *scene) { s.report.End = 19 },
		"and at 21 here":             func(s *scene) { s.report.End = 21 },
		"not compared":               func(s *scene) { s.source.Leader.LeaderEpoch++ },
	} {
		s, p := newScene(), new(Promotion)
		s.check(p, 0)
		change(s)
		var want []Reached
		if waiting == "" {
			want = []Reached{{s.report.TopicPartition, localEpoch, Mark{start.Add(time.Minute), 20}}}
		}
		got, why := s.check(p, time.Minute)
		says(t, "waiting", why, waiting)
		equal(t, waiting+": partitions", got, want)
	}
}

func TestPromotionWaitsForQuietSource(t *testing.T) {
	s, p := newScene(), new(Promotion)
	for _, tc := range []struct {
		second  int
		end     wire.Offset
		err     error
		waiting string
	}{
		{0, 20, nil, "no records for 4s"},
		{4, 20, nil, "no records for 4s"},
		{5, 20, nil, ""},
		{7, 20, wire.LeaderNotAvailable, "no known end"},
		{11, 20, nil, "no records for 4s"},
		{13, 21, nil, "t/0 has got records"},
		{17, 21, nil, "t/0 has got records"},
		{18, 21, nil, ""},
	} {
		s.source.Bounds, s.report.End = Bounds{LastStable: tc.end, End: tc.end, Err: tc.err}, tc.end
		after := time.Duration(tc.second) * time.Second
		_, why := s.check(p, after)
		says(t, "waiting after "+after.String(), why, tc.waiting)
	}
}

func TestPromotionOfSomeTopicsNeitherAwaitsNorTakesOthers(t *testing.T) {
	s := newScene()
	p := new(Promotion)
	s.mirror.State = wire.MirrorFollowing
	s.topics = append(s.topics, Local{"u", wire.TopicID{3}, following}) // the source has deleted it
	s.check(p, 0)
	got, why := s.check(p, time.Minute)
	says(t, "waiting", why, "")
	equal(t, "number of partitions", len(got), 1)
}

func TestTopicIsNotNamedAsUnfollowedWhileMirrorCopiesItOrCannotJudge(t *testing.T) {
	for name, change := range map[string]func(*scene){
		"read-only": func(*scene) {},
		"new topic": (*scene).addTopic,
		"not described": func(s *scene) {
			s.promote(start)
			s.mirror.Released = []string{"t"}
			s.survey.Topics[0] = SourceTopic{Name: "t", Err: wire.LeaderNotAvailable}
		},
	} {
		s := newScene()
		change(s)
		equal(t, name+": problems", s.mirror.Unfollowed(s.topics, s.survey), nil)
	}
}

func TestGrownCountsOffsetsAfterPromotion(t *testing.T) {
	s := newScene()
	equal(t, "growth from 12 to 20", Grown(s.topics[0], s.survey), 8)
	s.addPartition()
	equal(t, "growth with a new partition", Grown(s.topics[0], s.survey), 28)
	equal(t, "growth of a deleted topic", Grown(s.topics[0], &Survey{}), 0)
}

func TestPromotionAsksProducersToStopOnlyIfNothingElseHindersIt(t *testing.T) {
	const stop = "stop its producers"
	for waiting, change := range map[string]func(*scene){
		stop:                     func(s *scene) { s.source.LastStable = 25 },
		"open transaction":       func(s *scene) { s.source.LastStable, s.report.LastStable = 19, 19 },
		"and at 20 here":         func(s *scene) { s.report.Behind = time.Minute },
		"copied: no answer":      func(s *scene) { s.report.Problem = "no answer" },
		"no leader here":         func(s *scene) { s.progress = nil },
		"u of the source is not": (*scene).addTopic,
	} {
		s, p := newScene(), new(Promotion)
		s.check(p, 0)
		s.source.LastStable, s.source.End = 30, 30
		change(s)
		_, why := s.check(p, time.Second)
		says(t, "waiting", why, waiting)
		equal(t, waiting+": ready", p.Ready(), waiting == stop)
	}
}

func TestPromotedTopicThatSourceStillUsesIsNamed(t *testing.T) {
	for _, tc := range []struct {
		change func(*scene)
		want   string
	}{
		{func(s *scene) { s.source.End = 12 }, ""},
		{func(*scene) {}, "has got 8 more offsets"},
		{func(*scene) {}, `trial, run "troupe mirror create --replace" with --reverse`},
		{func(s *scene) { s.mirror.Reverse = true }, "first without --reverse"},
		{func(s *scene) { s.promote(time.Time{}) }, "promoted by force"},
		{func(s *scene) { s.survey.Topics[0].ID = localID }, "created again"},
		{func(s *scene) { s.topics = nil }, "deleted here"},
		{func(s *scene) { s.topics, s.mirror.ExcludeTopics = nil, []string{"t"} }, ""},
		{func(s *scene) { s.promote(time.Time{}); s.mirror.State = wire.MirrorPromoted }, ""},
	} {
		s := newScene()
		s.promote(start)
		s.mirror.Released = []string{"t"}
		tc.change(s)
		says(t, "problems", strings.Join(s.mirror.Unfollowed(s.topics, s.survey), ";"), tc.want)
	}
}
