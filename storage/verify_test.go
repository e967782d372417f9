package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// closedDir returns a cleanly closed log directory with at least three segments.
func closedDir(t *testing.T) (path string, batches [][]byte) {
	t.Helper()
	path = t.TempDir()
	d := openDir(t, path)
	cfg := testLogConfig()
	var l *Log
	cfg.Producers = Freezing(func() []wire.ProducerBatch {
		return []wire.ProducerBatch{{Producer: 3, LastOffset: l.EndOffset() - 1, CurrentTxnStart: -1}}
	})
	l = openLog(t, d, cfg)
	batches = fill(t, l, 50, 4)
	l.SetHighWatermark(100)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	return path, batches
}

func TestVerifyAcceptsIntactDirectoryInUse(t *testing.T) {
	path, _ := closedDir(t)
	if found, err := Verify(disk.OSFS{}, path); err != nil || len(found) > 0 {
		t.Fatalf("Verify found %v, %v; want no damage", found, err)
	}
	fill(t, openLog(t, openDir(t, path), testLogConfig()), 20, 5)
	if found, err := Verify(disk.OSFS{}, path); err != nil || len(found) > 0 {
		t.Fatalf("Verify found %v, %v; want no damage", found, err)
	}
}

func TestVerifyReportsFileAndOffsetOfDamage(t *testing.T) {
	partition := testRef().String()
	for name, test := range map[string]struct {
		file   string // glob pattern; the test damages the first file that matches
		damage func([]byte) []byte
		what   string
		offset wire.Offset // -1: none; -2: any
	}{
		"a bit in a batch":         {partition + "/*.log", func(b []byte) []byte { b[70] ^= 1; return b }, "checksum", 0},
		"a torn sealed segment":    {partition + "/*.log", func(b []byte) []byte { return b[:len(b)-5] }, "longer than the rest of the file", -2},
		"a wrong position":         {partition + "/*.index", func(b []byte) []byte { b[7]--; return b }, "index", -2},
		"an index out of order":    {partition + "/*.index", func(b []byte) []byte { return append(b, b...) }, "order", 0},
		"a wrong timestamp":        {partition + "/*.timeindex", func(b []byte) []byte { b[7]++; return b }, "timestamp", -2},
		"a snapshot":               {partition + "/*.snapshot", func(b []byte) []byte { b[9]++; return b }, "checksum", -1},
		"epochs":                   {partition + "/" + epochFile, func([]byte) []byte { return []byte("0\n1\n") }, "checkpoint", -1},
		"the topic id":             {partition + "/" + topicFile, func([]byte) []byte { return nil }, "malformed", -1},
		"a checkpoint":             {recoveryPointFile, func(b []byte) []byte { return b[1:] }, "checkpoint", -1},
		"the directory's identity": {metaFile, func(b []byte) []byte { return b[1:] }, "", -1},
	} {
		t.Run(name, func(t *testing.T) {
			path, _ := closedDir(t)
			names, err := filepath.Glob(filepath.Join(path, test.file))
			if err != nil || len(names) == 0 {
				t.Fatalf("files of the pattern %s = %v, %v; want at least 1", test.file, names, err)
			}
			content, err := os.ReadFile(names[0])
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(names[0], test.damage(content), 0o644); err != nil {
				t.Fatal(err)
			}
			for _, at := range []string{path, names[0]} {
				found, err := Verify(disk.OSFS{}, at)
				i := slices.IndexFunc(found, func(d disk.Damage) bool {
					return d.File == names[0] && strings.Contains(d.What, test.what) && (test.offset == -2 || d.Offset == test.offset)
				})
				if err != nil || i < 0 || found[i].Tail && at == path {
					t.Errorf("Verify of %s found %v, %v; want damage in %s at offset %d (-1: no offset, -2: any) with the word %q", at, found, err, names[0], test.offset, test.what)
				}
			}
		})
	}
}

func TestVerifyContinuesAfterDamageAndMarksTornTail(t *testing.T) {
	k := kill(t, 1<<20)
	k.change(t, 3, flip)
	k.change(t, 9, flip)
	k.change(t, 15, func(b []byte, at int) []byte { return b[:at+50] })
	found, err := Verify(disk.OSFS{}, filepath.Join(k.path, testRef().String()))
	if err != nil || len(found) != 3 || found[0].Offset != 6 || found[1].Offset != 18 || found[2].Offset != 30 {
		t.Fatalf("Verify found %v, %v; want damage at offsets 6, 18 and 30", found, err)
	}
	if found[0].Tail || found[1].Tail || !found[2].Tail {
		t.Errorf("found damage = %+v, want Tail only for the damage at the end of the last segment", found)
	}
}

func TestDumpReturnsAllItemsOfDirectory(t *testing.T) {
	path, batches := closedDir(t)
	var log []byte
	kinds := map[string]int{}
	records := 0
	err := Dump(disk.OSFS{}, path, DumpOptions{Records: true}, func(d Dumped) error {
		if d.Damage != nil || d.String() == "" {
			t.Errorf("dumped item = %q with damage %v, want a text and no damage", d, d.Damage)
		}
		switch {
		case d.Batch != nil:
			content, err := os.ReadFile(d.File)
			if err != nil {
				return err
			}
			log = append(log, content[d.Position:d.Position+int64(d.Batch.Size())]...)
			records += len(d.Records)
			kinds["batch"]++
		case d.Index != nil:
			kinds["index"]++
		case d.Time != nil:
			kinds["time"]++
		case d.Producer != nil:
			kinds["producer"]++
		case strings.Contains(d.Text, "appendedAt"):
			kinds["appended"]++
		default:
			kinds["text"]++
		}
		return nil
	})
	if err != nil || !bytes.Equal(log, bytes.Join(batches, nil)) || records != 100 {
		t.Fatalf("Dump returned %d records, %v; want 100 and the appended batches", records, err)
	}
	if kinds["batch"] != 50 || kinds["index"] < 10 || kinds["time"] < 10 || kinds["producer"] < 3 || kinds["appended"] < 3 || kinds["text"] < 15 {
		t.Errorf("dumped items by kind = %v, want 50 batches, 10 index and 10 time entries, 3 producers, 3 append times and 15 texts, or more", kinds)
	}
	stop := errors.New("stop")
	if err := Dump(disk.OSFS{}, path, DumpOptions{}, func(Dumped) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("Dump returned %v, want the error of the callback", err)
	}
	for _, name := range []string{"missing", "notes.txt"} {
		if name == "notes.txt" {
			if err := os.WriteFile(filepath.Join(path, name), nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if err := Dump(disk.OSFS{}, filepath.Join(path, name), DumpOptions{}, func(Dumped) error { return nil }); err == nil {
			t.Errorf("Dump of %s returned nil, want an error", name)
		}
	}
}

func TestDumpStopsAtDamage(t *testing.T) {
	k := kill(t, 1<<20)
	file := k.change(t, 3, flip)
	var last Dumped
	n := 0
	if err := Dump(disk.OSFS{}, file, DumpOptions{}, func(d Dumped) error { last = d; n++; return nil }); err != nil {
		t.Fatal(err)
	}
	if n != 4 || last.Damage == nil || last.Position != int64(3*len(k.batches[0])) || !strings.Contains(fmt.Sprint(last), "DAMAGED") {
		t.Errorf("Dump returned %d items, the last %s; want 4, the last damaged", n, last)
	}
}

func TestScrubberReadsAllSegmentsAndReportsDamage(t *testing.T) {
	path, batches := closedDir(t)
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	pass := func() (read int64) {
		var before, after dto.Metric
		_ = d.metrics.ScrubbedBytes.Write(&before)
		d.scrub.pass(func(int64) bool { return true })
		_ = d.metrics.ScrubbedBytes.Write(&after)
		return int64(after.GetCounter().GetValue() - before.GetCounter().GetValue())
	}
	if read := pass(); read != l.Size() || len(l.damage.positions) > 0 {
		t.Fatalf("scrubber read %d bytes, want %d; damage %v, want none", read, l.Size(), l.damage.positions)
	}
	name := l.file(l.segments[1].base, logSuffix)
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	first := len(batches[l.segments[1].base/2])
	content[first+80] ^= 4
	if err := os.WriteFile(name, content, 0o644); err != nil {
		t.Fatal(err)
	}
	pass()
	if _, reported := l.damage.positions[damagePosition{l.segments[1].base, int64(first)}]; !reported || len(l.damage.positions) != 1 {
		t.Errorf("reported damage = %v, want only segment %d at position %d", l.damage.positions, l.segments[1].base, first)
	}
	n := 0
	d.scrub.pass(func(int64) bool { n++; return false })
	if n != 1 {
		t.Errorf("calls of a callback that tells the scrubber to stop = %d, want 1", n)
	}
}

func TestMissingEndOfSealedSegmentIsReportedAsDamage(t *testing.T) {
	path, batches := closedDir(t)
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	name, next := l.file(0, logSuffix), l.segments[1].base
	n := int(next) / 2
	lost := next - 2
	removeLastBatch := func() {
		t.Helper()
		info, err := os.Stat(name)
		if err == nil {
			err = os.Truncate(name, info.Size()-int64(len(batches[n-1])))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	removeLastBatch()
	found, err := Verify(disk.OSFS{}, path)
	if err != nil || !slices.ContainsFunc(found, func(d disk.Damage) bool { return d.Offset == lost && strings.Contains(d.What, "missing") }) {
		t.Errorf("Verify found %v, %v; want missing batches at offset %d", found, err, lost)
	}
	d = openDir(t, path)
	l = openLog(t, d, testLogConfig())
	if got := readFrom(t, l, 0, 100, 1<<20); !bytes.Equal(got, bytes.Join(batches[:n-1], nil)) {
		t.Errorf("read before the missing batch returned %d bytes, want the first %d batches", len(got), n-1)
	}
	var corrupt *CorruptionError
	if _, err := l.Read(lost, 100, 1<<20, true); !errors.As(err, &corrupt) || corrupt.Offset != lost || corrupt.Path != name {
		t.Errorf("read of the missing batch returned %v, want a CorruptionError at offset %d", err, lost)
	}
	if got := readFrom(t, l, next, 100, 1<<20); len(got) == 0 {
		t.Errorf("read after the missing batch at %d returned no records, want some", lost)
	}
	l.damage.load(nil)
	d.scrub.pass(func(int64) bool { return true })
	if len(l.damage.positions) != 1 {
		t.Errorf("damage found by the scrubber = %v, want 1 position", l.damage.positions)
	}
}
