package storage

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// missingFiles reports partitions whose directory or oldest segments are missing, with the evidence that recovery uses: see
// recover_short.go. path is a log directory or the directory of a partition.
//
// A running broker changes files and checkpoints while they are read. So a finding counts only if two passes agree on it.
func (v *verifier) missingFiles(path string) {
	first := v.findMissing(path)
	if len(first) == 0 {
		return
	}
	second := make(map[disk.Damage]bool)
	for _, d := range v.findMissing(path) {
		second[d] = true
	}
	for _, d := range first {
		if second[d] {
			v.report(d)
		}
	}
}

// findMissing lists the files before it reads the checkpoints, because a broker writes the checkpoints before it removes files.
func (v *verifier) findMissing(path string) (found []disk.Damage) {
	root, dirs := path, make(map[string]bool)
	entries, err := v.fsys.ReadDir(path)
	if err != nil {
		return nil // a single file
	}
	_, err = v.fsys.Stat(filepath.Join(path, topicFile))
	single := err == nil
	if single {
		root, dirs[filepath.Base(path)] = filepath.Join(path, ".."), true
	} else {
		for _, entry := range entries {
			dirs[entry.Name()] = true
		}
	}
	bases, renamed := make(map[partitionName]wire.Offset), make(map[string]bool)
	for dir := range dirs {
		if name, err := parsePartitionName(dir); err == nil {
			bases[name] = v.firstBase(filepath.Join(root, dir))
		} else if dot := strings.LastIndexByte(dir, '.'); dot >= 0 {
			renamed[dir[:dot]] = true // deleted or set aside
		}
	}
	starts, points := peekCheckpoint(v.fsys, root, logStartFile), peekCheckpoint(v.fsys, root, recoveryPointFile)
	for name, base := range bases {
		if d, short := v.missingStart(filepath.Join(root, name.String()), base, starts[name], points[name]); short {
			found = append(found, d)
		}
	}
	if single {
		return found
	}
	maps.DeleteFunc(points, func(name partitionName, point wire.Offset) bool {
		names := []string{name.String(), heldName(name, futureDirMark), heldName(name, movedDirMark)}
		return point == 0 || slices.ContainsFunc(names, func(dir string) bool { return dirs[dir] || wasRenamed(dir, renamed) })
	})
	for name, point := range points {
		found = append(found, disk.Damage{File: filepath.Join(root, name.String()), Offset: wire.NoOffset, What: fmt.Sprintf(
			"the partition's directory is missing, but %s has records up to offset %d", recoveryPointFile, point)})
	}
	slices.SortFunc(found, func(a, b disk.Damage) int { return strings.Compare(a.File, b.File) })
	return found
}

// wasRenamed returns whether renamed has the name of a partition's directory, as renameAway shortens it.
func wasRenamed(dir string, renamed map[string]bool) bool {
	const uniqueBytes = 1 + 32
	return slices.ContainsFunc([]string{deletedDirMark, strayDirMark}, func(mark string) bool {
		return renamed[dir[:min(len(dir), maxNameBytes-uniqueBytes-len(mark))]]
	})
}

// firstBase returns the base offset of a partition's oldest segment, or wire.NoOffset if there is no segment. It returns
// 0, which raises no alarm, if the directory is gone or the log is being reset.
func (v *verifier) firstBase(dir string) wire.Offset {
	entries, err := v.fsys.ReadDir(dir)
	if err != nil {
		return 0
	}
	base := wire.NoOffset
	for _, entry := range entries {
		switch name := entry.Name(); {
		case strings.HasSuffix(name, logSuffix+disk.TmpSuffix):
			return 0
		case kindOf(name) == segmentFile && (base == wire.NoOffset || baseOf(name) < base):
			base = baseOf(name)
		}
	}
	return base
}

// missingStart compares the base offset of a partition's oldest segment with its log start and its recovery point.
func (v *verifier) missingStart(dir string, base, start, point wire.Offset) (d disk.Damage, short bool) {
	if base == wire.NoOffset {
		return disk.Damage{File: dir, Offset: start, What: errNoSegments.Error()}, point > 0
	}
	if base <= start {
		return disk.Damage{}, false
	}
	epochs, _, err := readEpochs(v.fsys, dir)
	if len(epochs) > 0 {
		start = max(start, epochs[0].StartOffset)
	} else if _, gone := v.fsys.Stat(dir); point == 0 || err != nil && gone != nil {
		return disk.Damage{}, false
	}
	return disk.Damage{File: dir, Offset: start, What: fmt.Sprintf("%v, from this offset up to %d", errStartMissing, base)}, start < base
}

// peekCheckpoint returns the offsets in a checkpoint file and its changes, or nil if the file cannot be read.
func peekCheckpoint(fsys disk.FS, dir, name string) offsetCheckpoint {
	c, _ := readOffsets(fsys, filepath.Join(dir, name)) // Verify reports a damaged file
	return c.offsets
}
