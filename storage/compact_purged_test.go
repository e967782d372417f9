package storage

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// expiredTombstone returns a log whose tombstone at offset 2 has expired, so that the next compaction removes it.
func expiredTombstone(t *testing.T) *keyedLog {
	k := openKeyedLog(t, memoryDir(t), quickFS{}, compactedConfig())
	k.put("a=1")
	k.put("b=1")
	k.put("a")
	k.put("c=1")
	k.settleAll()
	k.clean(1 << 20)
	k.now = k.now.Add(k.Config().DeleteRetention + time.Second)
	return k
}

func (k *keyedLog) hasKeyA() bool {
	for _, r := range k.read() {
		if r.key == "a" {
			return true
		}
	}
	return false
}

func TestCompactionKeepsDeletionsThatFollowersNeed(t *testing.T) {
	k := expiredTombstone(t)
	k.KeepDeletions(2)
	k.clean(1 << 20)
	if purged := k.KeepDeletions(2); !k.hasKeyA() || purged != 0 {
		t.Errorf("needed tombstone is in the log = %t, purged offset = %d; want true, 0", k.hasKeyA(), purged)
	}
	if k.tombstonesDue(k.now) {
		t.Error("log is due for the next compaction at once, want it to wait for the follower")
	}
	k.KeepDeletions(3)
	k.clean(1 << 20)
	if purged := k.KeepDeletions(3); k.hasKeyA() || purged != 3 {
		t.Errorf("tombstone that all followers have is in the log = %t, purged offset = %d; want false, 3", k.hasKeyA(), purged)
	}
}

func TestCompactionStopsIfFollowerBeginsToNeedDeletions(t *testing.T) {
	k := expiredTombstone(t)
	err := k.compact(k.now, 1<<20, func(int64) bool { k.KeepDeletions(1); return true })
	if purged := k.KeepDeletions(1); !errors.Is(err, errChanged) || !k.hasKeyA() || purged != 0 {
		t.Errorf("compaction = %v, tombstone is in the log = %t, purged offset = %d; want errChanged, true, 0", err, k.hasKeyA(), purged)
	}
}

func TestPurgedOffsetSurvivesKillAndWrongFiles(t *testing.T) {
	k := expiredTombstone(t)
	k.commitAll()
	older := readDirFiles(t, k.dir.path)
	k.put("d=1")
	k.settleAll()
	k.clean(1 << 20)
	expectPurged := func(files dirFiles, what string) {
		t.Helper()
		l := openLog(t, openDir(t, files.write(t)), compactedConfig())
		if purged := l.KeepDeletions(math.MaxInt64); purged < 3 || purged > l.EndOffset() {
			t.Errorf("purged offset %s = %d, want 3 to %d", what, purged, l.EndOffset())
		}
	}
	expectPurged(readDirFiles(t, k.dir.path), "after a kill")
	k.commitAll()
	files, name := readDirFiles(t, k.dir.path), testRef().String()+"/"+compactionFile
	for change, wrong := range changesOf(files[name], older[name], 1) {
		expectPurged(files.with(name, wrong), "with its file "+change)
	}
}

func TestFollowerTakesGapsAsPurged(t *testing.T) {
	k := expiredTombstone(t)
	k.clean(1 << 20)
	d := openDir(t, memoryDir(t))
	follower := openLog(t, d, compactedConfig())
	follow(t, k.Log, follower, 1<<20)
	killed := readDirFiles(t, d.path)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	for when, files := range map[string]dirFiles{"a kill": killed, "a clean stop": readDirFiles(t, d.path)} {
		if purged := openLog(t, openDir(t, files.write(t)), compactedConfig()).KeepDeletions(math.MaxInt64); purged != 3 {
			t.Errorf("purged offset of the follower after %s = %d, want 3", when, purged)
		}
	}
}

// If the cleaned offset were above the tombstone, compaction would keep the older value, and remove the tombstone later.
func TestWrongCleanedOffsetBringsNoDeletedValueBack(t *testing.T) {
	k := openKeyedLog(t, memoryDir(t), quickFS{}, compactedConfig())
	k.put("a=1")
	k.settleAll()
	k.clean(1 << 20)
	k.put("a")
	k.put("b=1")
	k.put("c=1")
	k.settleAll()
	files := readDirFiles(t, k.dir.path)
	flipped := offsetCheckpoint{testRef().name(): k.CleanedOffset() | 2}.encode(0)
	k = openKeyedLog(t, files.with(cleanedFile, flipped).write(t), quickFS{}, compactedConfig())
	for range 2 {
		k.clean(1 << 20)
		k.now = k.now.Add(k.Config().DeleteRetention + time.Second)
	}
	if k.hasKeyA() || k.CleanedOffset() != wire.Offset(4) {
		t.Errorf("deleted key is in the log = %t, cleaned offset = %d; want false, 4", k.hasKeyA(), k.CleanedOffset())
	}
}
