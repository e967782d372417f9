package backup

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/twin"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
)

// director is the actor that decides which jobs run. Each broker has one, but it has work only while its broker is the
// controller. It has three lanes, each with at most one job: for backups and tidying, the restore, and the end of holds. A job runs on a
// goroutine of its own, and ends when its context does.
type director struct {
	*Backups

	self     *actor.PID
	alarm    system.Alarm
	backing  lane
	restore  lane
	release  lane
	tidiedAt time.Time // zero while this broker is not the controller

	// expiring has the expired backups that another cluster with the same id may need. A job of the lane "backing" owns it.
	expiring twin.Waiting[archive.Ref]
}

// lane runs one job at a time.
type lane struct {
	cancel  context.CancelFunc // nil if no job runs
	endedAt time.Time          // end of the last job
}

// reconsider makes the director compare its jobs with the image.
type reconsider struct{}

// dueTick is the message of the alarm.
type dueTick struct{}

// jobEnded reports that the job of a lane has returned.
type jobEnded struct{ lane *lane }

const (
	// tidyInterval is the longest time between two searches for expired backups and unused objects.
	tidyInterval = time.Hour
	// retryPause is the pause before a step is tried again. It is longer than wire.LongestHalt, so cuts that keep failing
	// leave most of the time to transactions.
	retryPause = 2 * time.Second
	// checkInterval is the time between two looks at the image while a job waits for a change.
	checkInterval = 50 * time.Millisecond
)

// Receive implements actor.Actor.
func (d *director) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		d.self = ctx.Self()
		d.alarm = system.Alarm{Sys: d.Sys, Actor: d.self, Message: &dueTick{}}
	case *reconsider:
		d.plan()
	case *dueTick:
		d.alarm.Rang()
		d.plan()
	case *jobEnded:
		msg.lane.cancel, msg.lane.endedAt = nil, d.Sys.Now()
		d.plan()
	}
}

// plan starts and stops jobs.
func (d *director) plan() {
	image, now := d.Sys.Image.Load(), d.Sys.Now()
	if !directs(image, d.Sys.Incarnation) || d.ctx.Err() != nil {
		d.backing.stop()
		d.restore.stop()
		d.release.stop()
		d.alarm.Stop()
		d.tidiedAt = time.Time{}
		return
	}
	if restore := image.Restore(); restore.Runs() && d.restore.cancel == nil {
		d.start(&d.restore, func(ctx context.Context) { d.runRestore(ctx, &restore) })
	}
	d.planRelease(image, now)
	if d.tidiedAt.IsZero() {
		d.tidiedAt = now
	}
	if d.backing.cancel == nil {
		d.planBackup(image, now)
	}
}

// directs reports whether the director of a broker has work. A starting broker gets old images first, with orders that have long ended.
// The image of a new controller can lag too, so each job also confirms its order.
func directs(image *metadata.Local, incarnation wire.Incarnation) bool {
	r, registered := image.Registration(image.Self)
	return image.Controller() == image.Self && registered && r.Incarnation == incarnation
}

func (d *director) planBackup(image *metadata.Local, now time.Time) {
	state, due := image.Backups(), time.Time{}
	if interval, _ := image.BackupSchedule(); isScheduled(image) {
		due = backup.Due(interval, state.Last.Time, state.Failed.Time, now)
	}
	if rested := d.backing.endedAt.Add(retryPause); !due.IsZero() && due.Before(rested) {
		due = rested // an operator's backup gets its turn, also if backups take longer than the interval
	}
	switch {
	case state.Running:
		d.start(&d.backing, func(ctx context.Context) { d.runBackup(ctx, state.Order) })
	case !due.IsZero() && !due.After(now):
		d.start(&d.backing, d.beginScheduled)
	case d.url == "":
		d.alarm.Set(due)
	case now.Sub(d.tidiedAt) >= tidyInterval || len(d.expiring.Due(d.watch.Permit())) > 0:
		d.tidiedAt = now
		d.start(&d.backing, func(ctx context.Context) { d.tidy(ctx, true) })
	default:
		d.alarm.Set(due)
		d.alarm.Set(d.tidiedAt.Add(tidyInterval))
		if !d.expiring.Empty() {
			d.alarm.Set(now.Add(twin.Interval(expiryDelay(image))))
		}
	}
}

// isScheduled reports whether the schedule may begin a backup. A new cluster without topics makes none: it may have been started with
// the settings of a lost cluster, and its backup would be the newest one there.
func isScheduled(image *metadata.Local) bool {
	return image.MayBackUp() && (image.FirstUserTopic() != "" || image.Backups().Last.ID != "")
}

func (d *director) start(l *lane, job func(context.Context)) {
	ctx, cancel := context.WithCancel(d.ctx)
	l.cancel = cancel
	d.Sys.Go(func() {
		defer cancel()
		job(ctx)
		d.Sys.Send(d.self, &jobEnded{l})
	})
}

func (l *lane) stop() {
	if l.cancel != nil {
		l.cancel()
	}
}

func (b *Backups) beginScheduled(ctx context.Context) {
	_, _ = b.begin(ctx, metadata.BeginBackup{Token: rand.Uint64()}) // after a failure, the backup is still due
}

// runBackup makes a backup, and writes its outcome to the metadata.
func (d *director) runBackup(ctx context.Context, order metadata.BackupOrder) {
	if d.Controller.AskForError(ctx, metadata.ConfirmBackup{Number: order.Number}) != nil {
		d.Sys.Pause(ctx, checkInterval) // the director starts the backup again if it still runs
		return
	}
	m := &maker{Backups: d.Backups, order: order}
	d.making.Store(m)
	defer d.making.Store(nil)
	made, err := m.run(ctx)
	if err != nil && (ctx.Err() != nil || d.Sys.IsEnding()) {
		return
	}
	end := metadata.EndBackup{Number: order.Number, Made: made, Place: m.url}
	if err != nil {
		end.Failure = textOf(err)
		d.Sys.Logger.Error("backup failed", "err", err)
	} else {
		d.Sys.Logger.Info("backup is complete", "backup", made.ID, "bytes", made.Bytes, "copied_bytes", made.CopiedBytes)
	}
	for d.Controller.AskForError(ctx, end) != nil {
		if !d.Sys.Pause(ctx, retryPause) {
			return
		}
	}
	if d.url != "" {
		d.tidy(ctx, end.Failure != "") // what a failed backup has put may be what fills the store
	}
}

// tidy deletes the expired backups of this cluster. It sweeps the store if any has expired, or if the caller says so.
func (d *director) tidy(ctx context.Context, sweep bool) {
	if err := d.expireAndSweep(ctx, sweep); err != nil && ctx.Err() == nil {
		d.Sys.Logger.Warn("cannot delete expired backups and unused objects", "err", err)
	}
}

func (d *director) expireAndSweep(ctx context.Context, sweep bool) error {
	permit := d.watch.Permit()
	defer d.expiring.RemoveDue(permit) // after a failure, they wait again
	a, err := d.open("")
	if err != nil {
		return err
	}
	image := d.Sys.Image.Load()
	refs, err := a.Backups(ctx, image.ClusterID())
	if err != nil {
		return err
	}
	expired := slices.DeleteFunc(d.expired(image, refs), func(ref archive.Ref) bool { return !d.expiring.Admit(ref, permit) })
	if d.Twins.Alarm() != nil || len(expired) > 0 && d.watch.Confirm(ctx) != nil {
		expired, sweep = nil, false
	}
	if len(expired) > 0 {
		if err := a.Forget(ctx, expired...); err != nil {
			return err
		}
		d.Sys.Logger.Info("expired backups deleted", "count", len(expired))
	}
	if sweep || len(expired) > 0 {
		if _, err := a.Sweep(ctx, image.ClusterID()); err != nil && !errors.Is(err, archive.ErrRunning) {
			return err
		}
	}
	return d.correctLast(ctx, a, image, refs)
}

// usesStore reports whether the cluster has ever begun a backup.
func usesStore(image *metadata.Local) bool { return image.Backups().Order.Number != 0 }

// expiryDelay returns how long the deletion of an expired backup waits.
func expiryDelay(image *metadata.Local) time.Duration {
	if _, retention := image.BackupSchedule(); retention > 0 {
		return min(image.DeleteDelay(), retention)
	}
	return image.DeleteDelay()
}

// expired returns the backups that have expired. The last one that the image knows stays, and so does one that is being restored.
func (b *Backups) expired(image *metadata.Local, refs []archive.Ref) []archive.Ref {
	times := make([]time.Time, len(refs))
	for i, ref := range refs {
		times[i] = ref.Began()
	}
	_, retention := image.BackupSchedule()
	restore := image.Restore()
	return slices.DeleteFunc(slices.Clone(refs[:backup.Expired(times, retention, b.Sys.Now())]), func(ref archive.Ref) bool {
		return ref.ID == image.Backups().Last.ID || restore.Runs() && ref.ID == restore.Backup
	})
}

// correctLast corrects the image if its last backup is not among those in the store, which were listed after the image was loaded.
func (b *Backups) correctLast(ctx context.Context, a *archive.Archive, image *metadata.Local, refs []archive.Ref) (err error) {
	was := image.Backups().Last.ID
	if was == "" || slices.ContainsFunc(refs, func(ref archive.Ref) bool { return ref.ID == was }) {
		return nil
	}
	var last wire.Backup
	if n := len(refs); n > 0 {
		if last, err = a.Describe(ctx, refs[n-1]); err != nil && !errors.Is(err, archive.ErrDamaged) {
			return err
		}
	}
	return b.Controller.AskForError(ctx, metadata.CorrectLastBackup{Was: was, Last: last})
}
