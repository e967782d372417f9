package storage

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// scrubber slowly verifies the checksums of all batches, again and again. So damage on the disk is usually found while
// another replica still has the records. If another program changes the file of a sealed segment, the scrubber verifies
// this segment within a minute.
type scrubber struct{ dir *Dir }

const (
	// scrubPause is the time between two passes over the directory.
	scrubPause = time.Hour
	// changesPause is the time between two searches for changed files. A search takes about 2 µs for each sealed
	// segment.
	changesPause = time.Minute
	// scrubStep is the number of bytes that are verified between two pauses.
	scrubStep = 1 << 20
	// batchCost is a number of bytes that the scrubber adds to the size of each batch when it limits its rate. Without
	// this fixed cost, logs with small batches would take more CPU time.
	batchCost = 1 << 10
)

func (s *scrubber) run() {
	if s.dir.cfg.ScrubBytesPerSecond == 0 {
		return
	}
	paced := func(cost int64) bool {
		return s.dir.sleep(time.Duration(float64(cost) / float64(s.dir.cfg.ScrubBytesPerSecond) * float64(time.Second)))
	}
	now := s.dir.cfg.Now
	lastSearch := now()
	searchChanges := func() bool {
		goesOn := s.verifyChanged(paced)
		lastSearch = now()
		return goesOn
	}
	for lastPass := now(); s.dir.sleep(changesPause) && searchChanges(); {
		if now().Sub(lastPass) < scrubPause {
			continue
		}
		s.pass(func(cost int64) bool {
			return paced(cost) && (now().Sub(lastSearch) < changesPause || searchChanges())
		})
		lastPass = now()
	}
}

// pass verifies all segments of the open logs. It calls goOn after every scrubStep bytes and at the end of each segment, and
// stops when goOn returns false.
func (s *scrubber) pass(goOn func(cost int64) bool) {
	s.each(func(l *Log, i int) bool { return l.scrub(i, goOn) })
}

// verifyChanged verifies the sealed segments that another program has changed since they were last verified. It returns false
// if goOn has returned false.
func (s *scrubber) verifyChanged(goOn func(cost int64) bool) bool {
	return s.each(func(l *Log, i int) bool { return !l.changedSince(i) || l.scrub(i, goOn) })
}

// each calls visit for each segment of the open logs, until visit returns false.
func (s *scrubber) each(visit func(l *Log, i int) bool) bool {
	for _, l := range s.dir.openLogs() {
		for i := 0; ; i++ {
			if _, _, _, ok := l.segmentAt(i); !ok || l.closed.Load() || s.dir.Err() != nil {
				break
			}
			if !visit(l, i) {
				return false
			}
		}
	}
	return true
}

// changedSince returns whether another program has changed the file of a sealed segment. It compares the file's
// modification time with segment.scrubbed, and saves the new time there. If no time was saved before, it returns false.
func (l *Log) changedSince(i int) bool {
	l.mu.RLock()
	if i >= len(l.segments)-1 || !l.segments[i].created {
		l.mu.RUnlock()
		return false // there is no such segment, or the broker still appends to it
	}
	s := l.segments[i]
	known := s.scrubbed
	l.mu.RUnlock()
	modified, err := l.modifiedAt(s)
	if err != nil {
		_ = l.damageIfMissing(s, err) // logs and counts the damage
		return false
	}
	if modified.Equal(known) {
		return false
	}
	l.mu.Lock()
	s.scrubbed = modified
	l.mu.Unlock()
	return !known.IsZero()
}

// modifiedAt returns the modification time of a segment's file, without opening it.
func (l *Log) modifiedAt(s *segment) (time.Time, error) {
	l.naming.RLock()
	defer l.naming.RUnlock()
	info, err := l.dir.fsys.Stat(l.nameOf(s))
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// scrub verifies the i-th segment. It returns false when the pass must end.
func (l *Log) scrub(i int, goOn func(cost int64) bool) bool {
	l.mu.RLock()
	if i >= len(l.segments) {
		l.mu.RUnlock()
		return true
	}
	s, size, next := l.segments[i], l.segments[i].size, wire.NoOffset
	if i+1 < len(l.segments) {
		next = l.segments[i+1].base
	}
	l.mu.RUnlock()
	if size == 0 {
		if next > max(s.base, l.StartOffset()) {
			_ = l.corruption(s, 0, s.base, errEnds) // logs and counts the damage
		}
		return true
	}
	f, err := l.openForRead(s)
	if err != nil {
		return true // retention removed the file, or openForRead has reported the damage
	}
	defer f.Release()
	w := l.walk(f, s, size, scanWindow)
	defer w.close()
	for cost := int64(0); ; {
		h, err := w.header()
		if err == nil {
			err = w.verify(&h)
		}
		if err == nil {
			l.repairEpoch(f, s, w.pos, &h)
			w.advance(&h)
			cost += int64(h.Size()) + batchCost
			l.dir.metrics.ScrubbedBytes.Add(float64(h.Size()))
		}
		if cost >= scrubStep || err != nil {
			if !goOn(cost) {
				return false
			}
			cost = 0
		}
		if err != nil {
			if errors.Is(err, io.EOF) && w.next < next {
				err = errEnds
			}
			if errors.Is(err, io.EOF) {
				_ = l.verifyTimes(s) // while the file is in the page cache; after an error, a search by time tries again
			} else if isDamage(err) {
				_ = l.corruption(s, w.pos, w.next, err) // logs and counts the damage
			}
			return true
		}
	}
}

// openLogs returns the open logs, sorted by name.
func (d *Dir) openLogs() []*Log {
	d.mu.Lock()
	defer d.mu.Unlock()
	var logs []*Log
	for _, p := range d.partitions {
		if p.log != nil {
			logs = append(logs, p.log)
		}
	}
	slices.SortFunc(logs, func(a, b *Log) int { return comparePartitionNames(a.ref.name(), b.ref.name()) })
	return logs
}
