package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// timed returns a batch with base offset 100 and the given timestamps.
func timed(codec Codec, timestamps ...int64) []byte {
	var b Builder
	b.Reset(codec, 0, false)
	for _, ts := range timestamps {
		b.Append(ts, nil, nil, nil)
	}
	batch := b.Finish(wire.NoProducer, -1, -1)
	SetBaseOffset(batch, 100)
	return batch
}

func TestFirstAtOrAfterReturnsLowestOffset(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		batch := timed(codec, 50, 40, 70, 60, 70)
		for _, c := range []struct {
			timestamp int64
			want      TimestampOffset
			found     bool
		}{
			{0, TimestampOffset{50, 100}, true},
			{50, TimestampOffset{50, 100}, true},
			{51, TimestampOffset{70, 102}, true},
			{70, TimestampOffset{70, 102}, true},
			{71, TimestampOffset{}, false},
		} {
			got, found, err := FirstAtOrAfter(batch, 0, c.timestamp, 1<<20)
			if err != nil || found != c.found || found && got != c.want {
				t.Errorf("first record at or after %d in a %v batch = %+v, %t, %v; want %+v, %t", c.timestamp, codec, got, found, err, c.want, c.found)
			}
		}
	}
}

func TestMaxTimestampRecordReturnsFirstOfEqualTimestamps(t *testing.T) {
	for codec := None; codec <= Zstd; codec++ {
		got, found, err := MaxTimestampRecord(timed(codec, 50, 70, 60, 70), 0, 1<<20)
		if err != nil || !found || got != (TimestampOffset{70, 101}) {
			t.Errorf("record with the largest timestamp in a %v batch = %+v, %t, %v; want timestamp 70 at offset 101", codec, got, found, err)
		}
	}
	if got, found, err := MaxTimestampRecord(timed(None, NoTimestamp, NoTimestamp), 0, 0); found || err != nil {
		t.Errorf("record with the largest timestamp in a batch without timestamps = %+v, %v; want none", got, err)
	}
}

func TestLookupWithLogAppendTimeReturnsFirstRecord(t *testing.T) {
	batch := timed(None, 50, 70, 60)
	stampLogAppendTime(batch, 90)
	want := TimestampOffset{90, 100}
	if got, found, err := FirstAtOrAfter(batch, 0, 80, 0); got != want || !found || err != nil {
		t.Errorf("first record at or after 80 with LogAppendTime = %+v, %t, %v; want %+v", got, found, err, want)
	}
	if got, found, err := MaxTimestampRecord(batch, 0, 0); got != want || !found || err != nil {
		t.Errorf("record with the largest timestamp with LogAppendTime = %+v, %t, %v; want %+v", got, found, err, want)
	}
}

func TestLookupInDamagedBatchReturnsError(t *testing.T) {
	batch := timed(None, 50, 60)
	batch[len(batch)-1] = 9
	if _, found, err := MaxTimestampRecord(batch, 0, 0); found || !errors.Is(err, ErrRecord) {
		t.Errorf("MaxTimestampRecord for a damaged batch = %t, %v; want ErrRecord", found, err)
	}
	if _, found, err := FirstAtOrAfter(batch, 0, 60, 0); found || !errors.Is(err, ErrRecord) {
		t.Errorf("FirstAtOrAfter for a damaged batch = %t, %v; want ErrRecord", found, err)
	}
	if _, _, err := FirstAtOrAfter(batch[:20], 0, 0, 0); !errors.Is(err, ErrTruncated) {
		t.Errorf("FirstAtOrAfter for half a header = %v, want ErrTruncated", err)
	}
}

func TestLookupInCompressedBatchRefusesInvalidRecordLength(t *testing.T) {
	for codec := Gzip; codec <= Zstd; codec++ {
		h := Header{
			Magic: Magic, Attributes: int16(codec), LastOffsetDelta: 2, BaseTimestamp: now, MaxTimestamp: now,
			Producer: wire.NoProducer, ProducerEpoch: -1, BaseSequence: -1, Count: 3,
		}
		endless := bytes.Repeat([]byte{0x80}, 20) // a varint without a last byte
		got, found, err := FirstAtOrAfter(encode(nil, &h, 0, endless), 0, 0, 1<<20)
		if found || !errors.Is(err, ErrRecord) {
			t.Errorf("first record of a %v batch with an invalid record length = %+v, %t, %v; want ErrRecord", codec, got, found, err)
		}
	}
}

// zeros returns a compressed batch. The value of each record consists of zeros and has the given size. The timestamps repeat after
// 20 records.
func zeros(codec Codec, records, size int) []byte {
	var b Builder
	b.Reset(codec, 0, false)
	for i := range records {
		b.Append(now+int64(i%20), nil, make([]byte, size), nil)
	}
	return bytes.Clone(b.Finish(wire.NoProducer, -1, -1))
}

func TestLookupDecompressesInPieces(t *testing.T) {
	slow.Test(t)
	const records, mebibyte = 24, 1 << 20
	for codec := Gzip; codec <= Zstd; codec++ {
		size := mebibyte / 4
		if codec == Zstd {
			size = mebibyte // the decoder alone allocates several MiB
		}
		batch := zeros(codec, records, size)
		var got TimestampOffset
		var err error
		took := allocated(func() { got, _, err = MaxTimestampRecord(batch, 0, 256*mebibyte) })
		if want := (TimestampOffset{Timestamp: now + 19, Offset: 19}); got != want || err != nil {
			t.Errorf("record with the largest timestamp in a %v batch = %+v, %v; want %+v", codec, got, err, want)
		}
		if took > records*size/2 {
			t.Errorf("lookup in a %v batch with %d bytes of records allocated %d bytes, want at most half", codec, records*size, took)
		}
		if _, _, err = MaxTimestampRecord(batch, 0, mebibyte); !errors.Is(err, ErrDecompressed) {
			t.Errorf("lookup in a %v batch above the limit = %v, want ErrDecompressed", codec, err)
		}
	}
}

func TestLookupInCompressedBatchFindsRecordUnlessTruncated(t *testing.T) {
	for codec := Gzip; codec <= Zstd; codec++ {
		batch := zeros(codec, 100, 5000)
		if got, _, err := FirstAtOrAfter(batch, 20, now+3, 1<<20); got.Offset != 23 || err != nil {
			t.Errorf("first record of a %v batch from offset 20 and timestamp now+3 on = %+v, %v; want offset 23", codec, got, err)
		}
		for cut := HeaderBytes; cut < len(batch); cut += len(batch)/20 + 1 {
			short := bytes.Clone(batch[:cut])
			binary.BigEndian.PutUint32(short[8:], uint32(cut-12))
			if _, found, err := MaxTimestampRecord(short, 0, 1<<20); found || err == nil {
				t.Errorf("lookup in a %v batch truncated at %d = %t, %v; want an error", codec, cut, found, err)
			}
		}
	}
}
