package clients

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// When a static member of a KIP-848 group stops, it tells the coordinator that it will return. Until its session expires, no other member gets its
// partitions.
func TestStaticKIP848MemberKeepsPartitionsWhileAway(t *testing.T) {
	t.Parallel()
	eachClient(t, needs{staticMembers, modernGroups}, func(t *testing.T, k kind) {
		c := newTestGroup(t, 4)
		as := func(instance string) request {
			return request{Assignor: "uniform", Protocol: modern, Instance: instance}
		}
		first, second := c.join(k, as("one")), c.join(k, as("two"))
		c.awaitShared(first, second)
		before, epoch := c.instances()
		second.leave()
		if away, now := c.instances(); now != epoch || !slices.Equal(away["one"], before["one"]) {
			t.Errorf("while a member is away: group epoch = %d, partitions of the other member = %v; want %d and %v", now, away["one"], epoch, before["one"])
		}
		second = c.join(k, as("two"))
		c.awaitShared(first, second)
		if after, _ := c.instances(); !reflect.DeepEqual(before, after) {
			t.Errorf("assignments after the return = %v, want %v", after, before)
		}
	})
}

// instances returns the partitions of each member of a KIP-848 group, by instance id, and the group's epoch.
func (c *testGroup) instances() (assigned map[string][]int32, epoch int32) {
	c.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...))
	if err != nil {
		c.t.Fatal(err)
	}
	defer client.Close()
	q := kmsg.NewPtrConsumerGroupDescribeRequest()
	q.Groups = []string{c.group}
	described, err := q.RequestWith(c.t.Context(), client)
	if err != nil {
		c.t.Fatal(err)
	}
	g := described.Groups[0]
	if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
		c.t.Fatal(fmt.Errorf("describe %s: %w", c.group, err))
	}
	assigned = map[string][]int32{}
	for _, m := range g.Members {
		if m.InstanceID == nil {
			c.t.Fatalf("instance id of member %s = none, want one", m.MemberID)
		}
		for _, topic := range m.Assignment.TopicPartitions {
			assigned[*m.InstanceID] = slices.Sorted(slices.Values(topic.Partitions))
		}
	}
	return assigned, g.Epoch
}
