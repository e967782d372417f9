package storage

import "github.com/troupe-mq/troupe/wire"

// This file decides when a directory refuses appends because its disk is full, and when it accepts them again.

// resumeBytes is the free space at which appends resume after the disk was full, if DirConfig.ReserveBytes is 0. With a
// smaller limit, appends would resume and stop again whenever a small file is deleted.
const resumeBytes = 1 << 20

// ReserveBytes returns the free space below which the directory refuses appends.
func (d *Dir) ReserveBytes() int64 { return d.cfg.ReserveBytes }

// checkSpace refuses appends if less than DirConfig.ReserveBytes is free. It returns true if the directory is marked as full,
// and has enough free space again. That is slightly more than ReserveBytes, so that the state does not change too often.
func (d *Dir) checkSpace() (mayResume bool) {
	if d.cfg.ReserveBytes == 0 && d.Writable() {
		return false
	}
	_, free, err := d.fsys.Space(d.path)
	if err != nil {
		d.log.Warn("free space cannot be read", "dir", d.path, "err", err)
		return false
	}
	d.unchecked.Store(0)
	resume := d.cfg.ReserveBytes + d.cfg.ReserveBytes/8
	if d.cfg.ReserveBytes == 0 {
		resume = resumeBytes
	}
	if free < max(d.cfg.ReserveBytes, 1) {
		d.becomeFull()
	}
	return free >= resume && !d.Writable() && d.tails.stuck.Load() == 0 // under a quota, tails are stuck despite the free space
}

// resumeAppends makes a full directory accept appends again, after it has written any lowered checkpoints. The caller holds keeper.ticking.
func (d *Dir) resumeAppends() {
	if !d.isLoweringSaved(d.lowerings.Load()) {
		if err := d.writeCheckpoints(); err != nil {
			d.handleError("write the checkpoints of", nil, err)
			return
		}
	}
	d.full.Store(false)
	d.log.Info("disk has free space again; appends are accepted", "dir", d.path)
}

func (d *Dir) becomeFull() {
	if !d.full.Swap(true) {
		d.log.Warn("disk is full, or has less free space than log.dir.reserve.bytes; appends are refused", "dir", d.path, "reserve", d.cfg.ReserveBytes)
	}
}

// errDiskFull is retriable: clients retry until their delivery timeout.
var errDiskFull = wire.Errorf(wire.KafkaStorageError, "disk full: the log directory has no free space, or less than log.dir.reserve.bytes")
