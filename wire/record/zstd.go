package record

import (
	"errors"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/troupe-mq/troupe/wire"
)

// The lowest and the highest compression level of the zstd library in C. Kafka's configuration has the same range.
const (
	zstdLowestLevel  = -131072
	zstdHighestLevel = 22
)

const (
	zstdBlockBytes = 128 << 10 // largest decompressed block
	zstdSlack      = 32        // additional free bytes in the buffer, with which the decoder is faster

	// zstdLargestWindow is the largest window that the library in C writes, in bytes. DecodeAll needs no memory for a window.
	zstdLargestWindow = 2 << 30
)

var (
	zstdEncoders [zstd.SpeedBestCompression + 1]sync.Pool // by speed
	zstdDecoders sync.Pool
)

func compressZstd(dst []byte, level int, src []byte) []byte {
	speed := zstd.SpeedDefault
	if level != 0 {
		speed = zstd.EncoderLevelFromZstd(level)
	}
	pool := &zstdEncoders[speed]
	e, ok := pool.Get().(*zstd.Encoder)
	if !ok {
		// The frame needs no checksum, since the batch has one. NewWriter cannot fail with these options.
		e, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithEncoderConcurrency(1),
			zstd.WithEncoderCRC(false), zstd.WithZeroFrames(true))
	}
	dst = e.EncodeAll(src, dst)
	pool.Put(e)
	return dst
}

func decompressZstd(src []byte, limit int) (*wire.Buffer, error) {
	frames, ok := zstdFramesOf(src)
	if !ok {
		return nil, ErrCompressed
	}
	d, ok := zstdDecoders.Get().(*zstd.Decoder)
	if !ok {
		// A frame may state a false size. With WithDecodeAllCapLimit, the decoder allocates no buffer of this size. It returns an error if
		// the size is above the capacity of the buffer that it gets.
		d, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxWindow(zstdLargestWindow))
	}
	defer zstdDecoders.Put(d)
	ceiling := min(frames.most, limit+zstdBlockBytes) + zstdSlack
	b := firstRoom(src, ceiling)
	for {
		out, err := d.DecodeAll(src, b.Bytes[:0:len(b.Bytes)])
		tooSmall := errors.Is(err, zstd.ErrDecoderSizeExceeded)
		switch {
		case len(out) > limit, tooSmall && len(b.Bytes) == ceiling && frames.most > limit:
			b.Release()
			return nil, ErrDecompressed
		case err == nil:
			b.Bytes = b.Bytes[:copy(b.Bytes, out)] // copies nothing, unless the decoder has allocated another buffer
			return b, nil
		// A buffer that is too small causes various errors, so the error alone does not prove corruption. But if the buffer still had room
		// for a whole block, the data is corrupt.
		case !tooSmall && len(b.Bytes)-len(out) >= zstdBlockBytes, len(b.Bytes) == ceiling:
			b.Release()
			return nil, ErrCompressed
		}
		if b, err = grow(b, 0, ceiling); err != nil {
			return nil, err
		}
	}
}

// zstdFrames is what the headers of frames and blocks say about compressed data.
type zstdFrames struct {
	most       int    // largest possible decompressed size in bytes: the sum of the blocks, whatever size a frame announces
	window     uint64 // largest window of a frame, in bytes
	dictionary bool   // a frame needs a dictionary
}

// zstdFramesOf reads the headers in src. It returns false if they are malformed.
func zstdFramesOf(src []byte) (frames zstdFrames, ok bool) {
	for len(src) > 0 {
		var h zstd.Header
		if err := h.Decode(src); err != nil || h.HeaderSize > len(src) {
			return zstdFrames{}, false
		}
		src = src[h.HeaderSize:]
		if h.Skippable {
			if uint64(h.SkippableSize) > uint64(len(src)) {
				return zstdFrames{}, false
			}
			src = src[h.SkippableSize:]
			continue
		}
		frames.window = max(frames.window, h.WindowSize)
		if h.SingleSegment { // the window is the whole content
			frames.window = max(frames.window, h.FrameContentSize)
		}
		frames.dictionary = frames.dictionary || h.DictionaryID != 0
		for last := false; !last; {
			if len(src) < 3 {
				return zstdFrames{}, false
			}
			block := int(src[0]) | int(src[1])<<8 | int(src[2])<<16
			last = block&1 != 0
			size := block >> 3
			skip := size
			switch block >> 1 & 3 {
			case 0: // stored
				frames.most += size
			case 1: // one repeated byte
				frames.most += size
				skip = 1
			case 2:
				frames.most += zstdBlockBytes
			default:
				return zstdFrames{}, false
			}
			if src = src[3:]; skip > len(src) {
				return zstdFrames{}, false
			}
			src = src[skip:]
		}
		if h.HasCheckSum {
			if len(src) < 4 {
				return zstdFrames{}, false
			}
			src = src[4:]
		}
	}
	return frames, true
}
