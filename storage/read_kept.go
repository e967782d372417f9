package storage

import (
	"io"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// keptBytes has the part of a segment that a read has verified. A leader that copies an old log to a follower then reads each byte once,
// and not a second time to send it. A nil keptBytes keeps nothing.
type keptBytes struct {
	file     io.ReaderAt
	position int64
	buffer   *wire.Buffer // nil if nothing is kept
}

// keep reads a part of a file, and returns a reader for the whole file that has this part in memory. After an error it returns the file
// itself, so that the caller finds the position of the error.
func (k *keptBytes) keep(f *openFile, position, length int64) io.ReaderAt {
	if k == nil {
		return f
	}
	*k = keptBytes{file: f, position: position, buffer: wire.NewBuffer(int(length))}
	if disk.ReadFull(f, k.buffer.Bytes, position) != nil {
		k.release()
		return f
	}
	return k
}

// ReadAt implements io.ReaderAt.
func (k *keptBytes) ReadAt(p []byte, at int64) (int, error) {
	n := 0
	if from := at - k.position; 0 <= from && from < int64(len(k.buffer.Bytes)) {
		n = copy(p, k.buffer.Bytes[from:])
	}
	if n == len(p) {
		return n, nil
	}
	rest, err := k.file.ReadAt(p[n:], at+int64(n))
	return n + rest, err
}

// take passes the buffer to the caller, with only its first bytes. It returns nil if nothing is kept.
func (k *keptBytes) take(length int) *wire.Buffer {
	b := k.buffer
	if b != nil {
		b.Bytes = b.Bytes[:length]
	}
	k.buffer = nil
	return b
}

func (k *keptBytes) release() {
	if k != nil {
		k.buffer.Release()
		k.buffer = nil
	}
}
