package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// logContent is what a move must preserve.
type logContent struct {
	start, end, highWatermark, cleaned wire.Offset
	batches                            string
}

func contentOf(l *storage.Log) (logContent, error) {
	c := logContent{start: l.StartOffset(), end: l.EndOffset(), highWatermark: l.CheckpointedHighWatermark(), cleaned: l.CleanedOffset()}
	for from := c.start; from < c.end; {
		buffer, next, _, err := l.ReadBuffer(from, c.end, 1)
		if err != nil {
			return c, err
		}
		c.batches += string(buffer.Bytes)
		buffer.Release()
		from = next
	}
	return c, nil
}

func unthrottled(int64) error { return nil }

// moveRun is a move from the directory "data" to "more", during which the log changes in every possible way.
type moveRun struct {
	keyed
	began func()      // called before the move begins
	final *logContent // nil until the log has stopped changing, and is synced
}

func (r *moveRun) run(fsys disk.FS) error {
	s, err := openKeyed(fsys, "boot-1", &r.keyed)
	if err != nil {
		return err
	}
	defer s.dir.Close()
	to, err := storage.OpenDir(fsys, "more", dirConfig("boot-1"), nopLogger())
	if err != nil {
		return err
	}
	defer to.Close()
	put := func(n int, epoch wire.LeaderEpoch) func() error { return func() error { return s.put(n, epoch) } }
	var m *storage.Move
	round := func() error { return m.Copy(s.log, unthrottled) }
	// during runs a round, and changes the log after the round has listed the files.
	during := func(changes ...func() error) func() error {
		return func() error {
			return m.Copy(s.log, func(int64) error { now := changes; changes = nil; return steps(now...) })
		}
	}
	truncate := func() error {
		r.flushed = min(r.flushed, s.log.EndOffset()-16)
		s.log.RequestTruncate(s.log.EndOffset()-16, false)
		return (<-s.truncated).Err
	}
	advance := func() error { r.start = 9; return s.log.AdvanceStart(9) }
	var future, moved storage.HeldLog
	return steps(
		put(14, 1), s.commit,
		func() (err error) { r.began(); m, err = storage.BeginMove(s.log, to); return err },
		during(s.clean), put(8, 2), s.commit, round,
		advance, s.clean, put(10, 2), during(truncate), round, put(9, 3), round, truncate, put(8, 4), s.commit, round, s.clean, put(1, 4),
		func() error {
			err := s.commit()
			content, readErr := contentOf(s.log)
			if err = errors.Join(err, readErr); err == nil {
				r.final = &content
			}
			return errors.Join(err, s.log.Close())
		},
		func() (err error) { future, moved, err = m.Decide(s.log); return err },
		func() error { return future.Revive() },
		func() error { return moved.Discard() },
		s.dir.Close, to.Close,
	)
}

// problem returns what is wrong with the disk after a crash. Each log that a broker might use must be whole.
func (r *moveRun) problem(fsys disk.FS, boot string) error {
	live, whole := 0, 0
	for _, path := range []string{"data", "more"} {
		d, err := storage.OpenDir(fsys, path, dirConfig(boot), nopLogger())
		if err != nil {
			return err
		}
		defer d.Close()
		refs, err1 := d.Logs()
		held, err2 := d.HeldLogs()
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		live, whole = live+len(refs), whole+len(refs)+len(held)
		if r.final == nil && (len(held) > 0 || (len(refs) == 1) != (path == "data")) {
			return fmt.Errorf("during the copy, %s has the logs %v and %d held ones", path, refs, len(held))
		}
		for _, h := range held {
			if _, err := d.OpenLog(crashRef, storage.DefaultLogConfig()); err == nil {
				return fmt.Errorf("%s has created an empty log beside a held one", path)
			}
			if err := h.Revive(); err != nil {
				return err
			}
		}
		if len(refs)+len(held) > 0 {
			if err := r.compareLog(d); err != nil {
				return fmt.Errorf("log in %s: %w", path, err)
			}
		}
	}
	if live > 1 || whole == 0 {
		return fmt.Errorf("%d logs have the partition's name, and %d are whole", live, whole)
	}
	return nil
}

func (r *moveRun) compareLog(d *storage.Dir) error {
	cfg := storage.DefaultLogConfig()
	cfg.Compact = true
	l, err := d.OpenLog(crashRef, cfg)
	if err != nil {
		return err
	}
	got, err := contentOf(l)
	switch {
	case err != nil:
		return err
	case l.LostDurable() || got.end < r.flushed:
		return fmt.Errorf("it ends at %d and is short: %t, but had flushed %d", got.end, l.LostDurable(), r.flushed)
	case r.final != nil && got != *r.final:
		return fmt.Errorf("content = %+.40v, want %+.40v", got, *r.final)
	}
	return nil
}

// crashMove stops a move at each step, beginning with the last one, and returns the first problem after a kill or a power cut. It
// plants a bug with wrap.
func crashMove(wrap func(disk.FS) disk.FS) error {
	whole, first := crashfs.New(), int64(0)
	if err := (&moveRun{began: func() { first = whole.Steps() }}).run(wrap(whole)); err != nil {
		return err
	}
	for step := whole.Steps() - first; step > 0; step-- {
		fsys := crashfs.New()
		r := &moveRun{began: func() { fsys.AfterStep(fsys.Steps()+step, nil) }}
		_ = r.run(wrap(fsys)) // fails at the step
		cuts := uint64(1)
		if r.final != nil {
			cuts = 6
		}
		for seed := range cuts {
			if err := r.problem(fsys.Crash(rand.New(rand.NewPCG(uint64(step), seed))), "boot-2"); err != nil {
				return fmt.Errorf("power cut %d at step %d: %w", seed, step, err)
			}
		}
		if err := r.problem(fsys.Kill(), "boot-1"); err != nil {
			return fmt.Errorf("kill at step %d: %w", step, err)
		}
	}
	return nil
}

func TestCrashAtAnyStepOfMoveLeavesWholeLog(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	if err := crashMove(func(fsys disk.FS) disk.FS { return fsys }); err != nil {
		t.Error(err)
	}
}

// plantedFS makes a move behave as if it had a bug.
type plantedFS struct {
	disk.FS
	lateSync bool     // the segments of the copy are synced only after the rename of the old log
	noRecopy bool     // a segment that the copy has is not copied again from its beginning
	unsynced []string // with lateSync
}

type plantedFile struct {
	disk.File
	fs    *plantedFS
	name  string
	stale bool
}

func (p *plantedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := p.FS.OpenFile(name, flag, perm)
	if err == nil && strings.Contains(name, "-future/") && strings.HasSuffix(name, ".log") {
		return &plantedFile{File: f, fs: p, name: name}, nil
	}
	return f, err
}

func (p *plantedFS) Rename(from, to string) error {
	err := p.FS.Rename(from, to)
	if strings.HasSuffix(to, "-moved") {
		for _, name := range p.unsynced {
			if f, openErr := p.FS.OpenFile(name, os.O_RDWR, 0); openErr == nil {
				err = errors.Join(err, f.Sync(), f.Close())
			}
		}
	}
	return err
}

func (f *plantedFile) Sync() error {
	if f.fs.lateSync {
		f.fs.unsynced = append(f.fs.unsynced, f.name)
		return nil
	}
	return f.File.Sync()
}

func (f *plantedFile) Truncate(size int64) error {
	before, _ := f.Size()
	if f.stale = f.fs.noRecopy && size == 0 && before > 0; f.stale {
		return nil
	}
	return f.File.Truncate(size)
}

func (f *plantedFile) WriteAt(p []byte, at int64) (int, error) {
	if f.stale {
		return len(p), nil
	}
	return f.File.WriteAt(p, at)
}

func TestCrashesOfMoveFindPlantedBugs(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, bug := range map[string]plantedFS{
		"the rename comes before the sync":        {lateSync: true},
		"a compacted segment is not copied again": {noRecopy: true},
	} {
		err := crashMove(func(fsys disk.FS) disk.FS {
			return &plantedFS{FS: fsys, lateSync: bug.lateSync, noRecopy: bug.noRecopy}
		})
		if err == nil || !strings.Contains(err.Error(), "log in more") {
			t.Errorf("%s: problem = %v, want one with the copy", name, err)
		}
		t.Logf("%s: %.200v", name, err)
	}
}

// beginMove begins to move a log with eighty records to the directory "more".
func beginMove(t *testing.T, fsys disk.FS) (*keyedSession, *storage.Dir, *storage.Move) {
	t.Helper()
	s := openWithEightyRecords(t, fsys, new(keyed))
	to, err := storage.OpenDir(fsys, "more", dirConfig("boot-1"), nopLogger())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = to.Close() })
	m, err := storage.BeginMove(s.log, to)
	if err != nil {
		t.Fatal(err)
	}
	return s, to, m
}

func TestRoundOfMoveCopiesOnlyChanges(t *testing.T) {
	s, _, m := beginMove(t, crashfs.New())
	round := func() (copied int64) {
		left, err1 := m.Left(s.log)
		err2 := m.Copy(s.log, func(n int64) error { copied += n; return nil })
		if err := errors.Join(err1, err2); err != nil || left != copied || m.Copied() != s.log.Size() {
			t.Fatalf("round = %v, with %d of %d bytes left; the copy has %d of %d bytes", err, copied, left, m.Copied(), s.log.Size())
		}
		return copied
	}
	round()
	before := s.log.Size()
	if err := s.put(1, 1); err != nil {
		t.Fatal(err)
	}
	if got, want := round(), s.log.Size()-before; got < want || got > want+100 { // the append may seal a segment
		t.Errorf("bytes of the round after an append = %d, want about %d", got, want)
	}
	if got := round(); got != 0 {
		t.Errorf("bytes of a round without changes = %d, want 0", got)
	}
}

func TestMoveOfLogWithMissingSegmentFailsWhileLogIsOpen(t *testing.T) {
	disk := crashfs.New()
	s, _, m := beginMove(t, disk)
	if err := disk.Remove("data/orders-0/00000000000000000000.log"); err != nil {
		t.Fatal(err)
	}
	if first, second := m.Copy(s.log, unthrottled), m.Copy(s.log, unthrottled); first != nil || second == nil {
		t.Errorf("errors of two rounds = %v, %v; want one only in the second, since retention may remove a file", first, second)
	}
}

func TestMoveDoesNotFillTarget(t *testing.T) {
	disk := faultfs.New(crashfs.New())
	s, to, m := beginMove(t, disk)
	disk.SetFree(s.log.Size() - 1)
	if err := m.Copy(s.log, unthrottled); err == nil || m.Copied() != 0 || !to.Writable() {
		t.Errorf("round without room = %v after %d bytes, and the target accepts appends: %t; want an error first", err, m.Copied(), to.Writable())
	}
	disk.Fail(faultfs.Rule{Kind: faultfs.Rename, Err: syscall.ENOSPC})
	if err := m.Abort(); err != nil || to.Err() != nil {
		t.Errorf("abort on a full disk = %v, and the target has the error %v; want neither", err, to.Err())
	}
	if _, err := disk.Stat("more/orders-0.disk-future"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("copy after the abort: %v, want it missing", err)
	}
}

func TestLogsWithLongestNamesMoveAndAreSetAside(t *testing.T) {
	var dirs [2]*storage.Dir
	for i := range dirs {
		var err error
		if dirs[i], err = storage.OpenDir(disk.OSFS{}, t.TempDir(), dirConfig("boot-1"), nopLogger()); err != nil {
			t.Fatal(err)
		}
		defer dirs[i].Close()
	}
	for i := range byte(2) { // the names differ only in their last letter
		ref := storage.LogRef{Topic: string(append(bytes.Repeat([]byte{'t'}, 248), 'a'+i)), Partition: 99999, ID: wire.TopicID{1 + i}}
		l, err := dirs[0].OpenLog(ref, storage.DefaultLogConfig())
		if err != nil {
			t.Fatal(err)
		}
		m, err := storage.BeginMove(l, dirs[1])
		if err = errors.Join(err, l.Close()); err == nil {
			_, _, err = m.Decide(l)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, d := range dirs {
		if held, err := d.HeldLogs(); err != nil || len(held) != 2 || held[0].Ref.ID == held[1].Ref.ID {
			t.Errorf("held logs in %s = %+v, %v; want one of each topic", filepath.Base(d.Path()), held, err)
		}
		if err := d.MarkAllStray(); err != nil || len(d.Strays()) != 2 {
			t.Errorf("strays = %v, %v; want both held logs", d.Strays(), err)
		}
	}
}
