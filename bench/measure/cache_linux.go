package measure

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// DropFromCache writes a file to the disk and removes it from the page cache, so that the next reader waits for the disk.
func DropFromCache(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	err = f.Sync()
	if err == nil {
		err = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("remove %s from the page cache: %w", name, err)
	}
	return nil
}

// TouchMemory uses free memory once, so that the page cache gets it cheaply in the next seconds. A virtual machine may return
// free memory to its host. The next write to such memory takes several times as long, and would count as CPU time of a broker.
func TouchMemory(bytes int64) error {
	memory, err := unix.Mmap(-1, 0, int(max(bytes, 1)), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return err
	}
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE) // the host takes only large blocks; without huge pages, the loop is slower
	for i := 0; i < len(memory); i += os.Getpagesize() {
		memory[i] = 1
	}
	return unix.Munmap(memory)
}
