package storage

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
)

// inspected is an open directory with two logs. Their offsets 2 to 4 are in the journal.
type inspected struct {
	*Dir
	logs []*Log
}

func withInspected(t *testing.T, do func(*testing.T, inspected)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cfg := testDirConfig()
		cfg.JournalBytes = 31 * journal.BlockBytes
		cfg.Now = time.Now
		dir, err := OpenDir(quickFS{}, memoryDir(t), cfg, slog.New(slog.DiscardHandler))
		must(t, err)
		defer func() { _ = dir.Close() }()
		d := inspected{Dir: dir}
		d.AllowJournal()
		for partition := range int32(2) {
			l, err := d.OpenLog(LogRef{Topic: "orders", Partition: partition, ID: testTopic}, DefaultLogConfig())
			must(t, err)
			d.logs = append(d.logs, l)
		}
		for _, records := range []int{2, 3} {
			d.write(t, records)
			d.Tick()
			notify(d.journal.wake)
			synctest.Wait()
		}
		do(t, d)
	})
}

func (d inspected) write(t *testing.T, records int) {
	t.Helper()
	for _, l := range slices.Repeat(d.logs, records) {
		appendBatch(t, l, batch(1, 0, "a"), 0)
		l.RequestSync()
		time.Sleep(10 * time.Millisecond)
	}
}

func TestDumpAndVerifyShowSegmentsAsAfterReplay(t *testing.T) {
	size := len(batch(1, 0, "a"))
	for name, c := range map[string]struct {
		lose func([]byte) []byte
		want []wire.Offset
	}{
		"kill":     {func(b []byte) []byte { return b }, nil},
		"lost end": {func(b []byte) []byte { return b[:2*size] }, []wire.Offset{2, 3, 4}},
		"torn end": {func(b []byte) []byte { return b[:3*size+5] }, []wire.Offset{3, 4}},
		"hole":     {func(b []byte) []byte { clear(b[2*size+5 : 3*size]); return b }, []wire.Offset{2}},
	} {
		withInspected(t, func(t *testing.T, d inspected) {
			root := crashed(t, d.path)
			segment := filepath.Join(root, "orders-1", offsetFile(0, logSuffix))
			content, err := os.ReadFile(segment)
			must(t, err)
			must(t, os.WriteFile(segment, c.lose(content), 0o600))
			var ranges []JournalRecords
			if c.want != nil {
				ranges = []JournalRecords{{segment, c.want[0], slices.Max(c.want)}}
			}
			for _, path := range []string{root, filepath.Dir(segment), segment} {
				var only []wire.Offset
				must(t, Dump(disk.OSFS{}, path, DumpOptions{Records: true}, func(d Dumped) error {
					if d.OnlyInJournal {
						only = append(only, d.Records[0].Offset)
					}
					return d.Damage
				}))
				if got := InspectJournal(disk.OSFS{}, path).OnlyInJournal(); !slices.Equal(only, c.want) || !slices.Equal(got, ranges) {
					t.Errorf("%s: only in the journal of %s = %v and %v, want %v", name, path, only, got, c.want)
				}
				if found, err := Verify(disk.OSFS{}, path); err != nil || len(found) > 0 {
					t.Errorf("%s: Verify(%s) = %v, %v; want no damage", name, path, found, err)
				}
			}
		})
	}
}

func TestVerifyReportsDamagedMissingAndOlderJournal(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		older := crashed(t, d.path)
		for range 2 {
			d.write(t, 1)
			d.Tick()
		}
		for name, damage := range map[string]func(string) error{
			"missing": os.Remove,
			"damaged": func(file string) error { return os.Truncate(file, 30) },
			"older":   func(file string) error { return os.Rename(filepath.Join(older, filepath.Base(file)), file) },
		} {
			for _, file := range []string{journal.RingFile, journal.CheckpointFile} {
				root := crashed(t, d.path)
				must(t, damage(filepath.Join(root, file)))
				for _, path := range []string{root, filepath.Join(root, "orders-0")} {
					if found, err := Verify(disk.OSFS{}, path); err != nil || len(found) != 1 || found[0].File != filepath.Join(root, journal.RingFile) {
						t.Errorf("%s %s: Verify(%s) = %v, %v; want the damage of the journal", name, file, path, found, err)
					}
				}
			}
		}
	})
}

// openHookFS calls a function before each opening of a file.
type openHookFS struct {
	disk.OSFS
	file   string
	before func()
}

func (f openHookFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if filepath.Base(name) == f.file {
		f.before()
	}
	return f.OSFS.OpenFile(name, flag, perm)
}

func TestDumpOfBusyBrokerShowsTailsButNoTruncatedRecords(t *testing.T) {
	withInspected(t, func(t *testing.T, d inspected) {
		for _, l := range d.logs {
			_, _, err := l.AppendToTail(batch(1, 0, "a"), 0)
			must(t, err)
		}
		time.Sleep(10 * time.Millisecond)
		passes := 0
		busy := openHookFS{file: journal.CheckpointFile, before: func() {
			passes++
			if passes == 2 {
				d.logs[1].RequestTruncate(4, false) // also saves a checkpoint
				synctest.Wait()
			}
		}}
		var only []string
		must(t, Dump(busy, d.path, DumpOptions{}, func(d Dumped) error {
			if d.OnlyInJournal {
				only = append(only, fmt.Sprint(filepath.Base(filepath.Dir(d.File)), " ", d.Batch.BaseOffset))
			}
			return d.Damage
		}))
		if want := []string{"orders-0 5"}; !slices.Equal(only, want) {
			t.Errorf("batches that are only in the journal = %q, want %q", only, want)
		}
	})
}

func TestJournalOfRunningBrokerRaisesNoAlarm(t *testing.T) {
	for name, work := range map[string]func(*testing.T, inspected){
		"the ring wraps around": func(t *testing.T, d inspected) { d.write(t, 20) },
		"the broker stops":      func(_ *testing.T, d inspected) { _ = d.Close() },
	} {
		withInspected(t, func(t *testing.T, d inspected) {
			if r := InspectJournal(openHookFS{file: journal.RingFile, before: func() { work(t, d) }}, d.path); r.Damage != nil || len(r.OnlyInJournal()) > 0 {
				t.Errorf("%s: damage = %v, only in the journal = %v; want neither", name, r.Damage, r.OnlyInJournal())
			}
		})
	}
}
