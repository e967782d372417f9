package record

import (
	"io"
	"sort"

	"github.com/troupe-mq/troupe/wire"
)

const (
	smallBatchBytes = 4 << 10  // after a smaller batch, one read for many headers is cheaper than one read for each
	headersBytes    = 32 << 10 // size of such a read
)

// EachHeader calls visit for the complete batches of r until it returns false. The parameter "at" is the number of bytes
// of r before the batch. EachHeader may wait for the disk.
func EachHeader(r *wire.Records, visit func(at int, h Header) bool) error {
	buffer := wire.NewBuffer(headersBytes)
	defer buffer.Release()
	var window []byte // the bytes from "at" on that are read already
	for at, step := 0, smallBatchBytes; at+HeaderBytes <= r.Length; {
		if len(window) < HeaderBytes {
			window = buffer.Bytes[:min(step, r.Length-at)]
			part := wire.Records{File: r.File, Position: r.Position + int64(at), Length: len(window)}
			if err := part.ReadInto(window); err != nil {
				return err
			}
		}
		h, err := ParseHeader(window)
		if err != nil || at+h.Size() > r.Length || !visit(at, h) {
			return err
		}
		at, window, step = at+h.Size(), window[min(h.Size(), len(window)):], HeaderBytes
		if h.Size() < smallBatchBytes {
			step = headersBytes
		}
	}
	return nil
}

// excerpt is a wire.RecordFile that consists of ranges of another one.
type excerpt struct {
	wire.RecordFile
	ranges []excerptRange
	size   int64
}

// excerptRange begins where the range before it ends.
type excerptRange struct {
	end   int64 // position in the excerpt, exclusive
	shift int64 // position in the other file minus position in the excerpt
}

// add appends the bytes at a position of the other file.
func (e *excerpt) add(position int64, length int) {
	shift := position - e.size
	e.size += int64(length)
	if n := len(e.ranges); n > 0 && e.ranges[n-1].shift == shift {
		e.ranges = e.ranges[:n-1]
	}
	e.ranges = append(e.ranges, excerptRange{e.size, shift})
}

// records returns the whole excerpt. A single range is returned as a part of the other file, which allows sendfile.
func (e *excerpt) records() wire.Records {
	if len(e.ranges) == 1 {
		return wire.Records{File: e.RecordFile, Position: e.ranges[0].shift, Length: int(e.size)}
	}
	return wire.Records{File: e, Length: int(e.size)}
}

// ReadAt implements wire.RecordFile.
func (e *excerpt) ReadAt(p []byte, at int64) (n int, _ error) {
	for i := sort.Search(len(e.ranges), func(i int) bool { return e.ranges[i].end > at }); n < len(p); i++ {
		if i == len(e.ranges) {
			return n, io.EOF
		}
		part := p[n:min(len(p), int(e.ranges[i].end-at))]
		if got, err := e.RecordFile.ReadAt(part, at+int64(n)+e.ranges[i].shift); got < len(part) {
			return n + got, err
		}
		n += len(part)
	}
	return n, nil
}

// Descriptor implements wire.RecordFile.
func (e *excerpt) Descriptor() (uintptr, bool) { return 0, false }
