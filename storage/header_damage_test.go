package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// headerBits returns the positions of the header bits that the tests flip, each as 8*byte+bit. The bits are a sample from three fields:
// base offset, length and last offset delta. The sample always has two low bits of each field, because the header still looks
// valid after a small change. epoch_repair_test.go flips bits of the leader epoch.
func headerBits(t *testing.T) (bits []int) {
	for at, size := range map[int]int{record.BaseOffsetAt: 8, record.LengthAt: 4, record.LastOffsetDeltaAt: 4} {
		lowest := 8 * (at + size - 1)
		bits = append(bits, lowest, lowest+4)
		for bit := range storage.Sample(t, 8*size) {
			bits = append(bits, 8*at+bit)
		}
	}
	slices.Sort(bits)
	return slices.Compact(bits)
}

func (p place) flip(t *testing.T, fsys disk.FS, bit int) {
	t.Helper()
	at := p.position + int64(bit/8)
	changed := readFile(t, fsys, p.file)[at] ^ 1<<(bit%8)
	edit(t, fsys, p.file, func(f disk.File) error { _, err := f.WriteAt([]byte{changed}, at); return err })
}

// stoppedLog returns the disk of a broker that was stopped or killed, and the batches of its log.
func stoppedLog(t *testing.T, killed bool) (*crashfs.FS, []entry) {
	t.Helper()
	disk := crashfs.New()
	s := epochLog(t, disk, epochLayouts["long epochs"])
	if killed {
		found := disk.Kill()
		_ = s.dir.Close()
		return found, s.h.batches
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	return disk, s.h.batches
}

// eachPlace runs a test for the first, middle and last batch of a sealed segment and the active one, after a stop and after a kill.
func eachPlace(t *testing.T, test func(t *testing.T, killed bool, p place)) {
	for _, killed := range []bool{false, true} {
		disk, _ := stoppedLog(t, killed)
		names := segmentFiles(t, disk)
		for segment, name := range map[string]string{"sealed": names[1], "active": names[len(names)-1]} {
			for batch, p := range placesOf(t, disk, name) {
				t.Run(fmt.Sprintf("killed=%t/%s/%s", killed, segment, batch), func(t *testing.T) {
					t.Parallel()
					test(t, killed, p)
				})
			}
		}
	}
}

// readUntilDamage reads the given batches one by one, until the log reports damage. It returns an error if a read returns a wrong batch
// or no batch.
func readUntilDamage(l *storage.Log, batches iter.Seq2[int, entry]) error {
	for _, e := range batches {
		if e.base >= l.EndOffset() {
			continue
		}
		b, _, _, err := l.ReadBuffer(e.base, l.EndOffset(), 1)
		if errors.Is(err, wire.CorruptMessage) {
			return nil
		}
		if err != nil {
			return err
		}
		if b == nil {
			return fmt.Errorf("read at %d returned neither a batch nor an error", e.base)
		}
		h, _ := record.ParseHeader(b.Bytes)
		same := bytes.Equal(b.Bytes, e.bytes)
		if b.Release(); !same {
			return fmt.Errorf("read at %d returned another batch, with the base offset %d", e.base, h.BaseOffset)
		}
	}
	return nil
}

// finder looks for damage in a log that should have the given batches.
type finder func(o *reopenedLog, batches []entry) error

var finders = map[string]finder{
	"the scrubber": func(o *reopenedLog, _ []entry) error { o.dir.Scrub(); return nil },
	"a reader":     func(o *reopenedLog, batches []entry) error { return readUntilDamage(o.log, slices.All(batches)) },
	// This reader begins with the last batch. To find later batches, it relies on the damaged header before it has verified that batch.
	"a backwards reader": func(o *reopenedLog, batches []entry) error { return readUntilDamage(o.log, slices.Backward(batches)) },
}

// repair repairs a follower's log as a broker does. It opens the log, and lets find look for damage. It then truncates the log at
// the damage, and appends the missing batches of the leader. It returns an error unless the log then equals the leader's log.
func repair(t *testing.T, disk *crashfs.FS, leader []entry, compact bool, find finder) error {
	t.Helper()
	o, err := reopen(disk, func(cfg *storage.LogConfig) { cfg.Compact = compact })
	if err != nil {
		return err
	}
	if err := errors.Join(find(o, leader), o.dir.Close()); err != nil {
		return err
	}
	if o, err = reopen(disk, func(cfg *storage.LogConfig) { cfg.Compact, cfg.Refill = compact, true }); err != nil {
		return err
	}
	defer func() { _ = o.dir.Close() }()
	if !o.log.LostDurable() {
		return errors.New("the replica counts as complete, and could be elected before it has copied the damaged batch again")
	}
	for _, e := range leader {
		if e.next > o.log.EndOffset() {
			if _, err := o.log.AppendReplicated(e.bytes); err != nil {
				return err
			}
		}
	}
	var got, want []byte
	for _, name := range segmentFiles(t, disk) {
		got = append(got, readFile(t, disk, name)...)
	}
	for _, e := range leader {
		want = append(want, e.bytes...)
	}
	if !bytes.Equal(got, want) {
		return errors.New("the segments differ from the leader's")
	}
	return nil
}

// A damaged header often makes the next batch look invalid. If the repair began only with that batch, the log would keep the damaged
// one. It would then end at a wrong offset, and either skip records of the leader or refuse them.
func TestReplicaWithFlippedBitInHeaderEqualsLeaderAfterRepair(t *testing.T) {
	eachPlace(t, func(t *testing.T, killed bool, p place) {
		for name, find := range finders {
			for _, bit := range headerBits(t) {
				disk, batches := stoppedLog(t, killed)
				p.flip(t, disk, bit)
				compact := bit%8 == 0 // recovery has other rules for a log that may have gaps
				if err := repair(t, disk, batches, compact, find); err != nil {
					t.Errorf("bit %d of byte %d flipped, found by %s: %v", bit%8, bit/8, name, err)
				}
			}
		}
	})
}

func TestVerifyNamesBatchWithRaisedBaseOffset(t *testing.T) {
	fsys, _ := stoppedLog(t, false)
	p := placesOf(t, fsys, segmentFiles(t, fsys)[1])["middle"]
	p.flip(t, fsys, 8*(record.BaseOffsetAt+6))
	found, err := storage.Verify(fsys, "data")
	found = slices.DeleteFunc(found, func(d disk.Damage) bool { return d.File != p.file }) // the indexes do not match the batch either
	if err != nil || len(found) != 1 || found[0].Position != p.position {
		t.Errorf("Verify = %v, %v; want only damage at position %d of %s", found, err, p.position, p.file)
	}
}

// sizedBatch returns a batch of 128 bytes. This size is a power of two, so one flipped bit can extend a batch by exactly one other batch.
func sizedBatch(base wire.Offset, records int) entry {
	return paddedBatch(base, records, sizedBatchBytes)
}

// paddedBatch returns a batch of the given size in bytes.
func paddedBatch(base wire.Offset, records, size int) entry {
	for padding := max(size-200, 0); ; padding++ {
		var b record.Builder
		b.Reset(record.None, 0, false)
		b.Append(noon.UnixMilli(), []byte("k"), make([]byte, padding), nil)
		for range records - 1 {
			b.Append(noon.UnixMilli(), []byte("k"), nil, nil)
		}
		if batch := b.Finish(-1, -1, -1); len(batch) >= size {
			record.SetBaseOffset(batch, base)
			record.SetLeaderEpoch(batch, 1)
			return entry{base, base + wire.Offset(records), 1, batch}
		}
	}
}

const sizedBatchBytes = 128

// copiedLog returns the disk of a follower that has copied some batches into one segment, and was then stopped or killed.
func copiedLog(t *testing.T, batches []entry, killed bool) *crashfs.FS {
	t.Helper()
	disk := crashfs.New()
	o, err := reopen(disk, func(cfg *storage.LogConfig) { cfg.SegmentBytes = 1 << 20 })
	if err != nil {
		t.Fatal(err)
	}
	o.dir.Tick() // writes the boot checkpoint
	for _, e := range batches {
		if _, err := o.log.AppendReplicated(e.bytes); err != nil {
			t.Fatal(err)
		}
	}
	if killed {
		disk = disk.Kill()
	}
	_ = o.dir.Close() // fails after a kill
	return disk
}

// A damaged header can look valid, and overlap no other batch. The replica must still detect the damage.
func TestReplicaIsRepairedIfDamagedHeaderFitsItsNeighbours(t *testing.T) {
	const lowestOfOffset, lowestOfLength = 8 * (record.BaseOffsetAt + 7), 8 * (record.LengthAt + 3)
	plain := []entry{sizedBatch(0, 2), sizedBatch(2, 2), sizedBatch(4, 2), sizedBatch(6, 2)}
	compacted := []entry{sizedBatch(0, 2), sizedBatch(2, 2), sizedBatch(5, 3), sizedBatch(8, 2)}
	for name, test := range map[string]struct {
		leader        []entry
		compact       bool
		copied, batch int // number of batches that the follower has; index of the damaged one
		bit           int
		tail          []byte
	}{
		"the length includes the next batch":         {plain, false, 4, 0, lowestOfLength + 7, nil},
		"a torn tail follows a raised base offset":   {plain, false, 3, 2, lowestOfOffset + 6, make([]byte, 100)},
		"a lowered base offset closes the final gap": {compacted, true, 3, 2, lowestOfOffset, nil},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := copiedLog(t, test.leader[:test.copied], false)
			file := segmentFiles(t, fsys)[0]
			place{file: file, position: int64(test.batch * sizedBatchBytes)}.flip(t, fsys, test.bit)
			edit(t, fsys, file, func(f disk.File) error {
				_, err := f.WriteAt(test.tail, int64(test.copied*sizedBatchBytes))
				return err
			})
			if err := repair(t, fsys, test.leader, test.compact, finders["a backwards reader"]); err != nil {
				t.Error(err)
			}
		})
	}
}

// The damaged length of the first batch also covers the second batch. A read of the second batch must fail. If the read returned the
// third batch instead, a follower would silently miss records.
func TestReadDoesNotSkipBatchThatDamagedLengthIncludes(t *testing.T) {
	disk := crashfs.New()
	o, err := reopen(disk, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = o.dir.Close() }()
	for base := wire.Offset(0); base < 6; base += 2 {
		if _, err := o.log.AppendReplicated(sizedBatch(base, 2).bytes); err != nil {
			t.Fatal(err)
		}
	}
	place{file: segmentFiles(t, disk)[0]}.flip(t, disk, 8*(record.LengthAt+3)+7) // adds the size of one batch
	if _, next, _, err := o.log.ReadBuffer(2, 6, 1); !errors.Is(err, wire.CorruptMessage) {
		t.Errorf("ReadBuffer(2) = batches up to offset %d, %v; want %v", next, err, wire.CorruptMessage)
	}
}
