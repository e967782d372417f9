package actors

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestIdleGroupsNeedNoGoroutines(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 1)
		synctest.Wait()
		before := runtime.NumGoroutine()
		const groups = 1000
		for n := range groups {
			c.commitOffset(wire.GroupID(fmt.Sprint("idle-", n)), "orders", 1)
		}
		synctest.Wait()
		if after := runtime.NumGoroutine(); after > before+10 {
			t.Errorf("goroutines with %d groups = %d, want at most 10 more than with one group (%d)", groups, after, before)
		}
		if list := c.ListGroups(t.Context(), &wire.ListGroups{}); list.Err != nil || len(list.Groups) != groups+1 {
			t.Errorf("listed groups = %d, %v, want %d", len(list.Groups), list.Err, groups+1)
		}
	})
}

// If there are too many groups for one report, each report must leave out the same groups. The groups in this test have no
// actors after the restart. Of a shard's groups without actors, the broker reports either all or none.
func TestReportsAreAboutTheSameGroupsIfThereAreTooMany(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		const groups = wire.MaxReportedGroups + 500
		disk := crashfs.New()
		c := start(t, disk)
		c.topic("orders", 1)
		for n := range groups {
			c.commitOffset(wire.GroupID(fmt.Sprint("idle-", n)), "orders", 1)
		}
		c.end()
		c = start(t, disk)
		defer c.end()
		time.Sleep(time.Minute) // virtual time, until all shards are loaded
		reported := func() (ids []wire.GroupID) {
			reports, leftOut := c.groups.Reports(t.Context())
			if len(reports)+leftOut != groups || leftOut < 500 {
				t.Fatalf("reported groups = %d and groups left out = %d, want %d in total, and at most %d reported", len(reports), leftOut, groups, wire.MaxReportedGroups)
			}
			for i := range reports {
				ids = append(ids, reports[i].Group)
			}
			slices.Sort(ids)
			return ids
		}
		first := reported()
		for range 5 {
			if !slices.Equal(reported(), first) {
				t.Fatal("two reports are about different groups, want the same")
			}
		}
		c.alter(allBrokersConfig, fmt.Sprint("group.lag.max.groups=", groups))
		if reports, leftOut := c.groups.Reports(t.Context()); len(reports) != groups || leftOut != 0 {
			t.Errorf("reported groups with a higher limit = %d, and %d left out; want all %d", len(reports), leftOut, groups)
		}
	})
}

func TestSettingLimitsGroupsWithLagAndLogSaysSoOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		c := startWith(t, crashfs.New(), Dependencies{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		defer c.end()
		c.topic("orders", 1)
		for _, id := range []wire.GroupID{"a", "b", "c"} {
			c.commitOffset(id, "orders", 1)
		}
		for _, step := range []struct{ limit, warnings int }{{3, 0}, {2, 1}, {1, 1}, {3, 1}, {2, 2}} {
			c.alter(allBrokersConfig, fmt.Sprint("group.lag.max.groups=", step.limit))
			reports, leftOut := c.groups.Reports(t.Context())
			synctest.Wait()
			warnings := strings.Count(logged.String(), "raise group.lag.max.groups")
			if len(reports) != step.limit || leftOut != 3-step.limit || warnings != step.warnings {
				t.Errorf("%d of 3 groups reported, %d left out, %d warnings; want %+v", len(reports), leftOut, warnings, step)
			}
		}
	})
}

// maxWaiting is the number of requests that may wait for one group.
const maxWaiting = 16 << 10

func TestRequestsWaitingForACoordinatorAreBounded(t *testing.T) {
	slow.Test(t)
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		const tooMany = 100
		outcomes := make(chan error, maxWaiting+tooMany)
		for range maxWaiting + tooMany {
			go func() {
				_, err := c.AskGroup(t.Context(), commitOf("billing", "orders", 2))
				outcomes <- err
			}()
		}
		synctest.Wait()
		if len(outcomes) != tooMany {
			t.Errorf("requests answered before the fsync = %d, want the %d above the limit", len(outcomes), tooMany)
		}
		for range len(outcomes) {
			if err := <-outcomes; !errors.Is(err, wire.CoordinatorNotAvailable) {
				t.Errorf("reply to a request above the limit = %v, want COORDINATOR_NOT_AVAILABLE", err)
			}
		}
		if _, err := c.AskGroup(t.Context(), fetchOf(neighbourGroup(), "orders")); err != nil {
			t.Errorf("request to another group of the partition = %v, want no error", err)
		}
		gate.Release()
		for range maxWaiting {
			if err := <-outcomes; err != nil {
				t.Fatalf("reply to a request within the limit = %v, want no error", err)
			}
		}
		if left := c.billingShard().Queued(); left != 0 {
			t.Errorf("queued bytes after all replies = %d, want 0", left)
		}
	})
}

func TestQueuedRecordsOfGroupsAreBounded(t *testing.T) {
	slow.Test(t)
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		var all sync.WaitGroup
		large := largeCommitOf("billing", "orders", 2, 10_000)
		refused := 0
		for range 10 { // 5 MB each
			all.Go(func() {
				if reply, err := c.AskGroup(t.Context(), large); err == nil && reply.Failure() != nil {
					t.Error(reply.Failure())
				}
			})
			synctest.Wait()
			if _, err := c.AskGroup(canceled(t), fetchOf(neighbourGroup(), "orders")); errors.Is(err, wire.CoordinatorNotAvailable) {
				refused++
			}
		}
		if queued := c.billingShard().Queued(); queued > 40<<20 || refused == 0 {
			t.Errorf("queued bytes = %d, refused requests = %d, want at most %d bytes and at least one refused request", queued, refused, 40<<20)
		}
		gate.Release()
		all.Wait()
		c.expectCommitted("billing", "orders", 2)
	})
}

// canceled returns a context that has ended. With this context, AskGroup does not wait for the coordinator's reply.
func canceled(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func TestCommitTakesEffectAfterItsCallerTimedOut(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("shipping", "orders", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.AskGroup(ctx, commitOf("shipping", "orders", 2)); !errors.Is(err, wire.RequestTimedOut) {
			t.Errorf("commit while the disk hangs = %v, want REQUEST_TIMED_OUT", err)
		}
		gate.Release()
		synctest.Wait()
		c.expectCommitted("shipping", "orders", 2)
	})
}

func TestOffsetsSurviveCompaction(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 0)
		c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: wire.OffsetsTopic}, "segment.bytes=1048576", "min.cleanable.dirty.ratio=0.01")
		const rounds, size = 1000, 4000
		for n := range wire.Offset(rounds) {
			q := commitOf("billing", "orders", n)
			q.Offsets[0].Metadata = strings.Repeat("m", size)
			if reply, err := c.askWithRetry(q); err != nil || reply.Failure() != nil {
				t.Fatalf("commit of offset %d = %+v, %v, want no error", n, reply, err)
			}
		}
		c.commitOffset(neighbourGroup(), "orders", 7)
		time.Sleep(10 * time.Minute) // virtual time
		shard := c.billingShard()
		if left := shard.Partition.Log().Size(); left > rounds*size/2 {
			t.Errorf("size of the log after compaction = %d bytes, want at most %d, half of what was appended", left, rounds*size/2)
		}
		c.sys.Stop(shard.PID)
		c.expectCommitted("billing", "orders", rounds-1)
		c.expectCommitted(neighbourGroup(), "orders", 7)
	})
}

func TestConcurrentRequestsForUnknownGroupGetTheSameAnswer(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.committed("unknown", "orders")
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() {
				reply, err := c.AskGroup(t.Context(), fetchOf("unknown", "orders"))
				if err != nil || reply.Failure() != nil || reply.(*wire.FetchedOffsets).Offsets[0].Offset != wire.NoOffset {
					t.Errorf("offsets of an unknown group = %+v, %v, want none", reply, err)
				}
				if reply, err := c.AskGroup(t.Context(), &wire.DescribeGroup{Group: "unknown"}); err != nil || !errors.Is(reply.Failure(), wire.GroupIDNotFound) {
					t.Errorf("description of an unknown group = %+v, %v, want GROUP_ID_NOT_FOUND", reply, err)
				}
			})
		}
		all.Wait()
		synctest.Wait()
		if c.coordinated("unknown") {
			t.Error("the unknown group has an actor after the requests, want none")
		}
	})
}
