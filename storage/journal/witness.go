package journal

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
)

// witnessFile repeats the serial number of a durable checkpoint. It reveals that the ring and the checkpoint were both replaced by
// older copies, which agree with each other. A missing or invalid witness proves nothing, so the file is overwritten in place.
const (
	witnessFile  = ".serial"
	witnessBytes = 12
)

func saveWitness(fsys disk.FS, dir string, serial uint64) error {
	content := binary.BigEndian.AppendUint64(make([]byte, 4, witnessBytes), serial)
	setChecksum(content)
	f, err := fsys.OpenFile(filepath.Join(dir, witnessFile), os.O_RDWR|os.O_CREATE, disk.FilePerm)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(content, 0); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// readWitness returns 0 if the file cannot be used.
func readWitness(fsys disk.FS, dir string) (serial uint64) {
	content, err := disk.ReadFile(fsys, filepath.Join(dir, witnessFile), BlockBytes)
	if err != nil || len(content) < witnessBytes || !hasChecksum(content[:witnessBytes]) {
		return 0
	}
	return binary.BigEndian.Uint64(content[4:])
}
