package objects

import (
	"os"

	"golang.org/x/sys/unix"
)

// dropFromCache frees the pages of a synced file, which would push the records of consumers out of the page cache.
func dropFromCache(file *os.File) { _ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) }
