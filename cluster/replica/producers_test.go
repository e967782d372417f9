package replica

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

func batch(epoch wire.ProducerEpoch, sequence wire.Sequence, count int32) Batch {
	return Batch{Producer: 42, Epoch: epoch, Sequence: sequence, Count: count, Timestamp: 1000}
}

// appended returns the state after batches were appended one after the other from offset 0.
func appended(batches ...Batch) *Producers {
	p := NewProducers()
	var base wire.Offset
	for _, b := range batches {
		p.Appended(b, base, 1000)
		base += wire.Offset(b.Count)
	}
	return p
}

func TestProducerCheckFindsDuplicatesAndGaps(t *testing.T) {
	last := wire.MaxSequence
	for _, c := range []struct {
		name      string
		known     *Producers
		b         Batch
		duplicate wire.Offset // first offset of the appended batch that b repeats, or -1 if b is no duplicate
		err       error
	}{
		{"an unknown producer may begin with any sequence (KIP-360)", NewProducers(), batch(0, 17, 1), -1, nil},
		{"the next sequence is accepted", appended(batch(0, 0, 3)), batch(0, 3, 2), -1, nil},
		{"a gap is out of order", appended(batch(0, 0, 3)), batch(0, 4, 2), -1, wire.OutOfOrderSequenceNumber},
		{"a repetition of the last batch is a duplicate", appended(batch(0, 0, 3), batch(0, 3, 2)), batch(0, 3, 2), 3, nil},
		{"an older remembered batch is a duplicate", appended(batch(0, 0, 3), batch(0, 3, 2), batch(0, 5, 1)), batch(0, 0, 3), 0, nil},
		{"a batch that ends with the same sequence but has another length is no duplicate", appended(batch(0, 0, 3)), batch(0, 1, 2), -1, wire.OutOfOrderSequenceNumber},
		{"a batch with lower sequences than the first appended batch is no duplicate", appended(batch(0, 3, 2)), batch(0, 0, 3), -1, wire.OutOfOrderSequenceNumber},
		{
			"a batch older than the remembered ones is out of order",
			appended(batch(0, 0, 1), batch(0, 1, 1), batch(0, 2, 1), batch(0, 3, 1), batch(0, 4, 1), batch(0, 5, 1)),
			batch(0, 0, 1), -1, wire.OutOfOrderSequenceNumber,
		},
		{"an older epoch is fenced", appended(batch(3, 0, 1)), batch(2, 1, 1), -1, wire.InvalidProducerEpoch},
		{"a new epoch begins with sequence 0", appended(batch(3, 0, 9)), batch(4, 0, 1), -1, nil},
		{"a new epoch with another sequence is out of order", appended(batch(3, 0, 9)), batch(4, 9, 1), -1, wire.OutOfOrderSequenceNumber},
		{"a sequence that an older epoch also had is no duplicate", appended(batch(3, 0, 9), batch(4, 0, 1)), batch(4, 1, 1), -1, nil},
		{"after the largest sequence comes 0", appended(batch(0, last-1, 2)), batch(0, 0, 5), -1, nil},
		{"the sequence may wrap inside a batch", appended(batch(0, last-1, 1)), batch(0, last, 3), -1, nil},
		{"a batch with a wrapped sequence can be a duplicate", appended(batch(0, last, 3)), batch(0, last, 3), 0, nil},
		{"the next batch continues after the wrapped sequence", appended(batch(0, last, 3)), batch(0, 2, 1), -1, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			duplicate, isDuplicate, err := c.known.Check(c.b)
			if !errors.Is(err, c.err) || (c.err == nil) != (err == nil) {
				t.Fatalf("error of Check = %v, want %v", err, c.err)
			}
			if want := c.duplicate >= 0; isDuplicate != want {
				t.Fatalf("batch is a duplicate = %v, want %v", isDuplicate, want)
			}
			if first := duplicate.LastOffset - wire.Offset(duplicate.OffsetDelta); isDuplicate && first != c.duplicate {
				t.Fatalf("first offset of the original batch = %d, want %d", first, c.duplicate)
			}
		})
	}
}

// After its connection breaks, a client repeats the batches in flight, starting with the first batch that has no reply.
func TestRetriedBatchesAreAppendedOnceAndInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := NewProducers()
		first := wire.Sequence(rapid.Int32Range(0, int32(wire.MaxSequence)).Draw(t, "first sequence"))
		var sent []Batch
		var offsets []wire.Offset // first offset of each appended batch
		next, end := first, wire.Offset(0)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			from := max(0, len(sent)-rapid.IntRange(0, 5).Draw(t, "repeated"))
			count := rapid.Int32Range(1, 100).Draw(t, "records")
			sent = append(sent, Batch{Producer: 1, Sequence: next, Count: count})
			next = next.Next(count)
			for i := from; i < len(sent); i++ {
				duplicate, isDuplicate, err := p.Check(sent[i])
				if err != nil {
					t.Fatalf("check of batch %d returned %v, want no error", i, err)
				}
				if want := i < len(offsets); isDuplicate != want {
					t.Fatalf("batch %d is a duplicate = %v, want %v", i, isDuplicate, want)
				}
				if isDuplicate {
					if got := duplicate.LastOffset - wire.Offset(duplicate.OffsetDelta); got != offsets[i] {
						t.Fatalf("first offset of batch %d = %d, want %d", i, got, offsets[i])
					}
					continue
				}
				p.Appended(sent[i], end, 1000)
				offsets = append(offsets, end)
				end += wire.Offset(sent[i].Count)
			}
			if rapid.Bool().Draw(t, "restart") {
				reloaded := NewProducers()
				reloaded.Load(p.Snapshot(), 1000)
				p = reloaded
			}
		}
	})
}

func TestSnapshotRestoresAllProducers(t *testing.T) {
	p := appended(batch(0, 0, 3), batch(0, 3, 2), batch(0, 5, 1))
	p.Appended(Batch{Producer: 7, Epoch: 2, Sequence: 0, Count: 1, Timestamp: 5}, 6, 1000)
	again := NewProducers()
	again.Load(p.Snapshot(), 1000)
	if diff := cmp.Diff(p.Snapshot(), again.Snapshot()); diff != "" {
		t.Fatalf("snapshot of the restored state (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(p.States(), again.States()); diff != "" {
		t.Fatalf("restored states (-want +got):\n%s", diff)
	}
	if p.Len() != 2 || p.States()[0].Producer != 7 || p.States()[1].LastSequence != 5 {
		t.Fatalf("states = %+v, want producer 7, and producer 42 with last sequence 5", p.States())
	}
}

func TestInactiveProducersExpire(t *testing.T) {
	p := appended(batch(0, 0, 1))
	p.Appended(Batch{Producer: 7, Count: 1, Timestamp: 5}, 1, 2000) // an old record, appended recently
	if n := p.Expire(1500); n != 1 || p.Len() != 1 || p.States()[0].Producer != 7 {
		t.Fatalf("expired producers = %d, left = %+v; want 1, and producer 7 left", n, p.States())
	}
}
