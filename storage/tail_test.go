package storage

import (
	"bytes"
	"io"
	"math"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestOnlyFrequentSmallAppendsAreWorthTail(t *testing.T) {
	for _, c := range []struct {
		bytes int
		since time.Duration
		want  bool
	}{
		{1000, 0, true},
		{1000, 300 * time.Millisecond, true},
		{1000, time.Second, false},
		{1000, -time.Hour, false}, // the clock was set back
		{tailBytes / 2, 0, false},
	} {
		if got := isWorthTail(c.bytes, c.since); got != c.want {
			t.Errorf("isWorthTail(%d, %s) = %t, want %t", c.bytes, c.since, got, c.want)
		}
	}
}

// lendWithTail appends two batches to the tail of a log. It returns all records of the log, and the bytes that they must have.
func lendWithTail(t *testing.T, l *Log) (wire.Records, []byte) {
	t.Helper()
	want, err := os.ReadFile(l.file(0, logSuffix))
	must(t, err)
	for _, value := range []string{"b", "c"} {
		b := batch(1, 0, value)
		_, _, err := l.AppendToTail(b, 0)
		must(t, err)
		want = append(want, b...)
	}
	if l.tail.isEmpty() {
		t.Fatal("the log has no tail")
	}
	records, err := l.Read(0, l.EndOffset(), 1<<20, true)
	must(t, err)
	return records, want
}

func TestEachRangeOfFileIncludesTail(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		records, want := lendWithTail(t, d.logs[0])
		defer records.Release()
		for from := 0; from < len(want)+20; from += 7 {
			for n := 1; n < len(want)+20; n += 13 {
				got := make([]byte, n)
				wanted := make([]byte, n)
				gotN, gotErr := records.File.ReadAt(got, int64(from))
				wantN, wantErr := bytes.NewReader(want).ReadAt(wanted, int64(from))
				if gotN != wantN || (gotErr == nil) != (wantErr == nil) || !bytes.Equal(got, wanted) {
					t.Fatalf("ReadAt of %d bytes at %d = %d, %v; want %d, %v and the appended bytes", n, from, gotN, gotErr, wantN, wantErr)
				}
			}
		}
	})
}

func TestDescriptorForSendfileHasTail(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		records, want := lendWithTail(t, d.logs[0])
		defer records.Release()
		records.File.Descriptor()
		if got, err := os.ReadFile(d.logs[0].file(0, logSuffix)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("file after Descriptor has %d bytes, %v; want all %d", len(got), err, len(want))
		}
	})
}

func TestAppendTimesOfTailsShareWritesAndSurviveClose(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		l := d.logs[0]
		written := func() int { return len(l.readStamps(0, math.MaxInt64)) }
		before := written()
		times := map[wire.Offset]time.Time{}
		for range 8 { // every second batch gets an entry
			time.Sleep(stampInterval * 3 / 4)
			base, _, err := l.AppendToTail(batch(1, 0, "a"), 0)
			must(t, err)
			times[base] = time.Now()
		}
		if got := written(); got != before {
			t.Errorf("entries in the file = %d, want still %d", got, before)
		}
		expectTimes := func(when string) {
			for offset, want := range times {
				if got, _ := l.AppendedAt(offset); want.Sub(got) < 0 || want.Sub(got) > stampInterval {
					t.Errorf("AppendedAt(%d) %s = %s, want up to %s before %s", offset, when, got, stampInterval, want)
				}
			}
		}
		expectTimes("while the entries wait")
		l, err := d.OpenLog(l.ref, l.Config())
		must(t, err)
		expectTimes("after the reopening")
	})
}

// appendWithWaitingTime appends to a tail until an append time waits in memory.
func appendWithWaitingTime(t *testing.T, l *Log) {
	t.Helper()
	for range 4 {
		time.Sleep(stampInterval * 3 / 4)
		_, _, err := l.AppendToTail(batch(1, 0, "a"), 0)
		must(t, err)
	}
	synctest.Wait()
	if len(l.activeSegment().stamps.waiting) == 0 {
		t.Fatal("no append time waits")
	}
}

func TestSyncerWritesNoAppendTimesToOfflineDirectory(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		l := d.logs[0]
		appendWithWaitingTime(t, l)
		want := len(l.readStamps(0, math.MaxInt64))
		d.fail(io.ErrShortWrite)
		d.syncer.request(l) // as the committer does after a failed frame
		synctest.Wait()
		if got := len(l.readStamps(0, math.MaxInt64)); got != want {
			t.Errorf("entries in the file = %d, want still %d", got, want)
		}
	})
}

func TestAppendTimesOfDeletedLogDoNotReachNewLogOfSameName(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		old := d.logs[0]
		appendWithWaitingTime(t, old)
		must(t, d.DeleteLog(old))
		l, err := d.OpenLog(old.ref, old.Config())
		must(t, err)
		appendBatch(t, l, batch(1, 0, "a"), 0)
		old.flushStamps(old.activeSegment()) // the syncer has checked the log before its deletion
		if got, err := os.ReadFile(l.file(0, appendedSuffix)); err != nil || len(got) != stampBytes {
			t.Errorf("append times of the new log = %d bytes, %v; want only its own %d", len(got), err, stampBytes)
		}
	})
}

func TestLentTailOutlivesDeletionOfItsLog(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		records, want := lendWithTail(t, d.logs[0])
		defer records.Release()
		must(t, d.DeleteLog(d.logs[0]))
		if got, err := io.ReadAll(io.NewSectionReader(records.File, 0, int64(records.Length))); err != nil || !bytes.Equal(got, want) {
			t.Errorf("lent records after the deletion have %d bytes, %v; want all %d", len(got), err, len(want))
		}
	})
}

func TestReaderOfClosedLogTakesLostTailForNoDamage(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		l := d.logs[0]
		records, _ := lendWithTail(t, l)
		defer records.Release()
		d.fail(io.ErrShortWrite)
		must(t, l.Close())
		if _, _, _, err := l.endBelow(l.activeSegment(), l.EndOffset()); err == nil || l.Damaged() {
			t.Errorf("walk over the lost tail = %v, damaged = %t; want an error, but no damage", err, l.Damaged())
		}
	})
}
