package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/bootstrap"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// Recovery restores the metadata of a cluster from the copy of one broker. This broker becomes the only voter. An operator runs
// the recovery while the broker is stopped, after most voters of the cluster are lost permanently. The method Run has
// these steps:
//
//  1. It writes recovery.json. While this file exists, the broker does not start.
//  2. It copies the metadata log, and keeps the copy.
//  3. It replaces the metadata log in one step. In the new metadata, all brokers are fenced, and no partition has a leader or an ISR:
//     see metadata.Recover.
//  4. It writes the new recovery epoch to meta.json in every directory, and the time of the recovery to recoveries.json.
//  5. It removes recovery.json.
//
// So there is always a complete old or new log, and an interrupted recovery can run again. If the log is damaged, Run renames it
// instead of copying it, and recovers the metadata up to the damage.
type Recovery struct {
	// Found is a summary of the metadata log.
	Found controller.MetadataSurvey
	// Interrupted reports that an earlier recovery was not finished. Then the field Found may already show the recovered metadata.
	Interrupted bool
	// Damage is nil if the whole log can be read. Otherwise it is the error of the read, and the field Found shows the readable part.
	Damage error
	// NewCluster makes the directories a separate cluster, with a new id and without the addresses of the old brokers. The caller
	// sets it before Check.
	NewCluster bool

	opts Options
	dirs []*storage.Dir
	mark savedRecovery
	// salvaged is the path of the damaged log, or "".
	salvaged string
}

// savedRecovery is the content of recovery.json: an unfinished recovery.
type savedRecovery struct {
	DirectoryID   string `json:"directory_id"` // id of the first directory; a file with another id is a copy from elsewhere and is ignored
	RecoveryEpoch uint32 `json:"recovery_epoch"`
	KeptAs        string `json:"kept_as"`                  // name of the old log
	NewClusterID  string `json:"new_cluster_id,omitempty"` // id that the cluster gets; "" if it keeps its id
}

// PrepareRecovery opens, locks and reads the log directories of a stopped broker. The directory with the metadata must be the
// first. Close unlocks the directories.
func PrepareRecovery(data []string, opts Options) (*Recovery, error) {
	r := &Recovery{opts: opts.complete()}
	err := r.open(data)
	if err == nil {
		err = r.survey()
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// open opens the directories, and reads recovery.json of an unfinished recovery.
func (r *Recovery) open(data []string) (err error) {
	if r.dirs, err = r.opts.openAllStopped(data); err != nil {
		return err
	}
	if r.mark, err = loadRecovery(r.opts.FS, r.dirs[0]); err != nil {
		return err
	}
	return checkOneBroker(r.dirs, r.mark.NewClusterID)
}

// openAllStopped opens the directories of a stopped broker. It creates none. The caller closes the returned
// directories, also after an error.
func (o Options) openAllStopped(data []string) (dirs []*storage.Dir, err error) {
	for _, path := range data {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return dirs, fmt.Errorf("log directory %s: %w", path, err)
		}
		if _, err := o.FS.Stat(filepath.Join(absolute, "meta.json")); err != nil {
			return dirs, fmt.Errorf("%s is no log directory of a broker, because its meta.json cannot be read: %w", path, err)
		}
		dir, err := o.openStopped(absolute, path)
		if err != nil {
			return dirs, err
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}

// checkOneBroker returns an error if the directories belong to different brokers. If the directories are about to get
// the cluster id newID, some of them may have it already.
func checkOneBroker(dirs []*storage.Dir, newID string) error {
	first := dirs[0].Identity()
	for _, d := range dirs[1:] {
		other := d.Identity()
		sameCluster := other.ClusterID == first.ClusterID || newID != "" && (other.ClusterID == newID || first.ClusterID == newID)
		if !other.Blank() && (!sameCluster || other.BrokerID != first.BrokerID) {
			return fmt.Errorf("%s belongs to broker %d of cluster %s, and %s to broker %d of cluster %s: name the directories of one broker",
				dirs[0].Path(), first.BrokerID, first.ClusterID, d.Path(), other.BrokerID, other.ClusterID)
		}
	}
	return nil
}

// survey reads the metadata log.
func (r *Recovery) survey() error {
	var err error
	r.Interrupted = r.mark.RecoveryEpoch > 0
	inUse := r.logName(metadataLogDir)
	if _, err = r.opts.FS.Stat(inUse); err == nil {
		if r.Found, err = controller.SurveyMetadata(r.opts.FS, r.dirs[0]); err == nil {
			return nil
		}
	}
	switch _, noCopy := r.opts.FS.Stat(r.logName(r.mark.KeptAs)); {
	case r.Interrupted && noCopy == nil: // the earlier recovery has renamed the damaged log, but not completed the new one
		r.salvaged = r.logName(r.mark.KeptAs)
	case errors.As(err, new(*wal.DamageError)):
		r.salvaged = inUse
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s has no metadata ("+metadataLogDir+"): give the --data directories in the same order as for the command \"troupe broker\"; "+
			"if the metadata is lost, "+noMetadataRemedy, r.dirs[0].Path())
	case errors.Is(err, controller.ErrEmptyLog):
		return fmt.Errorf("no metadata can be read in %s: %w; "+noMetadataRemedy, r.dirs[0].Path(), err)
	default:
		return fmt.Errorf("read the metadata in %s: %w", r.dirs[0].Path(), err)
	}
	r.Damage = err
	r.Found, err = controller.SurveySalvage(r.opts.FS, r.dirs[0], r.salvaged)
	if err == nil && r.Found.Blank && r.knowsOtherBrokers() { // the others would give up their metadata for an empty cluster
		err = cmp.Or(r.Damage, controller.ErrEmptyLog)
	}
	if err != nil {
		return fmt.Errorf("no metadata can be read in %s: %w; "+noMetadataRemedy, r.dirs[0].Path(), err)
	}
	return nil
}

const noMetadataRemedy = "use the directory of another broker, or restore " + metadataLogDir + " from a backup; " +
	"without either, keep this directory, which has the records, and start a new cluster in an empty one: " +
	`REPAIRING.md says under "Directories end in -stray" how to bring the records back`

// knowsOtherBrokers returns whether the directory has addresses of other brokers, or may have had some.
func (r *Recovery) knowsOtherBrokers() bool {
	var peers savedPeers
	if err := readJSON(r.opts.FS, filepath.Join(r.dirs[0].Path(), peersFile), &peers); err != nil {
		return true
	}
	for _, b := range peers.Brokers {
		if b.ID != r.Found.Broker {
			return true
		}
	}
	return false
}

// loadRecovery returns the unfinished recovery of a directory, or the zero value.
func loadRecovery(fsys disk.FS, dir *storage.Dir) (savedRecovery, error) {
	var mark savedRecovery
	if err := readJSON(fsys, filepath.Join(dir.Path(), recoveryFile), &mark); err != nil {
		return savedRecovery{}, fmt.Errorf("%w: a recovery was not finished; remove this file, and run \"troupe cluster recover\" again", err)
	}
	if mark.DirectoryID != dir.Identity().DirectoryID {
		return savedRecovery{}, nil
	}
	return mark, nil
}

// logName returns the path of a metadata log in the first directory. The given name may come from recovery.json, which
// anybody can edit. So only the last element of this name is used.
func (r *Recovery) logName(name string) string {
	return filepath.Join(r.dirs[0].Path(), filepath.Base(name))
}

// Check returns an error if the cluster does not need a recovery. It asks all brokers whose addresses the directory has.
func (r *Recovery) Check(ctx context.Context) error {
	voters := r.Found.Voters
	switch {
	case r.Interrupted && r.NewCluster && r.mark.NewClusterID == "":
		return errors.New("an earlier recovery without --new-cluster was not finished: finish it first, and then run the command again with --new-cluster")
	case r.Interrupted, r.NewCluster:
		return nil
	case r.Damage == nil && len(voters) == 1 && voters[0] == r.Found.Broker:
		return fmt.Errorf("broker %d is the only voter of its cluster, so it needs no other broker: just start it", r.Found.Broker)
	}
	members := slices.Clone(r.Found.Members)
	var peers savedPeers
	if err := readJSON(r.opts.FS, filepath.Join(r.dirs[0].Path(), peersFile), &peers); err == nil && peers.ClusterID == r.Found.ClusterID {
		for _, b := range peers.Brokers {
			members = append(members, wire.Member{Broker: b.ID, Address: b.Address})
		}
	}
	addresses := make([]string, len(members))
	for i, m := range members {
		addresses[i] = m.Address
	}
	self := wire.Hello{
		Protocol: wire.HelloProtocol, ClusterID: r.Found.ClusterID, RecoveryEpoch: uint64(r.Found.RecoveryEpoch),
		Broker: wire.NoBroker, Known: wire.NoBroker,
	}
	s := survey{client: helloClient{dialer: r.opts.Dialer}, self: self, now: r.opts.Now, limit: 2 * helloTimeout, findSecured: true}
	answers := s.run(ctx, addresses)
	history := loadHistory(r.opts, r.dirs[0])
	history.describe(&self)
	return cmp.Or(ctx.Err(), bootstrap.CheckRecovery(self, voters, members, answers))
}

// maxSkippedEpochs limits the recovery epochs that a recovery skips, since each one uses up leader epochs.
const maxSkippedEpochs = 16

// nextEpoch returns the recovery epoch of the result. It skips the epoch of a refused recovery: if that copy still ran
// with the same epoch, its brokers would link to those of this recovery.
func (r *Recovery) nextEpoch() uint32 {
	refused := loadHistory(r.opts, r.dirs[0]).Refused.RecoveryEpoch
	epoch := uint64(r.Found.RecoveryEpoch)
	return uint32(min(max(epoch, refused), epoch+maxSkippedEpochs)) + 1
}

// Run recovers the cluster, or continues an unfinished recovery. It returns the path of the old log.
func (r *Recovery) Run() (kept string, err error) {
	mark := filepath.Join(r.dirs[0].Path(), recoveryFile)
	if !r.Interrupted {
		r.mark = savedRecovery{
			DirectoryID: r.dirs[0].Identity().DirectoryID, RecoveryEpoch: r.nextEpoch(),
			KeptAs: metadataLogDir + "-" + strconv.FormatInt(r.opts.Now().UnixMilli(), 10) + "-before-recovery",
		}
		if r.NewCluster {
			r.mark.NewClusterID = newUUID()
		}
		if err := writeJSON(r.opts.FS, mark, r.mark); err != nil {
			return "", fmt.Errorf("begin the recovery: %w", err)
		}
	}
	kept = r.logName(r.mark.KeptAs)
	if r.Found.RecoveryEpoch < r.mark.RecoveryEpoch {
		if err := r.keep(kept); err != nil {
			return "", fmt.Errorf("keep the metadata log as %s: %w", kept, err)
		}
		target := controller.RecoveryTarget{MinEpoch: r.mark.RecoveryEpoch, ClusterID: r.mark.NewClusterID}
		if r.salvaged != "" {
			r.Found, err = controller.RecoverSalvage(r.opts.FS, r.dirs, kept, target)
		} else {
			r.Found, err = controller.RecoverMetadata(r.opts.FS, r.dirs, target)
		}
		if err != nil {
			return "", err
		}
	}
	if err := raiseRecoveryEpoch(r.dirs, uint64(r.mark.RecoveryEpoch)); err != nil {
		return "", err
	}
	if r.mark.NewClusterID != "" {
		if err := moveToCluster(r.opts.FS, r.dirs, r.mark.NewClusterID); err != nil {
			return "", err
		}
	}
	history := savedHistory{ClusterID: r.Found.ClusterID, RecoveryEpoch: uint64(r.mark.RecoveryEpoch), RecoveredAt: r.opts.Now().UnixMilli()}
	if err := writeJSON(r.opts.FS, filepath.Join(r.dirs[0].Path(), historyFile), history); err != nil {
		return "", err
	}
	return kept, removeFile(r.opts.FS, mark)
}

// moveToCluster removes the addresses of the old cluster, and writes another cluster id to all directories. The first
// directory is written last, so its id shows that the work is complete.
func moveToCluster(fsys disk.FS, dirs []*storage.Dir, clusterID string) error {
	if dirs[0].Identity().ClusterID != clusterID {
		if err := removeFile(fsys, filepath.Join(dirs[0].Path(), peersFile)); err != nil {
			return err
		}
	}
	for _, d := range slices.Backward(dirs) {
		identity := d.Identity()
		if identity.Blank() || identity.ClusterID == clusterID {
			continue
		}
		identity.ClusterID = clusterID
		if err := d.SaveIdentity(identity); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path(), err)
		}
	}
	return nil
}

// keep preserves the old log under another name. An undamaged log stays in use until it is replaced in one step.
func (r *Recovery) keep(as string) error {
	inUse := r.logName(metadataLogDir)
	switch r.salvaged {
	case "":
		return wal.Copy(r.opts.FS, inUse, as)
	case inUse:
		if err := r.opts.FS.Rename(inUse, as); err != nil {
			return err
		}
	default: // an interrupted recovery has already renamed the damaged log; the log in use is its incomplete result
		if err := r.opts.FS.RemoveAll(inUse); err != nil {
			return err
		}
	}
	return r.opts.FS.SyncDir(r.dirs[0].Path())
}

// raiseRecoveryEpoch writes a recovery epoch to all directories with a lower epoch.
func raiseRecoveryEpoch(dirs []*storage.Dir, epoch uint64) error {
	for _, d := range dirs {
		identity := d.Identity()
		if identity.Blank() || identity.RecoveryEpoch >= epoch {
			continue
		}
		identity.RecoveryEpoch = epoch
		if err := d.SaveIdentity(identity); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path(), err)
		}
	}
	return nil
}

// Close closes and unlocks the directories.
func (r *Recovery) Close() error { return closeDirectories(r.dirs) }
