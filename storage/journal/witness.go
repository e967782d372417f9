package journal

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
)

// witnessFile has two parts, each with a checksum. A missing or invalid part proves nothing, so the file is overwritten in place.
//
// The first part repeats the serial number of a durable checkpoint. It reveals that the ring and the checkpoint were both replaced by
// older copies, which agree with each other.
//
// The second part has the end of the newest durable frame, and is written without a sync. After a kill, it reveals that a last frame
// is damaged rather than torn. The segments may lack the records of that frame, because they have waited in memory.
const (
	witnessFile = ".serial"
	serialBytes = 12
	headBytes   = 20
)

// witness is the content of witnessFile. Its fields are zero if they are unknown.
type witness struct {
	serial uint64
	salt   uint64 // of the ring that has the head
	head   Position
}

func openWitness(fsys disk.FS, dir string) (disk.File, error) {
	return fsys.OpenFile(filepath.Join(dir, witnessFile), os.O_RDWR|os.O_CREATE, disk.FilePerm)
}

func saveWitness(fsys disk.FS, dir string, serial uint64) error {
	content := binary.BigEndian.AppendUint64(make([]byte, 4, serialBytes), serial)
	setChecksum(content)
	f, err := openWitness(fsys, dir)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(content, 0); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// witnessHead notes that the frames up to a position are durable.
func (r *Ring) witnessHead(head Position) error {
	content := r.witnessed[:]
	binary.BigEndian.PutUint64(content[4:], r.Salt)
	binary.BigEndian.PutUint64(content[12:], uint64(head))
	setChecksum(content)
	_, err := r.witness.WriteAt(content, serialBytes)
	return err
}

func readWitness(fsys disk.FS, dir string) (w witness) {
	content, err := disk.ReadFile(fsys, filepath.Join(dir, witnessFile), BlockBytes)
	if err != nil || len(content) < serialBytes {
		return w
	}
	if hasChecksum(content[:serialBytes]) {
		w.serial = binary.BigEndian.Uint64(content[4:])
	}
	if rest := content[serialBytes:]; len(rest) >= headBytes && hasChecksum(rest[:headBytes]) {
		w.salt = binary.BigEndian.Uint64(rest[4:])
		w.head = Position(binary.BigEndian.Uint64(rest[12:]))
	}
	return w
}

// durableHead returns the position up to which the frames of a checkpoint's ring are known to be durable.
func (w witness) durableHead(c Checkpoint) Position {
	if w.salt != c.Salt {
		return c.Head
	}
	return max(c.Head, w.head)
}
