package crashfs

import (
	"io"
	"io/fs"
	"syscall"
	"time"
)

// maxFileBytes limits the size of a file. Otherwise a write at a wrong offset could fill the memory with a list of
// empty pages.
const maxFileBytes = 1 << 34

// file is an open file. It stays usable after its name is removed, as on Unix.
type file struct {
	fs       *FS
	node     *node
	name     string
	writable bool
	closed   bool
}

// usable returns an error if the operation op is not allowed on the file. upTo is the offset or the size that the caller
// of the operation has passed, or 0.
func (f *file) usable(op string, writing bool, upTo int64) error {
	switch {
	case f.closed:
		return pathError(op, f.name, fs.ErrClosed)
	case writing && !f.writable:
		return pathError(op, f.name, syscall.EBADF)
	case upTo < 0:
		return pathError(op, f.name, syscall.EINVAL)
	case writing && upTo > maxFileBytes:
		return pathError(op, f.name, syscall.EFBIG)
	}
	return nil
}

// ReadAt reads the content, including writes that are not synced yet.
func (f *file) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.fs.inspect(func() error {
		if err := f.usable("read", false, off); err != nil {
			return err
		}
		if n = f.node.read(p, off); n < len(p) {
			return io.EOF
		}
		return nil
	})
	return n, err
}

// WriteAt writes to the simulated page cache.
func (f *file) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.fs.change(func() (bool, error) {
		if err := f.usable("write", true, min(off, off+int64(len(p)))); err != nil { // after an overflow, the sum is negative
			return false, err
		}
		if n = len(p); n > 0 {
			f.node.write(p, off)
		}
		return n > 0, nil
	})
	return n, err
}

// Truncate changes the size. Added bytes read as zeros.
func (f *file) Truncate(size int64) error {
	return f.fs.change(func() (bool, error) {
		if err := f.usable("truncate", true, size); err != nil {
			return false, err
		}
		if size == f.node.size {
			return false, nil
		}
		f.node.truncate(size)
		return true, nil
	})
}

// Sync makes content and size durable, but not the name (see SyncDir).
func (f *file) Sync() error {
	return f.fs.change(func() (bool, error) {
		if err := f.usable("sync", false, 0); err != nil {
			return false, err
		}
		if f.fs.syncsToFailure--; f.fs.syncsToFailure == 0 {
			f.node.failSync()
			return true, pathError("sync", f.name, f.fs.syncErr)
		}
		f.node.sync()
		return true, nil
	})
}

// Size returns the size, including changes that are not synced yet.
func (f *file) Size() (size int64, err error) {
	err = f.fs.inspect(func() error {
		size = f.node.size
		return f.usable("size", false, 0)
	})
	return size, err
}

// Modified returns a time that is different after each change.
func (f *file) Modified() (at time.Time, err error) {
	err = f.fs.inspect(func() error {
		at = f.node.modified()
		return f.usable("stat", false, 0)
	})
	return at, err
}

// Descriptor returns false: there is no descriptor.
func (f *file) Descriptor() (uintptr, bool) { return 0, false }

// Close closes the file. It makes nothing durable.
func (f *file) Close() error {
	return f.fs.change(func() (bool, error) {
		if err := f.usable("close", false, 0); err != nil {
			return false, err
		}
		f.closed = true
		f.fs.open--
		return false, nil
	})
}
