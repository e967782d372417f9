package storage

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// epochsPerStep is the number of epoch files that a tick writes between two looks at the clock.
const epochsPerStep = 4 * syncConcurrency

// advanceRecoveryPoints advances the recovery points of the tracked logs, and tracks those again that have work left.
//
// An epoch file takes two fsyncs, and an election or a new topic can begin an epoch in thousands of logs at once. A long tick
// would delay the syncs of logs without LogConfig.Fsync. It would also block the truncator, which needs keeper.ticking.
// So these files are written in parallel, and new epochs only until the next tick is due.
func (k *keeper) advanceRecoveryPoints(tracked []*Log) {
	cfg := &k.dir.cfg
	due := cfg.Now().Add(cfg.CheckpointInterval)
	var now, mayWait []*Log
	for _, l := range tracked {
		switch added, changed := l.unsavedEpochs(); {
		case changed: // cannot wait, because the file also confirms the log start (recovery.findStart)
			now = append(now, l)
		case added:
			mayWait = append(mayWait, l)
		default:
			k.checkpoint(l)
		}
	}
	eachInParallel(now, k.checkpoint)
	for more := true; more && len(mayWait) > 0; more = cfg.Now().Before(due) {
		n := min(len(mayWait), epochsPerStep)
		eachInParallel(mayWait[:n], k.checkpoint)
		mayWait = mayWait[n:]
	}
	k.postponeEpochs(mayWait)
}

func (k *keeper) checkpoint(l *Log) {
	l.tracked.Store(false) // first, so that an append during advanceRecoveryPoint puts the log into k.tracked again
	if !k.advanceRecoveryPoint(l) {
		k.dir.track(l)
	}
}

// postponeEpochs syncs and saves logs, except for their new epochs. The logs keep their recovery points, so recovery would read
// these epochs from the batches. They come first in the next tick.
func (k *keeper) postponeEpochs(logs []*Log) {
	for _, l := range logs {
		if l.closed.Load() {
			continue
		}
		if l.needsSyncer() {
			k.dir.syncer.request(l)
		}
		l.saving.Lock()
		err := l.saveAllButEpochs()
		l.saving.Unlock()
		k.dir.handleError("checkpoint", l, err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.tracked = slices.Insert(k.tracked, 0, logs...)
}

// advanceRecoveryPoint moves the recovery point of a log up to its synced offset. It returns true if nothing is left
// to do for the log.
func (k *keeper) advanceRecoveryPoint(l *Log) bool {
	if l.closed.Load() {
		return true
	}
	synced := wire.Offset(l.synced.Load())
	if l.needsSyncer() {
		k.dir.syncer.request(l)
	}
	if err := l.saveForRecovery(); err != nil {
		k.dir.handleError("checkpoint", l, err)
		return false
	}
	l.removeReplaced(synced)
	k.dir.setRecoveryPoint(l, synced)
	return synced == l.EndOffset()
}

// saveForRecovery durably saves the indexes of sealed segments, the leader epochs and the positions of damage. Recovery
// does not read the batches below the recovery point, so it needs these files.
//
// The keeper and Close must not run saveForRecovery at the same time. The second caller would find nothing to save, and would move the
// recovery point before the first caller's write has succeeded.
func (l *Log) saveForRecovery() error {
	l.saving.Lock()
	defer l.saving.Unlock()
	if err := l.saveAllButEpochs(); err != nil {
		return err
	}
	return l.saveEpochs(l.writeRequestedSnapshots)
}

// saveAllButEpochs is the first part of saveForRecovery. The caller holds l.saving.
func (l *Log) saveAllButEpochs() error {
	l.mu.RLock()
	sealed := slices.Clone(l.unindexed)
	active := l.active()
	behind := active.indexes.loaded && active.size-active.indexes.indexedTo >= indexFlushBytes
	l.mu.RUnlock()
	indexed := make(map[*segment]bool, len(sealed))
	for _, s := range sealed {
		if err := l.writeIndexes(s); err != nil {
			return err
		}
		indexed[s] = true
	}
	if len(sealed) > 0 {
		l.mu.Lock()
		// Retention may have removed some of these segments from the list meanwhile.
		l.unindexed = slices.DeleteFunc(l.unindexed, func(s *segment) bool { return indexed[s] })
		l.mu.Unlock()
	}
	if behind {
		if err := l.writeIndexes(active); err != nil {
			return err
		}
	}
	if err := l.saveDamage(); err != nil {
		return err
	}
	return l.compaction.save(l.dir.fsys, l.path)
}
