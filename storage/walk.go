package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// CorruptionError describes damaged bytes in a log. Functions that return this error leave the bytes unchanged. For the
// repair, see damage.go.
type CorruptionError struct {
	Path     string      // segment file
	Position int64       // position of the damaged batch in the file
	Offset   wire.Offset // first offset that cannot be read
	Reason   string
}

func (e *CorruptionError) Error() string {
	return fmt.Sprintf("%s is corrupt at position %d, offset %d: %s", e.Path, e.Position, e.Offset, e.Reason)
}

// Unwrap returns wire.CorruptMessage, for errors.Is.
func (e *CorruptionError) Unwrap() error { return wire.CorruptMessage }

// readError is an error of the disk, as opposed to bytes that were read but are invalid.
type readError struct{ err error }

func (e *readError) Error() string { return e.err.Error() }
func (e *readError) Unwrap() error { return e.err }

func isReadError(err error) bool {
	var failed *readError
	return errors.As(err, &failed)
}

var (
	errNoBatch  = errors.New("the bytes are not a record batch")
	errOverlap  = errors.New("the batch begins below the end of the batch before it")
	errFarAway  = errors.New("the batch ends too far above the segment's base offset")
	errBeyond   = errors.New("the batch is longer than the rest of the file")
	errChecksum = errors.New("wrong checksum")
)

// inWords returns the message of an error about a batch, without the error code for producers.
func inWords(err error) string { return cmp.Or(wire.Sentence(err), err.Error()) }

const (
	lookupWindow = 4 << 10  // bytes per read when one or two headers are needed
	scanWindow   = 64 << 10 // bytes per read when all batches are needed
)

var windows = sync.Pool{New: func() any { return new([scanWindow]byte) }}

// walker steps through the batches of a segment. It begins at a position where a batch is known to begin. It reads
// headers and, on request, verifies checksums. It keeps only one window of the file in memory.
type walker struct {
	cursor          // the current batch
	previous cursor // the batch before it; equal to the current one at the beginning of the walk

	r      io.ReaderAt
	base   wire.Offset // base offset of the segment
	limit  int64       // end of the file
	window *[scanWindow]byte
	step   int   // number of bytes that one read requests
	at     int64 // file position of the window's first byte
	have   int   // number of bytes in the window

	// The log and the segment to which the file belongs; nil if Dump or Verify reads the file without opening the log.
	log     *Log
	segment *segment
}

// cursor says where a batch begins, and what the walker knows from the batch before it.
type cursor struct {
	pos   int64            // position of the batch in the file
	next  wire.Offset      // smallest valid base offset of the batch
	epoch wire.LeaderEpoch // leader epoch of the batch before it, or wire.NoEpoch
}

// newWalker returns a walker at the first batch of a segment's file.
func newWalker(r io.ReaderAt, base wire.Offset, limit int64, step int) *walker {
	w := walker{r: r, base: base, limit: limit, step: step}
	w.begin()
	return &w
}

// walk is like newWalker, but for a segment of the log. The walker then also compares the last batch with the end of the segment.
// Each fetch calls walk, so it must stay small enough to be inlined: then the walker needs no allocation.
func (l *Log) walk(r io.ReaderAt, s *segment, limit int64, step int) *walker {
	w := walker{r: r, limit: limit, step: step, log: l, segment: s}
	w.begin()
	return &w
}

// begin takes a window from the pool, and moves to the first batch.
func (w *walker) begin() {
	if w.segment != nil {
		w.base = w.segment.base // not in walk, which would become too large to be inlined
	}
	w.window = windows.Get().(*[scanWindow]byte)
	w.skipTo(0, w.base)
}

// skipTo moves to the batch at a position. The parameter "next" is the smallest valid base offset of this batch.
func (w *walker) skipTo(position int64, next wire.Offset) {
	w.cursor = cursor{pos: position, next: next, epoch: wire.NoEpoch}
	w.previous = w.cursor
}

// skipToEntry moves to the batch of an index entry. It returns an error if the position in the entry has another batch, an
// unreadable one, or none (io.EOF). The walker is then at the first batch of the segment.
func (w *walker) skipToEntry(entry indexEntry) error {
	w.skipTo(int64(entry.position), w.base)
	if entry.position == 0 {
		return nil
	}
	h, err := w.parse()
	if err == nil && h.LastOffset() != w.base+wire.Offset(entry.offset) {
		err = errIndex
	}
	if err != nil {
		w.skipTo(0, w.base)
		return err
	}
	w.skipTo(w.pos, h.BaseOffset)
	return nil
}

// close returns the window to the pool.
func (w *walker) close() { windows.Put(w.window) }

// bytes returns one or more bytes of the file from a position on. It reads the file if the window does not have this
// position.
func (w *walker) bytes(at int64) ([]byte, error) {
	if at < w.at || at >= w.at+int64(w.have) {
		if err := w.fill(at); err != nil {
			return nil, err
		}
	}
	return w.window[at-w.at : w.have], nil
}

func (w *walker) fill(at int64) error {
	n := int(min(int64(w.step), w.limit-at))
	w.at, w.have = at, 0
	if err := disk.ReadFull(w.r, w.window[:n], at); err != nil {
		return &readError{err}
	}
	w.have = n
	return nil
}

// header returns the batch header at the current position. It returns io.EOF at the end of the file, a readError if the
// disk fails, and any other error if the bytes are not a valid batch at this place. The leader epoch may be damaged: see
// epoch_repair.go. If the bytes are invalid, the walker is at the damaged batch afterwards. This may be the previous batch:
// see walk_blame.go.
func (w *walker) header() (record.Header, error) {
	h, err := w.parse()
	switch {
	case err == nil:
		return h, w.checkOverlap(&h)
	case errors.Is(err, io.EOF) || isReadError(err):
		return h, err
	}
	return w.blamePrevious(h, err)
}

// parse is like header, but looks only at the header at the current position.
func (w *walker) parse() (record.Header, error) {
	if w.pos >= w.limit {
		return record.Header{}, io.EOF
	}
	b, err := w.bytes(w.pos)
	if err == nil && len(b) < record.HeaderBytes && w.pos+int64(len(b)) < w.limit {
		if err = w.fill(w.pos); err == nil {
			b = w.window[:w.have]
		}
	}
	if err != nil {
		return record.Header{}, err
	}
	h, err := record.ParseHeader(b)
	if err == nil {
		err = h.Consistent()
	}
	switch {
	case errors.Is(err, record.ErrMagic):
		return h, errNoBatch // the message of ErrMagic is for producers; here the bytes are usually zeros after a crash
	case err != nil:
		return h, err
	case h.BaseOffset < w.next:
		return h, errOverlap
	case h.LastOffset()-w.base > math.MaxInt32:
		return h, errFarAway
	case w.pos+int64(h.Size()) > w.limit:
		return h, errBeyond
	}
	return h, nil
}

// verify returns an error if the checksum of the current batch is wrong. h is the header of this batch.
func (w *walker) verify(h *record.Header) error {
	sum := uint32(0)
	end := w.pos + int64(h.Size())
	for at := w.pos + record.AttributesAt; at < end; {
		b, err := w.bytes(at)
		if err != nil {
			return err
		}
		b = b[:min(int64(len(b)), end-at)]
		sum = record.UpdateCRC(sum, b)
		at += int64(len(b))
	}
	if sum != h.CRC {
		return errChecksum
	}
	return nil
}

// marker returns the transaction marker in the current batch, whose header is h. It returns nil if the batch has no
// marker, for example because compaction has removed it.
func (w *walker) marker(h *record.Header) (*record.Marker, error) {
	if h.Size() > maxMarkerBytes {
		return nil, nil
	}
	if err := w.verify(h); err != nil {
		return nil, err
	}
	var batch [maxMarkerBytes]byte
	if err := disk.ReadFull(w.r, batch[:h.Size()], w.pos); err != nil {
		return nil, &readError{err}
	}
	return markerIn(batch[:h.Size()]), nil
}

// markerIn returns the transaction marker in a control batch, or nil.
func markerIn(batch []byte) *record.Marker {
	m, isMarker, err := record.ParseMarker(batch)
	if err != nil || !isMarker {
		return nil
	}
	return &m
}

// maxMarkerBytes is more than the size of any batch with a transaction marker.
const maxMarkerBytes = 256

// advance moves to the next batch; h is the header of the current one.
func (w *walker) advance(h *record.Header) {
	w.previous = w.cursor
	w.cursor = cursor{pos: w.pos + int64(h.Size()), next: h.NextOffset(), epoch: h.LeaderEpoch}
}

// seek moves to the first batch that holds the given offset or comes after this offset. It returns io.EOF if there is none. It
// does not verify the checksum of this batch. But if the offset lies in a gap, it reads and verifies the whole batch before the gap.
func (w *walker) seek(offset wire.Offset) (record.Header, error) {
	for {
		h, err := w.header()
		if errors.Is(err, io.EOF) || err == nil && h.BaseOffset > offset {
			return w.blamePrevious(h, err) // no batch holds the offset, perhaps because the previous header is damaged
		}
		if err != nil || h.LastOffset() >= offset {
			return h, err
		}
		w.advance(&h)
	}
}
