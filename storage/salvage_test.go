package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// damage is a kind of damage to a durable log with several segments.
type damage struct {
	name string
	// do changes the files so that the log is damaged. It returns the end of the intact part.
	do func(t *testing.T, fsys disk.FS, segments []string) wire.Offset
}

func damages() []damage {
	remove := func(t *testing.T, fsys disk.FS, names ...string) {
		t.Helper()
		for _, name := range names {
			if err := fsys.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
		if err := fsys.SyncDir("data/orders-0"); err != nil {
			t.Fatal(err)
		}
	}
	return []damage{
		{"a header is invalid", func(t *testing.T, fsys disk.FS, segments []string) wire.Offset {
			name := segments[len(segments)-1]
			var last record.Header
			rest := readFile(t, fsys, name)
			size := int64(len(rest))
			for len(rest) > 0 {
				h, _, after, err := record.Next(rest)
				if err != nil {
					t.Fatal(err)
				}
				last, rest = h, after
			}
			edit(t, fsys, name, func(f disk.File) error {
				_, err := f.WriteAt([]byte{0xff}, size-int64(last.Size())+record.MagicAt)
				return err
			})
			return last.BaseOffset
		}},
		{"the last segment is empty", func(t *testing.T, fsys disk.FS, segments []string) wire.Offset {
			name := segments[len(segments)-1]
			edit(t, fsys, name, func(f disk.File) error { return f.Truncate(0) })
			return baseOfFile(t, name)
		}},
		{"the last segment is missing", func(t *testing.T, fsys disk.FS, segments []string) wire.Offset {
			name := segments[len(segments)-1]
			remove(t, fsys, name)
			return baseOfFile(t, name)
		}},
		{"all segments are missing", func(t *testing.T, fsys disk.FS, segments []string) wire.Offset {
			remove(t, fsys, segments...)
			return 0
		}},
	}
}

// edit changes a file, durably.
func edit(t *testing.T, fsys disk.FS, name string, fn func(f disk.File) error) {
	t.Helper()
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(fn(f), f.Sync(), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// durableLog writes and closes a log, and returns the files of its segments.
func durableLog(t *testing.T, fsys disk.FS, h *history) (segments []string) {
	t.Helper()
	s, err := openSession(fsys, "boot-1", h)
	if err == nil {
		err = errors.Join(s.appendMany(14, 1), s.appendMany(9, 2), s.close())
	}
	if err != nil {
		t.Fatal(err)
	}
	entries, err := fsys.ReadDir("data/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			segments = append(segments, "data/orders-0/"+e.Name())
		}
	}
	if len(segments) < 3 {
		t.Fatalf("segments = %d, want at least 3", len(segments))
	}
	return segments
}

func baseOfFile(t *testing.T, name string) (base wire.Offset) {
	t.Helper()
	if _, err := fmt.Sscanf(strings.TrimPrefix(name, "data/orders-0/"), "%020d.log", &base); err != nil {
		t.Fatal(err)
	}
	return base
}

// salvaged opens the log with LogConfig.Salvage, so that OpenLog truncates the log at the damage instead of returning an
// error. The log must then have exactly the batches below the given offset.
func salvaged(t *testing.T, fsys disk.FS, h *history, end wire.Offset) *session {
	t.Helper()
	h = h.clone()
	h.flushed, h.salvage = 0, true
	s, err := openSession(fsys, "boot-2", h)
	if err != nil {
		t.Fatal(err)
	}
	var want []byte
	for _, e := range h.batches {
		if e.base < end {
			want = append(want, e.bytes...)
		}
	}
	if s.log.EndOffset() != end || s.log.FlushedOffset() > end || !bytes.Equal(readBack(t, s.log), want) {
		t.Fatalf("salvaged log ends at %d, want %d and exactly the batches below this offset", s.log.EndOffset(), end)
	}
	if epochs := s.log.Epochs(); slices.ContainsFunc(epochs, func(e storage.EpochStart) bool { return e.StartOffset >= end }) {
		t.Fatalf("epochs = %v, want none at or beyond the end %d", epochs, end)
	}
	return s
}

func TestOpenLogAcceptsLossOnlyWithSalvage(t *testing.T) {
	for _, damage := range damages() {
		t.Run(damage.name, func(t *testing.T) {
			fsys, h := crashfs.New(), &history{}
			segments := durableLog(t, fsys, h)
			end := damage.do(t, fsys, segments)
			var corrupt *storage.CorruptionError
			// A log that is only short opens without Salvage, too: see TestShortLogOpensAndReportsLoss.
			if short := strings.HasSuffix(damage.name, "missing") || strings.HasSuffix(damage.name, "empty"); !short {
				if _, err := openSession(fsys, "boot-2", h.clone()); !errors.As(err, &corrupt) {
					t.Fatalf("OpenLog of a damaged log returned %v, want a CorruptionError", err)
				}
			}
			s := salvaged(t, fsys, h, end)
			if !s.log.LostDurable() {
				t.Fatal("LostDurable after a loss = false, want true")
			}
			if err := errors.Join(s.append(3), s.close()); err != nil {
				t.Fatal(err)
			}
			// LostDurable returns true until LossRepaired is called, even if the log is opened without Salvage.
			s, err := openSession(fsys, "boot-2", &history{})
			if err != nil || !s.log.LostDurable() {
				t.Fatalf("error of OpenLog after a loss = %v, want none, and LostDurable must return true", err)
			}
			// The second call of LossRepaired does nothing.
			if err := errors.Join(s.log.LossRepaired(), s.log.LossRepaired(), s.close()); err != nil {
				t.Fatal(err)
			}
			s, err = openSession(fsys.Crash(rand.New(rand.NewPCG(1, 1))), "boot-3", &history{})
			if err != nil || s.log.LostDurable() {
				t.Fatalf("error of OpenLog after the repair = %v, want none, and LostDurable must return false", err)
			}
			if err := s.close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestRecoverySetsAsideDamagedSegmentAndLaterOnes(t *testing.T) {
	fsys, h := crashfs.New(), &history{}
	segments := durableLog(t, fsys, h)
	n := len(segments)
	// If the checkpoints are missing, recovery reads the whole log, and finds damage in the middle.
	for _, name := range []string{"data/recovery-point-offset-checkpoint", "data/orders-0/leader-epoch-checkpoint"} {
		if err := fsys.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	edit(t, fsys, segments[n-2], func(f disk.File) error { _, err := f.WriteAt([]byte{0xff, 0xff}, 100); return err })
	whole := map[string][]byte{}
	for _, name := range segments[n-2:] {
		whole[name+".0.damaged"] = readFile(t, fsys, name) // the 0 means that the file has the segment from position 0 on
	}
	h.salvage = true
	s, err := openSession(fsys, "boot-1", h.clone())
	if err != nil {
		t.Fatal(err)
	}
	if end := baseOfFile(t, segments[n-2]); s.log.EndOffset() != end || !s.log.LostDurable() {
		t.Fatalf("end offset = %d, LostDurable %t; want %d, true", s.log.EndOffset(), s.log.LostDurable(), end)
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	for name, want := range whole {
		if got := readFile(t, fsys, name); !bytes.Equal(got, want) {
			t.Errorf("%s has %d bytes, want the old content with %d bytes", name, len(got), len(want))
		}
	}
}

func TestSalvageKeepsFilesOfEarlierDamageAtTheSamePosition(t *testing.T) {
	files := 0
	for _, damage := range damages() {
		// salvage damages a log, and creates files that an earlier salvage would have left. Then it opens the
		// log with LogConfig.Salvage.
		salvage := func(earlier map[string][]byte) *crashfs.FS {
			fsys, h := crashfs.New(), &history{}
			end := damage.do(t, fsys, durableLog(t, fsys, h))
			for name := range earlier {
				f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := f.WriteAt([]byte("earlier"), 0); err != nil {
					t.Fatal(err)
				}
				_ = f.Close()
			}
			if err := salvaged(t, fsys, h, end).close(); err != nil {
				t.Fatal(err)
			}
			return fsys
		}
		saved := damagedFiles(t, salvage(nil))
		files += len(saved)
		fsys := salvage(saved)
		for name, content := range saved {
			if got := readFile(t, fsys, name); string(got) != "earlier" {
				t.Errorf("%s: %s has %d bytes after another loss, want it unchanged", damage.name, name, len(got))
			}
			second := strings.TrimSuffix(name, ".damaged") + ".2.damaged"
			if got := readFile(t, fsys, second); !bytes.Equal(got, content) {
				t.Errorf("%s: %s has %d bytes, want the %d bytes of the second loss", damage.name, second, len(got), len(content))
			}
		}
	}
	if files == 0 {
		t.Error("OpenLog created no .damaged file for any kind of damage, want at least one")
	}
}

func damagedFiles(t *testing.T, fsys disk.FS) map[string][]byte {
	t.Helper()
	entries, err := fsys.ReadDir("data/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, e := range entries {
		if name := "data/orders-0/" + e.Name(); strings.HasSuffix(name, ".damaged") {
			files[name] = readFile(t, fsys, name)
		}
	}
	return files
}

func readFile(t *testing.T, fsys disk.FS, name string) []byte {
	t.Helper()
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	size, err := f.Size()
	content := make([]byte, size)
	if err == nil && size > 0 {
		_, err = f.ReadAt(content, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestPowerCutDuringSalvageKeepsLossMarker(t *testing.T) {
	for _, damage := range damages() {
		// interrupted damages a log, and cuts the power after the n-th step of the salvage, or never if n is 0. It also returns
		// the end of the intact part of the log, and the number of steps.
		interrupted := func(n int64) (fsys *crashfs.FS, h *history, end wire.Offset, steps int64) {
			fsys, h = crashfs.New(), &history{}
			end = damage.do(t, fsys, durableLog(t, fsys, h))
			before := fsys.Steps()
			fsys.AfterStep(before+n, nil)
			salvaging := h.clone()
			salvaging.salvage = true
			if s, err := openSession(fsys, "boot-1", salvaging); err == nil {
				_ = s.dir.Close()
			}
			return fsys, h, end, fsys.Steps() - before
		}
		_, _, _, steps := interrupted(0)
		for i := range storage.Sample(t, int(steps)) {
			n := int64(i + 1)
			fsys, h, end, _ := interrupted(n)
			for seed := range uint64(4) {
				found := fsys.Crash(rand.New(rand.NewPCG(uint64(n), seed)))
				t.Run(fmt.Sprintf("%s/step=%d/seed=%d", damage.name, n, seed), func(t *testing.T) {
					s := salvaged(t, found, h, end)
					if !s.log.LostDurable() {
						t.Error("LostDurable after a loss and a power cut = false, want true")
					}
					if err := errors.Join(s.append(3), s.sync(), s.close()); err != nil {
						t.Fatal(err)
					}
				})
			}
		}
	}
}
