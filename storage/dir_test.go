package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

func TestReopenedDirHasSameIdentity(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "data")
	d := openDir(t, path)
	id := d.Identity()
	if !id.Blank() || len(id.DirectoryID) != 22 || id.BrokerID != wire.NoBroker || id.Version != 1 {
		t.Fatalf("identity of a new directory = %+v, want a directory id, version 1, and neither cluster nor broker", id)
	}
	id.ClusterID, id.BrokerID, id.RaftID, id.RecoveryEpoch = "MkU3OEVBNTcwNTJENDM2Qk", 4, 77, 2
	if err := d.SaveIdentity(id); err != nil {
		t.Fatal(err)
	}
	other := id
	other.DirectoryID = "another"
	if err := d.SaveIdentity(other); err == nil {
		t.Error("SaveIdentity with another directory id returned nil, want an error")
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if got := openDir(t, path).Identity(); got != id {
		t.Fatalf("identity after reopening = %+v, want %+v", got, id)
	}
}

func TestOpenDirRejectsLockedDirectory(t *testing.T) {
	path := t.TempDir()
	d := openDir(t, path)
	if _, err := OpenDir(disk.OSFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler)); !errors.Is(err, syscall.EWOULDBLOCK) {
		t.Fatalf("second OpenDir returned %v, want %v", err, syscall.EWOULDBLOCK)
	}
	if err := errors.Join(d.Close(), d.Close()); err != nil {
		t.Fatal(err)
	}
	openDir(t, path)
}

func TestOpenDirRejectsInvalidDirectory(t *testing.T) {
	for name, prepare := range map[string]func(dir string) error{
		"partitions without meta.json": func(dir string) error { return os.Mkdir(filepath.Join(dir, "orders-0"), 0o755) },
		"a future version in meta.json": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, metaFile), []byte(`{"version": 4, "directory_id": "x"}`), 0o644)
		},
		"no version in meta.json": func(dir string) error { return os.WriteFile(filepath.Join(dir, metaFile), []byte(`{}`), 0o644) },
		"no JSON in meta.json":    func(dir string) error { return os.WriteFile(filepath.Join(dir, metaFile), []byte(`x`), 0o644) },
	} {
		path := t.TempDir()
		if err := prepare(path); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenDir(disk.OSFS{}, path, testDirConfig(), slog.New(slog.DiscardHandler)); err == nil {
			t.Errorf("OpenDir of a directory with %s returned nil, want an error", name)
		}
		if f, err := (disk.OSFS{}).Lock(filepath.Join(path, lockFileName)); err != nil {
			t.Errorf("Lock of the directory with %s returned %v, want a free lock after OpenDir failed", name, err)
		} else {
			_ = f.Close()
		}
	}
}

func TestLogsListsOnlyPartitions(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	for _, ref := range []LogRef{{"orders", 0, testTopic}, {"orders", 12, testTopic}, {"a-b.c_d-3", 1, wire.TopicID{9}}} {
		if _, err := d.OpenLog(ref, testLogConfig()); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"__cluster_metadata", "orders", "orders-", "-1", "orders-01", "orders-x", "orders-99999999999", "orders-2.0123-stray", "unfinished-0"} {
		if err := os.Mkdir(filepath.Join(path, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Join(path, "unreadable-0"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(path, "unreadable-0", topicFile), []byte("version: 0\ntopic_id: ?"), 0o644); err != nil {
		t.Fatal(err)
	}
	refs, err := d.Logs()
	want := []LogRef{{"a-b.c_d-3", 1, wire.TopicID{9}}, {"orders", 0, testTopic}, {"orders", 12, testTopic}, {"unreadable", 0, wire.TopicID{}}}
	if err != nil || fmt.Sprint(refs) != fmt.Sprint(want) {
		t.Fatalf("Logs = %v, %v; want %v", refs, err, want)
	}
	for i := range refs {
		if refs[i] != want[i] {
			t.Errorf("log %d = %+v, want %+v", i, refs[i], want[i])
		}
	}
	if _, err := d.OpenLog(LogRef{"unreadable", 0, testTopic}, testLogConfig()); err == nil {
		t.Error("OpenLog of a partition with an unreadable topic id returned nil, want an error")
	}
}

func TestOpenLogRejectsWrongTopicIDOrInvalidName(t *testing.T) {
	d := openDir(t, memoryDir(t))
	fill(t, openLog(t, d, testLogConfig()), 3, 1)
	other := testRef()
	other.ID = wire.TopicID{8}
	if _, err := d.OpenLog(other, testLogConfig()); !errors.Is(err, wire.InconsistentTopicID) {
		t.Fatalf("OpenLog with another topic id returned %v, want %v", err, wire.InconsistentTopicID)
	}
	for _, topic := range []string{"", "../x", "a/b", "a b"} {
		if _, err := d.OpenLog(LogRef{topic, 0, testTopic}, testLogConfig()); !errors.Is(err, wire.InvalidTopic) {
			t.Errorf("OpenLog with topic %q returned %v, want %v", topic, err, wire.InvalidTopic)
		}
	}
}

func TestDeletedLogFreesItsNameAtOnce(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	fill(t, l, 20, 1)
	if err := d.DeleteLog(l); err != nil {
		t.Fatal(err)
	}
	if refs, err := d.Logs(); err != nil || len(refs) > 0 {
		t.Fatalf("Logs after DeleteLog = %v, %v; want none", refs, err)
	}
	if _, _, err := l.Append(batch(1, 1, "x"), 1); !errors.Is(err, wire.KafkaStorageError) {
		t.Errorf("append to a deleted log returned %v, want %v", err, wire.KafkaStorageError)
	}
	again := testRef()
	again.ID = wire.TopicID{8}
	l, err := d.OpenLog(again, testLogConfig())
	if err != nil {
		t.Fatalf("OpenLog with the name of a deleted log returned %v, want no error", err)
	}
	if end := l.EndOffset(); end != 0 {
		t.Fatalf("end offset of a log with the name of a deleted one = %d, want 0", end)
	}
	fill(t, l, 20, 1)
	d.keeper.tick()
	if left, err := filepath.Glob(filepath.Join(path, "*"+deletedDirMark)); err != nil || len(left) > 0 {
		t.Errorf("files of the deleted log = %v, %v; want none", left, err)
	}
	if found, err := Verify(disk.OSFS{}, path); err != nil || len(found) > 0 {
		t.Errorf("Verify found %v, %v in the log of the same name, want no damage", found, err)
	}
}

// A deleted log can leave pending work and entries in the checkpoints. They must not affect a new log of the same name.
func TestNewLogIgnoresDeletedLogOfSameName(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		path := memoryDir(t)
		d := openDir(t, path)
		l := openLog(t, d, testLogConfig())
		fill(t, l, 40, 1)
		syncLog(t, l)
		l.SetHighWatermark(80)
		if err := l.AdvanceStart(5); err != nil {
			t.Fatal(err)
		}
		d.keeper.tick() // writes the log's offsets to the checkpoints
		if err := errors.Join(l.AdvanceStart(80), d.DeleteLog(l)); err != nil {
			t.Fatal(err)
		}
		if restarted {
			path = crashed(t, path)
			d = openDir(t, path)
		}
		ref := testRef()
		ref.ID = wire.TopicID{8}
		l, err := d.OpenLog(ref, testLogConfig())
		if err != nil {
			t.Fatal(err)
		}
		want := fill(t, l, 3, 1)
		killed := crashed(t, path) // before the next tick writes the offsets of the new log to the checkpoints
		d.keeper.tick()
		for _, path := range []string{killed, crashed(t, path)} {
			l, err := openDir(t, path).OpenLog(ref, testLogConfig())
			if err != nil {
				t.Fatal(err)
			}
			start, end, watermark := l.StartOffset(), l.EndOffset(), l.CheckpointedHighWatermark()
			if start != 0 || end != 6 || watermark != 0 {
				t.Fatalf("new log (restarted: %t) has offsets %d to %d and high watermark %d, want offsets 0 to 6 and high watermark 0",
					restarted, start, end, watermark)
			}
			expectLog(t, l, want)
		}
	}
}

func TestOpenDirFinishesInterruptedDeletion(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	if err := d.DeleteLog(openLog(t, d, testLogConfig())); err != nil {
		t.Fatal(err)
	}
	long := LogRef{strings.Repeat("x", 249), 0, testTopic}
	l, err := d.OpenLog(long, testLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	if err := d.DeleteLog(l); err != nil {
		t.Fatal(err)
	}
	path = crashed(t, path)
	if left, err := filepath.Glob(filepath.Join(path, "*"+deletedDirMark)); err != nil || len(left) != 2 {
		t.Fatalf("deleted directories after a kill = %v, %v; want 2", left, err)
	}
	d = openDir(t, path)
	d.keeper.tick()
	if left, err := filepath.Glob(filepath.Join(path, "*"+deletedDirMark)); err != nil || len(left) > 0 {
		t.Fatalf("deleted directories after a restart = %v, %v; want none", left, err)
	}
}

func TestStrayLogIsNeitherOpenedNorDeleted(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	fill(t, l, 5, 1)
	if err := d.MarkStray(testRef()); err == nil {
		t.Fatal("MarkStray of an open log returned nil, want an error")
	}
	if err := errors.Join(l.Close(), d.MarkStray(testRef()), d.Close()); err != nil {
		t.Fatal(err)
	}
	d = openDir(t, path)
	d.keeper.tick()
	if refs, err := d.Logs(); err != nil || len(refs) > 0 {
		t.Fatalf("Logs = %v, %v; want none", refs, err)
	}
	stray, err := filepath.Glob(filepath.Join(path, "orders-3.*"+strayDirMark, "*"+logSuffix))
	if err != nil || len(stray) == 0 {
		t.Fatalf("segments of the stray log = %v, %v; want at least 1", stray, err)
	}
	if l := openLog(t, d, testLogConfig()); l.EndOffset() != 0 {
		t.Fatalf("end offset of a new log with the same name = %d, want 0", l.EndOffset())
	}
}

func TestStartAndHighWatermarkSurviveKill(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	fill(t, l, 30, 1)
	syncLog(t, l)
	l.SetHighWatermark(44)
	if err := l.AdvanceStart(21); err != nil {
		t.Fatal(err)
	}
	d.keeper.tick()
	killed := openDir(t, crashed(t, path))
	l = openLog(t, killed, testLogConfig())
	if l.StartOffset() != 21 || l.CheckpointedHighWatermark() != 44 || l.FlushedOffset() != 60 {
		t.Fatalf("start, high watermark and flushed offset after a kill = %d, %d, %d; want 21, 44, 60", l.StartOffset(), l.CheckpointedHighWatermark(), l.FlushedOffset())
	}
	if l.segments[1].base <= 21 {
		t.Errorf("second segment begins at %d, want an offset above the log start 21", l.segments[1].base)
	}
	// If a process does not open a log, the checkpoints still keep the entries of this log.
	if err := killed.Close(); err != nil {
		t.Fatal(err)
	}
	d = openDir(t, killed.Path())
	if _, err := d.OpenLog(LogRef{"other", 0, testTopic}, testLogConfig()); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, openDir(t, killed.Path()), testLogConfig())
	if l.StartOffset() != 21 || l.CheckpointedHighWatermark() != 44 {
		t.Fatalf("start and high watermark = %d, %d; want 21, 44", l.StartOffset(), l.CheckpointedHighWatermark())
	}
}

func TestAppendsStopIfFreeSpaceIsBelowReserveAndResumeLater(t *testing.T) {
	disk := &smallDisk{}
	disk.free.Store(1000)
	cfg := testDirConfig()
	cfg.ReserveBytes = 800
	d, err := OpenDir(disk, t.TempDir(), cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	l := openLog(t, d, testLogConfig())
	fill(t, l, 20, 1)
	// Appends stop below 800 free bytes, the reserve. They resume when 900 bytes are free, which is 1/8 more than the
	// reserve.
	for _, step := range []struct {
		free     int64
		writable bool
	}{{799, false}, {810, false}, {900, true}, {810, true}, {700, false}} {
		disk.free.Store(step.free)
		d.keeper.tick()
		_, _, err := l.Append(batch(1, 1, "x"), 1)
		if d.Writable() != step.writable || (err == nil) != step.writable {
			t.Fatalf("with %d bytes free: writable %t, append returned %v; want writable %t", step.free, d.Writable(), err, step.writable)
		}
		if err != nil && (wire.Code(err) != wire.KafkaStorageError || !strings.Contains(wire.Sentence(err), "disk full")) {
			t.Errorf("append on a full disk returned %v, want %v with the words \"disk full\"", err, wire.KafkaStorageError)
		}
	}
	if len(readFrom(t, l, 0, 40, 1000)) == 0 {
		t.Error("read on a full disk returned no records, want some")
	}
	cfg2 := testLogConfig()
	cfg2.RetentionAge = time.Millisecond
	l.SetConfig(cfg2)
	if _, removed, err := l.ApplyRetention(testNow.Add(time.Hour), l.EndOffset()); err != nil || removed == 0 {
		t.Errorf("retention on a full disk removed %d segments, %v; want at least 1", removed, err)
	}
	if err := d.DeleteLog(l); err != nil {
		t.Error(err)
	}
}

// smallDisk is a disk whose free space the test sets.
type smallDisk struct {
	disk.OSFS
	free atomic.Int64
}

func (d *smallDisk) Space(string) (int64, int64, error) { return 1 << 20, d.free.Load(), nil }

func TestIdleLogsUseFewResources(t *testing.T) {
	const n = 400
	path := memoryDir(t)
	cfg := testDirConfig()
	cfg.MaxOpenFiles = 20
	open := func() (*Dir, []*Log) {
		d, err := OpenDir(quickFS{}, path, cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		logs := make([]*Log, n)
		done := make(chan error, n)
		for i := range logs {
			d.OpenLogAsync(LogRef{"idle", int32(i), testTopic}, DefaultLogConfig(), func(l *Log, err error) {
				logs[i] = l
				done <- err
			})
		}
		for range logs {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		return d, logs
	}
	d, logs := open()
	for i, l := range logs {
		if i%10 == 0 {
			appendBatch(t, l, batch(1, 1, "x"), 1)
		}
	}
	if len(d.files.ring) > cfg.MaxOpenFiles+n/10 { // files with unsynced records stay open even above the limit
		t.Errorf("open files = %d, want at most %d", len(d.files.ring), cfg.MaxOpenFiles+n/10)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	before := heap()
	goroutines := runtime.NumGoroutine()
	d, logs = open()
	if each := (heap() - before) / n; each > 4<<10 {
		t.Errorf("memory of an idle log = %d bytes, want at most %d", each, 4<<10)
	}
	if more := runtime.NumGoroutine() - goroutines; more > 10 {
		t.Errorf("new goroutines for %d idle logs = %d, want at most 10", n, more)
	}
	if len(d.files.ring) > cfg.MaxOpenFiles {
		t.Errorf("open files = %d, want at most %d", len(d.files.ring), cfg.MaxOpenFiles)
	}
	if logs[10].EndOffset() != 1 {
		t.Errorf("end offset of log 10 = %d, want 1", logs[10].EndOffset())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// quickFS skips all syncs, for tests that do not depend on syncs.
type quickFS struct{ disk.OSFS }

func (quickFS) SyncDir(string) error { return nil }

func (q quickFS) OpenFile(name string, flag int, perm os.FileMode) (disk.File, error) {
	f, err := q.OSFS.OpenFile(name, flag, perm)
	return unsyncedFile{f}, err
}

type unsyncedFile struct{ disk.File }

func (unsyncedFile) Sync() error { return nil }

// OpenVolume returns a volume on every file system, so that the tests behave in the same way everywhere.
func (quickFS) OpenVolume(string) (disk.Volume, error) { return unsyncedVolume{}, nil }

type unsyncedVolume struct{}

func (unsyncedVolume) Sync() error  { return nil }
func (unsyncedVolume) Close() error { return nil }

// memoryDir returns a temporary directory for tests that do not depend on the disk. On Linux the directory is in memory, which halves
// the CPU time of the tests. Like t.TempDir, memoryDir removes the directory at the end of the test.
func memoryDir(t testing.TB) string {
	t.Helper()
	const memory, needed = "/dev/shm", 256 << 20
	if _, free, err := (disk.OSFS{}).Space(memory); err != nil || free < needed {
		return t.TempDir()
	}
	parent, err := os.MkdirTemp(memory, "troupe-storage-") //nolint:usetesting // t.TempDir cannot create it in memory
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(parent); err != nil {
			t.Errorf("the temporary directory cannot be removed: %v", err)
		}
	})
	path := filepath.Join(parent, "001") // has a parent of its own, like the result of t.TempDir; crashed relies on this
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// heap returns the bytes of live objects. It runs the garbage collector twice, since only the second run empties each
// sync.Pool.
func heap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestOpenLogFailsIfDirectoryHasDisappeared(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	d := openDir(t, path)
	if err := os.Rename(path, path+"-elsewhere"); err != nil {
		t.Fatal(err)
	}
	ref := LogRef{Topic: "events", Partition: 0, ID: wire.TopicID{1}}
	if _, err := d.OpenLog(ref, DefaultLogConfig()); wire.Code(err) != wire.KafkaStorageError {
		t.Fatalf("OpenLog in a directory that has disappeared returned %v, want %v", err, wire.KafkaStorageError)
	}
	if d.Err() == nil {
		t.Fatal("error of a directory that has disappeared = nil, want an error that takes it offline")
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("Stat of the directory returned %v, want %v: it must not be created again", err, fs.ErrNotExist)
	}
}

func TestNewDirectoryWithNewParentsSurvivesPowerCut(t *testing.T) {
	const path = "/var/troupe/disk1"
	fsys := crashfs.New()
	d, err := OpenDir(fsys, path, testDirConfig(), slog.New(slog.DiscardHandler))
	must(t, err)
	must(t, d.Close())
	for seed := range uint64(20) {
		if _, err := ReadIdentity(fsys.Crash(rand.New(rand.NewPCG(seed, 0))), path); err != nil {
			t.Fatalf("identity after a power cut: %v, want no error", err)
		}
	}
}
