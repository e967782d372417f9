package storage

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// A log is short if whole files, or the end of its last file, are missing although the records were durable. The files that
// remain are intact. So the log opens, also without LogConfig.Salvage, and LostDurable returns true.
//
//	missing                     evidence
//	the oldest segments         neither the checkpoint nor the epoch file has the first segment's offset as log start
//	the newest records          the log ends below its recovery point
//	the partition's directory   the checkpoint has a recovery point for the partition

var (
	errNoSegments   = errors.New("all segments are missing")
	errStartMissing = errors.New("the oldest segments are missing")
	errEndMissing   = errors.New("the log ends below its recovery point")
)

// reportShort counts and logs that records are missing from an offset on, and saves the loss marker.
func (l *Log) reportShort(s *segment, position int64, from wire.Offset, reason error) error {
	_ = l.corruption(s, position, from, reason) // logs and counts the damage
	return l.saveLossMarker(from)
}

// findStart returns the log start. Two files have it: the checkpoint, and the epoch file, whose first epoch begins there. The
// keeper writes both before it removes segments. The checkpoint of an older version has no checksum, so a verified epoch file decides.
// firstEpoch is wire.NoOffset if the file has no epoch.
func (r *recovery) findStart(checkpointed, firstEpoch wire.Offset, verified bool) (wire.Offset, error) {
	l := r.l
	first := l.segments[0]
	// A follower that has just reset its log has neither epochs nor a recovery point, and its checkpoint is not written yet.
	hadRecords := firstEpoch != wire.NoOffset || r.checkpointed > 0
	if known := max(checkpointed, firstEpoch); known < first.base && hadRecords {
		l.damage.setStartLost(true)
		return first.base, l.reportShort(newSegment(known), 0, known, errStartMissing)
	}
	switch {
	case !verified || firstEpoch < first.base:
		return checkpointed, nil
	case firstEpoch < checkpointed:
		l.dir.log.Warn("log start in the checkpoint is ignored: the leader epochs do not confirm it",
			"topic", l.ref.Topic, "partition", l.ref.Partition, "offset", firstEpoch, "found", checkpointed)
	case firstEpoch > r.durable:
		return checkpointed, nil // a truncation may have lowered the start after the epoch file was written
	}
	return firstEpoch, nil
}

// confirmedStart returns the log start in the epoch file, which findStart may have doubted, or wire.NoOffset. The start counts if the
// checkpoint is lost, and the batches have the file's epoch there: the file then describes these records, and not truncated ones.
func (r *recovery) confirmedStart(first EpochStart, verified bool, end wire.Offset) wire.Offset {
	matches := first.StartOffset <= end && r.l.epochs.at(first.StartOffset) == first.LeaderEpoch
	if verified && r.l.dir.startsLost && matches {
		return first.StartOffset
	}
	return wire.NoOffset
}

// endsShort returns whether an invalid batch is the last one of the log, and only its end is missing.
func (r *recovery) endsShort(i int, f *openFile, w *walker, h *record.Header, reason error) (bool, error) {
	if cut, err := isCutShort(w, h, reason); err != nil || !cut {
		return false, err
	}
	return r.isTornByKill(i, f, w, h, reason)
}

// StartLost returns whether the log may have lost the records before its start. That is so for a log that was opened with
// a loss marker, until AcceptStart is called or the log is reset.
func (l *Log) StartLost() bool { return l.damage.startLost.Load() }

// AcceptStart declares that no other replica will supply the records before the log start.
func (l *Log) AcceptStart() { l.damage.setStartLost(false) }

// keepMissing keeps the recovery points of partitions whose directories are missing, so that OpenLog reports the loss. A
// directory that waits for its removal shows that the partition was deleted on purpose.
func (d *Dir) keepMissing(recovery offsetCheckpoint) {
	deleted := d.deletedLogs()
	for name, offset := range recovery {
		if d.partitions[name] == nil && offset > 0 && !deleted[name.String()] {
			d.partitions[name] = &partitionState{recovery: offset, missing: true}
		}
	}
}

// deletedLogs returns the former names of the directories that wait for their removal.
func (d *Dir) deletedLogs() map[string]bool {
	deleted := make(map[string]bool)
	for _, path := range d.leftovers() {
		if dot := strings.LastIndexByte(path, '.'); strings.HasSuffix(path, deletedDirMark) && dot >= 0 {
			deleted[filepath.Base(path[:dot])] = true
		}
	}
	return deleted
}

// expectJournaled raises the recovery point of a missing partition to the end of an entry. An operator may have moved its log to another
// directory after a power cut, without these records: see RecoveryPointOf.
func (d *Dir) expectJournaled(name partitionName, end wire.Offset) {
	p := d.partitions[name]
	p.recovery = max(p.recovery, end)
	d.earlierRecovery[name] = p.recovery
	d.due.Or(dueRecovery)
}

// DoubtNewLog makes the log that OpenLog creates for a partition short, although the directory has no trace of an earlier log.
// OpenLog reports no damage, because an earlier log may never have existed. If the directory knows the partition, nothing changes.
func (d *Dir) DoubtNewLog(ref LogRef) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.partitions[ref.name()] == nil {
		// The recovery point is saved before the log is created. It is the evidence if the process dies before it saves the marker.
		d.partitions[ref.name()] = &partitionState{recovery: 1, missing: true, doubted: true}
		d.noteLowering(dueRecovery)
	}
}

// ForgetMissing drops the recovery points of partitions without a directory, unless expected returns true for them. The
// function expected must not use the directory.
func (d *Dir) ForgetMissing(expected func(topic string, partition int32) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, p := range d.partitions {
		if p.missing && !expected(name.topic, name.partition) {
			delete(d.partitions, name)
			d.noteLowering(dueAll)
		}
	}
}
