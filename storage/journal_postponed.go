package storage

import (
	"fmt"
	"syscall"
)

// postponedReplay is the part of a replay for which the disk has no room. The broker must start nevertheless, so that retention and
// deletions can make room. The logs that lack records stay closed, the directory refuses appends, and the files of the journal stay as
// they are. The next OpenDir repeats the replay.
type postponedReplay struct {
	logs     neededRoom
	unusable int64 // bytes that were free although a write failed, as under a quota
}

// errReplayPostponed counts as a full disk.
var errReplayPostponed = fmt.Errorf("the journal has records that are not replayed yet: free some room on the disk: %w", syscall.ENOSPC)

// isPostponed returns whether a log lacks records that are only in the journal.
func (d *Dir) isPostponed(name partitionName) bool { return d.postponed.logs[name] > 0 }

// checkReplayed returns an error for a log whose replay is postponed.
func (d *Dir) checkReplayed(name partitionName) error {
	if d.isPostponed(name) {
		return errReplayPostponed
	}
	return nil
}

// ReplayPostponed returns whether OpenDir had no room to replay the whole journal. Some logs do not open then, and the directory refuses
// appends until it is opened again.
func (d *Dir) ReplayPostponed() bool { return len(d.postponed.logs) > 0 }

// HasRoomForReplay returns whether the postponed replay would fit now. Deleted logs need no room.
func (d *Dir) HasRoomForReplay() bool {
	_, free := d.Usage()
	d.mu.Lock()
	defer d.mu.Unlock()
	needed := int64(0)
	for name, bytes := range d.postponed.logs {
		if d.partitions[name] != nil {
			needed += bytes
		}
	}
	return free >= d.postponed.unusable+needed+needed/8 // the stop and the start write some files too
}
