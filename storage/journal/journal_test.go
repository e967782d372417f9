package journal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// writer uses a journal as package storage does, in the root of a file system in memory.
type writer struct {
	Buffer
	t    testing.TB
	disk *crashfs.FS
	ring *Ring
	next Checkpoint
}

func newWriter(t testing.TB, ringBytes int64) *writer {
	w := &writer{t: t, disk: crashfs.New()}
	ring, err := Create(w.disk, ".", ringBytes, nil)
	w.must(err)
	w.ring, w.next.Shape = ring, ring.Shape
	w.save()
	return w
}

func (w *writer) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *writer) save() {
	w.next.Serial++
	w.must(w.next.Save(w.disk, "."))
	w.Saved(w.next)
}

func (w *writer) trim() {
	w.next.Tail = w.next.Head
	w.save()
}

func (w *writer) add(e Entry) Position {
	w.t.Helper()
	end, ok := w.Add(&e)
	if !ok {
		w.t.Fatalf("entry of %d bytes was refused with %d bytes in use, want room", e.size(), w.Used())
	}
	return end
}

// commit adds entries to the next frame, and writes it.
func (w *writer) commit(entries ...Entry) {
	w.t.Helper()
	for _, e := range entries {
		w.add(e)
	}
	frame := w.Take()
	w.must(w.ring.Write(frame))
	w.next.Head = frame.End()
}

// replay returns the live entries on a disk, and its damage.
func (w *writer) replay(fsys disk.FS) (live []Entry, damage error) {
	r, err := Open(fsys, ".", true)
	w.must(err)
	defer r.Close()
	w.must(r.Each(func(e Entry) error {
		e.Batches = bytes.Clone(e.Batches)
		live = append(live, e)
		return nil
	}))
	return live, r.Damage
}

func (w *writer) expectLive(want ...Entry) {
	w.t.Helper()
	if got, damage := w.replay(w.disk); damage != nil || !reflect.DeepEqual(got, want) {
		w.t.Fatalf("live entries = %d, damage = %v; want the %d written ones, and no damage", len(got), damage, len(want))
	}
}

func entryOf(log string, size int) Entry {
	return Entry{Log: log, Topic: wire.TopicID{15: 7}, Base: 1 << 40, At: 1<<31 + 1, End: 1<<40 + 3, Batches: bytes.Repeat([]byte{log[0]}, size)}
}

// entryFilling returns an entry whose frame has exactly this size.
func entryFilling(frameBytes int) Entry {
	return entryOf("f", frameBytes-frameHeaderBytes-entryHeaderBytes-1)
}

func TestReaderReturnsLiveEntriesInOrderInEachLap(t *testing.T) {
	w := newWriter(t, MinBytes)
	w.expectLive()
	for round := range 8 { // three of four blocks, so the frames begin at each block
		a, b, c := entryOf("a", round), entryOf(strings.Repeat("b", 255), BlockBytes), entryFilling(BlockBytes)
		w.commit(a, b)
		w.commit(c)
		w.expectLive(a, b, c)
		w.trim()
		w.expectLive()
	}
}

func TestReaderFindsFramesBeyondItsFirstWindow(t *testing.T) {
	w := newWriter(t, windowBytes+MinBytes)
	large, small := entryOf("a", windowBytes), entryOf("b", 1)
	w.commit(large)
	w.commit(small)
	w.expectLive(large, small)
}

func TestMarkHidesOnlyEarlierEntriesOfItsLog(t *testing.T) {
	w := newWriter(t, MinBytes)
	other, later := entryOf("b", 1), entryOf("a", 3)
	w.commit(entryOf("a", 1), other)
	w.next.Marks = map[string]Position{"a": w.add(entryOf("a", 2))}
	w.save()
	w.commit(later) // in the same frame as the marked entry
	w.expectLive(other, later)
}

func TestBufferRefusesEntryThatExceedsRingOrFrame(t *testing.T) {
	for ringBytes, limit := range map[int64]int{MinBytes: MinBytes, MaxBytes: maxFrameBytes} {
		var b Buffer
		b.Saved(Checkpoint{Shape: Shape{Bytes: ringBytes}})
		for _, size := range []int{limit + 1, limit} {
			e := entryFilling(size)
			if _, ok := b.Add(&e); ok != (size == limit) {
				t.Errorf("ring of %d bytes takes a frame of %d bytes = %t, want a limit of %d", ringBytes, size, ok, limit)
			}
		}
	}
}

func TestFrameInFlightIsNotChangedByLaterEntries(t *testing.T) {
	w := newWriter(t, MinBytes)
	w.add(entryOf("a", 10))
	frame := w.Take()
	w.add(entryOf("b", 10))
	w.must(w.ring.Write(frame))
	w.expectLive(entryOf("a", 10))
}

func TestTornLastFrameIsNoDamage(t *testing.T) {
	w := newWriter(t, MinBytes)
	w.commit(entryOf("a", 10))
	w.save()
	w.add(entryOf("b", 2*BlockBytes))
	w.disk.AfterStep(w.disk.Steps()+1, nil)
	if err := w.ring.Write(w.Take()); !errors.Is(err, crashfs.ErrPowerOff) {
		t.Fatalf("Write returned %v, want a power cut before its sync", err)
	}
	whole := []Entry{entryOf("a", 10), entryOf("b", 2*BlockBytes)}
	for seed := range uint64(30) {
		live, damage := w.replay(w.disk.Crash(rand.New(rand.NewPCG(seed, 0))))
		if damage != nil || len(live) == 0 || !reflect.DeepEqual(live, whole[:len(live)]) {
			t.Errorf("power cut %d: live entries = %d, damage = %v; want 1 or 2 whole ones, and no damage", seed, len(live), damage)
		}
	}
}

func TestFlippedBitInAnyUsedByteIsDamage(t *testing.T) {
	w, e := newWriter(t, MinBytes), entryOf("a", 10)
	w.commit(e)
	w.save()
	checkpoint, err := w.disk.Stat(CheckpointFile)
	w.must(err)
	for _, part := range []struct {
		file        string
		from, bytes int64
	}{
		{CheckpointFile, 0, checkpoint.Size()},
		{RingFile, 0, ringHeaderBytes},
		{RingFile, BlockBytes, int64(frameHeaderBytes + e.size())},
	} {
		for at := part.from; at < part.from+part.bytes; at++ {
			w.must(w.disk.Rot(part.file, at))
			if _, damage := w.replay(w.disk); damage == nil {
				t.Errorf("flipped bit in byte %d of %s is not noticed, want damage", at, part.file)
			}
			w.must(w.disk.Rot(part.file, at))
		}
	}
	w.expectLive(e)
}

func TestDamagedOrMissingWitnessIsNoDamage(t *testing.T) {
	w := newWriter(t, MinBytes)
	w.commit(entryOf("a", 10))
	w.must(w.disk.Rot(witnessFile, 4)) // a much higher serial number
	w.expectLive(entryOf("a", 10))
	w.must(w.disk.Remove(witnessFile))
	w.expectLive(entryOf("a", 10))
}

func TestValueOfRecordDoesNotPassForFrame(t *testing.T) {
	w, e := newWriter(t, MinBytes), entryFilling(2*BlockBytes)
	// The second block looks like a frame of the next lap in all but the salt.
	frameHeader{length: BlockBytes, salt: w.ring.Salt + 1, start: MinBytes + BlockBytes}.seal(e.Batches[len(e.Batches)-BlockBytes:])
	w.commit(e)
	r, err := Open(w.disk, ".", true)
	w.must(err)
	if len(r.frames) != 1 || r.Damage != nil {
		t.Errorf("frames = %d, damage = %v; want 1, and no damage", len(r.frames), r.Damage)
	}
}

func TestUnreadableFileIsAnErrorAndNoEmptyJournal(t *testing.T) {
	w := newWriter(t, MinBytes)
	w.commit(entryOf("a", 10))
	w.must(w.ring.Close())
	read := func(fsys disk.FS) error {
		r, err := Open(fsys, ".", true)
		if err != nil {
			return err
		}
		defer r.Close()
		return r.Each(func(Entry) error { return nil })
	}
	whole, witness := faultfs.New(w.disk), faultfs.New(w.disk)
	w.must(read(whole))
	readWitness(witness, ".") // these calls come first, and may fail
	for _, kind := range []faultfs.Kind{faultfs.Open, faultfs.Size, faultfs.Read} {
		for n := witness.Calls(kind) + 1; n <= whole.Calls(kind); n++ {
			fsys := faultfs.New(w.disk)
			fsys.Fail(faultfs.Rule{Kind: kind, Nth: n})
			if err := read(fsys); err == nil || w.disk.OpenFiles() != 0 {
				t.Errorf("failure of %s %d: error = %v, open files = %d; want an error and 0", kind, n, err, w.disk.OpenFiles())
			}
		}
	}
}

func TestFreeSpareKeepsAllFrames(t *testing.T) {
	w := newWriter(t, MinBytes)
	w.commit(entryFilling(MinBytes))
	w.must(FreeSpare(w.disk, ".", w.ring.Shape))
	w.expectLive(entryFilling(MinBytes))
}

func TestCreateCanBeStopped(t *testing.T) {
	fsys, stop := crashfs.New(), make(chan struct{})
	close(stop)
	if _, err := Create(fsys, ".", MinBytes, stop); !errors.Is(err, ErrStopped) || fsys.OpenFiles() != 0 {
		t.Errorf("Create returned %v with %d open files, want %v and 0", err, fsys.OpenFiles(), ErrStopped)
	}
}
