package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Yielding makes a stopped broker give up its metadata, and join another cluster with its partitions. The other cluster is
// a recovery that the broker has refused, or a new cluster that an operator has made from a copy of another broker.
type Yielding struct {
	Broker    wire.BrokerID
	ClusterID string // cluster that the broker joins
	Join      string // address of a broker of the refused recovery; "" for a new cluster

	opts  Options
	dirs  []*storage.Dir
	epoch uint64 // recovery epoch of the refused recovery
}

// PrepareYielding opens and locks the log directories of a stopped broker. The parameter newCluster is the id of a new
// cluster, or "" for the recovery that the broker has refused. Close unlocks the directories.
func PrepareYielding(data []string, newCluster string, opts Options) (*Yielding, error) {
	y := &Yielding{ClusterID: newCluster, opts: opts.complete()}
	if err := y.open(data); err != nil {
		return nil, errors.Join(err, y.Close())
	}
	return y, nil
}

func (y *Yielding) open(data []string) (err error) {
	if y.ClusterID != "" && len(y.ClusterID) != len(newUUID()) {
		return fmt.Errorf("%.100q is no cluster id: give the id that \"troupe cluster recover --new-cluster\" has printed", y.ClusterID)
	}
	if y.dirs, err = y.opts.openAllStopped(data); err != nil {
		return err
	}
	first := y.dirs[0].Identity()
	y.Broker = first.BrokerID
	if err := checkOneBroker(y.dirs, y.ClusterID); err != nil {
		return err
	}
	if first.Blank() || !y.has(metadataLogDir) && !y.has(bootstrapFile) {
		return fmt.Errorf("%s has no metadata ("+metadataLogDir+"): "+
			"give the --data directories in the same order as for the command \"troupe broker\"", data[0])
	}
	if y.ClusterID != "" {
		return nil
	}
	refused := loadHistory(y.opts, y.dirs[0]).Refused
	if refused.RecoveryEpoch <= first.RecoveryEpoch {
		return fmt.Errorf("broker %d has refused no recovery: it joins a recovered cluster by itself once all brokers that refuse it have yielded; "+
			"if this broker belongs to the recovered cluster, see \"troupe cluster yield --help\"", first.BrokerID)
	}
	y.ClusterID, y.Join, y.epoch = first.ClusterID, refused.Address, refused.RecoveryEpoch
	return nil
}

// has reports whether the first directory has a file.
func (y *Yielding) has(name string) bool {
	_, err := y.opts.FS.Stat(filepath.Join(y.dirs[0].Path(), name))
	return !errors.Is(err, fs.ErrNotExist)
}

// Run changes the directories. After an interruption, it can run again.
func (y *Yielding) Run() error {
	first := y.dirs[0]
	name := filepath.Join(first.Path(), bootstrapFile)
	if y.epoch > 0 {
		return writeJSON(y.opts.FS, name, joiningRecovery(first, y.epoch, y.Join)) // the next start does the rest
	}
	if identity := first.Identity(); identity.ClusterID != y.ClusterID {
		if err := writeJSON(y.opts.FS, name, savedBootstrap{ClusterID: y.ClusterID, DirectoryID: identity.DirectoryID}); err != nil {
			return err
		}
		if y.has(metadataLogDir) {
			if _, _, err := controller.SetAsideMetadataLog(y.opts.FS, y.dirs, y.opts.Now()); err != nil {
				return fmt.Errorf("rename the metadata log: %w", err)
			}
		}
	}
	return moveToCluster(y.opts.FS, y.dirs, y.ClusterID)
}

// Close closes and unlocks the directories.
func (y *Yielding) Close() error { return closeDirectories(y.dirs) }
