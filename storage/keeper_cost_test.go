package storage

import (
	"math"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Each closed segment gets a producer snapshot, after which the log prunes its snapshots. A busy machine cannot fail this
// test, because it compares the fastest of many short runs.
func TestPruningOfSnapshotsIsNotQuadraticInSegments(t *testing.T) {
	cost := func(segments int) time.Duration {
		l := &Log{}
		for base := range wire.Offset(segments) {
			l.segments, l.snapshots = append(l.segments, newSegment(base)), append(l.snapshots, base)
		}
		fastest := time.Duration(math.MaxInt64)
		for range 50 {
			began := time.Now()
			l.pruneSnapshots()
			fastest = min(fastest, time.Since(began))
		}
		if len(l.snapshots) != segments {
			t.Fatalf("snapshots after pruning = %d, want one for each of %d segments", len(l.snapshots), segments)
		}
		return fastest
	}
	// 64 times as many segments cost about 64 times as much if the cost is linear, and 4096 times if it is quadratic.
	if few, many := cost(100), cost(6400); many > 800*few {
		t.Errorf("pruning takes %v with 100 segments and %v with 6400, want less than 800 times as long", few, many)
	}
}
