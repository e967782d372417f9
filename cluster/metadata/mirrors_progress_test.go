package metadata

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// mark returns the command which says that all partitions have reached offset 150.
func (c mirroring) mark(promote bool) MarkMirror {
	m := MarkMirror{MirrorVersion: c.version(), Promote: promote}
	for _, t := range c.img.TopicsOfMirror(m.ID) {
		for i := range int32(len(t.Partitions)) {
			m.Reached = append(m.Reached, mirror.Reached{
				TopicPartition: wire.TopicPartition{Topic: t.ID, Partition: i}, LeaderEpoch: c.epoch(t.Name, i), Mark: mirror.Mark{At: c.env.Now, End: 150},
			})
		}
	}
	return m
}

func TestRestartCountsSkippedOffsetsOnceCopyHasBegun(t *testing.T) {
	c := newMirroring(t)
	for i, tc := range []struct {
		end, start wire.Offset
		caughtUp   bool
		skipped    int64
	}{{100, 110, false, 0}, {120, 150, false, 30}, {150, 155, true, 35}} {
		if tc.caughtUp {
			c.expect(c.mark(false), "")
		}
		restart, late := c.interrupt(0, Interruption{End: tc.end, Restart: tc.start}), c.mark(false)
		restart.Partitions = append(restart.Partitions, restart.Partitions[0], Interruption{})
		c.expect(restart, "")
		c.ignores("repeated restart", restart)
		c.expect(late, "")
		c.equal("partition", c.state("t").Partitions[0],
			mirror.Partition{RestartEpoch: wire.LeaderEpoch(1006 + i), RestartOffset: tc.start, Began: c.env.Now, Skipped: tc.skipped})
	}
}

func TestLeaderRestartsNeitherStoppedNorPromotedPartition(t *testing.T) {
	c := newMirroring(t)
	c.expect(c.interrupt(0, lostRecords), "")
	c.ignores("restart of a stopped partition", c.interrupt(0, Interruption{Restart: 200}))
	c.expect(action(wire.MirrorForce), "")
	c.ignores("restart of a promoted partition", c.interrupt(1, Interruption{Restart: 200}))
}

func TestPlannedPromotionTakesOnlyHoldingTopics(t *testing.T) {
	c := newMirroring(t)
	c.expect(action(wire.MirrorPromote, "t"), "")
	c.equal("change that the replicas see", c.delta.Topics[0].Configured, true)
	c.expect(c.mark(false), "")
	c.equal("state after a mere mark", c.state("t").State, wire.MirrorHolding)
	promote := c.mark(true)
	c.expect(promote, "")
	c.expect(promote, "has changed")
	c.equal("time of the promotion", c.state("t").Promoted, c.env.Now)
	c.equal("partition", c.state("t").Partitions[1],
		mirror.Partition{RestartEpoch: 1005, RestartOffset: 100, Began: c.env.Now, PromotedEpoch: 2005, CaughtUp: promote.Reached[1].Mark})
	states := func() []wire.MirrorState {
		return []wire.MirrorState{c.state("t").State, c.state("u").State, c.old().State}
	}
	c.equal("states", states(), []wire.MirrorState{wire.MirrorPromoted, wire.MirrorFollowing, wire.MirrorFollowing})
	c.expect(action(wire.MirrorPromote), "")
	c.expect(c.mark(true), "")
	c.equal("states after the promotion of all", states(), []wire.MirrorState{wire.MirrorPromoted, wire.MirrorPromoted, wire.MirrorPromoted})
}

func TestLatePlannedPromotionIsRefused(t *testing.T) {
	for name, meanwhile := range map[string]func(mirroring){
		"cancel and hold": func(c mirroring) { c.do(action(wire.MirrorCancel)); c.do(action(wire.MirrorPromote)) },
		"pause":           func(c mirroring) { c.do(action(wire.MirrorPause)) },
		"election":        func(c mirroring) { c.fence(true, 1) },
		"stop":            func(c mirroring) { c.do(c.interrupt(1, lostRecords)) },
		"restart":         func(c mirroring) { c.do(c.interrupt(1, Interruption{Restart: 200})) },
		"new partition":   func(c mirroring) { c.do(c.sync(atSource("u", 3))) },
		"new topic":       func(c mirroring) { c.do(c.sync(atSource("v", 1))) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newMirroring(t)
			c.expect(action(wire.MirrorPromote), "")
			late := c.mark(true)
			meanwhile(c)
			c.expect(late, "has changed")
		})
	}
}

func TestMarkAndUnverifiedOffsetsOutlastDrillOnlyAfterUpgrade(t *testing.T) {
	for _, level := range []uint16{versionComparisons - 1, versionComparisons} {
		c, reverse, unverified := newMirroring(t), createOld(), wire.OffsetRange{Start: 120, End: 130}
		c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: level}})
		c.expect(c.mark(false), "")
		c.do(c.interrupt(0, Interruption{Unverified: unverified}))
		c.equal("leader epoch", c.epoch("t", 0), wire.LeaderEpoch(1005))
		c.expect(action(wire.MirrorForce), "")
		c.expect(action(wire.MirrorDelete), "")
		reverse.Config.Reverse = true
		c.expect(reverse, "")
		c.expect(c.sync(atSource("t", 2)), "")
		want := []any{wire.OffsetRange{}, mirror.Mark{}, true, wire.LeaderEpoch(0)}
		if level == versionComparisons {
			want = []any{unverified, mirror.Mark{At: c.env.Now, End: 150}, false, wire.LeaderEpoch(2005)}
		}
		p := c.state("t").Partitions[0]
		c.equal("unverified, inherited, overdue, copied below", []any{p.Unverified, p.Inherited, p.Overdue, p.CopiedBelow}, want)
	}
}
