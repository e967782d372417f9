package metadata

import (
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/wire"
)

// The image says which backup is to be made, and how the last ones have ended. The controller's broker makes the backup. If the
// controller changes, the next one begins the backup again.

// Backups is the state of the backups of a cluster.
type Backups struct {
	Order   BackupOrder // of the newest backup that was begun
	Running bool        // that backup has not ended

	Last       wire.Backup // newest complete backup
	LastNumber int64
	Failed     wire.FailedBackup
	// Base is the id of the last backup that this metadata log has seen end. Only its records are reused. Another backup in the store
	// may come from before a disk was rolled back, and have other records with the same offsets and epochs.
	Base string
	// Place is the backup.url of that backup. It is "" once an operator has deleted all backups with the help of the cluster.
	Place string
}

// NoEarlierBackups is in the failure of a backup that has not found the expected ones.
const NoEarlierBackups = "none of this cluster's earlier backups"

// ExpectedAt reports whether the running backup must find earlier ones at a URL. A store without them is probably the wrong one,
// such as a share that is not mounted. Only after that failure can the operator begin anew with a full backup.
func (b *Backups) ExpectedAt(url string) bool {
	anew := b.Order.Full && strings.Contains(b.Failed.Why, NoEarlierBackups)
	return b.Place == url && !anew
}

// BackupOrder says how a backup is to be made.
type BackupOrder struct {
	BeginBackup

	Number int64
	Began  time.Time
}

// Backups returns the state of the backups. The caller must not change its lists.
func (img *Image) Backups() Backups { return img.backups }

// BeginBackup orders a backup. The reply is a Begun.
type BeginBackup struct {
	wire.CreateBackup

	Token uint64 // random; the controller recognises a repeated command by it
}

// Begun answers a BeginBackup or a BeginRestore.
type Begun struct {
	Err    error
	Number int64
}

// maxExclusions is the largest number of patterns in a BeginBackup.
const maxExclusions = 1000

// Decide implements Command.
func (c BeginBackup) Decide(img *Image, env Env) Decision {
	b := img.backups
	if b.Order.Number != 0 && b.Order.Token == c.Token {
		return Decision{Reply: Begun{Number: b.Order.Number}}
	}
	if err := c.validate(img); err != nil {
		return Decision{Reply: Begun{Err: err}}
	}
	b.Order, b.Running = BackupOrder{c, b.Order.Number + 1, inMillis(env.Now)}, true
	return Decision{Records: []Record{&BackupsChanged{b}}, Reply: Begun{Number: b.Order.Number}}
}

func (c BeginBackup) validate(img *Image) error {
	switch {
	case !img.HasBackups():
		return wire.ErrBackupsNeedUpgrade
	case img.restore.Runs() && img.restore.Topic == "":
		return wire.Errorf(wire.InvalidRequest, "the cluster is being restored: make a backup when the restore has ended")
	case len(c.Exclude) > maxExclusions:
		return wire.Errorf(wire.InvalidRequest, "a backup can leave out at most %d patterns of topics", maxExclusions)
	}
	for _, pattern := range c.Exclude {
		if err := backup.ValidatePattern(pattern); err != nil {
			return err
		}
	}
	if img.backups.Running {
		return wire.Errorf(wire.ConcurrentTransactions, "backup %d is still being made: try again when it has ended", img.backups.Order.Number)
	}
	return nil
}

// HasBackups reports whether the metadata version allows backups and restores.
func (img *Image) HasBackups() bool { return img.metadataVersion() >= versionBackups }

// MayBackUp reports whether the controller would accept a BeginBackup without exclusions.
func (img *Image) MayBackUp() bool {
	return img.HasBackups() && !img.backups.Running && (!img.restore.Runs() || img.restore.Topic != "")
}

// ConfirmBackup writes an entry without a change. After the reply, the image of the sender has all changes that were committed before
// the command was sent. The reply is an error if the backup has ended, or nil.
type ConfirmBackup struct{ Number int64 }

// Decide implements Command.
func (c ConfirmBackup) Decide(img *Image, _ Env) Decision {
	if b := img.backups; !b.Running || b.Order.Number != c.Number {
		return refused(wire.Errorf(wire.InvalidRequest, "backup %d has ended", c.Number))
	}
	return Decision{Records: []Record{&BackupsChanged{img.backups}}}
}

// EndBackup ends a backup, unless it has ended already. The reply is nil.
type EndBackup struct {
	Number  int64
	Made    wire.Backup
	Failure string // "" if the backup is complete
	Place   string // backup.url of the sender
}

// maxFailureBytes limits the text of a failure in the image.
const maxFailureBytes = 2000

// Decide implements Command.
func (c EndBackup) Decide(img *Image, env Env) Decision {
	b := img.backups
	if !b.Running || b.Order.Number != c.Number {
		return Decision{}
	}
	if b.Running = false; c.Failure != "" {
		b.Failed = wire.FailedBackup{Number: c.Number, Time: inMillis(env.Now), Why: shortFailure(c.Failure)}
	} else {
		b.Last, b.Base, b.LastNumber, b.Failed = img.storableBackup(c.Made), c.Made.ID, c.Number, wire.FailedBackup{}
		if img.metadataVersion() >= versionBackupPlace {
			b.Place = c.Place
		}
	}
	return Decision{Records: []Record{&BackupsChanged{b}}}
}

// CorrectLastBackup replaces the newest backup in the image after it was deleted, unless another backup has ended meanwhile. The reply is nil.
type CorrectLastBackup struct {
	Was     string      // id in the image
	Last    wire.Backup // newest backup in the store; zero if there is none
	Emptied bool        // an operator has just deleted the only backup
}

// Decide implements Command.
func (c CorrectLastBackup) Decide(img *Image, _ Env) Decision {
	b := img.backups
	if b.Order.Number == 0 || b.Last.ID != c.Was {
		return Decision{}
	}
	if b.Last = img.storableBackup(c.Last); c.Emptied {
		b.Place = ""
	}
	return Decision{Records: []Record{&BackupsChanged{b}}}
}

// storableBackup returns a backup as the metadata log stores it.
func (img *Image) storableBackup(b wire.Backup) wire.Backup {
	if b.Time = inMillis(b.Time); img.metadataVersion() < versionBackupPlace {
		b.MirroredTopics, b.MirroredNames = 0, ""
	}
	return b
}

// LastBackup returns the newest complete backup. If the metadata version cannot store its mirrored topics, the result has the
// present ones.
func (img *Image) LastBackup() wire.Backup {
	last := img.backups.Last
	if last.ID != "" && len(img.mirrors) > 0 && img.metadataVersion() < versionBackupPlace {
		backup.SetMirrored(&last, img.MirroredNames())
	}
	return last
}

// MirroredNames returns the topics that only a mirror writes, in any order.
func (img *Image) MirroredNames() (names []string) {
	for t := range img.topics.all() {
		if t.mirror.ReadOnly() {
			names = append(names, t.name)
		}
	}
	return names
}

// BackupsChanged replaces the state of the backups.
type BackupsChanged struct{ Backups Backups }

func (*BackupsChanged) kind() Kind { return KindBackupsChanged }

func (r *BackupsChanged) apply(d *draft) error {
	d.backups = r.Backups
	return nil
}

func shortFailure(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxFailureBytes)], "")
}

// inMillis returns a time as the metadata log stores it.
func inMillis(t time.Time) time.Time {
	if t.UnixMilli() <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(t.UnixMilli())
}
