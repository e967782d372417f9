package journal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
)

const (
	// CheckpointFile is the name of the checkpoint in a log directory.
	CheckpointFile = "journal-checkpoint"

	maxCheckpointBytes = 512 << 20 // enough for marks of a million partitions with the longest names
)

// Checkpoint says which entries are live. Unlike other checkpoints, it is no cache: without its marks, a replay could undo a truncation.
type Checkpoint struct {
	Shape // zero if the directory has no journal

	Serial uint64              `json:"serial"`          // rises with each attempt to save
	Tail   Position            `json:"tail"`            // start of the first live frame
	Head   Position            `json:"head"`            // all frames before it are durable; more may follow
	Marks  map[string]Position `json:"marks,omitempty"` // by Entry.Log: end of the last entry to ignore

	// KeepRing means that the journal has ended, but its ring must be set aside instead of being removed.
	KeepRing bool `json:"keep_ring,omitempty"`
}

// Save durably replaces the checkpoint of a log directory.
func (c Checkpoint) Save(fsys disk.FS, dir string) error {
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := disk.ReplaceFile(fsys, filepath.Join(dir, CheckpointFile), withChecksum(body), disk.FilePerm, disk.Durably); err != nil {
		return err
	}
	return saveWitness(fsys, dir, c.Serial)
}

func withChecksum(body []byte) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", body, crc32.Checksum(body, castagnoli))
}

func parseCheckpoint(content []byte) (c Checkpoint, ok bool) {
	body, _, _ := bytes.Cut(content, []byte("\n"))
	if !bytes.Equal(content, withChecksum(body)) || json.Unmarshal(body, &c) != nil {
		return Checkpoint{}, false
	}
	if c.Exists() && !c.valid() || c.Tail < 0 || c.Tail > c.Head || c.Tail%BlockBytes != 0 {
		return Checkpoint{}, false
	}
	return c, true
}
