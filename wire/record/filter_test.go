package record

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/troupe-mq/troupe/wire"
)

// drawnLog is a log with one batch and one offset for each character of a drawing:
//
//	.     an empty batch          a, b   a record in a transaction of the producer 'a' or 'b'
//	r     a record                A, B   a marker of this producer
//	R     a large record          |      the end of a segment, which has no offset
type drawnLog struct {
	*bytes.Reader
	starts      []int // position of each batch, and of the end
	ends        []int // for each batch, the position where its segment ends
	aborted     []wire.AbortedTransaction
	reads, lent int
}

func drawLog(drawing string) *drawnLog {
	var all []byte
	l := new(drawnLog)
	for segment := range strings.SplitSeq(drawing, "|") {
		for _, c := range segment {
			batch := drawBatch(c)
			SetBaseOffset(batch, wire.Offset(len(l.starts)))
			l.starts, all = append(l.starts, len(all)), append(all, batch...)
		}
		l.ends = append(l.ends, slices.Repeat([]int{len(all)}, len(segment))...)
	}
	l.starts, l.Reader = append(l.starts, len(all)), bytes.NewReader(all)
	return l
}

func drawBatch(c rune) []byte {
	var b Builder
	var value []byte
	switch c {
	case '.':
		return (&Header{Length: minLength, Magic: Magic}).append(nil)
	case 'A', 'B':
		return EncodeMarker(wire.ProducerIdentity{Producer: wire.ProducerID(c - 'A' + 'a')}, Marker{}, 0)
	case 'a', 'b':
		b.Reset(None, 0, true)
	case 'R':
		value = make([]byte, 2*skipBytes)
	}
	b.Append(0, nil, value, nil)
	return b.Finish(wire.ProducerID(c), 0, 0)
}

func (l *drawnLog) Descriptor() (uintptr, bool) { return 0, true }
func (l *drawnLog) Release()                    { l.lent-- }

func (l *drawnLog) fetch(t *testing.T, f wire.Fetch) (wire.Records, []wire.AbortedTransaction) {
	t.Helper()
	records, aborted, err := ReadFiltered(&f, wire.Offset(len(l.ends)), func(offset wire.Offset, maxBytes int) (wire.Records, []wire.AbortedTransaction, error) {
		at, first := l.starts[offset], l.starts[offset+1]-l.starts[offset]
		if l.reads++; first > maxBytes && !f.AtLeastOne {
			return wire.Records{}, nil, nil
		}
		l.lent++
		return wire.Records{File: l, Position: int64(at), Length: min(max(maxBytes, first), l.ends[offset]-at), Remnants: true}, l.aborted, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return records, aborted
}

func TestConsumerGetsEmptyBatchOnlyAtEndOfLog(t *testing.T) {
	one := len(drawBatch('r'))
	for _, tc := range []struct {
		name, log  string
		maxBytes   int
		atLeastOne bool
		want       []wire.Offset
		sendfile   bool
	}{
		{"at the start", "..rr", 1000, true, []wire.Offset{2, 3}, true},
		{"in the middle", "r..rR.r", 1 << 20, true, []wire.Offset{0, 3, 4, 6}, false},
		{"at the end", "rr..", 1000, true, []wire.Offset{0, 1}, true},
		{"whole segments", ".|..|.r|r", 1000, true, []wire.Offset{4}, true},
		{"nothing else", "..|..", 1, true, []wire.Offset{3}, true},
		{"tiny limit", "...rr", 1, true, []wire.Offset{3}, true},
		{"before a large batch", "..Rr", 1, true, []wire.Offset{2}, true},
		{"before an incomplete batch", "r..R", 1000, true, []wire.Offset{0}, true},
		{"limit in a later segment", ".|rrr", 2 * one, false, []wire.Offset{1, 2}, true},
		{"no room", ".r", one - 1, false, nil, false},
		{"no room for a large batch", ".R", 1000, false, nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := drawLog(tc.log)
			records, _ := l.fetch(t, wire.Fetch{MaxBytes: tc.maxBytes, AtLeastOne: tc.atLeastOne})
			all, _ := io.ReadAll(l)
			var want []byte
			for _, offset := range tc.want {
				want = append(want, all[l.starts[offset]:l.starts[offset+1]]...)
			}
			if err := iotest.TestReader(io.NewSectionReader(records.File, records.Position, int64(records.Length)), want); err != nil {
				t.Errorf("answer from %q: %.200v; want the batches %v", tc.log, err, tc.want)
			}
			if got := records.File == wire.RecordFile(l); got != tc.sendfile {
				t.Errorf("answer is a part of the log's file = %t, want %t", got, tc.sendfile)
			}
			if records.Release(); l.lent != 0 {
				t.Errorf("lent files after the release = %d, want 0", l.lent)
			}
		})
	}
}

func TestTinyFetchSkipsManyEmptyBatchesWithFewReads(t *testing.T) {
	l := drawLog(strings.Repeat(".", 5000) + "r")
	if records, _ := l.fetch(t, wire.Fetch{MaxBytes: 1, AtLeastOne: true}); records.Count != 1 || l.reads > 10 {
		t.Errorf("fetch = %d records after %d reads, want 1 after at most 10", records.Count, l.reads)
	}
}

func TestFilteredBatchesCountTowardsMinBytes(t *testing.T) {
	if records, _ := drawLog("r....R").fetch(t, wire.Fetch{MaxBytes: 1000}); records.Available() != 1000 {
		t.Errorf("available bytes = %d, want the limit of 1000", records.Available())
	}
}

func TestConsumerGetsOnlyAbortedTransactionsWithRecords(t *testing.T) {
	l := drawLog("..bbBAaAbB")
	l.aborted = []wire.AbortedTransaction{{Producer: 'a'}, {Producer: 'b', FirstOffset: 1}, {Producer: 'b', FirstOffset: 8}}
	want := []wire.AbortedTransaction{{Producer: 'b', FirstOffset: 2}, {Producer: 'b', FirstOffset: 8}}
	if _, got := l.fetch(t, wire.Fetch{MaxBytes: 1000}); !slices.Equal(got, want) {
		t.Errorf("aborted transactions = %v, want %v", got, want)
	}
}

func TestFetchWithoutRemnantsReadsNoHeader(t *testing.T) {
	want := wire.Records{Length: 1000} // a read would panic, since there is no file
	got, _, err := ReadFiltered(new(wire.Fetch), 9, func(wire.Offset, int) (wire.Records, []wire.AbortedTransaction, error) { return want, nil, nil })
	if got != want || err != nil {
		t.Errorf("fetch = %+v, %v; want %+v", got, err, want)
	}
}

func TestFetchReturnsErrorAfterEmptyBatches(t *testing.T) {
	l := drawLog(".")
	_, _, err := ReadFiltered(new(wire.Fetch), 9, func(offset wire.Offset, _ int) (wire.Records, []wire.AbortedTransaction, error) {
		if offset > 0 {
			return wire.Records{}, nil, wire.CorruptMessage
		}
		l.lent++
		return wire.Records{File: l, Length: HeaderBytes, Remnants: true}, nil, nil
	})
	if !errors.Is(err, wire.CorruptMessage) || l.lent != 0 {
		t.Errorf("fetch = %v with %d lent files, want CORRUPT_MESSAGE and 0", err, l.lent)
	}
}
