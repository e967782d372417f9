package storage

import (
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// LastEpoch returns the leader epoch of the last batch, or wire.NoEpoch.
func (l *Log) LastEpoch() wire.LeaderEpoch {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.epochs.last()
}

// Epochs returns the start offset of each leader epoch in the log, in order.
func (l *Log) Epochs() []EpochStart {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Clone(l.epochs.starts)
}

// EpochAt returns the leader epoch of the record at an offset, or wire.NoEpoch for an offset below the log start.
func (l *Log) EpochAt(offset wire.Offset) wire.LeaderEpoch {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.epochs.at(offset)
}

// EpochEnd returns the given leader epoch, or the next smaller one if the log does not have the given epoch. It also
// returns the end offset of the returned epoch: the start of the next epoch, or the end of the log. If the log has only
// larger epochs or none, EpochEnd returns wire.NoEpoch and wire.NoOffset.
func (l *Log) EpochEnd(epoch wire.LeaderEpoch) wire.EpochEnd {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.epochs.end(epoch, l.EndOffset())
}

// EpochEndForConsumer is like EpochEnd, but also knows the end of an epoch that is older than all epochs of the log. As
// in Kafka, such an epoch ends where the first epoch begins, or at the end of a log without epochs. So a consumer that
// has read all deleted records continues at the log start.
//
// Replication must not use this result: the log cannot confirm that a follower's records of such an epoch are its own.
func (l *Log) EpochEndForConsumer(epoch wire.LeaderEpoch) wire.EpochEnd {
	l.mu.RLock()
	defer l.mu.RUnlock()
	switch end := l.epochs.end(epoch, l.EndOffset()); {
	case end.LeaderEpoch != wire.NoEpoch || epoch < 0:
		return end
	case len(l.epochs.starts) == 0:
		return wire.EpochEnd{LeaderEpoch: epoch, EndOffset: l.EndOffset()}
	}
	return wire.EpochEnd{LeaderEpoch: epoch, EndOffset: l.epochs.starts[0].StartOffset}
}

// unsavedEpochs returns whether epochs have begun since the epoch file was written, and whether they have changed in another way.
func (l *Log) unsavedEpochs() (added, changed bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.epochs.unsaved.added, l.epochs.unsaved.changed
}

// saveEpochs durably writes the epoch file if the epochs have changed. The file also confirms the log start, so saveEpochs calls
// before to save what this start needs.
func (l *Log) saveEpochs(before func() error) error {
	l.mu.Lock()
	content, changes := l.epochs.beginSave()
	l.mu.Unlock()
	if content == nil {
		return nil
	}
	err := before()
	if err == nil {
		err = writeFileAtomically(l.dir.fsys, filepath.Join(l.path, epochFile), content, disk.Durably)
	}
	if err == nil {
		err = l.saveEpochSum(content)
	}
	if err != nil {
		l.mu.Lock()
		l.epochs.saveFailed(changes)
		l.mu.Unlock()
	}
	return err
}
