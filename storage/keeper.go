package storage

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// keeper does the background maintenance of a directory on one goroutine. It requests syncs for logs without
// LogConfig.Fsync, writes index files, epochs, producer snapshots and checkpoints, removes files, and checks the free
// space.
type keeper struct {
	dir  *Dir
	wake chan struct{}

	mu        sync.Mutex
	tracked   []*Log // logs to checkpoint: their recovery points, indexes, epochs or damage may not be saved yet
	changed   []*Log // see Dir.noteChanged
	snapshots []snapshotJob
	reindexed []indexJob
	removals  []removal

	ticking wire.DiskLock // locked while maintain works; other goroutines lock it while they write checkpoints or replace segments
}

type snapshotJob struct {
	log       *Log
	offset    wire.Offset
	producers FrozenProducers
}

// removal is a file or directory that the next tick removes. If its log was closed meanwhile, the file stays,
// because the partition may be open again with a new file of the same name. If a segment below the log start stays for this
// reason, the next recovery removes the segment.
type removal struct {
	log  *Log // nil: the file belongs to no log
	name string
}

type indexJob struct {
	log *Log
	s   *segment
}

// indexFlushBytes is how much an active segment grows before the keeper writes its new index entries to the files.
// After a crash, recovery reads about this many bytes, because it begins at one of the last entries.
const indexFlushBytes = 32 << 20

func newKeeper(d *Dir) *keeper {
	return &keeper{dir: d, wake: make(chan struct{}, 1)}
}

func (k *keeper) run() {
	ticker := time.NewTicker(k.dir.cfg.CheckpointInterval)
	defer ticker.Stop()
	remover := workQueue{limit: 1} // removing large logs can take minutes, and the next tick must not wait for that
	defer remover.stop()
	for {
		select {
		case <-k.dir.stopping:
			return
		case <-k.wake:
			k.dir.checkSpace()
		case <-ticker.C:
			if deleted := k.maintain(); len(deleted) > 0 {
				remover.do(func() { k.dir.removeAll(deleted...) })
			}
			notify(k.dir.journal.wake)
		}
	}
}

// snapshot requests a snapshot of a log's producers at offset.
func (k *keeper) snapshot(l *Log, offset wire.Offset, producers FrozenProducers) {
	k.mu.Lock()
	k.snapshots = append(k.snapshots, snapshotJob{l, offset, producers})
	k.mu.Unlock()
}

// takeSnapshots removes the requests for snapshots of one log, and returns them.
func (k *keeper) takeSnapshots(l *Log) (jobs []snapshotJob) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.snapshots = slices.DeleteFunc(k.snapshots, func(job snapshotJob) bool {
		if job.log == l {
			jobs = append(jobs, job)
		}
		return job.log == l
	})
	return jobs
}

// reindex requests that the index files of a segment are written again.
func (k *keeper) reindex(l *Log, s *segment) {
	k.mu.Lock()
	k.reindexed = append(k.reindexed, indexJob{l, s})
	k.mu.Unlock()
}

// remove requests the removal of files after the next write of the checkpoints. l is nil if the files belong to no log.
func (k *keeper) remove(l *Log, names ...string) {
	k.mu.Lock()
	for _, name := range names {
		k.removals = append(k.removals, removal{l, name})
	}
	k.mu.Unlock()
}

// cancel drops the pending work on some files of a log: those for which removed returns true. The caller removes
// these files, and the log may soon have new ones with the same names. The caller holds k.ticking.
func (k *keeper) cancel(l *Log, removed func(wire.Offset, string) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.snapshots = slices.DeleteFunc(k.snapshots, func(j snapshotJob) bool { return j.log == l && removed(j.offset, snapshotSuffix) })
	k.reindexed = slices.DeleteFunc(k.reindexed, func(j indexJob) bool { return j.log == l && removed(j.s.base, indexSuffix) })
	k.removals = slices.DeleteFunc(k.removals, func(r removal) bool {
		suffix := suffixOf(r.name)
		offset, ok := parseOffsetFile(filepath.Base(r.name), suffix)
		return r.log == l && ok && removed(offset, suffix)
	})
}

// waitForTick waits for the end of a tick that is in progress. OpenLog calls it, since the keeper may still work on the
// files of a closed log of the same name.
func (k *keeper) waitForTick() {
	k.ticking.Lock()
	defer k.ticking.Unlock()
}

// tick does all pending work.
func (k *keeper) tick() { k.dir.removeAll(k.maintain()...) }

// maintain does the pending work that needs k.ticking. It returns the directories of deleted logs that may be removed now. Their
// names are unique, so their removal needs no lock.
func (k *keeper) maintain() (deleted []string) {
	k.ticking.Lock()
	defer k.ticking.Unlock()
	d := k.dir
	d.mu.Lock()
	clear(d.recentlyClosed) // all work on these logs has ended; otherwise the names of deleted topics would stay for ever
	d.mu.Unlock()
	if d.checkSpace() {
		d.resumeAppends()
	}
	d.handleError("sync", nil, d.checkRemovals())
	if d.Err() != nil {
		return nil
	}
	k.mu.Lock()
	snapshots, reindexed, removals := k.snapshots, k.reindexed, k.removals
	k.snapshots, k.reindexed, k.removals = nil, nil, nil
	k.mu.Unlock()
	tracked := k.takeTracked() // after the removals, so that the epochs of their logs are saved first

	for _, job := range snapshots {
		if !job.log.closed.Load() {
			d.handleError("write a producer snapshot of", job.log, job.log.writeSnapshot(job.offset, job.producers()))
		}
	}
	for _, job := range reindexed {
		if job.log.closed.Load() {
			continue
		}
		if !job.log.opened.Load() {
			k.reindex(job.log, job.s) // recovery still changes the indexes
			continue
		}
		err := job.log.writeIndexes(job.s)
		if isTemporary(err) {
			k.reindex(job.log, job.s) // the next tick tries again
		}
		d.handleError("write the index of", job.log, err)
	}
	k.advanceRecoveryPoints(tracked)
	if err := d.writeCheckpoints(); err != nil {
		d.handleError("write the checkpoints of", nil, err)
	}
	unsynced := d.syncBefore(removals)
	if d.Err() != nil {
		return nil // after a failed sync, older files may still be needed; the next start removes unneeded files
	}
	for _, r := range removals {
		switch {
		case r.log != nil && r.log.closed.Load():
		case unsynced[filepath.Dir(r.name)]:
			k.remove(r.log, r.name) // the next tick tries again
		case strings.HasSuffix(r.name, deletedDirMark):
			deleted = append(deleted, r.name)
		default:
			d.removeAll(r.name)
		}
	}
	return deleted
}

func (k *keeper) takeTracked() []*Log {
	k.mu.Lock()
	defer k.mu.Unlock()
	tracked := k.tracked
	k.tracked = nil
	return tracked
}

// removeAll removes files and directories. After a failure, the next start tries again.
func (d *Dir) removeAll(names ...string) {
	for _, name := range names {
		if err := d.fsys.RemoveAll(name); err != nil {
			d.log.Warn("file cannot be removed", "file", name, "err", err)
		}
	}
}

// syncBefore syncs the directories from which files are about to be removed, and reports those that it could not sync.
// The caller must not remove files from the unsynced directories yet: a new segment must be durable before older
// segments are removed, but a file system may reorder unsynced changes.
func (d *Dir) syncBefore(removals []removal) (unsynced map[string]bool) {
	var parents []string
	for _, r := range removals {
		if parent := filepath.Dir(r.name); parent != d.path {
			parents = append(parents, parent)
		}
	}
	slices.Sort(parents)
	parents = slices.Compact(parents)
	errs := inParallel(len(parents), syncConcurrency, func(i int) error { return d.fsys.SyncDir(parents[i]) })
	unsynced = make(map[string]bool)
	for i, err := range errs {
		if err != nil && !disk.IsMissing(err) {
			unsynced[parents[i]] = true
			d.handleError("sync", nil, err)
		}
	}
	return unsynced
}

// writeSnapshot writes a producer snapshot. The file is usually not synced, since its checksum reveals an incomplete write. If
// the index of aborted transactions cannot be saved, writeSnapshot writes nothing, so that recovery reads the
// transactions from the batches.
func (l *Log) writeSnapshot(offset wire.Offset, producers []wire.ProducerBatch) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	return l.writeSnapshotLocked(offset, producers)
}

func (l *Log) writeSnapshotLocked(offset wire.Offset, producers []wire.ProducerBatch) error {
	if err := l.saveTransactions(); errors.Is(err, errUnsaved) {
		l.dir.log.Warn("producer snapshot skipped", "topic", l.ref.Topic, "partition", l.ref.Partition, "offset", offset, "err", err)
		return nil
	} else if err != nil {
		return err
	}
	synced := l.config.Load().Tiered // the last batch of an active producer may soon be only in the store
	content := encodeProducers(addTimeEntries(producers))
	if err := writeFileAtomically(l.dir.fsys, l.file(offset, snapshotSuffix), content, synced); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, found := slices.BinarySearch(l.snapshots, offset); !found {
		l.snapshots = slices.Insert(l.snapshots, i, offset)
	}
	l.pruneSnapshots()
	return nil
}

// pruneSnapshots removes all producer snapshots but the newest one, the newest one that covers only committed batches, and
// those at the beginning of a segment. The caller holds l.mu, so appends wait, and a log can have many thousands of segments.
func (l *Log) pruneSnapshots() {
	newest, committed := l.snapshots[len(l.snapshots)-1], wire.NoOffset
	for _, offset := range l.snapshots {
		if offset <= l.watermark() {
			committed = offset
		}
	}
	l.snapshots = slices.DeleteFunc(l.snapshots, func(old wire.Offset) bool {
		if _, atBase := l.searchSegment(old); atBase || old == newest || old == committed {
			return false
		}
		l.dir.keeper.remove(l, l.file(old, snapshotSuffix))
		return true
	})
}

// handleError handles the result of background work. A full disk and too many open files are temporary errors, after
// which the directory stays in use. Other errors take it offline.
func (d *Dir) handleError(what string, l *Log, err error) {
	switch {
	case err == nil || l != nil && l.closed.Load():
	case disk.IsFull(err):
		d.becomeFull()
	case disk.IsOutOfDescriptors(err):
		d.log.Warn("too many open files", "dir", d.path, "err", err)
	case l != nil:
		d.fail(l.wrap(what, l.EndOffset(), err))
	default:
		d.fail(err)
	}
}
