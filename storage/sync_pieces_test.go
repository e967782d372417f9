package storage

import (
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

func TestOnlyDiskThatHasProvedFastIsSyncedAsWhole(t *testing.T) {
	first := syncRate{files: firstFiles}
	for name, c := range map[string]struct {
		rate        syncRate
		piece, logs int // logs is the largest number that counts as quick
	}{
		"unknown":              {first, firstFiles, 0},
		"a few quick files":    {first.after(syncFilesMax, time.Microsecond), firstFiles, 0},
		"a burst":              {first.after(20, time.Microsecond), firstFiles, 4 * firstFiles},
		"a fast disk":          {first.after(64, time.Millisecond).after(500, 10*time.Millisecond), 1000, 4000},
		"200 files per second": {first.after(100, 500*time.Millisecond), 50, 0},
		"a stall":              {syncRate{files: 1000, fast: true}.after(100, time.Minute), syncConcurrency, 0},
	} {
		if c.rate.piece() != c.piece || c.rate.isQuick(c.logs+1) || c.logs > 0 && !c.rate.isQuick(c.logs) {
			t.Errorf("%s: rate = %+v, want pieces of %d files, and at most %d logs in one call", name, c.rate, c.piece, c.logs)
		}
	}
}

// pacedFS is a disk that syncs 100 segments in a second. It counts the syncs of its volume.
type pacedFS struct {
	disk.FS

	busy   wire.DiskLock
	volume countingVolume
}

func (p *pacedFS) OpenVolume(string) (disk.Volume, error) { return &p.volume, nil }

func (p *pacedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := p.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, logSuffix) {
		return f, err
	}
	return pacedFile{f, p}, nil
}

type pacedFile struct {
	disk.File

	fsys *pacedFS
}

func (f pacedFile) Sync() error {
	f.fsys.busy.Lock()
	defer f.fsys.busy.Unlock()
	time.Sleep(10 * time.Millisecond)
	return f.File.Sync()
}

func TestRoundOfSlowDiskAnswersItsLogsPieceByPiece(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 200
		fsys := &pacedFS{FS: crashfs.New()}
		cfg := testDirConfig()
		cfg.Now = time.Now
		cfg.CheckpointInterval = time.Hour
		cfg.MaxOpenFiles = 1000
		d, err := OpenDir(fsys, "/data", cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		var synced atomic.Int64
		logCfg := testLogConfig()
		logCfg.Fsync = true
		logCfg.Synced = func(Synced) { synced.Add(1) }
		for i := range int32(count) {
			l, err := d.OpenLog(LogRef{"many", i, testTopic}, logCfg)
			if err != nil {
				t.Fatal(err)
			}
			appendBatch(t, l, batch(1, 1, "x"), 1)
		}
		for before := int64(0); before < count; before = synced.Load() {
			time.Sleep(2 * pieceTime)
			if synced.Load() == before {
				t.Fatalf("synced logs = %d for %v, want more after each piece", before, 2*pieceTime)
			}
		}
		if n := fsys.volume.syncs.Load(); n != 0 {
			t.Errorf("syncs of the whole volume = %d, want none on a slow disk", n)
		}
	})
}

func TestLargeSyncGetsFurtherTimeOnlyWhileOtherSyncsSucceed(t *testing.T) {
	for _, c := range []struct {
		bytes  int
		probes bool
		want   time.Duration
	}{{largeSyncBytes, true, OverdueAfter}, {4 << 20, false, OverdueAfter}, {4 << 20, true, OverdueAfter + 12*time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			below := faultfs.New(crashfs.New())
			fsys := watchedFS{below: below, running: new(operations)}
			write := func(name string, bytes int) {
				if err := writeFileAtomically(fsys, name, make([]byte, bytes), disk.Durably); err != nil {
					t.Error(err)
				}
			}
			gate := below.HoldCalls(faultfs.Base("stuck*"), faultfs.Sync)
			var writer sync.WaitGroup
			writer.Go(func() { write("/stuck", c.bytes) })
			defer writer.Wait()
			defer gate.Release()
			<-gate.Arrived()
			began := time.Now()
			for _, age := fsys.running.oldest(began); age < OverdueAfter; _, age = fsys.running.oldest(time.Now()) {
				time.Sleep(time.Second)
				if c.probes {
					write("/probe", 1)
				}
			}
			if got := time.Since(began); got != c.want {
				t.Errorf("%+v: the sync is overdue after %v", c, got)
			}
		})
	}
}
