package actors

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// startCounted starts a broker with metrics and a topic named orders.
func startCounted(t *testing.T) (*testBroker, *prometheus.Registry) {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	c := startWith(t, crashfs.New(), Dependencies{Logger: slog.New(slog.DiscardHandler), Metrics: NewMetrics(registry)})
	c.topic("orders", 1)
	return c, registry
}

func TestMetricsCountCommitsAndGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, registry := startCounted(t)
		defer c.end()
		c.topic("returns", 1)
		c.alter(wire.ConfigResource{Type: wire.ConfigBroker}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=1000")
		m := &member{c: c, group: "billing"}
		if err := errors.Join(m.join(), m.sync(), m.commit(1), m.commit(2)); err != nil {
			t.Fatal(err)
		}
		c.commitOffset("shipping", "orders", 1)
		c.commitOffset("shipping", "returns", 1)
		c.expectScraped(map[string]float64{"troupe_groups state=Stable": 1, "troupe_groups state=Empty": 1})
		time.Sleep(5 * time.Minute) // virtual time
		synctest.Wait()
		expectValues(t, gathered(t, registry), map[string]float64{
			"troupe_group_offset_commits_total": 4, "troupe_group_offsets_expired_total": 3, "troupe_group_partition_failures_total": 0,
			"troupe_group_load_duration_seconds_count":            50,
			"troupe_group_rebalances_total trigger=member-joined": 1, "troupe_group_rebalances_total trigger=session-expired": 1,
		})
	})
}

// The pause of a partition is the time for which the partition has no owner during a rebalance.
func TestMetricsCountMovedPartitionsAndTheirPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, registry := startCounted(t)
		defer c.end()
		beat := func(q *wire.ConsumerHeartbeat) *wire.ConsumerHeartbeatReply {
			t.Helper()
			q.Group = "billing"
			if q.MemberEpoch == wire.MemberJoins {
				q.RebalanceTimeout, q.Subscribed, q.Topics, q.OwnedTold = time.Minute, true, []string{"orders"}, true
			}
			reply, err := c.askWithRetry(q)
			if err != nil || reply.Failure() != nil {
				t.Fatalf("heartbeat of member %s = %+v, %v, want no error", q.Member, reply, err)
			}
			return reply.(*wire.ConsumerHeartbeatReply)
		}
		first := beat(&wire.ConsumerHeartbeat{Member: "first", MemberEpoch: wire.MemberJoins})
		second := beat(&wire.ConsumerHeartbeat{Member: "second", MemberEpoch: wire.MemberJoins})
		beat(&wire.ConsumerHeartbeat{Member: "first", MemberEpoch: first.MemberEpoch, OwnedTold: true, Owned: first.Assignment})
		beat(&wire.ConsumerHeartbeat{Member: "first", MemberEpoch: wire.MemberLeaves})
		time.Sleep(3 * time.Second) // virtual time
		if second = beat(&wire.ConsumerHeartbeat{Member: "second", MemberEpoch: second.MemberEpoch}); len(second.Assignment) != 1 {
			t.Fatalf("assignment of the second member = %+v, want the only partition of topic orders", second.Assignment)
		}
		synctest.Wait()
		expectValues(t, gathered(t, registry), map[string]float64{
			"troupe_group_partitions_moved_total": 1, "troupe_group_partition_pause_seconds_sum": 3,
		})
	})
}
