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
		d.due.Or(dueRecovery)
	}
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

// Bits of Dir.due: the checkpoint files whose content has changed.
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
	for _, f := range []struct {
		bit       uint32
		name      string
		offset    func(*partitionState) wire.Offset // nil for the boot checkpoint
		withZeros bool
	}{
		{dueStarts, logStartFile, func(p *partitionState) wire.Offset { return p.start }, false},
		{dueRecovery, recoveryPointFile, func(p *partitionState) wire.Offset { return p.recovery }, true},
		{dueWatermarks, highWatermarkFile, func(p *partitionState) wire.Offset { return p.hw }, true},
		{dueBoots, bootFile, nil, false},
		{dueCleaned, cleanedFile, func(p *partitionState) wire.Offset { return p.cleaned }, false},
	} {
		if due&f.bit == 0 {
			continue
		}
		var content []byte
		if f.offset == nil {
			content = d.bootsContent()
		} else {
			content = d.offsetsContent(f.offset, f.withZeros)
		}
		if err := writeFileAtomically(d.fsys, filepath.Join(d.path, f.name), content, disk.Durably); err != nil {
			d.due.Or(due)
			return err
		}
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

// offsetsContent returns the content of a checkpoint file that has one offset of each partition. Unless withZeros is set,
// it omits the partitions whose offset is 0.
func (d *Dir) offsetsContent(offset func(*partitionState) wire.Offset, withZeros bool) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := make(offsetCheckpoint, len(d.partitions))
	for name, p := range d.partitions {
		p.update()
		if value := offset(p); value > 0 || withZeros {
			c[name] = value
		}
	}
	return c.encode()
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
