package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// streamsHarness drives a Streams group. The application reads the topic "in", and repartitions it by another key to count the records.
type streamsHarness struct {
	*harness

	topology *wire.StreamsTopology
}

func newStreamsHarness(t *testing.T, partitions int, adjust ...func(*Config)) *streamsHarness {
	t.Helper()
	h := newHarness(t, append([]func(*Config){func(c *Config) { c.StreamsInitialDelay = 0 }}, adjust...)...)
	h.view = clusterOf(map[string]int{"in": partitions, "app-counts-repartition": partitions, "app-counts-changelog": partitions})
	return &streamsHarness{h, countingTopology()}
}

// countingTopology has two subtopologies. Only the second one has a state.
func countingTopology() *wire.StreamsTopology {
	return &wire.StreamsTopology{Subtopologies: []wire.Subtopology{
		{ID: "0", Sources: []string{"in"}, Sinks: []string{"app-counts-repartition"}},
		{
			ID:           "1",
			Repartitions: []wire.InternalTopic{{Name: "app-counts-repartition", Configs: []wire.StreamsSetting{{Key: "cleanup.policy", Value: "delete"}}}},
			Changelogs:   []wire.InternalTopic{{Name: "app-counts-changelog", ReplicationFactor: 2, Configs: []wire.StreamsSetting{{Key: "cleanup.policy", Value: "compact"}}}},
		},
	}}
}

// persistedStreamsGroup formats the persisted state of a Streams group.
func persistedStreamsGroup(g *Group) string {
	c := g.streams
	if c == nil {
		return "no streams group"
	}
	s := fmt.Sprintf("%+v, targets computed for epoch %d, topology %+v\n", c.logged, c.assignmentEpoch, *c.topology)
	for _, m := range c.members {
		metadata := m.metadata
		metadata.endpoint = nil
		s += fmt.Sprintf("%s: %+v %v target %v current %+v\n", m.id, metadata, m.metadata.endpoint, m.target, m.currentTasks)
	}
	return s
}

// streamsClient is a thread of an application. It stops and starts its tasks when the test calls adopt.
type streamsClient struct {
	h        *streamsHarness
	id       wire.MemberID
	process  string
	instance string
	epoch    int32
	assigned roles // last tasks received
	running  roles
	reply    *wire.StreamsHeartbeatReply
}

func (h *streamsHarness) client(id, process string) *streamsClient {
	return &streamsClient{h: h, id: wire.MemberID(id), process: process}
}

func (c *streamsClient) request() *wire.StreamsHeartbeat {
	q := &wire.StreamsHeartbeat{Group: "g", Member: c.id, MemberEpoch: c.epoch, Instance: c.instance, ClientID: "app", ClientHost: "/127.0.0.1"}
	if c.epoch == wire.MemberJoins {
		q.Topology, q.Process, q.RebalanceTimeout, q.TagsTold = c.h.topology, c.process, time.Minute, true
		q.OwnedTold = true
	}
	return q
}

// send sends a heartbeat, and stores the reply.
func (c *streamsClient) send(q *wire.StreamsHeartbeat) error {
	c.h.t.Helper()
	reply := ask[*wire.StreamsHeartbeatReply](c.h.harness, q)
	if reply.Err != nil {
		return reply.Err
	}
	c.reply, c.epoch = reply, reply.MemberEpoch
	if reply.Assigned {
		c.assigned = newRoles(reply.Tasks)
	}
	return nil
}

// join joins the group, and starts the tasks.
func (c *streamsClient) join() *streamsClient {
	c.h.t.Helper()
	c.epoch, c.running = wire.MemberJoins, roles{}
	if err := c.send(c.request()); err != nil {
		c.h.t.Fatalf("%s joins: %v", c.id, err)
	}
	return c
}

// heartbeat sends a heartbeat without changes.
func (c *streamsClient) heartbeat() {
	c.h.t.Helper()
	if err := c.send(c.request()); err != nil {
		c.h.t.Fatalf("heartbeat of %s = %v, want no error", c.id, err)
	}
}

// adopt runs exactly the assigned tasks, and reports this.
func (c *streamsClient) adopt() {
	c.h.t.Helper()
	c.running = c.assigned
	q := c.request()
	q.OwnedTold, q.Owned = true, c.running.wire()
	if err := c.send(q); err != nil {
		c.h.t.Fatalf("heartbeat of %s with its tasks = %v, want no error", c.id, err)
	}
}

func (c *streamsClient) leave() {
	c.h.t.Helper()
	c.epoch = wire.MemberLeaves
	c.heartbeat()
}

// settle lets all clients adopt their tasks until nothing changes any more.
func (h *streamsHarness) settle(clients ...*streamsClient) {
	h.t.Helper()
	for range 10 {
		stable := true
		for _, c := range clients {
			c.adopt()
			stable = stable && c.running.equal(c.assigned)
		}
		h.checkExclusive(clients)
		if stable && h.g.state() == wire.GroupStable {
			return
		}
	}
	h.t.Fatalf("group state after 10 rounds of heartbeats = %s, want Stable:\n%s", h.g.state(), persistedStreamsGroup(h.g))
}

// checkExclusive checks that no two clients process the same task, and that no process has a task twice.
func (h *streamsHarness) checkExclusive(clients []*streamsClient) {
	h.t.Helper()
	active, held := map[task]wire.MemberID{}, map[processTask]wire.MemberID{}
	for _, c := range clients {
		for _, t := range c.running.active {
			if other, taken := active[t]; taken {
				h.t.Fatalf("members that process task %v = %s and %s, want one", t, other, c.id)
			}
			active[t] = c.id
		}
		for _, t := range slices.Concat(c.running.active, c.running.standby) {
			at := processTask{c.process, t}
			if other, taken := held[at]; taken {
				h.t.Fatalf("members of process %s with task %v = %s and %s, want one", c.process, t, other, c.id)
			}
			held[at] = c.id
		}
	}
}

// wantActive checks that a client has the given number of active tasks, and no standby tasks.
func (c *streamsClient) wantActive(tasks int) {
	c.h.t.Helper()
	if len(c.assigned.active) != tasks || len(c.assigned.standby) != 0 {
		c.h.t.Fatalf("tasks of %s = %v, want %d active tasks", c.id, c.assigned, tasks)
	}
}
