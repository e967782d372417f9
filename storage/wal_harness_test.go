package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
)

const walDir = "/data/__cluster_metadata"

// smallWAL has small segments, so that a script of about twenty calls fills several of them.
var smallWAL = storage.WALConfig{SegmentBytes: 400}

func newWALDisk(t testing.TB) *crashfs.FS {
	t.Helper()
	fsys := crashfs.New()
	if err := errors.Join(fsys.MkdirAll("/data", 0o755), fsys.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return fsys
}

// walModel is the expected state of a WAL.
type walModel struct {
	hardState string
	snapshot  string
	index     uint64 // index of the snapshot
	entries   []string
}

func (m walModel) String() string {
	return fmt.Sprintf("hard state %q, snapshot %d %q, entries %q", m.hardState, m.index, m.snapshot, m.entries)
}

func modelOf(s storage.WALState) walModel {
	m := walModel{hardState: string(s.HardState), index: s.Snapshot.Index, snapshot: string(s.Snapshot.Data)}
	for i, e := range s.Entries {
		if e.Index != s.Snapshot.Index+1+uint64(i) {
			m.entries = append(m.entries, "a gap")
		}
		m.entries = append(m.entries, fmt.Sprintf("%d:%s", e.Term, e.Data))
	}
	return m
}

func (m walModel) last() uint64 { return m.index + uint64(len(m.entries)) }

// walCall is one call to a WAL, with the expected state after it.
type walCall struct {
	do    func(*storage.WAL) error
	after walModel
}

// walScript returns calls of all kinds in a random order.
func walScript(rng *rand.Rand, calls int) []walCall {
	script := []walCall{{
		do: func(w *storage.WAL) error {
			return w.InstallSnapshot([]byte("founded"), storage.WALSnapshot{Index: 1, Term: 1, Data: []byte("empty")})
		},
		after: walModel{hardState: "founded", index: 1, snapshot: "empty"},
	}}
	term := uint64(1)
	for i := range calls {
		m := script[len(script)-1].after
		m.entries = slices.Clone(m.entries)
		switch kind := rng.IntN(10); {
		case kind == 0 && len(m.entries) > 0: // a snapshot of the log's own entries
			n := 1 + rng.IntN(len(m.entries))
			s := storage.WALSnapshot{Index: m.index + uint64(n), Term: term, Data: []byte(fmt.Sprint("state ", i))}
			m.index, m.snapshot, m.entries = s.Index, string(s.Data), m.entries[n:]
			script = append(script, walCall{func(w *storage.WAL) error { return w.SaveSnapshot(s) }, m})
		case kind == 1 && i%3 == 0: // a snapshot from another broker
			term++
			s := storage.WALSnapshot{Index: m.last() + 5, Term: term, Data: []byte(fmt.Sprint("sent ", i))}
			m = walModel{hardState: fmt.Sprint("hard ", i), index: s.Index, snapshot: string(s.Data)}
			h := []byte(m.hardState)
			script = append(script, walCall{func(w *storage.WAL) error { return w.InstallSnapshot(h, s) }, m})
		default:
			if kind == 2 && len(m.entries) > 0 { // the new entries replace the end of the log
				term++
				m.entries = m.entries[:rng.IntN(len(m.entries))]
			}
			var h []byte
			if kind%2 == 0 {
				m.hardState = fmt.Sprint("hard ", i)
				h = []byte(m.hardState)
			}
			var entries []storage.WALEntry
			for range 1 + rng.IntN(3) {
				e := storage.WALEntry{Index: m.last() + 1, Term: term, Data: bytes.Repeat([]byte{'a' + byte(i%26)}, rng.IntN(90))}
				entries = append(entries, e)
				m.entries = append(m.entries, fmt.Sprintf("%d:%s", e.Term, e.Data))
			}
			script = append(script, walCall{func(w *storage.WAL) error { return w.Append(h, entries) }, m})
		}
	}
	return script
}

// play makes the calls until one fails, and returns how many succeeded.
func play(fsys disk.FS, script []walCall) (done int, err error) {
	w, _, err := storage.OpenWAL(fsys, walDir, smallWAL)
	if err != nil {
		return 0, err
	}
	for done < len(script) {
		if err := script[done].do(w); err != nil {
			return done, errors.Join(err, w.Close())
		}
		done++
	}
	return done, w.Close()
}

func modelAfter(script []walCall, done int) walModel {
	if done == 0 {
		return walModel{}
	}
	return script[done-1].after
}

// expectEither opens the WAL after a crash. The parameter "successes" is the number of calls that succeeded before the
// crash. For example, if it is 3, the WAL must have the state after call 3, or the state after the failed call 4.
func expectEither(t *testing.T, fsys disk.FS, script []walCall, successes int) {
	t.Helper()
	w, state, err := storage.OpenWAL(fsys, walDir, smallWAL)
	if err != nil {
		t.Fatalf("OpenWAL after %d calls returned %v, want no error", successes, err)
	}
	defer w.Close()
	if state.SnapshotError != nil {
		t.Fatalf("snapshot after %d calls: %v, want a readable one", successes, state.SnapshotError)
	}
	got := modelOf(state).String()
	answered, next := modelAfter(script, successes).String(), modelAfter(script, min(successes+1, len(script))).String()
	if got != answered && got != next {
		t.Fatalf("state after %d calls\n     %s\nwant %s\nor   %s", successes, got, answered, next)
	}
	// The WAL accepts new entries.
	m := modelOf(state)
	if err := w.Append([]byte("more"), []storage.WALEntry{{Index: m.last() + 1, Term: 99, Data: []byte("more")}}); err != nil {
		t.Fatal(err)
	}
}

// expectStateAfterSecondPowerCut opens a WAL after a power cut, appends, and cuts the power again at a random step. The
// state that OpenWAL returned must survive the second cut, and so must each acknowledged append.
func expectStateAfterSecondPowerCut(t *testing.T, disk *crashfs.FS, rng *rand.Rand) {
	t.Helper()
	disk.AfterStep(1+rng.Int64N(12), nil)
	var read walModel
	possible := map[string]bool{}
	w, state, err := storage.OpenWAL(disk, walDir, smallWAL)
	opened := err == nil
	if opened {
		read = modelOf(state)
		possible[read.String()] = true
		for i := 0; err == nil && i < 4; i++ {
			e := storage.WALEntry{Index: read.last() + 1, Term: 50, Data: make([]byte, 150)}
			err = w.Append(nil, []storage.WALEntry{e})
			if err == nil {
				clear(possible)
			}
			read.entries = append(read.entries, fmt.Sprintf("%d:%s", e.Term, e.Data))
			possible[read.String()] = true
		}
		_ = w.Close()
	}
	again := modelOf(openState(t, disk.Crash(rng)))
	if opened && !possible[again.String()] {
		t.Fatalf("state after the second power cut\n     %v\nwant one of %v", again, possible)
	}
}

func dumpDir(t *testing.T, fsys disk.FS) map[string][]byte {
	t.Helper()
	entries, err := fsys.ReadDir(walDir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, e := range entries {
		name := filepath.Join(walDir, e.Name())
		f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := f.Size()
		files[name] = make([]byte, size)
		if _, err := f.ReadAt(files[name], 0); err != nil && size > 0 {
			t.Fatal(err)
		}
		_ = f.Close()
	}
	return files
}

func fill(t testing.TB, fsys disk.FS, name string, content []byte) {
	t.Helper()
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
	_ = f.Close()
}

func openWAL(t *testing.T, fsys disk.FS) *storage.WAL {
	t.Helper()
	w, _, err := storage.OpenWAL(fsys, walDir, smallWAL)
	must(t, err)
	return w
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectDamage(t *testing.T, fsys disk.FS, file string) {
	t.Helper()
	_, _, err := storage.OpenWAL(fsys, walDir, smallWAL)
	var damage *storage.WALDamage
	if !errors.As(err, &damage) || filepath.Base(damage.File) != file {
		t.Fatalf("OpenWAL returned %v, want damage in %s", err, file)
	}
}

func openState(t *testing.T, fsys disk.FS) storage.WALState {
	t.Helper()
	w, state, err := storage.OpenWAL(fsys, walDir, smallWAL)
	must(t, err)
	must(t, w.Close())
	return state
}
