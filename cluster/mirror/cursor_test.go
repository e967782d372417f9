package mirror

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// batch returns a batch of the source with one record for each letter.
func batch(base wire.Offset, letters string) []byte {
	var b record.Builder
	for i := range letters {
		b.Append(1, nil, []byte{letters[i]}, nil)
	}
	encoded := b.Finish(1, 0, wire.Sequence(base))
	record.SetBaseOffset(encoded, base)
	record.SetLeaderEpoch(encoded, sourceEpoch)
	return encoded
}

// copied returns a batch as the local log has it.
func copied(base wire.Offset, letters string) []byte {
	b := batch(base, letters)
	record.SetLeaderEpoch(b, localEpoch)
	return b
}

// emptied returns a batch after compaction has removed its records.
func emptied(b []byte) []byte {
	h, _ := record.ParseHeader(b)
	var w record.Rewriter
	w.Reset(h, record.NoTimestamp)
	return w.Finish()
}

func withByte(b []byte, at int, value byte) []byte {
	b[at] = value
	return b
}

func answer(batches ...[]byte) Fetched { return Fetched{Batches: slices.Concat(batches...), End: 20} }

// logToTen returns a log whose last batch has the offsets 8 and 9.
func logToTen() Log {
	last, _ := record.ParseHeader(copied(8, "ab"))
	return Log{LeaderEpoch: localEpoch, Start: 4, End: 10, Last: &last}
}

func located(state Partition, log Log) *Cursor {
	state.Began = start
	c := NewCursor(Place{Topic: "t", ID: sourceID}, state, log)
	c.Locate(newScene().survey)
	return c
}

// copying returns a cursor that has compared logToTen with the source.
func copying(state Partition) *Cursor {
	c := located(state, logToTen())
	feed(c, answer(batch(8, "ab")), 0)
	return c
}

// feed gives a cursor an answer, some time after the start. The topic keeps tombstones for an hour.
func feed(c *Cursor, a Fetched, after time.Duration) Effects {
	return searchInVain(c, c.Fetched(&a, start.Add(after), start.Add(after), time.Hour))
}

// searchInVain ends a search that has begun, without a common batch.
func searchInVain(c *Cursor, e Effects) Effects {
	for c.Step() == Reading {
		e = c.Read(nil, nil)
	}
	if c.Step() == Tracing {
		e = c.Traced(c.LocalOffset())
	}
	return e
}

func report(c *Cursor, after time.Duration) (p wire.PulledPartition) {
	c.Describe(&p, start.Add(after))
	return p
}

func TestCursorLocatesOnlyLeaderOfSameTopic(t *testing.T) {
	for problem, change := range map[string]func(*SourceTopic){
		"has deleted the topic, or": func(s *SourceTopic) { s.Name = "u" },
		"created it again":          func(s *SourceTopic) { s.ID = localID },
		"not ready":                 func(s *SourceTopic) { s.Err = wire.Errorf(wire.LeaderNotAvailable, "not ready") },
		"not have this partition":   func(s *SourceTopic) { s.Partitions = nil },
		"no leader":                 func(s *SourceTopic) { s.Partitions[0].Leader.Broker = wire.NoBroker },
	} {
		c, s := NewCursor(Place{Topic: "t", ID: sourceID}, Partition{}, logToTen()), newScene().survey
		change(&s.Topics[0])
		says(t, "problem", Text(c.Locate(s).Problem), problem)
		equal(t, problem+": step", c.Step(), Locating)
	}
	equal(t, "step of a stopped partition", NewCursor(Place{}, Partition{Stop: Stop{Why: "lost"}}, Log{}).Step(), Ended)
}

func TestCursorComparesLastBatchBeforeItCopies(t *testing.T) {
	otherProducer := batch(8, "ab")
	record.SetProducer(otherProducer, 2, 0, 8)
	for name, tc := range map[string]struct {
		answer Fetched
		step   Step
		stop   string
	}{
		"same batch":             {answer(batch(8, "ab"), batch(10, "c")), Copying, ""},
		"after an earlier batch": {answer(batch(7, "z"), batch(8, "ab")), Copying, ""},
		"only its header":        {answer(batch(8, "ab")[:record.HeaderBytes]), Copying, ""},
		"rewritten":              {answer(emptied(batch(8, "ab"))), Copying, ""},
		"removed by compaction":  {answer(batch(12, "c")), Copying, ""},
		"no batch":               {answer(), Comparing, ""},
		"part of a header":       {answer(batch(8, "ab")[:20]), Comparing, ""},
		"part of an earlier one": {answer(batch(7, "z")[:65]), Comparing, ""},
		"other records":          {answer(batch(8, "ax")), Ended, "lost records, within the offsets 4 to 9"},
		"other offsets":          {answer(emptied(batch(8, "abc"))), Ended, "lost records"},
		"other producer":         {answer(emptied(otherProducer)), Ended, "lost records"},
		"epoch ends earlier":     {Fetched{Diverging: &wire.EpochEnd{EndOffset: 4}}, Ended, "offsets 4 to 9"},
		"shorter source":         {Fetched{End: 9}, Bounding, ""},
		"out of range":           {Fetched{Err: wire.OffsetOutOfRange}, Bounding, ""},
		"election":               {Fetched{Err: wire.FencedLeaderEpoch}, Locating, ""},
	} {
		c := located(Partition{}, logToTen())
		equal(t, "offset of the fetch", c.Fetch().Offset, 9)
		e := feed(c, tc.answer, 0)
		equal(t, name+": step, bytes, differs", []any{c.Step(), len(e.Batches), e.Stop.Differs}, []any{tc.step, 0, tc.stop != ""})
		says(t, name+": stop", e.Stop.Why, tc.stop)
	}
}

func TestCursorCopiesWholeBatchesWithLocalEpoch(t *testing.T) {
	for name, tc := range map[string]struct {
		answer Fetched
		want   []byte
		next   wire.Offset
		stop   string
	}{
		"no batch":              {answer(), nil, 10, ""},
		"gap":                   {answer(batch(10, "c"), batch(15, "de")), slices.Concat(copied(10, "c"), copied(15, "de")), 17, ""},
		"no records":            {answer(emptied(batch(10, "cd"))), emptied(copied(10, "cd")), 12, ""},
		"partial batch":         {answer(batch(10, "c"), batch(11, "d")[:65]), copied(10, "c"), 11, ""},
		"only a part":           {answer(batch(10, "c")[:65]), nil, 10, ""},
		"known batch":           {answer(batch(8, "ab"), batch(10, "c")), copied(10, "c"), 11, ""},
		"repeated batch":        {answer(batch(10, "c"), batch(10, "c")), copied(10, "c"), 11, ""},
		"later damage":          {answer(batch(10, "c"), withByte(batch(11, "d"), record.CountAt, 1)), copied(10, "c"), 11, ""},
		"damage":                {answer(withByte(batch(10, "c"), record.CountAt, 1)), nil, 10, "offset 10 is damaged"},
		"wrong checksum":        {answer(withByte(batch(10, "c"), record.HeaderBytes, 0)), nil, 10, "offset 10 is damaged"},
		"last offset overflows": {answer(batch(math.MaxInt64, "cd")), nil, 10, "offset 10 is damaged"},
		"wide gap":              {answer(batch(1<<32, "c")), nil, 10, "follows a gap"},
		"old format":            {answer(withByte(batch(10, "c"), record.MagicAt, 1)), nil, 10, "before Kafka 0.11"},
		"overlap":               {answer(batch(9, "bc")), nil, 10, "lost records"},
	} {
		c := copying(Partition{})
		e := feed(c, tc.answer, 0)
		equal(t, name+": batches", e.Batches, tc.want)
		equal(t, name+": next fetch", c.Fetch(), Fetch{c.Place(), tc.next, sourceEpoch, PartitionBytes})
		says(t, name+": stop", e.Stop.Why, tc.stop)
	}
}

func TestComparisonStopsAtBatchInOldFormat(t *testing.T) {
	e := feed(located(Partition{}, logToTen()), answer(withByte(batch(8, "ab"), record.MagicAt, 1)), 0)
	says(t, "stop", e.Stop.Why, "before Kafka 0.11")
	equal(t, "unreadable, differs", []bool{e.Stop.Unreadable, e.Stop.Differs}, []bool{true, false})
}

func TestCursorAppendsNoMoreThanLargestBatchAtOnce(t *testing.T) {
	next := batch(10, "c")
	h, _ := record.ParseHeader(next)
	full := run{batches: make([]byte, wire.LargestBatchBytes-len(next), wire.LargestBatchBytes)}
	equal(t, "batch that just fits", full.check(&h, next, 10), nil)
	full.batches = append(full.batches, 0)
	err := full.check(&h, next, 10)
	equal(t, "batch with one byte too many", wire.Code(err), wire.MessageTooLarge)
	says(t, "stop if that is the first batch", copying(Partition{}).unreadable(err).Stop.Why, "larger than 60 MiB")
}

func TestCursorOmitsEpochThatSourceMayNotKnowUntilNextBatch(t *testing.T) {
	c := copying(Partition{})
	feed(c, Fetched{Err: wire.OffsetOutOfRange}, 0)
	c.Bounded(Bounds{End: 20}, start)
	c.Locate(newScene().survey)
	equal(t, "epoch after the source has refused an offset in its range", c.Fetch().LastEpoch, wire.NoEpoch)
	feed(c, answer(batch(8, "ab")), 0)
	feed(c, answer(batch(10, "c")), 0)
	equal(t, "epoch after the next batch", c.Fetch().LastEpoch, sourceEpoch)
}

func TestCursorIsNoLongerLateOnceItHasCaughtUp(t *testing.T) {
	c := copying(Partition{Overdue: true})
	feed(c, Fetched{End: 10}, 0)
	c.Committed(10)
	equal(t, "batches after a gap", feed(c, answer(batch(11, "c")), time.Second).Batches, copied(11, "c"))
}

func TestTimeForFirstCopyBeginsWithFirstBatch(t *testing.T) {
	c := located(Partition{Overdue: true}, Log{LeaderEpoch: localEpoch})
	feed(c, answer(batch(0, "a")), 2*time.Hour)
	equal(t, "batches after a gap", feed(c, answer(batch(5, "b")), 2*time.Hour+time.Second).Batches, copied(5, "b"))
}

func TestLateCursorStopsOnlyIfCompactionHasRemovedRecords(t *testing.T) {
	caughtUp := func(end wire.Offset) *Cursor { return copying(Partition{CaughtUp: Mark{start.Add(time.Hour), end}}) }
	for name, tc := range map[string]struct {
		cursor *Cursor
		batch  []byte
		stops  bool
	}{
		"complete batch":          {copying(Partition{}), batch(10, "c"), false},
		"gap":                     {copying(Partition{}), batch(11, "c"), true},
		"rewritten batch":         {copying(Partition{}), emptied(batch(10, "c")), true},
		"empty log":               {located(Partition{}, Log{}), batch(11, "c"), false},
		"caught up meanwhile":     {caughtUp(10), batch(11, "c"), false},
		"overdue":                 {copying(Partition{CaughtUp: Mark{start.Add(time.Hour), 10}, Overdue: true}), batch(11, "c"), true},
		"after a short drill":     {copying(Partition{Inherited: Mark{start.Add(time.Hour), 10}}), batch(11, "c"), false},
		"shortened in the drill":  {copying(Partition{Inherited: Mark{start.Add(time.Hour), 11}}), batch(11, "c"), true},
		"within the margin":       {copying(Partition{CaughtUp: Mark{start.Add(time.Minute), 10}}), batch(11, "c"), true},
		"log is behind that mark": {caughtUp(11), batch(11, "c"), true},
	} {
		e := feed(tc.cursor, answer(tc.batch), time.Hour)
		got := []bool{strings.Contains(e.Stop.Why, "delete.retention.ms"), e.Batches == nil, e.Stop.Differs}
		equal(t, name+": stops, appends nothing, differs", got, []bool{tc.stops, tc.stops, false})
	}
}

func TestCursorRestartsOnlyIfRetentionHasPassedIt(t *testing.T) {
	for name, tc := range map[string]struct {
		bounds  Bounds
		step    Step
		restart wire.Offset
	}{
		"error":              {Bounds{Start: 11, End: 20, Err: wire.FencedLeaderEpoch}, Locating, 0},
		"offset is in range": {Bounds{Start: 9, End: 20}, Locating, 0},
		"start at the end":   {Bounds{Start: 10, End: 20}, Copying, 0},
		"start has passed":   {Bounds{Start: 11, End: 20}, Ended, 11},
	} {
		c := copying(Partition{})
		e := searchInVain(c, c.Bounded(tc.bounds, start))
		equal(t, name+": step, restart, stop", []any{c.Step(), e.Restart, e.Stop}, []any{tc.step, tc.restart, Stop{}})
	}
}

func TestEmptyLogBeginsAfterGapThatNoSegmentCanSpan(t *testing.T) {
	equal(t, "restart", feed(located(Partition{}, Log{}), answer(batch(1<<32, "c")), 0).Restart, 1<<32)
}

func TestCursorStopsIfSourceStaysShorter(t *testing.T) {
	c := copying(Partition{})
	short := func(after time.Duration) string {
		return searchInVain(c, c.Bounded(Bounds{End: 7}, start.Add(after))).Stop.Why
	}
	says(t, "stop at first", short(0), "")
	c.Locate(newScene().survey)
	feed(c, answer(batch(8, "ab")), 0)
	feed(c, answer(), 0)
	equal(t, "compared epoch after the source has recovered", report(c, 0).Compared, sourceEpoch)
	for after := time.Minute; after < time.Minute+shortPatience; after += time.Second {
		says(t, "stop within the patience", short(after), "")
	}
	equal(t, "compared epoch", report(c, 0).Compared, wire.NoEpoch)
	says(t, "stop", short(time.Minute+shortPatience), "offsets 4 to 9")
}

func TestRetentionAtShorterSourceDoesNotHideItsLoss(t *testing.T) {
	c := copying(Partition{})
	c.Bounded(Bounds{End: 7}, start)
	e := searchInVain(c, c.Bounded(Bounds{Start: 11, End: 20}, start.Add(time.Second)))
	says(t, "stop", e.Stop.Why, "lost records")
	equal(t, "restart", e.Restart, 0)
}

func TestShortLogOfReplacedLeaderDoesNotStopCursor(t *testing.T) {
	for elections, stop := range []string{"lost records", ""} {
		c, s := copying(Partition{}), newScene()
		c.Bounded(Bounds{End: 7}, start)
		s.source.Leader.LeaderEpoch += wire.LeaderEpoch(elections)
		c.Locate(s.survey)
		says(t, "stop without the last batch", feed(c, answer(batch(12, "c")), 0).Stop.Why, stop)
	}
}

func TestComparisonKeepsKnownEpochOfLastBatch(t *testing.T) {
	c, other := copying(Partition{}), emptied(batch(8, "xy"))
	record.SetLeaderEpoch(other, sourceEpoch+1)
	c.Locate(newScene().survey)
	feed(c, answer(other), 0)
	equal(t, "epoch in the next fetch", c.Fetch().LastEpoch, sourceEpoch)
}

func TestRewoundCursorComparesAgain(t *testing.T) {
	c := copying(Partition{})
	feed(c, answer(batch(10, "c")), 0)
	c.Rewind(logToTen())
	equal(t, "compared epoch", report(c, 0).Compared, wire.NoEpoch)
	c.Locate(newScene().survey)
	equal(t, "fetch", c.Fetch(), Fetch{c.Place(), 9, wire.NoEpoch, int32(len(batch(8, "ab")))})
}

func TestLogStartAndLagFollowHighWatermark(t *testing.T) {
	c := copying(Partition{})
	feed(c, Fetched{Start: 9, End: 20}, 10*time.Second)
	feed(c, Fetched{Start: 9, End: 30}, 20*time.Second)
	feed(c, Fetched{Start: 9, End: 30}, 30*time.Second)
	feed(c, Fetched{Start: 9, End: 25}, 40*time.Second) // a new leader
	for _, tc := range []struct {
		committed, start wire.Offset
		behind           time.Duration
	}{{8, 8, time.Minute}, {19, 9, time.Minute}, {20, 9, 50 * time.Second}, {29, 9, 50 * time.Second}, {30, 9, 30 * time.Second}} {
		equal(t, "log start", c.Committed(tc.committed), tc.start)
		p := report(c, time.Minute)
		equal(t, "behind, first copy", []any{p.Behind, p.FirstCopy}, []any{tc.behind, tc.committed < 20})
	}
	for i := range 50_000 {
		feed(c, Fetched{End: wire.Offset(40 + i)}, time.Duration(40+i)*time.Second)
	}
	equal(t, "marks of a log that stays behind", len(c.lag.ahead), maxMarks)
}

func TestLagCountsFromLastAnswerWithSameEnd(t *testing.T) {
	c := copying(Partition{})
	for _, after := range []time.Duration{0, time.Minute, time.Minute + time.Second} {
		feed(c, Fetched{End: 20}, after)
	}
	c.Committed(20)
	equal(t, "behind", report(c, time.Minute+time.Second).Behind, 0)
}

// Whatever the source answers, a cursor appends only whole batches of that answer, which continue the log.
func FuzzCursorFetched(f *testing.F) {
	for _, compared := range []bool{false, true} {
		f.Add(slices.Concat(batch(8, "ab"), batch(10, "c"), emptied(batch(15, "de")), batch(17, "f")[:65]), compared)
		f.Add(withByte(batch(10, "c"), record.MagicAt, 1), compared)
	}
	f.Fuzz(func(t *testing.T, batches []byte, compared bool) {
		c := located(Partition{}, logToTen())
		if compared {
			c = copying(Partition{})
		}
		e, end := feed(c, answer(batches), 0), wire.Offset(10)
		if len(e.Batches) > 0 && (!compared || e.From != end || e.Stop.Why != "") {
			t.Fatalf("effects = %+v, want batches only at offset 10 of a compared log", e)
		}
		for rest := e.Batches; len(rest) > 0; {
			h, b, after, err := record.Next(rest)
			if err != nil || h.Consistent() != nil || h.BaseOffset < end || h.LeaderEpoch != localEpoch || !bytes.Contains(batches, b[record.MagicAt:]) {
				t.Fatalf("batch after offset %d = %+v, %v; want one of the answer, with the local epoch", end, h, err)
			}
			end, rest = h.NextOffset(), after
		}
		equal(t, "log end", c.log.End, end)
	})
}
