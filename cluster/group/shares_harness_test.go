package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// shareHarness drives a share group. It also plays the role of the share coordinators, and answers the group's requests.
type shareHarness struct {
	*harness

	stored map[wire.ShareKey]wire.ShareState
	fail   error // error with which the share coordinators answer; nil if they carry out the requests
	manual bool  // the share coordinators answer only when the test calls coordinate
}

func newShareHarness(t *testing.T, adjust ...func(*Config)) *shareHarness {
	t.Helper()
	return &shareHarness{harness: newHarness(t, adjust...), stored: map[wire.ShareKey]wire.ShareState{}}
}

// persistedShareGroup formats the persisted state of a share group.
func persistedShareGroup(g *Group) string {
	c := g.shares
	if c == nil {
		return "no share group"
	}
	s := fmt.Sprintf("epoch %d for topics %x, targets computed for epoch %d, states %+v\n", c.epoch, c.loggedTopicsHash, c.assignmentEpoch, c.states)
	for _, m := range c.members {
		s += fmt.Sprintf("%s: %+v target %v current %+v\n", m.id, m.metadata, m.target, m.currentShares)
	}
	return s
}

// coordinate answers the requests that the group has sent to the share coordinators.
func (h *shareHarness) coordinate() {
	h.t.Helper()
	for len(h.states) > 0 {
		asked := h.states[0]
		h.states = h.states[1:]
		answers := make([]*wire.ShareState, 0, len(asked.Requests))
		for _, q := range asked.Requests {
			answers = append(answers, h.answer(q))
		}
		h.apply(h.g.StatesAnswered(asked.Number, answers, h.view, h.now))
	}
}

func (h *shareHarness) answer(q wire.ShareStateRequest) *wire.ShareState {
	if h.fail != nil {
		return &wire.ShareState{Err: h.fail}
	}
	s, exists := h.stored[q.Share()]
	switch q := q.(type) {
	case *wire.InitializeShareState:
		if exists && q.StateEpoch < s.StateEpoch {
			return &wire.ShareState{Err: wire.FencedStateEpoch, StateEpoch: s.StateEpoch}
		}
		if !exists || !q.Keep {
			h.stored[q.ShareKey] = wire.ShareState{StateEpoch: q.StateEpoch, StartOffset: q.StartOffset}
		}
	case *wire.DeleteShareState:
		if exists && q.StateEpoch < s.StateEpoch {
			return &wire.ShareState{Err: wire.FencedStateEpoch, StateEpoch: s.StateEpoch}
		}
		delete(h.stored, q.ShareKey)
	case *wire.SummarizeShareState:
		return &s
	}
	return &wire.ShareState{}
}

// request sends a request, and returns the reply after the share coordinators have answered.
func request[R wire.GroupReply](h *shareHarness, q wire.GroupRequest) R {
	h.t.Helper()
	call := h.call(q)
	if !h.manual {
		h.coordinate()
	}
	return replyTo[R](h.harness, call)
}

// sharerClient is a member of a share group.
type sharerClient struct {
	h        *shareHarness
	id       wire.MemberID
	epoch    int32
	assigned assignment
	topics   []string
}

func (h *shareHarness) client(id string, topics ...string) *sharerClient {
	h.t.Helper()
	c := &sharerClient{h: h, id: wire.MemberID(id), topics: topics}
	c.heartbeat()
	return c
}

func (c *sharerClient) heartbeat() {
	c.h.t.Helper()
	q := &wire.ShareHeartbeat{Group: "g", Member: c.id, MemberEpoch: c.epoch, ClientID: "client", ClientHost: "/127.0.0.1"}
	if c.epoch == wire.MemberJoins {
		q.Subscribed, q.Topics = true, c.topics
	}
	reply := request[*wire.ShareHeartbeatReply](c.h, q)
	if reply.Err != nil {
		c.h.t.Fatalf("heartbeat of %s = %v, want no error", c.id, reply.Err)
	}
	c.epoch = reply.MemberEpoch
	if reply.Assigned {
		c.assigned = reply.Assignment
	}
}

// settle lets all clients send heartbeats until they have the newest assignment.
func (h *shareHarness) settle(clients ...*sharerClient) {
	h.t.Helper()
	for range 3 {
		for _, c := range clients {
			c.heartbeat()
		}
	}
	for _, c := range clients {
		if c.epoch != h.g.shares.epoch {
			h.t.Fatalf("epoch of %s = %d, want %d", c.id, c.epoch, h.g.shares.epoch)
		}
	}
}

// has returns the partitions of a client, in the form "orders/0".
func (c *sharerClient) has() []string {
	var all []string
	for _, n := range namedTopics(c.h.view, c.assigned) {
		for _, p := range n.Partitions {
			all = append(all, fmt.Sprintf("%s/%d", n.Topic, p))
		}
	}
	slices.Sort(all)
	return all
}
