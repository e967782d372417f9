package storage

import (
	"maps"
	"slices"
	"time"
)

// The checkpoints must drop a deleted log before its directory is removed, and before a new log gets its name. That replaces all
// checkpoint files. So a directory with many partitions collects small deleted logs for a while. Meanwhile, their renamed directories
// show a starting broker that the logs are not missing: see keepMissing.
const (
	// postponedLogBytes is the size of the largest log whose removal may wait.
	postponedLogBytes = 16 << 20
	// partitionsPerPostponed is the number of remaining partitions for each log whose removal may wait.
	partitionsPerPostponed = 100
)

// postponedRemovals has the deleted logs that the checkpoints may still list. Dir.mu guards it.
type postponedRemovals struct {
	paths    map[partitionName]string // renamed directories
	since    time.Time                // time of the first deletion
	unsynced bool                     // a renaming may not be durable yet
}

// postponeRemoval adds the renamed directory of a deleted log.
func (d *Dir) postponeRemoval(name partitionName, path string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := &d.removals
	if p.paths == nil {
		p.paths = make(map[partitionName]string)
		p.since = d.cfg.Now()
	}
	p.paths[name] = path
	p.unsynced = true
}

// prepareName must be called before a log of a name is created. The caller then saves all lowerings.
func (d *Dir) prepareName(name partitionName) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.removals.paths[name] != "" {
		d.resumeRemovals()
	}
}

// checkRemovals ends the wait of the deleted logs if they are many or old, or if their space is needed. Otherwise it makes their
// new names durable.
func (d *Dir) checkRemovals() error {
	d.mu.Lock()
	p := &d.removals
	many := len(p.paths)*partitionsPerPostponed >= len(d.partitions)
	old := d.cfg.Now().Sub(p.since).Abs() >= changesAge
	if p.paths != nil && (many || old || !d.Writable() || d.closing.Load()) {
		d.resumeRemovals()
	}
	unsynced := p.unsynced
	p.unsynced = false
	d.mu.Unlock()
	if unsynced {
		return d.fsys.SyncDir(d.path)
	}
	return nil
}

// resumeRemovals makes the keeper replace the checkpoints, and then remove the deleted logs. The caller holds d.mu.
func (d *Dir) resumeRemovals() {
	d.noteLowering(dueAll)
	d.keeper.remove(nil, slices.Sorted(maps.Values(d.removals.paths))...)
	d.removals = postponedRemovals{}
}
