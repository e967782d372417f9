package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
)

// WAL is an open metadata log.
//
// After any disk error the WAL is broken, and each call returns that error. The WAL does not retry, because it cannot know
// what a failed sync wrote, and a second sync may report success wrongly. Only one goroutine may use the WAL at a time.
type WAL struct {
	fsys disk.FS
	dir  string
	cfg  Config

	segments  []segment // oldest first, never empty
	file      disk.File // last segment
	size      int64
	hardState []byte
	snapshots []snapshotID // valid snapshots, oldest first
	lastIndex uint64
	buffer    []byte // memory for the encoded frame, reused for the next one
	err       error
}

// Config holds the settings of a WAL.
type Config struct {
	SegmentBytes int64 // size at which the next Append begins a new segment
}

// DefaultConfig returns a configuration with segments of 64 MiB.
func DefaultConfig() Config { return Config{SegmentBytes: 64 << 20} }

// Entry is one entry of the log.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Snapshot is the state that results from all entries up to the index Index. Term is the term of the entry with this
// index. The zero value means that there is no snapshot.
type Snapshot struct {
	Index, Term uint64
	Data        []byte
}

// State is the content of a WAL when it is opened.
type State struct {
	HardState []byte
	Snapshot  Snapshot
	Entries   []Entry // from Snapshot.Index+1 on, without gaps

	TornBytes     int64 // size of an unfinished Append that was truncated
	SnapshotError error // set if the newest snapshot is unreadable; Snapshot is then the older one
	Exposed       error // set if Open could not remove the permissions of other users of the machine from the log
}

// IsBlank returns whether nothing was ever written.
func (s *State) IsBlank() bool {
	return s.HardState == nil && s.Snapshot.Index == 0 && len(s.Entries) == 0
}

// DamageError is the error for invalid content in a file of a WAL.
type DamageError struct {
	File     string
	Position int64
	Reason   string
}

func (d *DamageError) Error() string {
	return fmt.Sprintf("metadata log: %s is damaged at byte %d: %s; no file was changed", d.File, d.Position, d.Reason)
}

type segment struct {
	sequence uint64
	maxIndex uint64 // largest index of its entries
}

// Open opens the WAL in a directory, or creates it if there is none.
func Open(fsys disk.FS, dir string, cfg Config) (*WAL, State, error) {
	w := &WAL{fsys: fsys, dir: dir, cfg: cfg}
	if err := w.makeDir(); err != nil {
		return nil, State{}, fmt.Errorf("open metadata log: %w", err)
	}
	exposed := w.restrict()
	state, err := w.recover()
	state.Exposed = exposed
	if err != nil {
		if w.file != nil {
			err = errors.Join(err, w.file.Close())
		}
		return nil, State{}, fmt.Errorf("open metadata log: %w", err)
	}
	return w, state, nil
}

// makeDir creates the directory, and makes its entry in the parent durable.
func (w *WAL) makeDir() error {
	if err := w.fsys.MkdirAll(w.dir, dirPerm); err != nil {
		return err
	}
	return w.fsys.SyncDir(filepath.Dir(w.dir)) // needed even if MkdirAll did nothing: an earlier process may have died before SyncDir
}

// Append durably writes a hard state and entries, either all or nothing. If hardState is nil, the hard state does not
// change. If the first new entry has index 5, the new entries replace all existing ones from index 5 on. There must be
// no gap between the new entries, or between them and the existing ones.
func (w *WAL) Append(hardState []byte, entries []Entry) error {
	if w.err != nil {
		return w.err
	}
	if hardState == nil && len(entries) == 0 {
		return nil
	}
	last, bytes := w.lastIndex, 0
	for i, e := range entries {
		replaces := i == 0 && e.Index < last+1 // only the first entry may go back, and replace the end of the log
		follows := e.Index == last+1
		if !replaces && !follows || e.Index == 0 {
			return fmt.Errorf("append to metadata log: entry %d does not follow %d", e.Index, last)
		}
		last, bytes = e.Index, bytes+len(e.Data)
	}
	if bytes > maxAppendBytes {
		return fmt.Errorf("append to metadata log: %d bytes exceed the limit of %d", bytes, maxAppendBytes)
	}
	if w.size >= w.cfg.SegmentBytes {
		if err := w.roll(false); err != nil {
			return err
		}
	}
	if err := w.write(w.encode(nil, &frame{hardState: hardState, entries: entries})); err != nil {
		return w.fail("append", err)
	}
	if hardState != nil {
		w.hardState = slices.Clone(hardState)
	}
	if len(entries) > 0 {
		current := &w.segments[len(w.segments)-1]
		current.maxIndex = max(current.maxIndex, last)
		w.lastIndex = last
	}
	return nil
}

// SaveSnapshot saves a snapshot that covers the log's entries up to s.Index, and removes segments and snapshots that
// are no longer needed. The later entries stay.
func (w *WAL) SaveSnapshot(s Snapshot) error {
	if w.err == nil && (s.Index > w.lastIndex || w.snapshotCovers(s.Index)) {
		return fmt.Errorf("snapshot of metadata log: index %d must be above that of the last snapshot, and at most %d, "+
			"the index of the last entry", s.Index, w.lastIndex)
	}
	return w.snapshot(s, nil, false)
}

// InstallSnapshot replaces the whole log with a snapshot, and sets the hard state. The log need not have the entries
// that the snapshot covers.
func (w *WAL) InstallSnapshot(hardState []byte, s Snapshot) error {
	if w.err == nil && (s.Index == 0 || w.snapshotCovers(s.Index)) {
		return fmt.Errorf("install snapshot in metadata log: index %d must be above that of the last snapshot", s.Index)
	}
	return w.snapshot(s, hardState, true)
}

// snapshotCovers returns whether the last snapshot covers the entry with an index.
func (w *WAL) snapshotCovers(index uint64) bool {
	return len(w.snapshots) > 0 && index <= w.snapshots[len(w.snapshots)-1].index
}

func (w *WAL) snapshot(s Snapshot, hardState []byte, replaces bool) error {
	if w.err != nil {
		return w.err
	}
	if err := w.writeSnapshot(s); err != nil {
		return w.fail("snapshot", err)
	}
	mark := snapshotID{index: s.Index, term: s.Term}
	if replaces {
		w.snapshots, w.lastIndex = []snapshotID{mark}, s.Index
	} else {
		w.snapshots = append(slices.Clone(w.snapshots[max(0, len(w.snapshots)-1):]), mark)
	}
	if hardState != nil {
		w.hardState = slices.Clone(hardState)
	}
	if err := w.roll(replaces); err != nil {
		return err
	}
	if err := w.prune(); err != nil {
		return w.fail("prune", err)
	}
	return nil
}

// roll begins a new segment. If the parameter "replaces" is true, the entries in all earlier segments become invalid.
func (w *WAL) roll(replaces bool) error {
	sequence := w.segments[len(w.segments)-1].sequence + 1
	if err := w.file.Close(); err != nil {
		return w.fail("close segment", err)
	}
	if err := w.beginSegment(sequence, replaces); err != nil {
		return w.fail("begin segment", err)
	}
	return nil
}

// Close closes the file. All data is durable already.
func (w *WAL) Close() error {
	err := w.file.Close()
	if w.err == nil {
		w.err = fs.ErrClosed
	}
	return err
}

// fail marks the WAL as broken. All later calls return the error.
func (w *WAL) fail(what string, err error) error {
	w.err = fmt.Errorf("metadata log: %s in %s: %w", what, w.dir, err)
	return w.err
}
