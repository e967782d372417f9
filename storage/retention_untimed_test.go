package storage

import (
	"encoding/binary"
	"log/slog"
	"math"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// withoutLargestTimestamp returns a batch as Sarama up to 1.45.0 sends it, and as a leader of an earlier version stores it.
func withoutLargestTimestamp(at time.Time) []byte {
	var b record.Builder
	b.Reset(record.Gzip, 0, false)
	b.Append(at.UnixMilli(), nil, []byte("fresh"), nil)
	batch := b.Finish(wire.NoProducer, -1, -1)
	binary.BigEndian.PutUint64(batch[record.MaxTimestampAt:], math.MaxUint64)
	record.SetProducer(batch, wire.NoProducer, -1, -1) // updates the checksum
	return batch
}

// Each log gets a batch, and 50 s later another one. The retention is one minute.
func TestRetentionKeepsFreshBatchWithoutLargestTimestamp(t *testing.T) {
	timed := func(at time.Time) []byte { return batch(1, at.UnixMilli(), "timed") }
	untimed := func(time.Time) []byte { return batch(1, record.NoTimestamp, "untimed") }
	imported := func(time.Time) []byte { return timed(testNow) }
	for name, c := range map[string]struct {
		first, second func(time.Time) []byte
		kept          bool // the log still has its records 20 s after the second batch
	}{
		"no batch has a largest timestamp":   {withoutLargestTimestamp, withoutLargestTimestamp, true},
		"only the old batch has one":         {timed, withoutLargestTimestamp, true},
		"the records have no timestamps":     {untimed, untimed, true},
		"the fresh batch has old timestamps": {timed, imported, false},
	} {
		for _, state := range []string{"active", "reopened", "sealed and reopened"} {
			t.Run(name+"/"+state, func(t *testing.T) {
				path := memoryDir(t)
				dirConfig, cfg := testDirConfig(), testLogConfig()
				var passed atomic.Int64 // the goroutines of the directory read the clock, too
				dirConfig.Now = func() time.Time { return testNow.Add(time.Duration(passed.Load())) }
				cfg.RetentionAge = time.Minute
				open := func() (*Dir, *Log) {
					d, err := OpenDir(quickFS{}, path, dirConfig, slog.New(slog.DiscardHandler))
					if err != nil {
						t.Fatal(err)
					}
					t.Cleanup(func() { _ = d.Close() })
					return d, openLog(t, d, cfg)
				}
				d, l := open()
				appendBatch(t, l, c.first(testNow), 1)
				passed.Store(int64(50 * time.Second))
				clock := dirConfig.Now()
				appendBatch(t, l, c.second(clock), 1)
				if state == "sealed and reopened" {
					if err := l.roll(2); err != nil {
						t.Fatal(err)
					}
				}
				if state != "active" {
					if err := d.Close(); err != nil {
						t.Fatal(err)
					}
					if err := os.Chtimes(l.file(0, logSuffix), clock, clock); err != nil {
						t.Fatal(err)
					}
					_, l = open()
				}
				for _, step := range []struct {
					after time.Duration
					kept  bool
				}{{20 * time.Second, c.kept}, {61 * time.Second, false}} {
					if start, _, err := l.ApplyRetention(clock.Add(step.after), 2); err != nil || (start == 0) != step.kept {
						t.Errorf("log start %v after the last append = %d, %v; want records kept = %t", step.after, start, err, step.kept)
					}
				}
			})
		}
	}
}
