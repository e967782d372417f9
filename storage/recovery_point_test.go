package storage

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestLongTickSyncsAllLogsAndPostponesOnlyNewEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, cfg, ref := memoryDir(t), testLogConfig(), testRef()
		var elapsed, step atomic.Int64
		dirCfg := testDirConfig()
		dirCfg.Now = func() time.Time { return testNow.Add(time.Duration(elapsed.Add(step.Load()))) }
		d, err := OpenDir(quickFS{}, path, dirCfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		cfg.Fsync = false
		var logs []*Log
		for ref.Partition = range int32(epochsPerStep + 2) {
			l, err := d.OpenLog(ref, cfg)
			if err != nil {
				t.Fatal(err)
			}
			fill(t, l, 1, 1)
			logs = append(logs, l)
		}
		last, trimmed := logs[epochsPerStep], logs[epochsPerStep+1]
		trimmed.SetHighWatermark(2)
		if err := trimmed.AdvanceStart(1); err != nil { // its epoch file must confirm the new start at once
			t.Fatal(err)
		}
		syncLog(t, last)
		fill(t, last, 1, 2)
		step.Store(int64(dirCfg.CheckpointInterval)) // as with a very slow disk
		d.keeper.tick()
		synctest.Wait()
		for i, l := range logs {
			if unsaved := l.epochs.unsaved.added || l.epochs.unsaved.changed; unsaved != (l == last) || l.FlushedOffset() != l.EndOffset() {
				t.Fatalf("log %d after one tick: unsaved epochs = %t, flushed offset = %d; want %t and %d", i, unsaved, l.FlushedOffset(), l == last, l.EndOffset())
			}
		}
		if got := d.recoveryPoint(last); got != 0 {
			t.Errorf("recovery point of a log with unsaved epochs = %d, want 0", got)
		}
		recovered, err := openDir(t, crashed(t, path)).OpenLog(last.ref, cfg)
		if err != nil {
			t.Fatal(err)
		}
		if end, epochs := recovered.EndOffset(), recovered.Epochs(); end != last.EndOffset() || len(epochs) != 2 {
			t.Errorf("after a crash, that log ends at %d and has the epochs %v; want %d and 2 epochs", end, epochs, last.EndOffset())
		}

		for _, l := range logs {
			fill(t, l, 1, 3)
		}
		d.keeper.tick()
		if last.epochs.unsaved.added || d.recoveryPoint(last) == 0 {
			t.Error("the log that has waited was not saved in the second tick, want it before the logs with newer epochs")
		}

		step.Store(0)
		for _, l := range logs {
			fill(t, l, 1, 4)
		}
		d.keeper.tick()
		if i := slices.IndexFunc(logs, func(l *Log) bool { return l.epochs.unsaved.added }); i >= 0 {
			t.Errorf("log %d has unsaved epochs after a quick tick, want none", i)
		}
	})
}
