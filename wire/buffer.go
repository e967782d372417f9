package wire

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

// Buffer has the bytes of a frame, in memory from a pool. Several holders can use the same bytes, for example the append to the
// log and the queue to each follower. A holder calls Retain before it passes the Buffer to a new holder. Every holder calls
// Release once, and does not use the Buffer afterwards.
//
// If a holder never calls Release, the garbage collector frees the Buffer, and its memory does not return to the pool.
type Buffer struct {
	Bytes []byte

	refs  atomic.Int32
	class int8 // index of its pool; -1 if it is too large for all pools
}

// There is one pool for each power of two from 4 KiB to 16 MiB.
const (
	bufferClasses  = 13
	minBufferBits  = 12
	minBufferBytes = 1 << minBufferBits
)

var bufferPools [bufferClasses]sync.Pool

// NewBuffer returns a buffer of n bytes with one holder. Its content is undefined.
func NewBuffer(n int) *Buffer {
	class := bufferClass(n)
	if class >= bufferClasses {
		b := &Buffer{Bytes: make([]byte, n), class: -1}
		b.refs.Store(1)
		return b
	}
	b, ok := bufferPools[class].Get().(*Buffer)
	if !ok {
		b = &Buffer{Bytes: make([]byte, minBufferBytes<<class), class: int8(class)}
	}
	b.Bytes = b.Bytes[:n]
	b.refs.Store(1)
	return b
}

func bufferClass(n int) int { return max(bits.Len(uint(max(n, 1)-1)), minBufferBits) - minBufferBits }

// BufferBytes returns the bytes of memory that a buffer of n bytes takes.
func BufferBytes(n int) int {
	if class := bufferClass(n); class < bufferClasses {
		return minBufferBytes << class
	}
	return n
}

// Retain adds a holder and returns b.
func (b *Buffer) Retain() *Buffer {
	if b.refs.Add(1) <= 1 {
		panic("wire: Retain of a released buffer")
	}
	return b
}

// Release removes a holder. The last Release returns the bytes to their pool. A nil Buffer is allowed.
func (b *Buffer) Release() {
	if b == nil {
		return
	}
	switch left := b.refs.Add(-1); {
	case left < 0:
		panic("wire: buffer released more often than retained")
	case left == 0 && b.class >= 0:
		b.Bytes = b.Bytes[:cap(b.Bytes)]
		bufferPools[b.class].Put(b)
	}
}
