package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// sum has the sum of the keys of all records of a partition below the offset Next.
type sum struct{ Next, Sum int64 }

// store is a directory with one file for the sum of each partition.
type store string

func (s store) file(partition int32) string {
	return filepath.Join(string(s), strconv.Itoa(int(partition)))
}

// load returns the stored sum of a partition, or a zero sum if the store has none.
func (s store) load(partition int32) (sum, error) {
	var found sum
	b, err := os.ReadFile(s.file(partition))
	if errors.Is(err, os.ErrNotExist) {
		return sum{}, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &found)
	}
	return found, err
}

// replace stores a new sum of a partition. It fails if the store no longer contains the old sum: then the partition has
// a new owner, whose sum must not be overwritten.
func (s store) replace(partition int32, old, next sum) error {
	lock, err := os.OpenFile(s.file(partition)+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	now, err := s.load(partition)
	if err != nil {
		return err
	}
	if now != old {
		return fmt.Errorf("another member has stored the sum of partition %d up to offset %d", partition, now.Next)
	}
	b, err := json.Marshal(next)
	if err != nil {
		return err
	}
	return s.write(s.file(partition), b)
}

// write replaces a file. After a power failure, the file has the old or the new content.
func (s store) write(name string, content []byte) error {
	file, err := os.Create(name + ".new")
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err == nil {
		err = file.Sync() // otherwise the renamed file could be empty after a power failure
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := os.Rename(name+".new", name); err != nil {
		return err
	}
	dir, err := os.Open(string(s))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
