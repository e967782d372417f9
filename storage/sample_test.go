package storage

import (
	"flag"
	"hash/crc32"
	"iter"
	"testing"
)

var thorough = flag.Bool("thorough", false, "try all seeds, crash points and failing disk calls, not only a sample of them")

// Sample returns the numbers below n that a test tries: all with -thorough, and otherwise a twentieth of them, but at most 12.
// The distance between neighbouring numbers is always the same. The first number depends on the name of the test, so each
// run tries the same numbers.
func Sample(t *testing.T, n int) iter.Seq[int] {
	t.Helper()
	first, stride := 0, 1
	if !*thorough {
		stride = max(20, (n+11)/12)
		first = int(crc32.ChecksumIEEE([]byte(t.Name())) % uint32(min(stride, n)))
	}
	return func(yield func(int) bool) {
		for i := first; i < n; i += stride {
			if !yield(i) {
				return
			}
		}
	}
}
