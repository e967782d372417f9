package actors

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// busiest is a log handler that counts how often each warning or error is logged within a second.
type busiest struct {
	mu   sync.Mutex
	last map[string][]time.Time // times in the last second, by message
	most map[string]int         // highest number within a second, by message
}

func (b *busiest) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (b *busiest) WithAttrs([]slog.Attr) slog.Handler           { return b }
func (b *busiest) WithGroup(string) slog.Handler                { return b }

func (b *busiest) Handle(_ context.Context, r slog.Record) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	recent := []time.Time{time.Now()}
	for _, at := range b.last[r.Message] {
		if time.Since(at) < time.Second {
			recent = append(recent, at)
		}
	}
	b.last[r.Message] = recent
	b.most[r.Message] = max(b.most[r.Message], len(recent))
	return nil
}

func TestFollowerWithFullDiskLogsRarelyAndCatchesUp(t *testing.T) {
	slow.Test(t)
	for name, fill := range map[string]func(*faultfs.FS){
		"no space": func(disk *faultfs.FS) { disk.SetFree(0) },
		"failing writes": func(disk *faultfs.FS) {
			disk.Fail(faultfs.Rule{
				Kind: faultfs.Write, Times: -1, Err: syscall.ENOSPC,
				Match: func(name string) bool { return strings.Contains(name, "/orders-0/") && strings.HasSuffix(name, ".log") },
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			logged, before := &busiest{last: make(map[string][]time.Time), most: make(map[string]int)}, clusterLog
			clusterLog = slog.New(logged)
			t.Cleanup(func() { clusterLog = before })
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				cl.awaitVoters(1, 2, 3)
				topic := cl.smallTopic(3)
				cl.produceFours(topic, 1)
				full := cl.members[cl.afterLeader(topic)]
				fill(full.disk)
				var r replies
				for slot := range 500 {
					cl.leader(topic, 0).produce(&r, slot, topic, wire.AcksLeader, recordsOf(4, wire.NoProducer, 0))
					time.Sleep(60 * time.Millisecond)
				}
				end := cl.leader(topic, 0).partitions.Find(topic, 0).Log().EndOffset()
				if got := full.partitions.Find(topic, 0).Log().EndOffset(); got != 4 || end != 2004 {
					t.Errorf("log end offset of the follower with the full disk = %d, of the leader = %d, want 4 and 2004", got, end)
				}
				logged.mu.Lock()
				if logged.most["batches of the leader cannot be appended"] == 0 {
					t.Error("the follower logged no warning about the full disk, want one")
				}
				for message, n := range logged.most {
					if n > 1 {
						t.Errorf("log messages %q within a second = %d, want at most 1", message, n)
					}
				}
				logged.mu.Unlock()
				full.disk.Heal()
				full.disk.SetFree(1 << 40)
				cl.inSync(topic, 1, 3)
				cl.reaches(topic, 3, 0, end)
			})
		})
	}
}
