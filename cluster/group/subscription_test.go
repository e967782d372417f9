package group

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

// cluster is a metadata image for tests. Topics whose names begin with "__" are internal.
type cluster struct {
	rightstest.Unsecured

	names  []string
	topics map[string]wire.Topic
	access wire.Access // nil without an authorizer
}

func (c *cluster) Access() wire.Access { return c.access }

// topicID returns a topic id derived from the name.
func topicID(name string) wire.TopicID {
	id := wire.TopicID{15: 1}
	copy(id[:15], name)
	return id
}

func clusterOf(partitions map[string]int) *cluster {
	c := &cluster{topics: map[string]wire.Topic{}}
	for name, n := range partitions {
		c.names = append(c.names, name)
		c.topics[name] = wire.Topic{
			Name: name, ID: topicID(name), Partitions: int32(n), Internal: strings.HasPrefix(name, "__"),
		}
	}
	slices.Sort(c.names)
	return c
}

func (c *cluster) ClusterID() string                           { return "cluster" }
func (c *cluster) Controller() wire.BrokerID                   { return 1 }
func (c *cluster) TransactionVersion() wire.TransactionVersion { return wire.TransactionV2 }
func (c *cluster) ShareVersion() int16                         { return 1 }
func (c *cluster) Brokers() []wire.Broker                      { return nil }
func (c *cluster) TopicNames() []string                        { return c.names }
func (c *cluster) Topic(name string) (wire.Topic, bool) {
	t, ok := c.topics[name]
	return t, ok
}

func (c *cluster) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	for _, t := range c.topics {
		if t.ID == id {
			return t, true
		}
	}
	return wire.Topic{}, false
}

func (c *cluster) Partition(id wire.TopicID, partition int32) (wire.Partition, bool) {
	t, ok := c.TopicByID(id)
	return wire.Partition{}, ok && partition >= 0 && partition < t.Partitions
}

func resolvedNames(c *cluster, ids []wire.TopicID) []string {
	names := []string{}
	for _, id := range ids {
		t, _ := c.TopicByID(id)
		names = append(names, t.Name)
	}
	slices.Sort(names)
	return names
}

func TestSubscriptionResolvesNamesAndPattern(t *testing.T) {
	c := clusterOf(map[string]int{"orders": 3, "orders-eu": 1, "invoices": 2, "__consumer_offsets": 50, "x": 1})
	for _, test := range []struct {
		names   []string
		pattern string
		want    []string
	}{
		{[]string{"orders"}, "", []string{"orders"}},
		{[]string{"absent", "x"}, "", []string{"x"}},
		{nil, "orders.*", []string{"orders", "orders-eu"}},
		{nil, "rders", nil}, // the whole name must match
		{nil, "order|x", []string{"x"}},
		{[]string{"x", "orders"}, "orders-.*", []string{"orders", "orders-eu", "x"}},
		{nil, ".*", []string{"invoices", "orders", "orders-eu", "x"}}, // internal topics are not included
		{nil, wire.IncludeInternalTopics + ".*", []string{"__consumer_offsets", "invoices", "orders", "orders-eu", "x"}},
		{nil, wire.IncludeInternalTopics + "x|__.*", []string{"__consumer_offsets", "x"}},
		{[]string{"__consumer_offsets"}, "", []string{"__consumer_offsets"}},
		{nil, "(?i)ORDERS", []string{"orders"}},
	} {
		s := newSubscriptions()
		s.resolve(c)
		sub := s.add(sortedNames(test.names), test.pattern)
		if got := resolvedNames(c, sub.topics); !slices.Equal(got, test.want) {
			t.Errorf("topics of names %v and pattern %q = %v, want %v", test.names, test.pattern, got, test.want)
		}
	}
}

// Requests with an invalid pattern are refused. But the offsets topic can have such a pattern, if another version of Troupe accepted
// the pattern.
func TestInvalidPatternFromOffsetsTopicMatchesNothing(t *testing.T) {
	s := newSubscriptions()
	s.resolve(clusterOf(map[string]int{"a": 1}))
	if sub := s.add(nil, "("); len(sub.topics) > 0 || sub.patternText() != "(" {
		t.Errorf("topics of the invalid pattern %q = %v, want none", sub.patternText(), sub.topics)
	}
}

func TestTopicsHashChangesWithSubscribedTopics(t *testing.T) {
	s := newSubscriptions()
	s.add([]string{"a"}, "b.*")
	topics := map[string]int{"a": 1}
	look := func() bool {
		s.resolve(clusterOf(topics))
		return s.updateTopics()
	}
	if !look() {
		t.Error("hash after a subscribed topic was created = unchanged, want a new one")
	}
	if look() {
		t.Error("hash without a change of topics = changed, want the same one")
	}
	topics["c"] = 4
	if look() {
		t.Error("hash after a topic without subscribers was created = changed, want the same one")
	}
	for step, change := range []func(){
		func() { topics["b1"] = 1 },
		func() { topics["b2"] = 1 },
		func() { topics["b2"] = 2 },
		func() { delete(topics, "b1") },
		func() { topics["a"] = 9 },
		func() { clear(topics) },
	} {
		change()
		if !look() {
			t.Errorf("hash after change %d = unchanged, want a new one", step)
		}
	}
	if s.hash != 0 {
		t.Errorf("hash without subscribed topics = %x, want 0", s.hash)
	}
}

func TestEqualSubscriptionsAreShared(t *testing.T) {
	s := newSubscriptions()
	s.resolve(clusterOf(map[string]int{"a": 1}))
	first := s.add([]string{"a"}, "b.*")
	second := s.add([]string{"a"}, "b.*")
	other := s.add([]string{"a", "b.*"}, "")
	if first != second || first == other {
		t.Errorf("equal subscriptions share one value: %t, different subscriptions share one value: %t; want true, false",
			first == second, first == other)
	}
	s.release(first, "m")
	if len(s.byKey) != 2 || len(s.patterns) != 1 {
		t.Errorf("subscriptions and patterns after one of two equal subscriptions was released = %d and %d, want 2 and 1",
			len(s.byKey), len(s.patterns))
	}
	s.release(second, "m")
	s.release(other, "m")
	if len(s.byKey) != 0 || len(s.patterns) != 0 {
		t.Errorf("subscriptions and patterns without members = %d and %d, want 0 and 0", len(s.byKey), len(s.patterns))
	}
}
