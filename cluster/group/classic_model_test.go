package group

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// TestClassicGroupAcceptsCommitsFromOneOwnerPerPartition runs random clients that join, pause, crash and restart
// while the coordinator changes. After each step, it checks that at most one owner of a partition can commit its offset,
// and that a fetch returns the last committed offset. At the end the clients run without faults, and the test checks that
// each partition has one owner.
func TestClassicGroupAcceptsCommitsFromOneOwnerPerPartition(t *testing.T) {
	slow.Test(t)
	for seed := range seedCount(60) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			m := newClassicModel(t, uint64(seed))
			for range 300 {
				m.step()
			}
			m.checkFinalState()
		})
	}
}

const modelPartitions = 6

// classicModel is a classic group with its clients.
type classicModel struct {
	*harness

	r           *rand.Rand
	cooperative bool
	clients     []*modelClient
	committed   [modelPartitions]wire.Offset // last accepted offset
	last        wire.Offset
}

// modelClient is a consumer that behaves like a client library. Its view of the group may be out of date.
type modelClient struct {
	name        int
	instance    string
	dead        bool
	pausedUntil time.Time
	busyUntil   time.Time // until then the client takes no part in rebalances, as if it were processing records
	session     time.Duration
	id          wire.MemberID
	generation  wire.GenerationID
	owned       map[int32]bool
	members     []wire.JoinedMember // members to which this client must assign partitions; only for the leader
	isLeader    bool
	joined      bool // knows its generation, and must send SyncGroup next
	stable      bool
	call        Call // call that waits for its answer, or 0
}

func newClassicModel(t *testing.T, seed uint64) *classicModel {
	m := &classicModel{harness: newHarness(t), r: rand.New(rand.NewPCG(seed, 1))}
	m.skipReplayCheck = true
	m.cooperative = m.r.IntN(2) == 0
	for p := range m.committed {
		m.committed[p] = wire.NoOffset
	}
	for i := range 2 + m.r.IntN(4) {
		c := &modelClient{name: i, owned: map[int32]bool{}, session: 10 * time.Second}
		if m.r.IntN(2) == 0 {
			c.instance = fmt.Sprintf("i%d", i)
			c.session = pick(m.r, 10*time.Second, 80*time.Second) // a long session outlasts a rebalance that the client misses
		}
		m.clients = append(m.clients, c)
	}
	return m
}

func (m *classicModel) step() {
	m.t.Helper()
	c := m.clients[m.r.IntN(len(m.clients))]
	switch n := m.r.IntN(100); {
	case n < 70:
		m.actAs(c)
	case n < 74:
		c.pausedUntil = m.now.Add(time.Duration(m.r.IntN(90)) * time.Second)
	case n < 76:
		c.busyUntil = m.now.Add(time.Duration(m.r.IntN(90)) * time.Second)
	case n < 78:
		m.stopClient(c)
	case n < 79 && c.instance != "" && !c.dead: // a second process starts with the same instance id by mistake
		m.clients = append(m.clients, &modelClient{name: len(m.clients), instance: c.instance, session: c.session, owned: map[int32]bool{}})
	case n < 82:
		m.failCoordinator()
	default:
		m.advance(time.Duration(m.r.IntN(6000)) * time.Millisecond)
	}
	m.deliverReplies()
	m.check()
}

// actAs lets a client perform its next action.
func (m *classicModel) actAs(c *modelClient) {
	m.t.Helper()
	if c.dead { // a new process replaces the client, unless another client already uses its instance id
		if c.instance != "" && slices.ContainsFunc(m.clients, func(o *modelClient) bool { return !o.dead && o.instance == c.instance }) {
			return
		}
		*c = modelClient{name: c.name, instance: c.instance, session: c.session, owned: map[int32]bool{}}
	}
	switch {
	case m.now.Before(c.pausedUntil), c.call != 0:
	case c.stable && m.r.IntN(2) == 0:
		m.commitOwned(c)
	case c.stable || m.now.Before(c.busyUntil) && c.id != "":
		c.call = m.call(&wire.GroupHeartbeat{Group: "g", Member: c.id, Instance: c.instance, Generation: c.generation})
	case c.joined:
		c.call = m.call(m.syncRequestOf(c))
	default:
		c.call = m.call(m.joinRequestOf(c))
	}
}

func (m *classicModel) joinRequestOf(c *modelClient) *wire.JoinGroup {
	q := withInstance(c.instance, joinRequest(c.id))
	q.SessionTimeout, q.RebalanceTimeout = c.session, 15*time.Second
	q.MustKnowID = c.instance == ""
	q.MaySkipAssignment = true
	if m.cooperative {
		q.Protocols[0].Metadata = cooperativeSubscription(topicPartitions{"orders", slices.Sorted(maps.Keys(c.owned))})
	} else {
		clear(c.owned) // an eager client releases its partitions before it joins
	}
	return q
}

// syncRequestOf returns the client's SyncGroup. The leader distributes the partitions evenly. In a cooperative group, a
// partition stays unassigned until the next rebalance if another member still owns it.
func (m *classicModel) syncRequestOf(c *modelClient) *wire.SyncGroup {
	q := syncRequest(c.id, c.generation)
	if !c.isLeader {
		return q
	}
	owner := map[int32]wire.MemberID{}
	for _, j := range c.members {
		s, err := readSubscription(j.Metadata)
		if err != nil {
			m.t.Fatal(err)
		}
		for _, tp := range s.owned {
			for _, p := range tp.partitions {
				owner[p] = j.Member
			}
		}
	}
	for i, j := range c.members {
		var partitions []int32
		for p := int32(i); p < modelPartitions; p += int32(len(c.members)) {
			if o := owner[p]; o == "" || o == j.Member {
				partitions = append(partitions, p)
			}
		}
		q.Assignments = append(q.Assignments, wire.MemberAssignment{Member: j.Member, Assignment: assignmentBytes(partitions...)})
	}
	return q
}

func (m *classicModel) commitOwned(c *modelClient) {
	m.t.Helper()
	for _, p := range slices.Sorted(maps.Keys(c.owned)) {
		m.last++
		reply := ask[*wire.CommittedOffsets](m.harness, &wire.CommitOffsets{
			Group: "g", Member: c.id, Instance: c.instance, Generation: c.generation,
			Offsets: []wire.OffsetCommit{{Topic: "orders", Partition: p, Offset: m.last}},
		})
		if reply.Err == nil {
			m.committed[p] = m.last
		}
	}
}

// stopClient ends a client's process. Half of the clients without an instance id first leave the group, like a consumer that is closed.
func (m *classicModel) stopClient(c *modelClient) {
	m.t.Helper()
	if c.call != 0 {
		m.cancelCall(c)
	} else if c.instance == "" && c.id != "" && m.r.IntN(2) == 0 {
		ask[*wire.LeftGroup](m.harness, &wire.LeaveGroup{Group: "g", Members: []wire.LeavingMember{{Member: c.id}}})
	}
	c.dead = true
	clear(c.owned)
}

func (m *classicModel) cancelCall(c *modelClient) {
	delete(m.parked, c.call)
	m.apply(m.g.Cancel(c.call, m.now))
	c.call = 0
}

// failCoordinator lets another coordinator load the group. Clients repeat the requests that have no reply yet.
func (m *classicModel) failCoordinator() {
	m.t.Helper()
	m.deliverReplies()
	for _, c := range m.clients {
		c.call = 0
	}
	m.failover()
}

// deliverReplies passes the replies to the clients that wait for them.
func (m *classicModel) deliverReplies() {
	m.t.Helper()
	for _, c := range m.clients {
		reply, answered := m.answers[c.call]
		if c.call == 0 || !answered || m.now.Before(c.pausedUntil) {
			continue
		}
		c.call = 0
		m.handleReply(c, reply)
	}
}

func (m *classicModel) handleReply(c *modelClient, reply wire.GroupReply) {
	m.t.Helper()
	if err := reply.Failure(); err != nil {
		m.handleError(c, reply, err)
		return
	}
	switch reply := reply.(type) {
	case *wire.JoinedGroup:
		c.id, c.generation, c.joined, c.stable = reply.Member, reply.Generation, true, false
		c.isLeader, c.members = reply.Leader == reply.Member && !reply.SkipAssignment && len(reply.Members) > 0, reply.Members
	case *wire.SyncedGroup:
		a, err := readAssignment(reply.Assignment)
		if err != nil {
			m.t.Fatal(err)
		}
		before := maps.Clone(c.owned)
		clear(c.owned)
		for _, tp := range a.partitions {
			for _, p := range tp.partitions {
				c.owned[p] = true
				delete(before, p)
			}
		}
		c.joined, c.stable = false, true
		if m.cooperative && len(before) > 0 { // the client joins again, so that others get the revoked partitions
			c.stable = false
		}
	}
}

// handleError reacts to an error like a client library.
func (m *classicModel) handleError(c *modelClient, reply wire.GroupReply, err error) {
	m.t.Helper()
	c.joined, c.stable = false, false
	switch {
	case errors.Is(err, wire.MemberIDRequired):
		c.id = reply.(*wire.JoinedGroup).Member
	case errors.Is(err, wire.RebalanceInProgress): // the client keeps its partitions until it joins
	case errors.Is(err, wire.IllegalGeneration):
		clear(c.owned)
	case errors.Is(err, wire.UnknownMemberID):
		clear(c.owned)
		c.id = ""
	case errors.Is(err, wire.FencedInstanceID):
		c.dead = true
		clear(c.owned)
	default:
		m.t.Fatalf("error of client %d = %v, want only errors that a correct client can receive", c.name, err)
	}
}

// check checks that no partition has two owners that can commit, and that a fetch returns the last committed offsets.
func (m *classicModel) check() {
	m.t.Helper()
	owners := map[int32]*modelClient{}
	for _, c := range m.clients {
		if c.dead || !m.wouldAccept(c) {
			continue
		}
		for p := range c.owned {
			if other := owners[p]; other != nil {
				m.t.Fatalf("clients %d and %d of generation %d both own partition %d, want one owner", other.name, c.name, c.generation, p)
			}
			owners[p] = c
		}
	}
	for p, want := range m.committed {
		if got := m.harness.committed(int32(p)); got != want {
			m.t.Fatalf("fetched offset of partition %d = %d, want the last committed %d", p, got, want)
		}
	}
}

// wouldAccept reports whether the group would accept a commit of the client. It does not renew the client's session.
func (m *classicModel) wouldAccept(c *modelClient) bool {
	group := m.g.classic
	if group == nil || c.id == "" {
		return false
	}
	sessions := map[*classicMember]time.Time{}
	for _, member := range group.members {
		sessions[member] = member.sessionEnd
	}
	err := group.validateCommit(&turn{view: m.view, now: m.now}, &wire.CommitOffsets{Member: c.id, Instance: c.instance, Generation: c.generation})
	for member, session := range sessions {
		member.sessionEnd = session
	}
	return err == nil
}

// checkFinalState runs all clients without faults. In the end each partition must have an owner.
func (m *classicModel) checkFinalState() {
	m.t.Helper()
	for _, c := range m.clients {
		c.pausedUntil, c.busyUntil = time.Time{}, time.Time{}
	}
	for range 120 { // seconds: longer than the rebalance timeout and the session timeout together
		for range 4 {
			for _, c := range m.clients {
				m.actAs(c)
				m.deliverReplies()
				m.check()
			}
			m.advance(250 * time.Millisecond)
			m.deliverReplies()
		}
	}
	owners := map[int32]int{}
	for _, c := range m.clients {
		for p := range c.owned {
			owners[p]++
		}
	}
	for p := range int32(modelPartitions) {
		if owners[p] != 1 {
			m.t.Fatalf("partition %d has %d owners at the end, want 1; the group is %s", p, owners[p], m.g.Listed().State)
		}
	}
	m.wantState(wire.GroupStable)
}
