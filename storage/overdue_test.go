package storage_test

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

const watchedName = "/data/file"

// openWatched opens a log directory, and a file in it.
func openWatched(t testing.TB, fsys disk.FS) (*storage.Dir, disk.File) {
	t.Helper()
	cfg := storage.DefaultDirConfig()
	cfg.Now = time.Now
	dir, err := storage.OpenDir(fsys, "/data", cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })
	f, err := dir.FS().OpenFile(watchedName, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	return dir, f
}

func TestEveryKindOfOperationIsOverdueUntilItReturns(t *testing.T) {
	for kind, call := range map[faultfs.Kind]func(disk.FS, disk.File){
		faultfs.Open:     func(fsys disk.FS, _ disk.File) { _, _ = fsys.OpenFile(watchedName, os.O_RDONLY, 0) },
		faultfs.Remove:   func(fsys disk.FS, _ disk.File) { _ = fsys.Remove(watchedName) },
		faultfs.Rename:   func(fsys disk.FS, _ disk.File) { _ = fsys.Rename(watchedName, "/data/other") },
		faultfs.Mkdir:    func(fsys disk.FS, _ disk.File) { _ = fsys.MkdirAll(watchedName, 0o755) },
		faultfs.ReadDir:  func(fsys disk.FS, _ disk.File) { _, _ = fsys.ReadDir(watchedName) },
		faultfs.Stat:     func(fsys disk.FS, _ disk.File) { _, _ = fsys.Stat(watchedName) },
		faultfs.SyncDir:  func(fsys disk.FS, _ disk.File) { _ = fsys.SyncDir(watchedName) },
		faultfs.Space:    func(fsys disk.FS, _ disk.File) { _, _, _ = fsys.Space(watchedName) },
		faultfs.Read:     func(_ disk.FS, f disk.File) { _, _ = f.ReadAt([]byte{0}, 0) },
		faultfs.Write:    func(_ disk.FS, f disk.File) { _, _ = f.WriteAt([]byte{0}, 0) },
		faultfs.Truncate: func(_ disk.FS, f disk.File) { _ = f.Truncate(0) },
		faultfs.Sync:     func(_ disk.FS, f disk.File) { _ = f.Sync() },
		faultfs.Size:     func(_ disk.FS, f disk.File) { _, _ = f.Size() },
		faultfs.Close:    func(_ disk.FS, f disk.File) { _ = f.Close() },
	} {
		synctest.Test(t, func(t *testing.T) {
			below := faultfs.New(crashfs.New())
			dir, f := openWatched(t, below)
			expect := func(when string, want bool) {
				synctest.Wait()
				if op, overdue := dir.Overdue(); overdue != want || overdue && op.Name != watchedName {
					t.Errorf("%v: Overdue %s = %v, %t, want %t for %s", kind, when, op, overdue, want, watchedName)
				}
			}
			gate := below.HoldCalls(faultfs.Under(watchedName), kind)
			go call(dir.FS(), f)
			expect("at the start", false)
			time.Sleep(storage.OverdueAfter - time.Millisecond)
			expect("just before the limit", false)
			time.Sleep(time.Millisecond)
			expect("at the limit", true)
			gate.Release()
			expect("after the call has returned", false)
		})
	}
}

func TestLongRemovalIsNotOverdueWhileItMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		dir, _ := openWatched(t, slowRemovals{disk})
		for i := range int(2 * storage.OverdueAfter / diskLatency) {
			if err := disk.MkdirAll(fmt.Sprint("/data/large-delete/", i), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		removed := make(chan error, 1)
		go func() { removed <- dir.FS().RemoveAll("/data/large-delete") }()
		for before := int64(-1); len(removed) == 0 && !t.Failed(); time.Sleep(time.Second) {
			if dir.Progress() == before {
				t.Errorf("progress after a further second of the removal = %d, want more", before)
			}
			before = dir.Progress()
			if op, overdue := dir.Overdue(); overdue {
				t.Errorf("overdue operation during the removal = %v, want none", op)
			}
		}
		if err := <-removed; err != nil {
			t.Fatal(err)
		}
		if _, err := disk.Stat("/data/large-delete"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Stat after the removal = %v, want %v", err, fs.ErrNotExist)
		}
	})
}

func TestRemovalFollowsNoSymbolicLink(t *testing.T) {
	cfg := storage.DefaultDirConfig()
	cfg.Now = time.Now
	dir, err := storage.OpenDir(disk.OSFS{}, t.TempDir(), cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })
	kept, deleted := filepath.Join(t.TempDir(), "kept"), filepath.Join(dir.Path(), "deleted")
	err = errors.Join(os.WriteFile(kept, nil, 0o600), os.Mkdir(deleted, 0o700), os.Symlink(filepath.Dir(kept), filepath.Join(deleted, "link")))
	if err = errors.Join(err, dir.FS().RemoveAll(deleted)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(kept); err != nil {
		t.Errorf("Stat of the file behind the link = %v, want no error", err)
	}
}

// BenchmarkWatchedOperation shows what Dir.Overdue adds to each operation.
func BenchmarkWatchedOperation(b *testing.B) {
	fsys := crashfs.New()
	_, watched := openWatched(b, fsys)
	plain, err := fsys.OpenFile(watchedName, os.O_RDONLY, 0)
	if err != nil {
		b.Fatal(err)
	}
	for name, f := range map[string]disk.File{"plain": plain, "watched": watched} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = f.Size()
			}
		})
	}
}
