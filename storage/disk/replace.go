package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Values for durable, a parameter of ReplaceFile. After a crash of the process, the file has its old or its
// new content in either case. After a power cut, this is certain only for a durable write.
const (
	Durably    = true
	NotDurably = false
)

// TmpSuffix ends the name of a file or directory that is not complete yet. A crash can leave one behind.
const TmpSuffix = ".tmp"

// ReplaceFile creates or replaces a file atomically: it writes content to a temporary file and renames it.
func ReplaceFile(fsys FS, name string, content []byte, perm fs.FileMode, durable bool) (err error) {
	tmp := name + TmpSuffix
	f, err := fsys.OpenFile(tmp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil && durable {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if err := fsys.Rename(tmp, name); err != nil {
		return err
	}
	if durable {
		return fsys.SyncDir(filepath.Dir(name))
	}
	return nil
}
