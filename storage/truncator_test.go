package storage_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// diskLatency is the duration of a sync or a removal on an ordinary spinning disk.
const diskLatency = 20 * time.Millisecond

// slowRemovals needs diskLatency to remove each file of a deleted log.
type slowRemovals struct{ disk.FS }

func (f slowRemovals) Remove(name string) error {
	err := f.FS.Remove(name)
	if err == nil && strings.Contains(name, "-delete") {
		<-time.After(diskLatency)
	}
	return err
}

func (f slowRemovals) RemoveAll(name string) error {
	entries, _ := f.ReadDir(name) // a file has none
	<-time.After(time.Duration(1+len(entries)) * diskLatency)
	return f.FS.RemoveAll(name)
}

// followerLog is a log whose methods wait for their outcome.
type followerLog struct {
	*storage.Log
	synced    chan storage.Synced
	truncated chan storage.Truncated
}

// openFollowerLogs opens a directory with n logs.
func openFollowerLogs(t *testing.T, fsys disk.FS, n int) []followerLog {
	t.Helper()
	dirCfg := dirConfig("boot")
	dirCfg.CheckpointInterval, dirCfg.Now = time.Second, time.Now
	dir, err := storage.OpenDir(fsys, "data", dirCfg, nopLogger())
	must(t, err)
	t.Cleanup(func() { _ = dir.Close() })
	logs := make([]followerLog, n)
	for i := range logs {
		l, cfg := &logs[i], storage.DefaultLogConfig()
		l.synced, l.truncated = make(chan storage.Synced, 16), make(chan storage.Truncated, 1)
		cfg.Synced, cfg.Truncated = func(s storage.Synced) { l.synced <- s }, func(c storage.Truncated) { l.truncated <- c }
		l.Log, err = dir.OpenLog(storage.LogRef{Topic: "events", Partition: int32(i), ID: wire.TopicID{1}}, cfg)
		must(t, err)
	}
	return logs
}

// commit durably appends a batch of two records at an offset.
func (l followerLog) commit(base wire.Offset) error {
	var b record.Builder
	b.Reset(record.None, 0, false)
	b.Append(noon.UnixMilli(), nil, []byte("x"), nil)
	b.Append(noon.UnixMilli(), nil, []byte("y"), nil)
	batch := b.Finish(wire.NoProducer, -1, -1)
	record.SetBaseOffset(batch, base)
	record.SetLeaderEpoch(batch, 1)
	next, err := l.AppendReplicated(batch)
	l.RequestSync()
	for err == nil && l.FlushedOffset() < next {
		err = (<-l.synced).Err
	}
	return err
}

func (l followerLog) truncate(to wire.Offset, reset bool) error {
	l.RequestTruncate(to, reset)
	return (<-l.truncated).Err
}

// fillFollowerLogs gives each log the offsets 0 to 3, below its recovery point.
func fillFollowerLogs(t *testing.T, logs []followerLog) {
	t.Helper()
	for _, l := range logs {
		must(t, l.commit(0))
		must(t, l.commit(2))
	}
	logs[0].Dir().Tick()
}

// A commit waits only for the running round of the syncer and for its own. A truncation also waits for the keeper, which saves the indexes
// and epochs of all logs that were truncated before.
func TestMaintenanceOfManyLogsDoesNotDelayCommitsOfOtherLog(t *testing.T) {
	for name, c := range map[string]struct {
		maintain        func(followerLog) error
		truncatesWithin time.Duration
	}{
		"truncation":         {func(l followerLog) error { return l.truncate(2, false) }, 1500 * time.Millisecond},
		"reset":              {func(l followerLog) error { return l.truncate(100, true) }, time.Second},
		"deletion":           {func(l followerLog) error { return l.Dir().DeleteLog(l.Log) }, time.Second},
		"reset into a batch": {func(l followerLog) error { return errors.Join(l.truncate(101, true), l.commit(100)) }, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := faultfs.New(crashfs.New())
				logs := openFollowerLogs(t, slowRemovals{disk}, 201)
				fillFollowerLogs(t, logs)
				disk.Slow("data", diskLatency)
				var maintenance sync.WaitGroup
				defer maintenance.Wait()
				for _, l := range logs[1:] {
					maintenance.Go(func() {
						if err := c.maintain(l); err != nil {
							t.Error(err)
						}
					})
				}
				synctest.Wait()
				commit, truncation := longestWaits(t, logs[0], 20*time.Second)
				if commit > 2*diskLatency || truncation > c.truncatesWithin {
					t.Errorf("longest commit of another log = %v, and its longest truncation = %v; want at most %v and %v",
						commit, truncation, 2*diskLatency, c.truncatesWithin)
				}
			})
		})
	}
}

// longestWaits commits and truncates in turn for some time, and returns the longest duration of each.
func longestWaits(t *testing.T, l followerLog, period time.Duration) (commit, truncation time.Duration) {
	t.Helper()
	for end := time.Now().Add(period); time.Now().Before(end); {
		began := time.Now()
		must(t, l.commit(4))
		commit, began = max(commit, time.Since(began)), time.Now()
		must(t, l.truncate(4, false))
		truncation = max(truncation, time.Since(began))
	}
	return commit, truncation
}
