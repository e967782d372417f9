package disk

import (
	"errors"
	"sync"
	"syscall"
	"unsafe"
)

// Direct is a flag of FS.OpenFile for a file that is written in whole blocks, synced after each write, and hardly ever read. Where the
// file system allows it, WriteAt then bypasses the page cache and does the work of Sync in the same system call. That saves CPU time.
//
// The caller must still call Sync, which covers only the changes made through this File. So an FS may ignore the flag, and a wrapper
// only passes it on.
const Direct = 1 << 30

// DirectAlignment is the unit of the address, the length and the position of a direct write that all common disks accept, in bytes.
const DirectAlignment = 4096

// Aligned returns zeros whose address is a multiple of DirectAlignment.
func Aligned(bytes int) []byte {
	b := make([]byte, bytes+DirectAlignment)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % DirectAlignment)
	return b[skip : skip+bytes : skip+bytes]
}

// directFile is a file with a second descriptor for writes. The kernel drops the cached pages that such a write outdates, so all
// readers see the write.
type directFile struct {
	File

	direct File // the same file, with O_DIRECT and O_DSYNC

	mu     sync.Mutex
	synced bool // only direct writes have followed the last sync; false at first, because the open may have truncated the file
}

// WriteAt uses the page cache if the file system refuses the alignment of a write.
func (f *directFile) WriteAt(p []byte, at int64) (int, error) {
	n, err := f.direct.WriteAt(p, at)
	if err == nil {
		return n, nil
	}
	defer f.markUnsynced()
	if errors.Is(err, syscall.EINVAL) {
		return f.File.WriteAt(p, at)
	}
	return n, err
}

func (f *directFile) Truncate(size int64) error {
	defer f.markUnsynced()
	return f.File.Truncate(size)
}

func (f *directFile) markUnsynced() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.synced = false
}

func (f *directFile) Sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.synced {
		return nil
	}
	err := f.File.Sync()
	f.synced = err == nil
	return err
}

func (f *directFile) Close() error { return errors.Join(f.direct.Close(), f.File.Close()) }
