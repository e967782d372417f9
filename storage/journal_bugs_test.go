package storage

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// plantedBug is a mistake in the journal's code that a test must find.
type plantedBug struct {
	name    string
	test    string // pattern for -run
	symptom string // pattern of the test's message, so that a failure for another reason does not count
	changes []sourceChange
}

const (
	brokenPromise = "synced record is lost|removed record is back|doubt without damage" // the order of parallel syncs can decide which
	missedDoubt   = "damage without doubt"
)

var plantedBugs = []plantedBug{
	// Appends.
	{
		"Synced comes before the frame's sync", "CrashAtAnyStep/small_and_large", brokenPromise,
		runBefore("journal_commit.go", "c.err = c.write(frame)", "for _, early := range c.commits { early.apply(false) }"),
	},
	{
		"the flushed offset passes an unsynced large append", "CrashAtAnyStep/small_append_overtakes", brokenPromise,
		runBefore("journal_append.go", "if entryAt == at {", "return batches"),
	},
	{
		"the recovery point follows the flushed offset", "OverrulesWrongBits/recovery_point$", `want "a 0 1`,
		runBefore("recovery_point.go", "k.dir.setRecoveryPoint(l, synced)", "synced = l.FlushedOffset()"),
	},
	{
		"the first append of a segment gets an entry", "CrashAtAnyStep/new_segments", brokenPromise,
		neverTrue("journal_append.go", "if covered == 0"),
	},
	{
		"a frame from before a truncation moves the offset", "CrashAtAnyStep/truncation_overtakes", brokenPromise,
		runBefore("journal_commit.go", "advances := c.generation", "c.generation = l.Generation()"),
	},
	{
		"a frame that found no room counts as written", "FailureOfAnyCall/laps", brokenPromise,
		runBefore("journal_commit.go", "if err != nil && !disk.IsFull(err) {", "if disk.IsFull(err) { return nil }"),
	},

	// The tail of the ring.
	{
		"the tail moves before the segments are synced", "CrashAtAnyStep/^trim", brokenPromise,
		neverTrue("journal_trim.go", "if !t.settleAll("),
	},
	{
		"the tail moves after a failed sync", "FailureOfAnyCall/^trim", brokenPromise,
		replaceText("syncer.go", "if err = s.syncAll(); err != nil {", "if err = s.syncAll(); BUG { err = nil } else if err != nil {"),
	},
	{
		"the tail passes entries that came during the trim", "CrashAtAnyStep/during_a_trim", brokenPromise,
		runBefore("journal_trim.go", "c.Tail = to", "to = c.Head"),
	},
	{
		"room is used before the tail is durable", "CrashAtAnyStep/full_ring", brokenPromise,
		runBefore("journal.go", "err = c.Save(d.fsys, d.path)", "early := c; early.Serial--; j.mu.Lock(); j.buffer.Saved(early); j.mu.Unlock()"),
	},
	{
		"the tail passes a deletion that is not durable", "CrashAtAnyStep/slow_deletion", brokenPromise,
		leaveOut("journal.go", "j.renamed = true"),
	},
	{
		"a round without the files of a deleted log settles its entries", "CrashAtAnyStep/slow_deletion", brokenPromise,
		replaceText("syncer.go", "&& !l.abandoned.Load()", "&& (BUG || !l.abandoned.Load())"),
	},
	{
		"a segment that retention has dropped is not synced", "CrashAtAnyStep/retention", brokenPromise,
		leaveOut("retention.go", "l.journal.dropped = append(l.journal.dropped, s)"),
	},
	{
		"closed dirty files are not synced", "CrashAtAnyStep/closed_dirty", brokenPromise,
		runBefore("syncer.go", "return s.volume.Sync()", "return nil"),
	},

	// The tails of segments.
	{
		"a sync passes the tail of a segment", "CrashAtAnyStep/laps", brokenPromise,
		replaceText("syncer.go", "err := l.tail.writeLocked()", "var err error; if !BUG { err = l.tail.writeLocked() }"),
	},
	{
		"a sync passes a stuck tail", "CrashAtAnyStep/stuck_tail_and_sync", brokenPromise,
		runBefore("syncer.go", "if !disk.IsFull(err) { // after another error", "err = nil"),
	},
	{
		"a tail that found no room counts as written", "FailureOfAnyCall/^trim", brokenPromise,
		runBefore("tail.go", "if disk.IsFull(err) { // the next attempt", "if disk.IsFull(err) { err = nil }"),
	},
	{
		"a tail whose write has failed counts as written", "FailureOfAnyCall/^trim", brokenPromise,
		runBefore("tail.go", "if err != nil {\n\t\td.fail(", "err = nil"),
	},
	{
		"a prompt append waits", "CrashAtAnyStep/prompt_append", "written record is lost",
		runBefore("append.go", "l.SetAwaited(true)", "mayWait = true"),
	},
	{
		"a prompt append overtakes the tail", "CrashAtAnyStep/prompt_append", "written record is lost|doubt without damage",
		replaceText("append.go", "if err := l.tail.write(); err != nil {", "if BUG { f = &openFile{File: f.File, slot: new(fileSlot), tail: f.tail} } else if err := l.tail.write(); err != nil {"),
	},
	{
		"a new segment overtakes the tail", "CrashAtAnyStep/new_segment_follows", brokenPromise,
		replaceText("roll.go", "if err := l.tail.write(); err != nil {", "if BUG {} else if err := l.tail.write(); err != nil {"),
	},
	{
		"a truncation overtakes a tail without an entry", "CrashAtAnyStep/tail_without_an_entry", brokenPromise + "|unwritten",
		neverTrue("syncer.go", "|| !l.tail.isEmpty()"),
	},
	{
		"a log closes with a stuck tail", "CrashAtAnyStep/stuck_tail_and_reopening", brokenPromise,
		runBefore("tail.go", `return false, l.wrap("close"`, "l.tail.clear(); l.closed.Store(true)"),
	},
	{
		"a trim passes a stuck tail", "CrashAtAnyStep/stuck_tail_and_sync", brokenPromise,
		runBefore("journal_trim.go", "return settled", "return true"),
	},
	{"readers miss the tail", "CrashAtAnyStep/tails_fill", "unexpected EOF", runBefore("tail.go", "inFile, copied := f.tail.read(", "return f.File.ReadAt(p, at)")},
	{"a move misses the tail", "CrashAtAnyStep/copy_of", "the copy has", leaveOut("move_copy.go", "err = l.tail.write()")},
	{"tails wait for ever", "CrashAtAnyStep/tails_grow_old", "unwritten", leaveOut("tail.go", "d.tails.list(t)")},
	{"a stuck tail is not retried", "CrashAtAnyStep/stuck_tail_and_truncation", "still waits", leaveOut("tail.go", "d.syncer.request(l)")},

	// Marks.
	{
		"no mark before a truncation", "CrashAtAnyStep/truncation_overtakes", brokenPromise,
		noMark("truncate.go", "d.journal.mark(t.log.name)"),
	},
	{"no mark before a swap", "CrashAtAnyStep/compaction", brokenPromise, noMark("compact_swap.go", "l.dir.journal.mark(l.name)")},
	{"no mark before a replica returns", "CrashAtAnyStep/and_return", brokenPromise, noMark("open.go", "d.journal.mark(l.name)")},
	{"no mark before a refill", "CrashAtAnyStep/refill", brokenPromise, noMark("open.go", "d.journal.mark(l.name)")},
	{"no mark before a move back", "CrashAtAnyStep/there_and_back", brokenPromise, noMark("move.go", "m.to.journal.mark(name.String())")},
	{
		"a mark without a sync of the records that stay", "CrashAtAnyStep/truncation$", brokenPromise,
		runBefore("syncer.go", "request := l.truncateRequest",
			"if l.truncateRequest != nil { l.journal.settled = l.journal.last; s.dir.journal.settle(l.name, l.journal.last) }"),
	},
	{
		"a mark covers entries that are not settled", "CrashAtAnyStep/compaction", brokenPromise,
		runBefore("journal.go", "return e.lowering", "e.mark = e.last"),
	},

	// Replay.
	{
		"a frame is not tied to its position", "CrashAtAnyStep/laps", brokenPromise,
		slices.Concat(
			runBefore("journal/read.go", "trimmed :=", "if h.start < r.Checkpoint.Tail { h.start += Position(r.shape.Bytes) }"),
			neverTrue("journal/read.go", "|| parseFrameHeader(r.buffer) != h"),
		),
	},
	{
		"a frame is not tied to its salt", "ValueOfRecordDoesNotPassForFrame", "frames = 2",
		replaceText("journal/read.go", "ours := h.salt == r.shape.Salt", "ours := (BUG || h.salt == r.shape.Salt)"),
	},
	{"replay does not sync the files", "DuringReplay/^trim", brokenPromise, leaveOut("journal_replay.go", "err = f.Sync()")},
	{"replay does not sync the volume", "DuringReplay/closed_dirty", brokenPromise, leaveOut("journal_replay.go", "err = d.syncer.volume.Sync()")},
	{
		"replay skips a log whose deletion is not durable", "DuringReplay/^deletion$", brokenPromise,
		replaceText("journal_replay.go", "err := d.fsys.SyncDir(d.path)", "err := func() error { if BUG && r.Checkpoint.Exists() { return nil }; return d.fsys.SyncDir(d.path) }()"),
	},

	// Damage.
	{
		"a bad frame in the middle counts as torn", "AllLogsShort/in_the_middle", missedDoubt,
		runBefore("journal/read.go", "return end, false", "return end, true"),
	},
	{"a missing ring counts as empty", "AllLogsShort/missing_ring", missedDoubt, neverTrue("journal/read.go", "case checkpoint.Exists()")},
	{"an older ring counts as whole", "AllLogsShort/older_ring", missedDoubt, neverTrue("journal/read.go", "|| end < head")},
	{
		"a bad last frame counts as torn after a kill", "AllLogsShort/last_frame_after", missedDoubt,
		runBefore("journal/ring.go", "return r.witnessHead(", "return nil"),
	},
	{
		"the witness names a frame before its sync", "CrashAtAnyStep/small_and_large", brokenPromise,
		runBefore("journal/ring.go", "f.header.seal(f.blocks)", "_ = r.witnessHead(f.End())"),
	},
	{"a missing checkpoint counts as no journal", "AllLogsShort/both_files_missing", missedDoubt, neverTrue("journal/read.go", "case missing")},
	{"an older checkpoint is believed", "AllLogsShort/older_checkpoint", missedDoubt, neverTrue("journal/read.go", "case newestSerial > c.Serial")},
	{"older copies of both files are believed", "AllLogsShort/both_files_from", missedDoubt, neverTrue("journal/read.go", "&& checkpoint.Serial < witnessed")},
	{
		"a second crash forgets the doubt", "AllLogsShort/missing_ring", missedDoubt,
		replaceText("journal_replay.go", "disk.Durably", "!BUG"),
	},
	{
		"the evidence goes before the doubt is saved", "AllLogsShort/missing_ring", missedDoubt,
		runBefore("journal_replay.go", "d.journalDamage = r.Damage", "_ = d.journal.writeCheckpoint()"),
	},

	// The beginning and the end.
	{
		"a journal before finish-upgrade", "WaitsUntilItIsAllowed", "has a ring = true",
		runBefore("dir.go", "go d.syncer.run()", "d.AllowJournal()"),
	},
	{
		"data format 2 before finish-upgrade", "WaitsUntilItIsAllowed", "data format = 2",
		runBefore("dir.go", "return d.replaceIdentity(id)", "id.Version = journalFormat"),
	},
	{
		"data format 2 before the first checkpoint", "CrashAtAnyStep/format_upgrade", brokenPromise,
		replaceText("journal_trim.go", "if err := t.save(func(*journal.Checkpoint) {})", "if BUG {} else if err := t.save(func(*journal.Checkpoint) {})"),
	},
	{
		"the journal ends before the segments are synced", "CrashAtAnyStep/without_a_free_byte", brokenPromise,
		neverTrue("journal_trim.go", "|| !t.settleAll("),
	},
	{
		"the ring goes while the checkpoint names it", "CrashAtAnyStep/clean_stop", brokenPromise,
		runBefore("journal_trim.go", "<-t.committer.done", "d.removeRing()"),
	},
	{
		"the spare is not freed", "CrashAtAnyStep/on_a_full_disk", "not replayed yet|has a ring = true",
		slices.Concat(neverTrue("journal_trim.go", "&& ring.Exists()"), neverTrue("journal_replay.go", "&& ring.Exists()")),
	},
}

// sourceChange replaces a text that occurs once in a file. In the new text, BUG is true only in a run with this bug. So one build serves
// all bugs.
type sourceChange struct{ file, old, new string }

func replaceText(file, right, wrong string) []sourceChange {
	return []sourceChange{{file, right, wrong}}
}

func runBefore(file, statement, wrong string) []sourceChange {
	return replaceText(file, statement, "if BUG { "+wrong+" }; "+statement)
}

func leaveOut(file, statement string) []sourceChange {
	return replaceText(file, statement, "if !BUG { "+statement+" }")
}

// neverTrue takes a condition together with the keyword or operator before it.
func neverTrue(file, condition string) []sourceChange {
	return replaceText(file, condition, strings.Replace(condition, " ", " !BUG && ", 1))
}

func noMark(file, call string) []sourceChange {
	return replaceText(file, call, "func() uint64 { if BUG { return 0 }; return "+call+" }()")
}

const bugSwitch = `
import "os"
func planted(bug string) bool { return os.Getenv("PLANTED_BUG") == bug }
`

// plantBugs returns the sources with all bugs, by file name.
func plantBugs(t *testing.T) map[string]string {
	sources := map[string]string{"planted.go": "package storage" + bugSwitch, "journal/planted.go": "package journal" + bugSwitch}
	for _, bug := range plantedBugs {
		for _, c := range bug.changes {
			if sources[c.file] == "" {
				content, err := os.ReadFile(c.file)
				if err != nil {
					t.Fatal(err)
				}
				sources[c.file] = string(content)
			}
			if n := strings.Count(sources[c.file], c.old); n != 1 {
				t.Errorf("%s has %q %d times, want once: adapt the bug %q to the code", c.file, c.old, n, bug.name)
			}
			sources[c.file] = strings.Replace(sources[c.file], c.old, strings.ReplaceAll(c.new, "BUG", fmt.Sprintf("planted(%q)", bug.name)), 1)
		}
	}
	return sources
}

func TestPlantedBugsMatchTheCode(t *testing.T) { plantBugs(t) }

func TestPlantedBugsAreFound(t *testing.T) {
	if !*thorough {
		t.Skip("compiles the package again: use -thorough")
	}
	dir := buildTestsWith(t, plantBugs(t))
	run := func(bug, binary string, flags ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, binary), append(flags, "-test.timeout=5m")...)
		cmd.Env = append(os.Environ(), "PLANTED_BUG="+bug)
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	if output, err := run("", "storage.test", "-test.run=^TestJournal"); err != nil {
		t.Fatalf("tests without a bug ended with %v, want success:\n%s", err, output)
	}
	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) {
			output, err := run(bug.name, "journal.test", "-test.run="+bug.test)
			if err == nil {
				output, err = run(bug.name, "storage.test", "-test.run=^TestJournal.*"+bug.test, "-thorough")
			}
			if err == nil || !regexp.MustCompile(bug.symptom).MatchString(output) {
				t.Errorf("the bug survives: %s ended with %v, want a failure with %q", bug.test, err, bug.symptom)
			}
			t.Log(output)
		})
	}
}

// buildTestsWith compiles the tests of this package and of package journal with other sources, and returns the directory of the binaries.
func buildTestsWith(t *testing.T, sources map[string]string) string {
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	paths := map[string]string{}
	for name, source := range sources {
		paths[name] = write(name, []byte(source))
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": paths}) // never fails
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", write("overlay.json", overlay), "-o", dir, ".", "./journal")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("the bugs do not compile: %v\n%s", err, output)
	}
	return dir
}
