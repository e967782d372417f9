package storage

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// smallCheckpoint is the largest number of entries in a checkpoint that is replaced at each change. Such a file has about one block.
	smallCheckpoint = 100
	// changesAge is the time after which changes move into their checkpoint. It limits the size of the file of changes.
	// So an idle partition costs a line in this time, in each of four files at most.
	changesAge = 30 * time.Second
)

// checkpointFile writes one of the checkpoints with offsets, and its changes (checkpoint_offsets.go). keeper.ticking guards its fields.
type checkpointFile struct {
	dir       *Dir
	name      string
	bit       uint32 // of Dir.due
	offset    func(*partitionState) wire.Offset
	withZeros bool // the file also lists the partitions whose offset is 0

	saved        offsetCheckpoint // content of the file, with its changes
	salt         uint64           // 0: the next change replaces the file
	changesBytes int64            // size of the file of changes
	firstChange  time.Time        // when the file of changes was created
}

// AllowCheckpointChanges lets large checkpoints have files of changes. The directory soon gets data format 3, which older versions
// refuse. AllowCheckpointChanges does not wait for the disk.
func (d *Dir) AllowCheckpointChanges() {
	if !d.changesAllowed.Swap(true) {
		notify(d.journal.wake)
	}
}

// usesChanges returns whether a checkpoint with this number of entries gets a file of changes. The data format must be durable first:
// an older version would ignore the changes, and serve deleted records again.
func (d *Dir) usesChanges(entries int) bool {
	return entries > smallCheckpoint && d.Identity().Version >= changesFormat
}

// loadCheckpoint reads a checkpoint with offsets, and returns them. A missing or damaged file counts as empty: recovery then takes
// longer, but no data is lost.
func (d *Dir) loadCheckpoint(f *checkpointFile) offsetCheckpoint {
	f.dir = d
	d.checkpoints = append(d.checkpoints, f)
	c, err := readOffsets(d.fsys, f.path())
	if disk.IsMissing(err) {
		return offsetCheckpoint{}
	}
	if !c.checked || c.salt != 0 { // the file needs a checksum, or may lack its changes
		d.due.Or(f.bit)
	}
	if err != nil {
		d.log.Warn("checkpoint is unreadable and will be rebuilt", "file", f.name, "err", err)
		return offsetCheckpoint{}
	}
	f.saved = maps.Clone(c.offsets)
	f.salt = c.salt
	return c.offsets
}

func (f *checkpointFile) path() string { return filepath.Join(f.dir.path, f.name) }

// save durably saves the offsets of some logs. If a bit in due names the file, it saves those of all partitions.
func (f *checkpointFile) save(due uint32, logs []*Log) error {
	d := f.dir
	changes, fallen := f.changesOf(logs)
	takesChanges := f.salt != 0 && !fallen && !d.closing.Load()
	outdated := f.changesBytes > 0 && (d.closing.Load() || d.cfg.Now().Sub(f.firstChange).Abs() >= changesAge)
	switch {
	case due&f.bit != 0 || outdated || len(changes) > 0 && !takesChanges:
		return f.replace()
	case len(changes) > 0:
		return f.append(changes)
	}
	return nil
}

// changesOf returns the offsets of logs that differ from the saved ones, and whether one of them has fallen.
func (f *checkpointFile) changesOf(logs []*Log) (changes offsetCheckpoint, fallen bool) {
	changes = offsetCheckpoint{}
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	for _, l := range logs {
		name := l.ref.name()
		p := f.dir.partitions[name]
		if p == nil {
			continue // the deletion has made all files due
		}
		p.update()
		if offset := f.offset(p); offset != f.saved[name] {
			changes[name] = offset
			fallen = fallen || offset < f.saved[name]
		}
	}
	return changes, fallen
}

// replace writes the offsets of all partitions.
func (f *checkpointFile) replace() error {
	d := f.dir
	offsets := f.current()
	var salt uint64
	if d.usesChanges(len(offsets)) {
		salt = rand.Uint64()
	}
	if err := writeFileAtomically(d.fsys, f.path(), offsets.encode(salt), disk.Durably); err != nil {
		d.due.Or(f.bit) // the file may have either salt now
		return err
	}
	if f.salt != 0 {
		d.removeAll(f.path() + changesSuffix)
	}
	f.saved = offsets
	f.salt = salt
	f.changesBytes = 0
	return nil
}

func (f *checkpointFile) current() offsetCheckpoint {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	c := make(offsetCheckpoint, len(f.dir.partitions))
	for name, p := range f.dir.partitions {
		p.update()
		if offset := f.offset(p); offset > 0 || f.withZeros {
			c[name] = offset
		}
	}
	return c
}

// append adds offsets that have risen to the file of changes.
func (f *checkpointFile) append(changes offsetCheckpoint) error {
	lines := changes.encodeChanges(f.salt)
	if err := f.writeChanges(lines); err != nil {
		f.dir.due.Or(f.bit) // some of the lines may be in the file, and a new salt cancels them
		return err
	}
	if f.changesBytes == 0 {
		f.firstChange = f.dir.cfg.Now()
	}
	f.changesBytes += int64(len(lines))
	maps.Copy(f.saved, changes)
	return nil
}

func (f *checkpointFile) writeChanges(lines []byte) error {
	fsys := f.dir.fsys
	file, err := fsys.OpenFile(f.path()+changesSuffix, os.O_RDWR|os.O_CREATE, disk.FilePerm)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(lines, f.changesBytes); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil || f.changesBytes > 0 {
		return err
	}
	return fsys.SyncDir(f.dir.path)
}
