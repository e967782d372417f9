package storage

import (
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// partitionState holds the values of a partition that the checkpoint files save.
type partitionState struct {
	recovery, start, hw, cleaned wire.Offset
	recovered                    bool   // the log was recovered or created since the machine started
	missing                      bool   // the partition's directory has disappeared, and no new one was created yet
	doubted                      bool   // it is unknown whether the missing directory has ever existed; see DoubtNewLog
	startAccepted                bool   // an earlier Log of this process has not lost its start; see Log.StartLost
	log                          *Log   // nil: not open
	lowering                     uint64 // number of the last lowering of these offsets, or 0; see noteLowering
}

// update sets the offsets to the current ones of the log, if the log is open.
func (p *partitionState) update() {
	if p.log != nil {
		p.start, p.hw, p.cleaned = p.log.StartOffset(), p.log.watermark(), p.log.CleanedOffset()
		p.startAccepted = !p.log.StartLost()
	}
}

func (d *Dir) setRecoveryPoint(l *Log, offset wire.Offset) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.partitions[l.ref.name()]; p != nil && p.log == l && p.recovery != offset {
		p.recovery = offset
		d.noteChanged(l)
	}
}

// noteChanged makes the next write of the checkpoints save the offsets of a log. Unlike a bit in Dir.due, it costs nothing for the
// other logs.
func (d *Dir) noteChanged(l *Log) {
	if l.changed.Load() || l.changed.Swap(true) {
		return
	}
	d.keeper.mu.Lock()
	d.keeper.changed = append(d.keeper.changed, l)
	d.keeper.mu.Unlock()
}

// takeChanged returns the logs that were passed to noteChanged since the last call. The caller reads their offsets afterwards.
func (d *Dir) takeChanged() []*Log {
	d.keeper.mu.Lock()
	defer d.keeper.mu.Unlock()
	logs := d.keeper.changed
	d.keeper.changed = nil
	for _, l := range logs {
		l.changed.Store(false)
	}
	return logs
}

// recoveryPoint returns the recovery point of an open log. The checkpoint file has the same value, or will have it
// once the file is written again.
func (d *Dir) recoveryPoint(l *Log) wire.Offset {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.partitions[l.ref.name()]; p != nil && p.log == l {
		return p.recovery
	}
	return 0
}

// noteLowering records that checkpoint files have offsets which are too high: a log has become shorter, or was deleted. These files must
// be written before new records get such offsets. Otherwise recovery would treat the new records as checked and synced. noteLowering
// returns the number of this lowering.
func (d *Dir) noteLowering(due uint32) uint64 {
	d.due.Or(due)
	return d.lowerings.Add(1)
}

// isLoweringSaved returns whether the checkpoint files were written after the lowering with this number.
func (d *Dir) isLoweringSaved(number uint64) bool { return number <= d.savedLowerings.Load() }

// saveLowering writes the checkpoint files, unless they were written after the lowering with this number. If the disk is full, it returns
// the error, and the directory refuses appends until the keeper has written the files.
func (d *Dir) saveLowering(number uint64) error {
	if d.isLoweringSaved(number) {
		return nil
	}
	d.keeper.ticking.Lock()
	defer d.keeper.ticking.Unlock()
	err := d.writeLowering(number)
	if disk.IsFull(err) {
		d.becomeFull()
	}
	return err
}

// writeLowering writes the checkpoint files, unless the lowering is saved. The caller holds keeper.ticking.
func (d *Dir) writeLowering(number uint64) error {
	if d.isLoweringSaved(number) {
		return nil
	}
	return d.writeCheckpoints()
}

// Bits of Dir.due: the checkpoint files that must be replaced.
const (
	dueStarts uint32 = 1 << iota
	dueRecovery
	dueWatermarks
	dueBoots
	dueCleaned
	dueJournal // not in dueAll: data format 1 lacks this file

	dueAll = dueStarts | dueRecovery | dueWatermarks | dueBoots | dueCleaned
)

// writeCheckpoints writes the checkpoint files whose content has changed. The caller holds keeper.ticking.
func (d *Dir) writeCheckpoints() error {
	if d.Err() != nil {
		return d.errOffline()
	}
	defer func() {
		if d.pagesDropped.Load() { // the directory has gone offline meanwhile
			d.removeBootCheckpoint()
		}
	}()
	lowerings := d.lowerings.Load()
	due := d.due.Swap(0)
	if err := d.writeOffsets(due); err != nil {
		d.due.Or(due)
		return err
	}
	if err := d.writeBoots(due); err != nil {
		d.due.Or(due | dueBoots)
		return err
	}
	if due&dueJournal != 0 {
		if err := d.journal.writeCheckpoint(); err != nil {
			d.due.Or(dueJournal)
			return err
		}
	}
	d.savedLowerings.Store(lowerings)
	return nil
}

// writeOffsets saves the changed offsets, and replaces the files with offsets that are due.
func (d *Dir) writeOffsets(due uint32) error {
	changed := d.takeChanged()
	for _, f := range d.checkpoints {
		if err := f.save(due, changed); err != nil {
			for _, l := range changed {
				d.noteChanged(l)
			}
			return err
		}
	}
	return nil
}

// removeBootCheckpoint removes the boot checkpoint of a log directory that has gone offline. Recovery concludes from this
// file that no unsynced pages were lost, but the kernel may have dropped some after a failed write. The removal need not
// be durable: only a process in the same boot of the machine trusts the file, and that process sees the removal.
func (d *Dir) removeBootCheckpoint() {
	if err := d.fsys.Remove(filepath.Join(d.path, bootFile)); err != nil && !disk.IsMissing(err) {
		d.log.Warn("file cannot be removed", "file", bootFile, "err", err)
	}
}

// LostPages returns whether an earlier process has failed to write to the directory since the machine started. If so, the logs
// may lack unsynced records, as after a power cut.
func (d *Dir) LostPages() bool { return d.pagesLost }

// noteRecovered makes the next write of the checkpoints add a partition to the boot checkpoint. The caller holds d.mu.
func (d *Dir) noteRecovered(name partitionName) {
	if d.unlisted == nil {
		d.unlisted = offsetCheckpoint{}
	}
	d.unlisted[name] = 0
	d.partitions[name].recovered = true
}

// writeBoots replaces the boot checkpoint if it is due. Otherwise it adds the logs of noteRecovered, to the changes if the file is large.
func (d *Dir) writeBoots(due uint32) error {
	d.mu.Lock()
	added := d.unlisted
	entries := len(d.partitions)
	d.unlisted = nil
	d.mu.Unlock()
	switch {
	case due&dueBoots != 0:
	case len(added) == 0:
		return nil
	case d.boots.salt != 0 && !d.closing.Load():
		return d.boots.append(added)
	}
	content := d.bootsContent()
	hadChanges := d.boots.changesBytes > 0
	d.boots = checkpointFile{dir: d, name: bootFile, bit: dueBoots, saved: offsetCheckpoint{}}
	if err := writeFileAtomically(d.fsys, d.boots.path(), content, disk.Durably); err != nil {
		return err
	}
	large := d.usesChanges(entries)
	if large {
		d.boots.salt = bootSalt(content)
	}
	if large || hadChanges {
		d.removeAll(d.boots.path() + changesSuffix)
	}
	return nil
}

func (d *Dir) bootsContent() []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := bootCheckpoint{d.boot, map[partitionName]bool{}}
	for name, p := range d.partitions {
		if p.recovered {
			c.logs[name] = true
		}
	}
	return c.encode()
}
