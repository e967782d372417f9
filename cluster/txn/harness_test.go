package txn

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// cluster is a wire.View with the leaders of some partitions.
type cluster struct {
	wire.View
	topics  map[string]wire.Topic
	leaders map[wire.TopicNamePartition]wire.BrokerID // broker 1 if not set
}

func newCluster() *cluster {
	c := &cluster{topics: map[string]wire.Topic{}, leaders: map[wire.TopicNamePartition]wire.BrokerID{}}
	for i, name := range []string{"a", "b", "c", wire.OffsetsTopic, wire.TransactionsTopic} {
		c.topics[name] = wire.Topic{Name: name, ID: wire.TopicID{byte(i + 1)}, Partitions: 20_000}
	}
	return c
}

func (c *cluster) Topic(name string) (wire.Topic, bool) {
	t, exists := c.topics[name]
	return t, exists
}

func (c *cluster) Partition(id wire.TopicID, partition int32) (wire.Partition, bool) {
	for name, t := range c.topics {
		if t.ID == id {
			leader, isSet := c.leaders[wire.TopicNamePartition{Topic: name, Partition: partition}]
			if !isSet {
				leader = 1
			}
			return wire.Partition{Leader: leader}, partition < t.Partitions
		}
	}
	return wire.Partition{}, false
}

// harness drives a Coordinator as the actor does. It has the clock, the log, and the partitions. After each
// event, it checks that the state equals the replayed log.
type harness struct {
	t       *testing.T
	c       *Coordinator
	epoch   wire.LeaderEpoch
	view    *cluster
	now     time.Time
	calls   Call
	answers map[Call]wire.TransactionReply
	log     []Record

	uncommitted []Effects // effects whose records are not committed; empty unless harness.holds is true
	holds       bool      // records are committed only when the test calls commit
	committed   uint64
	sends       []Send // messages without an outcome; empty unless harness.silent is true
	silent      bool   // partitions do not answer
	refuses     error  // the error with which partitions refuse every marker; nil if they write it
	markers     []wire.TransactionMarker
	nextID      wire.ProducerID
	withoutIDs  bool // no producer ids can be allocated
	deadline    time.Time
	timedOut    []wire.TransactionalID
}

func newHarness(t *testing.T) *harness {
	h := &harness{
		t: t, epoch: 5, view: newCluster(), now: time.UnixMilli(1_700_000_000_000), answers: map[Call]wire.TransactionReply{}, nextID: 1000,
	}
	h.load()
	return h
}

// load replaces the coordinator by the next one, which replays the log.
func (h *harness) load() {
	h.t.Helper()
	h.epoch++
	h.uncommitted, h.sends, h.committed = nil, nil, 0
	h.c = New(DefaultConfig(), h.epoch)
	for _, r := range compacted(h.log) {
		if err := h.c.Replay(r); err != nil {
			h.t.Fatal(err)
		}
	}
	h.apply(h.c.Loaded(h.view, h.now))
}

// compacted returns a log with only the last record of each key.
func compacted(log []Record) []Record {
	last := map[string]int{}
	for i, r := range log {
		last[string(r.Key)] = i
	}
	var kept []Record
	for _, i := range slices.Sorted(maps.Values(last)) {
		kept = append(kept, log[i])
	}
	return kept
}

// apply carries out effects, as the actor does.
func (h *harness) apply(e Effects) {
	h.t.Helper()
	h.deadline = e.Deadline
	h.timedOut = append(h.timedOut, e.TimedOut...)
	h.checkReplay(e.Records)
	h.uncommitted = append(h.uncommitted, e)
	for _, a := range e.Answers {
		if !a.Held {
			h.answer(a)
		}
	}
	for _, a := range e.Halts {
		h.answer(Answer{Call: a.Call, Reply: &wire.TransactionProducer{Err: a.Err}}) // in the form that harness.expect checks
	}
	h.sends = append(h.sends, e.Sends...)
	if !h.silent {
		h.write(h.refuses)
	}
	for range e.ProducerIDs {
		h.nextID++
		err := error(nil)
		if h.withoutIDs {
			err = wire.RequestTimedOut
		}
		h.apply(h.c.Allocated(h.nextID, err, h.view, h.now))
	}
	if !h.holds {
		h.commit()
	}
}

func (h *harness) answer(a Answer) {
	h.t.Helper()
	if _, twice := h.answers[a.Call]; twice {
		h.t.Fatalf("second answer to call %d = %+v, want only one answer", a.Call, a.Reply)
	}
	h.answers[a.Call] = a.Reply
}

// commit commits all records.
func (h *harness) commit() {
	h.t.Helper()
	before := h.committed
	for _, e := range h.uncommitted {
		if h.log = append(h.log, e.Records...); len(e.Records) > 0 {
			h.committed++
		}
		for _, a := range e.Answers {
			if a.Held {
				h.answer(a)
			}
		}
	}
	h.uncommitted = nil
	if h.committed > before {
		h.apply(h.c.Committed(h.committed, h.view, h.now))
	}
}

// write answers all of the coordinator's pending requests to write markers. Every partition reports the given outcome.
func (h *harness) write(outcome error) {
	h.t.Helper()
	sends := h.sends
	h.sends = nil
	for _, s := range sends {
		reply := &wire.WrittenMarkers{}
		for _, m := range s.Markers.Markers {
			if outcome == nil {
				h.markers = append(h.markers, m)
			}
			reply.Markers = append(reply.Markers, wire.WrittenMarker{Errs: slices.Repeat([]error{outcome}, len(m.Partitions))})
		}
		h.apply(h.c.Written(s.Number, reply, nil, h.view, h.now))
	}
}

// checkReplay compares the state with a replay of the log.
func (h *harness) checkReplay(latest []Record) {
	h.t.Helper()
	if len(h.c.ids) > 1000 {
		return
	}
	replayed := New(DefaultConfig(), 0)
	log := slices.Clone(h.log)
	for _, e := range h.uncommitted {
		log = append(log, e.Records...)
	}
	for _, r := range append(log, latest...) {
		if err := replayed.Replay(r); err != nil {
			h.t.Fatal(err)
		}
	}
	for id, x := range h.c.ids {
		logged := replayed.ids[id]
		if x.state == unknown && logged == nil {
			continue
		}
		if logged == nil || !reflect.DeepEqual(logged.value, x.value) {
			h.t.Fatalf("replay of the log gives for %q\n%+v, want\n%+v", id, logged, x.value)
		}
	}
}

// ask sends a request, and returns the number of the call.
func (h *harness) ask(q wire.TransactionRequest) Call {
	h.t.Helper()
	h.calls++
	call := h.calls
	h.apply(h.c.Handle(q, call, h.view, h.now))
	return call
}

// pass lets time pass, with all ticks in between.
func (h *harness) pass(d time.Duration) {
	h.t.Helper()
	end := h.now.Add(d)
	for ticks := 0; !h.deadline.IsZero() && !h.deadline.After(end); ticks++ {
		if ticks > 10_000 {
			h.t.Fatalf("deadline after 10,000 ticks = %v at %v, want none before %v", h.deadline, h.now, end)
		}
		if h.deadline.After(h.now) {
			h.now = h.deadline
		}
		h.apply(h.c.Tick(h.view, h.now))
	}
	h.now = end
}

// producer is a client with a transactional id.
type producer struct {
	h        *harness
	id       wire.TransactionalID
	version  wire.TransactionVersion
	identity wire.ProducerIdentity
}

var noIdentity = wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}

func (h *harness) producer(id string, v wire.TransactionVersion) *producer {
	p := &producer{h: h, id: wire.TransactionalID(id), version: v, identity: noIdentity}
	p.mustInit(noIdentity)
	return p
}

func (p *producer) askInit(given wire.ProducerIdentity) Call {
	p.h.t.Helper()
	id := string(p.id)
	return p.h.ask(&wire.InitProducerID{
		TransactionalID: &id, TimeoutMillis: 60_000, Producer: given.Producer, Epoch: given.Epoch, ClientID: "app", ClientHost: "/10.0.0.1",
	})
}

func (p *producer) mustInit(given wire.ProducerIdentity) {
	p.h.t.Helper()
	p.identity = p.h.producerOf(p.askInit(given))
}

// producerOf returns the identity in the answer to a call.
func (h *harness) producerOf(call Call) wire.ProducerIdentity {
	h.t.Helper()
	reply, _ := h.answers[call].(*wire.TransactionProducer)
	if reply == nil || reply.Err != nil {
		h.t.Fatalf("answer to call %d = %+v, want an identity", call, reply)
	}
	return reply.Next
}

func partitionsOf(topic string, numbers ...int32) (list []wire.TopicNamePartition) {
	for _, n := range numbers {
		list = append(list, wire.TopicNamePartition{Topic: topic, Partition: n})
	}
	return list
}

func (p *producer) askAdd(partitions ...wire.TopicNamePartition) Call {
	p.h.t.Helper()
	return p.h.ask(&wire.AddPartitions{ID: p.id, Identity: p.identity, Partitions: partitions, Version: p.version})
}

func (p *producer) mustAdd(partitions ...wire.TopicNamePartition) {
	p.h.t.Helper()
	p.h.expect(p.askAdd(partitions...), nil)
}

func (p *producer) askEnd(commit bool) Call {
	p.h.t.Helper()
	return p.h.ask(&wire.EndTransaction{ID: p.id, Identity: p.identity, Commit: commit, Version: p.version})
}

func (p *producer) mustEnd(commit bool) {
	p.h.t.Helper()
	p.identity = p.h.producerOf(p.askEnd(commit))
}

// expect checks the error in the answer to a call. errWaits means that there must be no answer yet.
func (h *harness) expect(call Call, want error) {
	h.t.Helper()
	if got := h.outcome(call); got != resultOf(want) {
		h.t.Fatalf("answer to call %d = %s, want %s", call, got, resultOf(want))
	}
}

var errWaits = errors.New("waits")

func (h *harness) outcome(call Call) string {
	reply, answered := h.answers[call]
	if !answered {
		return resultOf(errWaits)
	}
	return resultOf(reply.Failure())
}

func resultOf(err error) string {
	switch {
	case err == nil:
		return "success"
	case errors.Is(err, errWaits):
		return "no answer yet"
	}
	return wire.Code(err).Name()
}

// expectState checks the state of the transactional id.
func (p *producer) expectState(want state) {
	p.h.t.Helper()
	if x := p.h.c.ids[p.id]; x == nil || x.state != want {
		p.h.t.Fatalf("state of %q = %+v, want %s", p.id, x, want.name())
	}
}

func (h *harness) expectMarkers(want ...string) {
	h.t.Helper()
	var got []string
	for _, m := range h.markers {
		got = append(got, fmt.Sprintf("%v %d/%d commit=%t", m.Partitions, m.Identity.Producer, m.Identity.Epoch, m.Commit))
	}
	if !slices.Equal(got, want) {
		h.t.Fatalf("markers =\n%q, want\n%q", got, want)
	}
	h.markers = nil
}
