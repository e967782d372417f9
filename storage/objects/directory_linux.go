package objects

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// maxUnwrittenBytes limits what one put has in the queue of the disk, where the fsync of a log would wait behind it.
const maxUnwrittenBytes = 2 * writeBytes

// writeBack begins to write a file to the disk up to its end, and waits for all but the last maxUnwrittenBytes.
func writeBack(file *os.File, end int64) error {
	err := unix.SyncFileRange(int(file.Fd()), 0, end, unix.SYNC_FILE_RANGE_WRITE)
	if err == nil && end > maxUnwrittenBytes {
		err = unix.SyncFileRange(int(file.Fd()), 0, end-maxUnwrittenBytes, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	}
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EPERM) {
		return nil // some sandboxes lack the call
	}
	return os.NewSyscallError("sync_file_range", err) // the kernel reports a failed write once, so fsync would succeed
}

// dropFromCache frees the pages of a synced file, which would push the records of consumers out of the page cache.
func dropFromCache(file *os.File) { _ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) }
