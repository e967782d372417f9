package clients

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// written has the records that a client wrote. The records of partition i are compressed with codecs[i].
type written struct {
	by      kind
	topic   string
	records [][]record
	since   time.Time
}

func produce(t *testing.T, c client, r request) {
	t.Helper()
	r.Op = "produce"
	if _, err := c.do(t.Context(), r); err != nil {
		t.Fatalf("produce with codec %s, acks %s, idempotent %v = %v, want no error", r.Codec, r.Acks, r.Idempotent, err)
	}
}

// write creates a topic, and writes records to it with the client c. Each partition gets a different codec.
func write(t *testing.T, k kind, c client) *written {
	t.Helper()
	w := &written{by: k, topic: newTopic(t, int32(len(codecs))), records: make([][]record, len(codecs)), since: time.Now()}
	for partition, codec := range codecs {
		// Two requests create at least two batches.
		for range 2 {
			some := someRecords(k, int32(partition), 25)
			produce(t, c, request{Topic: w.topic, Codec: codec, Acks: "all", Idempotent: k.can(idempotent), Records: some})
			w.records[partition] = append(w.records[partition], some...)
		}
		for i := range w.records[partition] {
			w.records[partition][i].Offset = int64(i)
		}
	}
	return w
}

// verifyCodecs checks that the client has used compression and idempotence. Some clients silently omit a feature if they believe
// that the broker lacks it.
func verifyCodecs(t *testing.T, w *written) {
	t.Helper()
	for partition, want := range w.records {
		got, err := franz{bootstrap}.consume(t.Context(), request{Topic: w.topic, Partition: int32(partition), From: "beginning", Count: len(want)})
		if err != nil {
			t.Fatalf("consume of records compressed with %s = %v, want no error", codecs[partition], err)
		}
		for _, r := range got {
			if codec := codecs[r.Attrs.CompressionType()]; codec != codecs[partition] {
				t.Fatalf("codec of the batch at offset %d = %s, want %s", r.Offset, codec, codecs[partition])
			}
			if isIdempotent := r.ProducerID >= 0; isIdempotent != w.by.can(idempotent) {
				t.Fatalf("producer id of the %s batch at offset %d = %d, want an id if the producer is idempotent, or else -1", codecs[partition], r.Offset, r.ProducerID)
			}
		}
	}
}

// compare fails if the records that were read differ from those that were written.
func compare(t *testing.T, label string, w *written, reader kind, want, got []record) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%s: %d records were read, but %d were written", label, len(got), len(want))
	}
	for i := range want {
		a, b := want[i], got[i]
		same := sameBytes
		if !reader.can(distinguishesNulls) {
			same = sameContent
		}
		if b.Offset != a.Offset || !same(a.Key, b.Key) || !same(a.Value, b.Value) || !slices.EqualFunc(a.Headers, b.Headers, sameHeader) {
			t.Fatalf("%s: record %d =\n%s\nwant\n%s", label, i, show(b), show(a))
		}
		if w.by.can(choosesTimestamps) && a.Timestamp != b.Timestamp {
			t.Fatalf("%s: timestamp of record %d = %d, want %d", label, i, b.Timestamp, a.Timestamp)
		}
		if at := time.UnixMilli(b.Timestamp); !w.by.can(choosesTimestamps) && (at.Before(w.since.Add(-time.Second)) || at.After(time.Now().Add(time.Second))) {
			t.Fatalf("%s: timestamp of record %d = %s, want one after %s", label, i, at, w.since)
		}
	}
}

func sameBytes(a, b *[]byte) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(*a, *b)
}

func sameContent(a, b *[]byte) bool {
	var none []byte
	if a == nil {
		a = &none
	}
	if b == nil {
		b = &none
	}
	return bytes.Equal(*a, *b)
}

func show(r record) string {
	text := fmt.Sprintf("offset %d, timestamp %d, key %s, value %s", r.Offset, r.Timestamp, showBytes(r.Key), showBytes(r.Value))
	for _, h := range r.Headers {
		text += fmt.Sprintf(", header %s=%s", h.Key, showBytes(h.Value))
	}
	return text
}

func showBytes(b *[]byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", *b)
}

// firstTimestamp is the timestamp of the first record of someRecords. Each following record is 1 s later. The timestamps are in the past, but recent enough
// for the default retention.
var firstTimestamp = time.Now().Add(-time.Hour).UnixMilli()

// someRecords returns n records for a partition. Some records have headers. If the client can write empty and null keys and
// values, some keys and values are empty, and some are null. All other values contain random bytes, and enough text to compress.
func someRecords(k kind, partition int32, n int) []record {
	var records []record
	for i := range n {
		key := fmt.Appendf(nil, "key %d \x00\xff é", i)
		value := append(bytes.Repeat([]byte("the same words again and again, "), 4+i%3), randomBytes(i)...)
		r := record{Partition: partition, Timestamp: firstTimestamp + int64(i)*1000, Key: &key, Value: &value}
		if i%10 < 5 {
			first, second := []byte("application/json"), []byte("größer")
			r.Headers = []header{{"content-type", &first}, {"mot", &second}, {"mot", &first}}
		}
		if k.can(nulls) {
			switch empty := []byte{}; i % 12 {
			case 8:
				r.Key = nil
			case 9:
				r.Key = &empty
			case 10:
				r.Value = nil
			case 11:
				r.Value = &empty
			}
		}
		if k.can(nullHeaders) && i%10 == 3 {
			r.Headers = append(r.Headers, header{Key: "nothing"})
		}
		records = append(records, r)
	}
	return records
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rand.IntN(256))
	}
	return b
}
