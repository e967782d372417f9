package wal_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/wal"
)

func TestOpenReturnsWrittenState(t *testing.T) {
	for seed := range sample(200) {
		script := randomScript(rand.New(rand.NewPCG(uint64(seed), 1)), 25)
		fsys := newDisk(t)
		for done := range script { // open the WAL again for each call
			w, state, err := wal.Open(fsys, walDir, smallWAL)
			if err != nil {
				t.Fatalf("seed %d: Open after %d calls returned %v, want no error", seed, done, err)
			}
			if got, want := modelOf(state).String(), modelAfter(script, done).String(); got != want || state.TornBytes != 0 {
				t.Fatalf("seed %d: state after %d calls\n     %s\nwant %s\ntorn bytes = %d, want 0", seed, done, got, want, state.TornBytes)
			}
			if err := errors.Join(script[done].do(w), w.Close()); err != nil {
				t.Fatalf("seed %d: call %d returned %v, want no error", seed, done, err)
			}
		}
		if n := fsys.OpenFiles(); n != 0 {
			t.Fatalf("open files after Close = %d, want 0", n)
		}
	}
}

func TestPowerCutLeavesEachWALAppendWholeOrAbsent(t *testing.T) {
	for seed := range sample(8) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 2))
			script := randomScript(rng, 18)
			whole := newDisk(t)
			before := whole.Steps()
			if _, err := play(whole, script); err != nil {
				t.Fatal(err)
			}
			for n := before + 1; n <= whole.Steps(); n++ {
				fsys := newDisk(t)
				fsys.AfterStep(n, nil)
				done, _ := play(fsys, script)
				for range 12 {
					expectEither(t, fsys.Crash(rng), script, done)
				}
				for range 4 {
					expectStateAfterSecondPowerCut(t, fsys.Crash(rng), rng)
				}
			}
		})
	}
}

func TestWALStateFoundAfterKillSurvivesPowerCut(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 3))
	script := randomScript(rng, 18)
	whole := newDisk(t)
	before := whole.Steps()
	if _, err := play(whole, script); err != nil {
		t.Fatal(err)
	}
	for n := before + 1; n <= whole.Steps(); n++ {
		fsys := newDisk(t)
		fsys.AfterStep(n, nil)
		_, _ = play(fsys, script)
		killed := fsys.Kill()
		_, read, err := wal.Open(killed, walDir, smallWAL)
		if err != nil {
			t.Fatal(err)
		}
		for range 8 {
			_, again, err := wal.Open(killed.Crash(rng), walDir, smallWAL)
			if err != nil || modelOf(again).String() != modelOf(read).String() {
				t.Fatalf("step %d: Open after the power cut returned error %v and this state:\n     %v\nwant %v, as before",
					n, err, modelOf(again), modelOf(read))
			}
		}
	}
}

func TestWALStopsAndLosesNothingIfAnyDiskCallFails(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 4))
	script := randomScript(rng, 18)
	whole := faultfs.New(newDisk(t))
	if _, err := play(whole, script); err != nil {
		t.Fatal(err)
	}
	for n := 1; n <= whole.Calls(faultfs.Any); n++ {
		disk := newDisk(t)
		fsys := faultfs.New(disk)
		fsys.Fail(faultfs.Rule{Nth: n, Short: rng.IntN(60)})
		w, _, err := wal.Open(fsys, walDir, smallWAL)
		done := 0
		if err == nil {
			for done < len(script) && err == nil {
				if err = script[done].do(w); err == nil {
					done++
				}
			}
			if err != nil {
				for range 2 { // the WAL must not retry, although the disk works again
					if again := w.Append([]byte("again"), nil); again == nil || again.Error() != err.Error() {
						t.Fatalf("Append after the error of call %d returned %v, want the same error: %v", n, again, err)
					}
				}
			}
			err = errors.Join(err, w.Close())
		}
		if err == nil {
			t.Fatalf("disk call %d failed, and the WAL returned no error, want one", n)
		}
		expectEither(t, disk.Crash(rng), script, done)
	}
}

func TestWALStateFoundAfterFailedSyncSurvivesPowerCut(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 8))
	script := randomScript(rng, 18)
	whole := faultfs.New(newDisk(t))
	if _, err := play(whole, script); err != nil {
		t.Fatal(err)
	}
	for n := 1; n <= whole.Calls(faultfs.Sync); n++ {
		fsys := newDisk(t)
		fsys.FailSync(n, syscall.EIO)
		done, err := play(fsys, script)
		if !errors.Is(err, syscall.EIO) {
			t.Fatalf("failed sync %d: the WAL returned %v, want %v", n, err, syscall.EIO)
		}
		read := openState(t, fsys) // from the page cache, which has data that never reached the disk
		for range 8 {
			found := fsys.Crash(rng)
			if again := openState(t, found); modelOf(again).String() != modelOf(read).String() {
				t.Fatalf("failed sync %d: state after the power cut\n     %v\nwant %v, the state before the power cut", n, modelOf(again), modelOf(read))
			}
			expectEither(t, found, script, done)
		}
	}
}

func TestOpenRejectsFlippedBitExceptInLastAppend(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 5))
	script := randomScript(rng, 12)
	disk := newDisk(t)
	if _, err := play(disk, script); err != nil {
		t.Fatal(err)
	}
	want, shorter := modelAfter(script, len(script)).String(), modelAfter(script, len(script)-1).String()
	files := dumpDir(t, disk)
	refused, truncated := 0, 0
	for name, content := range files {
		for i := range content {
			damaged := slices.Clone(content)
			damaged[i] ^= 1 << rng.IntN(8)
			fsys := newDisk(t)
			if err := fsys.MkdirAll(walDir, 0); err != nil {
				t.Fatal(err)
			}
			for other, c := range files {
				fill(t, fsys, other, c)
			}
			fill(t, fsys, name, damaged)
			w, state, err := wal.Open(fsys, walDir, smallWAL)
			if err != nil {
				var damage *wal.DamageError
				if !errors.As(err, &damage) || !strings.Contains(err.Error(), filepath.Base(damage.File)) {
					t.Fatalf("%s, byte %d: Open returned %v, want a DamageError with the file name", name, i, err)
				}
				if now := dumpDir(t, fsys); !bytes.Equal(now[name], damaged) || len(now) != len(files) {
					t.Fatalf("%s, byte %d: Open returned an error and changed files, want unchanged files", name, i)
				}
				refused++
				continue
			}
			_ = w.Close()
			switch got := modelOf(state).String(); {
			case got == want: // the damaged snapshot was not needed
				if !strings.HasSuffix(name, ".snapshot") {
					t.Fatalf("%s, byte %d: Open returned the whole state, want an error for the damage", name, i)
				}
			case got == shorter && state.TornBytes > 0:
				truncated++
			default:
				t.Fatalf("%s, byte %d: Open returned the state %s, want %s or, with a torn tail, %s", name, i, got, want, shorter)
			}
		}
	}
	if refused == 0 || truncated == 0 {
		t.Fatalf("Open refused %d times and truncated %d times, want both at least once", refused, truncated)
	}
}

func TestOpenSkipsUnreadableSnapshotIfEntriesCoverIt(t *testing.T) {
	disk := newDisk(t)
	w := openWAL(t, disk)
	must(t, w.InstallSnapshot([]byte("h"), wal.Snapshot{Index: 1, Term: 1, Data: []byte("one")}))
	must(t, w.Append(nil, []wal.Entry{{2, 1, []byte("b")}, {3, 1, []byte("c")}}))
	must(t, w.SaveSnapshot(wal.Snapshot{Index: 3, Term: 1, Data: []byte("three")}))
	must(t, w.Append(nil, []wal.Entry{{4, 1, []byte("d")}}))
	must(t, w.Close())
	fill(t, disk, filepath.Join(walDir, "00000000000000000003-0000000000000001.snapshot"), []byte("rotten"))

	w, state, err := wal.Open(disk, walDir, smallWAL)
	must(t, err)
	if got := modelOf(state).String(); got != `hard state "h", snapshot 1 "one", entries ["1:b" "1:c" "1:d"]` || state.SnapshotError == nil {
		t.Fatalf("state = %s, error of the snapshot %v; want snapshot 1 with 3 entries, and an error for snapshot 3", got, state.SnapshotError)
	}
	must(t, w.SaveSnapshot(wal.Snapshot{Index: 4, Term: 1, Data: []byte("four")}))
	must(t, w.Close())
	_, state, err = wal.Open(disk, walDir, smallWAL)
	must(t, err)
	if got := modelOf(state).String(); got != `hard state "h", snapshot 4 "four", entries []` || state.SnapshotError != nil {
		t.Fatalf("state = %s, error of the snapshot %v; want snapshot 4 without entries, and no error", got, state.SnapshotError)
	}

	// A snapshot from another broker replaces all entries, so an older snapshot cannot be used in its place.
	disk = newDisk(t)
	w = openWAL(t, disk)
	must(t, w.InstallSnapshot([]byte("h"), wal.Snapshot{Index: 1, Term: 1}))
	must(t, w.InstallSnapshot([]byte("h"), wal.Snapshot{Index: 9, Term: 1}))
	must(t, w.Close())
	fill(t, disk, filepath.Join(walDir, "00000000000000000009-0000000000000001.snapshot"), []byte("rotten"))
	expectDamage(t, disk, "00000000000000000009-0000000000000001.snapshot")
}

func TestWALKeepsTwoSnapshotsAndTheirSegments(t *testing.T) {
	disk := newDisk(t)
	w := openWAL(t, disk)
	must(t, w.InstallSnapshot([]byte("h"), wal.Snapshot{Index: 1, Term: 1}))
	for i := uint64(2); i < 300; i++ {
		must(t, w.Append(nil, []wal.Entry{{Index: i, Term: 1, Data: make([]byte, 100)}}))
		if i%50 == 0 {
			must(t, w.SaveSnapshot(wal.Snapshot{Index: i, Term: 1}))
		}
	}
	segments, snapshots := 0, 0
	for name := range dumpDir(t, disk) {
		if strings.HasSuffix(name, ".wal") {
			segments++
		} else {
			snapshots++
		}
	}
	if snapshots != 2 || segments < 25 || segments > 35 {
		t.Fatalf("files = %d snapshots and %d segments, want 2 and 25 to 35", snapshots, segments)
	}
	must(t, w.Close())
}

func TestOpenRejectsMissingSegment(t *testing.T) {
	for missing, want := range map[int]string{ // key: number of the missing segment; value: file that the error names, or "" for no error
		3: "",
		1: "00000000000000000002.wal", // the first segment that is left: the entries before it are missing
		2: "00000000000000000002.wal", // the missing segment
	} {
		disk := newDisk(t)
		w := openWAL(t, disk)
		must(t, w.Append([]byte("h"), []wal.Entry{{1, 1, make([]byte, 500)}}))
		must(t, w.Append(nil, []wal.Entry{{2, 1, make([]byte, 500)}}))
		must(t, w.Append(nil, []wal.Entry{{3, 1, make([]byte, 500)}}))
		must(t, w.Close())
		must(t, disk.Remove(filepath.Join(walDir, fmt.Sprintf("%020d.wal", missing))))
		if want == "" {
			// A log without its last segment looks like a shorter log, so Open returns no error.
			if state := openState(t, disk); len(state.Entries) != 2 {
				t.Fatalf("state without segment %d = %v, want 2 entries", missing, modelOf(state))
			}
			continue
		}
		expectDamage(t, disk, want)
	}

	disk := newDisk(t)
	w := openWAL(t, disk)
	must(t, w.InstallSnapshot([]byte("h"), wal.Snapshot{Index: 1, Term: 1}))
	must(t, w.Close())
	must(t, disk.Remove(filepath.Join(walDir, "00000000000000000002.wal")))
	expectDamage(t, disk, filepath.Base(walDir)) // if all segments are missing, the error names the directory
}

func TestOpenTruncatesZerosAfterLastFrame(t *testing.T) {
	disk := newDisk(t)
	w := openWAL(t, disk)
	must(t, w.Append([]byte("h"), []wal.Entry{{1, 1, []byte("a")}}))
	must(t, w.Close())
	name := filepath.Join(walDir, "00000000000000000001.wal")
	fill(t, disk, name, append(dumpDir(t, disk)[name], make([]byte, 5000)...))
	w, state, err := wal.Open(disk, walDir, smallWAL)
	must(t, err)
	if got := modelOf(state).String(); got != `hard state "h", snapshot 0 "", entries ["1:a"]` || state.TornBytes != 5000 {
		t.Fatalf("state = %s with %d torn bytes, want entry 1 and 5000 torn bytes", got, state.TornBytes)
	}
	must(t, w.Append(nil, []wal.Entry{{2, 1, []byte("b")}}))
	must(t, w.Close())
	_, state, err = wal.Open(disk, walDir, smallWAL)
	must(t, err)
	if len(state.Entries) != 2 || state.TornBytes != 0 {
		t.Fatalf("state = %v with %d torn bytes, want 2 entries and 0", modelOf(state), state.TornBytes)
	}
}

func TestWALRejectsEntriesWithGaps(t *testing.T) {
	w := openWAL(t, newDisk(t))
	for i, err := range []error{
		w.Append(nil, []wal.Entry{{Index: 0}}),
		w.Append(nil, []wal.Entry{{Index: 2}}),
		w.Append(nil, []wal.Entry{{Index: 1}, {Index: 3}}),
		w.SaveSnapshot(wal.Snapshot{Index: 1}),
		w.InstallSnapshot(nil, wal.Snapshot{}),
	} {
		if err == nil {
			t.Errorf("invalid call %d returned nil, want an error", i)
		}
	}
	must(t, w.Append(nil, []wal.Entry{{Index: 1}, {Index: 2}}))
	must(t, w.Append(nil, nil))
	must(t, w.Close())
	if err := w.Append([]byte("h"), nil); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("Append after Close returned %v, want %v", err, fs.ErrClosed)
	}
}

// storage/FORMAT.md describes these bytes. A change of the format needs a new version.
func TestWALFilesMatchFormat(t *testing.T) {
	disk := newDisk(t)
	w := openWAL(t, disk)
	must(t, w.InstallSnapshot([]byte("hs"), wal.Snapshot{Index: 1, Term: 1, Data: []byte("image")}))
	must(t, w.Append([]byte("h2"), []wal.Entry{{2, 1, []byte("b")}}))
	must(t, w.Close())
	golden, err := os.ReadFile("testdata/golden.txt")
	must(t, err)
	var got strings.Builder
	files := dumpDir(t, disk)
	names := []string{}
	for name := range files {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		fmt.Fprintf(&got, "%s\n%s", filepath.Base(name), hex.Dump(files[name]))
	}
	if got.String() != string(golden) {
		t.Errorf("files of the WAL\n%swant\n%s", got.String(), golden)
	}
}

func FuzzOpen(f *testing.F) {
	disk := newDisk(f)
	if _, err := play(disk, randomScript(rand.New(rand.NewPCG(1, 6)), 6)); err != nil {
		f.Fatal(err)
	}
	entries, _ := disk.ReadDir(walDir)
	for _, e := range entries {
		file, err := disk.OpenFile(filepath.Join(walDir, e.Name()), os.O_RDONLY, 0)
		if err != nil {
			f.Fatal(err)
		}
		size, _ := file.Size()
		content := make([]byte, size)
		_, _ = file.ReadAt(content, 0)
		f.Add(content, strings.HasSuffix(e.Name(), ".snapshot"))
	}
	f.Fuzz(func(t *testing.T, content []byte, snapshot bool) {
		fsys := newDisk(t)
		if snapshot {
			w := openWAL(t, fsys)
			must(t, w.InstallSnapshot([]byte("h"), wal.Snapshot{Index: 1, Term: 1}))
			must(t, w.Close())
			fill(t, fsys, filepath.Join(walDir, "00000000000000000001-0000000000000001.snapshot"), content)
		} else {
			must(t, fsys.MkdirAll(walDir, 0))
			fill(t, fsys, filepath.Join(walDir, "00000000000000000001.wal"), content)
		}
		w, state, err := wal.Open(fsys, walDir, smallWAL)
		if err != nil {
			return
		}
		must(t, w.Close())
		again := openState(t, fsys)
		if modelOf(state).String() != modelOf(again).String() {
			t.Fatalf("state when opened again\n%v\nwant\n%v", modelOf(again), modelOf(state))
		}
	})
}
