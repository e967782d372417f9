package record

import (
	"bytes"
	"encoding/binary"

	"github.com/klauspost/compress/s2"

	"github.com/troupe-mq/troupe/wire"
)

// Java's client writes snappy data in the stream format of the library snappy-java, by xerial: a magic, two version
// numbers, and then the length and the data of each block. Java's client and this package also read a single snappy block
// without magic, versions and length. This package writes the stream format with the same block size as Java's client, so
// that the blocks fit into the buffers of all clients.
var xerialHeader = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1}

// snappyFramedMagic begins snappy's own stream format, which Java's client cannot read.
var snappyFramedMagic = []byte("\xff\x06\x00\x00sNaPpY")

const (
	snappyFramedBlockBytes = 64 << 10 // largest decompressed block of that format

	xerialMagicBytes = 8
	xerialBlockBytes = 32 << 10 // size of the blocks that Java's client writes

	// snappyBestRatio is above the best compression ratio of snappy, which needs at least three bytes for each 64 bytes.
	snappyBestRatio = 32
)

func compressSnappy(dst, src []byte) []byte {
	dst = append(dst, xerialHeader...)
	for len(src) > 0 {
		block := src[:min(len(src), xerialBlockBytes)]
		src = src[len(block):]
		at := len(dst)
		most := at + 4 + s2.MaxEncodedLen(len(block))
		if cap(dst) < most {
			dst = append(make([]byte, 0, 2*most), dst...)
		}
		encoded := s2.EncodeSnappy(dst[at+4:most], block)
		binary.BigEndian.PutUint32(dst[at:at+4], uint32(len(encoded)))
		dst = dst[:at+4+len(encoded)]
	}
	return dst
}

func isXerial(src []byte) bool {
	return len(src) >= len(xerialHeader) && bytes.HasPrefix(src, xerialHeader[:xerialMagicBytes])
}

func decompressSnappy(src []byte, limit int) (*wire.Buffer, error) {
	if bytes.HasPrefix(src, snappyFramedMagic) {
		return readAll(s2.NewReader(bytes.NewReader(src), s2.ReaderMaxBlockSize(snappyFramedBlockBytes)), firstRoom(src, limit), limit)
	}
	if !isXerial(src) {
		size, err := snappyBytes(src, limit)
		if err != nil {
			return nil, err
		}
		return decodeSnappy(src, size, func(src []byte) (block, rest []byte, ok bool) { return src, nil, true })
	}
	total, err := xerialBytes(src, limit)
	if err != nil {
		return nil, err
	}
	return decodeSnappy(src[len(xerialHeader):], total, xerialBlock)
}

// xerialBytes is like snappyBytes, for all blocks of a xerial stream.
func xerialBytes(src []byte, limit int) (total int, err error) {
	for rest := src[len(xerialHeader):]; len(rest) > 0; {
		block, after, ok := xerialBlock(rest)
		if !ok {
			return 0, ErrCompressed
		}
		size, err := snappyBytes(block, limit-total)
		if err != nil {
			return 0, err
		}
		total += size
		rest = after
	}
	return total, nil
}

// decodeSnappy decompresses all blocks of src, which next splits off one by one. The parameter "total" is the size of all blocks after
// decompression.
func decodeSnappy(src []byte, total int, next func([]byte) (block, rest []byte, ok bool)) (*wire.Buffer, error) {
	b := wire.NewBuffer(total)
	for n := 0; len(src) > 0; {
		block, rest, _ := next(src)
		size, _ := s2.DecodedLen(block)
		if _, err := s2.Decode(b.Bytes[n:n+size:n+size], block); err != nil {
			b.Release()
			return nil, ErrCompressed
		}
		n, src = n+size, rest
	}
	return b, nil
}

// snappyBytes returns the decompressed size from the header of a block. It returns an error if this size is above the limit, or
// impossible for the length of the block.
func snappyBytes(block []byte, limit int) (int, error) {
	size, err := s2.DecodedLen(block)
	if err != nil || size > snappyBestRatio*len(block) {
		return 0, ErrCompressed
	}
	if size > limit {
		return 0, ErrDecompressed
	}
	return size, nil
}

// xerialBlock splits the next block off a stream. Like Java's client, it continues with a stream that follows the first.
func xerialBlock(b []byte) (block, rest []byte, ok bool) {
	for isXerial(b) {
		b = b[len(xerialHeader):]
	}
	if len(b) < 4 {
		return nil, nil, false
	}
	size := binary.BigEndian.Uint32(b)
	if b = b[4:]; uint64(size) > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:size], b[size:], true
}
