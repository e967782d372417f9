package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Reader reads the journal that a process has left behind. It changes no file. The files of a running broker can appear damaged.
type Reader struct {
	Checkpoint Checkpoint // zero if it is missing or damaged
	Serial     uint64     // highest known serial number, which the next checkpoint must exceed
	// Damage says why durable entries may be lost, or is nil. A torn last frame is no damage.
	Damage error

	file   disk.File     // nil if there is no ring
	shape  Shape         // of the frames to look for
	frames []frameHeader // valid frames from the tail on, in order
	buffer []byte
}

// An older checkpoint may lack marks, so no entry may be replayed.
var errOlderCheckpoint = errors.New("the file " + CheckpointFile + " is older than other files of the directory")

// Open checks the journal of a log directory. If required is set, the directory must have a checkpoint. An error means that a file
// cannot be read; for damage, see Reader.Damage.
func Open(fsys disk.FS, dir string, required bool) (*Reader, error) {
	witnessed := readWitness(fsys, dir) // first, because a running broker writes it last
	content, err := disk.ReadFile(fsys, filepath.Join(dir, CheckpointFile), maxCheckpointBytes)
	missing := disk.IsMissing(err)
	if err != nil && !missing && !errors.Is(err, disk.ErrTooLarge) {
		return nil, err
	}
	file, size, err := disk.OpenToRead(fsys, filepath.Join(dir, RingFile))
	if err != nil && !disk.IsMissing(err) {
		return nil, err
	}
	checkpoint, valid := parseCheckpoint(content)
	r := &Reader{Checkpoint: checkpoint, Serial: max(checkpoint.Serial, witnessed.serial), file: file}
	switch {
	case missing && (required || r.HasRing()):
		r.Damage = errors.New("the file " + CheckpointFile + " is missing")
	case !missing && !valid:
		r.Damage = errors.New("the file " + CheckpointFile + " is damaged")
	case valid && checkpoint.Serial < witnessed.serial:
		r.Damage = errOlderCheckpoint
	case r.HasRing():
		if err := r.checkRing(size, witnessed.durableHead(checkpoint)); err != nil {
			return nil, errors.Join(err, r.Close())
		}
	case checkpoint.Exists():
		r.Damage = errors.New("the file " + RingFile + " is missing")
	}
	return r, nil
}

// HasRing returns whether the directory has the file of a ring. The checkpoint need not name it.
func (r *Reader) HasRing() bool { return r.file != nil }

// Close closes the ring.
func (r *Reader) Close() error {
	if r.file == nil {
		return nil
	}
	return r.file.Close()
}

// checkRing finds the live frames, and compares the ring with the checkpoint. The frames before head were durable.
func (r *Reader) checkRing(size int64, head Position) error {
	header := make([]byte, ringHeaderBytes)
	if _, err := r.readAt(header, 0); err != nil {
		return err
	}
	c, found := r.Checkpoint, parseShape(header)
	r.shape = cmp.Or(c.Shape, found)
	newestSerial, err := r.scan()
	if err != nil {
		return err
	}
	switch end, last := r.unbrokenEnd(); {
	case newestSerial > c.Serial:
		r.frames, r.Damage = nil, errOlderCheckpoint
	case !c.Exists():
		r.frames = nil // a crash has interrupted the creation or the removal of the ring
	case found != c.Shape:
		r.Damage = errors.New("the file " + RingFile + " has a damaged header, or does not belong to its checkpoint")
	case size < BlockBytes+c.Bytes:
		r.Damage = errors.New("the end of the file " + RingFile + " is missing")
	case !last || end < head:
		r.Damage = fmt.Errorf("the file %s is damaged, or an older copy: it has no valid frame at byte %d", RingFile, BlockBytes+int64(end)%c.Bytes)
	}
	return nil
}

// unbrokenEnd returns where the frames from the tail on end or have a gap, and whether no valid frame follows.
func (r *Reader) unbrokenEnd() (end Position, last bool) {
	end = r.Checkpoint.Tail
	for _, h := range r.frames {
		if h.start != end {
			return end, false
		}
		end = h.end()
	}
	return end, true
}

// scan looks for a frame in each block, because a valid frame after an invalid one proves damage.
func (r *Reader) scan() (newestSerial uint64, err error) {
	err = r.eachBlock(func(place int64, h frameHeader) error {
		ours := h.salt == r.shape.Salt && int64(h.start)%r.shape.Bytes == place
		trimmed := h.start < r.Checkpoint.Tail && h.serial <= r.Checkpoint.Serial
		if !ours || !r.fits(h) || trimmed {
			return nil
		}
		switch _, err := r.read(h); {
		case err == nil:
			r.frames, newestSerial = append(r.frames, h), max(newestSerial, h.serial)
		case !errors.Is(err, ErrInvalidFrame):
			return err
		}
		return nil
	})
	slices.SortFunc(r.frames, func(a, b frameHeader) int { return cmp.Compare(a.start, b.start) })
	return newestSerial, err
}

// eachBlock passes the beginning of each block of the ring to visit, as if it were the header of a frame.
func (r *Reader) eachBlock(visit func(place int64, h frameHeader) error) error {
	window := make([]byte, min(windowBytes, r.shape.Bytes))
	for place := int64(0); place < r.shape.Bytes; place += BlockBytes {
		if place%windowBytes == 0 {
			if _, err := r.readAt(window, BlockBytes+place); err != nil {
				return err
			}
		}
		if err := visit(place, parseFrameHeader(window[place%windowBytes:])); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) fits(h frameHeader) bool {
	return h.length > frameHeaderBytes && h.length <= min(maxFrameBytes, r.shape.Bytes)
}

// ErrInvalidFrame is the error of Reader.Each if a frame has changed since Open.
var ErrInvalidFrame = errors.New("a frame of the journal is invalid")

// read returns the bytes of a frame, which are valid until the next call.
func (r *Reader) read(h frameHeader) ([]byte, error) {
	r.buffer = slices.Grow(r.buffer[:0], int(h.length))[:h.length]
	if err := r.shape.transfer(r.readAt, r.buffer, h.start); err != nil {
		return nil, err
	}
	if !hasChecksum(r.buffer) || parseFrameHeader(r.buffer) != h {
		return nil, ErrInvalidFrame
	}
	return r.buffer, nil
}

// readAt reads zeros after the end of the file.
func (r *Reader) readAt(b []byte, at int64) (int, error) {
	n, err := r.file.ReadAt(b, at)
	if errors.Is(err, io.EOF) {
		clear(b[n:])
		return len(b), nil
	}
	return n, err
}

// Each passes the live entries to visit, oldest first. Entry.Batches is valid only during the call. After damage, there may be gaps
// between the entries of a log.
func (r *Reader) Each(visit func(Entry) error) error {
	for _, h := range r.frames {
		frame, err := r.read(h)
		for end := frameHeaderBytes; err == nil && end < len(frame); {
			e, ok := parseEntry(frame[end:])
			if !ok {
				return ErrInvalidFrame
			}
			if end += e.size(); h.start+Position(end) > r.Checkpoint.Marks[e.Log] {
				err = visit(e)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
