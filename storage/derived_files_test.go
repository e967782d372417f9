package storage

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// The tests in this file change one file that the log derives from its batches, while the log is closed. Afterwards the
// log must answer as before.

// dirFiles has the content of each file of a log directory, by its path in the directory.
type dirFiles map[string][]byte

func readDirFiles(t *testing.T, path string) dirFiles {
	t.Helper()
	files := dirFiles{}
	err := filepath.WalkDir(path, func(name string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[strings.TrimPrefix(name, path+"/")], err = os.ReadFile(name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// with returns a copy in which one file has another content. If the content is nil, the copy lacks the file.
func (files dirFiles) with(name string, content []byte) dirFiles {
	changed := maps.Clone(files)
	if changed[name] = content; content == nil {
		delete(changed, name)
	}
	return changed
}

// write creates a log directory with the files, and returns its path.
func (files dirFiles) write(t *testing.T) string {
	t.Helper()
	path := memoryDir(t)
	if err := os.Mkdir(filepath.Join(path, testRef().String()), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(path, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

// changesOf returns wrong contents of a file. It flips one bit in every step-th byte.
func changesOf(content, older []byte, step int) map[string][]byte {
	changes := map[string][]byte{"deleted": nil, "emptied": {}, "halved": content[:len(content)/2], "older": older}
	for _, entryBytes := range []int{indexEntryBytes, timeEntryBytes, abortedEntryBytes} {
		if len(content) > entryBytes && len(content)%entryBytes == 0 {
			changes[fmt.Sprint("without the last ", entryBytes, " bytes")] = content[:len(content)-entryBytes]
		}
	}
	for at := step - 1; at < len(content); at += step {
		flipped := slices.Clone(content)
		flipped[at] ^= 1 << (at % 3)
		changes[fmt.Sprint("flipped at ", at)] = flipped
	}
	return changes
}

// derivedLog returns a closed log with transactions and three leader epochs, its files, and the files of two earlier times.
func derivedLog(t *testing.T) (l *transactionalLog, files dirFiles, older [2]dirFiles) {
	cfg := testLogConfig()
	cfg.SegmentBytes, cfg.RetentionAge = 1200, time.Hour
	l = openTransactionalLog(t, memoryDir(t), cfg)
	for round := range 8 {
		l.elapsed.Add(int64(time.Minute))
		l.put(1, "a=1")
		l.put(2, "b=2")
		l.end(1, round%4 == 3)
		l.elapsed.Add(int64(time.Minute))
		l.put(wire.NoProducer, "c=3")
		l.end(2, round%2 == 1)
		if round%4 == 1 {
			l.SetHighWatermark(l.EndOffset())
			l.reopen(true)
			older[round/4] = readDirFiles(t, l.path)
		}
	}
	for epoch := range wire.LeaderEpoch(2) { // older timestamps, so that only the time index has the largest one
		offset := appendBatch(t, l.Log, batch(1, testNow.UnixMilli(), "late"), 2+epoch)
		l.all = append(l.all, written{offset: offset, producer: wire.NoProducer, outcome: committed, value: "late-0"})
	}
	l.SetHighWatermark(l.EndOffset())
	if err := l.dir.Close(); err != nil {
		t.Fatal(err)
	}
	return l, readDirFiles(t, l.path), older
}

// answersOf opens a copy of a log. It checks what consumers read, and returns the other answers of the log as text.
func answersOf(t *testing.T, original *transactionalLog, files dirFiles) string {
	t.Helper()
	open := func() *transactionalLog {
		l := &transactionalLog{t: t, path: files.write(t), cfg: original.cfg, all: original.all}
		l.start()
		t.Cleanup(func() { _ = l.dir.Close() })
		return l
	}
	var out strings.Builder
	l := open()
	for upTo := wire.Offset(1); upTo < l.EndOffset(); upTo++ {
		records, err := l.Read(max(upTo-2, 0), upTo, 250, true)
		fmt.Fprintln(&out, "bytes below", upTo, records.Length, err)
		records.Release()
	}
	l.check(0, 1)
	l.check(0, 1<<20)
	for minute := range 18 {
		offset, at, epoch, err := l.OffsetForTimestamp(testNow.Add(time.Duration(minute)*time.Minute).UnixMilli(), l.EndOffset())
		fmt.Fprintln(&out, "minute", minute, offset, at, epoch, err)
	}
	fmt.Fprintln(&out, "epochs", l.Epochs())
	l = open() // no search by time has checked the indexes of this copy
	for minute := range 18 {
		start, _, err := l.ApplyRetention(testNow.Add(time.Hour+time.Duration(minute)*time.Minute), l.EndOffset())
		fmt.Fprintln(&out, "retention", minute, start, err)
	}
	return out.String()
}

func expectSameLines(t *testing.T, got, want string) {
	t.Helper()
	wanted := strings.Split(want, "\n")
	for i, line := range strings.Split(got, "\n") {
		if line != wanted[i] {
			t.Fatalf("answer of the log = %q, want %q", line, wanted[i])
		}
	}
}

func TestWrongDerivedFileChangesNoAnswer(t *testing.T) {
	slow.Test(t)
	original, files, older := derivedLog(t)
	want := answersOf(t, original, files)
	for name, content := range files {
		if filepath.Dir(name) == "." || strings.HasSuffix(name, logSuffix) || strings.HasSuffix(name, topicFile) {
			continue
		}
		step := 29
		if hasAnySuffix(name, indexSuffix, timesSuffix, abortedSuffix, epochFile) {
			step = 2
		}
		changes := changesOf(content, older[1][name], step)
		changes["oldest"] = older[0][name]
		for change, wrong := range changes {
			t.Run(name+"/"+change, func(t *testing.T) {
				expectSameLines(t, answersOf(t, original, files.with(name, wrong)), want)
			})
		}
	}
}

func TestOlderFileWithItsOlderChecksumChangesNoAnswer(t *testing.T) {
	original, files, older := derivedLog(t)
	want := answersOf(t, original, files)
	for _, kind := range []string{".time", ".txn", "leader-epoch-"} {
		for i, old := range older {
			t.Run(fmt.Sprint(kind, "/", i), func(t *testing.T) {
				changed := files
				for name := range old {
					if strings.Contains(name, kind) {
						changed = changed.with(name, old[name])
					}
				}
				expectSameLines(t, answersOf(t, original, changed), want)
			})
		}
	}
}

// Older releases write no checksums of indexes and epochs.
func TestOlderFileWithoutChecksumChangesNoAnswer(t *testing.T) {
	original, files, older := derivedLog(t)
	want := answersOf(t, original, files)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return strings.HasSuffix(name, "sum") })
	for name, content := range older[0] {
		if hasAnySuffix(name, timesSuffix, abortedSuffix, epochFile) {
			t.Run(name, func(t *testing.T) { expectSameLines(t, answersOf(t, original, files.with(name, content)), want) })
		}
	}
}

// The position in an index entry decides where a fetch ends. A wrong position must not cut the first batch.
func TestWrongIndexPositionLeavesFirstBatchComplete(t *testing.T) {
	path, cfg := memoryDir(t), testLogConfig()
	cfg.SegmentBytes = 1 << 20
	d := openDir(t, path)
	l := openLog(t, d, cfg)
	first := batch(40, testNow.UnixMilli(), "large")
	appendBatch(t, l, first, 1)
	for range 3 {
		appendBatch(t, l, batch(40, testNow.UnixMilli(), "large"), 1)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	files, name := readDirFiles(t, path), testRef().String()+"/"+offsetFile(0, indexSuffix)
	files[name][6] = 0 // the higher byte of the first position
	l = openLog(t, openDir(t, files.write(t)), cfg)
	if _, _, _, err := record.Next(readFrom(t, l, 0, l.EndOffset(), len(first)+10)); err != nil {
		t.Errorf("first batch of a fetch: %v, want a complete batch", err)
	}
}

func TestIntactIndexesAreNotRebuilt(t *testing.T) {
	original, files, _ := derivedLog(t)
	if got := rebuiltWhile(t, original, files, func(l *transactionalLog) {
		l.check(0, 1)
		l.dir.Scrub()
	}); got != 0 {
		t.Errorf("indexes that were rebuilt after a restart = %d, want 0", got)
	}
}

// A directory of an older release has no checksums of indexes.
func TestIndexesWithoutChecksumsAreRebuiltOnlyWhenNeeded(t *testing.T) {
	original, files, _ := derivedLog(t)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return hasAnySuffix(name, timesSumSuffix, txnSumSuffix) })
	if got := rebuiltWhile(t, original, files, func(l *transactionalLog) {
		readAll(t, l.Log, 100)
		l.RetentionDue(testNow, l.EndOffset())
	}); got != 0 {
		t.Errorf("indexes that were rebuilt for a start and plain reads = %d, want 0", got)
	}
	if got := rebuiltWhile(t, original, files, func(l *transactionalLog) {
		if err := l.saveTransactions(); err != nil {
			t.Fatal(err)
		}
	}); got != 1 {
		t.Errorf("indexes that were rebuilt for a producer snapshot = %d, want only that of the active segment", got)
	}
}

// rebuiltWhile opens a copy of a log, calls use, and returns how many indexes the log has rebuilt.
func rebuiltWhile(t *testing.T, original *transactionalLog, files dirFiles, use func(*transactionalLog)) int {
	t.Helper()
	var logged strings.Builder
	d, err := OpenDir(quickFS{}, files.write(t), testDirConfig(), slog.New(slog.NewTextHandler(&logged, nil)))
	if err != nil {
		t.Fatal(err)
	}
	l := &transactionalLog{Log: openLog(t, d, original.cfg), t: t, dir: d, cfg: original.cfg, all: original.all}
	l.recoverTransactions()
	use(l)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	return strings.Count(logged.String(), " rebuilt")
}
