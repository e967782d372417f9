package wal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
)

// beginSegment durably creates a segment that can be read without the earlier ones. afterSnapshot is true if
// a snapshot has replaced the entries of all earlier segments.
func (w *WAL) beginSegment(sequence uint64, afterSnapshot bool) error {
	f, err := w.fsys.OpenFile(w.segmentFile(sequence), os.O_RDWR|os.O_CREATE|os.O_TRUNC, filePerm)
	if err != nil {
		return err
	}
	if afterSnapshot {
		voidSegments(w.segments)
	}
	w.file, w.size = f, 0
	w.segments = append(w.segments, segment{sequence: sequence})
	header := appendHeader(nil, sequence)
	if err := w.write(w.encode(header, &frame{hardState: w.hardState, snapshots: w.snapshots, replaces: afterSnapshot})); err != nil {
		return err
	}
	return w.fsys.SyncDir(w.dir)
}

// encode returns prefix followed by the encoded frame. The caller must write the result at the end of the current segment.
// The result is valid until the next call.
func (w *WAL) encode(prefix []byte, f *frame) []byte {
	const keptBytes = 1 << 20
	if cap(w.buffer) > keptBytes {
		w.buffer = nil
	}
	position := w.size + int64(len(prefix))
	w.buffer = appendFrame(append(w.buffer[:0], prefix...), w.segments[len(w.segments)-1].sequence, position, f)
	return w.buffer
}

// write durably writes bytes at the end of the current segment.
func (w *WAL) write(b []byte) error {
	if _, err := w.file.WriteAt(b, w.size); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	w.size += int64(len(b))
	return nil
}

func (w *WAL) writeSnapshot(s Snapshot) error {
	name := filepath.Join(w.dir, snapshotID{index: s.Index, term: s.Term}.file())
	return disk.ReplaceFile(w.fsys, name, append(encodeSnapshotHeader(s), s.Data...), filePerm, disk.Durably)
}

func (w *WAL) readSnapshot(m snapshotID) (Snapshot, error) {
	name := filepath.Join(w.dir, m.file())
	content, err := readFile(w.fsys, name, maxSnapshotBytes)
	if disk.IsMissing(err) {
		return Snapshot{}, &DamageError{File: name, Reason: "it is missing"}
	}
	if err != nil {
		return Snapshot{}, err
	}
	s, err := decodeSnapshot(content, m)
	if err != nil {
		return Snapshot{}, &DamageError{File: name, Reason: err.Error()}
	}
	return s, nil
}

// prune removes the segments whose entries are all covered by the oldest snapshot in w.snapshots, and all snapshot files
// that are not in w.snapshots. The removal of each segment is durable before the next one is removed, since a gap between
// segments counts as damage.
func (w *WAL) prune() error {
	for len(w.segments) > 1 && w.segments[0].maxIndex <= w.snapshots[0].index {
		if err := w.fsys.Remove(w.segmentFile(w.segments[0].sequence)); err != nil {
			return err
		}
		if err := w.fsys.SyncDir(w.dir); err != nil {
			return err
		}
		w.segments = w.segments[1:]
	}
	entries, err := w.fsys.ReadDir(w.dir)
	if err != nil {
		return err
	}
	valid := map[string]bool{}
	for _, m := range w.snapshots {
		valid[m.file()] = true
	}
	for _, e := range entries {
		name := e.Name()
		isSnapshot := strings.HasSuffix(name, snapshotSuffix) || strings.HasSuffix(name, snapshotSuffix+disk.TmpSuffix)
		if isSnapshot && !valid[name] {
			err = errors.Join(err, w.fsys.Remove(filepath.Join(w.dir, name)))
		}
	}
	return err
}
