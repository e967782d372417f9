package group

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// classicClient is a member that behaves like a client library with the classic protocol. An eager client releases all
// partitions before it joins. A cooperative client reports its partitions when it joins, and later revokes those that are no
// longer assigned to it.
type classicClient struct {
	h           *consumerHarness
	id          wire.MemberID
	instance    string
	topics      []string
	cooperative bool
	generation  wire.GenerationID
	owned       []int32             // partitions of topic t
	joinCall    Call                // JoinGroup that waits for its answer, or 0
	syncCall    Call                // SyncGroup that waits for its answer, or 0
	toAssign    []wire.JoinedMember // members to which this client must assign partitions; only for the leader of a classic group
	err         error
}

func (h *consumerHarness) classicClient(cooperative bool, topics ...string) *classicClient {
	return &classicClient{h: h, cooperative: cooperative, topics: topics}
}

func (m *classicClient) protocols() []wire.GroupProtocol {
	s := &embeddedSubscription{version: 1, topics: m.topics}
	name := "range"
	if m.cooperative {
		name = "cooperative-sticky"
		if len(m.owned) > 0 {
			s.owned = []topicPartitions{{"t", m.owned}}
		}
	}
	return []wire.GroupProtocol{{Name: name, Metadata: newSubscription(s)}}
}

// join sends JoinGroup, and handles the reply if there is one already.
func (m *classicClient) join() {
	m.h.t.Helper()
	if !m.cooperative {
		m.owned = nil
	}
	m.handleReply(m.h.ask(&wire.JoinGroup{
		Group: "g", Member: m.id, Instance: m.instance, ClientID: "classic", ClientHost: "/127.0.0.1",
		SessionTimeout: 45 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: consumerProtocolType, Protocols: m.protocols(), MustKnowID: m.instance == "",
	}))
	if errors.Is(m.err, wire.MemberIDRequired) {
		m.join()
	}
}

// handleReply handles a reply. A nil reply means that the call gets its answer later.
func (m *classicClient) handleReply(reply wire.GroupReply) {
	m.h.t.Helper()
	switch r := reply.(type) {
	case nil:
		m.joinCall, m.err = m.h.call, nil
	case *wire.JoinedGroup:
		m.joinCall, m.err = 0, r.Err
		if r.Member != "" {
			m.id = r.Member
		}
		if r.Err != nil {
			return
		}
		m.generation, m.toAssign = r.Generation, r.Members
		m.sync()
	case *wire.SyncedGroup:
		m.syncCall, m.err = 0, r.Err
		if r.Err != nil {
			return
		}
		a, err := readAssignment(r.Assignment)
		if err != nil {
			m.h.t.Fatal(err)
		}
		before := m.owned
		m.owned = nil
		for _, tp := range a.partitions {
			if tp.topic == "t" {
				m.owned = tp.partitions
			}
		}
		if m.cooperative && slices.ContainsFunc(before, func(p int32) bool { return !slices.Contains(m.owned, p) }) {
			m.join() // the next rebalance assigns the revoked partitions to other members
		}
	}
}

// sync sends SyncGroup. The leader of a classic group assigns the partitions to the members in turn.
func (m *classicClient) sync() {
	m.h.t.Helper()
	q := &wire.SyncGroup{Group: "g", Generation: m.generation, Member: m.id, Instance: m.instance}
	for i, other := range m.toAssign {
		topic, _ := m.h.view.Topic("t")
		a := &embeddedAssignment{partitions: []topicPartitions{{topic: "t"}}}
		for p := i; p < int(topic.Partitions); p += len(m.toAssign) {
			a.partitions[0].partitions = append(a.partitions[0].partitions, int32(p))
		}
		q.Assignments = append(q.Assignments, wire.MemberAssignment{Member: other.Member, Assignment: newAssignment(a)})
	}
	reply := m.h.ask(q)
	if reply == nil {
		m.syncCall, m.err = m.h.call, nil
		return
	}
	m.handleReply(reply)
}

// heartbeat sends Heartbeat, and joins again if the reply requires it.
func (m *classicClient) heartbeat() {
	m.h.t.Helper()
	if m.joinCall != 0 || m.syncCall != 0 {
		return
	}
	reply := m.h.ask(&wire.GroupHeartbeat{Group: "g", Generation: m.generation, Member: m.id, Instance: m.instance})
	m.err = reply.Failure()
	switch wire.Code(m.err) {
	case wire.RebalanceInProgress:
		m.join()
	case wire.UnknownMemberID:
		m.id, m.owned = "", nil
		m.join()
	case wire.IllegalGeneration:
		m.owned = nil
		m.join()
	default:
	}
}

// sendJoin sends JoinGroup and does not handle the reply.
func (m *classicClient) sendJoin() *wire.JoinedGroup {
	m.h.t.Helper()
	return m.h.ask(&wire.JoinGroup{
		Group: "g", Member: m.id, SessionTimeout: 45 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: consumerProtocolType, Protocols: m.protocols(),
	}).(*wire.JoinedGroup)
}

// wantHeartbeatError sends Heartbeat, checks the error, and does not react to it.
func (m *classicClient) wantHeartbeatError(want wire.ErrorCode) {
	m.h.t.Helper()
	reply := m.h.ask(&wire.GroupHeartbeat{Group: "g", Generation: m.generation, Member: m.id})
	if wire.Code(reply.Failure()) != want {
		m.h.t.Fatalf("heartbeat in generation %d: error %v, want %s", m.generation, reply.Failure(), want.Name())
	}
}

// sendSync sends SyncGroup and does not handle the reply.
func (m *classicClient) sendSync() error {
	m.h.t.Helper()
	return m.h.ask(&wire.SyncGroup{Group: "g", Generation: m.generation, Member: m.id}).Failure()
}

// heartbeatFor advances the clock while all members send heartbeats, and checks the error that this member receives.
func (m *classicClient) heartbeatFor(wait time.Duration, want wire.ErrorCode, others ...*consumerClient) {
	m.h.t.Helper()
	for ; wait > 0; wait -= 5 * time.Second {
		m.h.advance(5 * time.Second)
		for _, other := range others {
			other.heartbeat()
			other.adoptAssignment()
		}
		m.wantHeartbeatError(want)
	}
}

// joinAsNewMember joins without a member id and without partitions.
func (m *classicClient) joinAsNewMember() {
	m.h.t.Helper()
	m.id, m.owned, m.generation = "", nil, wire.NoGeneration
	m.join()
}

func (m *classicClient) leave() {
	m.h.t.Helper()
	m.h.ask(&wire.LeaveGroup{Group: "g", Members: []wire.LeavingMember{{Member: m.id}}})
}

func (m *classicClient) commit() error {
	m.h.t.Helper()
	reply := m.h.ask(&wire.CommitOffsets{
		Group: "g", Member: m.id, Generation: m.generation, Instance: m.instance,
		Offsets: []wire.OffsetCommit{{Topic: "t", Offset: 1}},
	}).(*wire.CommittedOffsets)
	if reply.Err != nil {
		return reply.Err
	}
	return reply.Errs[0]
}

// deliver passes replies to the clients that wait for them.
func (h *consumerHarness) deliver(members ...*classicClient) {
	h.t.Helper()
	for again := true; again; {
		again = false
		for _, m := range members {
			for _, call := range []Call{m.joinCall, m.syncCall} {
				if reply := h.takeReply(call); reply != nil {
					m.joinCall, m.syncCall = 0, 0
					m.handleReply(reply)
					again = true
				}
			}
		}
	}
}

// formClassicGroup forms a stable classic group.
func (h *consumerHarness) formClassicGroup(members ...*classicClient) {
	h.t.Helper()
	h.checksReplay = false // during a rebalance of a classic group, the log may still have the previous generation
	for _, m := range members {
		m.join()
	}
	for range 10 {
		h.advance(3 * time.Second)
		h.deliver(members...)
		if h.g.state() == wire.GroupStable {
			break
		}
	}
	for _, m := range members {
		if m.err != nil {
			h.t.Fatalf("error of member %s = %v, want none", m.id, m.err)
		}
	}
}

// checkOwners checks that every partition of topic t has one owner, and that the owner can commit its offset.
func (h *consumerHarness) checkOwners(classics []*classicClient, consumers ...*consumerClient) {
	h.t.Helper()
	owners := map[int32]string{}
	note := func(member string, partitions []int32, commit error) {
		if commit != nil {
			h.t.Fatalf("commit of member %s returned %v, want no error", member, commit)
		}
		for _, p := range partitions {
			if other, twice := owners[p]; twice {
				h.t.Fatalf("partition %d belongs to %s and %s, want one owner", p, other, member)
			}
			owners[p] = member
		}
	}
	for _, m := range classics {
		note(string(m.id), m.owned, m.commit())
	}
	for _, m := range consumers {
		note(string(m.id), m.owned.partitionsOf(topicID("t")), m.commit())
	}
	topic, _ := h.view.Topic("t")
	if len(owners) != int(topic.Partitions) {
		h.t.Fatalf("partitions with an owner = %v, want all %d", owners, topic.Partitions)
	}
}

// runUntilStable lets all members send heartbeats and react to the replies until the group is stable.
func (h *consumerHarness) runUntilStable(classics []*classicClient, consumers ...*consumerClient) {
	h.t.Helper()
	for range 30 {
		for _, m := range classics {
			m.heartbeat()
			h.deliver(classics...)
		}
		for _, m := range consumers {
			if m.heartbeat(); m.err != nil {
				h.t.Fatalf("heartbeat of member %s returned %v, want no error", m.id, m.err)
			}
			m.adoptAssignment()
		}
		h.advance(3 * time.Second)
		h.deliver(classics...)
	}
	if got := h.g.state(); got != wire.GroupStable {
		h.t.Fatalf("group state = %s, want Stable\n%s", got, persistedConsumerGroup(h.g))
	}
}

// stabilizeAndCheckOwners runs the members until the group is stable, and checks the owners.
func (h *consumerHarness) stabilizeAndCheckOwners(classics []*classicClient, consumers ...*consumerClient) {
	h.t.Helper()
	h.runUntilStable(classics, consumers...)
	h.checkOwners(classics, consumers...)
}

// newMixedGroup returns a stable consumer group with one consumer and one cooperative classic member.
func newMixedGroup(t *testing.T, partitions int) (*consumerHarness, *classicClient, *consumerClient) {
	t.Helper()
	h := newConsumerHarness(t, map[string]int{"t": partitions})
	consumer := h.client("consumer", "t").join()
	classic := h.classicClient(true, "t")
	classic.join()
	h.runUntilStable([]*classicClient{classic}, consumer)
	return h, classic, consumer
}
