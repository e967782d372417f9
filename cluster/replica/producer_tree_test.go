package replica

import (
	"maps"
	"runtime"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

// shortLived returns producers with one batch each. The id of a producer is also the offset and the time of its batch.
func shortLived(n int) *Producers {
	p := NewProducers()
	for i := 1; i <= n; i++ {
		p.Appended(Batch{Producer: wire.ProducerID(i), Count: 1}, wire.Offset(i), int64(i))
	}
	return p
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// owned returns the number of producers that were written since the last Freeze.
func (p *Producers) owned() (n int) {
	for _, known := range p.root.appendAll(nil) {
		if known.generation == p.generation {
			n++
		}
	}
	return n
}

func TestNoStepGrowsWithTheProducers(t *testing.T) {
	const producers = 20_000
	const longestPath = 9
	p := shortLived(producers)
	if bytes := allocatedBy(func() { p.Freeze() }); bytes > producers {
		t.Errorf("Freeze has allocated %d bytes, want less than one for each producer", bytes)
	}
	p.Appended(Batch{Producer: producers, Sequence: 1, Count: 1}, producers+1, producers)
	if n := p.owned(); n > longestPath {
		t.Errorf("an append after Freeze has copied %d producers, want at most %d", n, longestPath)
	}
	p.Freeze()
	if _, more := p.ExpireSome(1); more || p.owned() != 0 {
		t.Errorf("an expiry without expired producers has visited %d, and has more work: %t; want 0 and false", p.owned(), more)
	}
	calls := 0
	for more := true; more; calls++ {
		var expired int
		if expired, more = p.ExpireSome(producers); expired > expirySteps {
			t.Fatalf("one step has expired %d producers, want at most %d", expired, expirySteps)
		}
	}
	if most := 2 * producers / expirySteps; p.Len() != 1 || calls > most {
		t.Errorf("%d producers are left after %d steps, want 1 after at most %d", p.Len(), calls, most)
	}
}

func TestSnapshotKeepsTheTimesOfAppends(t *testing.T) {
	snapshot := shortLived(3).Snapshot()
	snapshot[0].AppendedAt = 0
	again := NewProducers()
	again.Load(snapshot, 1000)
	if n := again.Expire(3); n != 1 || again.lookUp(2) != nil {
		t.Errorf("expired producers = %d, left = %+v; want only producer 2 expired, since producer 1 has no time", n, again.States())
	}
}

func TestTreeMatchesMapAndFrozenSetsNeverChange(t *testing.T) {
	type modelled struct {
		at    int64
		start wire.Offset
	}
	rapid.Check(t, func(t *rapid.T) {
		p := NewProducers()
		model := map[wire.ProducerID]modelled{}
		end := wire.Offset(0)
		frozen := map[ProducerSet][]wire.ProducerBatch{}
		shift := rapid.SampledFrom([]int{0, 57}).Draw(t, "shift") // ids with equal low bits give the longest paths
		for range 150 {
			id := wire.ProducerID(rapid.Int64Range(0, 40).Draw(t, "producer") << shift)
			at := rapid.Int64Range(1, 50).Draw(t, "time") // the clock may be set back
			start := wire.NoOffset
			if known, ok := model[id]; ok {
				start = known.start
			}
			switch step := rapid.IntRange(0, 9).Draw(t, "step"); step {
			case 9:
				frozen[p.Freeze()] = p.Snapshot()
			case 8:
				p.Expire(at)
				maps.DeleteFunc(model, func(_ wire.ProducerID, m modelled) bool { return m.at < at && m.start == wire.NoOffset })
			case 7, 6:
				p.Ended(Marker{Producer: id}, end, at)
				model[id] = modelled{at, wire.NoOffset}
			default:
				p.Appended(Batch{Producer: id, Sequence: wire.Sequence(end), Count: 1, Transactional: step == 5}, end, at)
				if step == 5 && start == wire.NoOffset {
					start = end
				}
				model[id] = modelled{at, start}
			}
			end++
			open := 0
			for id, want := range model {
				if got := p.lookUp(id); got == nil || (modelled{got.lastSeen, got.currentTxnStart}) != want {
					t.Fatalf("producer %d = %+v, want %+v", id, got, want)
				}
				if want.start != wire.NoOffset && want.start < end/2 {
					open++
				}
			}
			if got := len(p.OpenBelow(end / 2)); got != open || p.Len() != len(model) {
				t.Fatalf("%d producers with %d old transactions, want %d with %d", p.Len(), got, len(model), open)
			}
		}
		for set, want := range frozen {
			if got := set.Snapshot(); !slices.Equal(got, want) {
				t.Fatalf("frozen producers = %+v, want %+v", got, want)
			}
		}
	})
}
