package storage

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// deleteActive deletes the active log, and lets a second pass.
func (c *crowdedDir) deleteActive(t *testing.T) {
	t.Helper()
	must(t, c.DeleteLog(c.active))
	c.seconds.Add(1)
	c.Tick()
}

// reopened opens the directory on the disk that a kill or a power cut has left, and returns what it knows of a partition.
func reopened(t *testing.T, fsys disk.FS, name partitionName) *partitionState {
	t.Helper()
	d := &Dir{fsys: fsys, path: "data", boot: testBoot, log: slog.New(slog.DiscardHandler), partitions: map[partitionName]*partitionState{}}
	must(t, d.load())
	return d.partitions[name]
}

func TestCreatingAndDeletingLogWritesNoLinesOfOtherPartitions(t *testing.T) {
	c := newCrowdedDir(t)
	for _, p := range c.partitions {
		p.recovered = true
	}
	c.due.Or(dueBoots)
	c.Tick()
	c.written.Store(0)
	c.deleteActive(t)
	ref := LogRef{Topic: "returns", ID: wire.TopicID{7}}
	_, err := c.OpenLog(ref, testLogConfig())
	must(t, err)
	c.Tick()
	if got := c.written.Load(); got > 100 {
		t.Errorf("bytes written to checkpoints beside %d partitions = %d, want at most 100", idlePartitions, got)
	}
	if p := reopened(t, c.disk, ref.name()); !p.recovered {
		t.Error("after a kill the new log counts as hit by a power cut, want it in the boot checkpoint")
	}
	content, err := disk.ReadFile(c.disk, "data/"+bootFile, 1<<20)
	must(t, err)
	other := strings.Replace(string(content), "idle 100\n", "idle 99\n", 1)
	must(t, disk.ReplaceFile(c.disk, "data/"+bootFile, []byte(other), disk.FilePerm, disk.Durably)) // as an older version does
	if p := reopened(t, c.disk, ref.name()); p.recovered {
		t.Error("the changes of a replaced boot checkpoint count, want them ignored")
	}
}

func TestLogWhoseRemovalWaitsIsNeitherMissingNorBackAfterPowerCut(t *testing.T) {
	c := newCrowdedDir(t)
	c.deleteActive(t)
	for seed := range uint64(8) {
		if p := reopened(t, c.disk.Crash(rand.New(rand.NewPCG(seed, 0))), testRef().name()); p != nil {
			t.Fatalf("state of the deleted log after a power cut = %+v, want none", *p)
		}
	}
}

func TestPostponedRemovalEndsAfterCheckpointsHaveDroppedTheLog(t *testing.T) {
	for when, action := range map[string]func(*crowdedDir){
		"after a pause":   func(c *crowdedDir) { c.seconds.Add(30) },
		"on a full disk":  func(c *crowdedDir) { c.cfg.ReserveBytes = 1 << 60 },
		"at a clean stop": func(c *crowdedDir) { must(t, c.Close()) },
		"after more deletions": func(c *crowdedDir) {
			for n := range int32(idlePartitions / partitionsPerPostponed) {
				l, err := c.OpenLog(LogRef{Topic: "returns", Partition: n, ID: wire.TopicID{7}}, testLogConfig())
				must(t, err)
				must(t, c.DeleteLog(l))
			}
		},
		"for a new log of the name": func(c *crowdedDir) {
			openLog(t, c.Dir, testLogConfig())
			if point := peekCheckpoint(c.disk, "data", recoveryPointFile)[testRef().name()]; point != 0 {
				t.Errorf("recovery point when the new log is open = %d, want 0", point)
			}
		},
	} {
		c := newCrowdedDir(t)
		c.deleteActive(t)
		action(c)
		c.Tick()
		waits := slices.ContainsFunc(c.leftovers(), func(path string) bool { return strings.HasSuffix(path, deletedDirMark) })
		if point := peekCheckpoint(c.disk, "data", recoveryPointFile)[testRef().name()]; waits || point != 0 {
			t.Errorf("%s: a deleted directory exists = %t, recovery point = %d; want false, 0", when, waits, point)
		}
	}
}

func TestDirectoryForgetsNameOfDeletedLog(t *testing.T) {
	c := newCrowdedDir(t)
	c.deleteActive(t)
	if len(c.recentlyClosed) != 0 {
		t.Errorf("recently closed logs after a tick = %v, want none", c.recentlyClosed)
	}
}
