package wal

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Salvage reads what is left of a WAL that Open refuses because of damage. It returns a state: a readable snapshot
// and the entries after it, up to the next damage. If the WAL has several such states, Salvage returns the one whose
// last entry is the newest. Salvage never joins entries from before and after the damage, because the damaged frame
// may have replaced earlier entries. If no segment lists a readable snapshot, the state is the newest readable snapshot
// file, without entries and hard state. Salvage writes nothing.
func Salvage(fsys disk.FS, dir string) (State, error) {
	w := &WAL{fsys: fsys, dir: dir}
	sequences, _, err := w.list()
	if err != nil {
		return State{}, err
	}
	var best State
	found := false
	for i := range sequences {
		// Each segment can be read without the earlier ones, so reading can begin at any segment.
		state, ok := w.salvageFrom(sequences[i:])
		if ok && (!found || compareEnds(&state, &best) > 0) {
			best, found = state, true
		}
	}
	if !found {
		return w.salvageSnapshot()
	}
	return best, nil
}

// salvageSnapshot returns the newest readable snapshot file. It need not be listed in a segment, because a snapshot covers
// only committed entries.
func (w *WAL) salvageSnapshot() (State, error) {
	entries, err := w.fsys.ReadDir(w.dir)
	if err != nil {
		return State{}, err
	}
	for _, e := range slices.Backward(entries) {
		var id snapshotID
		if _, err := fmt.Sscanf(e.Name(), "%d-%d", &id.index, &id.term); err != nil || id.file() != e.Name() {
			continue
		}
		if s, err := w.readSnapshot(id); err == nil {
			return State{Snapshot: s}, nil
		}
	}
	return State{}, &DamageError{File: w.dir, Reason: "no snapshot can be read"}
}

func (w *WAL) salvageFrom(sequences []uint64) (state State, ok bool) {
	var r replayed
	for i, sequence := range sequences {
		content, err := readFile(w.fsys, w.segmentFile(sequence), maxSegmentBytes)
		if err != nil || i > 0 && sequence != sequences[i-1]+1 {
			break
		}
		if end, err := w.replay(&r, content, sequence, true); err != nil || end < int64(len(content)) {
			break // r has the frames before the damage
		}
	}
	for i := len(r.snapshots) - 1; i >= 0 && !ok; i-- {
		s, err := w.readSnapshot(r.snapshots[i])
		if ok = err == nil; ok {
			state.Snapshot = s
		}
	}
	if !ok {
		return State{}, false
	}
	state.HardState = r.hardState
	state.Entries, _ = r.after(state.Snapshot.Index) // no entries if those directly after the snapshot are missing
	return state, true
}

// compareEnds compares the ends of two logs: first the terms of their last entries, then the indexes.
func compareEnds(a, b *State) int {
	end := func(s *State) (term, index uint64) {
		if n := len(s.Entries); n > 0 {
			return s.Entries[n-1].Term, s.Entries[n-1].Index
		}
		return s.Snapshot.Term, s.Snapshot.Index
	}
	termA, indexA := end(a)
	termB, indexB := end(b)
	return cmp.Or(cmp.Compare(termA, termB), cmp.Compare(indexA, indexB))
}
