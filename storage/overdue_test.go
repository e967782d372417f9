package storage_test

import (
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

const watchedName = "/data/file"

// openWatched opens a log directory, and a file in it.
func openWatched(t testing.TB, disk storage.FS) (*storage.Dir, storage.File) {
	t.Helper()
	cfg := storage.DefaultDirConfig()
	cfg.Now = time.Now
	dir, err := storage.OpenDir(disk, "/data", cfg, slog.New(slog.DiscardHandler))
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
	for kind, call := range map[faultfs.Kind]func(storage.FS, storage.File){
		faultfs.Open:     func(fsys storage.FS, _ storage.File) { _, _ = fsys.OpenFile(watchedName, os.O_RDONLY, 0) },
		faultfs.Remove:   func(fsys storage.FS, _ storage.File) { _ = fsys.Remove(watchedName) },
		faultfs.Rename:   func(fsys storage.FS, _ storage.File) { _ = fsys.Rename(watchedName, "/data/other") },
		faultfs.Mkdir:    func(fsys storage.FS, _ storage.File) { _ = fsys.MkdirAll(watchedName, 0o755) },
		faultfs.ReadDir:  func(fsys storage.FS, _ storage.File) { _, _ = fsys.ReadDir(watchedName) },
		faultfs.Stat:     func(fsys storage.FS, _ storage.File) { _, _ = fsys.Stat(watchedName) },
		faultfs.SyncDir:  func(fsys storage.FS, _ storage.File) { _ = fsys.SyncDir(watchedName) },
		faultfs.Space:    func(fsys storage.FS, _ storage.File) { _, _, _ = fsys.Space(watchedName) },
		faultfs.Read:     func(_ storage.FS, f storage.File) { _, _ = f.ReadAt([]byte{0}, 0) },
		faultfs.Write:    func(_ storage.FS, f storage.File) { _, _ = f.WriteAt([]byte{0}, 0) },
		faultfs.Truncate: func(_ storage.FS, f storage.File) { _ = f.Truncate(0) },
		faultfs.Sync:     func(_ storage.FS, f storage.File) { _ = f.Sync() },
		faultfs.Size:     func(_ storage.FS, f storage.File) { _, _ = f.Size() },
		faultfs.Close:    func(_ storage.FS, f storage.File) { _ = f.Close() },
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := faultfs.New(crashfs.New())
			dir, f := openWatched(t, disk)
			expect := func(when string, want bool) {
				synctest.Wait()
				if op, overdue := dir.Overdue(); overdue != want || overdue && op.Name != watchedName {
					t.Errorf("%v: Overdue %s = %v, %t, want %t for %s", kind, when, op, overdue, want, watchedName)
				}
			}
			gate := disk.HoldCalls(faultfs.Under(watchedName), kind)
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

// BenchmarkWatchedOperation shows what Dir.Overdue adds to each operation.
func BenchmarkWatchedOperation(b *testing.B) {
	disk := crashfs.New()
	_, watched := openWatched(b, disk)
	plain, err := disk.OpenFile(watchedName, os.O_RDONLY, 0)
	if err != nil {
		b.Fatal(err)
	}
	for name, f := range map[string]storage.File{"plain": plain, "watched": watched} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = f.Size()
			}
		})
	}
}
