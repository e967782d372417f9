package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
)

func TestPhaseCountsEachCopyAndReplicasThatLeaveISR(t *testing.T) {
	place := history.Place{Topic: "t"}
	p := &phase{moved: make(map[history.Place]bool)}
	for i, state := range []struct{ replicas, isr []int32 }{
		{[]int32{1, 2}, []int32{1, 2}},
		{[]int32{1, 2}, []int32{1, 2}},
		{[]int32{1, 3, 2}, []int32{1, 2}},
		{[]int32{1, 3}, []int32{1, 3}}, // broker 2 leaves the partition, which is no fault
		{[]int32{1, 2, 3}, []int32{1}}, // the replica moves back, and broker 3 falls behind
		{[]int32{1, 2, 3}, []int32{1}},
	} {
		p.update(placement{place: {Leader: 1, Replicas: state.replicas, ISR: state.isr}}, time.Duration(i))
	}
	if copied := (logSizes{place: {1: 100, 2: 90}}).of(p.added); copied != 200 || p.leftISR != 1 || len(p.moved) != 1 {
		t.Errorf("bytes copied = %d, replicas that left the ISR = %d, moved partitions = %d; want 200, 1 and 1", copied, p.leftISR, len(p.moved))
	}
	if p.firstChange != 2 || p.lastChange != 4 {
		t.Errorf("changes were seen from %d to %d, want from 2 to 4", p.firstChange, p.lastChange)
	}
}

func TestMixedSizesHaveFewLargePartitions(t *testing.T) {
	sizes := slices.Sorted(slices.Values(mixedSizes(900, 4e9)))
	var sum int64
	for _, size := range sizes {
		sum += size
	}
	if sum < 4e9-900 || sum > 4e9 || sizes[899] < 100*sizes[0] {
		t.Errorf("sizes from %d to %d with the sum %d, want a factor of 100 between them, and 4 GB", sizes[0], sizes[899], sum)
	}
}

func TestBalanceReportFailsBeyondEachLimit(t *testing.T) {
	for want, change := range map[string]func(*balanceReport){
		"":                  func(*balanceReport) {},
		"share of bytes":    func(r *balanceReport) { r.Brokers[0].Bytes.Has = 89 },
		"share of replicas": func(r *balanceReport) { r.Brokers[0].Replicas.Has = 111 },
		"share of leaders":  func(r *balanceReport) { r.Brokers[0].Leaders = amount{} },
		"were copied":       func(r *balanceReport) { r.Copied = 121 },
		"left an ISR":       func(r *balanceReport) { r.LeftISR = 1 },
		"as failed":         func(r *balanceReport) { r.Failed = 1 },
		"violations":        func(r *balanceReport) { r.Problems = []string{"lost"} },
		"steady load":       func(r *balanceReport) { r.MovedSteady = 1 },
		"rolling restart":   func(r *balanceReport) { r.MovedRestart = 1 },
	} {
		r := &balanceReport{Copied: 119, Necessary: 100, Brokers: []brokerShare{{1, amount{91, 100}, amount{109, 100}, amount{100, 100}}}}
		change(r)
		if err := r.failure(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("failure = %v, want %q", err, want)
		}
	}
}
