package metadata

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

var someTierHead = tier.Head{
	ID: 1 << 63, Sequence: 2, Manifest: tier.Name{Tier: 3, Sequence: 4, Epoch: 5, Random: 6, Kind: tier.KindManifest},
	Start: 7, End: 8, LastEpoch: 9, Bytes: 10, Objects: 11, MaxTimestamp: 12, Doubted: true,
}

func TestOnlyPresentLeaderMovesHeadAndSnapshotKeepsIt(t *testing.T) {
	c := clusterWithStore(t)
	c.mustCreate("t", 1, 1, "remote.storage.enable", "true")
	tp := wire.TopicPartition{Topic: c.img.topicByName("t").id}
	state, _ := c.img.Partition(tp.Topic, 0)
	decide := func(command Command) error {
		d := command.Decide(c.img, c.env)
		next, _, err := c.img.Apply(c.img.index+1, d.Records)
		if err == nil {
			c.img, err = DecodeSnapshot(next.EncodeSnapshot())
		}
		if err != nil {
			t.Fatal(err)
		}
		refusal, _ := d.Reply.(error)
		return refusal
	}
	for i, want := range []error{wire.NotLeaderOrFollower, nil, wire.InvalidUpdateVersion} {
		leader := TierLeader{tp, state.Leader, state.LeaderEpoch + wire.LeaderEpoch(min(i-1, 0))}
		if err := decide(AdvanceTier{leader, new(tier.Head).Skip(5)}); !errors.Is(err, want) {
			t.Errorf("proposal %d (old epoch, present epoch, repeated) = %v, want %v", i, err, want)
		}
	}
	head, _ := c.img.Tier(tp)
	if ofCopy, _ := c.img.AsNewCluster("copy").Tier(tp); head.ID == 0 || head.End != 5 || ofCopy != (tier.Head{}) {
		t.Errorf("head = %+v, and %+v in a copy of the cluster; want an ID and the end 5 only in the original", head, ofCopy)
	}
	_ = decide(DeleteTopics{[]wire.TopicRef{{Name: "t"}}})
	dropped := slices.Collect(c.img.DroppedTiers())
	if !slices.Equal(dropped, []DroppedTier{{tp, head.ID}}) || c.img.AsNewCluster("copy").HasDroppedTiers() {
		t.Errorf("dropped tiers = %v, want that of the deleted topic, and none in a copy of the cluster", dropped)
	}
	if err := decide(ForgetTiers{dropped}); err != nil || c.img.HasDroppedTiers() {
		t.Errorf("ForgetTiers = %v, want no error and no dropped tier afterwards", err)
	}
}

// A command of a leader can arrive after an operator has turned tiering off, or has deleted the topic.
func TestPartitionWithoutTieringHasNoTierAndRefusesCommands(t *testing.T) {
	c := clusterWithStore(t)
	plain := c.mustCreate("plain", 1, 1)
	tiered := c.mustCreate("tiered", 1, 1, "remote.storage.enable", "true")
	state := c.partition(plain, 0)
	for name, tp := range map[string]wire.TopicPartition{
		"topic without tiering": {Topic: plain},
		"unknown topic":         {Topic: c.newTopicID()},
		"unknown partition":     {Topic: tiered, Partition: 1},
		"negative partition":    {Topic: tiered, Partition: -1},
	} {
		if head, ok := c.img.Tier(tp); ok {
			t.Errorf("%s: Tier = %+v, true; want false", name, head)
		}
		d := AdvanceTier{TierLeader{tp, state.Leader, state.LeaderEpoch}, new(tier.Head).Skip(5)}.Decide(c.img, c.env)
		if err, _ := d.Reply.(error); !errors.Is(err, wire.NotLeaderOrFollower) || len(d.Records) > 0 {
			t.Errorf("%s: decision = %+v, want NOT_LEADER_OR_FOLLOWER and no records", name, d)
		}
	}
}
