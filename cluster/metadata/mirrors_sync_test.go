package metadata

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

func TestMirrorFollowsPartitionsSettingsAndEpochs(t *testing.T) {
	c := newMirroring(t)
	source := atSource("t", 3)
	source.Partitions[0].LeaderEpoch, source.Partitions[1].LeaderEpoch = 505, 506
	// The first two values are defaults here. A change of this cluster's cleanup.policy must not affect the topic.
	source.Settings = []Setting{{"cleanup.policy", "delete"}, {"compression.type", "producer"}, {"max.message.bytes", "5000"}}
	for _, want := range []bool{true, false} {
		would, err := c.img.Local(1, nil).WouldSync(c.old(), &source)
		c.equal("WouldSync", []any{would, err}, []any{want, nil})
		c.expect(c.sync(source), "")
	}
	c.ignores("survey from before the new partition", c.sync(atSource("t", 2)))
	c.equal("topic with the source's id", c.img.Mirrored(source.ID), &mirror.Topic{
		Mirror: 7, MirrorName: "old", SourceID: source.ID, State: wire.MirrorFollowing,
		Partitions: slices.Repeat([]mirror.Partition{{RestartEpoch: 1005, RestartOffset: 100, Began: c.env.Now}}, 3),
	})
	c.equal("epochs", []wire.LeaderEpoch{c.epoch("t", 0), c.epoch("t", 1), c.epoch("t", 2)}, []wire.LeaderEpoch{1005, 1506, 1005})
	c.equal("defaults", c.img.topicByName("t").defaults.Kept, []Setting{source.Settings[0], source.Settings[2]})
}

func TestMirrorRefusesOrIgnoresUnfitTopic(t *testing.T) {
	c := newMirroring(t)
	c.mustCreate("local", 1, 1)
	with := func(name string, id wire.TopicID, epoch wire.LeaderEpoch) SyncMirror {
		return c.sync(SourceTopic{Name: name, ID: id, Partitions: []SourcePartition{{LeaderEpoch: epoch}}})
	}
	c.expect(with("v", wire.TopicID{}, 0), "Kafka 2.8")
	c.expect(with("v", wire.TopicID{1}, mirror.MaxSourceEpoch+1), "leader epoch")
	c.expect(with("a b", wire.TopicID{1}, 0), "a b")
	c.expect(with("local", wire.TopicID{1}, 0), "another topic with this name")
	c.expect(c.sync(atSource("v", 0)), "partition")
	c.expect(c.sync(atSource("t", 2), atSource("t", 3)), "twice")
	c.ignores("topic that the source has created again", with("t", wire.TopicID{1}, 5000))
	c.ignores("topic that is not selected", with("__v", wire.TopicID{1}, 0))

	second := createOld()
	second.Config.Name, second.Config.Reverse, second.ID = "second", true, 8
	c.expect(second, "")
	c.expect(SyncMirror{MirrorVersion{ID: 8}, []SourceTopic{atSource("t", 2)}}, "mirror old has a topic")
}

func TestMirroredTopicGetsFreshIDIfClusterHasHadThatOfSource(t *testing.T) {
	c := newMirroring(t)
	c.do(DeleteTopics{[]wire.TopicRef{{Name: "t"}}})
	for _, source := range []SourceTopic{atSource("t", 1), atSource("u-with-same-id", 1)} {
		c.expect(c.sync(source), "")
		c.equal("id at the source", c.state(source.Name).SourceID, source.ID)
		c.equal("same id here", c.img.topicByName(source.Name).id == source.ID, false)
	}
}

func TestPromotedTopicIsNotMirroredAgain(t *testing.T) {
	c := newMirroring(t)
	c.expect(action(wire.MirrorForce, "t"), "")
	c.ignores("new partition at the source", c.sync(atSource("t", 3)))
	c.do(DeleteTopics{[]wire.TopicRef{{Name: "t"}}})
	c.ignores("survey after the deletion", c.sync(atSource("t", 3)))
}

func TestNameOfDeletedPromotedTopicIsMirroredForNewTopicOrAfterReplace(t *testing.T) {
	c, fresh, replace := newMirroring(t), atSource("t", 1), createOld()
	fresh.ID, replace.Replace = wire.TopicID{99}, true
	c.expect(action(wire.MirrorForce, "t", "u"), "")
	c.do(DeleteTopics{[]wire.TopicRef{{Name: "t"}, {Name: "u"}}})
	c.expect(c.sync(fresh, atSource("u", 2)), "")
	c.equal("id of the new topic, and released names", []any{c.state("t").SourceID, c.old().Released}, []any{fresh.ID, []string{"u"}})
	c.expect(replace, "")
	c.expect(c.sync(atSource("u", 2)), "")
	c.equal("state after the replacement", c.state("u").State, wire.MirrorFollowing)
}

func TestReplacementWithReverseTakesOverTopicAfterItsDrill(t *testing.T) {
	c, replace := newMirroring(t), createOld()
	replace.Replace = true
	expectAfterReplacement := func(want wire.MirrorState) {
		t.Helper()
		c.expect(replace, "")
		c.expect(c.sync(atSource("t", 2)), "")
		c.equal("state", c.state("t").State, want)
	}
	c.expect(action(wire.MirrorForce, "t"), "")
	expectAfterReplacement(wire.MirrorPromoted)
	replace.Config.Reverse = true
	expectAfterReplacement(wire.MirrorFollowing)
	c.expect(action(wire.MirrorForce, "t"), "")
	expectAfterReplacement(wire.MirrorFollowing)

	c.expect(action(wire.MirrorPromote, "t"), "")
	planned := MarkMirror{MirrorVersion: c.version(), Promote: true}
	for number := range int32(2) {
		tp := wire.TopicPartition{Topic: c.img.topicByName("t").id, Partition: number}
		planned.Reached = append(planned.Reached, mirror.Reached{TopicPartition: tp, LeaderEpoch: c.epoch("t", number)})
	}
	c.expect(planned, "")
	expectAfterReplacement(wire.MirrorPromoted)
}

// The steps are those of the example "The way back" in cluster/mirror/DESIGN.md.
func TestStatesOnWayBack(t *testing.T) {
	reverse := createOld()
	reverse.Config.Reverse = true
	source := SourceTopic{Name: "t", ID: wire.TopicID{'t'}, Partitions: []SourcePartition{{LeaderEpoch: 3}}}

	b := mirroring{clusterWithStore(t)}
	b.expect(createOld(), "")
	b.expect(b.sync(source), "")
	b.equal("epoch of B in step 1", b.epoch("t", 0), wire.LeaderEpoch(1003))
	mark := b.mark(false)
	mark.Reached[0].End = 100
	b.expect(mark, "")
	b.expect(action(wire.MirrorForce), "")
	b.expect(action(wire.MirrorDelete), "")
	b.env.Now = b.env.Now.Add(20 * time.Minute)
	b.expect(reverse, "")
	b.expect(b.sync(source), "")
	b.equal("state of B in step 3", b.state("t").Partitions[0], mirror.Partition{
		RestartEpoch: 1003, Began: b.env.Now, OwnBelow: 2004, CopiedBelow: 2003, Inherited: mark.Reached[0].Mark,
	})
	b.expect(action(wire.MirrorForce), "")
	b.equal("epoch of B in step 5", b.epoch("t", 0), wire.LeaderEpoch(3004))

	a := mirroring{clusterWithStore(t)}
	source.ID = a.mustCreate("t", 1, 1)
	source.Partitions[0].LeaderEpoch = 3004
	a.expect(reverse, "")
	a.expect(a.sync(source), "")
	a.equal("state of A in step 6", a.state("t").Partitions[0], mirror.Partition{Began: a.env.Now, OwnBelow: 4004, Overdue: true})
	a.do(a.interrupt(0, lostRecords))
	a.expect(action(wire.MirrorRestart), "")
	restarted := a.state("t").Partitions[0]
	restarted.Replaced = mirror.Replacement{}
	a.equal("state of A after the restart", restarted, mirror.Partition{Began: a.env.Now, RestartEpoch: 4005})
}

func TestOnlyReverseMirrorTakesOverLocalTopic(t *testing.T) {
	c := newMirroring(t)
	source, tiered := atSource("v", 3), atSource("w", 1)
	source.ID, tiered.ID = c.mustCreate("v", 2, 1), c.mustCreate("w", 1, 1, settings.KeyTiered, "true")
	c.expect(c.sync(source), "--reverse")
	reverse := createOld()
	reverse.Config.Reverse, reverse.Replace = true, true
	c.expect(reverse, "")
	c.expect(c.sync(tiered), "is tiered")
	c.expect(c.sync(SourceTopic{Name: "v", ID: source.ID, Partitions: source.Partitions[:1]}), "more partitions here")
	c.expect(c.sync(source), "")
	c.ignores("repeated survey", c.sync(source))
	kept := mirror.Partition{OwnBelow: 1005, Began: c.env.Now, Overdue: true}
	c.equal("partitions", c.state("v").Partitions, []mirror.Partition{kept, kept, {RestartEpoch: 1005, RestartOffset: 100, Began: c.env.Now}})
	c.equal("leader epoch", c.epoch("v", 0), kept.OwnBelow)
}

func TestSourceTopicOmitsInvalidSettingUnlessItDecidesRetention(t *testing.T) {
	c := mirroring{&cluster{t: t}}
	surveyed := &mirror.SourceTopic{
		Name: "t", Settings: map[string]string{"retention.ms": "5", "compression.type": "brotli", "min.insync.replicas": "2"},
		Partitions: []mirror.SourcePartition{
			{Leader: wire.LeaderHint{LeaderEpoch: 3}, Bounds: mirror.Bounds{Start: 4}},
			{Bounds: mirror.Bounds{Start: 4, Err: wire.NotLeaderOrFollower}},
		},
	}
	got, omitted, _ := NewSourceTopic(surveyed)
	c.equal("topic", got, SourceTopic{Name: "t", Settings: []Setting{{"retention.ms", "5"}}, Partitions: []SourcePartition{{3, 4}, {}}})
	c.equal("omitted", omitted, []string{"compression.type=brotli"})
	surveyed.Settings["cleanup.policy"] = "archive"
	_, _, err := NewSourceTopic(surveyed)
	c.equal("unknown cleanup.policy", wire.Code(err), wire.InvalidConfig)
	_, _, err = NewSourceTopic(&mirror.SourceTopic{SettingsErr: wire.TopicAuthorizationFailed})
	c.equal("unknown settings", err, wire.TopicAuthorizationFailed)
}

func TestLongerDeleteRetentionDoesNotHelpPartitionThatIsLateAlready(t *testing.T) {
	for behind, overdue := range map[time.Duration]bool{time.Hour: false, 25 * time.Hour: true} {
		c, source := newMirroring(t), atSource("t", 2)
		source.Settings, c.env.Now = []Setting{{"delete.retention.ms", "864000000"}}, c.env.Now.Add(behind)
		c.expect(c.sync(source), "")
		c.equal("overdue, in a new epoch", []bool{c.state("t").Partitions[0].Overdue, c.epoch("t", 0) > 1005}, []bool{overdue, overdue})
	}
}
