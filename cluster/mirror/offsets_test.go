package mirror

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestOnlyCopiesAndCommitsBeforePromotionAreInherited(t *testing.T) {
	before, after := start.Add(-time.Second), start.Add(time.Second)
	forced := &Topic{State: wire.MirrorPromoted, Forced: start, Partitions: []Partition{{PromotedEpoch: 9}}}
	planned := &Topic{State: wire.MirrorPromoted, Promoted: start, Partitions: forced.Partitions}
	for name, tc := range map[string]struct {
		topic  *Topic
		offset wire.FetchedOffset
		want   bool
	}{
		"ordinary topic":    {nil, wire.FetchedOffset{}, false},
		"restored copy":     {nil, wire.FetchedOffset{Copied: true}, true},
		"read-only topic":   {&Topic{}, wire.FetchedOffset{}, true},
		"no offset":         {&Topic{}, wire.FetchedOffset{Offset: wire.NoOffset}, false},
		"before a failover": {forced, wire.FetchedOffset{Committed: before}, true},
		"before a switch":   {planned, wire.FetchedOffset{Committed: before}, true},
		"after a failover":  {forced, wire.FetchedOffset{Committed: after}, false},
		"slow clock":        {forced, wire.FetchedOffset{Committed: before, LeaderEpoch: 9}, false},
	} {
		equal(t, name, tc.topic.Inherits(&tc.offset), tc.want)
	}
}

func TestFittedOffsetSkipsNoRecord(t *testing.T) {
	const none = wire.NoOffset
	replaced := Replacement{}.After(Stop{Differs: true, From: 30}, start.Add(time.Second))
	// The group has committed the offset 50 at the start.
	for name, tc := range map[string]struct {
		replaced               Replacement
		start, promotion, want wire.Offset
	}{
		"inside the log":             {Replacement{}, 10, 60, 50},
		"below the start":            {Replacement{}, 70, none, 70},
		"beyond the second copy":     {Replacement{}, 10, 40, 40},
		"replaced records":           {replaced, none, none, 30},
		"replaced and deleted":       {replaced, 35, none, 35},
		"replaced twice":             {replaced.After(Stop{Differs: true, From: 45}, start.Add(time.Hour)), 0, none, 30},
		"same records copied again":  {Replacement{}.After(Stop{Why: "late"}, start.Add(time.Hour)), 0, none, 50},
		"replaced before the commit": {Replacement{start, 30}, 0, none, 50},
	} {
		o := wire.FetchedOffset{Offset: 50, LeaderEpoch: 3, Committed: start}
		(&Partition{Replaced: tc.replaced}).Fit(&o, tc.start, tc.promotion)
		equal(t, name, o.Offset, tc.want)
		equal(t, name+": keeps its epoch", o.LeaderEpoch == 3, tc.want == 50)
	}
}

func TestRestoredTopicLowersOffsetsFromBeforeARestart(t *testing.T) {
	restart := time.Unix(1000, 0)
	caughtUp := Mark{At: restart.Add(time.Second)}
	standby := &Topic{Mirror: 1, Partitions: []Partition{
		{RestartEpoch: 1, RestartOffset: 5, Began: restart, CaughtUp: caughtUp},
		{RestartEpoch: 1, RestartOffset: 5, Began: restart, CaughtUp: caughtUp, Replaced: Replacement{restart, 20}},
		{RestartEpoch: 1, RestartOffset: 5, Began: restart},
	}}
	restored := Restored(wire.TopicID{1}, 4, standby.Replacements())
	for committed, wants := range map[time.Duration][]wire.Offset{-time.Second: {60, 20, 5, 60}, time.Second: {60, 60, 60, 60}} {
		for i, want := range wants {
			o := &wire.FetchedOffset{Partition: int32(i), Offset: 60, LeaderEpoch: 7, Committed: restart.Add(committed)}
			if restored.Inherits(o) {
				restored.Partitions[i].Fit(o, 0, wire.NoOffset)
			}
			if o.Offset != want {
				t.Errorf("partition %d, committed %v after the restart: offset = %d, want %d", i, committed, o.Offset, want)
			}
		}
	}
}

func TestBackupKeepsNoReplacementsOfIntactTopic(t *testing.T) {
	var ordinary *Topic
	equal(t, "replacements of an ordinary topic", ordinary.Replacements(), nil)
	caughtUp := &Topic{Partitions: []Partition{{RestartEpoch: 1, Began: start, CaughtUp: Mark{At: start}}}}
	equal(t, "replacements of a complete copy", caughtUp.Replacements(), nil)
}

func TestMirrorFollowsTopicSinceItsCreationOrLaterTakeover(t *testing.T) {
	m := &Mirror{Created: start}
	later := start.Add(time.Hour)
	equal(t, "ordinary topic", m.Since(nil), start)
	equal(t, "copied topic", m.Since(&Topic{}), start)
	equal(t, "topic that was taken over later", m.Since(&Topic{TakenOver: later}), later)
}

func TestLastReplacementIsLatestOfAllPartitions(t *testing.T) {
	later := start.Add(time.Hour)
	topic := &Topic{Partitions: []Partition{{}, {Replaced: Replacement{At: later}}, {Replaced: Replacement{At: start}}}}
	equal(t, "last replacement", LastReplacement([]Local{{Topic: topic}}), later)
}

func TestGroupLacksOffsetsUntilEachReadOnlyPartitionHasOne(t *testing.T) {
	s := newScene()
	delivered := Delivered{}
	offsets := []wire.OffsetCommit{{Topic: "t", TopicID: localID}, {Topic: "t", TopicID: localID, Partition: 1}}
	atSource := []Group{{ID: "g", Offsets: offsets}, {ID: "other", Offsets: []wire.OffsetCommit{{Topic: "unmirrored"}}}}
	delivered.Add(Group{ID: "g", Offsets: offsets[:1]})
	equal(t, "groups after the first offset", delivered.Lacking(atSource, s.topics), []string{"g"})
	delivered.Add(Group{ID: "g", Offsets: offsets[1:]})
	equal(t, "groups after both offsets", delivered.Lacking(atSource, s.topics), nil)
}
