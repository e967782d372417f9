package storage_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire/slow"
)

// reopenedLog is a log that was opened again after damage was found in it.
type reopenedLog struct {
	dir         *storage.Dir
	log         *storage.Log
	damageCalls int // number of calls of LogConfig.Damaged
}

func reopen(fsys disk.FS, tune func(*storage.LogConfig)) (*reopenedLog, error) {
	o := &reopenedLog{}
	var err error
	if o.dir, err = storage.OpenDir(fsys, "data", dirConfig("boot-1"), nopLogger()); err != nil {
		return nil, err
	}
	cfg := storage.DefaultLogConfig()
	cfg.SegmentBytes, cfg.IndexIntervalBytes, cfg.Fsync = 1200, 150, false
	cfg.Salvage = true
	cfg.Damaged = func() { o.damageCalls++ }
	if tune != nil {
		tune(&cfg)
	}
	if o.log, err = o.dir.OpenLog(crashRef, cfg); err != nil {
		_ = o.dir.Close()
		return nil, err
	}
	return o, nil
}

func refilling(cfg *storage.LogConfig) { cfg.Refill = true }

// damagedLog returns a closed log in which the scrubber has found a damaged batch, the first one of a segment.
func damagedLog(t *testing.T) (w *trustedLog, damaged entry) {
	t.Helper()
	w = openTrustedLog(t, nil)
	damaged = w.first(w.sealed[1])
	if err := w.disk.Rot(w.sealed[1], 80); err != nil {
		t.Fatal(err)
	}
	w.dir.Scrub()
	if !w.log.Damaged() {
		t.Fatal("Damaged() after the scrubber read a damaged segment = false, want true")
	}
	if err := w.dir.Close(); err != nil {
		t.Fatal(err)
	}
	return w, damaged
}

func asideFiles(t *testing.T, fsys disk.FS) (n int) {
	t.Helper()
	entries, err := fsys.ReadDir("data/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".aside") {
			n++
		}
	}
	return n
}

// With LogConfig.Refill, OpenLog moves the damaged batch and all later ones to .aside files. The files are kept until the
// same records are appended again.
func TestDamagedLogIsRefilledFromDamagedBatch(t *testing.T) {
	w, damaged := damagedLog(t)
	end := w.h.batches[len(w.h.batches)-1].next

	o, err := reopen(w.disk, nil)
	if err != nil {
		t.Fatal(err)
	}
	if !o.log.Damaged() || o.log.LostDurable() || o.log.EndOffset() != end {
		t.Fatalf("log without Refill: Damaged %t, LostDurable %t, end offset %d; want true, false, %d", o.log.Damaged(), o.log.LostDurable(), o.log.EndOffset(), end)
	}
	if err := o.dir.Close(); err != nil {
		t.Fatal(err)
	}

	if o, err = reopen(w.disk, refilling); err != nil {
		t.Fatal(err)
	}
	if o.log.Damaged() || !o.log.LostDurable() || o.log.EndOffset() != damaged.base {
		t.Fatalf("log with Refill: Damaged %t, LostDurable %t, end offset %d; want false, true, %d", o.log.Damaged(), o.log.LostDurable(), o.log.EndOffset(), damaged.base)
	}
	most := asideFiles(t, w.disk)
	var whole []byte
	for i, e := range w.h.batches {
		whole = append(whole, e.bytes...)
		if e.base < damaged.base {
			continue
		}
		if _, err := o.log.AppendReplicated(e.bytes); err != nil {
			t.Fatal(err)
		}
		if i == len(w.h.batches)-2 {
			o.dir.Tick() // requests a sync
			for o.log.FlushedOffset() < o.log.EndOffset() {
				o.dir.Tick()
			}
			o.dir.Tick()
			o.dir.Tick() // removes the .aside files whose records were appended again
			if left := asideFiles(t, w.disk); left == 0 || left >= most {
				t.Errorf(".aside files after all batches except the last were appended again = %d, want 1 to %d", left, most-1)
			}
		}
	}
	if err := o.log.LossRepaired(); err != nil {
		t.Fatal(err)
	}
	if left := asideFiles(t, w.disk); left != 0 || o.log.LostDurable() || !bytes.Equal(readBack(t, o.log), whole) {
		t.Errorf("log after the refill: %d .aside files, LostDurable %t; want 0, false and the same batches as before the damage", left, o.log.LostDurable())
	}
	if err := o.dir.Close(); err != nil {
		t.Fatal(err)
	}
}

// The damaged part may have a tombstone that the other replicas have already removed. If the log kept the part before the damage,
// it could keep a value that this tombstone had deleted.
func TestDamagedCompactedLogIsRefilledFromStart(t *testing.T) {
	w, _ := damagedLog(t)
	o, err := reopen(w.disk, func(cfg *storage.LogConfig) { cfg.Refill, cfg.Compact = true, true })
	if err != nil {
		t.Fatal(err)
	}
	if o.log.EndOffset() != 0 || !o.log.LostDurable() {
		t.Errorf("end offset = %d, LostDurable %t; want 0, true", o.log.EndOffset(), o.log.LostDurable())
	}
	if err := o.dir.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestLogIsNotDamagedAfterDeletionOfDamagedSegment(t *testing.T) {
	w, damaged := damagedLog(t)
	o, err := reopen(w.disk, nil)
	if err != nil {
		t.Fatal(err)
	}
	o.dir.Tick()
	calls := o.damageCalls
	if err := o.log.AdvanceStart(baseOfFile(t, w.sealed[2])); err != nil {
		t.Fatal(err)
	}
	o.dir.Tick()
	if o.log.Damaged() || o.damageCalls != calls+1 {
		t.Errorf("log without the damaged batch at %d: Damaged %t, %d calls of LogConfig.Damaged; want false, 1", damaged.base, o.log.Damaged(), o.damageCalls-calls)
	}
	if err := o.dir.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := w.disk.Stat("data/orders-0/damaged"); err == nil {
		t.Error("the file with the damaged positions exists after the deletion of the damaged segment, want it removed")
	}
}

// An operator has restored the right bytes while the broker was stopped.
func TestDamagedLogRepairedByOperatorIsKept(t *testing.T) {
	w, damaged := damagedLog(t)
	edit(t, w.disk, w.sealed[1], func(f disk.File) error { _, err := f.WriteAt(damaged.bytes, 0); return err })
	o, err := reopen(w.disk, refilling)
	if err != nil {
		t.Fatal(err)
	}
	if o.log.Damaged() || o.log.LostDurable() {
		t.Errorf("repaired log: Damaged %t, LostDurable %t; want false, false", o.log.Damaged(), o.log.LostDurable())
	}
	if err := o.dir.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDamageIsSetAsideDespitePowerCut(t *testing.T) {
	slow.Test(t)
	for n := int64(1); ; n++ {
		w, damaged := damagedLog(t)
		before := w.disk.Steps()
		w.disk.AfterStep(before+n, nil)
		if o, err := reopen(w.disk, refilling); err == nil {
			_ = o.dir.Close()
		}
		for seed := range uint64(4) {
			t.Run(fmt.Sprintf("step=%d/seed=%d", n, seed), func(t *testing.T) {
				o, err := reopen(w.disk.Crash(rand.New(rand.NewPCG(uint64(n), seed))), refilling)
				if err != nil {
					t.Fatal(err)
				}
				if o.log.EndOffset() != damaged.base || !o.log.LostDurable() || o.log.Damaged() {
					t.Errorf("end offset = %d, LostDurable %t, Damaged %t; want %d, true, false", o.log.EndOffset(), o.log.LostDurable(), o.log.Damaged(), damaged.base)
				}
				if err := o.dir.Close(); err != nil {
					t.Fatal(err)
				}
			})
		}
		if w.disk.Steps() < before+n {
			break // opening the log took fewer than n steps, so each step was tried
		}
	}
}
