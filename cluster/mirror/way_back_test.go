package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// These tests follow the example "The way back" in DESIGN.md, in which 10:00 is the start. TestStatesOnWayBack in
// cluster/metadata checks that the controller stores the same states.

var (
	caughtUpAtTen = Mark{start, 100}
	afterDrill    = Partition{OwnBelow: 2004, CopiedBelow: 2003, Inherited: caughtUpAtTen, Began: start.Add(20 * time.Minute)}
	afterFailover = Partition{OwnBelow: 4004, Overdue: true}
)

// written returns the log after an epoch, in which it has grown to an end. Each new batch has ten records with the letter.
func (s sketch) written(epoch wire.LeaderEpoch, letter string, end wire.Offset) sketch {
	for ; s.End < end; s.End += 10 {
		b := thinned(s.End, strings.Repeat(letter, 10))
		record.SetLeaderEpoch(b, epoch)
		h, _ := record.ParseHeader(b)
		s.batches = append(s.batches, stored{h, b})
		s.Last = &h
	}
	s.LeaderEpoch = epoch
	return s
}

// standbyAfterDrill returns the log of B in step 3.
func standbyAfterDrill() sketch { return sketch{}.written(1003, "a", 100).written(2004, "", 100) }

func TestWayBackAfterDrillContinuesAtLogEnd(t *testing.T) {
	c, e, _ := compareLogs(t, afterDrill, standbyAfterDrill(), sketch{}.written(3, "a", 100))
	says(t, "stop", e.Stop.Why, "")
	equal(t, "next offset, all compared", []any{c.Fetch().Offset, c.Unverified().Empty()}, []any{wire.Offset(100), true})
}

func TestWayBackWithoutCommonBatchTrustsOnlyCopiedEpochs(t *testing.T) {
	compacted := sketch{Log: Log{End: 100}}.written(3, "a", 110)
	c, e, _ := compareLogs(t, afterDrill, standbyAfterDrill(), compacted)
	says(t, "stop", e.Stop.Why, "")
	equal(t, "unverified", c.Unverified(), wire.OffsetRange{End: 100})

	drillHasWritten := sketch{}.written(1003, "a", 90).written(2003, "x", 100).written(2004, "", 100)
	_, e, _ = compareLogs(t, afterDrill, drillHasWritten, compacted)
	says(t, "stop if the drill has written", e.Stop.Why, "cannot be compared")
}

func TestWayBackCountsDeleteRetentionFromInheritedMark(t *testing.T) {
	here := standbyAfterDrill()
	there := sketch{}.written(3, "a", 100)
	for after, stop := range map[time.Duration]string{50 * time.Minute: "", 70 * time.Minute: "delete.retention.ms"} {
		c := NewCursor(Place{Topic: "t", ID: sourceID}, afterDrill, here.Log)
		finishComparison(t, c, here, there)
		e := feed(c, Fetched{Batches: batch(105, "b"), End: 106}, after)
		says(t, "stop for a gap after "+after.String(), e.Stop.Why, stop)
	}
}

func TestWayBackAfterFailoverNamesUncopiedOffsets(t *testing.T) {
	a := sketch{}.written(3, "a", 100).written(4, "b", 120).written(4004, "", 120)
	b := standbyAfterDrill().written(3004, "c", 150)
	c := NewCursor(Place{Topic: "t", ID: sourceID}, afterFailover, a.Log)
	c.Locate(b.survey())
	equal(t, "epoch in the fetch of A", c.Fetch().LastEpoch, 4)

	promotedB := &Topic{State: wire.MirrorPromoted, Partitions: []Partition{{PromotedEpoch: 3004}}}
	epoch, _ := promotedB.EpochToLookUp(0, 4, 3004)
	equal(t, "epoch whose end B answers", epoch, 3003)

	c.Fetched(&Fetched{End: 150, Diverging: &wire.EpochEnd{LeaderEpoch: 4, EndOffset: 100}}, start, start, time.Hour)
	e, _ := finishComparison(t, c, a, b)
	says(t, "stop", e.Stop.Why, "not copied before the failover, within the offsets 100 to 119")
	equal(t, "first offset that may differ", e.Stop.From, 100)
}

func TestReverseMirrorInheritsOnlyWhatEarlierMirrorHasShown(t *testing.T) {
	later := Mark{start.Add(30 * time.Minute), 100}
	promotedAgain := func(caughtUp Mark) Partition {
		p := afterDrill
		p.PromotedEpoch = 3004
		p.CaughtUp = caughtUp
		return p
	}
	for name, tc := range map[string]struct {
		before      Partition
		copiedBelow wire.LeaderEpoch
		inherited   Mark
	}{
		"caught up, as B in step 3":          {Partition{PromotedEpoch: 2003, CaughtUp: caughtUpAtTen}, 2003, caughtUpAtTen},
		"never mirrored, as A in step 6":     {Partition{}, 0, Mark{}},
		"promoted in its first copy":         {Partition{PromotedEpoch: 2003, Began: start}, 2003, Mark{At: start}},
		"promoted again after catching up":   {promotedAgain(later), 3004, later},
		"promoted again before catching up":  {promotedAgain(Mark{}), 2003, caughtUpAtTen},
		"overdue":                            {Partition{PromotedEpoch: 2003, CaughtUp: caughtUpAtTen, Overdue: true}, 2003, Mark{}},
		"stopped, with the source's records": {Partition{PromotedEpoch: 2003, CaughtUp: caughtUpAtTen, Stop: Stop{Why: "late"}}, 2003, Mark{}},
		"stopped, with other records":        {Partition{PromotedEpoch: 2003, CaughtUp: caughtUpAtTen, Stop: Stop{Why: "lost", Differs: true}}, 0, Mark{}},
	} {
		equal(t, name+": AgreedBelow", tc.before.AgreedBelow(), tc.copiedBelow)
		equal(t, name+": LastMark", tc.before.LastMark(), tc.inherited)
	}
}
