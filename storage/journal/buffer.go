package journal

import "github.com/troupe-mq/troupe/storage/disk"

// Buffer collects the entries of the next frame while the previous frame is being written. It is not safe for concurrent use.
type Buffer struct {
	saved Checkpoint // the newest durable checkpoint
	start Position   // of the next frame
	open  []byte     // the next frame; empty before its first entry
	taken []byte     // the previous frame
}

// Frame is ready for Ring.Write.
type Frame struct {
	header frameHeader
	blocks []byte
}

// End returns the position of the following frame.
func (f Frame) End() Position { return f.header.end() }

// Saved tells the buffer that a checkpoint is durable. The room before its tail is then free.
func (b *Buffer) Saved(c Checkpoint) {
	if c.Shape != b.saved.Shape {
		*b = Buffer{start: c.Head}
	}
	b.saved = c
}

// End returns the end of the newest entry, rounded up to a block.
func (b *Buffer) End() Position { return b.start + Position(padded(int64(len(b.open)))) }

// Used returns how many bytes of the ring are not free.
func (b *Buffer) Used() int64 { return int64(b.End() - b.saved.Tail) }

// Add copies an entry into the next frame, and returns the entry's end. It returns false if the frame or the ring has no room.
func (b *Buffer) Add(e *Entry) (end Position, ok bool) {
	length := max(len(b.open), frameHeaderBytes) + e.size()
	end = b.start + Position(length)
	if length > maxFrameBytes || int64(end-b.saved.Tail) > b.saved.Bytes {
		return 0, false
	}
	if length > cap(b.open) { // append would lose the alignment that direct writes need
		b.open = append(disk.Aligned(int(padded(int64(length + length/4))))[:0], b.open...)
	}
	if len(b.open) == 0 {
		b.open = append(b.open, make([]byte, frameHeaderBytes)...)
	}
	b.open = e.appendTo(b.open)
	return end, true
}

// Take returns the next frame, which must have an entry. The frame is valid until the next call.
func (b *Buffer) Take() Frame {
	h := frameHeader{length: int64(len(b.open)), salt: b.saved.Salt, start: b.start, serial: b.saved.Serial}
	b.open = append(b.open, make([]byte, padded(h.length)-h.length)...)
	b.open, b.taken, b.start = b.taken[:0], b.open, h.end()
	return Frame{h, b.taken}
}
