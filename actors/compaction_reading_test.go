package actors

import (
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestLeaderAndFollowersSendEmptyBatchesOnlyToMirrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.smallTopic(3, "cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0")
		cl.compactForMinutes(topic)
		for id, b := range cl.members {
			for unfiltered, want := range map[bool]int32{false: 1, true: 0} {
				got := b.Fetch(&wire.Fetch{
					Topic: topic, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch, AtLeastOne: true, Rack: "a", Unfiltered: unfiltered,
				})
				count := int32(-1)
				err := record.EachHeader(&got.Records, func(_ int, h record.Header) bool { count = h.Count; return false })
				if got.Records.Release(); err != nil || count != want {
					t.Errorf("records in the first batch from broker %d (unfiltered: %t) = %d, %v, %v; want %d", id, unfiltered, count, got.Err, err, want)
				}
			}
		}
	})
}
