package storage

import (
	"slices"
	"sort"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// leaderEpochs is a log's list of leader epochs. Only its methods change the list, and they record that the epoch file must
// be written again. Log.mu guards it.
//
// A reader may keep the slice "starts" after it has unlocked the mutex. So only recovery changes elements in place.
type leaderEpochs struct {
	starts  []EpochStart // ascending by epoch and by offset
	unsaved epochChanges
}

// epochChanges says how the list of epochs has changed since the epoch file was written.
type epochChanges struct {
	added   bool // epochs have begun
	changed bool // the list has changed in another way
}

// last returns the newest epoch, or wire.NoEpoch.
func (e *leaderEpochs) last() wire.LeaderEpoch {
	if n := len(e.starts); n > 0 {
		return e.starts[n-1].LeaderEpoch
	}
	return wire.NoEpoch
}

// at returns the epoch of the record at an offset, or wire.NoEpoch for an offset below the first epoch.
func (e *leaderEpochs) at(offset wire.Offset) wire.LeaderEpoch { return epochAt(e.starts, offset) }

func epochAt(epochs []EpochStart, offset wire.Offset) wire.LeaderEpoch {
	i := sort.Search(len(epochs), func(i int) bool { return epochs[i].StartOffset > offset })
	if i == 0 {
		return wire.NoEpoch
	}
	return epochs[i-1].LeaderEpoch
}

// end implements Log.EpochEnd.
func (e *leaderEpochs) end(epoch wire.LeaderEpoch, logEnd wire.Offset) wire.EpochEnd {
	i := sort.Search(len(e.starts), func(i int) bool { return e.starts[i].LeaderEpoch > epoch })
	switch {
	case i == 0:
		return wire.EpochEnd{LeaderEpoch: wire.NoEpoch, EndOffset: wire.NoOffset}
	case i == len(e.starts):
		return wire.EpochEnd{LeaderEpoch: e.starts[i-1].LeaderEpoch, EndOffset: logEnd}
	}
	return wire.EpochEnd{LeaderEpoch: e.starts[i-1].LeaderEpoch, EndOffset: e.starts[i].StartOffset}
}

// add adds the leader epoch of a batch at the end of the log, if it is new. The first epoch begins at the log
// start, even if compaction has removed its first batches.
func (e *leaderEpochs) add(h *record.Header, logStart wire.Offset) {
	if h.LeaderEpoch <= e.last() {
		return
	}
	start := h.BaseOffset
	if len(e.starts) == 0 {
		start = min(start, logStart)
	}
	e.starts = append(e.starts, EpochStart{h.LeaderEpoch, start})
	e.unsaved.added = true
}

// undoAdd removes the epoch that add has just added. Only recovery may call it.
func (e *leaderEpochs) undoAdd() { e.starts = e.starts[:len(e.starts)-1] }

// extendTo lets the first epoch begin at the log start, if it begins later. Only recovery may call it.
func (e *leaderEpochs) extendTo(logStart wire.Offset) {
	if len(e.starts) > 0 && e.starts[0].StartOffset > logStart {
		e.starts[0].StartOffset, e.unsaved.changed = logStart, true
	}
}

// trim removes the epochs that ended at or below the log start. The epoch that holds the log start then begins at
// the log start.
func (e *leaderEpochs) trim(logStart wire.Offset) {
	i := sort.Search(len(e.starts), func(i int) bool { return e.starts[i].StartOffset > logStart })
	if i == 0 {
		return
	}
	kept := slices.Clone(e.starts[i-1:])
	if i > 1 || kept[0].StartOffset < logStart {
		kept[0].StartOffset = max(kept[0].StartOffset, logStart)
		e.replace(kept)
	}
}

// truncate removes the epochs that begin at or above the new end of the log.
func (e *leaderEpochs) truncate(logEnd wire.Offset) { e.replace(epochsBelow(e.starts, logEnd)) }

// replace replaces the whole list.
func (e *leaderEpochs) replace(starts []EpochStart) { e.starts, e.unsaved.changed = starts, true }

// load sets the list to those epochs of the epoch file that begin below the recovery point.
func (e *leaderEpochs) load(saved []EpochStart, durable wire.Offset) {
	e.starts = epochsBelow(saved, durable)
	e.unsaved.changed = len(e.starts) < len(saved)
}

// epochsBelow returns a copy of the epochs that begin below an offset.
func epochsBelow(epochs []EpochStart, offset wire.Offset) []EpochStart {
	return slices.DeleteFunc(slices.Clone(epochs), func(e EpochStart) bool { return e.StartOffset >= offset })
}

// beginSave returns the new content of the epoch file, or nil if the file is up to date. The returned changes now count
// as saved. If the write fails, the caller must pass them to saveFailed.
func (e *leaderEpochs) beginSave() (content []byte, changes epochChanges) {
	changes, e.unsaved = e.unsaved, epochChanges{}
	if changes.added || changes.changed {
		content = encodeEpochs(e.starts)
	}
	return content, changes
}

// saveFailed makes the changes from beginSave count as unsaved again.
func (e *leaderEpochs) saveFailed(changes epochChanges) {
	e.unsaved.added = e.unsaved.added || changes.added
	e.unsaved.changed = e.unsaved.changed || changes.changed
}
