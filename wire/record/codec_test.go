package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/pierrec/lz4/v4"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestCodecNamesMatchKafka(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		if got, err := ParseCodec(codec.String()); got != codec || err != nil {
			t.Errorf("ParseCodec(%q) = %v, %v; want %[1]v", codec, got, err)
		}
	}
	if got, err := ParseCodec("uncompressed"); got != None || err != nil {
		t.Errorf("ParseCodec(\"uncompressed\") = %v, %v; want none", got, err)
	}
	for _, name := range []string{"", "producer", "GZIP", "lz5"} {
		if _, err := ParseCodec(name); err == nil || !strings.Contains(err.Error(), "want") {
			t.Errorf("ParseCodec(%q) = %v, want an error that lists the codecs", name, err)
		}
	}
	if s := Codec(5).String(); s != "codec 5" {
		t.Errorf("name of the unknown codec 5 = %q, want \"codec 5\"", s)
	}
}

func TestEveryCompressionLevelRoundTrips(t *testing.T) {
	slow.Test(t)
	random := rand.New(rand.NewPCG(1, 2))
	noise := make([]byte, 150_000) // more than the largest block of any codec, which has 128 KiB
	for i := range noise {
		noise[i] = byte(random.Uint32())
	}
	text := bytes.Repeat([]byte("the quick brown fox "), 7500)
	for codec := None; codec <= Zstd; codec++ {
		for _, level := range []int{-1 << 20, -5, 0, 1, 2, 5, 9, 12, 17, 22, 1 << 20} {
			for _, plain := range [][]byte{nil, {1}, text[:100], text, noise, append(text[:70_000:70_000], noise[:80_000]...)} {
				compressed := compress([]byte("before"), codec, level, plain)
				if !bytes.HasPrefix(compressed, []byte("before")) {
					t.Fatalf("compress with %v level %d overwrote dst, want the compressed bytes appended", codec, level)
				}
				if compressed = compressed[len("before"):]; codec == None {
					continue
				}
				if most := len(plain) + len(plain)/6 + 100; len(compressed) > most {
					t.Errorf("compressed size of %d bytes with %v level %d = %d, want at most %d", len(plain), codec, level, len(compressed), most)
				}
				got, err := decompress(codec, compressed, len(plain))
				if err != nil || !bytes.Equal(got.Bytes, plain) {
					t.Fatalf("decompression of %d bytes of %v level %d: error %v, want the original bytes", len(plain), codec, level, err)
				}
				got.Release()
			}
		}
	}
}

func TestRawSnappyBlocksAreRead(t *testing.T) {
	plain := bytes.Repeat([]byte("librdkafka writes a block without a frame. "), 3000)
	got, err := decompress(Snappy, s2.EncodeSnappy(nil, plain), len(plain))
	if err != nil || !bytes.Equal(got.Bytes, plain) {
		t.Fatalf("decompression of a snappy block without a frame: error %v, want the original bytes", err)
	}
}

func TestLZ4FramesWithAllOptionsAreRead(t *testing.T) {
	plain := bytes.Repeat([]byte("blocks may be small or large, checked or not. "), 30_000)
	for _, options := range [][]lz4.Option{
		{lz4.BlockSizeOption(lz4.Block64Kb)},
		{lz4.BlockSizeOption(lz4.Block4Mb), lz4.ChecksumOption(true)},
		{lz4.BlockSizeOption(lz4.Block256Kb), lz4.BlockChecksumOption(true), lz4.ChecksumOption(false)},
		{lz4.BlockSizeOption(lz4.Block1Mb), lz4.SizeOption(uint64(len(plain))), lz4.CompressionLevelOption(lz4.Level5)},
	} {
		var frame bytes.Buffer
		w := lz4.NewWriter(&frame)
		if err := w.Apply(options...); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(plain); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if !portable(LZ4, frame.Bytes()) {
			t.Errorf("portable for a frame with options %v = false, want true", options)
		}
		got, err := decompress(LZ4, frame.Bytes(), len(plain))
		if err != nil || !bytes.Equal(got.Bytes, plain) {
			t.Errorf("decompression of a frame with options %v: error %v, want the original bytes", options, err)
		}
	}
}

func TestLinkedLZ4BlocksAreRead(t *testing.T) {
	first := []byte(strings.Repeat("python's lz4 links its blocks by default; ", 20))
	// One literal, then a match of 100 bytes that begins 50 bytes before this block, and five literals.
	second := []byte{0x1f, '!', 51, 0, 100 - 4 - 15, 0x50, 'a', 'b', 'c', 'd', 'e'}
	frame := append([]byte(nil), lz4Header...)
	frame[4] &^= lz4BlocksAlone
	frame = binary.LittleEndian.AppendUint32(frame, uint32(len(first))|lz4Stored)
	frame = append(frame, first...)
	frame = binary.LittleEndian.AppendUint32(frame, uint32(len(second)))
	frame = append(frame, second...)
	frame = binary.LittleEndian.AppendUint32(frame, 0)

	want := append(bytes.Clone(first), '!')
	for range 100 {
		want = append(want, want[len(want)-51])
	}
	want = append(want, "abcde"...)
	got, err := decompress(LZ4, frame, 1<<20)
	if err != nil || !bytes.Equal(got.Bytes, want) {
		t.Errorf("decompression of a block that refers to the previous block: error %v, want the original bytes", err)
	}
}

func TestLZ4LibraryReadsFramesOfThisPackage(t *testing.T) {
	plain := bytes.Repeat([]byte("the header's checksum is a constant. "), 5000)
	var got bytes.Buffer
	if _, err := lz4.NewReader(bytes.NewReader(compress(nil, LZ4, 0, plain))).WriteTo(&got); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), plain) {
		t.Error("the LZ4 library returned other bytes, want the original bytes")
	}
}

// allocated returns the number of bytes that f allocates with empty pools.
func allocated(f func()) int {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its objects until the second collection
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestDecompressStopsAtLimit(t *testing.T) {
	const limit = 1 << 20
	zeros := make([]byte, 12<<20)
	for codec := Gzip; codec <= Zstd; codec++ {
		h := Header{Magic: Magic, Attributes: int16(codec), Count: 1, Producer: -1}
		batch := encode(nil, &h, 0, zeros)
		bomb := batch[HeaderBytes:]
		var err error
		// The buffer grows in steps up to the limit. All steps together take at most 8 times the limit.
		if n := allocated(func() { _, err = decompress(codec, bomb, limit) }); n > 8*limit {
			t.Errorf("decompression of %v allocated %d bytes, want at most %d", codec, n, 8*limit)
		}
		if !errors.Is(err, ErrDecompressed) || wire.Code(err) != wire.MessageTooLarge {
			t.Errorf("decompression of %v above the limit = %v, want ErrDecompressed", codec, err)
		}
		if err := Iterate(batch, limit, ignore); !errors.Is(err, ErrDecompressed) {
			t.Errorf("Iterate over a %v batch that decompresses to 12 MiB, with a limit of 1 MiB = %v, want ErrDecompressed", codec, err)
		}
		compacted := with(func(l *wire.RecordLimits) { l.Compacted, l.MaxBatchBytes = true, 64<<20 })
		if _, err := Check(batch, compacted, now); err == nil {
			t.Errorf("Check accepted a %v batch with 12 MiB of zeros instead of records, want an error", codec)
		}
	}
}

func TestFalseSizeInCompressedDataAllocatesLittle(t *testing.T) {
	lz4Oversize := binary.LittleEndian.AppendUint32(bytes.Clone(lz4Header), 100_000|lz4Stored)
	lz4Oversize = append(append(lz4Oversize, make([]byte, 100_000)...), 0, 0, 0, 0)
	lz4WithDictionary := compress(nil, LZ4, 0, []byte("all else is right"))
	lz4WithDictionary[4] |= lz4Dictionary
	for _, c := range []struct {
		name  string
		codec Codec
		src   []byte
	}{
		{"snappy block of 4 GiB", Snappy, []byte{0xff, 0xff, 0xff, 0xff, 0x0f, 0, 'x'}},
		{"snappy block of 60 MiB", Snappy, []byte{0x80, 0x80, 0x80, 0x1e, 0, 'x'}},
		{"xerial block of 4 GiB", Snappy, append(bytes.Clone(xerialHeader), 0xff, 0xff, 0xff, 0xff)},
		{"xerial block that holds 60 MiB", Snappy, append(bytes.Clone(xerialHeader), 0, 0, 0, 6, 0x80, 0x80, 0x80, 0x1e, 0, 'x')},
		{"xerial with half a length", Snappy, append(bytes.Clone(xerialHeader), 0, 0)},
		{"LZ4 block of 2 GiB", LZ4, append(bytes.Clone(lz4Header), 0xff, 0xff, 0xff, 0x7f, 0)},
		{"LZ4 with a content size of 2^63", LZ4, []byte{4, 0x22, 0x4d, 0x18, 0x68, 0x70, 0, 0, 0, 0, 0, 0, 0, 0x80, 0x82}},
		{"LZ4 that refers to a dictionary", LZ4, append(lz4With(nil, 0x61, 0x70, 1, 0, 0, 0)[:11], 5, 0, 0, 0, 0, 9, 0, 0x10, 'x', 0, 0, 0, 0)},
		{"LZ4 without an end", LZ4, lz4Header},
		{"LZ4 rubbish in a block of up to 4 MiB", LZ4, []byte{4, 0x22, 0x4d, 0x18, 0x60, 0x70, 0x73, 4, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0}},
		{"LZ4 block larger than the frame says", LZ4, lz4Oversize},
		{"LZ4 with the flag of a dictionary, but no id", LZ4, lz4WithDictionary},
		{"zstd, a thousand bad blocks", Zstd, append(append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x58},
			bytes.Repeat([]byte{12, 0, 0, 0xff}, 1000)...), 1, 0, 0)},
		{"zstd content of 60 MiB, empty block", Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0xc0, 3, 1, 0, 0}},
		{"zstd window of 1 GiB, bad block", Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0xa0, 13, 0, 0, 0xff}},
		{"zstd window of 4 GiB", Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0xb0, 1, 0, 0}},
		{"zstd without blocks", Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x58}},
		{"zstd, reserved block", Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x58, 7, 0, 0}},
		{"zstd, skippable frame of 4 GiB", Zstd, []byte{0x50, 0x2a, 0x4d, 0x18, 0xff, 0xff, 0xff, 0xff}},
		{"gzip header only", Gzip, []byte{0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3}},
		{"gzip without data", Gzip, nil},
		{"LZ4 without data", LZ4, nil},
	} {
		var err error
		n := allocated(func() { _, err = decompress(c.codec, c.src, 64<<20) })
		if most := 1<<20 + 16*len(c.src); n > most {
			t.Errorf("decompression (%s) allocated %d bytes, want at most %d", c.name, n, most)
		}
		if !errors.Is(err, ErrCompressed) {
			t.Errorf("decompression (%s) = %v, want ErrCompressed", c.name, err)
		}
	}
}

func TestDecompressRefusesTruncatedData(t *testing.T) {
	plain := bytes.Repeat([]byte("cut anywhere "), 50)
	for codec := Gzip; codec <= Zstd; codec++ {
		compressed := compress(nil, codec, 0, plain)
		for cut := 1; cut < len(compressed); cut++ {
			if codec == Snappy && cut == len(xerialHeader) {
				continue // a stream without blocks is valid
			}
			if b, err := decompress(codec, compressed[:cut], 1<<20); !errors.Is(err, ErrCompressed) {
				t.Errorf("decompression of %v truncated at %d = %v, want ErrCompressed", codec, cut, err)
				b.Release()
			}
		}
	}
}
