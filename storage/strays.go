package storage

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// This file looks at logs that are not open, without changing them. The broker decides from the results which copy of a
// partition it uses, and which logs it deletes.

// PeekEnd returns the end offset of a log that is not open, and the leader epoch of its last batch. The epoch is
// wire.NoEpoch if the log has no batch. PeekEnd reads only the end of the log, and verifies no checksum.
func (d *Dir) PeekEnd(ref LogRef) (wire.EpochEnd, error) {
	end, err := d.peekEnd(filepath.Join(d.path, ref.String()))
	return end, cmp.Or(err, d.checkReplayed(ref.name()))
}

func (d *Dir) peekEnd(path string) (wire.EpochEnd, error) {
	entries, err := d.fsys.ReadDir(path)
	none := wire.EpochEnd{LeaderEpoch: wire.NoEpoch}
	for _, entry := range slices.Backward(entries) {
		base, ok := parseOffsetFile(entry.Name(), logSuffix)
		if !ok {
			continue
		}
		end, segmentErr := d.peekSegment(path, base)
		if end.LeaderEpoch != wire.NoEpoch {
			return end, nil
		}
		none.EndOffset = max(none.EndOffset, base)
		if !errors.Is(segmentErr, io.EOF) {
			err = segmentErr // unless an earlier segment has a batch, the log only seems to be empty
		}
	}
	return none, err
}

// peekSegment returns where the readable batches of a segment end, and the error that has ended the reading.
func (d *Dir) peekSegment(path string, base wire.Offset) (wire.EpochEnd, error) {
	f, size, err := disk.OpenToRead(d.fsys, filepath.Join(path, offsetFile(base, logSuffix)))
	if err != nil {
		return wire.EpochEnd{LeaderEpoch: wire.NoEpoch}, err
	}
	defer func() { _ = f.Close() }()
	w := newWalker(f, base, size, scanWindow)
	defer w.close()
	if index, indexSize, err := disk.OpenToRead(d.fsys, filepath.Join(path, offsetFile(base, indexSuffix))); err == nil {
		var last [indexEntryBytes]byte
		if indexSize >= indexEntryBytes && disk.ReadFull(index, last[:], indexSize-indexEntryBytes) == nil {
			_ = w.skipToEntry(parseIndexEntry(last[:])) // with a wrong entry, the walker begins at the first batch
		}
		_ = index.Close()
	}
	h, err := w.header()
	for ; err == nil; h, err = w.header() {
		w.advance(&h)
	}
	return wire.EpochEnd{LeaderEpoch: w.epoch, EndOffset: w.next}, err
}

// RecoveryPointOf returns the offset up to which an earlier process has synced a partition's log in this directory, or 0.
// The log may have been moved to another directory since then.
func (d *Dir) RecoveryPointOf(ref LogRef) wire.Offset { return d.earlierRecovery[ref.name()] }

// MarkShort marks a log that is not open as a copy that may lack its records from an offset on: see Log.LostDurable. The
// marker is not synced, since the caller may have to mark thousands of logs, and opens them next.
func (d *Dir) MarkShort(ref LogRef, end wire.Offset) error {
	return writeFileAtomically(d.fsys, filepath.Join(d.path, ref.String(), lossMarkerFile), encodeLossMarker(end), disk.NotDurably)
}

// FindStrays returns the logs and the damaged journals that were set aside in a log directory, with their sizes. It needs no
// lock on the log directory. The result lacks what FindStrays cannot read.
func FindStrays(fsys disk.FS, path string) []wire.Stray {
	return findStrays(fsys, path, math.MaxInt)
}

// maxReportedStrays limits the work for one call of Dir.Strays, and the size of a report.
const maxReportedStrays = 200

// Strays is like FindStrays for this directory, but returns only the first 200.
func (d *Dir) Strays() []wire.Stray { return findStrays(d.fsys, d.path, maxReportedStrays) }

func findStrays(fsys disk.FS, path string, limit int) (strays []wire.Stray) {
	entries, _ := fsys.ReadDir(path)
	for _, entry := range entries {
		stray, files := wire.Stray{Path: filepath.Join(path, entry.Name())}, []fs.DirEntry{entry}
		switch {
		case len(strays) == limit:
			return strays
		case entry.IsDir() && strings.HasSuffix(entry.Name(), strayDirMark):
			files, _ = fsys.ReadDir(stray.Path)
		case !IsDamagedJournal(stray.Path):
			continue
		}
		for _, file := range files {
			if info, err := file.Info(); err == nil {
				stray.Bytes += info.Size()
			}
		}
		strays = append(strays, stray)
	}
	return strays
}
