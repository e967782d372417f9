package journal

import (
	"cmp"
	"errors"
	"math/bits"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Salvage passes all entries in the file of a ring to visit, oldest first. It needs no checkpoint, so it also passes entries that were
// trimmed or marked. It even reads frames with a wrong checksum: the caller must verify the batches. Entry.Batches is valid only during
// the call.
func Salvage(fsys disk.FS, path string, visit func(Entry) error) error {
	file, size, err := disk.OpenToRead(fsys, path)
	if err != nil {
		return err
	}
	r := &Reader{file: file}
	defer func() { _ = r.Close() }()
	if err := r.guessShape(size); err != nil {
		return err
	}
	type placedFrame struct {
		frameHeader
		place Position // in the first lap, because the position in the header may be damaged
	}
	var frames []placedFrame
	err = r.eachBlock(func(place int64, h frameHeader) error {
		if bits.OnesCount64(h.salt^r.shape.Salt) <= 1 { // the damage may be in the salt
			frames = append(frames, placedFrame{h, Position(place)})
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(frames, func(a, b placedFrame) int { return cmp.Compare(a.start, b.start) })
	for _, f := range frames {
		if err := r.salvageFrame(f.frameHeader, f.place, visit); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) salvageFrame(h frameHeader, place Position, visit func(Entry) error) error {
	var frame []byte
	err := ErrInvalidFrame
	if r.fits(h) && h.start >= 0 {
		frame, err = r.read(h)
	}
	if errors.Is(err, ErrInvalidFrame) { // the length may be damaged, so the entries end at the padding
		frame = make([]byte, min(maxFrameBytes, r.shape.Bytes))
		err = r.shape.transfer(r.readAt, frame, place)
	}
	for end := frameHeaderBytes; err == nil; {
		e, ok := parseEntry(frame[end:])
		if !ok || len(e.Batches) == 0 {
			break
		}
		end += e.size()
		err = visit(e)
	}
	return err
}

// guessShape reads the header of the ring. If that is damaged, it takes the salt from the first valid frame.
func (r *Reader) guessShape(size int64) error {
	header := make([]byte, ringHeaderBytes)
	if _, err := r.readAt(header, 0); err != nil {
		return err
	}
	if r.shape = parseShape(header); r.shape.Exists() {
		return nil
	}
	r.shape.Bytes = min(max(padded(size)-BlockBytes, MinBytes), MaxBytes)
	err := r.eachBlock(func(place int64, h frameHeader) error {
		if r.shape.Salt != 0 || !r.fits(h) {
			return nil
		}
		frame := make([]byte, h.length)
		_, err := r.readAt(frame, BlockBytes+place)
		if hasChecksum(frame) {
			r.shape.Salt = h.salt
		}
		return err
	})
	if err == nil && r.shape.Salt == 0 {
		return errors.New("the file is not a journal, or has neither a header nor a valid frame")
	}
	return err
}
