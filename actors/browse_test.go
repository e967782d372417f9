package actors

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// numbered returns a compressed batch with n records. Record i has the key "key <first+i>", and every tenth record is a
// tombstone.
func numbered(first, n int) []byte {
	var b record.Builder
	b.Reset(record.Gzip, 0, false) // not zstd: its decoders have channels, which two tests with synctest cannot share
	for i := first; i < first+n; i++ {
		value := fmt.Appendf(nil, "value %d", i)
		if i%10 == 0 {
			value = nil
		}
		b.Append(time.Now().UnixMilli(), fmt.Appendf(nil, "key %d", i), value, []record.RecordHeader{{Key: "source", Value: []byte("test")}})
	}
	return b.Finish(wire.NoProducer, -1, -1)
}

func offsetsOf(p *wire.BrowsedPartition) (offsets []wire.Offset) {
	for i := range p.Records {
		offsets = append(offsets, p.Records[i].Offset)
	}
	return offsets
}

func TestBrowseReadsPagesAndSearches(t *testing.T) {
	withForwarding(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		var r replies
		for slot := range 30 {
			produceTo(other, &r, slot, topic, numbered(100*slot, 100))
			r.one(t, slot)
		}
		whole := wire.BrowseRange{From: wire.NoOffset, Before: wire.NoOffset}
		for name, c := range map[string]struct {
			ask          wire.Browse
			part         wire.BrowseRange
			want         []wire.Offset
			from, before wire.Offset // range that was read
		}{
			"no records with limit 0":          {part: whole},
			"the first records":                {ask: wire.Browse{Limit: 3}, part: whole, want: []wire.Offset{0, 1, 2}, before: 3},
			"records within a batch":           {ask: wire.Browse{Limit: 3}, part: wire.BrowseRange{From: 250, Before: 252}, want: []wire.Offset{250, 251}, from: 250, before: 252},
			"records over two batches":         {ask: wire.Browse{Limit: 3}, part: wire.BrowseRange{From: 299, Before: wire.NoOffset}, want: []wire.Offset{299, 300, 301}, from: 299, before: 302},
			"the last records":                 {ask: wire.Browse{Limit: 3, Backwards: true}, part: whole, want: []wire.Offset{2997, 2998, 2999}, from: 2997, before: 3000},
			"records before an offset":         {ask: wire.Browse{Limit: 2, Backwards: true}, part: wire.BrowseRange{From: wire.NoOffset, Before: 101}, want: []wire.Offset{99, 100}, from: 99, before: 101},
			"records beyond the end":           {ask: wire.Browse{Limit: 2}, part: wire.BrowseRange{From: 5000, Before: wire.NoOffset}, from: 3000, before: 3000},
			"a key":                            {ask: wire.Browse{Limit: 2, Keys: [][]byte{[]byte("x"), []byte("key 1234")}}, part: whole, want: []wire.Offset{1234}, before: 3000},
			"a key, backwards":                 {ask: wire.Browse{Limit: 2, Keys: [][]byte{[]byte("key 123")}, Backwards: true}, part: whole, want: []wire.Offset{123}, before: 3000},
			"a part of a key finds nothing":    {ask: wire.Browse{Limit: 2, Keys: [][]byte{[]byte("key")}}, part: whole, before: 3000},
			"a text in the value":              {ask: wire.Browse{Limit: 2, Text: []byte("ue 299")}, part: whole, want: []wire.Offset{299, 2991}, before: 2992},
			"a text, backwards":                {ask: wire.Browse{Limit: 2, Text: []byte("ue 299"), Backwards: true}, part: whole, want: []wire.Offset{2998, 2999}, from: 2998, before: 3000},
			"a header":                         {ask: wire.Browse{Limit: 1, Header: []byte("source: te")}, part: whole, want: []wire.Offset{0}, before: 1},
			"a name of a header":               {ask: wire.Browse{Limit: 1, Header: []byte("rce:")}, part: whole, want: []wire.Offset{0}, before: 1},
			"a header, name and value swapped": {ask: wire.Browse{Limit: 1, Header: []byte("test: source")}, part: whole, before: 3000},
			"a key and another record's value": {ask: wire.Browse{Limit: 2, Keys: [][]byte{[]byte("key 5")}, Text: []byte("value 6")}, part: whole, before: 3000},
			"an end before the start":          {ask: wire.Browse{Limit: 2}, part: wire.BrowseRange{From: 10, Before: 5}, from: 10, before: 10},
			"a limit above the maximum":        {ask: wire.Browse{Limit: 1 << 30, Keys: [][]byte{[]byte("key 7")}}, part: whole, want: []wire.Offset{7}, before: 3000},
			"the key of a tombstone":           {ask: wire.Browse{Limit: 1, Keys: [][]byte{[]byte("key 20")}}, part: whole, want: []wire.Offset{20}, before: 21},
		} {
			c.ask.Topic, c.ask.Ranges, c.ask.Cut = topic, []wire.BrowseRange{c.part}, 100
			for asked, f := range map[string]Forwarder{"the leader": leader.Forwarder(), "another broker": other} {
				got := f.Browse(t.Context(), &c.ask)[0]
				if got.Err != nil || !slices.Equal(offsetsOf(&got), c.want) || got.From != c.from || got.Before != c.before || got.HighWatermark != 3000 || got.Bytes == 0 {
					t.Errorf("%s, from %s: offsets %d in the range %d to %d, high watermark %d, error %v; "+
						"want offsets %d in the range %d to %d, and high watermark 3000",
						name, asked, offsetsOf(&got), got.From, got.Before, got.HighWatermark, got.Err, c.want, c.from, c.before)
				}
			}
		}
		if got := other.Browse(t.Context(), &wire.Browse{Topic: topic, Ranges: []wire.BrowseRange{{Partition: 7}}}); !errors.Is(got[0].Err, wire.UnknownTopicOrPartition) {
			t.Errorf("browsing a partition that does not exist = %v, want UNKNOWN_TOPIC_OR_PARTITION", got[0].Err)
		}
		got := other.Browse(t.Context(), &wire.Browse{Topic: topic, Ranges: []wire.BrowseRange{{From: 10, Before: 12}}, Limit: 2, Cut: 5})[0].Records
		if tomb := got[0]; tomb.ValueBytes != -1 || tomb.Value != nil || string(tomb.Key) != "key 1" || tomb.KeyBytes != 6 || tomb.Codec != "gzip" || tomb.MoreHeaders != 1 {
			t.Errorf("tombstone with a long key = %+v, want a null value, 5 of 6 bytes of the key, and its header left out", tomb)
		}
		if string(got[1].Value) != "value" || got[1].ValueBytes != 8 {
			t.Errorf("long value = %+v, want 5 of 8 bytes", got[1])
		}
	})
}

func TestBrokerRunsOneSearchAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, numbered(0, 10))
		r.one(t, 1)
		done := c.partitions.HoldSearches()
		for _, backwards := range []bool{false, true} {
			ask := wire.Browse{Topic: topic, Ranges: []wire.BrowseRange{{From: 2, Before: 8}}, Limit: 5, Cut: 10, Backwards: backwards}
			if got := c.Forwarder().Browse(t.Context(), &ask)[0]; len(got.Records) != 5 {
				t.Errorf("records in a page that is read while a search runs = %d, want 5", len(got.Records))
			}
			ask.Text = []byte("value")
			want := map[bool]wire.Offset{false: 2, true: 8}[backwards]
			if got := c.Forwarder().Browse(t.Context(), &ask)[0]; got.Err != nil || len(got.Records) != 0 || got.From != want || got.Before != want {
				t.Errorf("answer to a search while another one runs = %+v, want no records, and From and Before = %d", got, want)
			}
		}
		done()
		if got := c.Forwarder().Browse(t.Context(), &wire.Browse{Topic: topic, Ranges: []wire.BrowseRange{{Before: wire.NoOffset}}, Limit: 5, Cut: 10, Text: []byte("value 3")})[0]; len(got.Records) != 1 {
			t.Errorf("answer to a search after the other one has ended = %+v, want one record", got)
		}
	})
}

func TestBrowseReadsLargeRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("large", 1)
		var r replies
		for slot := range 30 {
			var b record.Builder
			b.Append(time.Now().UnixMilli(), nil, bytes.Repeat([]byte{byte(slot)}, 900_000), nil)
			c.produce(&r, slot, topic, wire.AcksAll, b.Finish(wire.NoProducer, -1, -1))
			r.one(t, slot)
		}
		ask := wire.Browse{Topic: topic, Ranges: []wire.BrowseRange{{From: wire.NoOffset, Before: wire.NoOffset}}, Limit: 25, Cut: 10, Backwards: true}
		got := c.Forwarder().Browse(t.Context(), &ask)[0]
		if got.Err != nil || len(got.Records) != 25 || got.From != 5 || got.Records[24].Offset != 29 || got.Records[0].Value[0] != 5 || got.Records[0].ValueBytes != 900_000 {
			t.Errorf("the last 25 large records = offsets %d from %d on, %v; want 5 to 29", offsetsOf(&got), got.From, got.Err)
		}
	})
}

func TestBrowseShowsStateOfTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		new(answering).answerFor(c.Broker)
		topic := c.topic("events", 1)
		var r replies
		epoch := wire.ProducerEpoch(0)
		for slot, commit := range []bool{true, false} {
			c.produceIn(&r, slot, topic, wire.TransactionV2, transactional(2, wire.ProducerIdentity{Producer: 7, Epoch: epoch}, 0))
			r.one(t, slot)
			epoch++
			if err := <-c.endTransaction(topic, wire.TransactionMarker{Identity: wire.ProducerIdentity{Producer: 7, Epoch: epoch}, Commit: commit, Version: wire.TransactionV2}); err != nil {
				t.Fatal(err)
			}
		}
		c.produceIn(&r, 3, topic, wire.TransactionV2, transactional(1, wire.ProducerIdentity{Producer: 8}, 0))
		r.one(t, 3)
		c.produce(&r, 4, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.one(t, 4)
		names := map[wire.RecordState]string{
			wire.RecordVisible: "visible", wire.RecordPending: "pending", wire.RecordAborted: "aborted", wire.RecordCommit: "COMMIT", wire.RecordAbort: "ABORT",
		}
		for _, backwards := range []bool{false, true} {
			got := c.Forwarder().Browse(t.Context(), &wire.Browse{
				Topic: topic, Ranges: []wire.BrowseRange{{From: wire.NoOffset, Before: wire.NoOffset}}, Limit: 100, Cut: 10, Backwards: backwards,
			})[0]
			var states []string
			for i := range got.Records {
				states = append(states, names[got.Records[i].State])
			}
			if want := "visible visible COMMIT aborted aborted ABORT pending pending"; strings.Join(states, " ") != want {
				t.Errorf("states of the records = %s, %v; want %s", states, got.Err, want)
			}
		}
	})
}
