package share

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

var began = time.UnixMilli(1_800_000_000_000)

// bench is a Window (the records of a partition that a share group is processing) with a log and a share
// coordinator. The coordinator commits each write of the window at once. But if bench.manual is true, the coordinator waits
// until the test calls commit.
type bench struct {
	*testing.T
	*Window

	now     time.Time
	batches []Batch
	limit   wire.Offset
	call    Call
	answers map[Call]Answer
	write   *wire.WriteShareState // waits for its answer
	dead    []DeadLetters
	manual  bool
}

// newBench returns a bench whose log has 10 batches of 10 records.
func newBench(t *testing.T, change func(*Config)) *bench {
	t.Helper()
	b := &bench{T: t, now: began, limit: 100, answers: map[Call]Answer{}}
	for first := wire.Offset(0); first < 100; first += 10 {
		b.batches = append(b.batches, Batch{First: first, Last: first + 9})
	}
	b.open(&wire.ShareState{StartOffset: 0}, change)
	return b
}

func (b *bench) open(state *wire.ShareState, change func(*Config)) {
	c := DefaultConfig()
	if change != nil {
		change(&c)
	}
	b.Window = Open(wire.ShareKey{Group: "g"}, 1, state, 0, c)
	b.settle()
}

func (b *bench) settle() {
	for {
		e := b.Effects(b.now)
		for _, a := range e.Answers {
			b.answers[a.Call] = a
		}
		b.dead = append(b.dead, e.Dead...)
		if e.Write != nil {
			b.write = e.Write
		}
		if b.write == nil || b.manual {
			return
		}
		b.commit(nil)
	}
}

func (b *bench) commit(err error) {
	b.write = nil
	b.Written(err, b.now)
}

// fetch returns the records that a member acquires. For example, "0-9:2" means the records 0 to 9 in their second
// delivery.
func (b *bench) fetch(m wire.MemberID, records int, change ...func(*Fetch)) string {
	b.Helper()
	c := b.begin(m, records, change...)
	return b.acquired(c)
}

func (b *bench) begin(m wire.MemberID, records int, change ...func(*Fetch)) Call {
	b.call++
	from, _ := b.Next(b.now)
	f := &Fetch{Call: b.call, Member: m, From: from, Limit: b.limit, Records: records}
	for _, batch := range b.batches {
		if batch.Last >= from {
			f.Batches = append(f.Batches, batch)
		}
	}
	for _, do := range change {
		do(f)
	}
	b.Acquire(f, b.now)
	b.settle()
	return f.Call
}

func (b *bench) acquired(c Call) string {
	a, answered := b.answers[c]
	if !answered {
		return "waits"
	}
	s := ""
	for _, r := range a.Acquired {
		s += fmt.Sprintf(" %d-%d:%d", r.First, r.Last, r.Deliveries)
	}
	if a.Err != nil {
		s += " " + wire.Code(a.Err).Name()
	}
	return s[min(len(s), 1):]
}

// acknowledge returns the error code of an acknowledgement.
func (b *bench) acknowledge(m wire.MemberID, first, last wire.Offset, types ...wire.AcknowledgeType) wire.ErrorCode {
	b.call++
	b.Acknowledge(b.call, m, []wire.AcknowledgedRecords{{First: first, Last: last, Types: types}}, b.now)
	b.settle()
	return wire.Code(b.answers[b.call].Err)
}

// done acknowledges records of the member "a".
func (b *bench) done(first, last wire.Offset, t wire.AcknowledgeType) {
	b.Helper()
	check(b.T, "acknowledgement", b.acknowledge("a", first, last, t), wire.None)
}

func (b *bench) pass(d time.Duration) {
	b.now = b.now.Add(d)
	b.Tick(b.now)
	b.settle()
}

func check[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

// verify checks that the spans of a window are sorted and complete, and that its counts are right.
func (w *Window) verify() error {
	var spans []span
	w.ranges.each(0, never, func(s span) { spans = append(spans, s) })
	at, counts, locks := w.start, [wire.ShareArchived + 1]int{}, map[int32]int{}
	for i, s := range spans {
		if s.first != at || s.end <= s.first {
			return fmt.Errorf("span %d begins at %d, want %d: %+v", i, s.first, at, spans)
		}
		if i > 0 && spans[i-1].status == s.status {
			return fmt.Errorf("spans %d and %d have the same status: %+v", i-1, i, spans)
		}
		at = s.end
		counts[s.state] += s.records()
		if s.state == wire.ShareAcquired {
			locks[s.member] += s.records()
		}
	}
	if at != w.end || counts != w.counts {
		return fmt.Errorf("the spans end at %d with counts %v, want %d with %v", at, counts, w.end, w.counts)
	}
	for i, h := range w.members.list {
		if h.locks != locks[int32(i)] || (h.locks == 0) != slices.Contains(w.members.free, int32(i)) {
			return fmt.Errorf("member %d has %d records, want %d", i, h.locks, locks[int32(i)])
		}
	}
	return nil
}
