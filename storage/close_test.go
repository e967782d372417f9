package storage_test

import (
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

// Recovery does not read the leader epochs of batches below the recovery point. So Close may move the recovery point only after the epochs
// are saved. In these tests, a log is closed while the keeper is at work, and the keeper then writes the recovery point.

// withKeeperAtWork opens a log with a saved epoch 1, and calls closeLog. Then it kills the process, and checks that the log still
// has all its epochs.
func withKeeperAtWork(t *testing.T, closeLog func(t *testing.T, s *session, fsys *faultfs.FS) error) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		fsys := faultfs.New(disk)
		s, err := openSession(fsys, "boot-1", &history{})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.dir.Close() }()
		if err := steps(s.appending(2, 1), s.sync, s.tick, func() error { return closeLog(t, s, fsys) }); err != nil {
			t.Fatal(err)
		}
		next, err := openSession(disk.Kill(), "boot-1", s.h)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = next.dir.Close() }()
		if got, want := next.log.Epochs(), s.log.Epochs(); !slices.Equal(got, want) {
			t.Errorf("leader epochs after the restart = %v, want %v", got, want)
		}
	})
}

func TestLogKeepsItsEpochsIfClosedInOfflineDirectory(t *testing.T) {
	withKeeperAtWork(t, func(t *testing.T, s *session, fsys *faultfs.FS) error {
		// The keeper writes the checkpoint of the log start first, and then the recovery points.
		if err := steps(s.appending(1, 1), s.sync, func() error { return s.advance(1) }); err != nil {
			return err
		}
		var keeper sync.WaitGroup
		defer keeper.Wait()
		gate := fsys.Hold("data/log-start-offset-checkpoint.tmp")
		defer gate.Release()
		keeper.Go(s.dir.Tick)
		<-gate.Arrived()

		if err := steps(s.appending(2, 2), s.sync, s.appending(1, 2)); err != nil {
			return err
		}
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("*.log")})
		if s.sync() == nil {
			t.Error("sync on a failing disk succeeded, want an error")
		}
		return s.log.Close()
	})
}

func TestLogKeepsItsEpochsIfClosedWhileKeeperFailsToSaveThem(t *testing.T) {
	withKeeperAtWork(t, func(_ *testing.T, s *session, fsys *faultfs.FS) error {
		if err := steps(s.appending(2, 2), s.sync); err != nil {
			return err
		}
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("leader-epoch-checkpoint.tmp"), Err: syscall.ENOSPC})
		gate := fsys.Hold("data/orders-0/leader-epoch-checkpoint.tmp")
		var both sync.WaitGroup
		both.Go(s.dir.Tick)
		<-gate.Arrived()

		var err error
		both.Go(func() { err = s.log.Close() })
		synctest.Wait()
		gate.Release()
		both.Wait()
		s.dir.Tick()
		return err
	})
}
