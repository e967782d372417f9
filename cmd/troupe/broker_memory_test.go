package main

import "testing"

func TestOnlyIdleBrokerReturnsSpareMemory(t *testing.T) {
	const mib = 1 << 20
	for _, tc := range []struct {
		name string
		now  heapUse
		want bool
	}{
		{"idle after a load", heapUse{allocated: 2 * mib, live: 400 * mib, held: 800 * mib}, true},
		{"under load", heapUse{allocated: 50 * mib, live: 400 * mib, held: 800 * mib}, false},
		{"idle with little garbage", heapUse{allocated: 2 * mib, live: 400 * mib, held: 420 * mib}, false},
		{"idle with a small heap", heapUse{live: 40 * mib, held: 50 * mib}, false},
	} {
		if got := tc.now.hasSpare(heapUse{}); got != tc.want {
			t.Errorf("%s: memory is returned = %t, want %t", tc.name, got, tc.want)
		}
	}
	if h := readHeapUse(); h.allocated == 0 || h.held == 0 {
		t.Errorf("heap of this process = %+v, want bytes in use", h)
	}
}
