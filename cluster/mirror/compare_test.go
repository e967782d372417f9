package mirror

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// sketch is a log whose batches have no producer.
type sketch struct {
	Log
	batches []stored
}

// draw returns a log with a batch for each word, and an offset for each character. A letter is a record. Retention has deleted
// a "-", and compaction has removed a "." with its batch, or a "_" from its batch. The word "|" is a promotion.
func draw(epoch wire.LeaderEpoch, words string) (s sketch) {
	for _, word := range strings.Fields(words) {
		if word == "|" {
			epoch += EpochLead
			continue
		}
		base := s.End
		if s.End += wire.Offset(len(word)); word[0] == '-' {
			s.Start = s.End
		} else if word[0] != '.' {
			b := thinned(base, word)
			record.SetLeaderEpoch(b, epoch)
			h, _ := record.ParseHeader(b)
			s.batches, s.Last = append(s.batches, stored{h, b}), &h
		}
	}
	s.LeaderEpoch = epoch
	return s
}

func thinned(base wire.Offset, word string) []byte {
	b := batch(base, word)
	record.SetProducer(b, wire.NoProducer, -1, -1)
	h, _ := record.ParseHeader(b)
	var w record.Rewriter
	w.Reset(h, record.NoTimestamp)
	_ = record.Iterate(b, len(b), func(r record.Record) error {
		if r.Value[0] != '_' {
			w.Keep(&r)
		}
		return nil
	})
	return w.Finish()
}

func (s *sketch) read(from wire.Offset, batches int) (all []byte) {
	for _, b := range s.batches {
		if b.NextOffset() > from && batches > 0 {
			all, batches = append(all, b.bytes...), batches-1
		}
	}
	return all
}

// compareLogs runs a cursor until it stops or copies. The source ignores the epochs in fetches.
func compareLogs(t *testing.T, state Partition, here, there sketch) (c *Cursor, e Effects, steps int) {
	t.Helper()
	c = NewCursor(Place{Topic: "t", ID: sourceID}, state, here.Log)
	c.began = start
	e, steps = finishComparison(t, c, here, there)
	return c, e, steps
}

// survey returns the survey of a source with this log.
func (s *sketch) survey() *Survey {
	sc := newScene()
	sc.source.Leader.LeaderEpoch = s.LeaderEpoch
	return sc.survey
}

// finishComparison is like compareLogs, for a cursor in any step.
func finishComparison(t *testing.T, c *Cursor, here, there sketch) (e Effects, steps int) {
	t.Helper()
	for ; c.Step() != Ended && c.compared == wire.NoEpoch; steps++ {
		switch step := c.Step(); {
		case steps > 10_000:
			t.Fatalf("step after %d others = %d, want that the comparison ends", steps, step)
		case step == Locating:
			e = c.Locate(there.survey())
		case step == Bounding:
			e = c.Bounded(Bounds{Start: there.Start, End: there.End}, start.Add(time.Duration(steps)*time.Second))
		case step == Reading:
			e = c.Read(here.read(c.LocalOffset(), 7), nil)
		case step == Tracing:
			e = c.Traced(c.LocalOffset())
		case c.Fetch().Offset < there.Start:
			e = c.Fetched(&Fetched{Err: wire.OffsetOutOfRange}, start, start, time.Hour)
		default:
			e = c.Fetched(&Fetched{Start: there.Start, End: there.End, Batches: there.read(c.Fetch().Offset, 5)}, start, start, time.Hour)
		}
	}
	return e, steps
}

func TestOffsetsThatCannotBeComparedNeverCountAsEqual(t *testing.T) {
	type setup struct {
		state       Partition
		here, there wire.LeaderEpoch
	}
	ordinary := setup{Partition{CaughtUp: Mark{At: start}}, localEpoch, sourceEpoch}
	drill := setup{Partition{OwnBelow: 9000, CopiedBelow: localEpoch + EpochLead}, localEpoch, sourceEpoch}
	back := setup{Partition{OwnBelow: 9000}, sourceEpoch, localEpoch}
	for name, tc := range map[string]struct {
		setup
		here, there, stop, unverified string
	}{
		"loss":                             {ordinary, "a b c d", "a xyz z", "lost records, within the offsets 1 to 3", ""},
		"loss below the source's end":      {ordinary, "a b c d", "a x", "offsets 1 to 3", ""},
		"loss below the source's start":    {ordinary, "a b c d", "--- x", "offsets 0 to 3", ""},
		"loss behind compaction":           {ordinary, "a b c", "a x . z", "offsets 1 to 2", ""},
		"loss in a rewritten batch":        {ordinary, "a bc", "a x_ z", "offsets 1 to 2", ""},
		"same record in a rewritten batch": {ordinary, "a _cd", "a bc_ z", "", ""},
		"no common record in a batch":      {ordinary, "a _c", "a b_ z", "", "offsets 1 to 2"},
		"compacted end":                    {ordinary, "a b c", "a .. z", "", "offsets 1 to 2"},
		"deleted at the source":            {ordinary, "a b", "-- z", "", "offsets 0 to 1"},
		"deleted here":                     {ordinary, "--", "- b z", "", "offsets 1 to 1"},
		"back, equal":                      {back, "a b", "a b | z", "", ""},
		"back, uncopied":                   {back, "a b c", "a | x y", "failover, within the offsets 1 to 2", ""},
		"back, deleted here":               {back, "---", "- | x y z", "still has the offsets 1 to 2", ""},
		"back, deleted here and longer":    {back, "---", "- | x", "deleted here by now", ""},
		"back, deleted in both":            {back, "--", "-- | z", "", ""},
		"back, deleted at the source":      {back, "a b", "-- | z", "compaction, within the offsets 0 to 1", ""},
		"back, passed by retention":        {back, "a b", "--- | z", "compaction, within the offsets 0 to 1", ""},
		"back, all compacted":              {back, "a b", ".. | z", "compaction, within the offsets 0 to 1", ""},
		"back, compacted copy":             {back, "a b c", "a .. | z", "", "offsets 1 to 2"},
		"back, compacted promotion":        {back, "a . c", "a | x . z", "compaction, within the offsets 1 to 2", ""},
		"drill":                            {drill, "a b |", "a b z", "", ""},
		"drill, compacted":                 {drill, "a b |", "_ . z", "", "offsets 0 to 1"},
		"drill, all compacted":             {drill, "a b |", ".. z", "", "offsets 0 to 1"},
		"drill, source promoted too":       {drill, "a b |", "| .. z", "compaction, within the offsets 0 to 1", ""},
		"back, only headers":               {back, "a b", "_ . | z", "", "offsets 0 to 1"},
		"drill, written":                   {drill, "a | t", "a x z", "drill, within the offsets 1 to 1", ""},
		"drill, written and compacted":     {drill, "a | t", "a . z", "compaction, within the offsets 1 to 1", ""},
		"drill, written and emptied":       {drill, "a | t", "a _ z", "compaction, within the offsets 1 to 1", ""},
	} {
		c, e, _ := compareLogs(t, tc.state, draw(tc.setup.here, tc.here), draw(tc.setup.there, tc.there))
		says(t, name+": stop", e.Stop.Why, tc.stop)
		unverified := ""
		if r := report(c, 0).Unverified; !r.Empty() {
			unverified = r.String()
		}
		equal(t, name+": unverified", unverified, tc.unverified)
	}
}

func TestReverseCursorStopsForDeletedBeginningThatRetentionWouldKeep(t *testing.T) {
	for name, tc := range map[string]struct {
		full         bool
		expiredBelow int64 // all records have the timestamp 1
		restart      wire.Offset
		stop         string
	}{
		"no retention": {stop: "has deleted the offsets 0 to 1"},
		"not expired":  {expiredBelow: 1, stop: "has deleted the offsets 0 to 1"},
		"expired":      {expiredBelow: 2},
		"too large":    {full: true},
		"given up":     {restart: 2},
	} {
		here := draw(localEpoch, "-- c |")
		here.Full, here.ExpiredBelow = tc.full, tc.expiredBelow
		c, e, _ := compareLogs(t, Partition{OwnBelow: 9000, RestartOffset: tc.restart}, here, draw(sourceEpoch, "a b c z"))
		says(t, name+": stop", e.Stop.Why, tc.stop)
		equal(t, name+": named as unverified", report(c, 0).Unverified == wire.OffsetRange{End: 2}, tc.stop == "")
	}
}

func TestNamedOffsetsBeginAfterLastCommonBatch(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		end, sparse := 1+random.IntN(4*scanOffsets), 1+random.IntN(20)
		parted := random.IntN(end)
		here := slices.Repeat([]string{"a"}, end)
		there := slices.Concat(here[:parted], slices.Repeat([]string{"x"}, end+1-parted))
		want, differs := wire.OffsetRange{End: wire.Offset(end)}, false
		for i := range end {
			for _, log := range [][]string{here, there} {
				if i < len(log)-1 && random.IntN(sparse) > 0 {
					log[i] = "."
				}
			}
			if differs = differs || here[i]+there[i] == "ax"; here[i]+there[i] == "aa" {
				want.Start = wire.Offset(i + 1)
			}
		}
		c, e, _ := compareLogs(t, Partition{}, draw(localEpoch, strings.Join(here, " ")), draw(sourceEpoch, strings.Join(there, " ")))
		if differs {
			says(t, "stop", e.Stop.Why, want.String())
			equal(t, "first offset that may differ", e.Stop.From, want.Start)
		} else {
			equal(t, "unverified", c.Unverified(), want)
		}
	}
}

func TestSearchReadsSmallPartOfLongLog(t *testing.T) {
	common := strings.Repeat("a ", 7000)
	here, there := draw(localEpoch, common+strings.Repeat("b ", 3000)), draw(sourceEpoch, common+strings.Repeat("x ", 3000))
	_, e, steps := compareLogs(t, Partition{}, here, there)
	says(t, "stop", e.Stop.Why, "offsets 7000 to 9999")
	if steps > 150 {
		t.Errorf("steps = %d, want at most 150", steps)
	}
}

func TestStopAlsoNamesEarlierUnverifiedOffsets(t *testing.T) {
	state := Partition{Unverified: wire.OffsetRange{Start: 1, End: 2}}
	_, e, _ := compareLogs(t, state, draw(localEpoch, "a b c d"), draw(sourceEpoch, "a . c x"))
	says(t, "stop", e.Stop.Why, "offsets 1 to 3")
}

func TestFailedSearchKeepsKnownDifference(t *testing.T) {
	for want, first := range map[Step][]byte{Ended: batch(8, "xy"), Locating: batch(12, "c")} {
		c, a := located(Partition{}, logToTen()), answer(first)
		c.Fetched(&a, start, start, time.Hour)
		c.Read(copied(4, "z"), nil)
		feed(c, Fetched{Err: wire.FencedLeaderEpoch}, 0)
		equal(t, "step", c.Step(), want)
	}
}

func TestReverseCursorAsksOnlyLaterSourceForItsOwnEpoch(t *testing.T) {
	for answered, stop := range map[wire.LeaderEpoch]string{localEpoch: "before the failover", sourceEpoch: ""} {
		c, s := located(Partition{OwnBelow: localEpoch + 1}, logToTen()), newScene()
		equal(t, "epoch in the fetch after a drill", c.Fetch().LastEpoch, wire.NoEpoch)
		s.source.Leader.LeaderEpoch = localEpoch + EpochLead
		c.Locate(s.survey)
		equal(t, "epoch in the fetch after a failover", c.Fetch().LastEpoch, localEpoch)
		says(t, "stop", feed(c, Fetched{Diverging: &wire.EpochEnd{LeaderEpoch: answered, EndOffset: 6}}, 0).Stop.Why, stop)
	}
}

func TestPartOfHeaderProvesNoDifference(t *testing.T) {
	here := draw(localEpoch, "a") // ends at offset 1, as a header of zeros does
	c := located(Partition{}, here.Log)
	feed(c, answer(here.read(0, 1)[:record.HeaderBytes-1]), 0)
	equal(t, "step", c.Step(), Comparing)
}

func TestEmptyLogMayLackOnlyOffsetsThatItsOwnMirrorHasGivenUp(t *testing.T) {
	for name, tc := range map[string]struct {
		state Partition
		stop  string
	}{
		"restart of this mirror":       {Partition{RestartOffset: 2}, ""},
		"restart of an earlier mirror": {Partition{RestartOffset: 2, OwnBelow: 9000}, "still has the offsets 0 to 1"},
	} {
		_, e, _ := compareLogs(t, tc.state, draw(localEpoch, "--"), draw(sourceEpoch, "a b c"))
		says(t, name+": stop", e.Stop.Why, tc.stop)
	}
}

func TestDatingWaitsForBatchBeforeLogStart(t *testing.T) {
	c := copying(Partition{OwnBelow: 9000})
	feed(c, answer(), 0)
	equal(t, "fetch", c.Fetch(), Fetch{c.Place(), 3, wire.NoEpoch, PartitionBytes})
	feed(c, answer(), 0)
	equal(t, "step after an answer without batches", c.Step(), Dating)
}

func TestLogThatMayDifferNoLongerCountsAsCompared(t *testing.T) {
	here := draw(localEpoch, "a b |")
	c, _, _ := compareLogs(t, Partition{OwnBelow: 9000}, here, draw(sourceEpoch, "a b"))
	equal(t, "compared epoch at first", report(c, 0).Compared, sourceEpoch)
	says(t, "stop", c.Bounded(Bounds{Start: 3, End: 4}, start).Stop.Why, "cannot be compared")
	equal(t, "compared epoch after the stop", report(c, 0).Compared, wire.NoEpoch)
}

// searching returns a cursor whose source has compacted the last batch of logToTen. The cursor needs the local batches from offset 4 on.
func searching() *Cursor {
	c := located(Partition{}, logToTen())
	c.Fetched(new(answer(batch(12, "c"))), start, start, time.Hour)
	return c
}

func TestUnreadableLocalBatchMakesCursorCompareAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		batches []byte
		err     error
	}{
		"failed read":   {nil, wire.KafkaStorageError},
		"damaged batch": {withByte(copied(4, "z"), record.MagicAt, 1), nil},
	} {
		c := searching()
		says(t, name+": problem", fmt.Sprint(c.Read(tc.batches, tc.err).Problem), "cannot read offset 4")
		equal(t, name+": step", c.Step(), Locating)
	}
}

func TestSearchConcludesNothingFromAnswerWithoutUsableBatch(t *testing.T) {
	oldFormat := func(base wire.Offset) []byte { return withByte(batch(base, "z"), record.MagicAt, 1) }
	for name, tc := range map[string]struct {
		answer  Fetched
		step    Step
		next    wire.Offset // first offset that is not known to be equal
		problem string
	}{
		"error":                {Fetched{Err: wire.Errorf(wire.FencedLeaderEpoch, "election")}, Locating, 4, "election"},
		"shorter source":       {Fetched{End: 4}, Locating, 4, "has not served offset 4"},
		"no batch":             {answer(), Searching, 4, ""},
		"partial batch":        {answer(batch(4, "z")[:65]), Searching, 4, ""},
		"unreadable batch":     {answer(oldFormat(4)), Tracing, 4, ""},
		"unreadable successor": {answer(batch(4, "z"), oldFormat(5)), Reading, 5, ""},
	} {
		c := searching()
		c.Read(copied(4, "z"), nil)
		problem := ""
		if e := c.Fetched(&tc.answer, start, start, time.Hour); e.Problem != nil {
			problem = e.Problem.Error()
		}
		says(t, name+": problem", problem, tc.problem)
		equal(t, name+": step, offset", []any{c.Step(), c.LocalOffset()}, []any{tc.step, tc.next})
	}
}

func TestBatchesAreComparedByHeadersAndThenByRecords(t *testing.T) {
	otherProducer := batch(0, "ab")
	record.SetProducer(otherProducer, 2, 0, 0)
	const gzip = 1
	undecodable := withByte(thinned(0, "a_"), record.AttributesAt+1, gzip)
	for name, tc := range map[string]struct {
		a, b []byte
		want verdict
	}{
		"same producer and sequence, no records": {batch(0, "ab"), emptied(batch(0, "ab")), same},
		"same records of another producer":       {batch(0, "ab"), otherProducer, different},
		"same record after a removed one":        {thinned(0, "ab"), thinned(0, "_b"), same},
		"other record after a removed one":       {thinned(0, "ab"), thinned(0, "_x"), different},
		"records that cannot be decompressed":    {thinned(0, "ab"), undecodable, unproven},
	} {
		a, _ := split(tc.a, 0)
		b, _ := split(tc.b, 0)
		equal(t, name, compareBatches(&a[0], &b[0]), tc.want)
		equal(t, name+", swapped", compareBatches(&b[0], &a[0]), tc.want)
	}
}
