package wal

import (
	"errors"
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// verifyTries is the largest number of times that Verify reads a WAL. A running broker removes old files after each snapshot.
// Verify may mistake such a removal for damage, and therefore retries.
const verifyTries = 5

// Verify checks a metadata log: the checksums of all frames, the order of the entries, and the snapshots that the log
// lists. It writes nothing, and may run while a broker uses the log. It returns an error if a file cannot be read at
// all, or if the directory has no metadata log.
func Verify(fsys disk.FS, dir string) (found []disk.Damage, err error) {
	for range verifyTries {
		w := &WAL{fsys: fsys, dir: dir}
		if found, err = w.verify(); len(found) == 0 && !disk.IsMissing(err) {
			break
		}
	}
	return found, err
}

func (w *WAL) verify() (damages []disk.Damage, err error) {
	report := func(err error) error {
		var damage *DamageError
		if !errors.As(err, &damage) {
			return err
		}
		damages = append(damages, disk.Damage{File: damage.File, Position: damage.Position, Offset: wire.NoOffset, What: damage.Reason})
		return nil
	}
	found, err := w.read()
	if lost := w.lostSegment(&found); lost != nil {
		err = lost
	}
	if err != nil {
		err = report(err) // not in the return statement, because report may change damages
		return damages, err
	}
	if len(found.sequences) == 0 {
		return nil, errors.New("the directory has no segment of a metadata log")
	}
	for _, m := range found.replay.snapshots {
		if _, err := w.readSnapshot(m); err != nil {
			if err := report(err); err != nil {
				return nil, err
			}
		}
	}
	last := w.segmentFile(found.sequences[len(found.sequences)-1])
	switch {
	case len(found.sequences) > len(found.replay.segments):
		damages = append(damages, disk.Damage{File: last, Offset: wire.NoOffset, What: "the segment has no valid frame", Tail: true})
	case found.state.TornBytes > 0:
		damages = append(damages, disk.Damage{File: last, Position: found.size, Offset: wire.NoOffset, What: "a frame is invalid", Tail: true})
	}
	return damages, nil
}

// lostSegment returns a *DamageError if the newest segment is missing or empty, as far as the snapshots show it: a snapshot is newer
// than those that the segments list, and a listed one is gone. The WAL removes a snapshot only after a new segment has
// replaced the list.
func (w *WAL) lostSegment(found *contents) error {
	listed, segments := found.replay.snapshots, found.replay.segments
	if len(listed) == 0 {
		return nil
	}
	if _, err := w.fsys.Stat(filepath.Join(w.dir, listed[0].file())); !disk.IsMissing(err) {
		return nil
	}
	next := w.segmentFile(segments[len(segments)-1].sequence + 1)
	if info, err := w.fsys.Stat(next); err == nil && info.Size() > 0 {
		return nil
	}
	if newest, _ := w.salvageSnapshot(); newest.Snapshot.Index <= listed[len(listed)-1].index {
		return nil
	}
	return &DamageError{File: next, Reason: "the segment is missing or empty: no segment lists the newest snapshot"}
}
