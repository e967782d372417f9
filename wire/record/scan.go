package record

import (
	"fmt"
	"io"

	"github.com/troupe-mq/troupe/wire"
)

// The size of the part of a file that a scan has in memory, in bytes.
const (
	scanWindow        = 256 << 10
	scanHeadersWindow = 16 << 10 // for a scan that reads only headers
)

// ScanError has the position of the first invalid batch in a file. Reason is ErrTruncated if the file ends within the batch, and
// otherwise ErrLength, ErrMagic, ErrHeader or ErrCRC.
type ScanError struct {
	Position int64 // start of the batch in the file
	Header   Header
	Reason   error
}

func (e *ScanError) Error() string {
	return fmt.Sprintf("batch at position %d: %v", e.Position, e.Reason)
}

// Unwrap makes errors.Is(err, ErrCRC) work.
func (e *ScanError) Unwrap() error { return e.Reason }

// Scan calls fn for each batch in r between two positions. If verify is true, it verifies the checksums. Otherwise it
// reads only the headers. It keeps only a small part of the file in memory.
//
// validEnd is the end of the valid batches. If an invalid batch follows, Scan returns a *ScanError. If fn returns an error or
// the file cannot be read, Scan returns that error. In this case, validEnd is the start of the batch at which the error occurred.
func Scan(r io.ReaderAt, from, to int64, verify bool, fn func(position int64, h Header) error) (validEnd int64, err error) {
	window := scanHeadersWindow
	if verify {
		window = scanWindow
	}
	s := newScanner(r, to, window)
	defer s.close()
	for at := from; at < to; {
		h, err := s.batch(at, verify)
		if err != nil {
			return at, err
		}
		if err := fn(at, h); err != nil {
			return at, err
		}
		at += int64(h.Size())
	}
	return max(from, to), nil
}

// Find returns the first valid batch between two positions for which accept returns true. It returns false if there is no
// such batch. After a ScanError, callers use Find to see whether valid batches follow the invalid one.
//
// Find tries every position in this range, also inside records, whose bytes may look like a batch. So accept should
// refuse impossible headers, for example if the offset is too low.
func Find(r io.ReaderAt, from, to int64, accept func(Header) bool) (position int64, h Header, found bool, err error) {
	s := newScanner(r, to, scanWindow)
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

func newScanner(r io.ReaderAt, to int64, window int) *scanner {
	return &scanner{r: r, to: to, buffer: wire.NewBuffer(window)}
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

func (s *scanner) batch(at int64, verify bool) (Header, error) {
	n := int(min(HeaderBytes, s.to-at))
	b, err := s.view(at, n)
	if err != nil {
		return Header{}, err
	}
	h, err := ParseHeader(b)
	if err == nil {
		err = h.Consistent()
	}
	if err == nil && int64(h.Size()) > s.to-at {
		err = ErrTruncated
	}
	if err != nil {
		return h, &ScanError{Position: at, Header: h, Reason: err}
	}
	if verify {
		ok, err := s.verify(at, &h)
		if err != nil {
			return h, err
		}
		if !ok {
			return h, &ScanError{Position: at, Header: h, Reason: ErrCRC}
		}
	}
	return h, nil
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
