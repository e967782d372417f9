package storage_test

import (
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// These tests close or delete a log during a truncation, or while the keeper (the background goroutine of a log directory) writes files.

// withFaultyLog runs a test with a log that has six batches of epoch 1 below its recovery point. The test can add faults to fsys, which
// passes its calls on to disk.
func withFaultyLog(t *testing.T, test func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		fsys := faultfs.New(disk)
		s, err := openSession(fsys, "boot-1", &history{})
		must(t, err)
		defer func() { _ = s.dir.Close() }()
		must(t, steps(s.appending(6, 1), s.sync, s.tick))
		test(t, s, fsys, disk)
	})
}

// openAfterKill kills the process, and returns the log as the next process finds it.
func openAfterKill(t *testing.T, disk *crashfs.FS) *storage.Log {
	t.Helper()
	next, err := openSession(disk.Kill(), "boot-1", &history{})
	must(t, err)
	t.Cleanup(func() { _ = next.dir.Close() })
	return next.log
}

// checkEpochsAfterKill checks that the next process finds the leader epochs of a log.
func checkEpochsAfterKill(t *testing.T, disk *crashfs.FS, log *storage.Log) {
	t.Helper()
	if got, want := openAfterKill(t, disk).Epochs(), log.Epochs(); !slices.Equal(got, want) {
		t.Errorf("leader epochs after the kill = %v, want %v", got, want)
	}
}

// Recovery does not read the leader epochs of batches below the recovery point. So Close may move the recovery point only after the epochs
// are saved.
func TestLogKeepsItsEpochsIfClosedInOfflineDirectory(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS) {
		// The keeper writes the checkpoint of the log start first, and then the recovery points.
		must(t, steps(s.appending(1, 1), s.sync, func() error { return s.advance(1) }))
		gate := fsys.Hold("data/log-start-offset-checkpoint.tmp")
		defer gate.Release()
		go s.dir.Tick()
		<-gate.Arrived()

		must(t, steps(s.appending(2, 2), s.sync, s.appending(1, 2)))
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("*.log")})
		if s.sync() == nil {
			t.Error("sync on a failing disk succeeded, want an error")
		}
		must(t, s.log.Close())
		gate.Release()
		synctest.Wait()
		checkEpochsAfterKill(t, disk, s.log)
	})
}

func TestLogKeepsItsEpochsIfClosedWhileKeeperFailsToSaveThem(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS) {
		must(t, steps(s.appending(2, 2), s.sync))
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("leader-epoch-checkpoint.tmp"), Err: syscall.ENOSPC})
		gate := fsys.Hold("data/orders-0/leader-epoch-checkpoint.tmp")
		go s.dir.Tick()
		<-gate.Arrived()

		must(t, closeAtGate(s, gate))
		s.dir.Tick()
		checkEpochsAfterKill(t, disk, s.log)
	})
}

// closeAtGate begins to close the log, and releases the gate when Close has returned or has to wait. It returns the result of Close.
func closeAtGate(s *session, gate *faultfs.Gate) (err error) {
	var closing sync.WaitGroup
	closing.Go(func() { err = s.log.Close() })
	synctest.Wait()
	gate.Release()
	closing.Wait()
	synctest.Wait()
	return err
}

// closeDuringTruncation requests a truncation, and closes the log when the truncation syncs a file. It returns the result of Close.
func closeDuringTruncation(s *session, fsys *faultfs.FS, file string, to wire.Offset, reset bool) error {
	gate := fsys.Hold(file)
	s.log.RequestTruncate(to, reset)
	<-gate.Arrived()
	return closeAtGate(s, gate)
}

func TestCloseReportsHalfFinishedTruncation(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS) {
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("leader-epoch-checkpoint.tmp")})
		if err := closeDuringTruncation(s, fsys, "data/orders-0/leader-epoch-checkpoint.tmp", 100, true); err == nil {
			t.Error("Close during a failing truncation succeeded, want an error")
		}
		s.dir.Tick()
		openAfterKill(t, disk)
	})
}

func TestCloseDuringTruncationSavesNoStaleProducers(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS) {
		must(t, closeDuringTruncation(s, fsys, "data/recovery-point-offset-checkpoint.tmp", 3, false))
		s.h.checkProducers(t, openAfterKill(t, disk))
	})
}

func TestDeletionDuringTruncationLeavesDirectoryOnline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := &openHook{FS: crashfs.New()}
		s, err := openSession(fsys, "boot-1", &history{})
		must(t, err)
		defer func() { _ = s.dir.Close() }()
		must(t, steps(s.appending(6, 1), s.sync, s.tick))
		fsys.set(".log.tmp", func() { // the truncation creates the file of an empty segment
			if err := s.dir.DeleteLog(s.log); err != nil {
				t.Error(err)
			}
		})
		s.log.RequestTruncate(100, true)
		synctest.Wait()
		if logs, _ := fsys.ReadDir("data/orders-0"); len(logs) > 0 || s.dir.Err() != nil {
			t.Errorf("log has %d files, and the directory has the error %v; want a deleted log and no error", len(logs), s.dir.Err())
		}
	})
}

// Retention requests a producer snapshot at the end of the log, and Close writes a snapshot at the same offset.
func TestKeeperAndCloseDoNotWriteOneSnapshotAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := &openHook{FS: crashfs.New()}
		s, err := openSession(fsys, "boot-1", &history{})
		must(t, err)
		defer func() { _ = s.dir.Close() }()
		must(t, steps(s.appending(3, 1), s.sync, s.tick))
		_, _, err = s.log.ApplyRetention(noon.AddDate(1, 0, 0), s.log.EndOffset())
		must(t, err)

		var writers atomic.Int32
		goOn := make(chan struct{})
		fsys.set(".snapshot.tmp", func() { writers.Add(1); <-goOn })
		var both sync.WaitGroup
		both.Go(s.dir.Tick)
		synctest.Wait()
		both.Go(func() { err = s.log.Close() })
		synctest.Wait()
		if got := writers.Load(); got != 1 {
			t.Errorf("goroutines that write the snapshot = %d, want 1", got)
		}
		close(goOn)
		both.Wait()
		must(t, err)
	})
}

// openHook is a file system that calls a function before it opens certain files.
type openHook struct {
	disk.FS
	hook atomic.Pointer[func(name string)]
}

// set makes the file system call f for the files whose names have a suffix.
func (h *openHook) set(suffix string, f func()) {
	hook := func(name string) {
		if strings.HasSuffix(name, suffix) {
			f()
		}
	}
	h.hook.Store(&hook)
}

// OpenFile implements disk.FS.
func (h *openHook) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if hook := h.hook.Load(); hook != nil {
		(*hook)(name)
	}
	return h.FS.OpenFile(name, flag, perm)
}
