package storage_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestPowerCutDuringResetLeavesNoEmptyLogWithoutItsProducers(t *testing.T) {
	want := []wire.ProducerBatch{{Producer: 5, LastOffset: 699, CurrentTxnStart: wire.NoOffset}}
	resets := 0
	for step, ended := int64(1), false; !ended; step++ {
		disk := crashfs.New()
		s, err := openSession(disk, "boot-1", &history{})
		if err == nil {
			err = steps(s.replicating(1, 9, 0, 1), s.sync, s.tick)
		}
		if err != nil {
			t.Fatal(err)
		}
		disk.AfterStep(disk.Steps()+step, nil)
		s.log.RequestReset(700, storage.EncodeProducers(want))
		ended = (<-s.truncated).Err == nil
		_ = s.dir.Close()
		for seed := range uint64(4) {
			s, err := openSession(disk.Crash(rand.New(rand.NewPCG(seed, 0))), "boot-2", &history{})
			if err != nil {
				t.Fatalf("step %d: %v", step, err)
			}
			var got []wire.ProducerBatch
			err = s.log.RecoverProducers(func(loaded []wire.ProducerBatch) { got = loaded }, func(record.Header, *record.Marker) {})
			for i := range got {
				got[i].AppendedAt = 0 // a reset has no append times, so recovery has added them
			}
			reset := s.log.EndOffset() == 700
			if err != nil || reset != slices.Equal(got, want) {
				t.Errorf("step %d: log ends at %d with the producers %v, %v; want %v exactly at 700", step, s.log.EndOffset(), got, err, want)
			}
			if _ = s.dir.Close(); reset {
				resets++
			}
		}
	}
	if resets == 0 {
		t.Error("no power cut has left the empty log")
	}
}
