package storage_test

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
)

// story is a use of the journal. The tests interrupt only its second part.
type story struct {
	name        string
	given, when func(*world)
}

// liveEntries writes four frames. Records 1 to 3 of log a and record 2 of log b are then durable only in the journal.
func liveEntries(w *world) {
	w.startWithJournal()
	w.journaled("a b a a")
	for _, l := range w.logs {
		w.must(w.disk.SyncDir("data/" + l.ref.String())) // so that losingName counts only the changes of the story
	}
}

func smallestRing(w *world) {
	w.cfg.JournalBytes = journal.MinBytes
	w.startWithJournal()
}

// spareTaken kills the process on a full disk, on which another program has used up the freed spare of the ring.
func spareTaken(w *world) {
	liveEntries(w)
	w.tick() // writes the tails, so the replay needs no room
	w.kill()
	w.takeSpare()
}

// postponedReplay starts after a power cut, with too little room for the records of the logs a and b.
func postponedReplay(w *world) {
	liveEntries(w)
	w.powerCut()
	w.takeSpare()
	w.faults.SetFree(journal.BlockBytes)
	w.openDirs()
}

// manyPartitions makes the checkpoints so large that they get files of changes.
func manyPartitions(w *world) {
	w.openDirs()
	w.allowChanges()
	w.stop()
	for i := range 100 {
		w.must(w.disk.MkdirAll(fmt.Sprint("data/idle-", i), disk.DirPerm))
	}
	liveEntries(w)
	w.trim()
	_, err := w.disk.Stat(recoveryPointsPath + ".changes")
	w.must(err)
}

var stories = slices.Concat(journalStories, tailStories)

var journalStories = []story{
	// Appends.
	{"small and large appends", liveEntries, func(w *world) {
		w.journaled("c")
		w.expectEntries(0, func() { w.large("a c") })
		w.journaled("a b")
		w.tick()
		w.journaled("c")
	}},
	{"shared frame", liveEntries, func(w *world) {
		w.hold(journal.RingFile)
		w.small("a b c a b c a b c")
		w.expectEntries(9, w.release)
	}},
	{"small append overtakes the sync of a large one", liveEntries, func(w *world) {
		w.hold("*.log")
		w.large("a")
		w.journaled("a b")
		w.expectEntries(0, func() { w.large("c c c"); w.small("c") }) // too much to write twice
	}},
	{"large append overtakes a frame", liveEntries, func(w *world) {
		w.hold(journal.RingFile)
		w.small("a")
		w.large("a")
		w.small("a")
		w.expectEntries(2, w.release)
	}},
	{"change of durability", liveEntries, func(w *world) {
		w.setFsync("a", false)
		w.expectEntries(0, func() { w.small("a a") })
		w.setFsync("a", true)
		w.journaled("a")
	}},
	{"new segments", liveEntries, func(w *world) {
		w.roll("a")
		w.journaled("a")
		w.hold(journal.RingFile)
		w.small("b")
		w.roll("b")
		w.release()
		w.journaled("b")
	}},
	{"closed dirty files", func(w *world) { w.volume, w.cfg.MaxOpenFiles = true, 1; liveEntries(w) }, func(w *world) {
		w.journaled("c b")
		w.trim()
		w.journaled("a b c a")
		w.truncate("b", 4)
		w.journaled("a c")
	}},

	// Records that go away.
	{"retention", liveEntries, func(w *world) {
		w.expire("a")
		w.small("a")
		w.journaled("a a")
		w.truncate("a", 6) // marks the entries of the removed segment before the epoch file has the new start
		w.tick()
	}},
	{"retention overtakes the syncer", liveEntries, func(w *world) {
		w.hold("*.log")
		w.large("b c")
		w.expire("c")
		w.release()
		w.small("c")
		w.journaled("c")
	}},
	{"delete records", liveEntries, func(w *world) {
		w.deleteRecords("a", 3) // above the synced offset
		w.tick()
		w.hold("*.log")
		w.large("c")
		w.roll("a")
		w.deleteRecords("a", 4)
		w.tick()
		w.release()
		w.journaled("a")
	}},
	{"truncation", liveEntries, func(w *world) {
		w.truncate("a", 2)
		w.small("a")
		w.journaled("a a")
		w.truncate("a", 2) // the next segment gets the same name
		w.small("a")
		w.journaled("a")
	}},
	{"truncation overtakes a frame", liveEntries, func(w *world) {
		w.hold(journal.RingFile)
		w.small("a a")
		w.truncate("a", 2)
		w.expectEntries(2, w.release)
		w.small("a")
	}},
	{"reset", liveEntries, func(w *world) {
		w.reset("a", 0)
		w.reset("b", 100)
		w.small("a b")
		w.journaled("a b")
	}},
	{"compaction", liveEntries, func(w *world) {
		w.roll("a")
		w.journaled("a")
		w.compact("a")
		w.journaled("a")
	}},

	// Logs that go away.
	{"deletion", liveEntries, func(w *world) { w.delete("a") }},
	{"deletion and trim", liveEntries, func(w *world) {
		w.delete("a")
		w.trim()
		w.journaled("b")
	}},
	{"slow deletion", liveEntries, func(w *world) {
		w.large("b") // so the trim writes no other checkpoint, which would sync the directory
		w.deleteDuring("a", w.trim)
		w.journaled("b")
	}},
	{"deletion and return", liveEntries, func(w *world) {
		w.hold(journal.RingFile)
		w.small("a a")
		w.delete("a")
		w.recreate("a")
		w.small("a")
		w.expectEntries(2, w.release)
		w.journaled("a")
	}},
	{"deletion and return after a failed write", liveEntries, func(w *world) {
		w.hold("*.log")
		w.large("b") // the syncer gets to the failed write only after the return
		w.faults.SetFree(0)
		w.expect(w.play(func(w *world) { w.large("a") }) != nil, "append on a full disk succeeded")
		w.faults.SetFree(1 << 30)
		w.delete("a")
		w.tick()
		w.recreate("a")
		w.large("a")
		w.release()
	}},
	{"close and reopen", liveEntries, func(w *world) {
		w.must(w.logs["b"].Close())
		w.open("a")
		w.small("a")
		w.journaled("a")
		w.trim()
	}},
	{"refill", func(w *world) { liveEntries(w); w.roll("a"); w.tick(); w.rot("a", 2) }, func(w *world) {
		w.refill("a", 2)
		w.small("a")
		w.journaled("a")
	}},
	{"move there and back", func(w *world) { w.paths = []string{"data", "more"}; liveEntries(w) }, func(w *world) {
		w.move("a", "more")
		w.truncate("a", 2)
		w.move("a", "data")
		w.small("a")
		w.journaled("a")
	}},

	// Room in the ring.
	{"trim", liveEntries, func(w *world) {
		w.trim()
		w.journaled("a b")
	}},
	{"appends during a trim", liveEntries, func(w *world) {
		w.hold("*.log")
		w.trim()
		w.journaled("a c")
		w.release()
	}},
	{"laps of the ring", smallestRing, func(w *world) {
		w.journaled("a b c")
		w.expectEntries(1, func() { w.append("a", journal.BlockBytes) }) // in the last block and the first
		w.journaled("b c a b c")
	}},
	{"full ring", smallestRing, func(w *world) {
		w.hold(journal.CheckpointFile + "*")
		w.journaled("a b c a")
		w.small("b c")
		w.release()
		w.journaled("a")
	}},
	{"everything at once", smallestRing, func(w *world) {
		w.journaled("a")
		w.hurry(func() {
			w.small("a b c a b c")
			w.large("b")
			w.expire("c")
			w.small("a b c a b c")
			w.truncate("a", 3)
			w.roll("b")
			w.small("a b c a b c")
		})
		for name, l := range w.logs {
			w.expect(l.promised() == l.EndOffset(), "log %s is reported as synced up to %d, want %d", name, l.promised(), l.EndOffset())
		}
	}},

	// The beginning and the end of a journal.
	{"format upgrade and first ring", (*world).start, func(w *world) {
		w.demandJournal()
		w.journaled("a b")
	}},
	{"third format beside a ring", liveEntries, func(w *world) {
		w.allowChanges()
		w.journaled("a b")
	}},
	{"third format without a journal", func(w *world) { w.cfg.JournalBytes = 0; w.start() }, (*world).allowChanges},
	{"clean stop", liveEntries, func(w *world) {
		w.stop()
		w.expectRing(false)
	}},
	{"an hour unused", liveEntries, func(w *world) {
		w.trim()
		w.tickAfter(59 * time.Minute)
		w.expectRing(true)
		w.tickAfter(time.Minute)
		w.expectRing(false)
		w.demandJournal()
		w.journaled("a b")
	}},
	{"disk at its reserve", func(w *world) { w.cfg.ReserveBytes = 1 << 20; liveEntries(w) }, func(w *world) {
		w.faults.SetFree(w.cfg.ReserveBytes - 1)
		w.tick()
		w.expectRing(false)
		w.tick()
		w.demandJournal() // the ring's space is enough for appends, but not for another ring
		w.expectRing(false)
	}},
	{"disk without a free byte", func(w *world) { w.cfg.ReserveBytes = 1; liveEntries(w) }, func(w *world) {
		w.faults.SetFree(0)
		w.tick()
		w.expectRing(false)
	}},
	{"no room to overwrite the ring", liveEntries, func(w *world) {
		w.faults.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Base(journal.RingFile), Err: syscall.ENOSPC, Short: 100})
		w.expectEntries(0, func() { w.small("a b") })
		w.tick()
		w.expectRing(false)
	}},

	// The next process.
	{"new ring after a kill", func(w *world) { liveEntries(w); w.kill() }, func(w *world) {
		w.startWithJournal()
		w.journaled("a b")
	}},
	{"replay on a full disk", func(w *world) { liveEntries(w); w.powerCut(); w.faults.SetFree(0) }, func(w *world) {
		w.start()
		w.expectRing(false)
	}},
	{"start without the spare", spareTaken, func(w *world) {
		w.start()
		w.tick()
		w.expectRing(true)
		w.faults.SetFree(1 << 30)
		w.tick()
		w.expectRing(false)
		w.small("a")
	}},
	{"truncation after a start without the spare", spareTaken, func(w *world) {
		w.start()
		w.faults.SetFree(1 << 30)
		w.truncate("a", 2)
	}},
	{"no room for the replay", postponedReplay, func(w *world) {
		d := w.dirs["data"]
		w.expectOffline("a b")
		w.open("c")
		w.expect(d.MarkStray(w.logs["a"].ref) != nil, "a log was set aside without the records in the journal")
		w.faults.SetFree(2 * journal.BlockBytes)
		w.tick()
		w.expect(!d.HasRoomForReplay(), "two blocks count as room for the replay of two logs")
		w.logs["a"].deleted = true
		w.must(d.RemoveLog(w.logs["a"].ref))
		w.tick()
		w.expect(d.HasRoomForReplay(), "no room for the replay after the deletion of a log")
		w.faults.SetFree(1 << 30)
		w.tick()
		w.expect(!d.Writable(), "the directory accepts appends before its replay")
		w.stop()
		w.expectRing(true)
		w.openDirs()
		w.expectRing(false)
		w.open("b c")
		w.small("b")
	}},
	{"quota stops the replay", func(w *world) { liveEntries(w); w.powerCut() }, func(w *world) {
		w.faults.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Base("*.log"), Err: syscall.EDQUOT, Times: -1})
		w.openDirs()
		w.expectOffline("a b")
		w.expect(!w.dirs["data"].HasRoomForReplay(), "the space beyond the quota counts as room, so the broker would restart for ever")
	}},
	{"changes of checkpoints", manyPartitions, func(w *world) {
		w.truncate("a", 2)
		w.large("a b")
		w.tick()
		w.small("a")
	}},
	{"journal turned off after a crash", func(w *world) { liveEntries(w); w.powerCut(); w.cfg.JournalBytes = 0 }, func(w *world) {
		w.start()
		w.demandJournal()
		w.expectRing(false)
	}},
}
