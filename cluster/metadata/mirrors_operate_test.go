package metadata

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

func TestInvalidMirrorIsRefused(t *testing.T) {
	c := newMirroring(t)
	for refusal, change := range map[string]func(*CreateMirror){
		"not a name":            func(m *CreateMirror) { m.Config.Name = "a b" },
		"needs the address":     func(m *CreateMirror) { m.Config.Source = nil },
		"negative":              func(m *CreateMirror) { m.Config.BytesPerSecond = -1 },
		"is empty":              func(m *CreateMirror) { m.Config.Groups = []string{""} },
		"a|b":                   func(m *CreateMirror) { m.Config.ExcludeTopics = []string{"a|b"} },
		"with its certificates": func(m *CreateMirror) { m.Login.Authorities = strings.Repeat("x", maxMirrorBytes) },
		"no cluster id":         func(m *CreateMirror) { m.ClusterID = "" },
		"is this cluster":       func(m *CreateMirror) { m.ClusterID = c.img.ClusterID() },
		"follows cluster":       func(m *CreateMirror) { m.ClusterID, m.Replace = "other", true },
		"--replace":             func(m *CreateMirror) { m.Config.Topics = []string{"t"} },
	} {
		create := createOld()
		change(&create)
		c.expect(create, refusal)
	}
	c.expect(action(wire.MirrorForce), "")
	c.expect(createOld(), "is promoted")
}

func TestMirrorNeedsUpgradeAndRoom(t *testing.T) {
	c := mirroring{newCluster(t, 1)}
	for i := range maxMirrors {
		create := createOld()
		create.Config.Name, create.ID = fmt.Sprint("m", i), mirror.ID(100+i)
		c.expect(create, "")
	}
	c.expect(createOld(), "at most 100 mirrors")
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: 6}})
	c.expect(createOld(), "finish-upgrade")
}

func TestReplacedMirrorKeepsItsIDAndState(t *testing.T) {
	c := newMirroring(t)
	c.expect(action(wire.MirrorPause), "")
	want := *c.old()
	want.MirrorConfig, want.Login, want.Version = someMirror.MirrorConfig, someMirror.Login, want.Version+1
	c.expect(CreateMirror{Config: want.MirrorConfig, Login: want.Login, ClusterID: "source", ID: 8, Replace: true}, "")
	c.equal("mirrors", c.img.Mirrors(), []*mirror.Mirror{&want})
}

func TestActionsOnMirrorChangeStatesOnce(t *testing.T) {
	hold, force, cancel := action(wire.MirrorPromote), action(wire.MirrorForce), action(wire.MirrorCancel)
	for _, tc := range []struct {
		actions []ChangeMirror
		want    string // states of "t", of "u", and of later topics; the released topics; whether the mirror is paused
	}{
		{[]ChangeMirror{hold}, "holding holding holding [] false"},
		{[]ChangeMirror{action(wire.MirrorPromote, "u")}, "following holding following [] false"},
		{[]ChangeMirror{hold, cancel}, "following following following [] false"},
		{[]ChangeMirror{hold, action(wire.MirrorCancel, "t")}, "following holding following [] false"},
		{[]ChangeMirror{action(wire.MirrorForce, "u"), hold}, "holding promoted holding [u] false"},
		{[]ChangeMirror{action(wire.MirrorForce, "u"), force, hold, cancel}, "promoted promoted promoted [t u] false"},
		{[]ChangeMirror{action(wire.MirrorPause), force}, "promoted promoted promoted [t u] true"},
		{[]ChangeMirror{action(wire.MirrorPause), action(wire.MirrorResume)}, "following following following [] false"},
	} {
		c := newMirroring(t)
		for _, a := range tc.actions {
			c.expect(a, "")
			c.ignores("repeated "+string(a.Action), a)
			c.expect(a, "")
		}
		got := fmt.Sprintf("%s %s %s %s %t", c.state("t").State, c.state("u").State, c.old().State, c.old().Released, c.old().Paused)
		c.equal(fmt.Sprint("after ", tc.actions), got, tc.want)
	}
}

func TestInvalidActionOnMirrorIsRefused(t *testing.T) {
	c := newMirroring(t)
	c.mustCreate("local", 1, 1)
	c.expect(action(wire.MirrorPause), "")
	c.expect(ChangeMirror{wire.ChangeMirror{Name: "other", Action: wire.MirrorPause}}, "does not exist")
	c.expect(action(wire.MirrorForce, "t", "local"), "has no topic")
	c.expect(action(wire.MirrorForce, "unknown"), "has no topic")
	c.expect(action(wire.MirrorPromote), "is paused")
	c.expect(ChangeMirror{wire.ChangeMirror{Name: "old", Action: wire.MirrorRestart, Offset: -1}}, "this offset")
	for _, a := range []wire.MirrorAction{"unknown", wire.MirrorPause, wire.MirrorResume, wire.MirrorDelete} {
		c.expect(action(a, "t"), "is no action")
	}
}

func TestForcedPromotionBeginsEpochEvenWithoutLeader(t *testing.T) {
	c := newMirroring(t)
	c.expect(c.interrupt(0, lostRecords), "")
	c.fence(true, 1)
	want := c.epoch("t", 0) + mirror.EpochLead
	c.expect(action(wire.MirrorForce), "")
	c.equal("leader epoch", c.epoch("t", 0), want)
	c.equal("epoch of the promotion", c.state("t").Partitions[0].PromotedEpoch, want)
	c.equal("watched", c.state("t").Watched(c.env.Now), false)
	c.ignores("restart after the promotion", action(wire.MirrorRestart))
}

func TestRestartAndResumeChangeOnlyStoppedPartitions(t *testing.T) {
	c := newMirroring(t)
	running := c.state("t").Partitions[0]
	c.expect(c.interrupt(1, lostRecords), "")
	c.expect(action(wire.MirrorResume), "")
	c.equal("stop for lost records after a resume", c.state("t").Partitions[1].Stop, lostRecords.Stop)
	damaged := Interruption{Stop: mirror.Stop{Why: "damaged", Unreadable: true}}
	late := c.interrupt(0, damaged)
	c.expect(late, "")
	restart := action(wire.MirrorRestart)
	restart.Partitions, restart.Offset = []int32{1}, 7
	c.expect(restart, "")
	c.ignores("repeated restart", restart)
	c.equal("stop of the other partition", c.state("t").Partitions[0].Stop, damaged.Stop)
	c.expect(action(wire.MirrorResume), "")
	c.ignores("stop from before the resume", late)
	restarted := mirror.Partition{RestartEpoch: 1006, RestartOffset: 7, Began: c.env.Now, Replaced: mirror.Replacement{At: c.env.Now}}
	c.equal("partitions", c.state("t").Partitions, []mirror.Partition{running, restarted})
	c.equal("epochs", []wire.LeaderEpoch{c.epoch("t", 0), c.epoch("t", 1), c.epoch("u", 1)}, []wire.LeaderEpoch{1006, 1006, 1005})
}

func TestDeletionOfMirrorKeepsPromotedTopics(t *testing.T) {
	c := newMirroring(t)
	c.expect(action(wire.MirrorForce, "u"), "")
	deletion, late := action(wire.MirrorDelete), c.sync(atSource("v", 1))
	c.expect(deletion, "--delete-topics")
	deletion.DeleteTopics = true
	c.expect(deletion, "")
	c.expect(deletion, "does not exist")
	c.expect(late, "has changed")
	c.equal("topics", c.img.TopicNames(), []string{"u"})
	c.equal("epoch of the promotion", c.state("u").Partitions[0].PromotedEpoch, wire.LeaderEpoch(2005))
}

func TestTimesForOffsetsOfGroupsAreStoredOnlyAfterUpgrade(t *testing.T) {
	for _, level := range []uint16{versionInheritedOffsets - 1, versionInheritedOffsets} {
		c, lost, reverse := newMirroring(t), lostRecords, createOld()
		c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: level}})
		lost.Stop.From, reverse.Config.Reverse = 120, true
		var want mirror.Replacement
		if level == versionInheritedOffsets {
			want = mirror.Replacement{At: c.env.Now, From: 120}
		}
		c.do(c.interrupt(0, lost))
		c.equal("first offset that may differ", c.state("t").Partitions[0].Stop.From, want.From)
		c.expect(action(wire.MirrorRestart), "")
		c.expect(action(wire.MirrorForce), "")
		c.equal("time of the promotion", c.state("t").Forced, want.At)
		c.expect(action(wire.MirrorDelete), "")
		c.expect(reverse, "")
		c.expect(c.sync(atSource("t", 2)), "")
		c.equal("time of the takeover", c.state("t").TakenOver, want.At)
		c.equal("replacement", c.state("t").Partitions[0].Replaced, want)
	}
}
