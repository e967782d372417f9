package record

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// benchBatch returns a batch, and the number of its records. The parameter "size" is the approximate size of the batch
// before compression, and valueBytes is the size of the value of each record.
func benchBatch(codec Codec, size, valueBytes int) (batch []byte, records int) {
	var b Builder
	b.Reset(codec, 0, false)
	value := []byte(strings.Repeat("a log line of some length, 0123456789 ", valueBytes/20+1))[:valueBytes]
	for b.Len() < size {
		b.Append(now+int64(b.Count()/10), nil, value, nil)
	}
	return b.Finish(7, 0, 0), b.Count()
}

var benchSizes = []struct {
	name             string
	batch, valueSize int
}{
	{"batch=16KiB/value=100B", 16 << 10, 100},
	{"batch=16KiB/value=1KiB", 16 << 10, 1 << 10},
	{"batch=1MiB/value=100B", 1<<20 - 200, 100},
	{"batch=1MiB/value=1KiB", 1<<20 - 2048, 1 << 10},
}

// BenchmarkCheck measures the validation of a produced batch. BenchmarkWalk measures only the part that validates the records.
func BenchmarkCheck(b *testing.B) {
	for _, size := range benchSizes {
		batch, records := benchBatch(None, size.batch, size.valueSize)
		b.Run(size.name, func(b *testing.B) {
			b.SetBytes(int64(len(batch)))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := Check(batch, defaultLimits, now); err != nil {
					b.Fatal(err)
				}
			}
			perRecord(b, records)
		})
	}
}

// BenchmarkCheckCompressed measures the cost of message.decompression.check.enable. The batch has 16 KiB of JSON records
// before compression. Each iteration checks it with and without the setting; "on/off" is the ratio of the two times.
func BenchmarkCheckCompressed(b *testing.B) {
	const repeats = 100 // checks between two readings of the clock
	on := with(func(l *wire.RecordLimits) { l.CheckCompressed = true })
	for codec := Gzip; codec <= Zstd; codec++ {
		var builder Builder
		builder.Reset(codec, 0, false)
		for rng := rand.New(rand.NewPCG(1, 2)); builder.Len() < 16<<10; {
			builder.Append(now, nil, fmt.Appendf(nil, `{"order":%d,"customer":"c-%06d","item":"%x","status":"shipped","cents":%d}`,
				rng.Uint32(), rng.IntN(1e6), rng.Uint64(), rng.IntN(1e5)), nil)
		}
		size, batch := builder.Len(), builder.Finish(7, 0, 0)
		b.Run("codec="+codec.String(), func(b *testing.B) {
			var took [2]time.Duration
			for b.Loop() {
				for i, limits := range []*wire.RecordLimits{defaultLimits, on} {
					began := time.Now()
					for range repeats {
						if _, err := Check(batch, limits, now); err != nil {
							b.Fatal(err)
						}
					}
					took[i] += time.Since(began)
				}
			}
			checks := float64(b.N * repeats)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(took[0])/checks, "off-ns/batch")
			b.ReportMetric(float64(took[1])/checks, "on-ns/batch")
			b.ReportMetric(float64(took[1])/float64(took[0]), "on/off")
			b.ReportMetric(checks*float64(size)/1e6/took[1].Seconds(), "on-MB/s")
		})
	}
}

func BenchmarkWalk(b *testing.B) {
	for _, size := range benchSizes {
		batch, records := benchBatch(None, size.batch, size.valueSize)
		h, _ := ParseHeader(batch)
		b.Run(size.name, func(b *testing.B) {
			b.SetBytes(int64(len(batch)))
			b.ReportAllocs()
			for b.Loop() {
				w := newWalk(&h)
				if err := w.records(batch[HeaderBytes:]); err != nil {
					b.Fatal(err)
				}
			}
			perRecord(b, records)
		})
	}
}

// BenchmarkReader measures the work of a consumer for each record.
func BenchmarkReader(b *testing.B) {
	for codec := None; codec <= Zstd; codec++ {
		batch, records := benchBatch(codec, 64<<10, 100)
		b.Run("codec="+codec.String(), func(b *testing.B) {
			b.SetBytes(64 << 10)
			b.ReportAllocs()
			var r Reader
			var rec Record
			for b.Loop() {
				if err := r.Reset(batch, 1<<20); err != nil {
					b.Fatal(err)
				}
				for r.Next(&rec) {
				}
				if r.Err() != nil {
					b.Fatal(r.Err())
				}
			}
			perRecord(b, records)
		})
	}
}

// BenchmarkBuilder measures the work of a producer for each record.
func BenchmarkBuilder(b *testing.B) {
	value := []byte(strings.Repeat("a log line of some length, 0123456789 ", 3))[:100]
	for codec := None; codec <= Zstd; codec++ {
		b.Run("codec="+codec.String(), func(b *testing.B) {
			b.SetBytes(64 << 10)
			b.ReportAllocs()
			var builder Builder
			for b.Loop() {
				builder.Reset(codec, 0, false)
				for range 600 {
					builder.Append(now, nil, value, nil)
				}
				builder.Finish(wire.NoProducer, -1, -1)
			}
			perRecord(b, 600)
		})
	}
}

func perRecord(b *testing.B, records int) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(records), "ns/record")
}
