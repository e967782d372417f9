package storage_test

import (
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// If a log ends below its checkpointed recovery point, the checkpoint file must be written before the log gets new records. Otherwise
// recovery would not read the leader epochs of these records. In these tests, the first write of the file fails or takes a long time.

func TestRepeatedTruncationLowersCheckpoint(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS) {
		fsys.Fail(faultfs.Rule{Kind: faultfs.Open, Match: faultfs.Base("recovery-point*"), Err: syscall.EMFILE})
		s.log.RequestTruncate(3, false)
		if (<-s.truncated).Err == nil {
			t.Fatal("truncation without a free file descriptor succeeded, want an error")
		}
		s.log.RequestTruncate(3, false)
		must(t, (<-s.truncated).Err)
		must(t, s.appendMany(8, 2))
		checkEpochsAfterKill(t, disk, s.log)
	})
}

func TestNewLogWaitsUntilCheckpointOfDeletedLogIsRemoved(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS) {
		must(t, s.log.Close())
		must(t, s.dir.RemoveLog(crashRef))
		gate := fsys.Hold("data/log-start-offset-checkpoint.tmp")
		defer gate.Release()
		opened := make(chan error, 2)
		for _, partition := range []int32{1, 0} { // the first call writes the checkpoints
			go func() {
				_, err := s.dir.OpenLog(storage.LogRef{Topic: "orders", Partition: partition, ID: crashRef.ID}, storage.DefaultLogConfig())
				opened <- err
			}()
			synctest.Wait()
		}
		if len(opened) > 0 {
			t.Error("a log was created while the checkpoint had the deleted log, want OpenLog to wait")
		}
		gate.Release()
		must(t, <-opened)
		must(t, <-opened)
		openAfterKill(t, disk)
	})
}

// shortenedLog returns a disk with a closed log that has lost all its batches except the first one.
func shortenedLog(t *testing.T) *crashfs.FS {
	t.Helper()
	fsys, h := crashfs.New(), &history{}
	must(t, withSession(fsys, h, func(s *session) error { return s.appendMany(6, 1) }))
	edit(t, fsys, "data/orders-0/00000000000000000000.log", func(f disk.File) error { return f.Truncate(int64(len(h.batches[0].bytes))) })
	return fsys
}

func TestAppendsResumeOnlyAfterCheckpointIsLowered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := shortenedLog(t)
		fsys := faultfs.New(disk)
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("recovery-point*"), Err: syscall.ENOSPC})
		s, err := openSession(fsys, "boot-1", &history{salvage: true})
		must(t, err)
		defer func() { _ = s.dir.Close() }()
		gate := fsys.Hold("data/recovery-point-offset-checkpoint.tmp")
		go s.dir.Tick()
		<-gate.Arrived()
		if err := s.append(2); wire.Code(err) != wire.KafkaStorageError {
			t.Errorf("append before the checkpoint is written = %v, want %v", err, wire.KafkaStorageError)
		}
		gate.Release()
		synctest.Wait()
		must(t, s.appendMany(8, 2))
		checkEpochsAfterKill(t, disk, s.log)
	})
}

func TestRepeatedOpenLowersCheckpoint(t *testing.T) {
	disk := shortenedLog(t)
	fsys := faultfs.New(disk)
	dir, err := storage.OpenDir(fsys, "data", dirConfig("boot-1"), nopLogger())
	must(t, err)
	defer func() { _ = dir.Close() }()
	cfg := storage.DefaultLogConfig()
	cfg.Salvage, cfg.Fsync = true, false
	fsys.Fail(faultfs.Rule{Kind: faultfs.Open, Match: faultfs.Base("recovery-point*"), Err: syscall.EMFILE})
	if _, err := dir.OpenLog(crashRef, cfg); err == nil {
		t.Fatal("OpenLog without a free file descriptor succeeded, want an error")
	}
	s := &session{h: &history{}, dir: dir}
	s.log, err = dir.OpenLog(crashRef, cfg)
	must(t, err)
	must(t, s.appendMany(8, 2))
	checkEpochsAfterKill(t, disk, s.log)
}

// deleteOtherLog creates and deletes a log. The checkpoint files then have an entry that must be removed.
func deleteOtherLog(t *testing.T, s *session) {
	t.Helper()
	other, err := s.dir.OpenLog(storage.LogRef{Topic: "other", ID: wire.TopicID{9}}, storage.DefaultLogConfig())
	must(t, err)
	must(t, s.tick())
	must(t, s.dir.DeleteLog(other))
}

func TestOpenAndTruncationNeedNoCheckpointAfterDeletionOfOtherLog(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, _ *crashfs.FS) {
		deleteOtherLog(t, s)
		fsys.Fail(faultfs.Rule{Kind: faultfs.Open, Match: faultfs.Base("recovery-point*"), Err: syscall.EMFILE, Times: -1})
		log, err := s.dir.OpenLog(crashRef, s.log.Config())
		must(t, err)
		s.log = log
		recoveryPoint := log.EndOffset()
		must(t, s.appendMany(2, 1))
		log.RequestTruncate(recoveryPoint, false)
		must(t, (<-s.truncated).Err)
	})
}

// After a failed fsync, the file boot-checkpoint must be removed. Otherwise the next process would trust the unsynced data.
func TestDirectoryThatGoesOfflineDuringTickKeepsNoBootCheckpoint(t *testing.T) {
	withFaultyLog(t, func(t *testing.T, s *session, fsys *faultfs.FS, disk *crashfs.FS) {
		deleteOtherLog(t, s)
		gate := fsys.Hold("data/log-start-offset-checkpoint.tmp")
		defer gate.Release()
		go s.dir.Tick()
		<-gate.Arrived()
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("*.log")})
		fsys.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Base("cleaner*")}) // written after the boot checkpoint
		if steps(s.appending(1, 1), s.sync) == nil {
			t.Fatal("sync on a failing disk succeeded, want an error")
		}
		gate.Release()
		synctest.Wait()
		if !openAfterKill(t, disk).Dir().LostPages() {
			t.Error("LostPages after a failed sync = false, want true")
		}
	})
}

// Recovery changes the indexes of a log without a lock, so the keeper must not read them meanwhile.
func TestKeeperWritesNoIndexDuringRecovery(t *testing.T) {
	const index = "data/orders-0/00000000000000000000.index"
	below, h := crashfs.New(), &history{}
	must(t, withSession(below, h, func(s *session) error { return s.appendMany(6, 1) }))
	edit(t, below, index, func(f disk.File) error {
		size, err := f.Size()
		if err == nil {
			_, err = f.WriteAt([]byte{1}, size-1) // the last entry no longer has the position of a batch
		}
		return err
	})
	must(t, below.Remove("data/orders-0/leader-epoch-checksum")) // recovery writes this file at its end

	counted := faultfs.New(below)
	fsys := &openHook{FS: counted}
	dir, err := storage.OpenDir(fsys, "data", dirConfig("boot-1"), nopLogger())
	must(t, err)
	defer func() { _ = dir.Close() }()
	recovering, during, after := true, 0, 0
	fsys.set("leader-epoch-checksum.tmp", func() {
		counted.Fail(faultfs.Rule{Kind: faultfs.Write, Match: func(name string) bool {
			if name == index && recovering {
				during++
			} else if name == index {
				after++
			}
			return false
		}})
		dir.Tick()
	})
	cfg := storage.DefaultLogConfig()
	cfg.IndexIntervalBytes = 150
	_, err = dir.OpenLog(crashRef, cfg)
	must(t, err)
	recovering = false
	dir.Tick()
	if during > 0 || after == 0 {
		t.Errorf("writes to the index during and after recovery = %d and %d, want none and at least one", during, after)
	}
}
