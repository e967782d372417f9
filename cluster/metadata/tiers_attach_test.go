package metadata

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

func TestTierIsAttachedOnceAndOnlyAfterRecovery(t *testing.T) {
	c := clusterWithStore(t)
	c.mustCreate("t", 1, 1, "retention.ms", "1000")
	tp := wire.TopicPartition{Topic: c.img.topicByName("t").id}
	apply := func(records ...Record) {
		var err error
		if c.img, _, err = c.img.Apply(c.img.index+1, records); err != nil {
			t.Fatal(err)
		}
	}
	attach := func(when string, id tier.ID, want tier.Head) {
		apply(AttachTiers{tp.Topic, []tier.ID{id, 9}}.Decide(c.img, c.env).Records...) // the topic lacks the second partition
		if head, _ := c.img.Tier(tp); head != want {
			t.Errorf("head %s = %+v, want %+v", when, head, want)
		}
	}
	attach("without a recovery", 5, tier.Head{})
	apply(Recover{}.Decide(c.img, c.env).Records...)
	attach("after a recovery", 5, tier.Head{ID: 5, Doubted: true})
	attach("after a second find", 6, tier.Head{ID: 5, Doubted: true})
	config, _ := c.img.Local(1, nil).TopicConfig(tp.Topic)
	if got := config.Tier(); got.Total.Age >= 0 || got.Local.Age != time.Second {
		t.Errorf("limits = %+v, want only a local retention of 1s", got)
	}
	apply(&ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}, Unset: []string{settings.KeyTiered}})
	attach("of a dropped tier", 5, tier.Head{})
}
