package record

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// seeds returns batches of real clients and of Builder, and invalid ones.
func seeds(f *testing.F) [][]byte {
	f.Helper()
	files, err := filepath.Glob("testdata/*.batch")
	if err != nil {
		f.Fatal(err)
	}
	var all [][]byte
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		all = append(all, b)
	}
	for codec := None; codec <= Zstd; codec++ {
		b := produced(codec, 20)
		all = append(all, b, b[:len(b)-1], append(bytes.Clone(b), b...))
	}
	return append(all, nil, make([]byte, HeaderBytes), bytes.Repeat([]byte{0xff}, 100))
}

// repaired returns a copy of b with a valid format, length and checksum, so that a fuzzer also reaches the records.
func repaired(b []byte) []byte {
	b = bytes.Clone(b)
	if len(b) >= HeaderBytes {
		b[MagicAt] = Magic
		binary.BigEndian.PutUint32(b[LengthAt:], uint32(len(b)-lengthOverhead))
		setCRC(b)
	}
	return b
}

func FuzzParseHeader(f *testing.F) {
	for _, b := range seeds(f) {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := ParseHeader(b)
		if err == nil && !bytes.Equal(h.append(nil), b[:HeaderBytes]) {
			t.Fatalf("encoded header %+v differs from the input, want the same bytes", h)
		}
		_, batch, rest, err := Next(b)
		if err == nil && !bytes.Equal(append(bytes.Clone(batch), rest...), b) {
			t.Fatal("Next returned a batch and a rest that together differ from the input, want the same bytes")
		}
		VerifyCRC(b)
	})
}

func FuzzCheck(f *testing.F) {
	for i, b := range seeds(f) {
		f.Add(b, byte(i))
	}
	f.Fuzz(func(t *testing.T, b []byte, options byte) {
		limits := with(func(l *wire.RecordLimits) {
			l.TimestampAfter = -1
			l.Compacted, l.LogAppendTime = options&1 != 0, options&2 != 0
			l.Compression = []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd", "", "zstd"}[options>>2&7]
		})
		before := bytes.Clone(b)
		if _, err := Check(b, limits, now); err != nil && !bytes.Equal(b, before) {
			t.Fatal("Check changed a batch that it refused, want the batch unchanged")
		}
		b = repaired(before)
		agree(t, b)
		c, err := Check(b, limits, now)
		if err != nil {
			if wire.Code(err) == wire.UnknownServerError {
				t.Fatalf("error of Check = %v, want one with an error code of Kafka", err)
			}
			return
		}
		h, batch, rest, err := Next(c.Batches)
		if err != nil || len(rest) != 0 || !VerifyCRC(batch) || h != c.Header || h.Count != c.Records || c.Records <= 0 {
			t.Fatalf("Check accepted the invalid batch %+v (%v), want an error", c, err)
		}
		if h.Codec() != None && !limits.Compacted && !c.Rewritten {
			return // Check has not read the records
		}
		if err := Iterate(batch, 2*DefaultMaxDecompressed, ignore); err != nil {
			t.Fatalf("Iterate over the records of a batch that Check accepted returned %v, want no error", err)
		}
	})
}

func FuzzIterate(f *testing.F) {
	for _, b := range seeds(f) {
		f.Add(b)
	}
	const limit = 1 << 20
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, batch := range [][]byte{b, repaired(b)} {
			bytesRead := 0
			err := Iterate(batch, limit, func(r Record) error {
				bytesRead += len(r.Key) + len(r.Value)
				return nil
			})
			if bytesRead > max(limit, len(b)) {
				t.Fatalf("Iterate returned %d bytes of records from %d bytes, error %v; want at most %d", bytesRead, len(b), err, max(limit, len(b)))
			}
			if err != nil && wire.Code(err) == wire.UnknownServerError {
				t.Fatalf("error of Iterate = %v, want one with an error code of Kafka", err)
			}
			_, _, _ = FirstAtOrAfter(batch, 0, now, limit)
			_, _, _ = MaxTimestampRecord(batch, 0, limit)
		}
	})
}

func FuzzFind(f *testing.F) {
	for _, b := range seeds(f) {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if at, h, found, err := Find(bytes.NewReader(b), 0, int64(len(b)), func(Header) bool { return true }); err != nil ||
			found && !VerifyCRC(b[at:at+int64(h.Size())]) {
			t.Fatalf("Find = %+v at %d, %v; want no error, and a batch only with a valid checksum", h, at, err)
		}
	})
}

func FuzzDecompress(f *testing.F) {
	for codec := Gzip; codec <= Zstd; codec++ {
		f.Add(byte(codec), compress(nil, codec, 0, bytes.Repeat([]byte("seed "), 100)))
		f.Add(byte(codec), compress(nil, codec, 0, make([]byte, 1<<18)))
	}
	f.Fuzz(func(t *testing.T, codec byte, src []byte) {
		const limit = 1 << 18
		b, err := decompress(Codec(codec%8), src, limit)
		if err != nil {
			return
		}
		if len(b.Bytes) > limit {
			t.Fatalf("decompressed size = %d, want at most %d", len(b.Bytes), limit)
		}
		b.Release()
	})
}
