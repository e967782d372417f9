package group

import (
	"bytes"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// testLog is a partition of the offsets topic with the records of one group.
type testLog []logged

// logged is a record or a marker.
type logged struct {
	Record
	kind   loggedKind
	of     wire.ProducerID // producer of the transaction; 0 for an ordinary record
	number uint64          // PendingCommit.number while a commit in a transaction is being appended; otherwise 0
}

type loggedKind int

const (
	ordinary loggedKind = iota
	transactional
	abortMarker
	commitMarker
)

func (r *logged) marker() bool { return r.kind == abortMarker || r.kind == commitMarker }

func (l *testLog) add(records []Record) {
	for _, r := range records {
		*l = append(*l, logged{Record: r})
	}
}

func (l *testLog) addPending(c *PendingCommit) {
	for _, r := range c.Records {
		*l = append(*l, logged{Record: r, kind: transactional, of: c.Of.Identity.Producer, number: c.number})
	}
}

// settle handles the outcome of a PendingCommit.
func (l *testLog) settle(c *PendingCommit, err error) {
	if err != nil {
		*l = slices.DeleteFunc(*l, func(r logged) bool { return r.number == c.number })
	}
	for i := range *l {
		if r := &(*l)[i]; r.number == c.number {
			r.number = 0
		}
	}
}

// addMarker adds a marker before all records that are still being appended.
func (l *testLog) addMarker(of wire.ProducerID, commit bool) {
	m := logged{kind: abortMarker, of: of}
	if commit {
		m.kind = commitMarker
	}
	at := slices.IndexFunc(*l, func(r logged) bool { return r.number != 0 })
	if at < 0 {
		at = len(*l)
	}
	*l = slices.Insert(*l, at, m)
}

// compacted returns the log after compaction. Compaction changes only the part of the log that precedes the first record of an
// open transaction. There, it removes the records of aborted transactions, and keeps all markers and the last record of each key.
func (l testLog) compacted() testLog {
	stable, aborted := len(l), make([]bool, len(l))
	for i, r := range l {
		if r.kind != transactional {
			continue
		}
		end := slices.IndexFunc(l[i:], func(m logged) bool { return m.marker() && m.of == r.of })
		if end < 0 {
			stable = i
			break
		}
		aborted[i] = l[i+end].kind == abortMarker
	}
	last := map[string]int{}
	for i, r := range l[:stable] {
		if !r.marker() && !aborted[i] {
			last[string(r.Key)] = i
		}
	}
	var kept testLog
	for i, r := range l {
		if i >= stable || r.marker() || !aborted[i] && last[string(r.Key)] == i {
			kept = append(kept, r)
		}
	}
	return kept
}

// offsets returns the value of the last offset record of each partition. It ignores the records of open and aborted
// transactions.
func (l testLog) offsets() map[string][]byte {
	values, seen, ended := map[string][]byte{}, map[string]bool{}, map[wire.ProducerID]loggedKind{}
	for _, r := range slices.Backward(l) {
		switch {
		case r.marker():
			ended[r.of] = r.kind
		case !IsOffset(r.Key) || seen[string(r.Key)] || r.kind == transactional && ended[r.of] != commitMarker:
		default:
			seen[string(r.Key)] = true
			if r.Value != nil {
				values[string(r.Key)] = r.Value
			}
		}
	}
	return values
}

// replay applies the log to a group.
func (l testLog) replay(t testing.TB, g *Group) {
	t.Helper()
	for _, r := range l {
		key, value := bytes.Clone(r.Key), bytes.Clone(r.Value)
		if id, known := GroupOf(key); !r.marker() && (!known || id != g.id) {
			t.Fatalf("record %x belongs to group %q (known = %v), want %q", key, id, known, g.id)
		}
		var err error
		switch {
		case r.marker():
			g.ReplayMarker(r.of, r.kind == commitMarker)
		case r.kind == transactional:
			err = g.ReplayTransactional(r.of, Record{Key: key, Value: value})
		default:
			err = g.Replay(Record{Key: key, Value: value})
		}
		if err != nil {
			t.Fatal(err)
		}
		clear(key) // the group must have copied what it keeps
		clear(value)
	}
}
