package storage

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// timedLog is a log with a clock, and the time of each append to it.
type timedLog struct {
	*Log
	dir   *Dir
	now   time.Time    // present time of the clock
	clock atomic.Int64 // the same time in nanoseconds since 1970, for the goroutines of the directory
	times []appended
}

type appended struct {
	base, next wire.Offset
	at         time.Time
}

func openTimedLog(t *testing.T, path string, times []appended, now time.Time) *timedLog {
	t.Helper()
	l := &timedLog{now: now, times: times}
	cfg := testDirConfig()
	l.clock.Store(now.UnixNano())
	cfg.Now = func() time.Time { return time.Unix(0, l.clock.Load()) }
	var err error
	if l.dir, err = OpenDir(quickFS{}, path, cfg, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.dir.Close() })
	l.Log = openLog(t, l.dir, testLogConfig())
	return l
}

func (l *timedLog) append(t *testing.T, pause time.Duration) {
	t.Helper()
	l.now = l.now.Add(pause)
	l.clock.Store(l.now.UnixNano())
	base := appendBatch(t, l.Log, batch(2, testNow.UnixMilli(), "x"), 1)
	l.times = append(l.times, appended{base, l.EndOffset(), l.now})
}

// check compares AppendedAt with the time of the append, for each offset.
func (l *timedLog) check(t *testing.T) {
	t.Helper()
	for _, a := range l.times {
		for offset := a.base; offset < a.next; offset++ {
			got, ok := l.AppendedAt(offset)
			if removed := offset < l.StartOffset() || offset >= l.EndOffset(); removed != !ok {
				t.Fatalf("AppendedAt(%d) found a time = %t, want %t in a log from %d to %d", offset, ok, !removed, l.StartOffset(), l.EndOffset())
			}
			if off := a.at.Sub(got); ok && (off < -time.Millisecond || off > 500*time.Millisecond) {
				t.Fatalf("AppendedAt(%d) = %v, want about %v", offset, got, a.at)
			}
		}
	}
}

func TestAppendedAtIsExactToHalfASecond(t *testing.T) {
	path := memoryDir(t)
	rng := rand.New(rand.NewPCG(1, 1))
	l := openTimedLog(t, path, nil, testNow)
	for range 5 {
		for range 40 {
			l.append(t, time.Duration(rng.IntN(300))*time.Millisecond)
		}
		l.append(t, time.Hour)
		l.check(t)
		if err := l.AdvanceStart(l.StartOffset() + 20); err != nil {
			t.Fatal(err)
		}
		l.dir.keeper.tick()
		l.check(t)
		if err := l.dir.Close(); err != nil {
			t.Fatal(err)
		}
		l = openTimedLog(t, path, l.times, l.now.Add(time.Minute))
		l.check(t)
	}
	if _, ok := l.AppendedAt(l.EndOffset()); ok {
		t.Error("AppendedAt(end of the log) returned a time, want none")
	}
}

func TestFrequentAppendsShareTimeEntries(t *testing.T) {
	l := openTimedLog(t, t.TempDir(), nil, testNow)
	cfg := testLogConfig()
	cfg.SegmentBytes = 1 << 20
	l.SetConfig(cfg)
	for range 1000 {
		l.append(t, 10*time.Millisecond)
	}
	l.check(t)
	if n := len(l.readStamps(0, l.EndOffset())); n < 20 || n > 26 {
		t.Errorf("entries for appends during ten seconds = %d, want 20 to 26", n)
	}
}

func TestAppendedAtFollowsClockThatIsSetBack(t *testing.T) {
	l := openTimedLog(t, t.TempDir(), nil, testNow)
	l.append(t, 0)
	l.append(t, -time.Hour)
	l.append(t, 100*time.Millisecond)
	l.check(t)
}

func TestTruncationRemovesAppendTimes(t *testing.T) {
	path := memoryDir(t)
	l := openTimedLog(t, path, nil, testNow)
	truncations := make(chan Truncated, 1)
	cfg := testLogConfig()
	cfg.SegmentBytes, cfg.Truncated = 1<<20, func(c Truncated) { truncations <- c }
	l.SetConfig(cfg)
	for range 10 {
		l.append(t, time.Second)
	}
	l.RequestTruncate(10, false)
	if c := <-truncations; c.Err != nil || c.End != 10 {
		t.Fatalf("outcome of the truncation = %+v, want the end offset 10", c)
	}
	l.times = l.times[:5]
	l.check(t)
	if err := l.dir.Close(); err != nil {
		t.Fatal(err)
	}
	// After a restart, new batches in the truncated segment get append times, too.
	l = openTimedLog(t, path, l.times, l.now)
	for range 3 {
		l.append(t, time.Second)
	}
	l.check(t)
}

func TestDamagedAppendTimesAreIgnored(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"torn":          func(b []byte) []byte { return b[:len(b)-5] },
		"zeros":         func(b []byte) []byte { return append(b[:36:36], make([]byte, 24)...) },
		"a flipped bit": func(b []byte) []byte { b[29] ^= 8; return b },
		"empty":         func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			path := memoryDir(t)
			l := openTimedLog(t, path, nil, testNow)
			for range 6 {
				l.append(t, time.Second)
			}
			file := l.file(0, appendedSuffix)
			if err := l.dir.Close(); err != nil {
				t.Fatal(err)
			}
			content, err := os.ReadFile(file)
			if err == nil {
				err = os.WriteFile(file, damage(content), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
			l = openTimedLog(t, path, l.times, l.now)
			for i, a := range l.times { // without its own entry, a batch has the time of the entry before it
				if got, ok := l.AppendedAt(a.base); ok && (got.After(a.at) || got.Before(testNow) || i < 2 && !got.Equal(a.at)) {
					t.Errorf("AppendedAt(%d) = %v, want about %v", a.base, got, a.at)
				}
			}
			l.append(t, time.Second)
			last := l.times[len(l.times)-1]
			if got, ok := l.AppendedAt(last.base); !ok || !got.Equal(last.at) {
				t.Errorf("AppendedAt of a later batch = %v, want %v", got, last.at)
			}
		})
	}
}

// After a power cut, the log may lack batches whose time entries are still in the file, behind a damaged entry. These old
// entries must not apply to new batches at the same offsets.
func TestAppendTimesOfRemovedBatchesDoNotReturn(t *testing.T) {
	path := memoryDir(t)
	l := openTimedLog(t, path, nil, testNow)
	l.append(t, time.Second)
	file := l.file(0, appendedSuffix)
	if err := l.dir.Close(); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	content = append(content, make([]byte, stampBytes)...) // damaged
	for offset := wire.Offset(4); offset < 8; offset += 2 {
		content = appendStamp(content, 0, stamp{offset, testNow.UnixMilli()})
	}
	if err := os.WriteFile(file, content, 0o644); err != nil {
		t.Fatal(err)
	}
	l = openTimedLog(t, path, l.times, l.now.Add(time.Hour))
	l.check(t) // loads the file before the next append
	for range 3 {
		l.append(t, 100*time.Millisecond)
	}
	if err := l.dir.Close(); err != nil {
		t.Fatal(err)
	}
	openTimedLog(t, path, l.times, l.now).check(t)
}

func TestCompactionKeepsAppendTimes(t *testing.T) {
	k := openKeyedLog(t, t.TempDir(), disk.OSFS{}, compactedConfig())
	at := map[wire.Offset]time.Time{}
	for i := range 100 {
		k.now = k.now.Add(time.Second)
		at[k.EndOffset()] = k.now
		k.put(fmt.Sprintf("key-%d=%d", i%30, i))
	}
	k.settleAll()
	before := len(k.segments)
	k.clean(1 << 20)
	k.put("x=1")
	k.settleAll()
	k.clean(1 << 20)
	if len(k.segments) >= before {
		t.Fatalf("segments after compaction = %d, want fewer than %d", len(k.segments), before)
	}
	for offset, want := range at {
		if got, ok := k.AppendedAt(offset); !ok || !got.Equal(want) {
			t.Errorf("AppendedAt(%d) after compaction = %v, want %v", offset, got, want)
		}
	}
}

func FuzzAppendTimes(f *testing.F) {
	f.Add([]byte{}, int64(0))
	f.Add(appendStamp(appendStamp(nil, 7, stamp{7, 1000}), 7, stamp{9, 2000}), int64(7))
	f.Add(make([]byte, 25), int64(1))
	f.Fuzz(func(t *testing.T, content []byte, base int64) {
		list := parseStamps(content, wire.Offset(base), 1<<62)
		var again []byte
		for i, e := range list {
			if i > 0 && e.offset <= list[i-1].offset {
				t.Fatalf("parsed entry %d has offset %d after %d, want ascending offsets", i, e.offset, list[i-1].offset)
			}
			again = appendStamp(again, wire.Offset(base), e)
		}
		if !bytes.HasPrefix(content, again) {
			t.Fatalf("encoding the parsed entries = %x, want a prefix of the input %x", again, content)
		}
	})
}

// While compaction replaces segments, the name of the new segment's file has the range of offsets that it replaces. If
// parseSwap accepts a name, swapName must return the same name for the parsed range.
func FuzzSwapNames(f *testing.F) {
	f.Add("00000000000000000900.log.00000000000000002500.swap")
	f.Add("00000000000000000900.log.swap")
	f.Add(".log..swap")
	f.Fuzz(func(t *testing.T, name string) {
		l := &Log{}
		if base, next, ok := parseSwap(name); ok && l.swapName(base, next) != name {
			t.Fatalf("name of the parsed range %d to %d = %q, want %q", base, next, l.swapName(base, next), name)
		}
	})
}
