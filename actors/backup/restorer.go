package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
)

// fillCheckInterval is the time between two checks whether all partitions of a restore have a leader.
const fillCheckInterval = 50 * time.Millisecond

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
		if problem := troubleOf(b, err); isFatal(err) || problem.lasting && !hasTopics(b.Sys.Image.Load()) {
			end.Failure = problem.text
			break
		}
		b.restoreProblem.Store(troubleOf(b, err))
		if !b.Sys.Pause(ctx, retryPause) {
			return
		}
	}
	b.restoreProblem.Store(nil)
	for ended := false; !ended; {
		image := b.Sys.Image.Load()
		if r.Topic != "" && end.Failure == "" && !hasTopics(image) {
			end.Failure = fmt.Sprintf("topic %s was deleted during the restore", r.As)
		}
		ended = isFilled(image) && b.Controller.AskForError(ctx, end) == nil
		if !ended && !b.Sys.Pause(ctx, fillCheckInterval) {
			return
		}
	}
	if end.Failure != "" {
		b.Sys.Logger.Error("restore failed", "backup", r.Backup, "err", end.Failure)
	} else {
		b.Sys.Logger.Info("restore is complete", "backup", r.Backup)
	}
}

func hasTopics(image *metadata.Local) bool {
	for range image.Restoring() {
		return true
	}
	return false
}

func isFilled(image *metadata.Local) bool {
	for _, unfilled := range image.Restoring() {
		if unfilled > 0 {
			return false
		}
	}
	return true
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
