package storage_test

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
)

// Each log must be short after the damage, however often the next start is interrupted.
func TestJournalDamageMakesAllLogsShort(t *testing.T) {
	eachStory(t, []story{
		harmed("frame in the middle", func(w *world) { w.powerCut(); w.rotFrame(1) }),
		harmed("frame in the middle after a kill", func(w *world) { w.kill(); w.rotFrame(1) }),
		harmed("missing ring after a kill", func(w *world) { w.expectTails("a a"); w.kill(); w.lose(ringPath) }),
		harmed("last frame after a kill", func(w *world) { w.kill(); w.rotFrame(3) }),
		harmed("missing checkpoint after a kill", func(w *world) { w.kill(); w.lose(checkpointPath) }),
		harmed("last frame below the saved head", func(w *world) { w.tick(); w.powerCut(); w.rotFrame(3) }),
		harmed("frame in the middle on a full disk", func(w *world) {
			w.powerCut()
			w.rotFrame(1)
			w.takeSpare()
			w.openDirs()
			w.expectOffline("a b c")
			w.kill()
		}),
		harmed("header of the ring", func(w *world) { w.powerCut(); w.must(w.disk.Rot(ringPath, 10)) }),
		harmed("missing ring", func(w *world) { w.powerCut(); w.lose(ringPath) }),
		harmed("empty ring", func(w *world) { w.powerCut(); w.replace(ringPath, nil) }),
		harmed("shortened ring", func(w *world) { w.powerCut(); w.replace(ringPath, w.read(ringPath)[:3*journal.BlockBytes]) }),
		harmed("older ring", goesBack(ringPath, func(w *world) { w.journaled("c"); w.tick() })),
		harmed("ring of an earlier journal", goesBack(ringPath, nextJournal)),

		harmed("bit of the checkpoint", func(w *world) { w.truncate("a", 2); w.powerCut(); w.must(w.disk.Rot(checkpointPath, 12)) }),
		harmed("missing checkpoint", func(w *world) { w.truncate("a", 2); w.powerCut(); w.lose(checkpointPath) }),
		harmed("both files missing", func(w *world) { w.powerCut(); w.lose(checkpointPath); w.lose(ringPath) }),
		harmed("older checkpoint", goesBack(checkpointPath, func(w *world) { w.truncate("a", 2) })),
		harmed("older checkpoint without a witness", goesBack(checkpointPath, func(w *world) {
			w.truncate("a", 2)
			w.journaled("b")
			w.lose("data/.serial")
		})),
		harmed("both files older", goesBack(ringPath, goesBack(checkpointPath, func(w *world) { w.journaled("c"); w.tick() }))),
		harmed("both files from before a truncation", goesBack(ringPath, goesBack(checkpointPath, func(w *world) { w.truncate("a", 2) }))),
		harmed("checkpoint of an earlier journal", goesBack(checkpointPath, nextJournal)),
		harmed("checkpoint from between two journals", func(w *world) {
			w.trim()
			w.tickAfter(time.Hour)
			goesBack(checkpointPath, nextJournal)(w)
		}),
	}, story.crashAtEachStep)
}

func TestJournalWithDamageIsReplayedAndKept(t *testing.T) {
	playStory(t, func(w *world) {
		liveEntries(w)
		w.powerCut()
		w.rotFrame(1)
		w.logs["b"].withdraw(2) // only this record is lost
		w.doubt = true
		w.verify()
		w.expect(w.dirs["data"].JournalDamage() != nil, "JournalDamage = nil, want the reason")
		w.expect(w.hasKeptRing(), "the damaged ring is gone, want it set aside")

		w.powerCut()
		w.verify()
		w.expect(w.dirs["data"].JournalDamage() == nil, "the second start reports the damage again")
	})
}

func TestJournalOverrulesWrongBitsInOtherFiles(t *testing.T) {
	for name, harm := range map[string]func(*world){
		"recovery point": func(w *world) { w.change(recoveryPointsPath, "a 0 1\n", "a 0 5\n") },
		"recovery point of an older version": func(w *world) {
			w.replace(recoveryPointsPath, []byte("0\n1\na 0 4\n"))
		},
		"log start": func(w *world) {
			w.change("data/log-start-offset-checkpoint", "a 0 1\n", "a 0 3\n")
			w.must(w.disk.RemoveAll("data/a-0/leader-epoch-checksum")) // so the epoch file cannot overrule the checkpoint
		},
		"topic id": func(w *world) {
			w.change("data/a-0/partition.metadata", "topic_id: Y", "topic_id: X")
			w.openDirs()
			w.expect(w.dirs["data"].RepairTopicID(w.logs["a"].ref), "the topic id was not repaired")
			w.kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			playStory(t, func(w *world) {
				liveEntries(w)
				w.deleteRecords("a", 1)
				w.tick()
				w.powerCut()
				harm(w)
				w.rotten = true
				w.verify()
			})
		})
	}
}

func TestDeletedRecordsStayDeletedAfterPowerCutAndLossOfCheckpoint(t *testing.T) {
	playStory(t, func(w *world) {
		liveEntries(w)
		w.deleteRecords("b", 1)
		w.tick()
		w.powerCut()
		w.lose("data/log-start-offset-checkpoint")
		w.start()
		w.expect(w.logs["b"].StartOffset() == 1, "log start = %d, want 1", w.logs["b"].StartOffset())
	})
}

func TestJournalIsKeptIfRecordHasNoPlaceInItsLog(t *testing.T) {
	const segment = "data/a-0/00000000000000000000.log"
	for name, harm := range map[string]func(*world){
		"missing segment":   func(w *world) { w.must(w.disk.Remove(segment)) },
		"empty segment":     func(w *world) { w.replace(segment, nil) },
		"missing directory": func(w *world) { w.must(w.disk.RemoveAll("data/a-0")) },
		"another topic id":  func(w *world) { w.change("data/a-0/partition.metadata", "topic_id: YQA", "topic_id: BBB") },
	} {
		t.Run(name, func(t *testing.T) {
			playStory(t, func(w *world) {
				liveEntries(w)
				w.powerCut()
				harm(w)
				w.openDirs()
				w.expectRing(false)
				w.expect(w.hasKeptRing(), "the ring is gone, want it set aside")
				w.open("b c")
				w.expect(!w.logs["b"].LostDurable(), "the intact log b is short")
			})
		})
	}
}

// strandedEntries leaves an intact ring with entries of log a, whose segment is missing.
func strandedEntries(w *world) {
	liveEntries(w)
	w.powerCut()
	w.must(w.disk.Remove("data/a-0/00000000000000000000.log"))
	w.must(w.disk.SyncDir("data/a-0"))
}

// expectOnlyStrandedLogShort starts a process after strandedEntries and an interrupted start.
func (w *world) expectOnlyStrandedLogShort() {
	w.openDirs()
	w.expectRing(false)
	w.expect(w.hasKeptRing(), "the ring is gone, want it set aside")
	w.logs["a"].withdraw(0)
	w.open("a b")
	a := w.logs["a"].LostDurable()
	b := w.logs["b"].LostDurable()
	w.expect(a && !b, "logs a and b are short = %t, %t; want true, false", a, b)
	w.expect(!strings.Contains(string(w.read(checkpointPath)), "keep_ring"), "the checkpoint would also keep the next ring")
	w.kill()
}

func TestCrashWhileIntactRingIsSetAsideMakesNoOtherLogShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, crash := range []func(*world){(*world).kill, (*world).powerCut} {
			for step, interrupted := int64(1), true; interrupted; step++ {
				w := story{given: strandedEntries}.begin(t)
				w.disk.AfterStep(w.disk.Steps()+step, nil)
				interrupted = w.play((*world).openDirs) != nil
				crash(w)
				w.require(t, fmt.Sprint("after step ", step), (*world).expectOnlyStrandedLogShort)
			}
		}
	})
}

func TestFullDiskWhileIntactRingIsSetAsideMakesNoOtherLogShort(t *testing.T) {
	for _, failures := range []int{1, 2} { // after the first failure, the broker frees the spare and tries again
		playStory(t, func(w *world) {
			strandedEntries(w)
			w.faults.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Base(journal.CheckpointFile + "*"), Times: failures, Err: syscall.ENOSPC})
			w.openDirs()
			w.expect(w.hasKeptRing() == (failures == 1), "ring is set aside after %d failed writes = %t", failures, w.hasKeptRing())
			w.kill()
			w.expectOnlyStrandedLogShort()
		})
	}
}

func (w *world) hasKeptRing() bool {
	files, err := w.disk.ReadDir("data")
	w.must(err)
	return slices.ContainsFunc(files, func(f fs.DirEntry) bool { return storage.IsDamagedJournal(f.Name()) })
}

// change replaces a text in a file.
func (w *world) change(file, from, to string) {
	content := string(w.read(file))
	w.expect(strings.Contains(content, from), "%s = %q, want %q in it", file, content, from)
	w.replace(file, []byte(strings.Replace(content, from, to, 1)))
}

// harmed returns the story of a start after a crash with damage. Each record that was only in the journal may be lost.
func harmed(name string, crash func(*world)) story {
	given := func(w *world) {
		liveEntries(w)
		crash(w)
		w.doubt = true
		for _, l := range w.logs {
			l.withdraw(1)
		}
	}
	return story{name, given, (*world).openDirs}
}

// goesBack returns a power cut after which a file has its content from before some actions.
func goesBack(file string, actions func(*world)) func(*world) {
	return func(w *world) {
		older := w.read(file)
		actions(w)
		w.powerCut()
		w.replace(file, older)
	}
}

func nextJournal(w *world) {
	w.stop()
	w.startWithJournal()
	w.journaled("a")
}

// rotFrame flips a bit in the n-th frame, counted from 0. Each frame must have one block.
func (w *world) rotFrame(n int64) {
	w.must(w.disk.Rot(ringPath, (1+n)*journal.BlockBytes+smallValueBytes/2))
}

func (w *world) read(file string) []byte {
	content, err := disk.ReadFile(w.disk, file, 1<<20)
	w.must(err)
	return content
}

func (w *world) replace(file string, content []byte) {
	w.must(disk.ReplaceFile(w.disk, file, content, disk.FilePerm, disk.Durably))
}

func (w *world) lose(file string) {
	w.must(w.disk.Remove(file))
	w.must(w.disk.SyncDir("data"))
}
