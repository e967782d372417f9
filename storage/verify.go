package storage

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// maxDamage is the largest number of damaged places that Verify returns.
const maxDamage = 10_000

// Verify checks a single file, all files of a partition's directory, or a whole log directory. It verifies the
// checksums of all batches, and compares the entries of the indexes with the batches. It also checks the order of
// batches and segments, their leader epochs, the snapshots and the checkpoints, and whether a partition's directory or its
// oldest segments are missing. Verify writes nothing, and may run while a broker uses the directory. It returns an error if
// a file cannot be read at all.
//
// Verify also checks the journal. Bytes that its replay will restore are no damage, and neither are the writes that a crash has
// interrupted (verify_unfinished.go).
func Verify(fsys disk.FS, path string) ([]disk.Damage, error) {
	report := InspectJournal(fsys, path)
	v := verifier{fsys: patchedFS{fsys, report.patches}}
	if report.Damage != nil {
		v.report(disk.Damage{File: report.File, Offset: wire.NoOffset, What: report.Damage.Error() + ", so each log may lack its newest records"})
	}
	var names []string
	if err := eachLogFile(fsys, path, func(name string) error { names = append(names, name); return nil }); err != nil {
		return nil, err
	}
	for i, name := range names {
		known := len(v.found)
		end := nextSegment(names[i:])
		err := v.file(name, end == math.MaxInt64)
		if kind := kindOf(name); len(v.found) > known && (kind == offsetIndexFile || kind == timeIndexFile || kind == abortedFile) {
			// A broker may have compacted the segment after Verify read the index. So compare the index with the
			// segment again.
			v.found = v.found[:known]
			if !v.isUnfinishedIndex(name, end) {
				err = v.file(name, end == math.MaxInt64)
			}
		}
		switch {
		case disk.IsMissing(err): // a broker has removed the file, or merged it into the previous segment
			v.whole = false
		case err != nil:
			return v.found, fmt.Errorf("verify %s: %w", name, err)
		}
		if len(v.found) >= maxDamage {
			break
		}
	}
	v.missingFiles(path)
	return v.found, nil
}

// nextSegment returns the base offset of the partition's segment after that of the file names[0], or math.MaxInt64 if none follows.
func nextSegment(names []string) wire.Offset {
	for _, name := range names[1:] {
		if filepath.Dir(name) != filepath.Dir(names[0]) {
			break
		}
		if kindOf(name) == segmentFile && baseOf(name) > baseOf(names[0]) {
			return baseOf(name)
		}
	}
	return math.MaxInt64
}

type verifier struct {
	fsys  disk.FS
	found []disk.Damage

	dir     string      // directory of the segment that was verified last
	end     wire.Offset // end of that segment, exclusive
	whole   bool        // that segment has no damage at its end
	damaged bool        // the segments of that directory have damage
	torn    bool        // the log in that directory has ended with an unfinished write, so recovery removes the rest

	points *savedOffsets // recovery points; nil until they are needed

	epochs []EpochStart // leader epochs of the partition; nil if they may be wrong
	known  wire.Offset  // recovery point of the partition; verifier.epochs is complete below this offset

	open       openTransactions // transactions that are open at the end of that segment
	openBefore openTransactions // transactions that were open at the beginning of that segment
}

func (v *verifier) report(d disk.Damage) {
	if len(v.found) < maxDamage {
		v.found = append(v.found, d)
	}
}

func (v *verifier) file(name string, last bool) error {
	kind := kindOf(name)
	switch kind {
	case unknownFile:
		return errors.New("not a file of a log directory")
	case segmentFile, offsetIndexFile, timeIndexFile, abortedFile:
	case ringFile, ringCheckpointFile:
		return nil // InspectJournal has checked them together
	case appendedFile:
		return nil // the file is never synced, so its end may be invalid
	default:
		content, err := disk.ReadFile(v.fsys, name, maxCheckpointBytes)
		if err != nil {
			return err
		}
		if damage := checkSmall(kind, content); damage != nil && (kind != producerFile || !isUnfinishedSnapshot(content)) {
			v.report(disk.Damage{File: name, Offset: wire.NoOffset, What: damage.Error()})
		}
		return nil
	}
	f, size, err := disk.OpenToRead(v.fsys, name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	switch kind {
	case segmentFile:
		return v.segment(f, name, size, last)
	case offsetIndexFile:
		return v.index(f, name, size)
	case abortedFile:
		return v.aborted(f, name, size)
	default:
		return v.times(f, name, size)
	}
}

// beginSegment checks that a segment begins where the one before it ends.
func (v *verifier) beginSegment(name string) {
	base := baseOf(name)
	dir := filepath.Dir(name)
	switch {
	case dir != v.dir:
		v.open = openTransactions{}
		v.damaged = false
		v.torn = false
		v.loadEpochs(dir)
	case v.torn || base > v.end && !v.damaged && v.end >= v.recoveryPoint(dir):
		v.torn = true
	case base < v.end:
		v.report(disk.Damage{File: name, Offset: base, What: fmt.Sprintf("the segment begins below %d, the end of the segment before it", v.end)})
	case base > v.end && v.whole:
		v.report(disk.Damage{File: name, Offset: v.end, What: "the last batches of the segment before this one are missing, from this offset on"})
	}
	v.whole, v.openBefore = true, v.open.clone()
}

// segment verifies all batches of a segment. After an invalid batch it continues with the next valid one.
func (v *verifier) segment(f disk.File, name string, size int64, last bool) error {
	v.beginSegment(name)
	if v.torn {
		return nil
	}
	base := baseOf(name)
	dir := filepath.Dir(name)
	w := newWalker(f, base, size, scanWindow)
	defer w.close()
	for {
		h, err := w.header()
		if err == nil {
			err = w.verify(&h)
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if isReadError(err) {
			return err
		}
		if err != nil && !v.damaged {
			unfinished, readErr := v.isUnfinishedBatch(f, dir, w, &h, err)
			if readErr != nil {
				return readErr
			}
			if unfinished {
				v.torn = true
				break
			}
		}
		if err != nil {
			v.damaged = true
			next, _, found, findErr := record.Find(f, w.pos+1, size, func(h record.Header) bool {
				return h.BaseOffset >= w.next && w.base <= h.BaseOffset
			})
			if findErr != nil {
				return findErr
			}
			v.report(disk.Damage{File: name, Position: w.pos, Offset: max(w.next, base), What: inWords(err), Tail: !found && last})
			v.whole = v.whole && found
			if !found {
				break
			}
			w.skipTo(next, w.next)
			continue
		}
		if v.hasWrongEpoch(&h) {
			v.points = nil // a broker may have truncated the log, and appended batches with other epochs
			v.loadEpochs(dir)
			if v.hasWrongEpoch(&h) {
				v.report(disk.Damage{File: name, Position: w.pos, Offset: h.BaseOffset, What: fmt.Sprintf(
					"the batch has leader epoch %d, but %s has %d for its offset", h.LeaderEpoch, epochFile, epochAt(v.epochs, h.LastOffset()))})
			}
		}
		if ofTransaction(&h) {
			m, err := w.marker(&h)
			if err != nil {
				return err
			}
			v.open.add(&h, m)
		}
		w.advance(&h)
	}
	v.dir = dir
	v.end = w.next
	return nil
}

// loadEpochs loads the leader epochs of a partition, if their checksum is valid.
func (v *verifier) loadEpochs(dir string) {
	v.epochs, v.known = nil, 0
	epochs, verified, err := readEpochs(v.fsys, dir)
	if err != nil || !verified {
		return
	}
	if point := v.recoveryPoint(dir); point != unknownPoint {
		v.epochs = epochs
		v.known = point
	}
}

// hasWrongEpoch returns whether the leader epoch of a batch below the recovery point is damaged.
func (v *verifier) hasWrongEpoch(h *record.Header) bool {
	want := epochAt(v.epochs, h.LastOffset())
	return want != wire.NoEpoch && want != h.LeaderEpoch && h.LastOffset() < v.known
}

// openSegment opens the segment of an index file.
func (v *verifier) openSegment(name string) (disk.File, int64, error) {
	return disk.OpenToRead(v.fsys, filepath.Join(filepath.Dir(name), offsetFile(baseOf(name), logSuffix)))
}

func (v *verifier) index(f disk.File, name string, size int64) error {
	log, logSize, err := v.openSegment(name)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	base := baseOf(name)
	if _, _, ok, err := checkIndex(f, size, logSize, math.MaxUint32); err != nil || !ok {
		v.report(disk.Damage{File: name, Offset: base, What: "the entries are out of order, or point outside the segment"})
		return err
	}
	at := int64(0)
	return eachEntry(f, size, indexEntryBytes, func(b []byte) bool {
		e := parseIndexEntry(b)
		w := newWalker(log, base, logSize, lookupWindow)
		w.skipTo(int64(e.position), base)
		h, err := w.parse()
		w.close()
		if err != nil || h.LastOffset() != base+wire.Offset(e.offset) {
			v.report(disk.Damage{File: name, Position: at, Offset: base + wire.Offset(e.offset), What: errIndex.Error()})
		}
		at += indexEntryBytes
		return true
	})
}

func (v *verifier) times(f disk.File, name string, size int64) error {
	log, logSize, err := v.openSegment(name)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	base := baseOf(name)
	if _, _, ok, err := checkTimes(f, size, math.MaxUint32); err != nil || !ok {
		v.report(disk.Damage{File: name, Offset: base, What: "the entries are out of order"})
		return err
	}
	// Timestamps and offsets both ascend, so one pass finds the batches of all entries.
	w := newWalker(log, base, logSize, lookupWindow)
	defer w.close()
	at := int64(0)
	return eachEntry(f, size, timeEntryBytes, func(b []byte) bool {
		e := parseTimeEntry(b)
		h, err := w.seek(base + wire.Offset(e.offset))
		if err != nil || h.LastOffset() != base+wire.Offset(e.offset) || h.MaxTimestamp != e.timestamp {
			v.report(disk.Damage{File: name, Position: at, Offset: base + wire.Offset(e.offset), What: "the entry does not match the timestamp of its batch"})
		}
		at += timeEntryBytes
		return len(v.found) < maxDamage
	})
}

// aborted compares an index of aborted transactions with the markers in its segment. It checks only the markers and
// entries below the offset of the newest producer snapshot. Later entries may be missing in the file: the broker keeps
// them in memory until the next snapshot, and recovery finds these transactions in the batches.
func (v *verifier) aborted(f disk.File, name string, size int64) error {
	if size%abortedEntryBytes != 0 {
		v.report(disk.Damage{File: name, Position: size / abortedEntryBytes * abortedEntryBytes, Offset: wire.NoOffset, What: io.ErrUnexpectedEOF.Error()})
		return nil
	}
	upTo, err := v.newestSnapshot(filepath.Dir(name))
	if err != nil {
		return err
	}
	expected, err := v.expectAborted(name, upTo)
	if err != nil {
		return err
	}
	at := int64(0)
	err = eachEntry(f, size, abortedEntryBytes, func(b []byte) bool {
		a, ok := parseAborted(b)
		want, found := expected[a.Marker]
		switch {
		case !ok:
			v.report(disk.Damage{File: name, Position: at, Offset: wire.NoOffset, What: errAborted.Error()})
		case a.Marker >= upTo:
			return false
		case !found || want.Producer != a.Producer:
			v.report(disk.Damage{File: name, Position: at, Offset: a.Marker, What: "the producer has no abort marker at the offset of the entry"})
		}
		delete(expected, a.Marker)
		at += abortedEntryBytes
		return len(v.found) < maxDamage
	})
	for marker, missing := range expected {
		if missing.First != wire.NoOffset { // the aborted transaction has records in this log
			v.report(disk.Damage{File: name, Position: at, Offset: marker, What: "the index has no entry for the transaction that is aborted at this offset"})
		}
	}
	return err
}

// expectAborted returns the transactions that have an abort marker below upTo in the segment. The keys are the offsets of
// the markers. If a transaction has no records, its First is NoOffset, and the index needs no entry for it.
func (v *verifier) expectAborted(name string, upTo wire.Offset) (map[wire.Offset]AbortedTransaction, error) {
	log, size, err := v.openSegment(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	w := newWalker(log, baseOf(name), size, scanWindow)
	defer w.close()
	expected, open := map[wire.Offset]AbortedTransaction{}, v.openBefore.clone()
	for {
		h, err := w.header()
		if err != nil || h.BaseOffset >= upTo {
			return expected, nil // if the segment is damaged, segment has reported the damage
		}
		if ofTransaction(&h) {
			m, err := w.marker(&h)
			if err != nil {
				return expected, nil
			}
			if first, _ := open.add(&h, m); m != nil && !m.Commit {
				expected[h.BaseOffset] = AbortedTransaction{Producer: h.Producer, First: first}
			}
		}
		w.advance(&h)
	}
}

// newestSnapshot returns the highest offset of a producer snapshot in a partition's directory, or 0.
func (v *verifier) newestSnapshot(dir string) (newest wire.Offset, err error) {
	entries, err := v.fsys.ReadDir(dir)
	for _, entry := range entries {
		if offset, ok := parseOffsetFile(entry.Name(), snapshotSuffix); ok {
			newest = max(newest, offset)
		}
	}
	return newest, err
}
