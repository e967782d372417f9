package storage

import (
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestTickSyncsAllLogsButLimitsEpochFiles(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		path, cfg, ref := memoryDir(t), testLogConfig(), testRef()
		d := openDir(t, path)
		cfg.Fsync = false
		var logs []*Log
		for ref.Partition = range int32(maxNewEpochs + 2) {
			l, err := d.OpenLog(ref, cfg)
			if err != nil {
				t.Fatal(err)
			}
			fill(t, l, 1, 1)
			logs = append(logs, l)
		}
		last, trimmed := logs[maxNewEpochs], logs[maxNewEpochs+1]
		trimmed.SetHighWatermark(2)
		if err := trimmed.AdvanceStart(1); err != nil { // its epoch file must confirm the new start at once
			t.Fatal(err)
		}
		syncLog(t, last)
		fill(t, last, 1, 2)
		d.keeper.tick()
		synctest.Wait()
		for i, l := range logs {
			if unsaved := l.epochsAdded || l.epochsDirty; unsaved != (l == last) || l.FlushedOffset() != l.EndOffset() {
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
		if last.hasOnlyNewEpochs() || d.recoveryPoint(last) == 0 {
			t.Error("the log that has waited was not saved in the second tick, want it before the logs with newer epochs")
		}
	})
}
