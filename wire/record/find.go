package record

import (
	"fmt"
	"io"

	"github.com/troupe-mq/troupe/wire"
)

// scanWindow is the size of the part of a file that Find has in memory, in bytes.
const scanWindow = 256 << 10

// Find returns the first valid batch between two positions for which accept returns true. It returns false if there is no
// such batch. Callers use Find to see whether valid batches follow an invalid one.
//
// Find tries every position in this range, also inside records, whose bytes may look like a batch. So accept should
// refuse impossible headers, for example if the offset is too low.
func Find(r io.ReaderAt, from, to int64, accept func(Header) bool) (position int64, h Header, found bool, err error) {
	s := newScanner(r, to)
	defer s.close()
	for at := from; at <= to-HeaderBytes; at++ {
		b, err := s.view(at, HeaderBytes)
		if err != nil {
			return 0, Header{}, false, err
		}
		if b[MagicAt] != Magic {
			continue
		}
		h, err := ParseHeader(b)
		if err != nil || h.Consistent() != nil || int64(h.Size()) > to-at || !accept(h) {
			continue
		}
		ok, err := s.verify(at, &h)
		if err != nil {
			return 0, Header{}, false, err
		}
		if ok {
			return at, h, true, nil
		}
	}
	return 0, Header{}, false, nil
}

// scanner reads a file through a buffer.
type scanner struct {
	r      io.ReaderAt
	to     int64
	buffer *wire.Buffer
	start  int64  // position in the file at which scanner.held begins
	held   []byte // valid part of scanner.buffer
}

func newScanner(r io.ReaderAt, to int64) *scanner {
	return &scanner{r: r, to: to, buffer: wire.NewBuffer(scanWindow)}
}

func (s *scanner) close() { s.buffer.Release() }

// view returns the n bytes from a position on. They must not extend beyond s.to, and must fit into the buffer.
func (s *scanner) view(at int64, n int) ([]byte, error) {
	if at < s.start || at+int64(n) > s.start+int64(len(s.held)) {
		want := int(min(int64(len(s.buffer.Bytes)), s.to-at))
		got, err := s.r.ReadAt(s.buffer.Bytes[:want], at)
		s.start, s.held = at, s.buffer.Bytes[:got]
		if got < n {
			s.held = nil
			if err == nil || err == io.EOF {
				err = io.ErrUnexpectedEOF // the file is shorter than s.to
			}
			return nil, fmt.Errorf("read %d bytes at %d: %w", n, at, err)
		}
	}
	i := int(at - s.start)
	return s.held[i : i+n : i+n], nil
}

// verify reads a whole batch, in pieces, and reports whether its checksum is right.
func (s *scanner) verify(at int64, h *Header) (bool, error) {
	sum := uint32(0)
	end := at + int64(h.Size())
	for at += AttributesAt; at < end; {
		n := int(min(end-at, int64(len(s.buffer.Bytes))))
		b, err := s.view(at, n)
		if err != nil {
			return false, err
		}
		sum = UpdateCRC(sum, b)
		at += int64(n)
	}
	return sum == h.CRC, nil
}
