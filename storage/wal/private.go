package wal

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
)

// The metadata log has the SCRAM keys of all Kafka users. So on the machine, only the user that runs the broker may read it.
// The files of partitions stay readable for all users of the machine, so that operators can use Kafka's tools.
const (
	filePerm fs.FileMode = 0o600
	dirPerm  fs.FileMode = 0o700
)

// restrict removes the permissions of other users from the metadata log, and from old metadata logs beside it. Earlier
// versions created these files readable for all users.
func (w *WAL) restrict() error {
	fsys, ok := w.fsys.(disk.PermissionFS)
	if !ok {
		return nil
	}
	parent := filepath.Dir(w.dir)
	beside, err := w.fsys.ReadDir(parent)
	for _, e := range beside {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), filepath.Base(w.dir)) {
			continue
		}
		dir := filepath.Join(parent, e.Name())
		files, listErr := w.fsys.ReadDir(dir)
		err = errors.Join(err, listErr)
		if !slices.ContainsFunc(files, func(f fs.DirEntry) bool { return strings.HasSuffix(f.Name(), segmentSuffix) }) {
			continue // not a metadata log, but for example a partition
		}
		err = errors.Join(err, restrictEntry(fsys, parent, e))
		for _, f := range files {
			if f.Type().IsRegular() {
				err = errors.Join(err, restrictEntry(fsys, dir, f))
			}
		}
	}
	return err
}

func restrictEntry(fsys disk.PermissionFS, dir string, e fs.DirEntry) error {
	const others fs.FileMode = 0o077
	info, err := e.Info()
	if err != nil || info.Mode()&others == 0 {
		return err
	}
	return fsys.Chmod(filepath.Join(dir, e.Name()), info.Mode()&^others)
}
