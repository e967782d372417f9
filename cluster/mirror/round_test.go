package mirror

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestRoundCommitsNoOffsetAheadOfItsRecords(t *testing.T) {
	const none = wire.NoOffset
	// The group has the offset 15 at the source.
	for name, tc := range map[string]struct {
		change            func(*scene)
		waits, stillWaits bool // at first, and after RoundInterval
		offset            wire.Offset
	}{
		"caught up":              {func(*scene) {}, false, false, 15},
		"behind the end":         {func(s *scene) { s.report.LastStable = 19 }, true, true, 15},
		"first copy":             {func(s *scene) { s.report.LastStable, s.report.FirstCopy = 9, true }, true, false, 9},
		"no leader":              {func(s *scene) { s.progress = nil }, true, true, none},
		"no leader yet":          {func(s *scene) { s.progress, s.state.CaughtUp = nil, Mark{} }, true, false, none},
		"election at the source": {func(s *scene) { s.source.Leader.LeaderEpoch++ }, true, true, none},
		"stopped":                {func(s *scene) { s.state.Stop.Why, s.report.LastStable, s.report.Compared = "late", 9, wire.NoEpoch }, false, false, 9},
		"logs differ":            {func(s *scene) { s.state.Stop = Stop{Why: "lost", Differs: true} }, false, false, none},
		"created again":          {func(s *scene) { s.survey.Topics[0].ID, s.report.LastStable = localID, 9 }, false, false, none},
		"planned promotion":      {func(s *scene) { s.promote(start); s.progress = nil }, false, false, 12},
		"began after the read":   {func(s *scene) { s.state.Began = start.Add(time.Second) }, false, false, none},
		"a day later":            {func(s *scene) { s.promote(start.Add(-watchTime)) }, false, false, none},
		"forced promotion":       {func(s *scene) { s.promote(time.Time{}) }, false, false, none},
	} {
		s := newScene()
		tc.change(s)
		r := Round{ReadAt: start, Survey: s.survey, Groups: []Group{
			{ID: "g", Offsets: []wire.OffsetCommit{{Topic: "t", Offset: 15, LeaderEpoch: sourceEpoch, Metadata: "note"}}},
			{ID: "other", Offsets: []wire.OffsetCommit{{Topic: "u"}, {Topic: "t", Partition: 1}, {Topic: "t", Partition: -1}, {Topic: "t", Offset: none}}},
		}}
		equal(t, name+": waits", r.Waiting(s.topics, s.progress, start) != "", tc.waits)
		equal(t, name+": still waits", r.Waiting(s.topics, s.progress, start.Add(RoundInterval)) != "", tc.stillWaits)
		var want []Group
		if tc.offset != none {
			want = []Group{{ID: "g", Offsets: []wire.OffsetCommit{{Topic: "t", TopicID: localID, Offset: tc.offset, LeaderEpoch: wire.NoEpoch, Metadata: "note"}}}}
		}
		equal(t, name+": commits", r.Commits(s.topics, s.progress, start), want)
	}
}

func TestRoundNeedsEndsOfAllFollowedPartitions(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*scene)
		want   wire.ErrorCode
	}{
		"all known":     {func(*scene) {}, wire.None},
		"no end":        {func(s *scene) { s.source.Err = wire.OffsetNotAvailable }, wire.OffsetNotAvailable},
		"no partitions": {func(s *scene) { s.survey.Topics[0].Err = wire.LeaderNotAvailable }, wire.LeaderNotAvailable},
		"deleted":       {func(s *scene) { s.survey.Topics = nil }, wire.None},
		"promoted":      {func(s *scene) { s.promote(start); s.source.Err = wire.OffsetNotAvailable }, wire.None},
	} {
		s := newScene()
		tc.change(s)
		equal(t, name, wire.Code((&Round{Survey: s.survey}).Check(s.topics)), tc.want)
	}
}

func TestRoundIsOutdatedIfSourceHasLostItsEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*scene)
		want   bool
	}{
		"growth":        {func(s *scene) { s.source.End++; s.addPartition(); s.addTopic() }, false},
		"no end":        {func(s *scene) { s.source.Bounds = Bounds{Err: wire.OffsetNotAvailable} }, false},
		"lower end":     {func(s *scene) { s.source.End-- }, true},
		"lower epoch":   {func(s *scene) { s.source.Leader.LeaderEpoch-- }, true},
		"created again": {func(s *scene) { s.survey.Topics[0].ID = localID }, true},
	} {
		later := newScene()
		tc.change(later)
		equal(t, name, (&Round{Survey: newScene().survey}).Outdated(later.survey), tc.want)
	}
}
