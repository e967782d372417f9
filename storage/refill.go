package storage

import (
	"cmp"
	"errors"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// A replica with a damaged log copies the damaged records again from a complete replica. Ordinary replication does
// that, but it only appends to the end of a log. So OpenLog with LogConfig.Refill sets aside everything from the first
// damage on:
//
//	the marker file lost-durable is written; from now on this replica does not count as a complete copy
//	the later segments, newest first, get names that end in .aside
//	the bytes of the damaged segment, beginning with the damage, are moved to another .aside file
//
// After a crash at any step, the next OpenLog repeats all steps. Each file that was set aside is removed once
// replication has copied its records again. If the other replicas are lost before that, the file still exists.
//
// A compacted log is set aside from its beginning. The damaged part may have a tombstone that the other replicas have
// already removed, so replication would not copy this tombstone again. The part before the damage may still have the
// deleted value. If the log kept that part, the value would come back.

const asideSuffix = ".aside"

// asideFile is a part of the log that was set aside.
type asideFile struct {
	name string
	next wire.Offset // end of its offsets, exclusive
}

// handleSavedDamage checks the positions of damage that saveDamage has saved. With LogConfig.Refill it sets the damaged
// part aside. It returns the recovery point and the damage that is still in the log.
func (l *Log) handleSavedDamage(durable, start wire.Offset) (wire.Offset, damageLog, error) {
	saved := l.loadDamage()
	if len(saved) == 0 {
		return durable, nil, nil
	}
	l.damage.markUnsaved()
	positions := l.stillDamaged(saved, start)
	if len(positions) > 0 && l.config.Load().Refill {
		end, err := l.setAsideFromDamage(positions)
		if err != nil {
			return durable, nil, err
		}
		if durable, positions = min(durable, end), nil; len(l.segments) == 0 {
			durable = 0
		}
	}
	return durable, positions, nil
}

// stillDamaged returns the positions that are still damaged. An operator may have repaired the files.
func (l *Log) stillDamaged(saved damageLog, start wire.Offset) (positions damageLog) {
	for p, offset := range saved {
		i, found := l.searchSegment(p.base)
		switch {
		case found:
			err := l.checkBatchAt(i, p.position, offset)
			if err == nil {
				continue
			}
			_ = l.corruption(l.segments[i], p.position, offset, err) // logs and counts the damage
		case offset < start:
			continue
		}
		positions.add(p, offset)
	}
	return positions
}

// searchSegment returns the index of the first segment whose base offset is at or above the given offset. The second
// result is true if the two offsets are equal.
func (l *Log) searchSegment(base wire.Offset) (int, bool) {
	return slices.BinarySearchFunc(l.segments, base, func(s *segment, base wire.Offset) int { return cmp.Compare(s.base, base) })
}

// checkBatchAt returns an error if the batch at a position is invalid, or begins below the given offset.
func (l *Log) checkBatchAt(i int, position int64, offset wire.Offset) error {
	s := l.segments[i]
	f, err := l.openSegment(s)
	if err != nil {
		return err
	}
	defer f.Release()
	w := l.walk(f, s, s.size, scanWindow)
	defer w.close()
	w.skipTo(position, offset)
	h, err := w.header()
	if err == nil {
		err = w.verify(&h)
	}
	if errors.Is(err, io.EOF) {
		err = nil
		if i+1 < len(l.segments) && offset < l.segments[i+1].base {
			err = errEnds
		}
	}
	return err
}

// setAsideFromDamage sets aside everything from the first damaged position on, and returns the new end of the log.
func (l *Log) setAsideFromDamage(positions damageLog) (end wire.Offset, err error) {
	var first damagePosition
	end = math.MaxInt64
	for p, offset := range positions {
		if offset < end {
			first, end = p, offset
		}
	}
	i, found := l.searchSegment(first.base)
	if l.config.Load().Compact {
		i, found, end = 0, false, 0
	}
	l.dir.log.Warn("log is truncated at its damage; the missing records are copied from another replica",
		"topic", l.ref.Topic, "partition", l.ref.Partition, "offset", end)
	if err := l.saveLossMarker(end); err != nil {
		return end, err
	}
	if !found || first.position == 0 {
		return end, l.setAside(i, end, asideSuffix)
	}
	if err := l.setAside(i+1, end, asideSuffix); err != nil {
		return end, err
	}
	s := l.segments[i]
	f, err := l.openSegment(s)
	if err != nil {
		return end, err
	}
	defer f.Release()
	if err := l.copyTail(s, f, first.position, asideSuffix); err != nil {
		return end, err
	}
	return end, l.truncateSegment(s, f, first.position, end)
}

// listAside loads the list of .aside files.
func (l *Log) listAside() error {
	entries, err := l.dir.fsys.ReadDir(l.path)
	if err != nil {
		return err
	}
	var files []asideFile
	for _, entry := range entries {
		base, err := strconv.ParseInt(entry.Name()[:min(len(entry.Name()), offsetDigits)], 10, 64)
		if err != nil || !strings.HasSuffix(entry.Name(), asideSuffix) {
			continue
		}
		if n := len(files); n > 0 {
			files[n-1].next = wire.Offset(base)
		}
		files = append(files, asideFile{entry.Name(), math.MaxInt64})
	}
	l.damage.loadAside(files)
	return nil
}

// takeReplaced returns the names of the .aside files whose records are all below an offset, and removes them from the
// list. The caller can delete these files, since the log has copied all records below this offset again.
func (l *Log) takeReplaced(below wire.Offset) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.damage.takeAside(below)
}

// removeReplaced removes the files that were set aside, if all their records are durable in the log again.
func (l *Log) removeReplaced(flushed wire.Offset) {
	for _, name := range l.takeReplaced(flushed) {
		l.dir.keeper.remove(l, filepath.Join(l.path, name))
	}
}
