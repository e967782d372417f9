package storage

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

func TestCompactionSkipsRecordsYoungerThanMinLag(t *testing.T) {
	cfg := compactedConfig()
	cfg.MinCompactionLag = time.Hour
	k := openKeyedLog(t, t.TempDir(), disk.OSFS{}, cfg)
	k.put("a=1", "a=2")
	k.settleAll()
	boundary := k.EndOffset()
	k.now = k.now.Add(50 * time.Minute)
	k.put("a=3", "a=4")
	k.settleAll()
	k.dir.cleaner.pass(unpaced)
	if k.CleanedOffset() != 0 || len(k.read()) != 4 {
		t.Fatalf("cleaned offset = %d with records younger than min.compaction.lag.ms, want 0", k.CleanedOffset())
	}
	k.now = k.now.Add(11 * time.Minute)
	k.dir.cleaner.pass(unpaced)
	k.check()
	if k.CleanedOffset() != boundary || len(k.read()) != 3 {
		t.Fatalf("cleaned offset = %d, want %d; records = %v, want 3 records", k.CleanedOffset(), boundary, k.read())
	}
}

func TestCompactionStartsAtDirtyRatioOrMaxLag(t *testing.T) {
	cfg := compactedConfig()
	cfg.MinDirtyRatio, cfg.MaxCompactionLag = 0.5, time.Hour
	k := openKeyedLog(t, t.TempDir(), disk.OSFS{}, cfg)
	for i := range 30 {
		k.put(fmt.Sprintf("key-%d=%d", i, i))
	}
	k.settleAll()
	k.dir.cleaner.pass(unpaced)
	if k.CleanedOffset() != 30 {
		t.Fatalf("cleaned offset of a dirty log = %d, want 30", k.CleanedOffset())
	}
	k.put("key-1=new")
	k.settleAll()
	k.dir.cleaner.pass(unpaced)
	if k.CleanedOffset() != 30 {
		t.Fatalf("cleaned offset with a single dirty record = %d, want 30", k.CleanedOffset())
	}
	k.now = k.now.Add(61 * time.Minute)
	k.dir.cleaner.pass(unpaced)
	if k.CleanedOffset() != 31 {
		t.Fatalf("cleaned offset after max.compaction.lag.ms = %d, want 31", k.CleanedOffset())
	}
	k.check()
}

func TestCompactionSkipsUncommittedAndUnsyncedRecordsAndActiveSegment(t *testing.T) {
	k := openKeyedLog(t, t.TempDir(), disk.OSFS{}, compactedConfig())
	for i := range 40 {
		k.put(fmt.Sprintf("a=%d", i))
	}
	k.SetHighWatermark(k.EndOffset()) // the records are committed but not synced, as with durability=replicated
	k.clean(1 << 20)
	if len(k.read()) != 40 {
		t.Fatalf("records after compaction = %d, want all 40, since they are not durable", len(k.read()))
	}
	k.commitAll()
	k.hw.Store(20)
	k.clean(1 << 20)
	k.check()
	if c := k.CleanedOffset(); c == 0 || c > 20 {
		t.Fatalf("cleaned offset = %d, want at least 1, and at most the high watermark 20", c)
	}
	k.SetHighWatermark(40)
	k.SetStableOffset(30)
	k.clean(1 << 20)
	k.check()
	if c := k.CleanedOffset(); c <= 20 || c > 30 {
		t.Fatalf("cleaned offset = %d, want at least 21, and at most the last stable offset 30", c)
	}
	k.SetStableOffset(1 << 62)
	k.clean(1 << 20)
	k.check()
	if c := k.CleanedOffset(); c <= 30 || c != k.active().base {
		t.Fatalf("cleaned offset = %d, want %d, the base of the active segment", c, k.active().base)
	}
}

func TestCompactionStopsAtDamage(t *testing.T) {
	k := openKeyedLog(t, t.TempDir(), disk.OSFS{}, compactedConfig())
	for i := range 60 {
		k.put(fmt.Sprintf("a=%d", i))
	}
	k.settleAll()
	name := k.file(k.segments[1].base, logSuffix)
	content, err := os.ReadFile(name)
	if err == nil {
		err = os.WriteFile(name, flip(content, 80), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		k.dir.cleaner.pass(unpaced)
	}
	if k.CleanedOffset() != 0 || k.dir.Err() != nil {
		t.Fatalf("cleaned offset of a damaged log = %d, want 0; error of the directory: %v", k.CleanedOffset(), k.dir.Err())
	}
	if err := k.compact(k.now, 1<<20, unpaced); !errors.Is(err, wire.CorruptMessage) {
		t.Fatalf("compaction of a damaged log returned %v, want %v", err, wire.CorruptMessage)
	}
}

// smallVolumeFS is a disk whose free space the test sets.
type smallVolumeFS struct {
	quickFS
	free *int64
}

func (f smallVolumeFS) Space(string) (total, free int64, err error) { return 1 << 40, *f.free, nil }

func TestCompactionUsesReserveOnlyOnFullDisk(t *testing.T) {
	free := int64(1 << 40)
	k := openKeyedLog(t, t.TempDir(), smallVolumeFS{free: &free}, compactedConfig())
	for i := range 60 {
		k.put(fmt.Sprintf("a=%d", i))
	}
	k.settleAll()
	const reserve = 1 << 20 // appends are refused while less space is free
	k.dir.cfg.ReserveBytes = reserve
	free = reserve + 100
	k.dir.cleaner.pass(unpaced)
	if k.CleanedOffset() != 0 || k.dir.Err() != nil {
		t.Fatalf("cleaned offset without free space above the reserve = %d, want 0; error of the directory: %v", k.CleanedOffset(), k.dir.Err())
	}
	k.now = k.now.Add(cleanAgainAfter)
	k.dir.full.Store(true) // appends are refused already, so compaction may use the reserve
	k.dir.cleaner.pass(unpaced)
	if k.CleanedOffset() != 60 {
		t.Fatalf("cleaned offset on a full disk with a reserve = %d, want 60", k.CleanedOffset())
	}
	k.dir.full.Store(false)
	k.check()
}
