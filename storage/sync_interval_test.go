package storage_test

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

// setSyncInterval sets flush.ms of the log. In these tests, one tick stands for an hour (see dirConfig).
func (s *session) setSyncInterval(interval time.Duration) {
	cfg := s.log.Config()
	cfg.SyncInterval = interval
	s.log.SetConfig(cfg)
}

// ticksUntilSync returns the number of ticks after which the whole log is synced, or 0 if 20 ticks are not enough. It must run in a
// bubble of package synctest.
func (s *session) ticksUntilSync() int {
	for ticks := 1; ticks <= 20; ticks++ {
		s.dir.Tick()
		synctest.Wait()
		if s.log.FlushedOffset() == s.log.EndOffset() {
			return ticks
		}
	}
	return 0
}

func TestRecordsAreSyncedWithinFlushMsAndNotEarlier(t *testing.T) {
	for interval, want := range map[time.Duration]int{0: 1, time.Hour: 1, 2 * time.Hour: 2, 330 * time.Minute: 5, math.MaxInt64: 0} {
		synctest.Test(t, func(t *testing.T) {
			err := withSession(crashfs.New(), &history{}, func(s *session) error {
				s.setSyncInterval(interval)
				for batch := range 2 {
					if err := s.append(1); err != nil {
						return err
					}
					if got := s.ticksUntilSync(); got != want {
						t.Errorf("flush.ms %v: batch %d was synced after %d ticks, want %d", interval, batch, got, want)
					}
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestSealedSegmentDoesNotWaitForFlushMs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := withSession(crashfs.New(), &history{}, func(s *session) error {
			s.setSyncInterval(math.MaxInt64)
			for s.log.Segments() < 2 {
				if err := s.append(1); err != nil {
					return err
				}
			}
			if got := s.ticksUntilSync(); got != 1 {
				t.Errorf("the log was synced %d ticks after a new segment had begun, want 1", got)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestShorterFlushMsAppliesToEarlierRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := withSession(crashfs.New(), &history{}, func(s *session) error {
			s.setSyncInterval(math.MaxInt64)
			if err := steps(s.appending(1, 1), s.tick, s.tick, s.tick); err != nil {
				return err
			}
			s.setSyncInterval(3 * time.Hour)
			if got := s.ticksUntilSync(); got != 1 {
				t.Errorf("a record older than the new flush.ms was synced after %d ticks, want 1", got)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

// withoutBackgroundSyncs lets the keeper save epochs, the log start and the high watermark for records that stay unsynced.
func withoutBackgroundSyncs(fsys storage.FS, h *history) error {
	return withSession(fsys, h, func(s *session) error {
		s.setSyncInterval(math.MaxInt64)
		commit := func() error { s.log.SetHighWatermark(s.log.EndOffset()); return nil }
		return steps(
			s.appending(2, 1), s.tick, s.appending(2, 2), commit, s.tick, func() error { return s.advance(3) }, s.tick,
			s.appending(9, 3), s.tick, s.sync, s.appending(1, 4), commit, s.tick, s.tick,
		)
	})
}

func TestCrashWithLongFlushMsLeavesValidLog(t *testing.T) {
	t.Parallel()
	for left := range stoppedAtEach(t, withoutBackgroundSyncs, 1) {
		for seed := range uint64(6) {
			left.powerCut(t, seed)
		}
	}
	for left := range stoppedAtEach(t, withoutBackgroundSyncs, 1) {
		left.known.flushed = left.known.confirmed // the page cache survives a kill
		left.kill(t)
	}
}
