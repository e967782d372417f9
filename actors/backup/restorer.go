package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
)

// runRestore takes the controller's steps of a restore, which metadata/restore.go lists. It returns when the restore or ctx has ended.
func (b *Backups) runRestore(ctx context.Context, r *metadata.Restore) {
	defer b.restoreProblem.Store(nil)
	end := metadata.EndRestore{Number: r.Number}
	for created := r.Created; !created; {
		err := b.createRestored(ctx, r)
		if created = err == nil; created {
			break
		}
		// Without any topic, an operator could not give up a restore that keeps waiting.
		problem, now := troubleOf(b, err), b.Sys.Image.Load().Restore()
		if isFatal(err) || problem.lasting && now.Topics() == 0 {
			end.Failure = problem.text
			break
		}
		b.restoreProblem.Store(problem)
		if !b.Sys.Pause(ctx, retryPause) {
			return
		}
	}
	b.restoreProblem.Store(nil)
	for ended := false; !ended; {
		image := b.Sys.Image.Load()
		if now := image.Restore(); !now.Runs() || now.Number != r.Number {
			return // an earlier controller has ended the restore
		}
		if deleted, filled := outcome(image); filled {
			if deleted > 0 && end.Failure == "" {
				end.Failure = fmt.Sprintf("topics were deleted during the restore (%d)", deleted)
			}
			ended = b.Controller.AskForError(ctx, end) == nil
		}
		if !ended && !b.Sys.Pause(ctx, checkInterval) {
			return
		}
	}
	if end.Failure != "" {
		b.Sys.Logger.Error("restore failed", "backup", r.Backup, "err", end.Failure)
	} else {
		b.Sys.Logger.Info("restore is complete", "backup", r.Backup)
	}
}

// outcome returns whether all partitions of the running restore have had a leader. If so, it also counts its deleted topics.
func outcome(image *metadata.Local) (deleted int, filled bool) {
	restore := image.Restore()
	deleted = restore.Topics()
	for _, unfilled := range image.Restoring() {
		if unfilled > 0 {
			return 0, false
		}
		deleted--
	}
	return deleted, true
}

// createRestored brings the metadata of the backup into the cluster.
func (b *Backups) createRestored(ctx context.Context, r *metadata.Restore) error {
	a, err := b.open(r.URL)
	if err != nil {
		return err
	}
	m, saved, err := load(ctx, a, &r.BeginRestore)
	if err != nil {
		return err
	}
	var users []wire.AlterCredentials
	if r.Users {
		secrets, err := archive.Unseal(b.key, refOf(&r.BeginRestore), m.Secrets)
		if err != nil {
			return err
		}
		if users, err = metadata.DecodeUsers(secrets); err != nil {
			return fatalError{err}
		}
	}
	for _, command := range b.Sys.Image.Load().RestoreCommands(saved, users, wire.NewSecret(rand.Text())) {
		reply, err := b.Controller.Ask(ctx, command)
		if err != nil {
			return err
		}
		// The first command has no effect once the topics are created. Its reply brings the image up to date. The later
		// commands must not follow then, since they would bring back ACLs and users that were deleted since.
		if now := b.Sys.Image.Load().Restore(); now.Number != r.Number || now.Created || !now.Runs() {
			return nil
		}
		refused, _ := reply.(error)
		if errs, ok := reply.([]error); ok {
			refused = cmp.Or(errs...)
		}
		if errors.Is(refused, wire.BrokerNotAvailable) {
			return refused
		} else if refused != nil {
			return fatalError{errors.New(textOf(refused))}
		}
	}
	return nil
}
