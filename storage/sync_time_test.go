package storage

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

func TestDiskIsSlowIfMeanSyncTimeIsLong(t *testing.T) {
	for name, c := range map[string]struct {
		took      time.Duration // duration of each of the first n syncs
		n         int
		tookLater time.Duration // duration of each later sync
		later     int           // number of later syncs
		slow      bool
	}{
		"a fast disk":                      {took: 10 * time.Millisecond, n: 100},
		"one sync that took long":          {took: 3 * time.Second, n: 1},
		"syncs of a second":                {took: time.Second, n: 6, slow: true},
		"syncs of three seconds":           {took: 3 * time.Second, n: 2, slow: true},
		"a quick sync after slow ones":     {took: 3 * time.Second, n: 3, tookLater: time.Millisecond, later: 1, slow: true},
		"many quick syncs after slow ones": {took: 3 * time.Second, n: 100, tookLater: time.Millisecond, later: 20},
		"syncs of 400 ms after slow ones":  {took: time.Second, n: 100, tookLater: 400 * time.Millisecond, later: 100, slow: true},
	} {
		var s syncTime
		for range c.n {
			s = s.after(c.took)
		}
		for range c.later {
			s = s.after(c.tookLater)
		}
		if s.slow != c.slow {
			t.Errorf("%s: slow = %t with a mean of %v, want %t", name, s.slow, s.mean, c.slow)
		}
	}
}

func TestOfflineDirectoryIsNotSlow(t *testing.T) {
	d, err := OpenDir(disk.OSFS{}, t.TempDir(), testDirConfig(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	d.NoteSync(time.Minute)
	if _, slow := d.SyncTime(); !slow {
		t.Error("a directory whose sync took a minute is not slow, want it slow")
	}
	d.fail(errors.New("input/output error"))
	if _, slow := d.SyncTime(); slow {
		t.Error("an offline directory is slow, want it only offline")
	}
}
