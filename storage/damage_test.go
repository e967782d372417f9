package storage_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// trustedLog is a log of several segments that this process has written and read. So readers get its bytes without
// another check of the checksums. trust.go lists the events after which the log verifies the checksums again.
type trustedLog struct {
	t       *testing.T
	disk    *crashfs.FS
	faults  *faultfs.FS
	dir     *storage.Dir
	log     *storage.Log
	metrics *storage.Metrics
	logged  strings.Builder
	now     time.Time
	h       history
	sealed  []string // files of the sealed segments
	active  string   // file of the active segment
}

func openTrustedLog(t *testing.T, tune func(*storage.DirConfig)) *trustedLog {
	t.Helper()
	w := &trustedLog{t: t, disk: crashfs.New(), metrics: storage.NewMetrics(nil), now: noon}
	w.faults = faultfs.New(w.disk)
	cfg := dirConfig("boot-1")
	cfg.Metrics, cfg.Now = w.metrics, func() time.Time { return w.now }
	if tune != nil {
		tune(&cfg)
	}
	var err error
	if w.dir, err = storage.OpenDir(w.faults, "data", cfg, slog.New(slog.NewTextHandler(&w.logged, nil))); err != nil {
		t.Fatal(err)
	}
	logCfg := storage.DefaultLogConfig()
	logCfg.SegmentBytes, logCfg.IndexIntervalBytes, logCfg.Fsync = 1200, 150, false
	if w.log, err = w.dir.OpenLog(crashRef, logCfg); err != nil {
		t.Fatal(err)
	}
	s := &session{h: &w.h, dir: w.dir, log: w.log}
	if err := s.appendMany(30, 1); err != nil {
		t.Fatal(err)
	}
	readBack(t, w.log)
	entries, err := w.disk.ReadDir("data/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			w.sealed = append(w.sealed, "data/orders-0/"+e.Name())
		}
	}
	n := len(w.sealed) - 1
	if w.sealed, w.active = w.sealed[:n], w.sealed[n]; n < 3 {
		t.Fatalf("sealed segments = %d, want at least 3", n)
	}
	return w
}

// first returns the first batch of a segment.
func (w *trustedLog) first(name string) entry {
	w.t.Helper()
	base := baseOfFile(w.t, name)
	i := slices.IndexFunc(w.h.batches, func(e entry) bool { return e.base == base })
	return w.h.batches[i]
}

// expectDamage reads the damaged batch several times. Each read must fail, and the damage must be counted and logged
// once.
func (w *trustedLog) expectDamage(damaged entry) {
	w.t.Helper()
	for range 3 {
		var corrupt *storage.CorruptionError
		r, err := w.log.Read(damaged.base, w.log.EndOffset(), 1<<20, true)
		length := r.Length
		if r.Release(); !errors.As(err, &corrupt) || !errors.Is(err, wire.CorruptMessage) || corrupt.Offset != damaged.base {
			w.t.Fatalf("read of the damaged batch at %d returned %d bytes, %v; want a CorruptionError at this offset", damaged.base, length, err)
		}
	}
	if got := w.counted(); got != 1 {
		w.t.Errorf("counted damaged batches = %v, want 1", got)
	}
	if n := strings.Count(w.logged.String(), "log is corrupt"); n != 1 {
		w.t.Errorf("log messages about the damage = %d, want 1:\n%s", n, w.logged.String())
	}
}

func (w *trustedLog) counted() float64 {
	w.t.Helper()
	return valueOf(w.t, w.metrics.CorruptBatches)
}

func valueOf(t *testing.T, c prometheus.Counter) float64 {
	t.Helper()
	var m dto.Metric
	if err := c.Write(&m); err != nil {
		t.Fatal(err)
	}
	return m.GetCounter().GetValue()
}

// The next reader notices any change that another program makes to the file of a sealed segment.
func TestChangedBytesOfSealedSegmentAreNotServed(t *testing.T) {
	for _, damage := range []struct {
		name string
		do   func(w *trustedLog, name string)
	}{
		{"a byte is changed", func(w *trustedLog, name string) {
			edit(w.t, w.disk, name, func(f disk.File) error { _, err := f.WriteAt([]byte{'X'}, 80); return err })
		}},
		{"a header is changed", func(w *trustedLog, name string) {
			edit(w.t, w.disk, name, func(f disk.File) error { _, err := f.WriteAt([]byte{0xff}, 16); return err })
		}},
		{"the file is emptied", func(w *trustedLog, name string) {
			edit(w.t, w.disk, name, func(f disk.File) error { return f.Truncate(0) })
		}},
		{"a sector cannot be read", func(w *trustedLog, name string) {
			w.faults.Fail(faultfs.Rule{Kind: faultfs.Read, Match: func(n string) bool { return n == name }, Err: syscall.EIO, Times: -1})
			edit(w.t, w.disk, name, func(f disk.File) error { _, err := f.WriteAt([]byte{0}, 0); return err })
		}},
	} {
		t.Run(damage.name, func(t *testing.T) {
			w := openTrustedLog(t, nil)
			damage.do(w, w.sealed[1])
			w.expectDamage(w.first(w.sealed[1]))
		})
	}
}

// A disk may return wrong bytes and no error. After the scrubber has found the wrong bytes, readers do not get them.
func TestDamageFoundByScrubberIsNotServed(t *testing.T) {
	w := openTrustedLog(t, nil)
	if err := w.disk.Rot(w.sealed[1], 80); err != nil {
		t.Fatal(err)
	}
	w.dir.Scrub()
	if got := w.counted(); got != 1 {
		t.Fatalf("counted damaged batches after a pass of the scrubber = %v, want 1", got)
	}
	w.dir.Scrub()
	w.expectDamage(w.first(w.sealed[1]))
}

func TestDamageIsFoundWhenTrustExpiresAfterAnHour(t *testing.T) {
	for segment, name := range map[string]func(*trustedLog) string{
		"a sealed segment":   func(w *trustedLog) string { return w.sealed[1] },
		"the active segment": func(w *trustedLog) string { return w.active },
	} {
		t.Run(segment, func(t *testing.T) {
			w := openTrustedLog(t, nil)
			if err := w.disk.Rot(name(w), 80); err != nil {
				t.Fatal(err)
			}
			w.now = w.now.Add(time.Hour)
			w.expectDamage(w.first(name(w)))
		})
	}
}

// No client reads the segment, and the next full pass of the scrubber is an hour away. But the scrubber also searches
// for changed files once a minute. Only this search can find the damage.
func TestChangedSegmentIsVerifiedWithinAMinute(t *testing.T) {
	for _, damage := range []string{"changed", "removed"} {
		t.Run(damage, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := openTrustedLog(t, func(cfg *storage.DirConfig) { cfg.ScrubBytesPerSecond = 20 << 20 })
				defer func() { _ = w.dir.Close() }()
				if damage == "removed" {
					if err := w.disk.Remove(w.sealed[2]); err != nil {
						t.Fatal(err)
					}
				} else {
					edit(t, w.disk, w.sealed[2], func(f disk.File) error { _, err := f.WriteAt([]byte{'X'}, 80); return err })
				}
				time.Sleep(time.Minute + time.Second) // virtual time
				synctest.Wait()
				if got := w.counted(); got != 1 {
					t.Errorf("counted damaged batches after a minute = %v, want 1", got)
				}
			})
		})
	}
}

// A leader sends the batches of ReadBuffer to a follower, which refuses damaged ones. If ReadBuffer did not find the
// damage, the follower would request the same batches again and again.
func TestReadBufferReportsDamage(t *testing.T) {
	w := openTrustedLog(t, nil)
	damaged := w.first(w.sealed[1])
	if err := w.disk.Rot(w.sealed[1], 80); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if b, _, _, err := w.log.ReadBuffer(damaged.base, w.log.EndOffset(), 1<<20); !errors.Is(err, wire.CorruptMessage) {
			b.Release()
			t.Fatalf("ReadBuffer of a damaged batch returned %v, want %v", err, wire.CorruptMessage)
		}
	}
	w.expectDamage(damaged)
}
