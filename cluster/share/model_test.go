package share

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// TestWindowMatchesModel compares a window with a model that has one entry for each record.
func TestWindowMatchesModel(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		b := newBench(t, nil)
		owner, deliveries := map[wire.Offset]wire.MemberID{}, map[wire.Offset]int16{}
		final := map[wire.Offset]bool{}
		for range 200 {
			m := wire.MemberID([]string{"a", "b", "c"}[r.IntN(3)])
			switch r.IntN(6) {
			case 0, 1:
				c := b.begin(m, 1+r.IntN(25), func(f *Fetch) { f.Exact = r.IntN(2) == 0 })
				for _, got := range b.answers[c].Acquired {
					for o := got.First; o <= got.Last; o++ {
						if owner[o] != "" || final[o] || got.Deliveries != deliveries[o]+1 {
							t.Fatalf("seed %d: record %d was delivered to %q with delivery count %d; in the model, its owner is %q, its delivery count %d, and final = %v",
								seed, o, m, got.Deliveries, owner[o], deliveries[o], final[o])
						}
						owner[o], deliveries[o] = m, got.Deliveries
					}
				}
			case 2, 3:
				first := wire.Offset(r.IntN(100))
				last := min(first+wire.Offset(r.IntN(8)), 99)
				kind := wire.AcknowledgeType(r.IntN(5))
				valid := true
				for o := max(first, b.start); o <= last; o++ {
					valid = valid && owner[o] == m
				}
				if code := b.acknowledge(m, first, last, kind); valid != (code == wire.None) {
					t.Fatalf("seed %d: acknowledgement of %d to %d by %q = %v, want valid: %v", seed, first, last, m, code, valid)
				}
				for o := first; valid && kind != renew && o <= last; o++ {
					if owner[o] == m {
						owner[o] = ""
						final[o] = kind != release || deliveries[o] == 5
					}
				}
			case 4:
				b.Release(m, b.now)
				b.settle()
				for o, has := range owner {
					if has == m {
						owner[o], final[o] = "", deliveries[o] == 5
					}
				}
			case 5:
				state := b.State()
				b.open(&state, nil)
				for o, has := range owner {
					if has != "" {
						owner[o] = "" // the next leader may deliver the records again, unless they were delivered 5 times
					}
				}
			}
			if err := b.verify(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

func TestLargeWindowUsesLessThanTwoMiB(t *testing.T) {
	measure := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := measure()
	b := alternating(10_000)
	used := measure() - before
	t.Logf("%d records in flight in %d spans use %d KiB", b.Figures().Acquired, b.ranges.spans(), used>>10)
	if b.Figures().Acquired != 10_000 || used > 2<<20 {
		t.Errorf("%d records in flight use %d bytes, want 10,000 in less than 2 MiB", b.Figures().Acquired, used)
	}
	runtime.KeepAlive(b)
}

// alternating returns a window in which every second record is acquired. Such a window needs the most memory for this
// number of acquired records.
func alternating(acquired int) *Window {
	c := DefaultConfig()
	c.MaxLocks = 3 * acquired
	w := Open(wire.ShareKey{Group: "g"}, 1, &wire.ShareState{}, 0, c)
	end := wire.Offset(2 * acquired)
	w.Acquire(&Fetch{Call: 1, Member: "a", Batches: []Batch{{0, end - 1, false}}, Limit: end, Records: int(end)}, began)
	w.Effects(began)
	w.Written(nil, began)
	w.Effects(began)
	list := make([]wire.AcknowledgedRecords, 0, acquired)
	for o := wire.Offset(1); o < end; o += 2 {
		list = append(list, wire.AcknowledgedRecords{First: o, Last: o, Types: []wire.AcknowledgeType{accept}})
	}
	w.Acknowledge(2, "a", list, began)
	w.Effects(began)
	w.Written(nil, began)
	w.Effects(began)
	return w
}

// BenchmarkFetch measures the fetch and the acknowledgement of a batch with 100 records, while the window has either 0 or 10,000 other acquired
// records.
func BenchmarkFetch(b *testing.B) {
	for _, c := range []struct {
		name     string
		acquired int
	}{{"Alone", 0}, {"Beside10000", 10_000}} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			w := alternating(c.acquired)
			now := began
			for b.Loop() {
				from, _ := w.Next(now)
				w.Acquire(&Fetch{Call: 1, Member: "b", From: from, Batches: []Batch{{from, from + 99, false}}, Limit: from + 100, Records: 100}, now)
				w.Effects(now)
				w.Written(nil, now)
				w.Acknowledge(2, "b", []wire.AcknowledgedRecords{{First: from, Last: from + 99, Types: []wire.AcknowledgeType{accept}}}, now)
				w.Effects(now)
				w.Written(nil, now)
				w.Effects(now)
				now = now.Add(time.Microsecond)
			}
		})
	}
}
