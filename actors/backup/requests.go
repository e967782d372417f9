package backup

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
)

// Known describes the backups as this broker's image has them, without the progress of what runs.
func (b *Backups) Known() wire.BackupStatus { return b.statusIn(b.Sys.Image.Load()) }

func (b *Backups) statusIn(image *metadata.Local) wire.BackupStatus {
	state, r := image.Backups(), image.Restore()
	s := wire.BackupStatus{
		URL: b.url, Last: image.LastBackup(), LastNumber: state.LastNumber, Failed: state.Failed, Holds: image.Holds(),
		Restore: wire.Restore{
			Number: r.Number, URL: r.URL, Backup: r.Backup, Topic: r.Topic, As: r.As, Began: r.Began, Ended: r.Ended, Failure: r.Failure,
		},
	}
	s.Interval, s.Retention = image.BackupSchedule()
	if state.Running {
		s.Running = wire.RunningBackup{Number: state.Order.Number, Began: state.Order.Began}
	}
	return s
}

const (
	// progressTimeout is how long Status waits for a broker.
	progressTimeout = 2 * time.Second
	// maxProblems is the largest number of problems of a restore in one answer.
	maxProblems = 20
)

// Status describes the backups, with the progress of the running backup and restore.
func (b *Backups) Status(ctx context.Context) wire.BackupStatus {
	image := b.Sys.Image.Load()
	s, asked := b.statusIn(image), make(map[wire.BrokerID]struct{})
	if s.Running.Number != 0 && image.Controller() != wire.NoBroker {
		asked[image.Controller()] = struct{}{}
	}
	restore := &s.Restore
	if restore.Runs() {
		for _, broker := range image.Brokers() {
			asked[broker.ID] = struct{}{}
		}
		for t, unfilled := range image.Restoring() {
			restore.Partitions, restore.PartitionsLeft = restore.Partitions+int(t.Partitions), restore.PartitionsLeft+unfilled
		}
	}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	var adding sync.Mutex
	_ = forEach(asked, func(broker wire.BrokerID, _ struct{}) error {
		p, err := ask(ctx, b, broker, wire.KindBackupProgress, new(wire.Empty), b.progress)
		if err != nil {
			p = &wire.BackupProgress{Problems: []string{err.Error()}}
		}
		adding.Lock()
		defer adding.Unlock()
		if s.Running.Number != 0 && p.Running.Number == s.Running.Number {
			s.Running = p.Running
		}
		if restore.Runs() {
			restore.Copied, restore.Total = restore.Copied+p.Copied, restore.Total+p.Total
			restore.Problems, restore.Stopped = append(restore.Problems, p.Problems...), restore.Stopped || p.Stopped
		}
		return nil
	})
	slices.Sort(restore.Problems)
	restore.Problems = restore.Problems[:min(len(restore.Problems), maxProblems)]
	return s
}

// progress returns what this broker contributes to the status.
func (b *Backups) progress(context.Context, *wire.Empty) *wire.BackupProgress {
	p := new(wire.BackupProgress)
	if m := b.making.Load(); m != nil {
		m.report(func(running *wire.RunningBackup) { p.Running = *running })
		p.Running.Number, p.Running.Began = m.order.Number, m.order.Began
	}
	troubles := b.filler.report(p)
	if t := b.restoreProblem.Load(); t != nil {
		troubles = append(troubles, t)
	}
	for _, t := range troubles {
		p.Problems, p.Stopped = append(p.Problems, t.text), p.Stopped || t.lasting
	}
	slices.Sort(p.Problems)
	p.Problems = slices.Compact(p.Problems)
	p.Problems = p.Problems[:min(len(p.Problems), maxProblems)]
	return p
}

// Create begins a backup.
func (b *Backups) Create(ctx context.Context, q wire.CreateBackup) (wire.BegunBackup, error) {
	if _, err := b.open(""); err != nil {
		return wire.BegunBackup{}, err
	}
	number, err := b.begin(ctx, metadata.BeginBackup{CreateBackup: q, Token: rand.Uint64()})
	return wire.BegunBackup{Number: number}, err
}

// begin sends a command whose reply is a metadata.Begun.
func (b *Backups) begin(ctx context.Context, command metadata.Command) (number int64, err error) {
	if !b.Sys.Image.Load().HasBackups() { // an older controller would not know the command
		return 0, wire.ErrBackupsNeedUpgrade
	}
	begun, err := controller.AskFor[metadata.Begun](ctx, b.Controller, command)
	return begun.Number, cmp.Or(err, begun.Err)
}

// List lists the backups at backup.url.
func (b *Backups) List(ctx context.Context) (wire.BackupList, error) {
	a, err := b.open("")
	if err != nil {
		return wire.BackupList{}, err
	}
	list, err := a.List(ctx)
	return wire.BackupList{URL: b.url, Backups: list}, refusal(err)
}

// own returns the archive at backup.url. It refuses a request for another one: a client must not use the credentials of the
// brokers to delete elsewhere.
func (b *Backups) own(q wire.BackupRef) (*archive.Archive, error) {
	if q.URL != "" {
		return nil, wire.Errorf(wire.InvalidRequest, "the brokers verify and delete only the backups at their backup.url")
	}
	return b.open("")
}

// Verify checks a part of a backup at backup.url.
func (b *Backups) Verify(ctx context.Context, q wire.VerifyBackup) (wire.VerifiedBackup, error) {
	a, err := b.own(q.BackupRef)
	if err != nil {
		return wire.VerifiedBackup{}, err
	}
	if q.ID == "" && q.After == "" {
		ref, err := a.Find(ctx, "", b.Sys.Image.Load().ClusterID())
		if err != nil {
			return wire.VerifiedBackup{}, refusal(err)
		}
		q.ID = ref.ID
	}
	verified, err := a.Verify(ctx, q.ID, q.After, b.key)
	return verified, refusal(err)
}

// Delete deletes a backup at backup.url.
func (b *Backups) Delete(ctx context.Context, q wire.BackupRef) (wire.DeletedBackup, error) {
	a, err := b.own(q)
	if err != nil {
		return wire.DeletedBackup{}, err
	}
	if err := b.Twins.AwaitAnswers(ctx); err != nil {
		return wire.DeletedBackup{}, err
	}
	image := b.Sys.Image.Load()
	if restore := image.Restore(); restore.Runs() && restore.Backup == q.ID {
		return wire.DeletedBackup{}, wire.Errorf(wire.InvalidRequest, "backup %s is being restored: delete it when the restore has ended", q.ID)
	}
	deleted, err := a.Delete(ctx, q.ID)
	if err == nil {
		switch refs, err := a.Backups(ctx, image.ClusterID()); {
		case err != nil:
		case len(refs) == 0 && image.Backups().Place != "": // after a failure, the next backup asks the operator
			_ = b.Controller.AskForError(ctx, metadata.CorrectLastBackup{Was: image.Backups().Last.ID, Emptied: true})
		default:
			_ = b.correctLast(ctx, a, image, refs) // after a failure, the director corrects the image later
		}
	}
	return deleted, refusal(err)
}
