package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// State files beside the metadata log, in the first log directory.
const (
	// peersFile caches the addresses of the other brokers. One correct address is enough for a starting broker to find all
	// others again.
	peersFile = "peers.json"
	// bootstrapFile exists while the broker founds, joins or leaves a cluster. After an interruption, the broker continues
	// with the cluster in this file. The file also allows a founding or joining broker to start without a metadata log.
	// For a broker that already belongs to a cluster, a missing metadata log is an error.
	bootstrapFile = "beginning.json"
	// quorumFile exists if this broker uses Kafka's controller settings (quorum_join.go). These settings give the broker its
	// cluster address and the list of brokers to join. They are usually in a server.properties file of Kafka. The broker creates
	// quorumFile only if its first directory is new.
	quorumFile = "meeting.json"
	// imageFile exists if the broker has followed the conventions of Kafka's images since its first start (cmd/config/upgraded.go).
	imageFile = config.ImageFile
	// directoriesFile lists the directories that the broker has used.
	directoriesFile = "directories.json"
	// recoveryFile exists while "troupe cluster recover" runs, and after it was interrupted.
	recoveryFile = "recovery.json"
	// historyFile has the time of the last recovery of the cluster, and the last recovery that this broker has refused. It
	// exists only after one of the two.
	historyFile = "recoveries.json"
	// storesFile has the settings for the stores of listeners that were changed at run time (listener_stores.go). It can contain
	// passwords, so only its owner may read it.
	storesFile = config.StoresFile

	maxStateFileBytes = 1 << 20
)

type savedPeers struct {
	ClusterID string        `json:"cluster_id"`
	Brokers   []savedBroker `json:"brokers"`
	Own       string        `json:"own_cluster_address,omitempty"` // address at which this directory was last used
}

type savedBroker struct {
	ID      wire.BrokerID `json:"broker_id"`
	Address string        `json:"cluster_address"`
}

// savedBootstrap is the content of bootstrapFile.
type savedBootstrap struct {
	ClusterID   string `json:"cluster_id"`
	DirectoryID string `json:"directory_id"` // id of the first directory; a file with another id is a copy from elsewhere and is ignored
	Founding    bool   `json:"founding"`
	Yielding    bool   `json:"yielding"` // whether the broker leaves the cluster that it has founded
	Join        string `json:"join"`     // address of a broker in the cluster that this broker joins instead; only with Yielding or RecoveryEpoch
	// RecoveryEpoch is the new recovery epoch of the cluster if the cluster was recovered without this broker, and otherwise 0.
	RecoveryEpoch uint64 `json:"recovery_epoch"`
}

// readJSON reads a state file into value. It leaves value unchanged if the file does not exist.
func readJSON(fsys disk.FS, name string, value any) error {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // nothing was written
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size > maxStateFileBytes {
		return fmt.Errorf("%s has %d bytes, but at most %d are expected", name, size, maxStateFileBytes)
	}
	content := make([]byte, size)
	if _, err := f.ReadAt(content, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := json.Unmarshal(content, value); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	return nil
}

// writeJSON replaces a state file. After a crash, the file has the old or the new content.
func writeJSON(fsys disk.FS, name string, value any) error {
	return writeJSONWithMode(fsys, name, value, disk.FilePerm)
}

func writeJSONWithMode(fsys disk.FS, name string, value any, mode fs.FileMode) error {
	content, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return disk.ReplaceFile(fsys, name, append(content, '\n'), mode, disk.Durably)
}

// removeFile removes a state file durably.
func removeFile(fsys disk.FS, name string) error {
	if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}
