package storage

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// trust holds the parts of a segment's file that are known to be valid: this process wrote them, or has verified
// their checksums. Consumers get these bytes by sendfile, without another check. Trust ends
//
//   - when another program has changed the file of a sealed segment, which the modification time shows;
//   - when damage is found anywhere in the file;
//   - after trustAge, since a disk may return other bytes than were written.
//
// The next reader then verifies the checksums again. The log's mutex guards the fields.
type trust struct {
	ranges   rangeSet
	since    time.Time // when the oldest range was written or verified
	modified time.Time // modification time of the sealed file when the ranges were verified
}

// trustAge is the time after which a reader verifies the checksums again.
const trustAge = time.Hour

// holds returns whether the ranges are still trusted. The parameter "modified" is the modification time of the file. For the
// active segment, this time is zero, and is not compared.
func (t *trust) holds(modified, now time.Time) bool {
	return now.Sub(t.since) < trustAge && (modified.IsZero() || modified.Equal(t.modified))
}

// add marks a part of the file as valid.
func (t *trust) add(from, to int64, now func() time.Time) {
	if len(t.ranges.ranges) == 0 {
		t.since = now()
	}
	t.ranges.add(from, to)
}

// trusted returns whether a part of a segment can be given to a reader without verifying its checksums. It also returns the
// modification time of the file, which is zero for the active segment.
func (l *Log) trusted(f *openFile, v view, from, to int64) (known bool, modified time.Time, err error) {
	if !v.last {
		if modified, err = f.Modified(); err != nil {
			return false, modified, &readError{err}
		}
	}
	now := l.dir.cfg.Now()
	l.mu.RLock()
	holds := v.s.trust.holds(modified, now)
	known = holds && v.s.trust.ranges.covers(from, to)
	l.mu.RUnlock()
	if !holds {
		l.mu.Lock()
		v.s.trust = trust{modified: modified}
		l.mu.Unlock()
	}
	return known, modified, nil
}

// addTrust marks bytes as valid after their checksums were verified. It does nothing if the file was changed meanwhile.
func (l *Log) addTrust(s *segment, from, to int64, modified time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if modified.IsZero() || modified.Equal(s.trust.modified) {
		s.trust.add(from, to, l.dir.cfg.Now)
	}
}

// distrust makes the next reader verify the checksums in the segment that holds offset.
func (l *Log) distrust(offset wire.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments[l.segmentIndex(offset)].trust = trust{}
}

// sealTrust saves the modification time of a segment's file after the last write to it.
func (l *Log) sealTrust(s *segment) {
	var modified time.Time
	if f, err := l.openSegment(s); err == nil {
		modified, _ = f.Modified() // if it fails, the first reader verifies the checksums
		f.Release()
	}
	l.mu.Lock()
	s.trust.modified, s.scrubbed = modified, modified
	l.mu.Unlock()
}

// rangeSet is a small set of byte ranges. Adjacent ranges are merged.
type rangeSet struct{ ranges []byteRange }

type byteRange struct{ from, to int64 }

// maxRanges is the largest number of ranges in a rangeSet. Readers that jump between offsets may add many ranges. If a
// range is dropped, the next reader verifies it again.
const maxRanges = 64

func (r *rangeSet) covers(from, to int64) bool {
	for _, have := range r.ranges {
		if have.from <= from && to <= have.to {
			return true
		}
	}
	return from >= to
}

func (r *rangeSet) add(from, to int64) {
	if n := len(r.ranges); n > 0 && r.ranges[n-1].to == from {
		r.ranges[n-1].to = to // the usual case: the bytes follow the last append or the last read
		return
	}
	kept := make([]byteRange, 0, len(r.ranges)+1)
	for _, have := range r.ranges {
		if have.to < from || have.from > to {
			kept = append(kept, have)
			continue
		}
		from, to = min(from, have.from), max(to, have.to)
	}
	// The newest range comes last, because the next append extends the last range.
	kept = append(kept, byteRange{from, to})
	if len(kept) > maxRanges {
		kept = kept[1:]
	}
	r.ranges = kept
}
