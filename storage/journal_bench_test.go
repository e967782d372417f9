package storage

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// BenchmarkStartWithFullJournal measures the time until 300 logs are open and durable: without a journal, and with a full ring of
// the default size whose records of 1 KB are missing in the segments. TMPDIR chooses the disk. On ext4 and XFS, the ring is
// not in the page cache, since its writes are direct.
func BenchmarkStartWithFullJournal(b *testing.B) {
	for _, state := range []string{"none", "full"} {
		b.Run("journal="+state, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				path := b.TempDir()
				d, logs := startBenchLogs(b, path)
				for _, l := range logs {
					appendBatch(b, l, benchBatch(1<<10), 0)
				}
				records, err := len(logs), d.Close()
				if state == "full" && err == nil {
					records, err = fillBenchJournal(path, logs)
				}
				b.StartTimer()
				d, logs = startBenchLogs(b, path)
				b.StopTimer()
				for _, l := range logs {
					records -= int(l.FlushedOffset())
				}
				if err := errors.Join(err, d.Close(), os.RemoveAll(path)); err != nil || records != 0 {
					b.Fatalf("%d records are missing, error %v", records, err)
				}
				b.StartTimer()
			}
		})
	}
}

func startBenchLogs(b *testing.B, path string) (*Dir, []*Log) {
	b.Helper()
	d, err := OpenDir(disk.OSFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	logs := make([]*Log, 300)
	errs := inParallel(len(logs), d.cfg.OpenConcurrency, func(i int) (err error) {
		logs[i], err = d.OpenLog(LogRef{Topic: "orders", Partition: int32(i), ID: testTopic}, DefaultLogConfig())
		return err
	})
	if err := errors.Join(errs...); err != nil {
		b.Fatal(err)
	}
	for _, l := range logs {
		for l.FlushedOffset() < l.EndOffset() {
			time.Sleep(time.Millisecond)
		}
	}
	return d, logs
}

// fillBenchJournal writes a journal that continues logs with one batch each, and returns the number of all records.
func fillBenchJournal(path string, logs []*Log) (records int, err error) {
	ring, err := journal.Create(disk.OSFS{}, path, DefaultDirConfig().JournalBytes, nil)
	if err != nil {
		return 0, err
	}
	var buffer journal.Buffer
	checkpoint, batch := journal.Checkpoint{Shape: ring.Shape}, benchBatch(1<<10)
	buffer.Saved(checkpoint)
	offset := wire.Offset(1)
	for ; err == nil && ring.Bytes-buffer.Used() > 1<<19; offset++ {
		record.SetBaseOffset(batch, offset)
		record.SetLeaderEpoch(batch, 0)
		for _, l := range logs {
			buffer.Add(&journal.Entry{Log: filepath.Base(l.path), Topic: testTopic, At: int64(offset) * int64(len(batch)), End: offset + 1, Batches: batch})
		}
		err = ring.Write(buffer.Take())
	}
	return int(offset) * len(logs), errors.Join(err, ring.Close(), checkpoint.Save(disk.OSFS{}, path))
}
