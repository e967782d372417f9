package storage

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

const metaFile = "meta.json"

// The data formats, which are the values of Identity.Version.
const (
	firstFormat   = 1 // the format of a new directory, so that a broker that joins during an upgrade can go back
	journalFormat = 2 // the directory has a journal-checkpoint, and may have a journal
	changesFormat = 3 // like journalFormat, and its checkpoints may have files of changes
)

// Identity is the content of meta.json. A directory without a cluster id is blank: it may join any cluster.
type Identity struct {
	Version       int           `json:"version"`
	DirectoryID   string        `json:"directory_id"` // 22 characters; random
	ClusterID     string        `json:"cluster_id"`
	BrokerID      wire.BrokerID `json:"broker_id"`
	RaftID        uint64        `json:"raft_id"`        // id under which the broker votes in the metadata quorum; 0: none yet
	RecoveryEpoch uint64        `json:"recovery_epoch"` // raised when an operator recovers a cluster that lost its quorum
	// Replaces is the id of the lost directory that an operator has replaced with this one.
	Replaces string `json:"replaces,omitempty"`
}

// Blank returns whether the directory belongs to no cluster.
func (id Identity) Blank() bool { return id.ClusterID == "" }

func newIdentity() Identity {
	var uuid [16]byte
	_, _ = rand.Read(uuid[:]) // never fails
	return Identity{
		Version:     firstFormat,
		DirectoryID: base64.RawURLEncoding.EncodeToString(uuid[:]),
		BrokerID:    wire.NoBroker,
	}
}

// ReadIdentity reads meta.json. The error is fs.ErrNotExist if the file is missing: the directory is new, or its disk is
// not mounted.
func ReadIdentity(fsys disk.FS, dir string) (Identity, error) {
	name := filepath.Join(dir, metaFile)
	content, err := disk.ReadFile(fsys, name, 1<<20)
	if err != nil {
		return Identity{}, err
	}
	id, err := parseIdentity(content)
	if err != nil {
		return Identity{}, fmt.Errorf("read %s: %w", name, err)
	}
	return id, nil
}

// ErrIdentityLost is in the error for a log directory whose meta.json is damaged, or missing although there are partitions.
var ErrIdentityLost = errors.New("the directory has lost its identity")

// checksumField is the field of meta.json with the checksum of the other fields. Older versions ignore it, and write the
// file without it.
const checksumField = "crc32c"

// identityChecksums returns the checksum that a meta.json has, or "", and the checksum that it should have. The layout of
// the file does not matter, and fields of newer versions count, too.
func identityChecksums(content []byte) (has, want string, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(content, &fields); err != nil {
		return "", "", err
	}
	has = strings.Trim(string(fields[checksumField]), `"`)
	delete(fields, checksumField)
	compact, err := json.Marshal(fields) // sorted by key
	return has, fmt.Sprintf("%08x", crc32.Checksum(compact, crc32.MakeTable(crc32.Castagnoli))), err
}

func parseIdentity(content []byte) (Identity, error) {
	var id Identity
	has, want, err := identityChecksums(content)
	if err == nil {
		err = json.Unmarshal(content, &id)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrIdentityLost, err)
	}
	if has != "" && has != want {
		return Identity{}, fmt.Errorf("%w: the checksum does not match (if you are sure of all values, remove the line with %q)",
			ErrIdentityLost, checksumField)
	}
	if id.Version < firstFormat || id.Version > changesFormat {
		return Identity{}, fmt.Errorf("version %d is not supported: this program supports versions up to %d", id.Version, changesFormat)
	}
	if id.DirectoryID == "" {
		return Identity{}, fmt.Errorf("%w: directory_id is missing", ErrIdentityLost)
	}
	return id, nil
}

func saveIdentity(fsys disk.FS, dir string, id Identity) error {
	content, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	_, checksum, err := identityChecksums(content)
	if err != nil {
		return err
	}
	// The checksum is the first field, so that the file stays valid JSON without its line.
	content = fmt.Appendf(nil, "{\n  %q: %q,%s", checksumField, checksum, content[1:])
	return writeFileAtomically(fsys, filepath.Join(dir, metaFile), append(content, '\n'), disk.Durably)
}

// writeFileAtomically calls disk.ReplaceFile with the usual permissions.
func writeFileAtomically(fsys disk.FS, name string, content []byte, durable bool) error {
	return disk.ReplaceFile(fsys, name, content, disk.FilePerm, durable)
}
