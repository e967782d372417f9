package storage

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// swappingFS is a disk on which a file disappears after it was listed, as during a compaction.
type swappingFS struct {
	disk.OSFS
	gone string
}

func (f swappingFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if filepath.Base(name) == f.gone {
		return nil, fs.ErrNotExist
	}
	return f.OSFS.OpenFile(name, flag, perm)
}

func TestVerifyIgnoresSegmentCompactedMeanwhile(t *testing.T) {
	path := t.TempDir()
	k := openKeyedLog(t, path, disk.OSFS{}, compactedConfig())
	for range 60 {
		k.put("a=1")
	}
	k.commitAll()
	k.mu.RLock()
	second := k.segments[1].base
	k.mu.RUnlock()
	if second == wire.Offset(0) || k.active().base == second {
		t.Fatal("the log has fewer than 3 segments, want at least 3")
	}
	for _, suffix := range []string{logSuffix, indexSuffix, timesSuffix} {
		damage, err := Verify(swappingFS{gone: offsetFile(second, suffix)}, path)
		if err != nil || len(damage) > 0 {
			t.Errorf("Verify without the %s file of a compacted segment found %v, %v; want no damage", suffix, damage, err)
		}
	}
}

// compactingFS is a disk on which a log is compacted as soon as a certain file has been opened.
type compactingFS struct {
	disk.OSFS
	when    string // name of the file
	compact func() // compacts the log; nil after the compaction
}

func (f *compactingFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	file, err := f.OSFS.OpenFile(name, flag, perm)
	if compact := f.compact; compact != nil && filepath.Base(name) == f.when {
		f.compact = nil
		compact()
	}
	return file, err
}

func TestVerifyComparesIndexAgainAfterCompaction(t *testing.T) {
	for _, suffix := range []string{logSuffix, indexSuffix, timesSuffix} {
		path := t.TempDir()
		k := openKeyedLog(t, path, disk.OSFS{}, compactedConfig())
		for i := range 90 {
			k.put(fmt.Sprintf("key-%d=1", i%17))
		}
		k.commitAll()
		fsys := &compactingFS{when: offsetFile(0, suffix), compact: func() { k.clean(1 << 20) }}
		damage, err := Verify(fsys, path)
		if err != nil || len(damage) > 0 || fsys.compact != nil {
			t.Errorf("the log was compacted after Verify had opened %s, and Verify found %v, %v; want no damage", fsys.when, damage, err)
		}
	}
}
