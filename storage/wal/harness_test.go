package wal_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
)

var thorough = flag.Bool("thorough", false, "try all seeds and damaged bytes, not only a sample of them")

// sample returns the numbers below n that a test tries: all with -thorough, and otherwise every twentieth.
func sample(n int) iter.Seq[int] {
	stride := 20
	if *thorough {
		stride = 1
	}
	return func(yield func(int) bool) {
		for i := 0; i < n; i += stride {
			if !yield(i) {
				return
			}
		}
	}
}

const walDir = "/data/__cluster_metadata"

// smallWAL has small segments, so that a script of about twenty calls fills several of them.
var smallWAL = wal.Config{SegmentBytes: 400}

func newDisk(t testing.TB) *crashfs.FS {
	t.Helper()
	fsys := crashfs.New()
	if err := errors.Join(fsys.MkdirAll("/data", 0o755), fsys.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return fsys
}

// model is the expected state of a WAL.
type model struct {
	hardState string
	snapshot  string
	index     uint64 // index of the snapshot
	entries   []string
}

func (m model) String() string {
	return fmt.Sprintf("hard state %q, snapshot %d %q, entries %q", m.hardState, m.index, m.snapshot, m.entries)
}

func modelOf(s wal.State) model {
	m := model{hardState: string(s.HardState), index: s.Snapshot.Index, snapshot: string(s.Snapshot.Data)}
	for i, e := range s.Entries {
		if e.Index != s.Snapshot.Index+1+uint64(i) {
			m.entries = append(m.entries, "a gap")
		}
		m.entries = append(m.entries, fmt.Sprintf("%d:%s", e.Term, e.Data))
	}
	return m
}

func (m model) last() uint64 { return m.index + uint64(len(m.entries)) }

// call is one call to a WAL, with the expected state after it.
type call struct {
	do    func(*wal.WAL) error
	after model
}

// randomScript returns calls of all kinds in a random order.
func randomScript(rng *rand.Rand, calls int) []call {
	script := []call{{
		do: func(w *wal.WAL) error {
			return w.InstallSnapshot([]byte("founded"), wal.Snapshot{Index: 1, Term: 1, Data: []byte("empty")})
		},
		after: model{hardState: "founded", index: 1, snapshot: "empty"},
	}}
	term := uint64(1)
	for i := range calls {
		m := script[len(script)-1].after
		m.entries = slices.Clone(m.entries)
		switch kind := rng.IntN(10); {
		case kind == 0 && len(m.entries) > 0: // a snapshot of the log's own entries
			n := 1 + rng.IntN(len(m.entries))
			s := wal.Snapshot{Index: m.index + uint64(n), Term: term, Data: []byte(fmt.Sprint("state ", i))}
			m.index, m.snapshot, m.entries = s.Index, string(s.Data), m.entries[n:]
			script = append(script, call{func(w *wal.WAL) error { return w.SaveSnapshot(s) }, m})
		case kind == 1 && i%3 == 0: // a snapshot from another broker
			term++
			s := wal.Snapshot{Index: m.last() + 5, Term: term, Data: []byte(fmt.Sprint("sent ", i))}
			m = model{hardState: fmt.Sprint("hard ", i), index: s.Index, snapshot: string(s.Data)}
			h := []byte(m.hardState)
			script = append(script, call{func(w *wal.WAL) error { return w.InstallSnapshot(h, s) }, m})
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
			var entries []wal.Entry
			for range 1 + rng.IntN(3) {
				e := wal.Entry{Index: m.last() + 1, Term: term, Data: bytes.Repeat([]byte{'a' + byte(i%26)}, rng.IntN(90))}
				entries = append(entries, e)
				m.entries = append(m.entries, fmt.Sprintf("%d:%s", e.Term, e.Data))
			}
			script = append(script, call{func(w *wal.WAL) error { return w.Append(h, entries) }, m})
		}
	}
	return script
}

// play makes the calls until one fails, and returns how many succeeded.
func play(fsys disk.FS, script []call) (done int, err error) {
	w, _, err := wal.Open(fsys, walDir, smallWAL)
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

func modelAfter(script []call, done int) model {
	if done == 0 {
		return model{}
	}
	return script[done-1].after
}

// expectEither opens the WAL after a crash. The parameter "successes" is the number of calls that succeeded before the
// crash. For example, if it is 3, the WAL must have the state after call 3, or the state after the failed call 4.
func expectEither(t *testing.T, fsys disk.FS, script []call, successes int) {
	t.Helper()
	w, state, err := wal.Open(fsys, walDir, smallWAL)
	if err != nil {
		t.Fatalf("Open after %d calls returned %v, want no error", successes, err)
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
	if err := w.Append([]byte("more"), []wal.Entry{{Index: m.last() + 1, Term: 99, Data: []byte("more")}}); err != nil {
		t.Fatal(err)
	}
}

// expectStateAfterSecondPowerCut opens a WAL after a power cut, appends, and cuts the power again at a random step. The
// state that Open returned must survive the second cut, and so must each acknowledged append.
func expectStateAfterSecondPowerCut(t *testing.T, disk *crashfs.FS, rng *rand.Rand) {
	t.Helper()
	disk.AfterStep(1+rng.Int64N(12), nil)
	var read model
	possible := map[string]bool{}
	w, state, err := wal.Open(disk, walDir, smallWAL)
	opened := err == nil
	if opened {
		read = modelOf(state)
		possible[read.String()] = true
		for i := 0; err == nil && i < 4; i++ {
			e := wal.Entry{Index: read.last() + 1, Term: 50, Data: make([]byte, 150)}
			err = w.Append(nil, []wal.Entry{e})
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

func openWAL(t *testing.T, fsys disk.FS) *wal.WAL {
	t.Helper()
	w, _, err := wal.Open(fsys, walDir, smallWAL)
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
	_, _, err := wal.Open(fsys, walDir, smallWAL)
	var damage *wal.DamageError
	if !errors.As(err, &damage) || filepath.Base(damage.File) != file {
		t.Fatalf("Open returned %v, want damage in %s", err, file)
	}
}

func openState(t *testing.T, fsys disk.FS) wal.State {
	t.Helper()
	w, state, err := wal.Open(fsys, walDir, smallWAL)
	must(t, err)
	must(t, w.Close())
	return state
}
