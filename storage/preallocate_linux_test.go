package storage

import (
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
)

func TestPreallocationAddsBlocksButDoesNotChangeFileSize(t *testing.T) {
	path := t.TempDir()
	if _, free, err := (disk.OSFS{}).Space(path); err != nil || free < 2*plentyBytes || disk.FileSystemType(path) != "ext4" {
		t.Skip("the temporary directory is not on ext4, or has little free space")
	}
	d, err := OpenDir(disk.OSFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	cfg := testLogConfig()
	cfg.SegmentBytes = 1 << 30
	l, err := d.OpenLog(LogRef{"large", 0, testTopic}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	var written int64
	for b := batch(1, 1, strings.Repeat("x", 100<<10)); written < 17<<20; written += int64(len(b)) {
		appendBatch(t, l, b, 1)
	}
	if size, allocated := sizeOnDisk(t, filepath.Join(path, "large-0", "00000000000000000000.log")); size != written || allocated < 18<<20 {
		t.Errorf("segment has the size %d, and blocks for %d bytes; want the size %d, and blocks for 18 MiB", size, allocated, written)
	}
}

func TestNoBlocksArePreallocatedIfFreeSpaceIsShort(t *testing.T) {
	name := filepath.Join(t.TempDir(), "segment")
	f, err := disk.OSFS{}.OpenFile(name, os.O_RDWR|os.O_CREATE, disk.FilePerm)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.(disk.Preallocator).Preallocate(0, 1<<20, math.MaxInt64)
	if _, allocated := sizeOnDisk(t, name); allocated >= 1<<20 {
		t.Errorf("file has blocks for %d bytes, want none", allocated)
	}
}

func sizeOnDisk(t *testing.T, name string) (size, allocated int64) {
	t.Helper()
	var stat syscall.Stat_t
	if err := syscall.Stat(name, &stat); err != nil {
		t.Fatal(err)
	}
	return stat.Size, stat.Blocks * 512
}
