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
