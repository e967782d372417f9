package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
)

// syncs is the number of writes with which measureSync measures the speed of a disk.
const syncs = 9

// ReadMachine collects the facts about this machine. The parameters "files" and "memory" are this process's limits for open
// files and for memory. If no memory limit is set, "memory" is the size of the machine's memory, and "limited" is false. ReadMachine
// writes and removes a small file in each directory. If a directory does not exist, ReadMachine checks the parent in which a broker
// would create the directory.
func ReadMachine(directories []string, files int, memory int64, limited bool, now func() time.Time) *Machine {
	m := &Machine{Files: files, Memory: memory, Limited: limited}
	m.Clock = Clock()
	for _, path := range directories {
		m.Disks = append(m.Disks, readDisk(path, now))
		m.Strays = append(m.Strays, storage.FindStrays(disk.OSFS{}, path)...)
	}
	return m
}

func readDisk(path string, now func() time.Time) Disk {
	d := Disk{Path: path, Journal: storage.InspectJournal(disk.OSFS{}, path).Damage}
	existing, err := filepath.Abs(path)
	if err != nil {
		d.Err = err
		return d
	}
	for {
		info, err := os.Stat(existing)
		parent := filepath.Dir(existing)
		if errors.Is(err, fs.ErrNotExist) && parent != existing {
			existing = parent
			continue
		}
		if err == nil && !info.IsDir() {
			err = errors.New(existing + " is a file")
		}
		if err != nil {
			d.Err = err
			return d
		}
		break
	}
	d.FileSystem = disk.FileSystemType(existing)
	d.readVolume(existing)
	d.Sync, d.Err = measureSync(existing, now)
	return d
}

// measureSync returns the median time of a small write with fsync.
func measureSync(directory string, now func() time.Time) (median time.Duration, err error) {
	file, err := os.CreateTemp(directory, ".troupe-doctor-*")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	var times []time.Duration
	for range syncs {
		begun := now()
		if _, err := file.Write(make([]byte, 512)); err != nil {
			return 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, err
		}
		times = append(times, now().Sub(begun))
	}
	slices.Sort(times)
	return times[syncs/2], nil
}
