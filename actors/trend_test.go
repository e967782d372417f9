package actors

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestEveryBrokerHasTrendsOfWholeCluster(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic, other := cl.topic("orders", 1), cl.topic("other", 1)
		time.Sleep(2 * wire.SampleTime) // virtual time
		cl.produceFours(topic, 5)
		cl.produceFours(other, 1)
		cl.await("the offset is committed", func() bool {
			reply, err := cl.any().Forwarder().AskGroup(t.Context(), &wire.CommitOffsets{
				Group: "billing", Generation: wire.NoGeneration, Modern: true, Offsets: []wire.OffsetCommit{{Topic: "orders", Offset: 3, LeaderEpoch: wire.NoEpoch}},
			})
			return err == nil && reply.Failure() == nil
		})
		time.Sleep(16 * time.Second)
		cl.produceFours(topic, 2)
		time.Sleep(16 * time.Second)
		for id, c := range cl.members {
			var records, lags []int64
			traffic := c.Trend(t.Context(), &wire.TrendRequest{Topic: "orders"})
			for _, s := range traffic.History {
				if s.RecordsIn > 0 {
					records = append(records, s.RecordsIn)
				}
			}
			for _, s := range c.Trend(t.Context(), &wire.TrendRequest{Group: "billing"}).Lags {
				lags = append(lags, s.Lag)
			}
			if lags = slices.Compact(lags); !slices.Equal(records, []int64{20, 8}) || !slices.Equal(lags, []int64{17, 25}) || traffic.Missing != nil {
				t.Errorf("broker %d: records = %v, lags = %v, missing = %v; want 20 and 8, 17 and 25, none", id, records, lags, traffic.Missing)
			}
		}
		cl.kill(3)
		if missing := cl.members[1].Trend(t.Context(), &wire.TrendRequest{Topic: "orders"}).Missing; len(missing) != 1 || missing[0].Broker != 3 {
			t.Errorf("missing brokers = %v, want the dead broker 3", missing)
		}
	})
}
