package certs

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// File is a new file.
type File struct {
	Path    string
	Content []byte
	Private bool // only the owner may read it
}

// Create writes new files: all of them or, after an error, none. It never overwrites a file.
func Create(files ...File) error {
	for i, file := range files {
		err := file.create()
		if err == nil {
			continue
		}
		if errors.Is(err, fs.ErrExist) {
			err = fmt.Errorf("%s exists already and is not overwritten; remove it, or choose another directory", file.Path)
		}
		for _, created := range files[:i] {
			err = errors.Join(err, os.Remove(created.Path))
		}
		return err
	}
	return nil
}

func (f File) create() error {
	mode := os.FileMode(0o644)
	if f.Private {
		mode = 0o600
	}
	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(f.Content)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Path))
	}
	return nil
}

// Replace writes files that may exist, and follows symbolic links. A reader finds the whole old or the whole new content
// of each file, also after a crash. No file changes until all contents are on the disk; then they change in their order.
func Replace(files ...File) error {
	staged, targets := slices.Clone(files), make([]string, len(files))
	for i, file := range files {
		resolved, _ := filepath.EvalSymlinks(file.Path) // "" for a missing file
		targets[i] = cmp.Or(resolved, file.Path)
		staged[i].Path = targets[i] + ".new-" + rand.Text()
	}
	err := Create(staged...)
	if err != nil {
		return err
	}
	for i, file := range staged {
		if err == nil && !file.Private { // whatever the umask is, a broker that runs as another user must still read it
			err = os.Chmod(file.Path, 0o644)
		}
		if err == nil {
			err = os.Rename(file.Path, targets[i])
		}
		if err != nil {
			err = errors.Join(err, os.Remove(file.Path))
		}
	}
	return err
}
