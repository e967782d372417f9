package nativetest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// BackupURL is the backup.url of every Broker.
const BackupURL = "file:///backups"

// backups has the backups of a cluster. They have no records, and each backup or restore ends at once.
type backups struct {
	status wire.BackupStatus
	kept   []wire.Backup
}

// find returns the index of a backup. The id "" stands for the newest one.
func (s *backups) find(id string) (int, error) {
	for i, b := range slices.Backward(s.kept) {
		if id == "" || b.ID == id {
			return i, nil
		}
	}
	return 0, wire.Errorf(wire.ResourceNotFound, "there is no backup %q", id)
}

// SetBackupStatus sets the answer of BackupStatus.
func (b *Broker) SetBackupStatus(status wire.BackupStatus) {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	b.cluster.backups.status = status
}

// BackupStatus describes the last backup and the last restore.
func (b *Broker) BackupStatus(context.Context) wire.BackupStatus {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	return b.cluster.backups.status
}

// CreateBackup makes a backup, unless the status shows a running one.
func (b *Broker) CreateBackup(context.Context, wire.CreateBackup) (wire.BegunBackup, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.backups.status
	if s.Running.Number != 0 {
		return wire.BegunBackup{}, wire.Errorf(wire.ConcurrentTransactions, "backup %d runs", s.Running.Number)
	}
	s.LastNumber = max(s.LastNumber, s.Failed.Number) + 1
	s.Last = wire.Backup{
		ID: fmt.Sprintf("backup-%d", s.LastNumber), ClusterID: c.id, Time: time.Unix(s.LastNumber, 0), Topics: len(c.topics),
	}
	s.Failed = wire.FailedBackup{}
	c.backups.kept = append(c.backups.kept, s.Last)
	return wire.BegunBackup{Number: s.LastNumber}, nil
}

// ListBackups lists the backups that were made and not deleted.
func (b *Broker) ListBackups(context.Context) (wire.BackupList, error) {
	b.cluster.mu.Lock()
	defer b.cluster.mu.Unlock()
	return wire.BackupList{URL: BackupURL, Backups: slices.Clone(b.cluster.backups.kept)}, nil
}

// VerifyBackup finds no problem in an existing backup.
func (b *Broker) VerifyBackup(_ context.Context, req wire.VerifyBackup) (wire.VerifiedBackup, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	i, err := c.backups.find(req.ID)
	if err != nil {
		return wire.VerifiedBackup{}, err
	}
	return wire.VerifiedBackup{Backup: c.backups.kept[i]}, nil
}

// EndHolds does nothing.
func (*Broker) EndHolds(context.Context) error { return nil }

// ResumeDeletions does nothing.
func (*Broker) ResumeDeletions(context.Context) error { return nil }

// DeleteBackup removes a backup from the list.
func (b *Broker) DeleteBackup(_ context.Context, ref wire.BackupRef) (wire.DeletedBackup, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	i, err := c.backups.find(ref.ID)
	if err == nil {
		c.backups.kept = slices.Delete(c.backups.kept, i, i+1)
	}
	return wire.DeletedBackup{}, err
}

// RestoreBackup only records a restore in the status. It fails if the last restore had the same target.
func (b *Broker) RestoreBackup(_ context.Context, req wire.RestoreBackup) (wire.BegunRestore, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	i, err := c.backups.find(req.ID)
	if err != nil {
		return wire.BegunRestore{}, err
	}
	backup, r := c.backups.kept[i], &c.backups.status.Restore
	if r.Number != 0 && r.Topic == req.Topic && r.As == req.As {
		return wire.BegunRestore{}, wire.Errorf(wire.TopicAlreadyExists, "the topics exist")
	}
	*r = wire.Restore{
		Number: r.Number + 1, URL: BackupURL, Backup: backup.ID, Topic: req.Topic, As: req.As, Began: backup.Time, Ended: backup.Time,
	}
	return wire.BegunRestore{Number: r.Number, Backup: backup}, nil
}
