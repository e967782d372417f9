package clients

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// Members join and leave. A member that takes over partitions continues at the committed offsets.
func TestEveryClientFormsGroupsWithEveryAssignor(t *testing.T) {
	t.Parallel()
	for _, k := range kinds {
		for _, assignor := range k.assignors {
			t.Run(k.name+"/"+assignor, func(t *testing.T) {
				t.Parallel()
				joinAndLeave(t, k, request{Assignor: assignor})
			})
		}
	}
}

func TestEveryKIP848ClientFormsGroups(t *testing.T) {
	t.Parallel()
	for _, assignor := range []string{"uniform", "range"} {
		t.Run(assignor, func(t *testing.T) {
			t.Parallel()
			eachClient(t, needs{modernGroups}, func(t *testing.T, k kind) {
				joinAndLeave(t, k, request{Assignor: assignor, Protocol: modern})
			})
		})
	}
}

func joinAndLeave(t *testing.T, k kind, how request) {
	c := newTestGroup(t, 4)
	c.produce(20)
	first := c.join(k, how)
	c.awaitCommitted(first)
	second := c.join(k, how)
	c.awaitShared(first, second)
	second.leave()
	c.awaitShared(first)
	first.leave()

	committed := append([]int64{}, c.produced...)
	c.produce(5)
	third := c.join(k, how)
	c.awaitCommitted(third)
	third.expectNothingBefore(committed)
}

// The coordinator removes a dead member after its session timeout.
func TestMembersTakeOverPartitionsOfDeadMember(t *testing.T) {
	t.Parallel()
	eachClient(t, nil, func(t *testing.T, k kind) {
		c := newTestGroup(t, 4)
		how := request{Assignor: k.assignors[0]}
		first, second := c.join(k, how), c.join(k, how)
		c.awaitShared(first, second)
		second.die()
		committed := append([]int64{}, c.produced...)
		c.produce(5)
		c.awaitCommitted(first)
		first.mu.Lock()
		defer first.mu.Unlock()
		for partition, end := range committed {
			if !first.read[place{int32(partition), end}] {
				t.Errorf("remaining member has not read the new record at offset %d of partition %d", end, partition)
			}
		}
	})
}

// Most clients have the range assignor. They all use the same format for its metadata and assignments.
func TestAllClientsShareOneClassicGroup(t *testing.T) {
	t.Parallel()
	var members []*testMember
	c := newTestGroup(t, 2*int32(len(kinds)))
	for _, k := range kinds {
		if !k.has("range") {
			t.Logf("%s has no range assignor", k.name)
			continue
		}
		members = append(members, c.join(k, request{Assignor: "range"}))
	}
	c.awaitShared(members...)
	// franz-go has joined first, so it is the leader of the group. kafka-go must leave before another member becomes the
	// leader. The Java client as the leader would refuse the subscription of kafka-go, which has version 1, but lacks the
	// list of owned partitions. kafka-go as the leader would refuse subscriptions with this list.
	first := slices.IndexFunc(members, func(h *testMember) bool { return h.name == "kafka-go" })
	members[0], members[first] = members[first], members[0]
	for len(members) > 1 { // when the leader of the group leaves, another member becomes the leader
		members[0].leave()
		members = members[1:]
		c.awaitShared(members...)
	}
}

func TestAllKIP848ClientsShareOneGroup(t *testing.T) {
	t.Parallel()
	var members []*testMember
	c := newTestGroup(t, 2*int32(len(kinds)))
	for _, k := range kinds {
		if k.can(modernGroups) {
			members = append(members, c.join(k, request{Assignor: "uniform", Protocol: modern}))
		}
	}
	c.awaitShared(members...)
	for len(members) > 1 {
		members[0].leave()
		members = members[1:]
		c.awaitShared(members...)
	}
}

// A static member that returns within its session timeout keeps its partitions, without a rebalance.
func TestStaticMemberKeepsPartitionsAfterRestart(t *testing.T) {
	t.Parallel()
	eachClient(t, needs{staticMembers}, func(t *testing.T, k kind) {
		c := newTestGroup(t, 4)
		as := func(instance string) request { return request{Assignor: k.assignors[0], Instance: instance} }
		first, second := c.join(k, as("one")), c.join(k, as("two"))
		c.awaitShared(first, second)
		before := c.assignments()
		second.die()
		second = c.join(k, as("two"))
		c.awaitShared(first, second)
		if after := c.assignments(); fmt.Sprint(before) != fmt.Sprint(after) {
			t.Errorf("assignments after the restart = %v, want %v", after, before)
		}
	})
}

// assignments returns the partitions of each member of a classic group, by instance id.
func (c *testGroup) assignments() map[string]string {
	c.t.Helper()
	groups, err := c.admin.DescribeGroups(c.t.Context(), c.group)
	if err == nil {
		err = groups.Error()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	assigned := map[string]string{}
	for _, m := range groups[c.group].Members {
		if m.InstanceID == nil {
			c.t.Fatalf("instance id of member %s = none, want one", m.MemberID)
		}
		topics, ok := m.Assigned.AsConsumer()
		if !ok {
			c.t.Fatalf("assignment of %s has an unknown format, want that of the protocol type consumer", *m.InstanceID)
		}
		for _, topic := range topics.Topics {
			assigned[*m.InstanceID] = fmt.Sprint(topic.Partitions)
		}
	}
	return assigned
}

// If two members have the same instance id, the coordinator fences the older one.
func TestSecondMemberWithInstanceIDFencesFirst(t *testing.T) {
	t.Parallel()
	eachClient(t, needs{staticMembers, reportsFencing}, func(t *testing.T, k kind) {
		c := newTestGroup(t, 2)
		how := request{Assignor: k.assignors[0], Instance: "one"}
		older := c.join(k, how)
		c.awaitShared(older)
		newer := c.join(k, how)
		c.awaitShared(newer)
		eventually(t, "the older member has an error", func() bool { return older.err() != nil })
		t.Logf("error of the older member: %v", older.err())
	})
}

// Each group has a coordinator actor. After a crash of this actor, a new one reads the state of the group from the log. The members only notice a short
// pause.
func TestGroupSurvivesCrashOfCoordinatorActor(t *testing.T) {
	t.Parallel()
	skipWithBootstrap(t)
	eachProtocol(t, func(t *testing.T, k kind, how request) {
		c := newTestGroup(t, 4)
		first, second := c.join(k, how), c.join(k, how)
		c.awaitShared(first, second)
		for _, end := range []string{"panic", "stop"} {
			killActor(t, "group/"+c.group, end)
			c.awaitShared(first, second)
		}
		third := c.join(k, how)
		killActor(t, "group/"+c.group, "panic") // during the rebalance
		c.awaitShared(first, second, third)
	})
}

// killActor makes an actor panic or stop: the last argument is "panic" or "stop". It waits until the actor exists: a
// group has no actor before its first request, or while it is loaded from the log again.
func killActor(t *testing.T, actor, how string) {
	t.Helper()
	body := fmt.Sprintf(`{"actor": %q, "how": %q}`, actor, how)
	for deadline := time.Now().Add(settleLimit); ; time.Sleep(10 * time.Millisecond) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+process.Ready("admin")+"/chaos/kill", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+chaosToken)
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(a.Body)
		_ = a.Body.Close()
		switch {
		case err == nil && a.StatusCode == http.StatusOK:
			return
		case err != nil || a.StatusCode != http.StatusConflict || time.Now().After(deadline):
			t.Fatalf("kill of actor %s returned %s, %s, %v; want 200 OK", actor, a.Status, text, err)
		}
	}
}

// Members with the protocol of KIP-848 replace all classic members of a group, one by one. Then classic members replace the
// members with the protocol of KIP-848. The group reads all records during both migrations.
func TestGroupMigratesBetweenProtocols(t *testing.T) {
	t.Parallel()
	eachClient(t, needs{modernGroups}, func(t *testing.T, k kind) {
		c := newTestGroup(t, 4)
		old, fresh := request{Assignor: k.assignors[0]}, request{Assignor: "uniform", Protocol: modern}
		first, second := c.join(k, old), c.join(k, old)
		c.awaitShared(first, second)
		for _, next := range []request{fresh, old} {
			first.leave()
			first = c.join(k, next)
			c.awaitShared(first, second)
			second.leave()
			second = c.join(k, next)
			c.awaitShared(first, second)
		}
	})
}

// The coordinator also finds matching topics that are created after the member has joined.
func TestKIP848MemberSubscribesWithRegularExpression(t *testing.T) {
	t.Parallel()
	eachClient(t, needs{modernGroups}, func(t *testing.T, k kind) {
		c := newTestGroup(t, 2)
		c.produce(5)
		member := c.join(k, request{Assignor: "range", Protocol: modern, Pattern: true, Topic: "^" + regexp.QuoteMeta(c.topic) + "(-[a-z]+)?$"})
		c.awaitCommitted(member)
		for _, topic := range []string{c.topic + "-more", c.topic + "-0"} {
			if _, err := c.admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
			produce(t, franz{c.bootstrap}, request{Topic: topic, Codec: "none", Acks: "all", Records: someRecords(kinds[0], 0, 7)})
		}
		for deadline := time.Now().Add(settleLimit); ; time.Sleep(50 * time.Millisecond) {
			offsets, err := c.offsets()
			if err != nil {
				t.Fatal(err)
			}
			if got, ok := offsets.Lookup(c.topic+"-more", 0); ok && got.At == 7 {
				break
			}
			if time.Now().After(deadline) || member.err() != nil {
				t.Fatalf("committed offset of the new matching topic is not 7; error of the member: %v", member.err())
			}
		}
		offsets, err := c.offsets()
		if _, ok := offsets.Lookup(c.topic+"-0", 0); ok || err != nil {
			t.Errorf("committed offset of a topic that does not match: found = %v, error = %v; want false and no error", ok, err)
		}
	})
}
