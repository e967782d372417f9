package main

import (
	"testing"
	"time"
)

func TestSearchEndsAtMostTenPercentBelowHighestRate(t *testing.T) {
	for _, highest := range []float64{0, 130, 999, 1000, 1500, 70_000} {
		got, err := searchRate(1000, func(rate float64) (bool, error) { return rate <= highest, nil })
		if err != nil || got > highest || got*1.1 < highest {
			t.Errorf("rate of a system that sustains %v = %v, %v; want at most 10 %% less", highest, got, err)
		}
	}
}

func TestManyClientsMeasureEachRecordOnce(t *testing.T) {
	s, w := runFloor(t), smallWorkload()
	w.partitions, w.producers = 3, 10
	clients, err := startManyClients(t.Context(), s, w)
	if err != nil {
		t.Fatal(err)
	}
	defer clients.close()
	for range 2 {
		l, err := clients.offer(t.Context(), 4000, 25*time.Millisecond)
		if err != nil || l.acknowledged.N != 100 || l.consumed.N != 100 {
			t.Fatalf("latencies of 100 records = %+v, %v; want 100 for producers and 100 for consumers", l, err)
		}
	}
}

func TestSearchRepeatsFailedStep(t *testing.T) {
	steps := 0
	got, err := searchRate(1000, func(rate float64) (bool, error) {
		steps++
		return steps > 1 && rate <= 4000, nil
	})
	if got != 4000 || err != nil {
		t.Errorf("highest rate after a disturbed first step = %v, %v, want 4000", got, err)
	}
}
