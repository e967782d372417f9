package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// When a subscribed topic changes, the next heartbeat begins a new epoch.
func TestNewPartitionsAreAssigned(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 2, "other": 1})
	m, n := h.client("m", "t"), h.client("n", "t", "not-yet")
	m.join()
	n.join()
	h.stabilize(m, n)
	h.setTopics(map[string]int{"t": 2, "other": 5})
	if m.heartbeat(); m.epoch != 2 {
		t.Fatalf("epoch after a change of another topic = %d, want 2", m.epoch)
	}
	h.setTopics(map[string]int{"t": 6, "other": 5})
	if m.heartbeat(); m.epoch != 3 {
		t.Fatalf("epoch after a topic got more partitions = %d, want 3", m.epoch)
	}
	h.stabilize(m, n)
	if m.assigned.count() != 3 || n.assigned.count() != 3 {
		t.Errorf("members have %v and %v, want 3 partitions each", m.assigned, n.assigned)
	}
	h.setTopics(map[string]int{"t": 6, "not-yet": 1})
	h.stabilize(m, n)
	if n.assigned.partitionsOf(topicID("not-yet")) == nil {
		t.Errorf("partitions after the subscribed topic was created = %v, want some of topic not-yet", n.assigned)
	}
	h.setTopics(map[string]int{"not-yet": 1})
	h.stabilize(m, n)
	if m.assigned.count() != 0 || n.assigned.count() != 1 {
		t.Errorf("after topic t was deleted, members have %v and %v, want 0 and 1 partitions", m.assigned, n.assigned)
	}
}

func TestNewTopicThatMatchesPatternIsAssigned(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 1, "__consumer_offsets": 5})
	m := h.client("m")
	m.pattern = "t.*|__.*"
	m.join()
	m.wantPartitions(0)
	h.setTopics(map[string]int{"t": 1, "t-new": 2, "u": 1, "__consumer_offsets": 5})
	h.stabilize(m)
	if m.assigned.count() != 3 {
		t.Errorf("assigned partitions = %v, want 3", m.assigned)
	}
	q := m.request(m.epoch)
	none := ""
	q.Pattern, q.Subscribed, q.Topics = &none, true, []string{"u"}
	m.send(q)
	m.adoptAssignment()
	h.stabilize(m)
	if m.assigned.count() != 1 || len(h.g.consumer.loggedPatterns) > 0 {
		t.Errorf("after the member replaced its pattern with topic u, assigned partitions = %v, logged patterns = %v; want 1 and none", m.assigned, h.g.consumer.loggedPatterns)
	}
}

func TestGroupUsesAssignorRequestedByMostMembers(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 6, "u": 6})
	var all []*consumerClient
	for i, assignor := range []string{"", "range", "range", "uniform"} {
		m := h.client(fmt.Sprint("m", i), "t", "u")
		m.assignor = assignor
		all = append(all, m.join())
	}
	h.stabilize(all...)
	if d := h.ask(&wire.DescribeGroup{Group: "g"}).(*wire.GroupDescription); d.Protocol != "range" {
		t.Errorf("assignor = %q, want range", d.Protocol)
	}
	all[2].assignor = "uniform"
	all[2].join()
	h.stabilize(all...)
	if d := h.ask(&wire.DescribeGroup{Group: "g"}).(*wire.GroupDescription); d.Protocol != "uniform" {
		t.Errorf("assignor = %q, want uniform", d.Protocol)
	}
}

func TestNewCoordinatorDetectsTopicChange(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 1})
	m := h.client("m", "t").join()
	h.view = clusterOf(map[string]int{"t": 2})
	h.failover()
	m.heartbeat()
	m.wantPartitions(0, 1)
}

// describers allows each principal to describe some topics.
type describers struct {
	wire.Access // nil: the rules of groups call only Allows

	topics map[wire.Principal][]string
}

func (d *describers) Allows(c *wire.Caller, o wire.Operation, r wire.Resource) bool {
	return o == wire.OperationDescribe && r.Type == wire.ResourceTopic && slices.Contains(d.topics[c.Principal], r.Name)
}

func TestPatternSelectsOnlyTopicsThatMemberMayDescribe(t *testing.T) {
	h := newConsumerHarness(t, nil)
	permit := func(topics map[wire.Principal][]string) {
		h.view = clusterOf(map[string]int{"log-a": 1, "log-b": 2, "log-c": 4})
		h.view.access = &describers{topics: topics}
		h.apply(h.g.TopicsChanged(h.view, h.now))
	}
	alice := h.client("alice").as("User:alice")
	bob := h.client("bob").as("User:bob")
	alice.pattern, bob.pattern = "log-.*", "log-.*"
	check := func(when string, want int, members ...*consumerClient) {
		t.Helper()
		h.stabilize(members...)
		got := 0
		for _, m := range members {
			got += m.assigned.count()
		}
		if got != want {
			t.Errorf("partitions of the group %s = %d, want %d", when, got, want)
		}
	}

	permit(map[wire.Principal][]string{"User:alice": {"log-a"}, "User:bob": {"log-b"}})
	alice.join()
	check("with alice as its only member", 1, alice)
	permit(map[wire.Principal][]string{"User:alice": {"log-a", "log-c"}, "User:bob": {"log-b"}})
	check("after alice got another permission", 5, alice)
	bob.join()
	check("after bob joined", 5, alice, bob) // both have the same pattern, and alice used it first: her permissions count
	h.failover()
	if epoch := h.g.consumer.epoch; epoch != alice.epoch {
		t.Errorf("epoch of the group after a failover = %d, want still %d", epoch, alice.epoch)
	}
	check("after a failover", 5, alice, bob)
	alice.leave()
	check("after alice left", 2, bob)
	permit(map[wire.Principal][]string{})
	check("without any permission", 0, bob)
}
