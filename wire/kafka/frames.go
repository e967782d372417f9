package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"

	"github.com/troupe-mq/troupe/wire"
)

const (
	chunkBytes     = 64 << 10 // size of a chunk; frames within one chunk are not copied
	firstFrameMax  = 64 << 10 // largest frame until the client has sent a valid request, and has authenticated or chosen OAUTHBEARER if it must
	bufferGrowth   = 4        // factor by which the buffer of a large frame grows as its bytes arrive
	minFrameBytes  = 8        // API key, version, correlation id
	frameSizeBytes = 4        // length of the size field in front of a frame
)

var errFrameSize = errors.New("frame size is out of range")

// frame is one request. The memory of its bytes belongs to frame.buffer. Code that needs the bytes after the
// request was served must retain the buffer, and pass it to frames.keep().
type frame struct {
	bytes  []byte
	buffer *wire.Buffer
}

// frames splits the stream of a connection into frames. It reads into a chunk, which is a buffer from a pool. A frame
// that fits in the chunk stays there, and is not copied. A larger frame gets its own buffer, into which the rest of the frame
// is read directly. An idle connection holds no chunk.
type frames struct {
	conn     net.Conn
	expect   func(n int)           // announces n more bytes to conn, so that one read can wait for many bytes; may be nil
	raw      syscall.RawConn       // nil unless conn is plain TCP on Linux
	readable func(fd uintptr) bool // method readNow; stored, so that no read allocates a method value

	chunk      *wire.Buffer
	start, end int  // range of the bytes in the chunk that are not yet returned in a frame
	shared     bool // a request may still use frames of the chunk that were returned earlier

	head   [frameSizeBytes]byte // buffer into which readStream reads the beginning of a frame
	target []byte               // buffer into which readNow reads; nil for the chunk
	n      int                  // result of readNow
	err    error

	// beforeLogin waits for the memory of a large frame, instead of the field memory. It is nil once the client has
	// authenticated, and for listeners without SASL.
	beforeLogin func(size int) error

	memory *wire.Memory
	claim  wire.Claim   // memory of the latest frame, if it is large
	held   *atomic.Bool // true while a large frame arrives
	least  int          // smallest accepted frame, in bytes
	max    int          // largest accepted frame, in bytes
	first  int          // limit for the buffer that a frame gets before its bytes arrive; grows with the largest frame so far

	// The idle check reads these fields.
	arrived  atomic.Int64 // bytes read from the connection
	returned atomic.Int64 // number of frames that next has returned
	partial  atomic.Bool  // a part of the next frame has arrived
}

func newFrames(conn net.Conn, maxFrame int, memory *wire.Memory, held *atomic.Bool) *frames {
	f := &frames{conn: conn, memory: memory, held: held, least: minFrameBytes, max: min(maxFrame, firstFrameMax), first: chunkBytes}
	f.useSocket()
	if e, ok := conn.(wire.Expecter); ok {
		f.expect = e.Expect
	}
	return f
}

// next returns the next frame, whose buffer the caller must release. The frame's bytes are valid until the next
// call. To use them longer, the caller retains the buffer once more and passes it to keep. The error is io.EOF if the
// client has closed the connection between two frames.
func (f *frames) next() (frame, error) {
	f.reuse()
	if err := f.fill(frameSizeBytes); err != nil {
		return frame{}, err
	}
	size := int(int32(binary.BigEndian.Uint32(f.chunk.Bytes[f.start:])))
	if size < f.least || size > f.max {
		return frame{}, fmt.Errorf("%w: %d", errFrameSize, size)
	}
	if frameSizeBytes+size > chunkBytes {
		return f.readLarge(size)
	}
	if err := f.fill(frameSizeBytes + size); err != nil {
		return frame{}, unexpected(err)
	}
	at := f.start + frameSizeBytes
	f.start = at + size
	f.frameReturned()
	return frame{bytes: f.chunk.Bytes[at:f.start:f.start], buffer: f.chunk.Retain()}, nil
}

// hasRequest reports whether next would return a request of this API without reading from the connection.
func (f *frames) hasRequest(key int16) bool {
	if f.end-f.start < frameSizeBytes+minFrameBytes {
		return false
	}
	d := decoder{rest: f.chunk.Bytes[f.start:f.end]}
	size := int(d.int32())
	return size >= f.least && size <= min(f.max, len(d.rest)) && d.int16() == key
}

// peek waits for the first byte of the next frame. The time limit for this frame starts only with the call of next.
func (f *frames) peek() error {
	err := f.fill(1)
	f.partial.Store(false)
	return err
}

func (f *frames) frameReturned() {
	f.returned.Add(1)
	f.partial.Store(false)
}

// reuse empties the chunk once next has returned all frames in it. If a request may still use the chunk, reuse releases
// the chunk instead, and the next read takes a new chunk.
func (f *frames) reuse() {
	if f.chunk == nil || f.start < f.end {
		return
	}
	if f.shared {
		f.release()
		return
	}
	f.start, f.end = 0, 0
}

// releaseEmpty releases the chunk if it has no bytes of further frames. The next read takes a new chunk.
func (f *frames) releaseEmpty() {
	if f.chunk != nil && f.start == f.end {
		f.release()
	}
}

// keep makes sure that later reads do not overwrite the latest frame, whose bytes are in buffer. If the frame has its own
// buffer, there is nothing to do, since reads overwrite only the chunk.
func (f *frames) keep(buffer *wire.Buffer) {
	if buffer == f.chunk {
		f.shared = true
	}
}

func (f *frames) release() {
	f.chunk.Release()
	f.chunk, f.start, f.end, f.shared = nil, 0, 0, false
}

// fill reads until the chunk has n bytes for the next frame; n is at most chunkBytes.
func (f *frames) fill(n int) error {
	if f.end-f.start >= n {
		return nil
	}
	f.partial.Store(f.end > f.start)
	if f.start+n > chunkBytes { // move the remaining bytes to the front of a chunk
		rest := f.chunk.Bytes[f.start:f.end]
		if f.shared {
			fresh := wire.NewBuffer(chunkBytes)
			f.end = copy(fresh.Bytes, rest)
			f.chunk.Release()
			f.chunk, f.shared = fresh, false
		} else {
			f.end = copy(f.chunk.Bytes, rest)
		}
		f.start = 0
	}
	for f.end-f.start < n {
		read, err := f.read(nil)
		f.end += read
		if err != nil {
			if f.end > f.start {
				err = unexpected(err)
			}
			return err
		}
		f.partial.Store(f.end > f.start)
	}
	return nil
}

// readLarge reads a frame that does not fit into a chunk. It waits until there is memory for the frame. The buffer grows as bytes
// arrive, so that a false length allocates little memory. Clients that have sent large frames before get a larger buffer at once.
func (f *frames) readLarge(size int) (frame, error) {
	f.start += frameSizeBytes
	f.partial.Store(true)
	if err := f.reserve(size); err != nil {
		return frame{}, err
	}
	f.held.Store(true)
	defer f.held.Store(false)
	b := wire.NewBuffer(min(size, f.first))
	have := copy(b.Bytes, f.chunk.Bytes[f.start:f.end])
	f.start = f.end
	for have < size {
		if have == len(b.Bytes) {
			grown := wire.NewBuffer(min(size, have*bufferGrowth))
			copy(grown.Bytes, b.Bytes)
			b.Release()
			b = grown
		}
		if f.expect != nil {
			f.expect(size - have)
		}
		n, err := f.read(b.Bytes[have:])
		have += n
		if err != nil {
			b.Release()
			f.claim.Give()
			return frame{}, unexpected(err)
		}
	}
	f.first = max(f.first, min(size, f.max/bufferGrowth)*bufferGrowth)
	f.frameReturned()
	return frame{bytes: b.Bytes, buffer: b}, nil
}

// reserve waits until there is memory for a large frame.
func (f *frames) reserve(size int) error {
	if f.beforeLogin != nil {
		return f.beforeLogin(size)
	}
	var ok bool
	if f.claim, ok = f.memory.TakeRequest(size); !ok {
		return net.ErrClosed
	}
	return nil
}

// read reads available bytes into p, or into the chunk if p is nil.
func (f *frames) read(p []byte) (int, error) {
	if f.raw == nil {
		n, err := f.readStream(p)
		f.arrived.Add(int64(n))
		return n, err
	}
	f.target, f.n, f.err = p, 0, nil
	err := f.raw.Read(f.readable)
	f.target = nil
	if err == nil {
		err = f.err
	}
	f.arrived.Add(int64(f.n))
	return f.n, err
}

// readStream reads from a connection whose descriptor cannot be used, such as one with TLS. Between two frames, it takes a chunk
// only when the first bytes have arrived.
func (f *frames) readStream(p []byte) (int, error) {
	switch {
	case p != nil:
		return f.conn.Read(p)
	case f.start < f.end:
		return f.conn.Read(f.chunk.Bytes[f.end:])
	}
	if f.chunk != nil {
		f.release()
	}
	n, err := f.conn.Read(f.head[:])
	if n > 0 {
		f.chunk = wire.NewBuffer(chunkBytes)
		copy(f.chunk.Bytes, f.head[:n])
	}
	return n, err
}

// close releases the chunk.
func (f *frames) close() {
	if f.chunk != nil {
		f.release()
	}
}

// unexpected turns io.EOF into io.ErrUnexpectedEOF.
func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
