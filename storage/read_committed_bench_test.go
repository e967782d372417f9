package storage

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// BenchmarkReadCommitted compares the cost of a read_committed consumer with that of a read_uncommitted one. The
// name of a case has the percentage of aborted transactions; aborts=none is a log without transactions.
func BenchmarkReadCommitted(b *testing.B) {
	for _, aborts := range []string{"none", "0%", "10%", "100%"} {
		l := benchLog(b, nil)
		fillTransactions(b, l, aborts)
		end := l.EndOffset()
		for _, isolation := range []wire.IsolationLevel{wire.ReadUncommitted, wire.ReadCommitted} {
			b.Run(fmt.Sprintf("aborts=%s/isolation=%d", aborts, isolation), func(b *testing.B) {
				b.ReportAllocs()
				for from := wire.Offset(0); b.Loop(); from = (from + 997) % end {
					records, _, err := l.readRetrying(from, end, 64<<10, true, isolation, nil)
					if err != nil {
						b.Fatal(err)
					}
					records.Release()
				}
			})
		}
	}
}

// fillTransactions writes transactions of ten small batches. The index file has the first half of the aborted
// transactions. The other half is only in memory.
func fillTransactions(b *testing.B, l *Log, aborts string) {
	b.Helper()
	aborted := map[string]int{"10%": 1, "100%": 10}[aborts]
	for i := range 4000 {
		producer := wire.ProducerID(i % 5)
		for range 10 {
			batch := bytes.Clone(benchBatch(1 << 10))
			if aborts != "none" {
				batch[record.AttributesAt+1] |= record.AttributeTransactional
				record.SetProducer(batch, producer, 0, 0) // renews the checksum
			}
			if _, _, err := l.Append(batch, 1); err != nil {
				b.Fatal(err)
			}
		}
		if aborts != "none" {
			marker := record.EncodeMarker(wire.ProducerIdentity{Producer: producer}, record.Marker{Commit: i%10 >= aborted}, testNow.UnixMilli())
			if _, _, err := l.Append(marker, 1); err != nil {
				b.Fatal(err)
			}
		}
		if i == 2000 {
			if err := l.saveTransactions(); err != nil {
				b.Fatal(err)
			}
		}
	}
}
