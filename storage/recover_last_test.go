package storage_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire/record"
)

// The only replica of a partition cannot copy the damaged batch again. If its log opened, new records would get wrong offsets.
func TestOnlyReplicaDoesNotOpenWithRaisedBaseOffsetOfLastBatch(t *testing.T) {
	disk, _ := stoppedLog(t, false)
	names := segmentFiles(t, disk)
	p := placesOf(t, disk, names[len(names)-1])["last"]
	p.flip(t, disk, 8*(record.BaseOffsetAt+6))
	var corrupt *storage.CorruptionError
	if _, err := openSession(disk, "boot-1", &history{}); !errors.As(err, &corrupt) || corrupt.Position != p.position {
		t.Errorf("OpenLog = %v, want a CorruptionError at position %d", err, p.position)
	}
}

// A follower that copies a compacted log appends batches after gaps. After a kill, the last of them looks like a batch with a
// damaged base offset.
func TestLastBatchAfterGapIsCopiedAgainAfterKill(t *testing.T) {
	_, batches := stoppedLog(t, false)
	compacted := []entry{batches[0], batches[2], batches[5]}
	for _, test := range []struct {
		name            string
		salvage, killed bool
		kept            int
	}{
		{"killed", true, true, 2},
		{"killed, without another replica", false, true, 3},
		{"stopped", true, false, 3},
	} {
		t.Run(test.name, func(t *testing.T) {
			disk := copiedLog(t, compacted, test.killed)
			o, err := reopen(disk, func(cfg *storage.LogConfig) { cfg.Compact, cfg.Salvage = true, test.salvage })
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = o.dir.Close() }()
			end, lost := compacted[test.kept-1].next, test.kept < len(compacted)
			if o.log.EndOffset() != end || o.log.LostDurable() != lost || o.log.Damaged() {
				t.Errorf("end offset %d, LostDurable %t, Damaged %t; want %d, %t, false", o.log.EndOffset(), o.log.LostDurable(), o.log.Damaged(), end, lost)
			}
			if got, want := asideFiles(t, disk), len(compacted)-test.kept; got != want {
				t.Errorf(".aside files = %d, want %d", got, want)
			}
			if err := o.log.LossRepaired(); err != nil || asideFiles(t, disk) > 0 {
				t.Errorf("LossRepaired = %v, and left %d .aside files; want none", err, asideFiles(t, disk))
			}
		})
	}
}

// If a kill interrupts a write, the last batch is incomplete and was not acknowledged. Any other invalid batch may have been acknowledged.
func TestReplicaStaysCompleteAfterKillOnlyIfLastBatchIsCutShort(t *testing.T) {
	batches := []entry{sizedBatch(0, 2), sizedBatch(2, 2)}
	expect := func(fsys *crashfs.FS, what string, lost bool) {
		t.Helper()
		o, err := reopen(fsys, nil)
		if err != nil {
			t.Fatal(err)
		}
		if end := o.log.EndOffset(); end != batches[0].next || o.log.LostDurable() != lost {
			t.Errorf("%s: end offset %d, LostDurable %t; want %d, %t", what, end, o.log.LostDurable(), batches[0].next, lost)
		}
		_ = o.dir.Close()
	}
	for at := range sizedBatchBytes {
		fsys := copiedLog(t, batches, true)
		edit(t, fsys, segmentFiles(t, fsys)[0], func(f disk.File) error { return f.Truncate(int64(sizedBatchBytes + at)) })
		expect(fsys, fmt.Sprintf("%d bytes of the last batch written", at), false)
		if at < record.LeaderEpochAt || at >= record.MagicAt {
			fsys = copiedLog(t, batches, true)
			place{file: segmentFiles(t, fsys)[0], position: sizedBatchBytes}.flip(t, fsys, 8*at+at%8)
			expect(fsys, fmt.Sprintf("a bit of byte %d flipped", at), true)
		}
	}
}

// A damaged length can reach beyond the end of the file, as the length of a torn write does. Recovery must still report corruption,
// because intact batches follow.
func TestBatchWithRaisedLengthIsDamagedAfterKill(t *testing.T) {
	const length, offset = 8 * (record.LengthAt + 1), 8 * (record.BaseOffsetAt + 6)
	plain := []entry{sizedBatch(0, 2), sizedBatch(2, 2), sizedBatch(4, 2)}
	compacted := []entry{sizedBatch(0, 2), sizedBatch(3, 1), sizedBatch(4, 2)}
	for name, test := range map[string]struct {
		batches []entry
		bits    []int // flipped in the second batch
	}{
		"one bit":                      {plain, []int{length}},
		"two bits and the base offset": {plain, []int{length, length + 1, offset}},
		"two bits after a gap":         {compacted, []int{length, length + 1}},
	} {
		t.Run(name, func(t *testing.T) {
			damaged := func() *crashfs.FS {
				disk := copiedLog(t, test.batches, true)
				for _, bit := range test.bits {
					place{file: segmentFiles(t, disk)[0], position: sizedBatchBytes}.flip(t, disk, bit)
				}
				return disk
			}
			var corrupt *storage.CorruptionError
			if _, err := reopen(damaged(), func(cfg *storage.LogConfig) { cfg.Salvage = false }); !errors.As(err, &corrupt) {
				t.Errorf("only replica: OpenLog = %v, want a CorruptionError", err)
			}
			o, err := reopen(damaged(), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = o.dir.Close() }()
			if end := o.log.EndOffset(); end != test.batches[0].next || !o.log.LostDurable() {
				t.Errorf("with other replicas: end offset %d, LostDurable %t; want %d, true", end, o.log.LostDurable(), test.batches[0].next)
			}
		})
	}
}

// Recovery reads the header after a batch that follows a gap. If this read fails, the batch must not count as the last one.
func TestFailedReadDuringRecoveryRemovesNoBatchOfCompactedLog(t *testing.T) {
	const large = 64 << 10 // as much as recovery reads at once, so that the next header needs another read
	batches := []entry{paddedBatch(1, 1, large), paddedBatch(3, 1, large), paddedBatch(4, 1, large)}
	for failing := 1; failing <= 20; failing++ {
		faults := faultfs.New(copiedLog(t, batches, true))
		faults.Fail(faultfs.Rule{Kind: faultfs.Read, Match: func(name string) bool { return strings.HasSuffix(name, ".log") }, Nth: failing})
		o, err := reopen(faults, func(cfg *storage.LogConfig) { cfg.Compact = true })
		if err != nil {
			if failing == 20 {
				t.Fatalf("OpenLog = %v, want fewer than %d reads", err, failing)
			}
			continue
		}
		end, lost := o.log.EndOffset(), o.log.LostDurable()
		_ = o.dir.Close()
		if end != batches[2].next || lost {
			t.Fatalf("read %d failed: end offset %d, LostDurable %t; want an error, or %d and false", failing, end, lost, batches[2].next)
		}
	}
}
