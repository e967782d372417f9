package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
)

const (
	segmentSuffix  = ".wal"
	snapshotSuffix = ".snapshot"
)

func (w *WAL) segmentFile(sequence uint64) string {
	return filepath.Join(w.dir, fmt.Sprintf("%020d%s", sequence, segmentSuffix))
}

// recover reads all files before it changes anything. Then it truncates an unfinished frame at the end of the last
// segment. If this is the segment's first frame, it removes the segment. Finally, it writes and syncs the last valid
// frame again, since this frame may be in the page cache only.
func (w *WAL) recover() (State, error) {
	found, err := w.read()
	if err != nil {
		return State{}, err
	}
	r, state := &found.replay, found.state
	w.segments, w.hardState, w.lastIndex, w.size = r.segments, state.HardState, state.Snapshot.Index, found.size
	if n := len(state.Entries); n > 0 {
		w.lastIndex = state.Entries[n-1].Index
	}
	if n := len(found.sequences); n > len(r.segments) { // a crash interrupted the creation of the last segment
		if err := w.fsys.Remove(w.segmentFile(found.sequences[n-1])); err != nil {
			return State{}, err
		}
	}
	return state, w.continueLast(state.TornBytes > 0, r.tailAt, r.tail)
}

// contents is the content of all files.
type contents struct {
	sequences []uint64 // segment numbers, from the file names
	replay    replayed
	state     State
	size      int64 // size of the valid part of the last segment
}

// read reads all files, and changes nothing.
func (w *WAL) read() (found contents, err error) {
	var snapshots bool
	if found.sequences, snapshots, err = w.list(); err != nil {
		return found, err
	}
	r, torn := &found.replay, int64(0)
	for i, sequence := range found.sequences {
		if i > 0 && sequence != found.sequences[i-1]+1 {
			return found, &DamageError{File: w.segmentFile(sequence - 1), Reason: "the segment is missing"}
		}
		content, err := readFile(w.fsys, w.segmentFile(sequence), maxSegmentBytes)
		if err != nil {
			return found, err
		}
		end, err := w.replay(r, content, sequence, i == len(found.sequences)-1)
		if err != nil {
			return found, err
		}
		if len(r.segments) == i+1 {
			found.size, torn = end, int64(len(content))-end
		}
	}
	hadSegments := snapshots || len(found.sequences) > 0 && found.sequences[0] > 1
	if hadSegments && len(r.segments) == 0 {
		return found, &DamageError{File: w.dir, Reason: "the segments (*.wal) are missing or empty"}
	}
	found.state, err = w.chooseState(r)
	found.state.TornBytes = torn
	return found, err
}

// list returns the numbers of the segments, and whether there is a snapshot.
func (w *WAL) list() (sequences []uint64, snapshots bool, err error) {
	entries, err := w.fsys.ReadDir(w.dir)
	if err != nil {
		return nil, false, err
	}
	for _, e := range entries {
		if stem, ok := strings.CutSuffix(e.Name(), segmentSuffix); ok {
			sequence, err := strconv.ParseUint(stem, 10, 64)
			if err != nil || sequence == 0 || filepath.Base(w.segmentFile(sequence)) != e.Name() {
				return nil, false, &DamageError{File: filepath.Join(w.dir, e.Name()), Reason: "the name is not that of a segment"}
			}
			sequences = append(sequences, sequence)
		}
		snapshots = snapshots || strings.HasSuffix(e.Name(), snapshotSuffix)
	}
	return sequences, snapshots, nil
}

// replay adds a segment to r and returns the position where its frames end. If the first frame of the last segment is
// torn, a crash interrupted the creation of this segment, and replay does not add it.
func (w *WAL) replay(r *replayed, content []byte, sequence uint64, last bool) (int64, error) {
	damage := func(position int64, reason string) error {
		return &DamageError{File: w.segmentFile(sequence), Position: position, Reason: reason}
	}
	tornAt := func(position int64) (int64, error) {
		if !last {
			return 0, damage(position, "a frame is invalid, and later segments follow")
		}
		if next, found := nextFrame(content, sequence, position); found {
			return 0, damage(position, fmt.Sprintf("a frame is invalid, and a valid one follows at %d", next))
		}
		return position, nil
	}
	if last && !validHeader(content) {
		return tornAt(0)
	}
	if err := checkHeader(content, sequence); err != nil {
		return 0, damage(0, err.Error())
	}
	for position := int64(headerBytes); ; {
		payload, ok := frameAt(content, sequence, position)
		if !ok {
			if position == int64(len(content)) && position > headerBytes {
				return position, nil
			}
			return tornAt(position)
		}
		f, err := parseFrame(payload)
		if err == nil {
			err = r.add(&f, sequence, position == headerBytes)
		}
		if err != nil {
			return 0, damage(position, err.Error())
		}
		r.tailAt = position
		if position == headerBytes {
			r.tailAt = 0
		}
		position += frameHeaderBytes + int64(len(payload))
		r.tail = content[r.tailAt:position]
	}
}

// replayed is the state that results from all frames read so far.
type replayed struct {
	segments  []segment
	hardState []byte
	snapshots []snapshotID
	entries   []Entry

	tail   []byte // last frame; with the segment's header if it is the first frame
	tailAt int64
}

// add updates the replayed state with the next frame of the metadata log. isFirst says whether the frame is the first one of a
// segment.
func (r *replayed) add(f *frame, sequence uint64, isFirst bool) error {
	if f.hardState != nil {
		r.hardState = f.hardState
	}
	if isFirst {
		if f.replaces {
			r.entries = nil
			voidSegments(r.segments)
		}
		r.snapshots = f.snapshots
		r.segments = append(r.segments, segment{sequence: sequence})
	} else if f.replaces || len(f.snapshots) > 0 {
		return errInvalidItem
	}
	current := &r.segments[len(r.segments)-1]
	for _, e := range f.entries {
		if n := uint64(len(r.entries)); n > 0 {
			start := r.entries[0].Index
			if e.Index > start+n {
				return fmt.Errorf("entry %d does not follow entry %d", e.Index, start+n-1)
			}
			// An entry replaces the entries with the same or a higher index. If e.Index is below start, these are all
			// entries read so far. The entries before start were in a segment that has been removed.
			r.entries = r.entries[:max(e.Index, start)-start]
		}
		r.entries = append(r.entries, e)
		current.maxIndex = max(current.maxIndex, e.Index)
	}
	return nil
}

// voidSegments marks segments whose entries were replaced by a snapshot, so that prune removes them.
func voidSegments(segments []segment) {
	for i := range segments {
		segments[i].maxIndex = 0
	}
}

// after returns the entries that follow an index. It returns false if entries directly after the index are missing.
func (r *replayed) after(index uint64) ([]Entry, bool) {
	if len(r.entries) == 0 {
		return nil, true
	}
	start := r.entries[0].Index
	if start > index+1 {
		return nil, false
	}
	return r.entries[min(index+1-start, uint64(len(r.entries))):], true
}

// chooseState returns the newest readable snapshot and the entries after it. If the newest snapshot is unreadable,
// chooseState uses the older one. It returns an error if entries between the two snapshots are missing.
func (w *WAL) chooseState(r *replayed) (State, error) {
	state := State{HardState: slices.Clone(r.hardState)}
	w.snapshots = r.snapshots
	for i := len(r.snapshots) - 1; i >= 0; i-- {
		s, err := w.readSnapshot(r.snapshots[i])
		if err != nil {
			var damage *DamageError
			if !errors.As(err, &damage) {
				return State{}, err
			}
			if state.SnapshotError == nil {
				state.SnapshotError = err
			}
			w.snapshots = slices.Clone(r.snapshots[:i]) // the unreadable snapshot is not valid any more
			continue
		}
		state.Snapshot = s
		break
	}
	if state.SnapshotError != nil && state.Snapshot.Index == 0 {
		return State{}, state.SnapshotError
	}
	entries, whole := r.after(state.Snapshot.Index)
	if !whole {
		return State{}, errors.Join(state.SnapshotError, &DamageError{
			File: w.segmentFile(r.segments[0].sequence),
			Reason: fmt.Sprintf("it begins with entry %d, but the earlier entries from %d on are missing",
				r.entries[0].Index, state.Snapshot.Index+1),
		})
	}
	state.Entries = entries
	reached := state.Snapshot.Index + uint64(len(entries))
	if state.SnapshotError != nil && reached < r.snapshots[len(r.snapshots)-1].index {
		return State{}, state.SnapshotError // the entries before the unreadable snapshot are missing
	}
	return state, nil
}

// continueLast opens the last segment for writing, or creates the first one.
func (w *WAL) continueLast(torn bool, tailAt int64, tail []byte) error {
	if len(w.segments) == 0 {
		return w.beginSegment(1, false)
	}
	var err error
	if w.file, err = w.fsys.OpenFile(w.segmentFile(w.segments[len(w.segments)-1].sequence), os.O_RDWR, filePerm); err != nil {
		return err
	}
	if torn {
		if err := w.file.Truncate(w.size); err != nil {
			return err
		}
	}
	// The last frame may be in the page cache only: the previous process was killed before its sync, or the sync
	// failed. After a failed sync the kernel treats such pages as written. So the frame is written again: otherwise the next sync
	// would skip its pages. All earlier frames were synced.
	if _, err := w.file.WriteAt(tail, tailAt); err != nil {
		return err
	}
	return errors.Join(w.file.Sync(), w.fsys.SyncDir(w.dir))
}

func readFile(fsys disk.FS, name string, most int64) (content []byte, err error) {
	content, err = disk.ReadFile(fsys, name, most)
	if errors.Is(err, disk.ErrTooLarge) {
		err = &DamageError{File: name, Position: most, Reason: "it is larger than any valid file"}
	}
	return content, err
}
