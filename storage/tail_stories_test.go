package storage_test

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
)

// expectTails checks which batches are not in their files. The list has the name of a log once for each of its small batches.
func (w *world) expectTails(names string) {
	for name, l := range w.logs {
		unwritten := l.Size()
		dir := path.Join(l.dir, l.ref.String())
		entries, err := w.disk.ReadDir(dir)
		w.must(err)
		for _, entry := range entries {
			if path.Ext(entry.Name()) == ".log" {
				unwritten -= int64(len(w.read(path.Join(dir, entry.Name()))))
			}
		}
		want := int64(strings.Count(names, name) * len(l.batches[0]))
		w.expect(unwritten == want, "log %s has %d unwritten bytes, want %d", name, unwritten, want)
	}
}

// expectReadable checks that a reader gets all batches of a log.
func (w *world) expectReadable(name string) {
	l := w.logs[name]
	content, err := contentOf(l.Log)
	w.must(err)
	var want []byte
	for _, offset := range slices.Sorted(maps.Keys(l.batches)) {
		want = append(want, l.batches[offset]...)
	}
	w.expect(bytes.HasSuffix(want, []byte(content.batches)) && content.batches != "", "log %s returns other bytes than were appended", name)
}

// liveTails leaves two records in the tail of log a, and one in that of log b. The first append after a pause is written at once.
func liveTails(w *world) {
	liveEntries(w)
	w.journaled("b")
	w.expectTails("a a b")
}

// tailsBeforeTick leaves tails so late that the next tick comes before their write.
func tailsBeforeTick(w *world) {
	w.startWithJournal()
	time.Sleep(w.cfg.CheckpointInterval / 2)
	w.journaled("a b a a b")
	w.expectTails("a a b")
}

// stuckTails fills the disk while the logs a and b have tails. Not even the spare of the ring is left.
func stuckTails(w *world) {
	liveTails(w)
	w.fillDisk()
}

func (w *world) fillDisk() {
	w.takeSpare()
	w.tick()
	w.tick()
	w.expect(w.dirs["data"].Err() == nil, "a full disk has taken the directory offline")
	w.expectRing(true)
}

func (w *world) freeDisk() {
	w.faults.SetFree(1 << 30)
	w.tick()
	w.tick()
}

var tailStories = []story{
	{"tails fill", liveTails, func(w *world) {
		w.hold(journal.RingFile)
		w.append("a a a a a", 3<<10) // the fifth does not fit
		w.expectReadable("a")
		w.release()
		w.expectReadable("a")
	}},
	{"tails grow old", liveTails, func(w *world) {
		time.Sleep(time.Second - 20*time.Millisecond) // the first tail began less than 20 ms ago
		w.expectTails("")
		w.trim()
	}},
	{"tails share a budget", func(w *world) { w.cfg.Tails = wire.NewBudget(1); w.startWithJournal() }, func(w *world) {
		w.journaled("a a b b a b")
		w.expectTails("a a")
		w.tick()
		w.journaled("b b a a")
		w.expectTails("b")
	}},
	{"prompt append follows a tail", liveTails, func(w *world) {
		w.hold(journal.RingFile)
		w.small("c a") // the frame with the entry of log a is not even written
		w.promptly("a b")
		w.small("a")
	}},
	{"new segment follows a tail", liveTails, func(w *world) {
		w.hold(journal.RingFile)
		w.small("c a")
		w.roll("a")
	}},
	{"tail without an entry", smallestRing, func(w *world) {
		w.hold(journal.CheckpointFile + "*")
		w.journaled("a b b a") // the ring is full
		w.hold("*.log")
		w.large("b") // keeps the syncer busy
		w.small("c c")
		l := w.logs["c"]
		l.withdraw(3)
		l.RequestTruncate(3, false)
		w.release()
		w.must((<-l.truncated).Err)
		l.forbid(3)
		w.tick()
		w.expectTails("")
	}},
	{"copy of a log with a tail", func(w *world) { w.paths = []string{"data", "more"}; liveTails(w) }, func(w *world) {
		l := w.logs["a"]
		m, err := storage.BeginMove(l.Log, w.dirs["more"])
		w.must(err)
		w.must(m.Copy(l.Log, unthrottled))
		w.expect(m.Copied() == l.Size(), "the copy has %d bytes, want %d", m.Copied(), l.Size())
	}},

	// A full disk.
	{"tails take the spare of the ring", liveTails, func(w *world) {
		w.faults.SetFree(0)
		w.tick()
		w.expectRing(false)
		w.expectTails("")
	}},
	{"stuck tails", liveTails, func(w *world) {
		w.fillDisk()
		w.expectTails("a a b")
		w.expectReadable("a")
		w.expectReadable("b")
		w.expect(w.play(func(w *world) { w.small("a") }) != nil, "append on a full disk succeeded")
		w.freeDisk()
		w.expectTails("")
		w.expectRing(false)
		w.small("a")
	}},
	{"stuck tail and sync", tailsBeforeTick, func(w *world) {
		w.faults.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Base("*.log"), Err: syscall.EDQUOT, Short: 40, Times: -1})
		w.trim()
		w.trim()
		w.expectReadable("a")
		for range 10 { // under a quota, the volume has free space
			w.expect(!w.dirs["data"].Writable(), "the directory accepts appends while a tail is stuck")
			time.Sleep(200 * time.Millisecond)
		}
	}},
	{"stuck tail and truncation", stuckTails, func(w *world) {
		l := w.logs["a"]
		l.withdraw(3)
		l.RequestTruncate(3, false)
		w.tick()
		w.expect(len(l.truncated) == 0, "the truncation has ended before the records that stay were synced")
		w.faults.SetFree(1 << 30)
		w.must(l.WriteTail())
		w.rest()
		w.expect(len(l.truncated) == 1, "the truncation still waits after the write of the tail")
		w.must((<-l.truncated).Err)
		l.forbid(3)
	}},
	{"stuck tail and reopening", stuckTails, func(w *world) {
		err := w.logs["a"].Close()
		w.expect(disk.IsFull(err), "Close with a stuck tail = %v, want a full disk", err)
		w.freeDisk()
		w.open("a")
		w.small("a")
	}},
	{"stuck tail and deletion", stuckTails, func(w *world) {
		w.delete("a")
		_ = w.logs["b"].Close()
		w.expectOffline("b")
		w.logs["b"].deleted = true
		w.must(w.dirs["data"].RemoveLog(w.logs["b"].ref))
		w.freeDisk()
		w.expectRing(false)
		w.small("c")
	}},
	{"stuck tail and retention", func(w *world) { liveTails(w); w.roll("a"); w.journaled("a"); w.fillDisk() }, func(w *world) {
		l := w.logs["a"]
		l.start = 4
		start, _, err := l.ApplyRetention(w.cfg.Now(), l.EndOffset())
		w.must(err)
		w.expect(start == 4, "log start after retention = %d, want that of the segment with the tail", start)
		w.freeDisk()
	}},
	{"stuck tail and stop", stuckTails, func(w *world) {
		err := w.dirs["data"].Close()
		w.expect(disk.IsFull(err), "Close of the directory = %v, want a full disk", err)
		w.expectRing(true)
	}},
}

func TestTailKeepsNoFileOpenBeyondLimit(t *testing.T) {
	playStory(t, func(w *world) {
		w.volume = true
		w.cfg.MaxOpenFiles = 1
		w.startWithJournal()
		w.journaled("a b") // the only file that stays open is that of log a
		w.large("a")
		w.journaled("b b")
		w.expectTails("")
		w.journaled("a a")
		w.expectTails("a a")
	})
}

func TestLogWithoutItsStuckTailDoesNotOpenAfterFailedRemoval(t *testing.T) {
	playStory(t, func(w *world) {
		stuckTails(w)
		l := w.logs["a"]
		w.expect(l.Close() != nil, "Close with a stuck tail succeeded")
		w.faults.Fail(faultfs.Rule{Kind: faultfs.Rename, Match: faultfs.Base(l.ref.String()), Err: syscall.ENOSPC})
		w.expect(w.dirs["data"].RemoveLog(l.ref) != nil, "RemoveLog succeeded without its rename")
		w.freeDisk()
		_, err := w.dirs["data"].OpenLog(l.ref, l.cfg)
		w.expect(err != nil, "the log opens without the records of its tail")
	})
}

func TestDirectoryLetsSlowCloseOfLogFinish(t *testing.T) {
	playStory(t, func(w *world) {
		w.openDirs()
		w.open("a b")
		w.hold("*.log")
		w.large("b") // keeps the syncer busy
		w.small("a")
		closers := []func() error{w.logs["a"].Close, w.logs["b"].Close, w.dirs["data"].CloseInUse}
		closed := make(chan error, len(closers))
		for _, do := range closers {
			go func() { closed <- do() }()
			w.rest()
		}
		w.release()
		for range closers {
			w.must(<-closed)
		}
		w.powerCut()
		w.start()
		w.expect(w.logs["a"].EndOffset() == 1, "log a lacks the record that its Close has synced")
	})
}
