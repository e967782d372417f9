package storage

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

func TestNoWrongBitChangesOffsetInCheckpoint(t *testing.T) {
	want := offsetCheckpoint{{"orders", 1}: 1234, {"orders", 3}: 7}
	content := want.encode(0xabc)
	for bit := range 8 * len(content) {
		flipped := bytes.Clone(content)
		flipped[bit/8] ^= 1 << (bit % 8)
		c, err := parseOffsetCheckpoint(flipped)
		maps.DeleteFunc(c.offsets, func(_ partitionName, offset wire.Offset) bool { return offset == 0 }) // the former checksum
		if err == nil && !maps.Equal(c.offsets, want) {
			t.Errorf("offsets of %q = %v, want an error or %v", flipped, c.offsets, want)
		}
	}
}

func TestOnlyIntactChangesOfSameSaltCount(t *testing.T) {
	name := partitionName{"orders", 1}
	line := offsetCheckpoint{name: 20}.encodeChanges(5)
	after := func(salt uint64, changes []byte) offsetCheckpoint {
		c := savedOffsets{offsets: offsetCheckpoint{name: 10}, salt: salt}
		c.applyChanges(changes)
		return c.offsets
	}
	if own, other := after(5, line)[name], after(6, line)[name]; own != 20 || other != 10 {
		t.Errorf("offset with the same salt and with another = %d, %d; want 20, 10", own, other)
	}
	for bit := range 8 * len(line) {
		flipped := bytes.Clone(line)
		flipped[bit/8] ^= 1 << (bit % 8)
		if got := after(5, flipped); !maps.Equal(got, offsetCheckpoint{name: 10}) {
			t.Errorf("offsets after the change %q = %v, want the earlier ones", flipped, got)
		}
	}
}

// checkpointMeter counts the bytes that are written to the checkpoints of a directory.
type checkpointMeter struct {
	disk.FS
	bytes *atomic.Int64
}

type meteredCheckpoint struct {
	disk.File
	bytes *atomic.Int64
}

func (m checkpointMeter) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := m.FS.OpenFile(name, flag, perm)
	if err == nil && (strings.Contains(name, "-offset-checkpoint") || strings.Contains(name, bootFile)) {
		f = meteredCheckpoint{f, m.bytes}
	}
	return f, err
}

func (f meteredCheckpoint) WriteAt(b []byte, at int64) (int, error) {
	f.bytes.Add(int64(len(b)))
	return f.File.WriteAt(b, at)
}

// crowdedDir has one active log beside many idle partitions, all of whose offsets are above 0.
type crowdedDir struct {
	*Dir
	disk    *crashfs.FS
	active  *Log
	seconds atomic.Int64
	written atomic.Int64
}

const idlePartitions = 3 * smallCheckpoint

func newCrowdedDir(t *testing.T) *crowdedDir {
	t.Helper()
	return newCrowdedDirIn(t, changesFormat)
}

func newCrowdedDirIn(t *testing.T, format int) *crowdedDir {
	t.Helper()
	c := &crowdedDir{disk: crashfs.New()}
	cfg := testDirConfig()
	cfg.Now = func() time.Time { return testNow.Add(time.Duration(c.seconds.Load()) * time.Second) }
	d, err := OpenDir(checkpointMeter{c.disk, &c.written}, "data", cfg, slog.New(slog.DiscardHandler))
	must(t, err)
	t.Cleanup(func() { _ = d.Close() })
	must(t, d.trimmer.upgradeFormat(format))
	for i := range int32(idlePartitions) {
		d.partitions[partitionName{"idle", 100 + i}] = &partitionState{recovery: 9, start: 9, hw: 9, cleaned: 9}
	}
	d.due.Or(dueAll)
	c.Dir = d
	c.active = openLog(t, d, testLogConfig())
	c.work(t)
	return c
}

// work raises the recovery point, the high watermark and the start of the active log, and lets a second pass.
func (c *crowdedDir) work(t *testing.T) {
	t.Helper()
	fill(t, c.active, 1, 1)
	syncLog(t, c.active)
	c.active.SetHighWatermark(c.active.EndOffset())
	must(t, c.active.AdvanceStart(c.active.EndOffset()-1))
	c.seconds.Add(1)
	c.Tick()
}

// expectSaved compares the checkpoints on a disk with the active log.
func (c *crowdedDir) expectSaved(t *testing.T, fsys disk.FS) {
	t.Helper()
	l := c.active
	for file, want := range map[string]wire.Offset{recoveryPointFile: l.EndOffset(), highWatermarkFile: l.watermark(), logStartFile: l.StartOffset()} {
		if got := peekCheckpoint(fsys, "data", file)[l.ref.name()]; got != want {
			t.Fatalf("offset in %s after %d s = %d, want %d", file, c.seconds.Load(), got, want)
		}
	}
}

func TestActiveLogIsSavedEachSecondAndIdleOnesCostLineInFiveSeconds(t *testing.T) {
	const seconds = 65
	c := newCrowdedDir(t)
	c.written.Store(0)
	for range seconds {
		c.work(t)
		c.expectSaved(t, c.disk)
	}
	if got, limit := c.written.Load(), int64(idlePartitions*len("idle 100 9\n")*seconds/5); got > limit {
		t.Errorf("bytes written to checkpoints in %d s = %d, want at most %d", seconds, got, limit)
	}
	for seed := range uint64(8) {
		c.expectSaved(t, c.disk.Crash(rand.New(rand.NewPCG(seed, 0))))
	}
}

func TestChangesDoNotOutliveTruncation(t *testing.T) {
	c := newCrowdedDir(t)
	fill(t, c.active, 2, 1)
	to := c.active.EndOffset()
	fill(t, c.active, 2, 1)
	syncLog(t, c.active)
	c.active.SetHighWatermark(c.active.EndOffset())
	c.Tick()
	name := "data/" + recoveryPointFile + changesSuffix
	changes, err := disk.ReadFile(c.disk, name, 1<<20)
	must(t, err)
	truncateLog(t, c.active, to, false)
	must(t, disk.ReplaceFile(c.disk, name, changes, disk.FilePerm, disk.Durably)) // as if a power cut had undone the removal
	c.expectSaved(t, c.disk)
}

// Older versions read only the checkpoints themselves.
func TestCheckpointsAreWrittenWholeInOlderFormats(t *testing.T) {
	for _, format := range []int{firstFormat, journalFormat} {
		c := newCrowdedDirIn(t, format)
		_, err := c.OpenLog(LogRef{Topic: "new", ID: wire.TopicID{1}}, testLogConfig()) // for the boot checkpoint
		must(t, err)
		c.work(t)
		c.expectSaved(t, c.disk)
		files, err := c.disk.ReadDir("data")
		must(t, err)
		for _, f := range files {
			if strings.HasSuffix(f.Name(), changesSuffix) {
				t.Errorf("data format %d has the file %s, want no changes", format, f.Name())
			}
		}
	}
}

func TestChangesMoveIntoTheirCheckpoint(t *testing.T) {
	for when, action := range map[string]func(*crowdedDir){
		"after a pause":   func(c *crowdedDir) { c.seconds.Add(30); c.Tick() },
		"at a clean stop": func(c *crowdedDir) { must(t, c.Close()) },
	} {
		c := newCrowdedDir(t)
		c.work(t)
		action(c)
		content, err := disk.ReadFile(c.disk, "data/"+recoveryPointFile, 1<<20)
		if want := fmt.Sprintf("\norders 3 %d\n", c.active.EndOffset()); !bytes.Contains(content, []byte(want)) {
			t.Errorf("%s %s lacks the line %q (%v)", recoveryPointFile, when, want, err)
		}
	}
}
