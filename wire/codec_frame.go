package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Magic is the first four bytes of a native connection, in both directions. A Kafka connection begins with the length of the
// first request, and Magic would be a negative length. One port can therefore serve both protocols.
var Magic = [4]byte{0xFF, 'T', 'R', 'P'}

// The versions of the native protocol that this code speaks.
const (
	MinProtocol = 1
	MaxProtocol = 1
)

const (
	frameHeadFields  = 4        // fields in the head of a frame
	frameLengthBytes = 4        // size of the length before a frame
	firstFrameBytes  = 64 << 10 // longest first frame of a connection
	minTrustedBytes  = 64 << 10 // initial value of FrameReader.trusted
	trustGrowth      = 4        // largest factor by which a full buffer or list grows
)

// Frame is a decoded frame. A frame consists of its length, the msgpack array [correlation id, kind, payload length, body],
// and the payload.
type Frame struct {
	Correlation uint32 // chosen by the client, and repeated in the answer
	Kind        Kind
	Body        []byte // one message in msgpack, for Parse
	Payload     []byte // record batches, not encoded in msgpack
}

// AppendFrame appends a frame without its payload to b. payload is the length of the payload in bytes. The caller has to append
// or send the payload next.
func AppendFrame(b []byte, correlation uint32, kind Kind, m Message, payload int) []byte {
	start := len(b)
	e := newEncoder(append(b, 0, 0, 0, 0))
	e.array(frameHeadFields)
	e.int(int64(correlation))
	e.int(int64(kind))
	e.int(int64(payload))
	e.codec.message(m)
	b = e.finish()
	length := len(b) - start - frameLengthBytes + payload
	binary.BigEndian.PutUint32(b[start:], uint32(length))
	return b
}

// ParseFrame decodes the frame b, which begins after the length of the frame. Body and Payload of the result are parts of b, not copies.
func ParseFrame(b []byte) (Frame, error) {
	d := newDecoder(b)
	var f Frame
	d.open()
	f.Correlation, f.Kind = integer[uint32](d), integer[Kind](d)
	payload := d.length()
	if d.err == nil && d.left == 0 {
		d.fail(malformed("the frame has no body"))
	}
	body := d.in.at
	if err := d.finish(); err != nil {
		return f, err
	}
	if payload > len(b)-body {
		return f, malformed("the payload length is %d bytes, but the whole frame has only %d", payload, len(b))
	}
	end := len(b) - payload
	f.Body, f.Payload = b[body:end:end], b[end:]
	return f, nil
}

// ErrFrameTooLarge is the error that FrameReader wraps if a frame is longer than its limit.
var ErrFrameTooLarge = errors.New("frame too large")

// FrameReader reads frames from one connection. It does not immediately allocate memory for the whole length of a frame,
// because that length may be wrong. The first buffer for a frame has at most 64 KiB, or four times the length of the longest
// earlier frame if that is more. The buffer grows as bytes arrive.
type FrameReader struct {
	r       io.Reader
	limit   int // longest frame, in bytes
	trusted int // maximum size of the first buffer for a frame, in bytes; grows with the frames that have arrived
	prefix  [frameLengthBytes]byte
}

// NewFrameReader returns a FrameReader for r, which should be buffered. Until a call of Limit, it accepts frames of at most
// 64 KiB, or of limit bytes if that is less.
func NewFrameReader(r io.Reader, limit int) *FrameReader {
	return &FrameReader{r: r, limit: min(limit, firstFrameBytes), trusted: minTrustedBytes}
}

// Limit sets the length of the longest accepted frame, in bytes.
func (f *FrameReader) Limit(limit int) { f.limit = limit }

// Length reads the length of the next frame in bytes. The caller can then wait for memory before it calls Read.
func (f *FrameReader) Length() (int, error) {
	if _, err := io.ReadFull(f.r, f.prefix[:]); err != nil {
		return 0, err
	}
	n := binary.BigEndian.Uint32(f.prefix[:])
	if int64(n) > int64(f.limit) {
		return 0, fmt.Errorf("%w: it has %d bytes, but at most %d are allowed", ErrFrameTooLarge, n, f.limit)
	}
	return int(n), nil
}

// Read reads a frame of n bytes, which is the result of Length. It returns a Buffer with one holder, the caller.
func (f *FrameReader) Read(n int) (*Buffer, error) {
	have := 0
	b := NewBuffer(min(n, f.trusted))
	for {
		m, err := io.ReadFull(f.r, b.Bytes[have:])
		have += m
		if err != nil {
			b.Release()
			return nil, unexpectedEOF(err)
		}
		if have == n {
			f.trusted = max(f.trusted, min(n, f.limit/trustGrowth)*trustGrowth)
			return b, nil
		}
		grown := NewBuffer(min(n, have*trustGrowth))
		copy(grown.Bytes, b.Bytes)
		b.Release()
		b = grown
	}
}

// ReadOwn is like Read, but the caller may keep the returned bytes: their memory is never reused.
func (f *FrameReader) ReadOwn(n int) ([]byte, error) {
	if n > f.trusted {
		b, err := f.Read(n)
		if err != nil {
			return nil, err
		}
		return b.Bytes, nil // without a Release, the buffer does not return to its pool
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(f.r, b); err != nil {
		return nil, unexpectedEOF(err)
	}
	return b, nil
}

// Next reads the length of a frame and then the frame.
func (f *FrameReader) Next() (*Buffer, error) {
	n, err := f.Length()
	if err != nil {
		return nil, err
	}
	return f.Read(n)
}

// unexpectedEOF replaces io.EOF with io.ErrUnexpectedEOF, for a connection that ends within a frame.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
