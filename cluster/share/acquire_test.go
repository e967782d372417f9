package share

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// In the results of a fetch, "0-19:1" means that the member gets the records 0 to 19 in their first delivery. The log
// has batches of 10 records.
func TestFetchGetsWholeBatches(t *testing.T) {
	b := newBench(t, nil)
	check(t, "first fetch", b.fetch("a", 15), "0-19:1")
	check(t, "second fetch", b.fetch("b", 1), "20-29:1")
}

func TestExactFetchDividesBatch(t *testing.T) {
	b := newBench(t, nil)
	exact := func(f *Fetch) { f.Exact = true }
	check(t, "first fetch", b.fetch("a", 15, exact), "0-14:1")
	check(t, "second fetch", b.fetch("b", 3, exact), "15-17:1")
}

func TestAnswerDividesAcquiredRecordsOnlyAtEndsOfBatches(t *testing.T) {
	b := newBench(t, nil)
	check(t, "acquired", b.fetch("a", 50, func(f *Fetch) { f.Unit = 15 }), "0-19:1 20-39:1 40-49:1")
}

// The limit is the high watermark or the last stable offset. Here it is in the middle of the batch 30-39.
func TestFetchStopsAtLimit(t *testing.T) {
	b := newBench(t, nil)
	b.limit = 35
	check(t, "first fetch", b.fetch("a", 100), "0-29:1")
	check(t, "second fetch", b.fetch("b", 100), "")
	b.limit = 100
	check(t, "fetch after the limit has moved", b.fetch("b", 5), "30-39:1")
}

func TestFetchGetsReleasedRecordsFirst(t *testing.T) {
	b := newBench(t, nil)
	b.fetch("a", 20)
	b.fetch("b", 10)
	check(t, "release", b.acknowledge("a", 5, 7, wire.AcknowledgeRelease), wire.None)
	check(t, "fetch", b.fetch("c", 20), "5-7:2 30-49:1")
}

func TestFetchSkipsMarkersAndGaps(t *testing.T) {
	b := newBench(t, nil)
	b.batches = []Batch{{First: 5, Last: 9}, {First: 10, Last: 10, Skip: true}, {First: 11, Last: 19}, {First: 30, Last: 39}, {First: 40, Last: 40, Skip: true}}
	check(t, "acquired", b.fetch("a", 100), "5-9:1 11-19:1 30-39:1")
	check(t, "start offset", b.Figures().Start, 5)
	check(t, "complete records", b.Figures().Complete, 12) // two markers and the gap 20-29
	b.done(5, 9, wire.AcknowledgeAccept)
	b.done(11, 19, wire.AcknowledgeAccept)
	b.done(30, 39, wire.AcknowledgeAccept)
	check(t, "start offset after all acknowledgements", b.Figures().Start, 41)
}

func TestFetchSkipsReleasedRecordsThatCompactionRemoved(t *testing.T) {
	b := newBench(t, nil)
	b.fetch("a", 30)
	b.Release("a", b.now)
	b.batches = b.batches[2:]
	check(t, "acquired", b.fetch("b", 10), "20-29:2")
	check(t, "start offset", b.Figures().Start, 20)
}

// A fetch gets the whole batch in which it reaches the limit of 25 records.
func TestNumberOfAcquiredRecordsIsLimited(t *testing.T) {
	b := newBench(t, func(c *Config) { c.MaxLocks = 25 })
	check(t, "first fetch", b.fetch("a", 100), "0-29:1")
	_, more := b.Next(b.now)
	check(t, "more records can be acquired", more, false)
	b.done(10, 19, wire.AcknowledgeAccept)
	check(t, "fetch after an acknowledgement in the middle", b.fetch("a", 100), "30-39:1")
}

// A record that a member cannot process can make the whole delivery fail, and each record has at most 5 deliveries.
// So the window delivers fewer records together in the fourth delivery, and each record alone in the last one.
// Otherwise one bad record could use up the deliveries of the good ones.
func TestRecordIsAloneInItsLastDelivery(t *testing.T) {
	b := newBench(t, nil)
	for _, want := range []string{"0-39:1", "0-39:2", "0-39:3", "0-19:4"} {
		check(t, "acquired", b.fetch("a", 40), want)
		b.Release("a", b.now)
	}
	check(t, "last delivery", b.fetch("a", 40), "0-0:5")
	check(t, "last delivery of the next record", b.fetch("a", 40), "1-1:5")
	b.Release("a", b.now)
	check(t, "start offset after the last delivery has failed", b.Figures().Start, 2)
}

func TestLoweredDeliveryLimitArchivesRecords(t *testing.T) {
	b := newBench(t, nil)
	for range 3 {
		b.fetch("a", 10)
		b.Release("a", b.now)
	}
	c := DefaultConfig()
	c.MaxDeliveries = 2
	b.Configure(c)
	check(t, "acquired", b.fetch("a", 10), "10-19:1")
}

func TestDelayedRecordsWait(t *testing.T) {
	b := newBench(t, func(c *Config) { c.LockDuration = time.Hour })
	later := func(f *Fetch) { f.Delayed = []Delay{{First: 3, Last: 12, Until: began.Add(time.Minute)}} }
	check(t, "fetch before the delay ends", b.fetch("a", 10, later), "0-2:1 13-19:1")
	check(t, "next records", b.fetch("b", 5, later), "20-29:1")
	b.pass(time.Minute)
	check(t, "fetch after the delay has ended", b.fetch("b", 20, later), "3-12:1 30-39:1")
}

// A member that fetches one record at a time must not need a fetch for each delayed record.
func TestExactFetchPassesDelayedRecordsAtOnce(t *testing.T) {
	b := newBench(t, nil)
	exact := func(f *Fetch) {
		f.Exact, f.Delayed = true, []Delay{{First: 0, Last: 18, Until: began.Add(time.Minute)}}
	}
	check(t, "fetch", b.fetch("a", 1, exact), "19-19:1")
	b.pass(time.Minute)
	check(t, "fetch after the delay has ended", b.fetch("a", 1, exact), "0-0:1")
}

// The window grows by at most maxBatch records for each batch.
func TestDelayHoldsBackAllRecordsOfHugeBatch(t *testing.T) {
	const huge = maxBatch + 5
	b := newBench(t, nil)
	b.batches, b.limit = []Batch{{First: 0, Last: huge - 1}, {First: huge, Last: huge}}, huge+1
	later := func(f *Fetch) { f.Delayed = []Delay{{First: 0, Last: huge - 1, Until: began.Add(time.Minute)}} }
	b.fetch("a", 10, later)
	if from, _ := b.Next(b.now); from < b.Figures().End {
		t.Errorf("record %d is available before its delay has ended", from)
	}
	check(t, "next fetch", b.fetch("a", 10, later), fmt.Sprintf("%d-%[1]d:1", huge))
}

func TestPauseGrowsWithEachFailedDelivery(t *testing.T) {
	b := newBench(t, func(c *Config) { c.Pause, c.MaxPause = time.Second, 3*time.Second })
	b.limit = 10
	for _, pause := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second} {
		b.fetch("a", 10)
		b.Release("a", b.now)
		check(t, "time until the next delivery", b.Effects(b.now).Deadline.Sub(b.now), pause)
		b.pass(pause - time.Millisecond)
		check(t, "fetch during the pause", b.fetch("a", 10), "")
		b.pass(time.Millisecond)
	}
}

func TestAbortedBatchesAreSkipped(t *testing.T) {
	batches := []Batch{{0, 4, false}, {5, 9, false}, {10, 10, false}, {11, 15, false}, {16, 16, false}, {17, 19, false}}
	sources := []Source{{7, true, false}, {8, true, false}, {7, true, true}, {7, true, false}, {7, true, true}, {-1, false, false}}
	SkipAborted(batches, sources, []wire.AbortedTransaction{{Producer: 7, FirstOffset: 0}})
	for i, want := range []bool{true, false, true, false, true, false} {
		check(t, fmt.Sprintf("skip batch %d", i), batches[i].Skip, want)
	}
}
