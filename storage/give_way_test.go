package storage

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// sharedDisk runs a backgroundRate with a commit every 10 ms.
type sharedDisk struct {
	rate backgroundRate
	now  time.Time
}

// run returns the mean rate of background work in MiB/s. The function took gets the present rate in MiB/s, and returns the duration of a commit.
func (d *sharedDisk) run(seconds int64, background bool, took func(rate int64) time.Duration) int64 {
	var bytes int64
	next := d.now
	for range 100 * seconds {
		d.rate.committed(took(d.rate.bytesPerSecond()>>20), d.now)
		for d.now = d.now.Add(10 * time.Millisecond); background && next.Before(d.now); bytes += PieceBytes {
			next = next.Add(d.rate.pause(PieceBytes, next))
		}
	}
	return bytes / seconds >> 20
}

func TestBackgroundRateFollowsDurationOfCommits(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		usual, slow time.Duration
		slowFrom    int64 // rate in MiB/s from which commits are slow
		after       int64 // seconds before the rate is measured
		least, most int64 // MiB/s
	}{
		"a disk with room":                 {usual: 2 * ms, slow: 2 * ms, after: 10, least: 1024, most: 1024},
		"a disk that is always slow":       {usual: 80 * ms, slow: 100 * ms, after: 10, least: 1024, most: 1024},
		"a delay that no producer notices": {usual: ms / 10, slow: ms, after: 10, least: 1024, most: 1024},
		"a disk with room for 60 MiB/s":    {usual: 2 * ms, slow: 8 * ms, slowFrom: 60, after: 600, least: 30, most: 60},
		"a disk without room":              {usual: 2 * ms, slow: 50 * ms, least: 4, most: 4},
		"slow commits with another cause":  {usual: 2 * ms, slow: 50 * ms, after: 30, least: 1024, most: 1024},
	} {
		d := sharedDisk{now: testNow}
		d.run(5, false, func(int64) time.Duration { return c.usual })
		took := func(rate int64) time.Duration {
			if rate >= c.slowFrom {
				return c.slow
			}
			return c.usual
		}
		d.run(1+c.after, true, took)
		if got := d.run(3, true, took); got < c.least || got > c.most {
			t.Errorf("%s: rate = %d MiB/s, want %d to %d", name, got, c.least, c.most)
		}
	}
}

func TestBackgroundRateLearnsFasterCommitsDuringLongWork(t *testing.T) {
	d := sharedDisk{now: testNow}
	d.run(5, false, func(int64) time.Duration { return 50 * time.Millisecond })
	d.run(60, true, func(int64) time.Duration { return 2 * time.Millisecond })
	d.run(1, true, func(int64) time.Duration { return 20 * time.Millisecond })
	if got := d.rate.bytesPerSecond(); got != minBackgroundRate {
		t.Errorf("rate after commits became ten times slower = %d, want %d", got, minBackgroundRate)
	}
}

func TestBackgroundWorkSharesRateOnlyWhileProducersWait(t *testing.T) {
	produce := func(t *testing.T, l *Log) { fill(t, l, 1, 1) }
	replicate := func(awaited bool) func(*testing.T, *Log) {
		return func(t *testing.T, l *Log) {
			b := batch(1, 0, "copy")
			_, _, _ = patch(b, 0, 1)
			l.SetAwaited(awaited)
			if _, err := l.AppendReplicated(b); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, c := range map[string]struct {
		write      func(*testing.T, *Log)
		fsync      bool
		idle, want time.Duration
	}{
		"a leader":              {write: produce, fsync: true, want: time.Second / 2},
		"a follower in sync":    {write: replicate(true), fsync: true, want: time.Second / 2},
		"a copy":                {write: replicate(false), fsync: true},
		"durability=replicated": {write: produce},
		"producers have ended":  {write: produce, fsync: true, idle: activeFor},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := testLogConfig()
				cfg.Fsync = c.fsync
				k := openKeyedLog(t, t.TempDir(), quickFS{}, cfg)
				c.write(t, k.Log)
				k.RequestSync()
				synctest.Wait()
				k.now = k.now.Add(c.idle)
				began := time.Now()
				var work sync.WaitGroup
				for range 3 { // one piece passes at once, and eight pieces are 2 MiB
					work.Go(func() { k.dir.GiveWay(t.Context(), 3*PieceBytes) })
				}
				if work.Wait(); time.Since(began) != c.want {
					t.Errorf("time for nine pieces = %v, want %v", time.Since(began), c.want)
				}
			})
		})
	}
}

func TestCompactionGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := compactedConfig()
		cfg.Fsync, cfg.SegmentBytes = true, 1<<20
		k := openKeyedLog(t, t.TempDir(), quickFS{}, cfg)
		for i := range 30 {
			k.put("same=1", fmt.Sprintf("%d=%s", i, strings.Repeat("v", 100_000)))
		}
		k.commitAll()
		began := time.Now()
		if k.clean(1 << 20); time.Since(began) < 400*time.Millisecond {
			t.Errorf("time for the compaction of 2 MB = %v, want about that of the minimum rate", time.Since(began))
		}
	})
}
