package storage_test

import (
	"errors"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// startInsideScript resets the log of a follower three times, each time to an offset inside a batch of the leader. The
// first time, checkpoints are written before this batch arrives. The third time, the log is closed and opened again
// before the batch arrives.
func startInsideScript(fsys disk.FS, h *history) error {
	err := withSession(fsys, h, func(s *session) error {
		return steps(
			s.replicating(1, 6, 0, 1, 2), s.sync, s.tick,
			s.truncating(300, true), s.tick, s.replicating(1, 5, -1, 3, 4), s.sync, s.tick,
			s.replicating(1, 4, 1, 4, 5), func() error { return s.advance(308) }, s.sync, s.tick, s.tick,
			s.truncating(400, true), s.replicating(1, 1, -2, 6), s.sync, s.replicating(1, 3, 0, 6, 7),
		)
	})
	if err == nil {
		err = withSession(fsys, h, func(s *session) error { return s.truncate(501, true) })
	}
	if err == nil {
		err = withSession(fsys, h, func(s *session) error {
			return steps(s.replicating(1, 2, -1, 8), s.replicating(1, 7, 0, 9), s.sync, s.tick)
		})
	}
	return err
}

func TestScriptWithLogStartInsideBatchSucceedsWithoutFaults(t *testing.T) {
	fsys, h := crashfs.New(), &history{}
	if err := startInsideScript(fsys, h); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d steps", fsys.Steps())
	if damage, err := storage.Verify(fsys, "data"); err != nil || len(damage) > 0 {
		t.Fatalf("Verify found %v, %v; want no damage", damage, err)
	}
	h.check(t, fsys.Kill(), "boot-1")
}

func TestPowerCutDuringFirstBatchLeavesEmptyLogOrWholeBatch(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, startInsideScript, 1) {
		for seed := range uint64(4) {
			left.powerCut(t, seed)
		}
		left.known.flushed = left.known.confirmed // the page cache survives a kill, so no confirmed record may be lost
		left.kill(t)
	}
}

func TestFailedFileOperationDuringFirstBatchLeavesEmptyLogOrWholeBatch(t *testing.T) {
	t.Parallel()
	for left := range failedAtEach(t, startInsideScript,
		faultfs.Rule{Kind: faultfs.Open, Err: syscall.EMFILE},
		faultfs.Rule{Kind: faultfs.Rename, Err: syscall.ENOSPC},
	) {
		left.powerCut(t, 1)
		left.kill(t)
	}
}

func TestFirstBatchOnFullDiskLeavesLogEmpty(t *testing.T) {
	for name, fault := range map[string]faultfs.Rule{
		"write of the batch":      {Kind: faultfs.Write, Match: faultfs.Base("*.log"), Err: syscall.ENOSPC, Short: 70},
		"rename of the file":      {Kind: faultfs.Rename, Match: faultfs.Base("*.log"), Err: syscall.ENOSPC},
		"checkpoint of log start": {Kind: faultfs.Open, Match: faultfs.Base("log-start*"), Err: syscall.ENOSPC},
	} {
		t.Run(name, func(t *testing.T) {
			fsys, h := faultfs.New(crashfs.New()), &history{}
			s, err := openSession(fsys, "boot-1", h)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = s.dir.Close() }()
			if err := s.truncate(300, true); err != nil {
				t.Fatal(err)
			}
			<-s.synced // result of the sync after the reset
			fsys.Fail(fault)
			if err := s.replicate(2, -1, 1); !errors.Is(err, wire.KafkaStorageError) || s.dir.Err() != nil {
				t.Fatalf("append on a full disk returned %v, want %v; error of the directory: %v", err, wire.KafkaStorageError, s.dir.Err())
			}
			if s.log.StartOffset() != 300 || s.log.EndOffset() != 300 {
				t.Fatalf("log after a failed append has offsets %d to %d, want 300 for both", s.log.StartOffset(), s.log.EndOffset())
			}
			s.log.RequestSync()
			if synced := <-s.synced; synced.Err != nil { // the syncer has also removed the bytes of the failed write
				t.Fatal(synced.Err)
			}
			if info, err := fsys.Stat("data/orders-0/00000000000000000300.log"); err != nil || info.Size() != 0 {
				t.Fatalf("file of the empty segment = %v, %v; want no bytes", info, err)
			}
			s.dir.Tick() // notices that space is free again
			if err := steps(s.replicating(1, 2, -1, 2), s.sync); err != nil {
				t.Fatal(err)
			}
			if s.log.StartOffset() != 300 || s.log.EndOffset() <= 300 {
				t.Fatalf("log has offsets %d to %d, want a start of 300 and a higher end", s.log.StartOffset(), s.log.EndOffset())
			}
		})
	}
}
