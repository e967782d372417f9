package storage

import (
	"log/slog"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
)

// busyDir is a directory whose processes the test starts and stops.
type busyDir struct {
	*testing.T
	*Dir

	fsys *faultfs.FS
}

// restart stops the directory if it is open, and opens it. It returns how long a log with other replicas has waited.
func (b *busyDir) restart() time.Duration {
	if b.Dir != nil {
		_ = b.Close()
	}
	cfg := testDirConfig()
	cfg.Now = time.Now
	cfg.CheckpointInterval = time.Second
	cfg.JournalBytes = journal.MinBytes
	var err error
	if b.Dir, err = OpenDir(b.fsys, "/data", cfg, slog.New(slog.DiscardHandler)); err != nil {
		b.Fatal(err)
	}
	b.AllowJournal()
	began := time.Now()
	opened := make(chan error)
	logCfg := testLogConfig()
	logCfg.Salvage = true
	b.OpenLogAsync(LogRef{"replicated", 0, testTopic}, logCfg, func(_ *Log, err error) { opened <- err })
	if err := <-opened; err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}

func (b *busyDir) expectRing(when string, want bool) {
	b.Helper()
	if _, err := b.fsys.Stat(path.Join("/data", journal.RingFile)); (err == nil) != want {
		b.Errorf("ring %s: %v, want that it exists = %t", when, err, want)
	}
}

func TestStartAfterLoadCreatesRingBeforeReplicatedLogsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &busyDir{T: t, fsys: faultfs.New(crashfs.New())}
		b.restart()
		defer func() { _ = b.Close() }()
		b.expectRing("of a new directory", false)
		b.journal.offer(&Log{name: "a"})
		b.journal.offer(&Log{name: "b"})
		time.Sleep(2 * time.Second)
		b.expectRing("under load", true)

		b.fsys.Slow(path.Join("/data", journal.RingFile), time.Second/2)
		if waited := b.restart(); waited != time.Second/2 {
			t.Errorf("wait of a log for the ring = %v, want the 500ms of its sync", waited)
		}
		b.expectRing("after a stop under load", true)
		b.fsys.Slow(path.Join("/data", journal.RingFile), time.Minute)
		if waited := b.restart(); waited != resumePatience {
			t.Errorf("wait of a log on a slow disk = %v, want %v", waited, resumePatience)
		}
		time.Sleep(2 * longestLap)
		b.restart()
		b.expectRing("after a stop without load", false)
	})
}
