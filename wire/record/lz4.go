package record

import (
	"encoding/binary"
	"sync"

	"github.com/pierrec/lz4/v4"

	"github.com/troupe-mq/troupe/wire"
)

// An LZ4 frame has a descriptor and then blocks. Each block begins with its length, and a length of 0 marks the end of the
// blocks. Java's client reads only one frame with independent blocks. This package also reads linked blocks, which refer to bytes
// of earlier blocks, and several frames. It ignores the checksums of a frame, since the batch has its own checksum.
const (
	lz4Magic          = 0x184D2204
	lz4SkippableMagic = 0x184D2A50 // begins a frame without data; the lowest four bits are free

	lz4Version        = 0x40
	lz4VersionMask    = 0xC0
	lz4BlocksAlone    = 0x20
	lz4BlockChecksums = 0x10
	lz4ContentSize    = 0x08
	lz4FrameChecksum  = 0x04
	lz4ReservedFlag   = 0x02
	lz4Dictionary     = 0x01

	lz4ReservedSizeBits = 0x8F // in the byte after the flags

	lz4Stored     = 1 << 31 // bit in the length of an uncompressed block
	lz4BlockBytes = 64 << 10
	lz4BestRatio  = 255
	lz4Window     = 64 << 10
)

// lz4Header is the magic and the descriptor of the frames that this package writes. Like the frames of Java's client, they have
// independent blocks of 64 KiB without checksums. The last byte is the checksum of the descriptor.
var lz4Header = []byte{0x04, 0x22, 0x4D, 0x18, lz4Version | lz4BlocksAlone, 0x40, 0x82}

var (
	lz4Fast sync.Pool // *lz4.Compressor
	lz4High sync.Pool // *lz4.CompressorHC
)

func compressLZ4(dst []byte, level int, src []byte) []byte {
	var compressBlock func(src, dst []byte) (int, error)
	if level <= 1 {
		c, ok := lz4Fast.Get().(*lz4.Compressor)
		if !ok {
			c = new(lz4.Compressor)
		}
		defer lz4Fast.Put(c)
		compressBlock = c.CompressBlock
	} else {
		c, ok := lz4High.Get().(*lz4.CompressorHC)
		if !ok {
			c = new(lz4.CompressorHC)
		}
		c.Level = lz4.Level1 << (min(level, 10) - 2)
		defer lz4High.Put(c)
		compressBlock = c.CompressBlock
	}
	dst = append(dst, lz4Header...)
	for len(src) > 0 {
		block := src[:min(len(src), lz4BlockBytes)]
		src = src[len(block):]
		dst = appendLZ4Block(dst, block, compressBlock)
	}
	return binary.LittleEndian.AppendUint32(dst, 0)
}

func appendLZ4Block(dst, block []byte, compressBlock func(src, dst []byte) (int, error)) []byte {
	at := len(dst)
	most := at + 4 + lz4.CompressBlockBound(len(block))
	if cap(dst) < most {
		dst = append(make([]byte, 0, 2*most), dst...)
	}
	n, err := compressBlock(block, dst[at+4:most])
	if err != nil || n == 0 || n >= len(block) {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(block))|lz4Stored)
		return append(dst, block...)
	}
	binary.LittleEndian.PutUint32(dst[at:at+4], uint32(n))
	return dst[:at+4+n]
}

func decompressLZ4(src []byte, limit int) (*wire.Buffer, error) {
	frame, src, ok := nextLZ4Frame(src)
	if !ok {
		return nil, ErrCompressed
	}
	b, n := firstRoom(src, limit), 0
	for {
		block, stored, rest, ok := frame.next(src)
		if !ok {
			break
		}
		if block == nil {
			if frame, src, ok = nextLZ4Frame(rest[min(len(rest), frame.trailerBytes):]); ok {
				continue
			}
			b.Bytes = b.Bytes[:n] // like Java's client, ignore other bytes after a frame
			return b, nil
		}
		src = rest
		var err error
		if b, n, err = frame.decode(b, n, block, stored, limit); err != nil {
			return nil, err
		}
	}
	b.Release()
	return nil, ErrCompressed
}

type lz4Frame struct {
	blockBytes   int  // largest decompressed block
	linked       bool // blocks may refer to earlier ones
	checksums    bool // a checksum follows each block
	trailerBytes int  // size of the checksum after the end of the blocks; 0 without one
}

// nextLZ4Frame is like parseLZ4Header, but first passes skippable frames.
func nextLZ4Frame(b []byte) (frame lz4Frame, rest []byte, ok bool) {
	for len(b) >= 8 && binary.LittleEndian.Uint32(b)&^0xF == lz4SkippableMagic {
		size := min(uint64(binary.LittleEndian.Uint32(b[4:])), uint64(len(b)-8))
		b = b[8+size:]
	}
	return parseLZ4Header(b)
}

func parseLZ4Header(b []byte) (frame lz4Frame, rest []byte, ok bool) {
	if len(b) < len(lz4Header) || binary.LittleEndian.Uint32(b) != lz4Magic {
		return lz4Frame{}, nil, false
	}
	flags, class := b[4], b[5]>>4&7
	if flags&lz4VersionMask != lz4Version || class < 4 {
		return lz4Frame{}, nil, false
	}
	size := len(lz4Header)
	if flags&lz4ContentSize != 0 {
		size += 8
	}
	if flags&lz4Dictionary != 0 { // a block that does refer to the dictionary fails to decode
		size += 4
	}
	if len(b) < size {
		return lz4Frame{}, nil, false
	}
	frame = lz4Frame{
		blockBytes: 1 << (8 + 2*class), // 64 KiB, 256 KiB, 1 MiB or 4 MiB
		linked:     flags&lz4BlocksAlone == 0,
		checksums:  flags&lz4BlockChecksums != 0,
	}
	if flags&lz4FrameChecksum != 0 {
		frame.trailerBytes = 4
	}
	return frame, b[size:], true
}

// decode decompresses a block and appends it to the first n bytes of b. It returns the buffer, which may be a larger one, and
// the new n. After an error, the buffer is released.
func (f lz4Frame) decode(b *wire.Buffer, n int, block []byte, stored bool, limit int) (*wire.Buffer, int, error) {
	// "most" is the largest possible size of the decompressed block. The decoder returns the same error for a corrupt block and for
	// a buffer that is too small. So an error proves that the block is corrupt only if the buffer has room for this size.
	most := min(f.blockBytes, lz4BestRatio*len(block))
	if stored {
		most = len(block)
	}
	for {
		room := min(len(b.Bytes)-n, most)
		if stored && room == most {
			return b, n + copy(b.Bytes[n:], block), nil
		}
		if !stored {
			var dict []byte
			if f.linked {
				dict = b.Bytes[max(0, n-lz4Window):n]
			}
			if k, err := lz4.UncompressBlockWithDict(block, b.Bytes[n:n+room:n+room], dict); err == nil {
				return b, n + k, nil
			}
		}
		if room == most {
			b.Release()
			return nil, 0, ErrCompressed
		}
		var err error
		if b, err = grow(b, n, limit); err != nil {
			return nil, 0, err
		}
	}
}
