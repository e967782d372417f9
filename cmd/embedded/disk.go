package embedded

import (
	"cmp"
	"io"
	"io/fs"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
)

// brokerDisk keeps the data of a broker while the broker is down.
type brokerDisk interface {
	// open returns the file system for the next start of the broker.
	open() disk.FS
	// kill closes the files of a killed broker, and releases its locks. The broker can change no file afterwards.
	kill()
	// bootID returns an id that changes with each power cut, like the boot id of a kernel.
	bootID() string
}

// firstBootID is the boot id before the first power cut.
const firstBootID = "embedded"

// memory is a brokerDisk that keeps its files in memory.
type memory struct {
	fs        *crashfs.FS
	powerCuts int
}

func (m *memory) open() disk.FS { return m.fs }
func (m *memory) kill()         { m.fs = m.fs.Kill() }

func (m *memory) bootID() string {
	if m.powerCuts == 0 {
		return firstBootID
	}
	return firstBootID + "-" + strconv.Itoa(m.powerCuts)
}

// cutPower discards a random part of the data that is not synced. The broker can change no file afterwards.
func (m *memory) cutPower(rng *rand.Rand) {
	m.fs = m.fs.Crash(rng)
	m.powerCuts++
}

// directory is a brokerDisk in a directory of the operating system.
type directory struct {
	run          *openFiles
	kernelBootID string // "" if the system has none, like macOS
}

// processBootID replaces a missing boot id. Without one, each restart of a broker would count as a power cut.
var processBootID = strconv.FormatUint(rand.Uint64(), 16)

func (d *directory) open() disk.FS {
	d.run = &openFiles{open: make(map[*handle]struct{})}
	return d.run
}

func (d *directory) bootID() string { return cmp.Or(d.kernelBootID, processBootID) }

func (d *directory) kill() {
	if d.run != nil {
		d.run.kill()
	}
}

// openFiles is the file system of a running broker. If the broker is killed, openFiles closes its files, as the operating system does for
// a killed process.
type openFiles struct {
	disk.OSFS

	mu   sync.Mutex
	open map[*handle]struct{} // files and locks
	dead bool
}

func (o *openFiles) kill() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dead = true
	for h := range o.open {
		_ = h.close() // an error does not matter, because the operating system already has all written data
	}
}

// change calls f, unless the broker was killed. f opens, locks, removes or renames files.
func (o *openFiles) change(name string, f func() error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.dead {
		return &fs.PathError{Op: "change", Path: name, Err: fs.ErrClosed}
	}
	return f()
}

// add returns the handle of an open file or lock. The caller has locked o.mu.
func (o *openFiles) add(c io.Closer) *handle {
	h := &handle{fs: o, closer: c}
	o.open[h] = struct{}{}
	return h
}

// OpenFile implements disk.FS.
func (o *openFiles) OpenFile(name string, flag int, perm fs.FileMode) (opened disk.File, err error) {
	err = o.change(name, func() error {
		f, err := o.OSFS.OpenFile(name, flag, perm)
		if err == nil {
			opened = &openFile{o.add(f), f}
		}
		return err
	})
	return opened, err
}

// Lock implements disk.FS.
func (o *openFiles) Lock(name string) (locked io.Closer, err error) {
	err = o.change(name, func() error {
		l, err := o.OSFS.Lock(name)
		if err == nil {
			locked = o.add(l)
		}
		return err
	})
	return locked, err
}

// Remove implements disk.FS.
func (o *openFiles) Remove(name string) error {
	return o.change(name, func() error { return o.OSFS.Remove(name) })
}

// RemoveAll implements disk.FS.
func (o *openFiles) RemoveAll(name string) error {
	return o.change(name, func() error { return o.OSFS.RemoveAll(name) })
}

// Rename implements disk.FS.
func (o *openFiles) Rename(from, to string) error {
	return o.change(from, func() error { return o.OSFS.Rename(from, to) })
}

// MkdirAll implements disk.FS.
func (o *openFiles) MkdirAll(name string, perm fs.FileMode) error {
	return o.change(name, func() error { return o.OSFS.MkdirAll(name, perm) })
}

// handle is an open file or a lock. close first waits for the calls that use the file.
type handle struct {
	fs     *openFiles
	closer io.Closer

	mu     sync.RWMutex
	closed bool
}

// use calls f, unless the file is closed. f reads or writes the file.
func (h *handle) use(f func() error) error {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.closed {
		return fs.ErrClosed
	}
	return f()
}

func (h *handle) close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return fs.ErrClosed
	}
	h.closed = true
	return h.closer.Close()
}

// Close implements io.Closer.
func (h *handle) Close() error {
	h.fs.mu.Lock()
	delete(h.fs.open, h)
	h.fs.mu.Unlock()
	return h.close()
}

type openFile struct {
	*handle
	file disk.File
}

// ReadAt implements disk.File.
func (f *openFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.use(func() error { n, err = f.file.ReadAt(p, off); return err })
	return n, err
}

// WriteAt implements disk.File.
func (f *openFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.use(func() error { n, err = f.file.WriteAt(p, off); return err })
	return n, err
}

// Truncate implements disk.File.
func (f *openFile) Truncate(size int64) error {
	return f.use(func() error { return f.file.Truncate(size) })
}

// Sync implements disk.File.
func (f *openFile) Sync() error { return f.use(f.file.Sync) }

// Size implements disk.File.
func (f *openFile) Size() (size int64, err error) {
	err = f.use(func() error { size, err = f.file.Size(); return err })
	return size, err
}

// Modified implements disk.File.
func (f *openFile) Modified() (at time.Time, err error) {
	err = f.use(func() error { at, err = f.file.Modified(); return err })
	return at, err
}

// Descriptor implements disk.File. It returns no descriptor. A killed broker might still use the descriptor after the operating system
// has given it to another file.
func (f *openFile) Descriptor() (uintptr, bool) { return 0, false }
