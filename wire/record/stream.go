package record

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/troupe-mq/troupe/wire"
)

// zstdStreamWindow is a size in bytes. A zstd stream with a larger window is decompressed as a whole, and not in
// pieces. Clients use windows above 8 MiB only with the compression levels 20 to 22.
const zstdStreamWindow = 16 << 20

// LookupBytes estimates the memory for a search in the records of a batch, in bytes: 1 MiB for the batch, plus the largest zstd window.
const LookupBytes = zstdStreamWindow + 1<<20

var (
	zstdStreams sync.Pool
	wideStream  sync.Mutex // locked while a stream is decompressed as a whole, because its window is above zstdStreamWindow
)

// stream decompresses records in pieces, since a batch of one megabyte may have hundreds of megabytes of
// records. Only one decompressed block or window is in memory.
type stream struct {
	records *bufio.Reader
	close   func()
	read    int  // number of bytes of records that have been read
	long    bool // the stream has a slot in longStreams
}

// longStreams limits the number of open streams that have read more than shortBytes. The limit is one below the number of processors, so
// that one processor remains free for short requests.
var longStreams = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1))

const shortBytes = 4 << 20

// end closes the stream and frees its slot in longStreams, if it has one.
func (s *stream) end() {
	if s.long {
		<-longStreams
	}
	s.close()
}

// openStream opens the records of a compressed batch. The caller must call end, unless openStream returns an error.
func openStream(codec Codec, src []byte, limit int) (stream, error) {
	none := func() {}
	switch codec {
	case Gzip:
		s, ok := gzipReaders.Get().(*gzipSource)
		if !ok {
			s = new(gzipSource)
		}
		s.in.Reset(src)
		if err := s.gz.Reset(&s.in); err != nil {
			gzipReaders.Put(s)
			return stream{}, ErrCompressed
		}
		return stream{records: bufio.NewReader(&s.gz), close: func() {
			s.in.Reset(nil)
			gzipReaders.Put(s)
		}}, nil
	case Snappy:
		return stream{records: bufio.NewReader(&blocks{next: snappyBlocks(src, limit)}), close: none}, nil
	case LZ4:
		next, done, err := lz4Blocks(src)
		return stream{records: bufio.NewReader(&blocks{next: next}), close: done}, err
	case Zstd:
		return openZstdStream(src, limit)
	default:
		return stream{}, ErrCodec
	}
}

func openZstdStream(src []byte, limit int) (stream, error) {
	var h zstd.Header
	if err := h.Decode(src); err != nil {
		return stream{}, ErrCompressed
	}
	if !h.Skippable && h.WindowSize > zstdStreamWindow {
		wideStream.Lock() // only one such stream at a time, since it may take much memory
		memory, err := decompressZstd(src, limit)
		if err != nil {
			wideStream.Unlock()
			return stream{}, err
		}
		return stream{records: bufio.NewReader(bytes.NewReader(memory.Bytes)), close: func() {
			memory.Release()
			wideStream.Unlock()
		}}, nil
	}
	d, ok := zstdStreams.Get().(*zstd.Decoder)
	if !ok {
		d, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdStreamWindow))
	}
	if err := d.Reset(bytes.NewReader(src)); err != nil {
		return stream{}, ErrCompressed
	}
	return stream{records: bufio.NewReader(d), close: func() {
		_ = d.Reset(nil)
		zstdStreams.Put(d)
	}}, nil
}

// blocks reads compressed blocks, with one decompressed block in memory.
type blocks struct {
	next func() ([]byte, error) // decompresses the next block into the memory of the previous one; returns io.EOF after the last block
	left []byte                 // rest of the present block
}

// Read implements io.Reader.
func (b *blocks) Read(p []byte) (int, error) {
	for len(b.left) == 0 {
		var err error
		if b.left, err = b.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.left)
	b.left = b.left[n:]
	return n, nil
}

func snappyBlocks(src []byte, limit int) func() ([]byte, error) {
	next := func(src []byte) (block, rest []byte, ok bool) { return src, nil, true }
	if isXerial(src) {
		src, next = src[len(xerialHeader):], xerialBlock
	}
	var memory []byte
	return func() ([]byte, error) {
		if len(src) == 0 {
			return nil, io.EOF
		}
		block, rest, ok := next(src)
		if !ok {
			return nil, ErrCompressed
		}
		size, err := snappyBytes(block, limit)
		if err != nil {
			return nil, err
		}
		if size > len(memory) {
			memory = make([]byte, size)
		}
		src = rest
		if _, err := s2.Decode(memory[:size:size], block); err != nil {
			return nil, ErrCompressed
		}
		return memory[:size], nil
	}
}

func lz4Blocks(src []byte) (next func() ([]byte, error), done func(), err error) {
	frame, src, ok := parseLZ4Header(src)
	if !ok {
		return nil, nil, ErrCompressed
	}
	memory := wire.NewBuffer(lz4Window + frame.blockBytes)
	used := 0 // bytes in memory: the window, to which the next block may refer, and the present block
	return func() ([]byte, error) {
		block, stored, rest, ok := frame.next(src)
		switch {
		case !ok:
			return nil, ErrCompressed
		case block == nil:
			return nil, io.EOF
		}
		src = rest
		if !frame.linked {
			used = 0
		} else if used > lz4Window {
			used = copy(memory.Bytes, memory.Bytes[used-lz4Window:used])
		}
		begin, room := used, memory.Bytes[used:used+frame.blockBytes]
		if stored {
			used += copy(room, block)
			return memory.Bytes[begin:used], nil
		}
		n, err := lz4.UncompressBlockWithDict(block, room, memory.Bytes[:begin])
		if err != nil {
			return nil, ErrCompressed
		}
		used += n
		return memory.Bytes[begin:used], nil
	}, memory.Release, nil
}

// next splits the next block off a frame. The block is nil at the end of the frame.
func (f lz4Frame) next(src []byte) (block []byte, stored bool, rest []byte, ok bool) {
	if len(src) < 4 {
		return nil, false, nil, false
	}
	size := binary.LittleEndian.Uint32(src)
	src = src[4:]
	if size == 0 { // the rest begins with the checksum of the frame, if it has one
		return nil, false, src, true
	}
	stored = size&lz4Stored != 0
	size &^= lz4Stored
	if uint64(size) > uint64(min(len(src), f.blockBytes)) {
		return nil, false, nil, false
	}
	block, src = src[:size:size], src[size:]
	if f.checksums {
		if len(src) < 4 {
			return nil, false, nil, false
		}
		src = src[4:]
	}
	return block, stored, src, true
}

// timestamp reads the timestamp and offset of the next record, and skips its other fields. It also subtracts the size of
// the record from *budget, the number of bytes that all remaining records may have together.
func (s *stream) timestamp(h *Header, budget *int) (TimestampOffset, error) {
	b, err := s.records.Peek(maxVarint32)
	size, at := varint32(b, 0)
	if at < 0 {
		return TimestampOffset{}, cmp.Or(streamError(err), ErrRecord) // Peek returns no error if the length itself is invalid
	}
	if size < minRecordBytes-1 {
		return TimestampOffset{}, ErrRecord
	}
	if *budget -= at + int(size); *budget < 0 {
		return TimestampOffset{}, ErrDecompressed
	}
	if s.read += int(size); s.read > shortBytes && !s.long {
		longStreams <- struct{}{}
		s.long = true
	}
	_, _ = s.records.Discard(at) // cannot fail after Peek
	b, err = s.records.Peek(min(int(size), 1+maxVarint64+maxVarint32))
	if err != nil {
		return TimestampOffset{}, streamError(err)
	}
	timestampDelta, at := varint64(b, 1)
	offsetDelta := int32(0)
	if at >= 0 {
		offsetDelta, at = varint32(b, at)
	}
	if at < 0 || offsetDelta < 0 || offsetDelta > h.LastOffsetDelta {
		return TimestampOffset{}, ErrRecord
	}
	found := TimestampOffset{Timestamp: h.BaseTimestamp + timestampDelta, Offset: h.BaseOffset + wire.Offset(offsetDelta)}
	if h.LogAppendTime() {
		found.Timestamp = h.MaxTimestamp
	}
	_, err = s.records.Discard(int(size))
	return found, streamError(err)
}

// atEnd returns io.EOF if no bytes follow the last record.
func (s *stream) atEnd() error {
	_, err := s.records.Peek(1)
	if errors.Is(err, io.EOF) {
		return io.EOF
	}
	return cmp.Or(streamError(err), ErrRecord)
}

// streamError returns ErrRecord for records that end too early, and ErrCompressed for data that cannot be decompressed.
func streamError(err error) error {
	switch {
	case err == nil, errors.Is(err, ErrCompressed), errors.Is(err, ErrDecompressed):
		return err
	case errors.Is(err, io.EOF):
		return ErrRecord
	default:
		return ErrCompressed
	}
}
