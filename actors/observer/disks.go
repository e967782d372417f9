package observer

import (
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	diskInterval = time.Minute
	maxDiskUses  = int(time.Hour / diskInterval)
)

type diskUse struct {
	at   time.Time
	used int64
}

// diskUses has the used space of the volumes during the last hour, by log directory.
type diskUses struct {
	mu sync.Mutex
	of map[string][]diskUse // oldest first
}

// add returns by how much the used space of a disk has grown during the last hour. If the parameter "remember" is true,
// add also keeps the present value for later calls.
func (u *diskUses) add(d *wire.Disk, now time.Time, remember bool) (growth wire.DiskGrowth) {
	if d.Free < 0 {
		return growth
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	uses, use := u.of[d.Path], diskUse{now, d.Total - d.Free}
	if len(uses) > 0 {
		growth = wire.DiskGrowth{Bytes: use.used - uses[0].used, During: now.Sub(uses[0].at)}
	}
	if remember {
		uses = append(uses, use)
		u.of[d.Path] = uses[max(len(uses)-maxDiskUses, 0):]
	}
	return growth
}

// followDisks reads the used space of all disks every minute, until the broker stops.
func (o *Observer) followDisks() {
	read := func() {
		for _, dir := range o.Dirs {
			disk := wire.Disk{Path: dir.Path()}
			disk.Total, disk.Free = dir.Usage()
			o.uses.add(&disk, o.Sys.Now(), true)
		}
	}
	read()
	o.Sys.Every(diskInterval, read)
}
