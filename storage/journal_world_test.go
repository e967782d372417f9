package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// The tests of the journal tell short stories, interrupt them, and compare the disk with what the logs have promised:
//
//	journal_world_test.go     the actions of a story
//	journal_promise_test.go   what must be on the disk
//	journal_stories_test.go   the stories
//	tail_stories_test.go      the stories of tails; the small appends of all other stories use tails too
//	journal_crash_test.go     crashes and failing calls at each step of each story
//	journal_damage_test.go    damaged, missing and older files
//	journal_bugs_test.go      bugs that these tests must find

const (
	ringPath           = "data/" + journal.RingFile
	checkpointPath     = "data/" + journal.CheckpointFile
	recoveryPointsPath = "data/recovery-point-offset-checkpoint"

	smallValueBytes = 600 // more than a sector, so a power cut can tear the batch
	largeValueBytes = 13 << 10
)

// world is a machine with the logs "a", "b" and "c" in the directory "data". It runs in a synctest bubble. Each action returns when the
// background work has come to rest. An action that fails ends the story.
type world struct {
	cfg    storage.DirConfig
	paths  []string // log directories
	volume bool     // the disk can be synced as a whole

	disk    *crashfs.FS
	faults  *faultfs.FS
	gates   []*faultfs.Gate
	skipped atomic.Int64 // time that has passed without ticks, ns

	dirs    map[string]*storage.Dir
	logs    map[string]*promisedLog
	entries readableCounter // appends that the journal has made durable
	appends int             // makes each value unique
	hurried bool            // see hurry
	prompt  bool            // see promptly
	dropped bool            // the story loses unsynced pages, by a power cut or a failed sync
	cached  bool            // the page cache has kept all writes so far
	doubt   bool            // the journal is damaged, so each log must be short
	rotten  bool            // the story has damaged a file other than the journal
	err     error           // why the story has ended early
}

type readableCounter struct {
	prometheus.Counter
	sum atomic.Int64
}

func (c *readableCounter) Add(n float64) { c.sum.Add(int64(n)) }

func newWorld() *world {
	w := &world{cfg: dirConfig("boot"), paths: []string{"data"}, logs: map[string]*promisedLog{}}
	w.cfg.JournalBytes, w.cfg.CheckpointInterval, w.cfg.Cleaning.Interval = 24*journal.BlockBytes, time.Second, 0
	w.cfg.Tails = wire.NewBudget(1 << 20)
	w.cfg.Metrics = storage.NewMetrics(nil)
	w.cfg.Metrics.JournalAppends = &w.entries
	w.cfg.Now = func() time.Time { return time.Now().Add(time.Duration(w.skipped.Load())) }
	for _, name := range []string{"a", "b", "c"} {
		w.logs[name] = newPromisedLog(name)
	}
	w.mount(crashfs.New())
	return w
}

// play runs actions, and returns the error of the first one that fails.
func (w *world) play(actions func(*world)) error {
	w.err = nil
	done := make(chan struct{})
	go func() {
		defer close(done)
		actions(w)
	}()
	<-done
	return w.err
}

func (w *world) must(err error) {
	if w.err = err; err != nil {
		runtime.Goexit()
	}
}

func (w *world) expect(ok bool, format string, args ...any) {
	if !ok {
		w.must(fmt.Errorf(format, args...))
	}
}

func (w *world) expectRing(want bool) {
	_, err := w.disk.Stat(ringPath)
	w.expect((err == nil) == want, "directory has a ring = %t, want %t", err == nil, want)
}

// rest lets the background work go on until it is done or blocked. That takes longer than the pause between two frames.
func (w *world) rest() {
	if w.hurried {
		runtime.Gosched()
		return
	}
	time.Sleep(3 * time.Millisecond)
}

// hurry runs actions without rests, so that they race with the background work.
func (w *world) hurry(actions func()) {
	w.hurried = true
	defer func() { w.hurried = false; w.rest() }()
	actions()
}

// tick lets the keeper and the trimmer work once.
func (w *world) tick() { time.Sleep(w.cfg.CheckpointInterval); w.rest() }

func (w *world) tickAfter(d time.Duration) { w.skipped.Add(int64(d)); w.tick() }

func (w *world) trim() { w.tickAfter(20 * time.Second) }

// hold blocks the syncs of the files whose names match a pattern.
func (w *world) hold(pattern string) {
	w.gates = append(w.gates, w.faults.HoldCalls(faultfs.Base(pattern), faultfs.Sync))
}

func (w *world) release() {
	for _, gate := range w.gates {
		gate.Release()
	}
	w.gates = nil
	w.rest()
}

// The machine and the process.

func (w *world) mount(d *crashfs.FS) { w.disk, w.faults = d, faultfs.New(d) }

// openDirs starts a process, which replays the journal.
func (w *world) openDirs() {
	fsys := disk.FS(w.faults)
	if w.volume {
		fsys = segmentVolume{FS: fsys}
	}
	w.cfg.BootID, w.dirs = "boot-"+w.disk.Mount(""), map[string]*storage.Dir{}
	for _, name := range w.paths {
		d, err := storage.OpenDir(fsys, name, w.cfg, nopLogger())
		w.must(err)
		w.dirs[name] = d
	}
}

func (w *world) start() { w.openDirs(); w.open("a b c") }

// demandJournal allows a journal, and appends enough for a small ring: one record to log a, and two to the others.
func (w *world) demandJournal() {
	w.dirs["data"].AllowJournal()
	w.rest()
	w.small("a b c b c")
	w.tick()
}

func (w *world) allowChanges() {
	d := w.dirs["data"]
	d.AllowCheckpointChanges()
	w.rest()
	w.expect(d.Identity().Version == 3, "data format = %d, want 3", d.Identity().Version)
}

func (w *world) startWithJournal() { w.start(); w.demandJournal(); w.expectRing(true) }

func (w *world) stop() { w.must(w.dirs["data"].Close()) }

func (w *world) kill() {
	w.mount(w.disk.Kill())
	w.release()
	for _, d := range w.dirs {
		_ = d.Close() // only ends the goroutines, because their disk is gone
	}
	if used := w.cfg.Tails.Used(); used != 0 {
		panic(fmt.Sprintf("closed directories hold %d bytes for tails", used))
	}
	w.dirs = nil
}

// powerCut loses everything that is not synced.
func (w *world) powerCut() {
	w.kill()
	w.mount(w.disk.Crash(losingAll()))
	w.dropped = true
}

// losingAll makes crashfs lose all unsynced content, and all unsynced changes of names.
func losingAll() *rand.Rand { return rand.New(&choices{}) }

// losingName makes crashfs lose all unsynced content, but only the n-th unsynced change of a name. Chance would rarely choose that.
func losingName(n int) *rand.Rand {
	const eachByItself, keep, lose = 3, 0, 1 // see crashfs.FS.survivingNames
	c := slices.Concat(choices{eachByItself}, slices.Repeat(choices{keep}, n), choices{lose})
	return rand.New(&c)
}

// choices is a random source that lists the next results of IntN(2) or IntN(4). All other results are 0.
type choices []uint64

func (c *choices) Uint64() (next uint64) {
	if len(*c) > 0 {
		next, *c = (*c)[0], (*c)[1:]
	}
	return 1<<32 | next // IntN would reject a very small number
}

// segmentVolume is a file system with a volume, whose Sync covers only directories and segments.
type segmentVolume struct {
	disk.FS
	dir string
}

func (v segmentVolume) OpenVolume(dir string) (disk.Volume, error) {
	return segmentVolume{v.FS, dir}, nil
}

func (v segmentVolume) Close() error { return nil }

func (v segmentVolume) Sync() error {
	entries, err := v.ReadDir(v.dir)
	for _, entry := range entries {
		if name := path.Join(v.dir, entry.Name()); entry.IsDir() {
			err = errors.Join(err, segmentVolume{v.FS, name}.Sync())
		} else if path.Ext(name) == ".log" {
			f, _, openErr := disk.OpenToRead(v, name)
			if openErr != nil {
				return openErr
			}
			err = errors.Join(err, f.Sync(), f.Close())
		}
	}
	return errors.Join(err, v.SyncDir(v.dir))
}

// The logs. A parameter "names" is a list such as "a b a".

// open opens logs, and first closes them if they are open.
func (w *world) open(names string) {
	for name := range strings.FieldsSeq(names) {
		w.must(w.logs[name].open(w.dirs[w.logs[name].dir]))
		w.rest()
	}
}

// expectOffline checks that logs do not open, because the disk is too full for their replay.
func (w *world) expectOffline(names string) {
	for name := range strings.FieldsSeq(names) {
		_, err := w.dirs["data"].OpenLog(w.logs[name].ref, w.logs[name].cfg)
		w.expect(disk.IsFull(err), "OpenLog of %s before its replay = %v, want a full disk", name, err)
	}
}

// takeSpare fills the disk, after a broker has freed the spare of the ring.
func (w *world) takeSpare() {
	w.must(journal.FreeSpare(w.disk, "data", journal.Shape{Bytes: w.cfg.JournalBytes}))
	w.faults.SetFree(0)
}

// append appends one record for each name. Unless syncs are held, the log must report the record as durable.
func (w *world) append(names string, valueBytes int) {
	for name := range strings.FieldsSeq(names) {
		l := w.logs[name]
		w.appends++
		offset := l.EndOffset()
		var b record.Builder
		b.Reset(record.None, 0, false)
		b.Append(l.timestamp, []byte{byte(offset % distinctKeys)}, bytes.Repeat([]byte{byte(w.appends)}, valueBytes), nil)
		batch := b.Finish(wire.NoProducer, -1, -1)
		appendTo := l.AppendToTail
		if w.prompt {
			appendTo = l.Append
		}
		_, end, err := appendTo(batch, 1)
		w.must(err)
		l.batches[offset] = batch
		if w.prompt {
			l.written = end
		}
		w.rest()
		mayWait := w.gates != nil || w.hurried || !l.cfg.Fsync
		w.expect(l.promised() > offset || mayWait, "record %d of log %s was not reported as synced", offset, name)
		l.promise(storage.Synced{Generation: l.Generation(), UpTo: l.FlushedOffset()})
	}
}

// promptly appends small records that must survive a kill at once, as with acks=1.
func (w *world) promptly(names string) {
	w.prompt = true
	defer func() { w.prompt = false }()
	w.small(names)
}

func (w *world) small(names string) { w.append(names, smallValueBytes) }

func (w *world) large(names string) { w.append(names, largeValueBytes) }

// journaled appends small records, which the journal must make durable.
func (w *world) journaled(names string) {
	w.expectEntries(len(strings.Fields(names)), func() { w.small(names) })
}

// expectEntries checks how many appends the journal makes durable during an action.
func (w *world) expectEntries(want int, action func()) {
	before := w.entries.sum.Load()
	action()
	got := int(w.entries.sum.Load() - before)
	w.expect(got == want, "entries in the journal up to append %d = %d more, want %d more", w.appends, got, want)
}

// roll appends a small record that begins a new segment.
func (w *world) roll(name string) {
	l := w.logs[name]
	l.timestamp += 2 * l.cfg.SegmentAge.Milliseconds()
	w.small(name)
}

func (w *world) setFsync(name string, on bool) {
	l := w.logs[name]
	l.cfg.Fsync = on
	l.SetConfig(l.cfg)
}

// expire lets retention remove all segments.
func (w *world) expire(name string) {
	l := w.logs[name]
	l.start = l.EndOffset()
	start, _, err := l.ApplyRetention(w.cfg.Now(), l.start)
	w.must(err)
	w.expect(start == l.start, "start of log %s after retention = %d, want %d", name, start, l.start)
	w.rest()
}

func (w *world) deleteRecords(name string, below wire.Offset) {
	w.logs[name].start = below
	w.must(w.logs[name].AdvanceStart(below))
	w.rest()
}

func (w *world) truncate(name string, to wire.Offset) {
	l := w.logs[name]
	l.withdraw(to)
	l.RequestTruncate(to, false)
	w.must((<-l.truncated).Err)
	l.forbid(to)
	w.rest()
}

func (w *world) reset(name string, to wire.Offset) {
	l := w.logs[name]
	l.withdraw(0)
	l.start = max(l.start, to)
	l.RequestTruncate(to, true)
	w.must((<-l.truncated).Err)
	l.forbid(0)
	w.rest()
}

func (w *world) compact(name string) {
	l := w.logs[name]
	l.cfg.Compact = true
	l.SetConfig(l.cfg)
	l.SetHighWatermark(l.EndOffset())
	w.tick()
	before := l.Size()
	w.dirs[l.dir].CleanWith(64<<10, func() bool { return true })
	w.expect(l.Size() < before, "size of log %s after compaction = %d, want less than %d", name, l.Size(), before)
}

func (w *world) delete(name string) {
	l := w.logs[name]
	l.deleted = true
	w.must(w.dirs[l.dir].DeleteLog(l.Log))
}

// deleteDuring deletes a log, whose directory is renamed only after an action.
func (w *world) deleteDuring(name string, action func()) {
	l, result := w.logs[name], make(chan error, 1)
	l.deleted = true
	w.gates = append(w.gates, w.faults.HoldCalls(faultfs.Base(l.ref.String()), faultfs.Rename))
	go func() { result <- w.dirs[l.dir].DeleteLog(l.Log) }()
	action()
	w.release()
	w.must(<-result)
}

// recreate opens a deleted log again, with the same topic id.
func (w *world) recreate(name string) {
	l := w.logs[name]
	l.withdraw(0)
	w.open(name)
	l.forbid(0)
	l.deleted = false
}

// rot damages a small record of the first segment, and lets the log notice it. The next open sets the record and all later ones aside.
func (w *world) rot(name string, offset wire.Offset) {
	l := w.logs[name]
	l.withdraw(offset)
	l.cfg.Salvage = true
	l.cfg.Refill = true
	w.rotten = true
	w.must(w.disk.Rot(fmt.Sprintf("data/%s/%020d.log", l.ref, 0), int64(offset)*int64(len(l.batches[0]))+smallValueBytes/2))
	w.dirs[l.dir].Scrub()
	w.tick()
}

func (w *world) refill(name string, from wire.Offset) {
	l := w.logs[name]
	w.open(name)
	if l.EndOffset() != from {
		l.withdraw(from) // the log still has the damaged record
		w.must(fmt.Errorf("end of log %s before the refill = %d, want %d", name, l.EndOffset(), from))
	}
	l.forbid(from)
}

func (w *world) move(name, to string) {
	l := w.logs[name]
	m, err := storage.BeginMove(l.Log, w.dirs[to])
	w.must(err)
	w.must(l.Close())
	future, moved, err := m.Decide(l.Log)
	w.must(err)
	w.must(future.Revive())
	w.must(moved.Discard())
	l.dir = to
	w.open(name)
}
