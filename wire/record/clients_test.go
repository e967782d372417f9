package record

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// sent returns record i of the batches in testdata, which have 20 records each. Java (kafka-clients 4.0.0) and franz-go (1.22.2)
// wrote these records. The batches of librdkafka (2.0.2, with kcat) differ: all their records have the same key and the same two
// headers.
func sent(i int) Record {
	r := Record{
		Offset: wire.Offset(i), Timestamp: now + int64(i),
		Key: fmt.Appendf(nil, "key-%d", i), Value: []byte(strings.Repeat(fmt.Sprintf("value %d ", i), i)),
	}
	if i%3 == 0 {
		r.Key = nil
	}
	if i%7 == 3 {
		r.Value = nil
	}
	if i%4 == 1 {
		r.Headers = []RecordHeader{{"h", []byte("v")}, {"empty", []byte{}}, {"null", nil}}
	}
	return r
}

func TestBatchesOfRealClientsAreRead(t *testing.T) {
	files, err := filepath.Glob("testdata/*.batch")
	if err != nil || len(files) != 14 {
		t.Fatalf("batches in testdata = %d, %v; want 14", len(files), err)
	}
	for _, file := range files {
		client, rest, _ := strings.Cut(filepath.Base(file), "-")
		codec, err := ParseCodec(strings.TrimSuffix(rest, ".batch"))
		if err != nil {
			t.Fatal(err)
		}
		batch, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(client+"/"+codec.String(), func(t *testing.T) {
			// For each batch, at least one of these RecordLimits requires a codec that differs from the batch's codec. So Check
			// has to decompress every compressed batch.
			for _, limits := range []*wire.RecordLimits{
				with(func(l *wire.RecordLimits) { l.TimestampAfter = -1 }),
				with(func(l *wire.RecordLimits) { l.TimestampAfter, l.Compression = -1, "uncompressed" }),
				with(func(l *wire.RecordLimits) { l.TimestampAfter, l.Compression = -1, "zstd" }),
			} {
				c, err := Check(bytes.Clone(batch), limits, now)
				if err != nil || c.Records != 20 {
					t.Fatalf("Check of a batch from a client = %d records, %v; want 20 records and no error", c.Records, err)
				}
				checkClientRecords(t, client, all(t, c.Batches))
			}
			if !portable(codec, batch[HeaderBytes:]) {
				t.Error("portable = false, want that the batch needs no recompression")
			}
			if h, _ := ParseHeader(batch); h.Codec() != codec {
				t.Errorf("codec of the batch = %v, want %v", h.Codec(), codec)
			}
		})
	}
}

func checkClientRecords(t *testing.T, client string, records []Record) {
	t.Helper()
	if len(records) != 20 {
		t.Fatalf("records in the batch = %d, want 20", len(records))
	}
	for i, r := range records {
		want := sent(i)
		if client == "librdkafka" {
			want = Record{
				Offset: wire.Offset(i), Timestamp: r.Timestamp, Key: []byte("key"),
				Value:   []byte(strings.Repeat(fmt.Sprintf("value %d ", i), i+1)),
				Headers: []RecordHeader{{"h", []byte("v")}, {"e", []byte{}}},
			}
		}
		if !reflect.DeepEqual(r, want) {
			t.Errorf("record %d in the batch of a client =\n%+v, want\n%+v", i, r, want)
		}
	}
}

// From the same records, Builder must write the same uncompressed batch as Java and franz-go.
func TestBuilderWritesSameBytesAsClients(t *testing.T) {
	for _, client := range []string{"java", "franzgo"} {
		theirs, err := os.ReadFile("testdata/" + client + "-none.batch")
		if err != nil {
			t.Fatal(err)
		}
		h, _ := ParseHeader(theirs)
		var b Builder
		for i := range 20 {
			r := sent(i)
			b.Append(r.Timestamp, r.Key, r.Value, r.Headers)
		}
		ours := b.Finish(h.Producer, h.ProducerEpoch, h.BaseSequence)
		SetLeaderEpoch(ours, h.LeaderEpoch)
		if !bytes.Equal(ours, theirs) {
			t.Errorf("batch of Builder =\n%x, want the bytes of client %s\n%x", ours, client, theirs)
		}
	}
}

func TestFranzGoReadsBatchesOfBuilder(t *testing.T) {
	slow.Test(t)
	for codec := None; codec <= Zstd; codec++ {
		lowest, highest, _ := codec.Levels()
		for _, level := range []int{lowest, 0, highest} {
			var b Builder
			b.Reset(codec, level, false)
			for i := range 1000 { // enough for several blocks: a block has 32 KiB with snappy, and 64 KiB with LZ4
				r := sent(i % 100)
				b.Append(r.Timestamp, r.Key, r.Value, r.Headers)
			}
			partition := kmsg.NewFetchResponseTopicPartition()
			partition.RecordBatches = b.Finish(7, 0, 0)
			got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &partition, kgo.DefaultDecompressor(), nil)
			if got.Err != nil || len(got.Records) != 1000 {
				t.Fatalf("franz-go reads %d records from a %v batch of level %d, error %v; want 1000", len(got.Records), codec, level, got.Err)
			}
			for i, r := range got.Records {
				want := sent(i % 100)
				if r.Offset != int64(i) || r.Timestamp.UnixMilli() != want.Timestamp ||
					!bytes.Equal(r.Key, want.Key) || !bytes.Equal(r.Value, want.Value) || len(r.Headers) != len(want.Headers) {
					t.Fatalf("franz-go reads record %d from a %v batch of level %d as %+v, want %+v", i, codec, level, r, want)
				}
			}
		}
	}
}

func TestDecompressReadsFranzGoCompression(t *testing.T) {
	slow.Test(t)
	plain := bytes.Repeat([]byte("so much the same, and then not: "), 140_000) // more than the largest LZ4 block, which has 4 MiB
	for i := range len(plain) / 100 {
		plain[i*100] = byte(i * i >> 3)
	}
	for codec, theirs := range map[Codec]kgo.CompressionCodec{
		Gzip: kgo.GzipCompression(), Snappy: kgo.SnappyCompression(), LZ4: kgo.Lz4Compression(), Zstd: kgo.ZstdCompression(),
	} {
		for _, size := range []int{0, 1, 100, 70_000, len(plain)} {
			compressor, err := kgo.DefaultCompressor(theirs)
			if err != nil {
				t.Fatal(err)
			}
			compressed, used := compressor.Compress(new(bytes.Buffer), plain[:size])
			if Codec(used) != codec {
				t.Fatalf("codec that franz-go used = %d, want %v", used, codec)
			}
			got, err := decompress(codec, compressed, size)
			if err != nil || !bytes.Equal(got.Bytes, plain[:size]) {
				t.Fatalf("decompression of %d bytes of %v: error %v, want the original bytes", size, codec, err)
			}
			got.Release()
			if size > 0 {
				if _, err := decompress(codec, compressed, size-1); !errors.Is(err, ErrDecompressed) {
					t.Errorf("decompression of %d bytes of %v with a limit one byte lower = %v, want ErrDecompressed", size, codec, err)
				}
			}
		}
	}
}
