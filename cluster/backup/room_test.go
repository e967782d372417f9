package backup

import "testing"

func TestPassageShrinksWithFreeSpace(t *testing.T) {
	for _, test := range []struct{ size, share, want int64 }{{-1, -1, 24}, {1000, 500, 24}, {1000, 8, 2}, {1000, 0, 1}} {
		if got := Passage(24, test.size, test.share); got != test.want {
			t.Errorf("passage for %+v = %d", test, got)
		}
	}
}

func TestHoldWarnsBeforeDiskReachesItsReserve(t *testing.T) {
	for _, test := range []struct {
		size, free, reserve int64
		want                bool
	}{{-1, -1, 10, false}, {100, 25, 0, false}, {100, 24, 0, true}, {100, 54, 40, true}} {
		if got := HoldMayFill(test.size, test.free, test.reserve); got != test.want {
			t.Errorf("warning for %+v = %t", test, got)
		}
	}
}
