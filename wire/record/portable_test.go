package record

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"io"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/troupe-mq/troupe/wire"
)

// compressedAs returns a batch of 50 records with the given compressed data.
func compressedAs(codec Codec, data []byte) []byte {
	return changed(holding(50, data), func(h *Header) {
		h.Attributes = int16(codec)
		h.MaxTimestamp = now + 49
	})
}

// writtenBy returns what a compressing writer makes of the records.
func writtenBy[W io.WriteCloser](t *testing.T, open func(io.Writer) W, records []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := open(&out)
	if _, err := w.Write(records); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// lz4With returns a frame with this descriptor and its right checksum.
func lz4With(records []byte, descriptor ...byte) []byte {
	blocks := compressLZ4(nil, 0, records)[len(lz4Header):]
	return slices.Concat(lz4Header[:4], descriptor, []byte{byte(shortXXH32(descriptor) >> 8)}, blocks)
}

// zstdWith returns a frame with these bytes after its magic, and one uncompressed block.
func zstdWith(records []byte, header ...byte) []byte {
	lastBlock := binary.LittleEndian.AppendUint32(nil, uint32(len(records))<<3|1)[:3]
	return slices.Concat([]byte{0x28, 0xB5, 0x2F, 0xFD}, header, lastBlock, records)
}

// The outcomes for compressed data in a produced batch.
const (
	kept         = "kept"
	recompressed = "recompressed"
	refused      = "refused"
)

type variant struct {
	name  string
	codec Codec
	data  []byte
	want  string
}

// variants returns forms of compressed data. The Java client 4.4 reads exactly those that are kept.
func variants(t *testing.T, records []byte) []variant {
	t.Helper()
	const alone = lz4Version | lz4BlocksAlone
	const size64K = 0x40
	const (
		window128M = 17 << 3
		window144M = 17<<3 | 1
		window2G   = 21 << 3
	)
	head := records[:100]
	tail := records[100:]
	frame := compressLZ4(nil, 0, records)
	skippable := []byte{0x5A, 0x2A, 0x4D, 0x18, 2, 0, 0, 0, 'h', 'i'} // the same in LZ4 and zstd
	framedSnappy := func(w io.Writer) *s2.Writer { return s2.NewWriter(w, s2.WriterSnappyCompat()) }
	return []variant{
		{"gzip: two members", Gzip, compressGzip(compressGzip(nil, 0, head), 0, tail), kept},
		{"gzip: zlib's header", Gzip, writtenBy(t, zlib.NewWriter, records), refused},
		{"gzip: not compressed", Gzip, records, refused},
		{"gzip: empty", Gzip, nil, refused},

		{"snappy: one block", Snappy, s2.EncodeSnappy(nil, records), kept},
		{"snappy: two xerial streams", Snappy, compressSnappy(compressSnappy(nil, head), tail), kept},
		{"snappy: its own stream format", Snappy, writtenBy(t, framedSnappy, records), recompressed},
		{"snappy: impossible size", Snappy, []byte{0xff, 0xff, 0xff, 0x0f, 0}, refused},
		{"snappy: xerial stream without a block", Snappy, xerialHeader, refused},
		{"snappy: xerial stream with half a block", Snappy, compressSnappy(nil, records)[:len(xerialHeader)+20], refused},
		{"snappy: empty", Snappy, nil, refused},

		{"lz4: content size", LZ4, lz4With(records, alone|lz4ContentSize, size64K, 1, 2, 0, 0, 0, 0, 0, 0), kept},
		{"lz4: linked blocks", LZ4, lz4With(records, lz4Version, size64K), recompressed},
		{"lz4: reserved flag", LZ4, lz4With(records, alone|lz4ReservedFlag, size64K), recompressed},
		{"lz4: reserved bit beside the size", LZ4, lz4With(records, alone, size64K|1), recompressed},
		{"lz4: unused dictionary", LZ4, lz4With(records, alone|lz4Dictionary, size64K, 1, 0, 0, 0), recompressed},
		{"lz4: wrong checksum of the descriptor", LZ4, slices.Concat(frame[:6], []byte{0x1A}, frame[7:]), recompressed},
		{"lz4: missing checksum of the frame", LZ4, lz4With(records, alone|lz4FrameChecksum, size64K), recompressed},
		{"lz4: empty block", LZ4, slices.Concat(frame[:7], []byte{0, 0, 0, 0x80}, frame[7:]), recompressed},
		{"lz4: two frames", LZ4, compressLZ4(compressLZ4(nil, 0, head), 0, tail), recompressed},
		{"lz4: skippable frame", LZ4, slices.Concat(skippable, frame), recompressed},
		{"lz4: no end", LZ4, frame[:len(frame)-4], refused},
		{"lz4: no frame", LZ4, frame[len(lz4Header)+4:], refused},
		{"lz4: empty", LZ4, nil, refused},

		{"zstd: window of 128 MiB", Zstd, zstdWith(records, 0, window128M), kept},
		{"zstd: several frames", Zstd, slices.Concat(skippable, compressZstd(nil, 0, head), compressZstd(nil, 0, tail)), kept},
		{"zstd: window of 144 MiB", Zstd, zstdWith(records, 0, window144M), recompressed},
		{"zstd: window of 2 GiB in the second frame", Zstd, slices.Concat(compressZstd(nil, 0, head), zstdWith(tail, 0, window2G)), recompressed},
		{"zstd: dictionary", Zstd, zstdWith(records, 1, window128M, 7), refused},
		{"zstd: not compressed", Zstd, records, refused},
		{"zstd: empty", Zstd, nil, refused},
	}
}

func TestCheckRecompressesWhatJavaCannotRead(t *testing.T) {
	records := produced(None, 50)[HeaderBytes:]
	for _, v := range variants(t, records) {
		batch := compressedAs(v.codec, v.data)
		c, err := Check(bytes.Clone(batch), defaultLimits, now)
		got := kept
		switch {
		case err != nil:
			got = refused
		case c.Rewritten:
			got = recompressed
			batch = compressedAs(v.codec, compress(nil, v.codec, 0, records))
		}
		if got != v.want || err == nil && !bytes.Equal(c.Batches, batch) {
			t.Errorf("%s: the batch is %s (%v), want it %s with the same header and records", v.name, got, err, v.want)
		}
	}
}

// Compaction and Troupe's own consumers must read all that Java's client reads.
func TestKeptVariantsAreDecompressed(t *testing.T) {
	records := produced(None, 50)[HeaderBytes:]
	for _, v := range variants(t, records) {
		if v.want != kept {
			continue
		}
		if got, err := decompress(v.codec, v.data, len(records)); err != nil || !bytes.Equal(got.Bytes, records) {
			t.Errorf("%s: decompression has the error %v, want the records", v.name, err)
		}
	}
}

func TestRecompressedBatchKeepsItsProducerAndTransaction(t *testing.T) {
	linked := lz4With(produced(None, 50)[HeaderBytes:], lz4Version, 0x40)
	batch := changed(compressedAs(LZ4, linked), func(h *Header) {
		h.Attributes |= AttributeTransactional
		h.Producer = 7
		h.ProducerEpoch = 3
		h.BaseSequence = 100
	})
	c, err := Check(batch, defaultLimits, now)
	if err != nil || !c.Rewritten || !VerifyCRC(c.Batches) {
		t.Fatalf("Check: error %v, recompressed = %t; want a recompressed batch with a right checksum", err, c.Rewritten)
	}
	if h := c.Header; !h.Transactional() || h.Producer != 7 || h.ProducerEpoch != 3 || h.BaseSequence != 100 {
		t.Errorf("header of the copy = %+v, want the transaction of producer 7, epoch 3, and sequence 100", h)
	}
}

func TestCheckLimitsBatchThatItRecompressesForJava(t *testing.T) {
	records := produced(None, 50)[HeaderBytes:]
	limits := with(func(l *wire.RecordLimits) { l.MaxDecompressedBytes = len(records) - 1 })
	for _, v := range variants(t, records) {
		if v.want != recompressed {
			continue
		}
		if _, err := Check(compressedAs(v.codec, v.data), limits, now); wire.Code(err) != wire.MessageTooLarge {
			t.Errorf("%s: Check with a lower max.decompressed.message.bytes = %v, want MESSAGE_TOO_LARGE", v.name, err)
		}
	}
}
