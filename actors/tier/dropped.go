package tier

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/remote"
)

// dropped is the state of the job that deletes dropped tiers.
type dropped struct {
	busy bool
	next time.Time

	// The running job owns these fields.
	known   map[metadata.DroppedTier]droppedTimes
	failing bool
}

type droppedTimes struct {
	seen, due  time.Time
	waitsSince time.Duration // by the clock of the watch
}

// droppedSwept reports the end of that job.
type droppedSwept struct{}

// maxForgotten is the largest number of tiers in one ForgetTiers.
const maxForgotten = 1000

// sweepDropped starts the job if this broker is the controller, and the image has dropped tiers.
func (s *scheduler) sweepDropped(self *actor.PID, interval time.Duration) {
	image, now, d := s.Sys.Image.Load(), s.Sys.Now(), &s.dropped
	if d.busy || !image.HasDroppedTiers() || image.Controller() != image.Self || !s.registered(image) {
		return
	}
	if !now.Before(d.next) {
		d.next, d.busy = now.Add(interval), !image.Backups().Running
	}
	if s.tick.Set(d.next); !d.busy {
		return
	}
	s.Sys.Go(func() {
		err := s.deleteDropped(d, image, interval)
		if err != nil && !d.failing && s.ctx.Err() == nil {
			s.Sys.Logger.Warn("cannot delete the records of a deleted topic from remote storage", "err", err)
		}
		d.failing = err != nil
		s.Sys.Send(self, &droppedSwept{})
	})
}

// deleteDropped deletes the objects of dropped tiers. A tier stays in the image until no put of a former leader can be
// on its way, and no backup needs its objects.
func (t *Tiers) deleteDropped(d *dropped, image *metadata.Local, interval time.Duration) (failure error) {
	b, before := broom{t: t}, d.known
	d.known = make(map[metadata.DroppedTier]droppedTimes)
	var empty []metadata.DroppedTier
	for gone := range image.DroppedTiers() {
		times, known := before[gone]
		now, permit := t.Sys.Now(), t.watch.Permit()
		if !known {
			times.seen, times.waitsSince = now, permit.Now
		}
		if failure == nil && !now.Before(times.due) && permit.Allows(times.waitsSince) {
			folder := t.folder(gone.TopicPartition)
			b.spared = false
			failure = folder.EachGroup(t.ctx, gone.ID, func(int64) bool { return true }, func(listed remote.Listing) error {
				return b.delete(t.ctx, folder, slices.Collect(maps.Keys(listed)), listed)
			})
			// The pauses double. After a failure, the other tiers come first.
			times.due = t.Sys.Now().Add(min(now.Sub(times.seen)+interval, keptIntervals*interval))
			if failure == nil && !b.spared && now.Sub(times.seen) >= lateLimit {
				empty = append(empty, gone)
			}
		}
		d.known[gone] = times
	}
	for some := range slices.Chunk(empty, maxForgotten) {
		if err := cmp.Or(t.recognize(t.ctx), t.identify(t.ctx)); err != nil { // any other store has empty folders, too
			return err
		}
		if err := t.Controller.AskForError(t.ctx, metadata.ForgetTiers{Tiers: some}); err != nil {
			return err
		}
	}
	return failure
}
