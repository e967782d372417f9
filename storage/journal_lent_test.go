package storage_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/journal"
)

func TestOnlyReportsOfSmallFramesAreLent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := newWorld().play(func(w *world) {
			w.startWithJournal()
			defer w.stop()
			w.small("a b")
			var lent atomic.Bool
			cfg := w.logs["a"].Config()
			synced := cfg.Synced
			cfg.Synced = func(s storage.Synced) {
				lent.Store(s.Lent)
				synced(s)
			}
			w.logs["a"].SetConfig(cfg)
			for entries, want := range map[int]bool{1: true, 8: true, 9: false} {
				w.hold(journal.RingFile)
				w.small("b") // the following entries wait for this frame, and share the next one
				w.small(strings.Repeat("a ", entries))
				w.release()
				if lent.Load() != want {
					t.Errorf("report of a frame with %d entries is lent = %t, want %t", entries, !want, want)
				}
			}
			lent.Store(true)
			w.large("a")
			if lent.Load() {
				t.Error("report of the syncer is lent, want it not lent")
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
