package actors

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// KnownBackups describes the backups as this broker's image has them, without the progress of what runs. It never waits.
func (b *Broker) KnownBackups() wire.BackupStatus { return b.backups.Known() }

// BackupStatus describes the backups and the restore of the cluster.
func (b *Broker) BackupStatus(ctx context.Context) wire.BackupStatus { return b.backups.Status(ctx) }

// CreateBackup begins a backup.
func (b *Broker) CreateBackup(ctx context.Context, q wire.CreateBackup) (wire.BegunBackup, error) {
	return b.backups.Create(ctx, q)
}

// ListBackups lists the backups at backup.url.
func (b *Broker) ListBackups(ctx context.Context) (wire.BackupList, error) {
	return b.backups.List(ctx)
}

// VerifyBackup checks a part of a backup.
func (b *Broker) VerifyBackup(ctx context.Context, q wire.VerifyBackup) (wire.VerifiedBackup, error) {
	return b.backups.Verify(ctx, q)
}

// DeleteBackup deletes a backup.
func (b *Broker) DeleteBackup(ctx context.Context, q wire.BackupRef) (wire.DeletedBackup, error) {
	return b.backups.Delete(ctx, q)
}

// ResumeDeletions ends the alarm about another cluster with the same id.
func (b *Broker) ResumeDeletions(ctx context.Context) error { return b.twins.Resume(ctx) }

// RestoreBackup begins a restore.
func (b *Broker) RestoreBackup(ctx context.Context, q wire.RestoreBackup) (wire.BegunRestore, error) {
	return b.backups.Restore(ctx, q)
}

// EndHolds ends the holds of all restores so far.
func (b *Broker) EndHolds(ctx context.Context) error { return b.backups.EndHolds(ctx) }
