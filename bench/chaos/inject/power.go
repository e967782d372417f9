package inject

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/storage/disk"
)

// A killed process loses nothing that it has written, because the operating system still writes its cache to the disk.
// To simulate a power cut, the broker keeps the old bytes of each sector that was changed since the last sync of its
// file. At the cut, the broker restores the old bytes in a random subset of these sectors, and then kills its own process.
// The cut does not undo renames and removals of files: the tests with storage/crashfs cover that case.

// sectorBytes is the size of the smallest part of a file that a disk writes completely or not at all.
const sectorBytes = 512

// unsynced has the changes to a file that a power cut can undo.
type unsynced struct {
	mu   sync.Mutex
	open int   // how many times the file is open
	now  int64 // size of the file
	changes
	syncing []changes // changes whose sync is still running or has failed, oldest first
	syncs   int       // number of syncs that have begun
}

// changes describes how a file has changed between two syncs.
type changes struct {
	durable   int64            // size of the file at the first of these two syncs
	sectors   map[int64][]byte // old bytes of changed sectors below changes.durable, by number; nil stands for zeros
	truncated bool             // whether the file has become shorter
	sync      int              // number of the sync that covers the changes
}

func (u *unsynced) clean() bool {
	return len(u.syncing) == 0 && len(u.sectors) == 0 && u.now == u.durable && !u.truncated
}

func (u *unsynced) reset() { u.changes = changes{durable: u.now, sectors: make(map[int64][]byte)} }

// changesOf returns the changes of a file that is being opened. All open files of the same name share these changes. If the file was
// emptied when it was opened, a power cut cannot restore the old content.
func (d *faultyDisk) changesOf(name string, f disk.File, emptied bool) (*unsynced, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name = filepath.Clean(name)
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	u := d.files[name]
	if u == nil {
		u = new(unsynced)
		d.files[name] = u
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.sectors == nil || emptied {
		u.now, u.syncing = size, nil
		u.reset()
	}
	u.open++
	return u, nil
}

// keep saves the old bytes of the sectors in the byte range [from, to), before these sectors change. The caller has locked u.mu.
func (u *unsynced) keep(f io.ReaderAt, from, to int64) error {
	to = min(to, u.durable)
	for sector := from / sectorBytes; sector*sectorBytes < to; sector++ {
		if _, kept := u.sectors[sector]; kept {
			continue
		}
		old := make([]byte, min(sectorBytes, u.durable-sector*sectorBytes))
		if _, err := f.ReadAt(old, sector*sectorBytes); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if bytes.Count(old, []byte{0}) == len(old) {
			old = nil
		}
		u.sectors[sector] = old
	}
	return nil
}

// begin starts a sync, and returns its number. The changes so far become durable if the sync succeeds.
func (u *unsynced) begin() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.syncs++
	u.sync = u.syncs
	u.syncing = append(u.syncing, u.changes)
	u.reset()
	return u.syncs
}

// end is called after a successful sync. The changes that this sync and earlier ones cover are now durable.
func (u *unsynced) end(sync int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.syncing = slices.DeleteFunc(u.syncing, func(c changes) bool { return c.sync <= sync })
}

// undo reverts a random subset of the unsynced changes.
func (u *unsynced) undo(name string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	durable, truncated, sectors := u.durable, u.truncated, maps.Clone(u.sectors)
	for _, c := range slices.Backward(u.syncing) { // the oldest bytes are the durable ones
		durable, truncated = c.durable, truncated || c.truncated
		maps.Copy(sectors, c.sectors)
	}
	if truncated && rand.IntN(2) == 0 {
		return nil // everything has reached the disk
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0) //nolint:gosec // a file of this broker
	if err != nil {
		return err
	}
	var errs []error
	for _, sector := range slices.Sorted(maps.Keys(sectors)) {
		if !truncated && rand.IntN(2) == 0 {
			continue
		}
		old := sectors[sector]
		if old == nil {
			old = make([]byte, max(0, min(sectorBytes, durable-sector*sectorBytes)))
		}
		_, err := f.WriteAt(old, sector*sectorBytes)
		errs = append(errs, err)
	}
	switch grown := u.now - durable; {
	case truncated:
		errs = append(errs, f.Truncate(durable))
	case grown > 0: // a part of the appended bytes is lost: the end, and perhaps a sector before it
		size := durable + rand.Int64N(grown+1)
		errs = append(errs, f.Truncate(size))
		if size > durable && rand.IntN(2) == 0 {
			at := durable + rand.Int64N(size-durable)
			_, err := f.WriteAt(make([]byte, min(sectorBytes, size-at)), at)
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, f.Close())...)
}

// cutPower ends this process as a power cut does. It returns only if that fails.
func (i *Injector) cutPower() error {
	i.disk.power.Lock() // for ever: no call may change a file any more
	i.saved.PowerCuts++
	errs := []error{i.save()}
	i.disk.mu.Lock()
	for name, u := range i.disk.files {
		if err := u.undo(name); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		fmt.Fprintln(os.Stderr, "the simulated power cut is not complete:", err)
	}
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	return self.Kill()
}
