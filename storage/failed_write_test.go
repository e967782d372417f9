package storage_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// A failing disk loses unsynced data, like a power cut, but the machine does not restart.
func TestLogRecoversInSameBootAfterFailedSync(t *testing.T) {
	whole := faultfs.New(crashfs.New())
	if err := script(whole, &history{}); err != nil {
		t.Fatal(err)
	}
	syncs := whole.Calls(faultfs.Sync)
	if syncs < 9 {
		t.Fatalf("syncs during script() = %d, want at least 9", syncs)
	}
	for i := range storage.Sample(t, syncs) {
		nth := i + 1
		disk, h := crashfs.New(), &history{}
		disk.FailSync(nth, syscall.EIO)
		// The number of syncs differs between runs, because requests share a sync if they arrive while the syncer is busy.
		// So this run may end before the sync that should fail.
		counted := faultfs.New(disk)
		if err := script(counted, h); (err != nil) != (counted.Calls(faultfs.Sync) >= nth) {
			t.Fatalf("script() with %d syncs returned %v, want an error exactly if it reached sync %d, which fails",
				counted.Calls(faultfs.Sync), err, nth)
		}
		for seed := range uint64(20) {
			found := disk.Crash(rand.New(rand.NewPCG(uint64(nth), seed)))
			t.Run(fmt.Sprintf("sync=%d/seed=%d", nth, seed), func(t *testing.T) { h.clone().check(t, found, "boot-1") })
		}
	}
}

// To free memory, the kernel may drop pages that it could not write.
func TestRecoveryTruncatesLogAtLostPageOnlyAfterFailedSync(t *testing.T) {
	for name, c := range map[string]struct {
		before, after faultfs.Rule // calls that fail in the killed process, and in the next one
		lost          bool         // the next process truncates the log instead of reporting damage
	}{
		"the sync of the killed process fails":        {before: faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("*.log")}, lost: true},
		"the first sync of the next process fails":    {after: faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("*.log")}, lost: true},
		"no write failed, so the lost page is damage": {},
	} {
		t.Run(name, func(t *testing.T) {
			disk, h := crashfs.New(), &history{}
			s, err := openSession(faultfs.New(disk), "boot-1", h)
			if err != nil {
				t.Fatal(err)
			}
			if err := steps(s.appending(3, 1), s.sync, s.tick); err != nil {
				t.Fatal(err)
			}
			_ = s.dir.Close()
			fsys := faultfs.New(disk)
			if s, err = openSession(fsys, "boot-1", h); err != nil {
				t.Fatal(err)
			}
			if c.before.Kind != faultfs.Any {
				fsys.Fail(c.before)
			}
			first := s.log.EndOffset()
			if err := s.appendMany(4, 1); err != nil {
				t.Fatal(err)
			}
			if err := s.sync(); (err != nil) != (c.before.Kind != faultfs.Any) {
				t.Fatalf("sync returned %v, want an error only if the test makes the sync fail", err)
			}
			found := faultfs.New(disk.Kill())
			losePage(t, found, h, first)
			if c.after.Kind != faultfs.Any {
				found.Fail(c.after)
			}
			next, err := openSession(found, "boot-1", &history{})
			if (err == nil) != c.lost {
				t.Fatalf("OpenLog with a lost page returned %v; want success = %t", err, c.lost)
			}
			if err != nil {
				return
			}
			defer func() { _ = next.dir.Close() }()
			if end := next.log.EndOffset(); end != first {
				t.Errorf("end offset = %d, want %d, the offset of the lost page", end, first)
			}
			if lost := next.dir.LostPages(); lost != (c.before.Kind != faultfs.Any) {
				t.Errorf("LostPages = %t, want %t", lost, !lost)
			}
		})
	}
}

// losePage overwrites the batch at an offset with zeros.
func losePage(t *testing.T, fsys disk.FS, h *history, at wire.Offset) {
	t.Helper()
	position := int64(0)
	for _, e := range h.batches {
		if e.base == at {
			f, err := fsys.OpenFile("data/orders-0/00000000000000000000.log", os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = f.Close() }()
			if _, err := f.WriteAt(make([]byte, len(e.bytes)), position); err != nil {
				t.Fatal(err)
			}
			return
		}
		position += int64(len(e.bytes))
	}
	t.Fatalf("no batch begins at %d, want one", at)
}
