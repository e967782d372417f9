package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"

	"github.com/troupe-mq/troupe/wire"
)

// Codec is a compression codec, with Kafka's number.
type Codec int8

// The codecs of Kafka.
const (
	None   Codec = 0
	Gzip   Codec = 1
	Snappy Codec = 2
	LZ4    Codec = 3
	Zstd   Codec = 4
)

var codecNames = [...]string{None: "none", Gzip: "gzip", Snappy: "snappy", LZ4: "lz4", Zstd: "zstd"}

// The errors of compressed records.
var (
	ErrCodec        = wire.Errorf(wire.UnsupportedCompressionType, "the compression codec of the batch is unknown")
	ErrCompressed   = wire.Errorf(wire.CorruptMessage, "the compressed records cannot be decompressed")
	ErrDecompressed = wire.Errorf(wire.MessageTooLarge, "the decompressed records are too large")
)

// String returns the name of the codec in Kafka's configuration.
func (c Codec) String() string {
	if !c.Known() {
		return fmt.Sprintf("codec %d", int8(c))
	}
	return codecNames[c]
}

// Known reports whether the codec exists.
func (c Codec) Known() bool { return c >= None && c <= Zstd }

// ParseCodec returns the codec with the given name, as String returns it. It also accepts "uncompressed", which is the name of None in
// the configuration of topics.
func ParseCodec(name string) (Codec, error) {
	if name == "uncompressed" {
		return None, nil
	}
	for c, known := range codecNames {
		if name == known {
			return Codec(c), nil
		}
	}
	return None, fmt.Errorf("compression %q: want none, gzip, snappy, lz4 or zstd", name)
}

// Levels returns the lowest and highest compression level of a codec, or false if the codec has no levels. Level 0 means the default
// of the codec. For a level outside the range, the nearest level inside is used.
func (c Codec) Levels() (lowest, highest int, ok bool) {
	switch c {
	case Gzip:
		return gzip.BestSpeed, gzip.BestCompression, true
	case LZ4:
		return 1, 17, true
	case Zstd:
		return zstdLowestLevel, zstdHighestLevel, true
	default:
		return 0, 0, false
	}
}

// compress compresses src and appends the result to dst.
func compress(dst []byte, codec Codec, level int, src []byte) []byte {
	if lowest, highest, ok := codec.Levels(); ok && level != 0 {
		level = min(max(level, lowest), highest)
	}
	switch codec {
	case Gzip:
		return compressGzip(dst, level, src)
	case Snappy:
		return compressSnappy(dst, src)
	case LZ4:
		return compressLZ4(dst, level, src)
	case Zstd:
		return compressZstd(dst, level, src)
	default:
		return append(dst, src...)
	}
}

// DecompressedBytes estimates the maximum size of compressed records after their decompression, in bytes. The result is at most limit.
func DecompressedBytes(compressed, limit int) int64 {
	return int64(min(limit, max(smallDecompressed, bestRatio*compressed)))
}

// MemoryToRead returns the most memory that Reader.Reset needs for the records of a batch, in bytes. The result is at most limit.
func MemoryToRead(batch []byte, limit int) int64 {
	h, err := ParseHeader(batch)
	switch {
	case err != nil || h.Codec() == None:
		return 0
	case h.Codec() == Zstd: // can exceed bestRatio
		frames, _ := zstdFramesOf(batch[HeaderBytes:])
		return int64(min(limit, frames.most))
	}
	return DecompressedBytes(len(batch), limit)
}

// bestRatio is above the best compression ratio of gzip, snappy and LZ4. Zstd exceeds it only for extremely repetitive records, such
// as long runs of one byte.
const bestRatio = 1032

// decompress returns the decompressed records in a buffer that the caller must release. If they have more bytes than
// the limit, it returns ErrDecompressed. It allocates little memory even if the compressed data states a false size.
func decompress(codec Codec, src []byte, limit int) (*wire.Buffer, error) {
	limit = max(limit, 0)
	switch codec {
	case Gzip:
		return decompressGzip(src, limit)
	case Snappy:
		return decompressSnappy(src, limit)
	case LZ4:
		return decompressLZ4(src, limit)
	case Zstd:
		return decompressZstd(src, limit)
	default:
		return nil, ErrCodec
	}
}

// firstRoom returns the first buffer for the decompression of src.
func firstRoom(src []byte, limit int) *wire.Buffer { return room(4*len(src), limit) }

// room returns a buffer of n bytes, or a larger one if the pool returns more memory. The buffer's size never exceeds the
// limit.
func room(n, limit int) *wire.Buffer {
	b := wire.NewBuffer(min(n, limit))
	b.Bytes = b.Bytes[:min(cap(b.Bytes), limit)]
	return b
}

// grow copies the given number of used bytes from b to a larger buffer, and releases b. It returns ErrDecompressed if the size of b
// has already reached the limit.
func grow(b *wire.Buffer, used, limit int) (*wire.Buffer, error) {
	size := len(b.Bytes)
	if size >= limit {
		b.Release()
		return nil, ErrDecompressed
	}
	larger := room(4*max(size, 1), limit)
	copy(larger.Bytes, b.Bytes[:used])
	b.Release()
	return larger, nil
}

// gzipLevels is the number of pools for gzip: one for the default level 0, and one for each level from 1 to 9.
const gzipLevels = gzip.BestCompression + 1

var (
	gzipWriters [gzipLevels]sync.Pool
	gzipReaders sync.Pool
)

func compressGzip(dst []byte, level int, src []byte) []byte {
	pool := &gzipWriters[level]
	out := bytes.NewBuffer(dst)
	w, ok := pool.Get().(*gzip.Writer)
	if ok {
		w.Reset(out)
	} else {
		if level == 0 {
			level = gzip.DefaultCompression
		}
		w, _ = gzip.NewWriterLevel(out, level) // cannot fail, since the level is valid
	}
	_, _ = w.Write(src) // a bytes.Buffer returns no error
	_ = w.Close()
	w.Reset(nil)
	pool.Put(w)
	return out.Bytes()
}

// gzipSource is a gzip reader together with the reader of its compressed bytes. gzipReaders reuses both.
type gzipSource struct {
	in bytes.Reader
	gz gzip.Reader
}

func decompressGzip(src []byte, limit int) (*wire.Buffer, error) {
	s, ok := gzipReaders.Get().(*gzipSource)
	if !ok {
		s = new(gzipSource)
	}
	defer func() {
		s.in.Reset(nil)
		gzipReaders.Put(s)
	}()
	s.in.Reset(src)
	if err := s.gz.Reset(&s.in); err != nil {
		return nil, ErrCompressed
	}
	return readAll(&s.gz, firstRoom(src, limit), limit)
}

// readAll reads at most limit bytes from a decoder. It returns them in b or in a larger buffer. After an error, b is released.
func readAll(r io.Reader, b *wire.Buffer, limit int) (*wire.Buffer, error) {
	for n := 0; ; {
		if n == len(b.Bytes) {
			if n == limit && atEnd(r) {
				return b, nil
			}
			var err error
			if b, err = grow(b, n, limit); err != nil {
				return nil, err
			}
		}
		k, err := r.Read(b.Bytes[n:])
		n += k
		if errors.Is(err, io.EOF) {
			b.Bytes = b.Bytes[:n]
			return b, nil
		}
		if err != nil {
			b.Release()
			return nil, ErrCompressed
		}
	}
}

// atEnd reports whether r has no more bytes.
func atEnd(r io.Reader) bool {
	var one [1]byte
	n, err := io.ReadFull(r, one[:])
	return n == 0 && err == io.EOF
}
