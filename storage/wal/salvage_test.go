package wal_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/wal"
)

// wasStateOf returns whether a salvaged log is a prefix of the log as it was after one of the calls in the script.
func wasStateOf(script []call, left model) bool {
	for _, c := range script {
		m := c.after
		if m.last() < left.last() {
			continue
		}
		agree := true
		for i := max(m.index, left.index) + 1; i <= left.last(); i++ {
			agree = agree && m.entries[i-m.index-1] == left.entries[i-left.index-1]
		}
		if agree {
			return true
		}
	}
	return false
}

// flip changes one bit of a file. The function in the parameter "at" gets the size of the file, and returns the position of
// the byte to change.
func flip(t *testing.T, fsys *crashfs.FS, name string, at func(size int64) int64) {
	t.Helper()
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err != nil || size == 0 {
		t.Fatalf("size of %s = %d bytes, %v; want more than 0", name, size, err)
	}
	b := make([]byte, 1)
	position := at(size)
	_, err = f.ReadAt(b, position)
	b[0] ^= 0x10
	if _, writeErr := f.WriteAt(b, position); errors.Join(err, writeErr, f.Close()) != nil {
		t.Fatalf("read at %d: %v; write: %v; want no errors", position, err, writeErr)
	}
}

func TestSalvageReturnsEarlierStateOfDamagedWAL(t *testing.T) {
	refused, saved := 0, 0
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 21))
		script := randomScript(rng, 25)
		fsys := newDisk(t)
		if _, err := play(fsys, script); err != nil {
			t.Fatal(err)
		}
		whole, err := wal.Salvage(fsys, walDir)
		if want := modelAfter(script, len(script)).String(); err != nil || modelOf(whole).String() != want {
			t.Fatalf("seed %d: Salvage of an undamaged log returned error %v and this state:\n     %v\nwant %s",
				seed, err, modelOf(whole), want)
		}
		files := slices.Sorted(maps.Keys(dumpDir(t, fsys)))
		for range 10 {
			name := files[rng.IntN(len(files))]
			damaged := fsys.Crash(rng) // loses nothing: all calls of the script have returned, so their writes are durable
			var position int64
			flip(t, damaged, name, func(size int64) int64 {
				position = rng.Int64N(size)
				return position
			})
			left, err := wal.Salvage(damaged, walDir)
			if err == nil && !wasStateOf(script, modelOf(left)) {
				t.Fatalf("seed %d, byte %d of %s: Salvage returned %v, want a state that the log had", seed, position, name, modelOf(left))
			}
			if _, _, openErr := wal.Open(damaged, walDir, smallWAL); openErr != nil {
				refused++
				if err == nil {
					saved++
				}
			}
		}
	}
	if refused == 0 || saved < refused/2 {
		t.Errorf("salvaged %d of %d logs that Open refused, want at least half of them", saved, refused)
	}
}

func TestCopyCopiesAllOrNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 22))
	script := randomScript(rng, 18)
	base := newDisk(t)
	if _, err := play(base, script); err != nil {
		t.Fatal(err)
	}
	want := modelAfter(script, len(script)).String()
	const copied = "/data/copy"
	for step := int64(1); ; step++ {
		disk := base.Crash(rng)
		disk.AfterStep(step, nil)
		copyErr := wal.Copy(disk, walDir, copied)
		found := disk.Crash(rng)
		if _, err := found.Stat(copied); err == nil {
			if state, err := wal.Salvage(found, copied); err != nil || modelOf(state).String() != want {
				t.Fatalf("step %d: Salvage of the copy returned error %v and this state:\n     %v\nwant %s",
					step, err, modelOf(state), want)
			}
		} else if copyErr == nil {
			t.Fatalf("step %d: Stat of a finished copy after a power cut returned %v, want the copy", step, err)
		}
		if err := wal.Copy(found, walDir, copied); err != nil {
			t.Fatalf("step %d: second Copy returned %v, want no error", step, err)
		}
		if copyErr == nil {
			return
		}
	}
}
