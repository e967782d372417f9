package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Backup describes a complete backup.
type Backup = wire.Backup

// BackupStatus describes the backups of a cluster, and its last restore.
type BackupStatus = wire.BackupStatus

// RunningBackup is the progress of a backup.
type RunningBackup = wire.RunningBackup

// NewBackup describes a backup to make.
type NewBackup = wire.CreateBackup

// BackupList has the backups at the cluster's backup.url, the oldest first.
type BackupList = wire.BackupList

// VerifiedBackup is the result of verifying a part of a backup.
type VerifiedBackup = wire.VerifiedBackup

// DeletedBackup is the result of deleting a backup.
type DeletedBackup = wire.DeletedBackup

// Restore is the progress or the outcome of a restore.
type Restore = wire.Restore

// RestoreHold keeps what a restore has brought back from expiring by time.
type RestoreHold = wire.RestoreHold

// BegunRestore describes a restore that has begun.
type BegunRestore = wire.BegunRestore

var (
	// ErrBackupRuns is wrapped by the error of BeginBackup while the cluster makes another backup.
	ErrBackupRuns = errors.New("another backup runs")
	// ErrBackupFailed is wrapped by the error of AwaitBackup if the cluster has given up the backup.
	ErrBackupFailed = errors.New("the backup has failed")

	errNoBackups = wire.Errorf(wire.UnsupportedVersion, "a broker has an older version of Troupe, which has no backups: upgrade all brokers")
)

// BackupStatus describes the running backup, the last complete one, and the last restore. Like all methods for backups,
// it returns an error that wraps ErrUnsupportedVersion if a broker is too old.
func (cl *Client) BackupStatus(ctx context.Context) (*BackupStatus, error) {
	reply := new(BackupStatus)
	err := cl.askWithRetries(ctx, wire.KindBackupStatus, &wire.Empty{}, reply)
	if wire.Code(err) == wire.InvalidRequest { // the request has no arguments, so the broker does not know its kind
		err = errNoBackups
	}
	if err != nil {
		return nil, fmt.Errorf("ask for the status of backups: %w", err)
	}
	return reply, nil
}

// askAboutBackups sends a request with askOneAtATime, since each copy of the request would use the store. It does not retry
// while another backup runs.
func (cl *Client) askAboutBackups(ctx context.Context, kind wire.Kind, req, reply wire.Message) (repeated bool, err error) {
	return cl.askOneAtATime(ctx, func(limited context.Context, addr string) error {
		_, err := cl.askAddrs(answerContext(ctx, limited, kind), []string{addr}, kind, req, reply)
		switch code := wire.Code(err); {
		case code == wire.ConcurrentTransactions && kind == wire.KindCreateBackup:
			return ErrBackupRuns
		case code == wire.InvalidRequest: // a wrong argument, or an unknown kind
			_, probe := cl.askAddrs(limited, []string{addr}, wire.KindBackupStatus, &wire.Empty{}, new(BackupStatus))
			if wire.Code(probe) == wire.InvalidRequest {
				return errNoBackups
			}
		}
		return err
	})
}

// BeginBackup begins a backup to the brokers' backup.url, and returns its number for AwaitBackup. If the answer of a
// broker is lost, the backup that causes ErrBackupRuns may be the caller's own.
func (cl *Client) BeginBackup(ctx context.Context, b NewBackup) (int64, error) {
	var reply wire.BegunBackup
	if _, err := cl.askAboutBackups(ctx, wire.KindCreateBackup, &b, &reply); err != nil {
		return 0, fmt.Errorf("begin a backup: %w", err)
	}
	return reply.Number, nil
}

// AwaitBackup waits for the end of the backup with a number, and returns the newest complete backup. Meanwhile it calls
// progress, which may be nil. It goes on waiting while no broker answers. The backup also goes on if ctx ends.
func (cl *Client) AwaitBackup(ctx context.Context, number int64, progress func(RunningBackup)) (Backup, error) {
	status, err := cl.watchBackups(ctx, func(s *BackupStatus) bool {
		if s.Running.Number == number && progress != nil {
			progress(s.Running)
		}
		return s.LastNumber >= number || s.Failed.Number >= number // a broker with old metadata knows neither
	})
	switch {
	case err != nil:
		return Backup{}, err
	case status.LastNumber < number:
		return Backup{}, fmt.Errorf("%w: %s", ErrBackupFailed, status.Failed.Why)
	}
	return status.Last, nil
}

// watchBackups asks for the status until done returns true. Temporary errors do not end it.
func (cl *Client) watchBackups(ctx context.Context, done func(*BackupStatus) bool) (*BackupStatus, error) {
	var last error
	for pause := 10 * time.Millisecond; ; pause = min(pause*3/2, 500*time.Millisecond) {
		status, err := cl.BackupStatus(ctx)
		switch {
		case err == nil && done(status):
			return status, nil
		case err != nil && ctx.Err() == nil && !retriable(err) && !errors.Is(err, context.DeadlineExceeded):
			return nil, err
		}
		last = err
		if err := cl.sleep(ctx, pause); err != nil {
			return nil, withLastError(err, last)
		}
	}
}

// ListBackups lists the backups at the brokers' backup.url, also those of other clusters.
func (cl *Client) ListBackups(ctx context.Context) (*BackupList, error) {
	reply := new(BackupList)
	if _, err := cl.askAboutBackups(ctx, wire.KindListBackups, &wire.Empty{}, reply); err != nil {
		return nil, fmt.Errorf("list backups: %w", err)
	}
	return reply, nil
}

// VerifyBackup makes a broker read and check a part of a backup. The id "" stands for the newest backup, and after is ""
// for the first part. To go on, pass Backup.ID and Next of the result, until Next is "".
func (cl *Client) VerifyBackup(ctx context.Context, id, after string) (VerifiedBackup, error) {
	var reply VerifiedBackup
	req := &wire.VerifyBackup{BackupRef: wire.BackupRef{ID: id}, After: after}
	if _, err := cl.askAboutBackups(ctx, wire.KindVerifyBackup, req, &reply); err != nil {
		return VerifiedBackup{}, fmt.Errorf("verify backup: %w", err)
	}
	return reply, nil
}

// DeleteBackup deletes a backup, and the objects that no other backup needs.
func (cl *Client) DeleteBackup(ctx context.Context, id string) (DeletedBackup, error) {
	var reply DeletedBackup
	repeated, err := cl.askAboutBackups(ctx, wire.KindDeleteBackup, &wire.BackupRef{ID: id}, &reply)
	switch {
	case repeated && wire.Code(err) == wire.ResourceNotFound: // the earlier attempt has deleted it
		return DeletedBackup{}, nil
	case err != nil:
		return DeletedBackup{}, fmt.Errorf("delete backup %s: %w", id, err)
	}
	return reply, nil
}

// ResumeDeletions lets a cluster delete tiered records and backups again, after it has noticed another cluster with its id
// in a store. It takes about ten seconds, and fails if the other cluster still answers.
func (cl *Client) ResumeDeletions(ctx context.Context) error {
	if _, err := cl.askAboutBackups(ctx, wire.KindResumeDeletions, &wire.Empty{}, &wire.Empty{}); err != nil {
		return fmt.Errorf("resume deletions: %w", err)
	}
	return nil
}

// NewRestore describes a restore to begin. The zero value restores the whole cluster from the newest backup at the
// brokers' backup.url.
type NewRestore struct {
	URL     string            // place of the backups; "" for backup.url
	Backup  string            // id; "" for the newest backup
	Topic   string            // the only topic to restore; "" for the whole cluster, which must be empty
	As      string            // new name of Topic; "" for the same name
	Configs map[string]string // settings that replace those of the restored topics
}

// BeginRestore begins a restore, or describes it if it runs already. Pass the number in the result to AwaitRestore. If
// the answer of a broker was lost and the restore has ended meanwhile, the result has only Number and Backup.ID.
func (cl *Client) BeginRestore(ctx context.Context, r NewRestore) (BegunRestore, error) {
	before, err := cl.BackupStatus(ctx)
	if err != nil {
		return BegunRestore{}, err
	}
	req := &wire.RestoreBackup{BackupRef: wire.BackupRef{URL: r.URL, ID: r.Backup}, Topic: r.Topic, As: r.As}
	for _, name := range slices.Sorted(maps.Keys(r.Configs)) {
		value := r.Configs[name]
		req.Configs = append(req.Configs, wire.ConfigValue{Name: name, Value: &value})
	}
	var reply BegunRestore
	repeated, err := cl.askAboutBackups(ctx, wire.KindRestoreBackup, req, &reply)
	if err == nil {
		return reply, nil
	}
	if repeated { // the topics of the earlier attempt may be the reason for the refusal
		if after, _ := cl.BackupStatus(ctx); after != nil && after.Restore.Number > before.Restore.Number && r.is(&after.Restore) {
			return BegunRestore{Number: after.Restore.Number, Backup: Backup{ID: after.Restore.Backup}}, nil
		}
	}
	return BegunRestore{}, fmt.Errorf("begin a restore: %w", err)
}

// is reports whether a restore has the source and the target that r asks for.
func (r *NewRestore) is(other *Restore) bool {
	return (r.Backup == "" || r.Backup == other.Backup) && r.Topic == other.Topic && cmp.Or(r.As, r.Topic) == cmp.Or(other.As, other.Topic)
}

// AwaitRestore waits until the restore with a number has ended, or until it needs an operator. It has succeeded unless
// the result has a Failure or is Stopped. Otherwise AwaitRestore is like AwaitBackup.
func (cl *Client) AwaitRestore(ctx context.Context, number int64, progress func(Restore)) (Restore, error) {
	status, err := cl.watchBackups(ctx, func(s *BackupStatus) bool {
		r := &s.Restore
		if r.Number == number && r.Runs() && progress != nil {
			progress(*r)
		}
		return r.Number > number || r.Number == number && (r.Stopped || !r.Runs())
	})
	switch {
	case err != nil:
		return Restore{}, err
	case status.Restore.Number > number:
		return Restore{}, fmt.Errorf("the outcome of restore %d is unknown, because a later restore has begun", number)
	}
	return status.Restore, nil
}

// EndHolds ends all holds in BackupStatus, so that retention applies to the restored records. A later restore gets its own hold.
func (cl *Client) EndHolds(ctx context.Context) error {
	if _, err := cl.askAboutBackups(ctx, wire.KindEndHolds, &wire.Empty{}, &wire.Empty{}); err != nil {
		return fmt.Errorf("end the holds: %w", err)
	}
	return nil
}
