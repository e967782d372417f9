package group

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// consumerHarness drives one group in a test. It has the log, the clock and the metadata image.
type consumerHarness struct {
	t    testing.TB
	g    *Group
	view *cluster
	now  time.Time
	log  []Record
	call Call
	last Effects
	ids  int
	// answers has the replies that the test has not taken yet.
	answers map[Call]wire.GroupReply
	// checksReplay enables a comparison with the replayed log after each event.
	checksReplay bool
}

func newConsumerHarness(t testing.TB, topics map[string]int) *consumerHarness {
	h := &consumerHarness{
		t: t, view: clusterOf(topics), now: time.UnixMilli(1_700_000_000_000), checksReplay: true,
		answers: map[Call]wire.GroupReply{},
	}
	h.g = New("g", h.config(nil))
	return h
}

func (h *consumerHarness) config(change func(*Config)) Config {
	c := Default()
	c.NewMemberID = func(name string) wire.MemberID {
		h.ids++
		return wire.MemberID(fmt.Sprintf("%s-%d", name, h.ids))
	}
	if change != nil {
		change(&c)
	}
	return c
}

func (h *consumerHarness) configure(change func(*Config)) { h.g.Configure(h.config(change)) }

// apply stores the records and answers of an event.
func (h *consumerHarness) apply(e Effects) {
	h.t.Helper()
	h.last = e
	for _, a := range e.Answers {
		h.answers[a.Call] = a.Reply
	}
	for _, r := range e.Records {
		h.log = append(h.log, Record{Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)})
	}
	if h.checksReplay {
		h.checkReplay()
	}
}

// ask sends a request and returns the reply, or nil if there is none yet.
func (h *consumerHarness) ask(q wire.GroupRequest) wire.GroupReply {
	h.t.Helper()
	h.call++
	h.apply(h.g.Handle(q, h.call, h.view, h.now))
	return h.takeReply(h.call)
}

// takeReply returns the reply to a call, or nil if there is none yet.
func (h *consumerHarness) takeReply(call Call) wire.GroupReply {
	reply := h.answers[call]
	delete(h.answers, call)
	return reply
}

// advance advances the clock. It calls Tick at each deadline of the group that passes, and once more at the end.
func (h *consumerHarness) advance(d time.Duration) {
	h.t.Helper()
	end := h.now.Add(d)
	for due := h.last.Deadline; due.After(h.now) && due.Before(end); due = h.last.Deadline {
		h.now = due
		h.apply(h.g.Tick(h.view, h.now))
	}
	h.now = end
	h.apply(h.g.Tick(h.view, h.now))
}

// setTopics replaces the metadata image.
func (h *consumerHarness) setTopics(topics map[string]int) {
	h.t.Helper()
	h.view = clusterOf(topics)
	h.apply(h.g.TopicsChanged(h.view, h.now))
}

// failover lets another coordinator load the group.
func (h *consumerHarness) failover() {
	h.t.Helper()
	config := *h.g.config
	h.g = h.replay(h.log)
	h.g.Configure(config)
	h.apply(h.g.Loaded(h.view, h.now))
}

// replay returns the group as another coordinator loads it from a log.
func (h *consumerHarness) replay(log []Record) *Group {
	h.t.Helper()
	g := New("g", *h.g.config)
	for _, r := range log {
		if err := g.Replay(r); err != nil {
			h.t.Fatal(err)
		}
	}
	return g
}

// checkReplay checks that a replay of the log gives the group's persisted state.
func (h *consumerHarness) checkReplay() {
	h.t.Helper()
	want := persistedConsumerGroup(h.g)
	logs := map[string][]Record{"log": h.log}
	if c := compacted(h.log); len(c) < len(h.log) {
		logs["compacted log"] = c
	}
	for name, log := range logs {
		replayed := h.replay(log)
		replayed.Loaded(h.view, h.now)
		if got := persistedConsumerGroup(replayed); got != want {
			h.t.Fatalf("replay of the %s gives\n%s\nwant the state of the group\n%s", name, got, want)
		}
	}
}

// persistedConsumerGroup formats the persisted state of a consumer group.
func persistedConsumerGroup(g *Group) string {
	c := g.consumer
	if c == nil {
		return "no consumer group"
	}
	s := fmt.Sprintf("epoch %d, assignment epoch %d, hash %x, patterns %v\n",
		c.epoch, c.assignmentEpoch, hashOf(c), c.loggedPatterns)
	for _, m := range c.members {
		classic := classicMemberValue{}
		if m.metadata.classic != nil {
			classic = *m.metadata.classic
		}
		metadata := m.metadata
		metadata.classic = nil
		s += fmt.Sprintf("%s: %+v %+v target %v current %+v\n", m.id, metadata, classic, m.target, m.currentAssignment)
	}
	return s
}

// hashOf returns the logged hash of the subscribed topics. The hash in c.subs may already be newer.
func hashOf(c *consumerGroup) uint64 {
	return c.loggedTopicsHash
}

// consumerClient is a member that behaves like a client library with the consumer protocol. It reports its partitions, and
// revokes partitions when the test calls adoptAssignment.
type consumerClient struct {
	h           *consumerHarness
	id          wire.MemberID
	instance    string
	epoch       int32
	topics      []string
	pattern     string
	assignor    string
	principal   wire.Principal // "" if the cluster has no authorizer
	assigned    assignment     // last assignment received
	owned       assignment     // partitions in use
	err         error          // error of the last heartbeat
	missedReply bool           // the last reply was lost, so the next heartbeat has all fields: see consumer_model_test.go
}

func (h *consumerHarness) client(id string, topics ...string) *consumerClient {
	return &consumerClient{h: h, id: wire.MemberID(id), topics: topics}
}

// withInstance makes the client a static member.
func (m *consumerClient) withInstance(instance string) *consumerClient {
	m.instance = instance
	return m
}

// as sets the principal of the client.
func (m *consumerClient) as(p wire.Principal) *consumerClient {
	m.principal = p
	return m
}

// join sends a heartbeat with epoch 0.
func (m *consumerClient) join() *consumerClient {
	m.h.t.Helper()
	m.owned, m.epoch = nil, 0
	q := m.request(0)
	q.OwnedTold, q.Subscribed, q.Topics, q.Pattern = true, true, m.topics, &m.pattern
	q.RebalanceTimeout = time.Minute
	q.Assignor = m.assignor
	m.send(q)
	return m
}

func (m *consumerClient) request(epoch int32) *wire.ConsumerHeartbeat {
	return &wire.ConsumerHeartbeat{
		Group: "g", Member: m.id, MemberEpoch: epoch, Instance: m.instance, ClientID: "client", ClientHost: "/127.0.0.1",
		Caller: wire.Caller{Principal: m.principal},
	}
}

func (m *consumerClient) send(q *wire.ConsumerHeartbeat) *wire.ConsumerHeartbeatReply {
	m.h.t.Helper()
	reply, ok := m.h.ask(q).(*wire.ConsumerHeartbeatReply)
	if !ok {
		m.h.t.Fatalf("reply to the heartbeat of member %s = none, want a ConsumerHeartbeatReply", m.id)
	}
	m.err = reply.Err
	if reply.Err == nil {
		m.epoch = reply.MemberEpoch
		m.id = reply.Member
		if reply.Assigned {
			m.assigned = reply.Assignment
		}
	}
	return reply
}

// leave leaves the group permanently.
func (m *consumerClient) leave() {
	m.h.t.Helper()
	m.send(m.request(wire.MemberLeaves))
}

// pause leaves the group temporarily, as a static member.
func (m *consumerClient) pause() *wire.ConsumerHeartbeatReply {
	m.h.t.Helper()
	return m.send(m.request(wire.StaticMemberPauses))
}

// heartbeat sends a heartbeat with the owned partitions.
func (m *consumerClient) heartbeat() *wire.ConsumerHeartbeatReply {
	m.h.t.Helper()
	q := m.request(m.epoch)
	q.OwnedTold, q.Owned = true, m.owned
	return m.send(q)
}

// adoptAssignment revokes and takes over partitions according to the last assignment.
func (m *consumerClient) adoptAssignment() { m.owned = m.assigned }

// stabilize lets the members send heartbeats until the group is stable.
func (h *consumerHarness) stabilize(members ...*consumerClient) {
	h.t.Helper()
	for range 20 {
		for _, m := range members {
			m.heartbeat()
			if m.err != nil {
				h.t.Fatalf("error of member %s = %v, want none", m.id, m.err)
			}
			m.adoptAssignment()
		}
		if h.g.state() == wire.GroupStable {
			return
		}
	}
	h.t.Fatalf("group state = %s, want Stable", h.g.state())
}

func (m *consumerClient) wantError(code wire.ErrorCode) {
	m.h.t.Helper()
	if !errors.Is(m.err, code) {
		m.h.t.Fatalf("member %s received error %v, want %s", m.id, m.err, code.Name())
	}
}

// commit sends an OffsetCommit request for all partitions of topic t that the member owns.
func (m *consumerClient) commit() error {
	m.h.t.Helper()
	q := &wire.CommitOffsets{Group: "g", Member: m.id, Generation: wire.GenerationID(m.epoch), Modern: true}
	for _, p := range m.owned.partitionsOf(topicID("t")) {
		q.Offsets = append(q.Offsets, wire.OffsetCommit{Topic: "t", Partition: p, Offset: 1})
	}
	reply, _ := m.h.ask(q).(*wire.CommittedOffsets)
	if reply == nil {
		m.h.t.Fatalf("reply to the commit of member %s = none, want CommittedOffsets", m.id)
	}
	return errors.Join(append(reply.Errs, reply.Err)...)
}

// target returns the member's target assignment.
func (m *consumerClient) target() assignment { return m.h.g.consumer.byID[m.id].target }

func (m *consumerClient) wantPartitions(partitions ...int32) {
	m.h.t.Helper()
	if got := m.assigned.partitionsOf(topicID("t")); !slices.Equal(got, partitions) {
		m.h.t.Fatalf("partitions assigned to member %s = %v, want %v", m.id, got, partitions)
	}
}
