package storage

import (
	"errors"
	"math"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// OpenLog opens and recovers a partition's log, or creates it if there is none. If the partition's log is still
// open, OpenLog first closes it. The appender of that open log must have ended.
//
// The error wraps wire.InconsistentTopicID if the log belongs to another topic id. It is a *CorruptionError if damage
// prevents recovery.
func (d *Dir) OpenLog(ref LogRef, cfg LogConfig) (*Log, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if d.Err() != nil {
		return nil, d.errOffline()
	}
	name := ref.name()
	if _, err := parsePartitionName(name.String()); err != nil || ref.ID.IsZero() {
		return nil, wire.Errorf(wire.InvalidTopic, "partition name %q or topic id %s is invalid", name, ref.ID)
	}
	if err := d.checkReplayed(name); err != nil {
		return nil, err
	}
	if err := d.closeBefore(name); err != nil {
		return nil, err
	}
	l := &Log{
		dir: d, ref: ref, name: name.String(), path: filepath.Join(d.path, name.String()), requested: -1,
		lastSync: make(chan error, 1),
	}
	l.tail.log = l
	l.generation.Store(generations.Add(1))
	l.stable.Store(math.MaxInt64)
	l.transactionsFrom.Store(unknownTransactions)
	l.compaction.noteKept(record.NoTimestamp, 0) // nothing yet
	l.config.Store(&cfg)
	if err := d.openFiles(l); err != nil {
		l.abandon()
		var corrupt *CorruptionError
		if !errors.As(err, &corrupt) && wire.Code(err) == wire.UnknownServerError {
			err = l.wrap("open", 0, err)
			d.log.Error("log cannot be opened", "topic", ref.Topic, "partition", ref.Partition, "err", err)
		}
		return nil, err
	}
	l.opened.Store(true)
	l.mu.RLock()
	unsavedDamage := l.damage.unsaved
	l.mu.RUnlock()
	if unsavedDamage {
		d.track(l)
	}
	if l.FlushedOffset() < l.EndOffset() {
		d.track(l)
		d.syncer.request(l)
	}
	return l, nil
}

// closeBefore closes the open log of a partition. It waits until the directory's keeper, a background goroutine, has
// finished its work on this log.
func (d *Dir) closeBefore(name partitionName) error {
	if before := d.openLog(name); before != nil {
		if err := before.closeWith(nil); err != nil {
			return err
		}
	}
	d.mu.Lock()
	wait := d.recentlyClosed[name]
	delete(d.recentlyClosed, name)
	d.mu.Unlock()
	if wait {
		d.keeper.waitForTick()
	}
	return nil
}

// openLog returns the open log of a partition, or nil.
func (d *Dir) openLog(name partitionName) *Log {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.partitions[name]; p != nil {
		return p.log
	}
	return nil
}

// ensurePartitionDir makes sure that the directory of a log exists, and belongs to the log's topic.
func (d *Dir) ensurePartitionDir(l *Log) error {
	id, err := loadTopicID(d.fsys, l.path)
	if err != nil {
		entries, listErr := d.fsys.ReadDir(l.path)
		if listErr != nil && !disk.IsMissing(listErr) {
			return listErr
		}
		if err := d.checkNotHeld(l.ref); err != nil {
			return err
		}
		if !isUnfinished(entries) {
			if err := l.setAsideUnidentified(err); err != nil {
				return err
			}
		}
		d.prepareName(l.ref.name())
		err := d.saveLowering(d.lowerings.Load()) // a deleted log may have had the same name
		if err == nil {
			err = d.createPartitionDir(l.ref, l.path)
		}
		if err != nil {
			if !isTemporary(err) {
				d.fail(l.wrap("create the log of", 0, err))
			}
			return err
		}
		id = l.ref.ID
	}
	if id != l.ref.ID {
		return wire.Errorf(wire.InconsistentTopicID, "the log of %s belongs to topic id %s, not %s", l.ref, id, l.ref.ID)
	}
	return nil
}

func (d *Dir) openFiles(l *Log) error {
	// The journal may have entries of an earlier log of this name. On a full disk, new records wait for the mark.
	if err := d.saveLowering(d.journal.mark(l.name)); err != nil && !disk.IsFull(err) {
		d.handleError("", nil, err)
		return err
	}
	if err := d.ensurePartitionDir(l); err != nil {
		return err
	}
	name := l.ref.name()
	d.mu.Lock()
	p := d.partitions[name]
	if p == nil {
		p = &partitionState{}
		d.partitions[name] = p
		d.noteRecovered(name) // a new log has no data that an earlier power cut could have damaged
	}
	known := *p
	p.missing, p.doubted = false, false
	d.mu.Unlock()
	sameBoot, durable := known.recovered && d.boot != "", known.recovery
	if known.doubted {
		if err := l.saveLossMarker(0); err != nil {
			return err
		}
		durable = 0
	}
	if err := l.recover(durable, known.start, sameBoot); err != nil {
		return err
	}
	if l.LostDurable() && l.StartOffset() > 0 && !known.startAccepted {
		l.damage.setStartLost(true) // an earlier process may have found the loss
	}
	end := l.EndOffset()
	l.hw.Store(int64(min(known.hw, end)))
	l.loadCompaction(known.cleaned)
	d.mu.Lock()
	p.log = l
	p.recovery = min(p.recovery, end)
	d.noteChanged(l) // recovery may have corrected any of the offsets
	if !p.recovered {
		d.noteRecovered(name)
	}
	if known.start > end || known.recovery > end || known.cleaned > end {
		p.lowering = d.noteLowering(dueStarts | dueRecovery | dueCleaned) // new records will get the checkpointed offsets
	}
	lowering := p.lowering // may also be from an earlier OpenLog or truncation that failed to write the checkpoints
	d.mu.Unlock()
	err := d.saveLowering(lowering)
	if disk.IsFull(err) {
		return nil // both the checkpoints and new records wait until there is room
	}
	return err
}

// OpenLogAsync calls OpenLog on another goroutine, which then passes the result to done. If the directory is closing,
// OpenLogAsync itself calls done with an error. At most OpenConcurrency logs are opened at the same time.
func (d *Dir) OpenLogAsync(ref LogRef, cfg LogConfig, done func(*Log, error)) {
	queued := d.opener.do(func() {
		if cfg.Salvage && d.journal.allowed.Load() {
			<-d.journal.resumption.ended
		}
		done(d.OpenLog(ref, cfg))
	})
	if !queued {
		done(nil, wire.Errorf(wire.KafkaStorageError, "log directory %s is closing", d.path))
	}
}

// Close makes the log durable, saves indexes and a producer snapshot for the next start, and closes the log. The
// appender must not use the log afterwards. During a truncation, Close saves no snapshot, because the producers' state may describe
// removed batches.
//
// If the disk has no room for the log's tail, Close returns that error, and the log stays open. The next OpenLog of the partition would
// otherwise lack durable records. Now it fails until it can close this log.
func (l *Log) Close() error {
	var producers FrozenProducers
	if cfg := l.config.Load(); cfg.Producers != nil && !l.closed.Load() && !l.truncating.Load() {
		producers = cfg.Producers()
	}
	return l.closeWith(producers)
}

// closeWith syncs and closes the log. It also saves the given producers as a snapshot, unless they are nil.
func (l *Log) closeWith(producers FrozenProducers) error {
	if wasClosed, err := l.markClosed(); wasClosed || err != nil {
		return err
	}
	defer l.detach()
	if l.dir.Err() != nil {
		return nil // the recovery point must not move, because the leader epochs cannot be saved
	}
	err := l.saveForClose(producers)
	switch {
	case err == nil:
		l.dir.setRecoveryPoint(l, wire.Offset(l.synced.Load()))
	case !isTemporary(err) && l.dir.Err() == nil:
		err = l.wrap("close", l.EndOffset(), err)
		l.dir.fail(err)
	}
	return err
}

// saveForClose syncs the log, and saves what the keeper would otherwise save later.
func (l *Log) saveForClose(producers FrozenProducers) error {
	// Leave the sync to the syncer, which may be syncing this log already.
	l.dir.syncer.request(l)
	if err := <-l.lastSync; err != nil {
		return err
	}
	end := l.EndOffset()
	l.mu.RLock()
	n := len(l.snapshots)
	snapped := n > 0 && l.snapshots[n-1] == end
	l.mu.RUnlock()
	if producers != nil && end > 0 && !snapped {
		if err := l.writeSnapshot(end, producers()); err != nil {
			return err
		}
	}
	l.mu.RLock()
	s := l.active()
	behind := len(s.indexes.tail) > s.indexes.onDisk
	l.mu.RUnlock()
	if behind {
		if err := l.writeIndexes(s); err != nil {
			return err
		}
	}
	return l.saveForRecovery()
}

// abandon closes the log without syncing or saving anything.
func (l *Log) abandon() {
	l.abandoned.Store(true)
	l.closed.Store(true)
	l.detach()
}

// detach removes the log from the directory's list of open logs and closes its files.
func (l *Log) detach() {
	l.tail.close()
	d := l.dir
	d.mu.Lock()
	d.recentlyClosed[l.ref.name()] = true
	if p := d.partitions[l.ref.name()]; p != nil && p.log == l {
		p.update()
		p.log = nil
		d.progress.Add(1)
		d.noteChanged(l)
	}
	d.mu.Unlock()
	l.mu.Lock()
	var files []*openFile
	for _, s := range slices.Concat(l.journal.dropped, l.segments) {
		files = append(files, s.markClean())
	}
	segments := l.segments
	l.mu.Unlock()
	for _, f := range files {
		f.Release()
	}
	for _, s := range segments {
		l.evictFiles(s)
	}
}
