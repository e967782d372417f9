package storage

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
)

// syncRun is a number of syncs with the same duration, and the pause before each.
type syncRun struct {
	n           int
	took, pause time.Duration
}

func TestDiskIsSlowWhileMeanSyncTimeIsLong(t *testing.T) {
	const ms = time.Millisecond
	const s = time.Second
	for name, c := range map[string]struct {
		runs    []syncRun
		idle    time.Duration // after the last sync
		slowFor time.Duration // from Speed.SlowSince to Speed.SlowAt; 0: not slow
	}{
		"a fast disk":                      {runs: []syncRun{{100, 10 * ms, 0}}},
		"one sync that took long":          {runs: []syncRun{{1, 3 * s, 0}}},
		"syncs of a second":                {runs: []syncRun{{8, s, 0}}, slowFor: 3 * s},
		"probes of a second":               {runs: []syncRun{{8, s, 4 * s}}, idle: 4 * s, slowFor: 11 * s},
		"syncs of three seconds":           {runs: []syncRun{{2, 3 * s, 0}}, slowFor: 3 * s},
		"a quick sync after slow ones":     {runs: []syncRun{{3, 3 * s, 0}, {1, ms, 0}}, slowFor: 6 * s},
		"many quick syncs after slow ones": {runs: []syncRun{{100, 3 * s, 0}, {20, ms, 0}}},
		"syncs of 400 ms after slow ones":  {runs: []syncRun{{8, s, 0}, {10, 400 * ms, 0}}, slowFor: 3 * s},
		"a stall counts with its length":   {runs: []syncRun{{1, 5 * s, 0}, {1, ms, 5 * s}}, slowFor: 5 * s},
		"a stall is forgotten":             {runs: []syncRun{{1, 9 * s, 0}, {1, ms, 5 * s}}, idle: 2 * s},
		"a quick sync ends a hang":         {runs: []syncRun{{1, time.Hour, 0}, {1, ms, 0}}},
	} {
		var times syncTimes
		now := time.Unix(1000, 0)
		for _, run := range c.runs {
			for range run.n {
				began := now.Add(run.pause)
				now = began.Add(run.took)
				times.means[probeSyncs] = times.means[probeSyncs].after(began, now)
			}
		}
		if got := times.speed(now.Add(c.idle)); got.SlowAt.Sub(got.SlowSince) != c.slowFor {
			t.Errorf("%s: speed = %+v, want a disk that has been slow for %v", name, got, c.slowFor)
		}
	}
}

func TestQuickFramesNeitherHideSlowRoundsNorKeepStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openTimedDir(t)
		sync := func(kind syncKind, n int, took time.Duration) {
			for range n {
				d.beginSync(kind)
				time.Sleep(took)
				d.endSync(kind)
			}
		}
		sync(journalSyncs, 1, 5*time.Second)
		sync(journalSyncs, 10, time.Millisecond)
		if mean, slow := d.SyncTime(); slow {
			t.Errorf("the disk is slow with a mean of %v after one stall and quick frames, want it not slow", mean)
		}
		for range 10 {
			sync(flushSyncs, 1, time.Second)
			sync(journalSyncs, 100, time.Millisecond)
		}
		if mean, slow := d.SyncTime(); !slow {
			t.Errorf("the disk is not slow with a mean of %v, want it slow, since all rounds take a second", mean)
		}
	})
}

func TestRunningSyncCountsUntilDirectoryIsOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openTimedDir(t)
		d.beginSync(flushSyncs)
		time.Sleep(time.Minute)
		if got := d.Speed(); got.SlowAt.Sub(got.SlowSince) != time.Minute || got.Wait != time.Minute || got.Step >= slowSync {
			t.Errorf("speed during a round of a minute = %+v, want a wait and slowness of a minute, and no long step", got)
		}
		d.fail(errors.New("input/output error"))
		if _, slow := d.SyncTime(); slow {
			t.Error("an offline directory is slow, want it only offline")
		}
	})
}

func TestRoundWithoutUnflushedRecordsMakesNoDiskSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openTimedDir(t)
		d.beginSync(roundSyncs)
		time.Sleep(time.Minute)
		if got := d.Speed(); !got.SlowSince.IsZero() || got.Wait != time.Minute {
			t.Errorf("speed during a trim of a minute = %+v, want a wait of a minute, and a disk that is not slow", got)
		}
	})
}

func TestSpeedIsUnboundedDuringAndShortlyAfterForcedSyncOfVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openTimedDir(t)
		d.beginSync(volumeSyncs)
		time.Sleep(time.Minute)
		during := d.Speed()
		d.endSync(volumeSyncs)
		after := d.Speed()
		time.Sleep(slowMemory + time.Second)
		if later := d.Speed(); !during.Unbounded || during.Step >= slowSync || !after.Unbounded || later.Unbounded {
			t.Errorf("speed = %+v, then %+v, then %+v; want no long step, and only the first two unbounded", during, after, later)
		}
	})
}

func TestRoundSyncsUnflushedLogsFirstAndInTheirOrder(t *testing.T) {
	logs := make([]*Log, 5)
	for i := range logs {
		logs[i] = new(Log)
	}
	want := []*Log{logs[1], logs[4]}
	for _, l := range want {
		l.end.Store(1)
	}
	if flushed := moveFlushedLast(logs); flushed != 3 || !slices.Equal(logs[:2], want) {
		t.Errorf("flushed logs = %d, order = %v; want 3, and %v first", flushed, logs, want)
	}
}

// openTimedDir opens a directory in memory that follows the clock of synctest.
func openTimedDir(t *testing.T) *Dir {
	cfg := testDirConfig()
	cfg.Now = time.Now
	d, err := OpenDir(crashfs.New(), "/data", cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}
