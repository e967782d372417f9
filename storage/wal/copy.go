package wal

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Copy copies the directory of a metadata log that no process uses. It copies each file as it is, damaged or not.
// The copy appears only when it is complete and durable. If the target already exists, Copy does nothing.
func Copy(fsys disk.FS, from, to string) error {
	if _, err := fsys.Stat(to); !disk.IsMissing(err) {
		return err
	}
	unfinished := to + disk.TmpSuffix
	if err := fsys.RemoveAll(unfinished); err != nil {
		return err
	}
	if err := fsys.MkdirAll(unfinished, dirPerm); err != nil {
		return err
	}
	entries, err := fsys.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			continue // not a file of the WAL
		}
		if err := copyFile(fsys, filepath.Join(from, e.Name()), filepath.Join(unfinished, e.Name())); err != nil {
			return err
		}
	}
	if err := fsys.SyncDir(unfinished); err != nil {
		return err
	}
	if err := fsys.Rename(unfinished, to); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(to))
}

// copyFile durably copies a file.
func copyFile(fsys disk.FS, from, to string) (err error) {
	source, size, err := disk.OpenToRead(fsys, from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	target, err := fsys.OpenFile(to, os.O_RDWR|os.O_CREATE|os.O_TRUNC, filePerm)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	if _, err := io.Copy(io.NewOffsetWriter(target, 0), io.NewSectionReader(source, 0, size)); err != nil {
		return err
	}
	return target.Sync()
}
