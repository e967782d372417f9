package virtual

import (
	"errors"
	"io"
	"os"
	"path"
	"strings"
	"testing/synctest"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Files is a copy of a data directory, with the contents by their paths in it.
type Files map[string][]byte

// IsDirectory reports whether a path in Files is a directory: it ends with a slash, or is empty for the data directory itself.
func IsDirectory(name string) bool { return name == "" || strings.HasSuffix(name, "/") }

// Disk returns the file system of the machine, without faults. It is valid until the next start, kill or power cut.
func (b *Broker) Disk() disk.FS {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.disk
}

// Copy returns the files of a data directory. If the broker runs, they are all from one moment, as in a snapshot of its machine.
func (b *Broker) Copy(data string) Files {
	synctest.Wait()
	files := Files{}
	if err := files.read(b.Disk(), data, ""); err != nil {
		b.world.T.Fatal(err)
	}
	return files
}

func (files Files) read(fsys disk.FS, data, name string) error {
	if !IsDirectory(name) {
		f, err := fsys.OpenFile(path.Join(data, name), os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		files[name], err = io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
		return errors.Join(err, f.Close())
	}
	files[name] = nil
	entries, err := fsys.ReadDir(path.Join(data, name))
	for _, e := range entries {
		child := name + e.Name()
		if e.IsDir() {
			child += "/"
		}
		err = errors.Join(err, files.read(fsys, data, child))
	}
	return err
}

// Restore replaces a data directory of a stopped broker durably. Without files, the directory is missing afterwards.
func (b *Broker) Restore(data string, files Files) {
	disk := b.Disk()
	err := disk.RemoveAll(data)
	for name, content := range files {
		dir, _ := path.Split(name)
		err = errors.Join(err, disk.MkdirAll(path.Join(data, dir), 0o755))
		if !IsDirectory(name) {
			err = errors.Join(err, writeFile(disk, path.Join(data, name), content))
		}
	}
	for name := range files {
		if IsDirectory(name) {
			err = errors.Join(err, disk.SyncDir(path.Join(data, name)))
		}
	}
	if err := errors.Join(err, disk.SyncDir(path.Dir(data))); err != nil {
		b.world.T.Fatal(err)
	}
}

func writeFile(fsys disk.FS, name string, content []byte) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Sync(), f.Close())
}
