package record

import (
	"bytes"
	"math"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Sarama up to 1.45.0 sends -1.
func TestCheckCorrectsCompressedBatchWithLargestTimestampBelowFirst(t *testing.T) {
	for codec := Gzip; codec <= Zstd; codec++ {
		for _, wrong := range []int64{NoTimestamp, 0, now - 1, math.MinInt64} {
			right := produced(codec, 5)
			batch := changed(right, func(h *Header) { h.MaxTimestamp = wrong })
			c, err := Check(batch, defaultLimits, now+1000)
			if err != nil || c.Rewritten || !bytes.Equal(c.Batches, right) {
				t.Errorf("Check of a %v batch with the largest timestamp %d = %+v, %v; want %d, and no other change",
					codec, wrong, c.Header, err, now+4)
			}
		}
	}
}

func TestCheckLimitsTimestampsOfCompressedBatchWithoutLargestTimestamp(t *testing.T) {
	batch := changed(produced(LZ4, 5), func(h *Header) { h.MaxTimestamp = NoTimestamp })
	if _, err := Check(batch, defaultLimits, now+3-time.Hour.Milliseconds()); wire.Code(err) != wire.InvalidTimestamp {
		t.Errorf("Check of a batch whose last record is too far in the future = %v, want INVALID_TIMESTAMP", err)
	}
}

func TestCheckLimitsLargestTimestampOfCompressedBatchWithoutFirst(t *testing.T) {
	limits := with(func(l *wire.RecordLimits) { l.TimestampBefore = time.Hour })
	batch := changed(produced(LZ4, 5), func(h *Header) { h.BaseTimestamp, h.MaxTimestamp = NoTimestamp, 3 })
	if _, err := Check(batch, limits, now); wire.Code(err) != wire.InvalidTimestamp {
		t.Errorf("Check of a batch whose largest timestamp is too old = %v, want INVALID_TIMESTAMP", err)
	}
}

// compressedZeros returns a batch with one record of 16 MiB that is compressed far more than Check decompresses.
func compressedZeros(codec Codec) []byte {
	var b Builder
	b.Reset(codec, 0, false)
	b.Append(now, nil, make([]byte, 16<<20), nil)
	return b.Finish(wire.NoProducer, -1, -1)
}

func TestCheckEstimatesLargestTimestampOfBatchTooLargeToDecompress(t *testing.T) {
	batch := compressedZeros(Zstd)
	hour := time.Hour.Milliseconds()
	for _, c := range []struct {
		name        string
		clock, want int64
		code        wire.ErrorCode
	}{
		{"in the past", now + 500, now + 500, wire.None},
		{"in the near future", now - hour, now, wire.None},
		{"too far in the future", now - hour - 1, 0, wire.InvalidTimestamp},
	} {
		got, err := Check(changed(batch, func(h *Header) { h.MaxTimestamp = NoTimestamp }), defaultLimits, c.clock)
		if wire.Code(err) != c.code || got.MaxTimestamp != c.want || err == nil && !VerifyCRC(got.Batches) {
			t.Errorf("Check with a first timestamp %s = largest timestamp %d, %v; want %d, %v", c.name, got.MaxTimestamp, err, c.want, c.code)
		}
	}
}

// Each such batch would begin a new segment, and move the log end offset by two billion.
func TestCheckRefusesCompressedBatchWithImpossibleCount(t *testing.T) {
	inflate := func(h *Header) { h.Count, h.LastOffsetDelta = math.MaxInt32, math.MaxInt32-1 }
	for codec := Gzip; codec <= Zstd; codec++ {
		if _, err := Check(changed(produced(codec, 3), inflate), defaultLimits, now); wire.Code(err) != wire.InvalidRecord {
			t.Errorf("Check of a %v batch with 3 records and the largest count = %v, want INVALID_RECORD", codec, err)
		}
	}
	large := changed(compressedZeros(Zstd), func(h *Header) { inflate(h); h.MaxTimestamp = NoTimestamp })
	if _, err := Check(large, defaultLimits, now); wire.Code(err) != wire.MessageTooLarge {
		t.Errorf("Check of a batch with the largest count that is too large to decompress = %v, want MESSAGE_TOO_LARGE", err)
	}
}

func TestCheckClaimsMemoryOnlyIfItDecompresses(t *testing.T) {
	right := produced(Gzip, 3)
	wrong := changed(right, func(h *Header) { h.MaxTimestamp = NoTimestamp })
	for _, c := range []struct {
		name   string
		batch  []byte
		limits *wire.RecordLimits
		want   int64
	}{
		{"a right header", right, defaultLimits, 0},
		{"a wrong largest timestamp", wrong, defaultLimits, smallDecompressed},
		{"a wrong largest timestamp that the broker replaces", wrong, with(func(l *wire.RecordLimits) { l.LogAppendTime = true }), 0},
	} {
		if got := memoryForCheck(c.batch, c.limits); got != c.want {
			t.Errorf("memory for a batch with %s = %d bytes, want %d", c.name, got, c.want)
		}
	}
}

func TestCheckCompressedRefusesBatchThatConsumersCannotRead(t *testing.T) {
	limits := with(func(l *wire.RecordLimits) { l.CheckCompressed = true })
	for codec := Gzip; codec <= Zstd; codec++ {
		right := produced(codec, 50)
		shorter := right[:len(right)-9]
		for _, c := range []struct {
			name  string
			batch []byte
			want  wire.ErrorCode
		}{
			{"bytes that are not compressed", changed(produced(None, 3), func(h *Header) { h.Attributes = int16(codec) }), wire.CorruptMessage},
			{"a stream without its end", changed(shorter, func(h *Header) { h.Length -= 9 }), wire.CorruptMessage},
			{"a count that is too high", changed(right, func(h *Header) { h.Count++; h.LastOffsetDelta++ }), wire.InvalidRecord},
			{"a count that is too low", changed(right, func(h *Header) { h.Count--; h.LastOffsetDelta-- }), wire.InvalidRecord},
		} {
			if _, err := Check(c.batch, limits, now); wire.Code(err) != c.want {
				t.Errorf("Check of a %v batch with %s = %v, want %v", codec, c.name, err, c.want)
			}
		}
		c, err := Check(changed(right, func(h *Header) { h.MaxTimestamp++ }), limits, now)
		if err != nil || !bytes.Equal(c.Batches, right) {
			t.Errorf("Check of a %v batch with a largest timestamp that is too high = %+v, %v; want %d", codec, c.Header, err, now+49)
		}
	}
}

func TestCheckCompressedLimitsDecompressedBytes(t *testing.T) {
	limits := with(func(l *wire.RecordLimits) { l.CheckCompressed = true })
	for _, codec := range []Codec{Gzip, Zstd} {
		batch := changed(compressedZeros(codec), func(h *Header) { h.MaxTimestamp = NoTimestamp })
		if claimed := memoryForCheck(batch, limits); claimed == 0 || claimed > 8<<20 {
			t.Errorf("memory for a %v batch of %d bytes = %d bytes, want some, but at most half of its records", codec, len(batch), claimed)
		}
		if _, err := Check(batch, limits, now); wire.Code(err) != wire.MessageTooLarge {
			t.Errorf("Check of %d bytes of %v, which decompress to 16 MiB = %v, want MESSAGE_TOO_LARGE", len(batch), codec, err)
		}
	}
}
