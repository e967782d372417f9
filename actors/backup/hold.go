package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// endHold is the command that ends the hold after a restore.
const endHold = `"troupe backup end-hold"`

// EndHolds ends the holds of all restores so far.
func (b *Backups) EndHolds(ctx context.Context) error {
	image := b.Sys.Image.Load()
	if !image.HasHolds() { // an older controller would not know the command
		return nil
	}
	return b.Controller.AskForError(ctx, metadata.ReleaseHolds{UpTo: image.Restore().Number})
}

// planRelease ends the holds of earlier restores when they are due.
func (d *director) planRelease(image *metadata.Local, now time.Time) {
	switch due, known := image.NextRelease(); {
	case !known || d.release.cancel != nil:
	case due.After(now):
		d.alarm.Set(due)
	default:
		d.start(&d.release, d.releaseHolds)
	}
}

func (b *Backups) releaseHolds(ctx context.Context) {
	if b.Controller.AskForError(ctx, metadata.ReleaseHolds{}) == nil {
		b.Sys.Logger.Info("hold after a restore has ended; records, tombstones and offsets expire again")
	}
	b.Sys.Pause(ctx, checkInterval) // the director starts this job again if a hold is still due
}

// HoldWarnings returns one warning for the health of the cluster if a hold may fill a disk of this broker. It may wait for the disks.
func (b *Backups) HoldWarnings() wire.Concerns {
	image := b.Sys.Image.Load()
	if !image.HasHolds() {
		return nil
	}
	held := make(map[*storage.Dir]int64)
	b.Partitions.Each(func(p *replica.Partition) bool {
		config, _ := image.TopicConfig(p.TP.Topic)
		if log := p.Log(); log != nil && config.HeldOnDisk() && !wire.IsInternalTopic(p.Topic) {
			held[log.Dir()] += log.Size()
		}
		return true
	})
	warning := ""
	for dir, bytes := range held {
		if _, size, free := dir.Disk(); bytes > 0 && backup.HoldMayFill(size, free, dir.ReserveBytes()) {
			warning = max(warning, fmt.Sprintf("the disk of %s has %s free, and the hold after a restore keeps topics with %s there from expiring: "+
				"add space, or end the hold with %s", dir.Path(), amount.Size(free), amount.Size(bytes), endHold))
		}
	}
	if warning == "" {
		return nil
	}
	return wire.Concerns{wire.NewConcern(wire.ConcernHold, warning)}
}
