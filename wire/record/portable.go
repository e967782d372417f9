package record

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// portable reports whether Java's client can read compressed records, as far as the headers of the codec show. It decompresses
// nothing. Libraries for compression have more formats and options than that client, and its consumers cannot pass such a batch.
//
// Kafka: refuses these batches, because its brokers have the same decoders. Troupe recompresses those that it can decode.
func portable(codec Codec, src []byte) bool {
	switch codec {
	case Gzip:
		return portableGzip(src)
	case Snappy:
		return portableSnappy(src)
	case LZ4:
		return portableLZ4(src)
	case Zstd:
		frames, ok := zstdFramesOf(src)
		return ok && frames.most > 0 && frames.window <= zstdJavaWindow && !frames.dictionary
	default:
		return true
	}
}

// zstdJavaWindow is the largest window that the zstd library in C reads by default, in bytes.
const zstdJavaWindow = 128 << 20

// gzipMagic begins gzip data. Its last byte names the method "deflate".
var gzipMagic = []byte{0x1f, 0x8b, 8}

func portableGzip(src []byte) bool {
	const headerAndTrailerBytes = 18
	return len(src) > headerAndTrailerBytes && bytes.HasPrefix(src, gzipMagic)
}

func portableSnappy(src []byte) bool {
	decompressedBytes := snappyBytes
	if isXerial(src) {
		decompressedBytes = xerialBytes
	}
	size, err := decompressedBytes(src, snappyBestRatio*len(src))
	return err == nil && size > 0 && !bytes.HasPrefix(src, snappyFramedMagic)
}

// portableLZ4 reports whether src is exactly one frame with independent blocks. Java's client stops after the first frame, and
// checks every bit of its descriptor.
func portableLZ4(src []byte) bool {
	frame, rest, ok := parseLZ4Header(src)
	if !ok || frame.linked || src[4]&(lz4ReservedFlag|lz4Dictionary) != 0 || src[5]&lz4ReservedSizeBits != 0 {
		return false
	}
	checksumAt := len(src) - len(rest) - 1
	if src[checksumAt] != byte(shortXXH32(src[4:checksumAt])>>8) {
		return false
	}
	for {
		block, _, after, ok := frame.next(rest)
		if len(block) == 0 { // Java's client takes an empty block for the end of the frame, too
			return ok && block == nil && len(after) == frame.trailerBytes
		}
		rest = after
	}
}

// shortXXH32 returns the 32-bit xxHash with seed 0 of fewer than 16 bytes. The library for LZ4 does not export its own.
func shortXXH32(b []byte) uint32 {
	const (
		prime1 = 2654435761
		prime2 = 2246822519
		prime3 = 3266489917
		prime4 = 668265263
		prime5 = 374761393
	)
	h := prime5 + uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*prime3, 17) * prime4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*prime5, 11) * prime1
	}
	h = (h ^ h>>15) * prime2
	h = (h ^ h>>13) * prime3
	return h ^ h>>16
}
