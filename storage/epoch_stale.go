package storage

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// The list of epochs overrules the epoch in a batch (epoch_repair.go). An older version of the list lacks the newest
// epochs, and would overrule all their batches. Damage changes the epoch of one batch. So a list that disagrees with
// several batches is wrong itself.

// errStaleEpochs means that the epoch file has a valid checksum, but is from an earlier time.
var errStaleEpochs = errors.New("the last batches have other epochs")

// epochsAreStale returns whether both of the last two batches below the recovery point disagree with the list of epochs.
func (l *Log) epochsAreStale(durable wire.Offset) bool {
	for range 2 {
		if durable <= l.StartOffset() {
			return false
		}
		// No batch may be lost here, so an error only means that there is no evidence against the list.
		end, epoch, err := l.lastBatchBelow(durable)
		if err != nil || end <= l.StartOffset() || epoch == l.epochs.at(end-1) {
			return false
		}
		durable = end - 1
	}
	return true
}

// lastBatchBelow returns the end offset and the leader epoch of the last batch that lies completely below an offset. If
// there is none, it returns wire.NoOffset and wire.NoEpoch.
func (l *Log) lastBatchBelow(offset wire.Offset) (wire.Offset, wire.LeaderEpoch, error) {
	for _, s := range slices.Backward(l.segments[:l.segmentIndex(offset)+1]) {
		if s.size == 0 || s.base >= offset {
			continue
		}
		if position, end, epoch, err := l.endBelow(s, offset); err != nil || position > 0 {
			return end, epoch, err
		}
	}
	return wire.NoOffset, wire.NoEpoch, nil
}

// replaceEpochs makes a new list of epochs from the batches. The old list may overrule one batch, and only if no checksum
// speaks against the list.
func (l *Log) replaceEpochs(durable wire.Offset) error {
	old := l.epochs.starts
	sum, err := disk.ReadFile(l.dir.fsys, filepath.Join(l.path, epochSumFile), maxCheckpointBytes)
	if err == nil && len(sum) == len(encodeEpochSum(nil)) {
		old = nil
	}
	overruled, err := l.rebuildEpochs(old, durable)
	if err == nil && overruled > 1 {
		_, err = l.rebuildEpochs(nil, durable)
	}
	return err
}
