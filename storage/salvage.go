package storage

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// Damage that is not a torn tail (an unfinished write) may have destroyed records that were reported durable. OpenLog
// returns an error for such damage, unless LogConfig.Salvage is set. Salvage means that another replica can fill the log again. With
// Salvage, OpenLog truncates the log at the damage, and saves the removed part in files that end in .damaged. The
// broker never deletes these files. A marker file records the loss until the caller reports that the log is complete
// again. Until then, this replica does not count as a complete copy.

const (
	damagedSuffix  = ".damaged"
	lossMarkerFile = "lost-durable"
)

// reportLoss counts and logs damage that is not a torn tail. Without LogConfig.Salvage, it returns the damage as an
// error. With Salvage, it saves the loss marker and returns nil, so that the log can be opened.
func (l *Log) reportLoss(s *segment, position int64, end wire.Offset, reason error) error {
	err := l.corruption(s, position, end, reason)
	if !l.config.Load().Salvage {
		return err
	}
	return l.saveLossMarker(end)
}

// saveLossMarker durably saves that the log has lost its records from the given offset on.
func (l *Log) saveLossMarker(end wire.Offset) error {
	l.damage.setLostDurable(true)
	return writeFileAtomically(l.dir.fsys, filepath.Join(l.path, lossMarkerFile), encodeLossMarker(end), disk.Durably)
}

func encodeLossMarker(end wire.Offset) []byte { return fmt.Appendf(nil, "version: 0\nend: %d\n", end) }

// loadLossMarker checks whether an earlier recovery saved a loss marker.
func (l *Log) loadLossMarker() error {
	_, err := l.dir.fsys.Stat(filepath.Join(l.path, lossMarkerFile))
	if disk.IsMissing(err) {
		return nil
	}
	l.damage.setLostDurable(err == nil)
	return err
}

// LostDurable returns whether the log has lost records because of damage. These records may have been reported durable.
// LostDurable returns true from the recovery that finds the loss until LossRepaired is called, even if the broker restarts
// meanwhile.
func (l *Log) LostDurable() bool { return l.damage.lostDurable.Load() }

// LossRepaired removes the loss marker and the .aside files (see moveAside). The caller must first make sure that the
// log has copied all lost records from another replica, and that these records are durable.
func (l *Log) LossRepaired() error {
	if !l.LostDurable() {
		return nil
	}
	if err := l.removeFiles(append(l.takeReplaced(math.MaxInt64), lossMarkerFile)); err != nil {
		return l.wrap("remove the lost-data marker of", l.EndOffset(), err)
	}
	l.damage.setLostDurable(false)
	return nil
}

// setAside keeps the i oldest segments, and renames the .log files of all others. The log then ends where the oldest renamed
// segment began.
func (l *Log) setAside(i int, end wire.Offset, suffix string) error {
	if len(l.segments) == i {
		return nil
	}
	var names []string
	for ; len(l.segments) > i; l.segments = l.segments[:len(l.segments)-1] {
		s := l.active()
		l.dir.log.Warn("log is damaged; segment file set aside", "topic", l.ref.Topic, "partition", l.ref.Partition,
			"file", l.file(s.base, logSuffix), "offset", end, "bytes", s.size)
		l.evictFiles(s)
		l.size.Add(-s.size)
		if err := l.moveAside(s, suffix); err != nil {
			return err
		}
		names = append(names, offsetFiles(s.base, cacheSuffixes)...)
	}
	return l.removeFiles(names)
}

// moveAside renames the file of a segment. With LogConfig.Salvage, the new name ends in .damaged. With LogConfig.Refill,
// it ends in .aside, and the file is kept until replication has copied its records again (see refill.go). If the log is
// damaged again before that, the .aside file of the segment exists already. moveAside then keeps this older file, and
// removes the segment, which has only records that were copied from other replicas.
func (l *Log) moveAside(s *segment, suffix string) error {
	name := l.asideName(s, 0, suffix)
	if l.exists(name) {
		return l.dir.fsys.Remove(l.file(s.base, logSuffix))
	}
	return l.dir.fsys.Rename(l.file(s.base, logSuffix), name)
}

func (l *Log) exists(name string) bool {
	_, err := l.dir.fsys.Stat(name)
	return err == nil
}

// asideName returns the name of the file for the part of a segment that is set aside: everything from the given position on.
// The broker never replaces a .damaged file. So after a second loss at the same position, the new name ends in .2.damaged.
func (l *Log) asideName(s *segment, position int64, suffix string) string {
	prefix := l.file(s.base, logSuffix) + "." + strconv.FormatInt(position, 10)
	name := prefix + suffix
	for n := 2; suffix == damagedSuffix && l.exists(name); n++ {
		name = prefix + "." + strconv.Itoa(n) + suffix
	}
	return name
}

// copyTail copies the end of a segment, from the given position on, to a new file. The caller then truncates the segment at this position.
func (l *Log) copyTail(s *segment, f *openFile, position int64, suffix string) error {
	name := l.asideName(s, position, suffix)
	l.dir.log.Warn("log is damaged; end of segment copied to another file", "topic", l.ref.Topic, "partition", l.ref.Partition,
		"file", name, "from", position, "to", s.size)
	return l.copyRange(f, position, s.size, name)
}

// copyRange durably copies the bytes between two positions of a file to a new file in the log's directory.
func (l *Log) copyRange(f *openFile, position, end int64, name string) error {
	to, err := l.dir.fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	window := windows.Get().(*[scanWindow]byte)
	defer windows.Put(window)
	for at := position; at < end && err == nil; at += scanWindow {
		chunk := window[:min(scanWindow, end-at)]
		if err = disk.ReadFull(f, chunk, at); err == nil {
			_, err = to.WriteAt(chunk, at-position)
		} else if isDamage(&readError{err}) {
			err = nil // the copy has zeros in place of an unreadable part, or is shorter if that part is the last one
		}
	}
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close()); err != nil {
		return err
	}
	return l.dir.fsys.SyncDir(l.path)
}
