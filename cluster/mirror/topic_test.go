package mirror

import (
	"fmt"
	"math"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

var (
	following = &Topic{MirrorName: "old", State: wire.MirrorFollowing, Partitions: []Partition{{}}}
	holding   = &Topic{MirrorName: "old", State: wire.MirrorHolding, Partitions: []Partition{{}}}
	promoted  = &Topic{MirrorName: "old", State: wire.MirrorPromoted, Partitions: []Partition{{PromotedEpoch: 2005}}}
)

func TestTopicAdmitsProducersOnlyAfterPromotion(t *testing.T) {
	for _, tc := range []struct {
		topic    *Topic
		producer wire.ProducerID
		want     wire.ErrorCode
	}{
		{nil, 0, wire.None},
		{following, 1000, wire.PolicyViolation},
		{holding, 1000, wire.NotEnoughReplicas},
		{promoted, 1000, wire.None},
		{promoted, 999, wire.PolicyViolation},
		{promoted, 0, wire.PolicyViolation},
		{promoted, wire.NoProducer, wire.None},
	} {
		equal(t, fmt.Sprintf("producer %d in %v", tc.producer, tc.topic), wire.Code(tc.topic.Admit("t", tc.producer, 1000)), tc.want)
	}
	says(t, "refusal", Text(holding.Refusal("t")), `"troupe mirror promote old"`)
}

func TestLeaderResetsOnlyLogFromBeforeRestart(t *testing.T) {
	p := Partition{RestartEpoch: 7, RestartOffset: 100}
	for _, tc := range []struct {
		last, leads wire.LeaderEpoch
		end         wire.Offset
		want        bool
	}{
		{6, 7, 100, true},
		{6, 8, 150, true},
		{7, 7, 150, false},
		{wire.NoEpoch, 8, 0, true},
		{wire.NoEpoch, 7, 100, false},
		{wire.NoEpoch, 7, 150, true},
		{wire.NoEpoch, 8, 150, false},
	} {
		equal(t, fmt.Sprintf("reset with %+v", tc), p.NeedsReset(tc.last, tc.end, tc.leads), tc.want)
	}
	equal(t, "reset without a restart", new(Partition).NeedsReset(wire.NoEpoch, 150, 0), false)
}

func TestOlderEpochsEndAtPromotionOffset(t *testing.T) {
	for _, tc := range []struct {
		topic       *Topic
		partition   int32
		asked, want wire.LeaderEpoch
		special     bool
	}{
		{nil, 0, 5, 5, false},
		{following, 0, 0, 3000, true},
		{holding, 0, 1 << 20, 3000, true},
		{following, 0, wire.NoEpoch, wire.NoEpoch, false},
		{promoted, 0, 0, 2004, true},
		{promoted, 0, 2004, 2004, true},
		{promoted, 0, 2005, 2005, false},
		{promoted, 0, wire.NoEpoch, wire.NoEpoch, false},
		{promoted, 1, 0, 0, false},
	} {
		got, special := tc.topic.EpochToLookUp(tc.partition, tc.asked, 3000)
		equal(t, fmt.Sprintf("epoch for %d in %v", tc.asked, tc.topic), []any{got, special}, []any{tc.want, tc.special})
	}
}

func TestEpochIsRaisedOnceHalfOfLeadIsGone(t *testing.T) {
	for _, tc := range []struct{ local, source, want wire.LeaderEpoch }{{0, wire.NoEpoch, 1000}, {1000, 500, 1000}, {1000, 501, 1501}, {1000, 9000, 10_000}} {
		equal(t, fmt.Sprintf("epoch with %+v", tc), RaisedEpoch(tc.local, tc.source), tc.want)
	}
}

func TestOrphansAreTransactionsFromBeforePromotion(t *testing.T) {
	got := Orphans([]wire.ProducerState{
		{Producer: 1, CurrentTxnStart: wire.NoOffset},
		{Producer: 2, Epoch: 3, CurrentTxnStart: 99},
		{Producer: 3, CurrentTxnStart: 100},
		{Producer: 4, Epoch: math.MaxInt16},
	}, 100)
	equal(t, "orphans", got, []wire.ProducerIdentity{{Producer: 2, Epoch: 4}, {Producer: 4, Epoch: math.MaxInt16}})
}
