package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// TestGroupStateEqualsReplayedLog sends random requests. After each event, the harness compares the state with a
// replay of the whole log and of the compacted log. At the end, each call must have been answered.
func TestGroupStateEqualsReplayedLog(t *testing.T) {
	slow.Test(t)
	for seed := range seedCount(60) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			c := newRandomGroup(t, uint64(seed))
			for range 200 {
				c.step()
			}
			c.checkFinalState()
		})
	}
}

// randomGroup sends random requests to a group. It remembers member ids and epochs from the replies, so that most
// requests are valid.
type randomGroup struct {
	*harness

	r          *rand.Rand
	ids        []wire.MemberID
	generation wire.GenerationID
	epochs     map[wire.MemberID]int32
}

func newRandomGroup(t *testing.T, seed uint64) *randomGroup {
	c := &randomGroup{r: rand.New(rand.NewPCG(seed, 0)), epochs: map[wire.MemberID]int32{}}
	c.harness = newHarness(t, func(config *Config) {
		if c.r.IntN(2) == 0 {
			config.MaxSize = 4
		}
		if c.r.IntN(2) == 0 {
			config.InitialRebalanceDelay = 0
		}
	})
	c.holdPending = true
	return c
}

// member returns a known member id, or sometimes an invalid one.
func (c *randomGroup) member() wire.MemberID {
	if len(c.ids) == 0 || c.r.IntN(10) == 0 {
		return wire.MemberID(pick(c.r, "", "unknown"))
	}
	return c.ids[c.r.IntN(len(c.ids))]
}

func (c *randomGroup) instance() string { return pick(c.r, "", "", "", "a", "b") }

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// anyGeneration returns the present generation, or sometimes another one.
func (c *randomGroup) anyGeneration() wire.GenerationID {
	return c.generation + wire.GenerationID(pick(c.r, 0, 0, 0, 0, 0, -1, 1))
}

// step performs one random action and handles the replies.
func (c *randomGroup) step() {
	c.t.Helper()
	for len(c.appending) > 0 && c.r.IntN(2) == 0 {
		c.settle(pick(c.r, nil, nil, error(wire.InvalidProducerEpoch)))
	}
	switch n := c.r.IntN(100); {
	case n < 25:
		c.call(c.anyJoin())
	case n < 45:
		c.call(c.anySync())
	case n < 52:
		c.call(&wire.GroupHeartbeat{Group: "g", Member: c.member(), Generation: c.anyGeneration()})
	case n < 58:
		c.call(&wire.LeaveGroup{Group: "g", Members: []wire.LeavingMember{{Member: c.member(), Instance: c.instance()}, {Member: c.member()}}})
	case n < 70:
		c.call(c.anyCommit())
	case n < 72:
		c.call(&wire.DeleteOffsets{Group: "g", Topics: []wire.NamedPartitions{{Topic: "payments", Partitions: []int32{0, 1}}, {Topic: "orders", Partitions: []int32{2}}}})
	case n < 73:
		c.call(&wire.DeleteGroup{Group: "g"})
	case n < 80:
		c.call(c.anyHeartbeat())
	case n < 83:
		c.cancel()
	case n < 85:
		c.failover()
	case n < 88:
		c.changeTopics()
	case n < 90:
		c.advance(time.Duration(c.r.IntN(8*24)) * time.Hour)
	case n < 94:
		c.endTransaction(c.producer(), c.r.IntN(3) > 0)
	default:
		c.advance(time.Duration(c.r.IntN(15)) * time.Second)
	}
	c.handleReplies()
}

func (c *randomGroup) anyJoin() *wire.JoinGroup {
	q := joinRequest(c.member(), pick(c.r, []string{"range"}, []string{"sticky", "range"}, []string{"sticky"})...)
	if c.r.IntN(2) == 0 {
		q.Member = ""
	}
	q.Instance = c.instance()
	q.MustKnowID = q.Instance == "" && c.r.IntN(2) == 0
	q.MaySkipAssignment = c.r.IntN(2) == 0
	q.ProtocolType = pick(c.r, "consumer", "consumer", "consumer", "consumer", "connect")
	for i := range q.Protocols {
		q.Protocols[i].Metadata = pick(c.r, subscriptionBytes("orders"), subscriptionBytes("payments"), cooperativeSubscription(topicPartitions{"orders", []int32{0, 3}}), []byte("?"))
	}
	return q
}

func (c *randomGroup) anySync() *wire.SyncGroup {
	q := &wire.SyncGroup{Group: "g", Member: c.member(), Generation: c.anyGeneration()}
	if classic := c.g.classic; classic != nil && c.r.IntN(2) == 0 {
		q.Member = classic.leader
		for i, m := range classic.members {
			q.Assignments = append(q.Assignments, wire.MemberAssignment{Member: m.id, Assignment: assignmentBytes(int32(i % 6))})
		}
	}
	return q
}

func (c *randomGroup) anyCommit() *wire.CommitOffsets {
	q := &wire.CommitOffsets{Group: "g", Member: c.member(), Generation: c.anyGeneration()}
	if c.r.IntN(3) == 0 {
		q.Member, q.Generation = "", wire.NoGeneration
	}
	for range 1 + c.r.IntN(4) {
		q.Offsets = append(q.Offsets, wire.OffsetCommit{
			Topic: pick(c.r, "orders", "payments", "nothing"), Partition: int32(c.r.IntN(7)), Offset: wire.Offset(c.r.IntN(100)),
			LeaderEpoch: wire.LeaderEpoch(c.r.IntN(3) - 1), Metadata: pick(c.r, "", "", "some"),
			ExpiresAfter: time.Duration(pick(c.r, 0, 0, 0, 2)) * time.Hour,
		})
	}
	if c.r.IntN(2) == 0 {
		q.Transaction = &wire.TransactionalCommit{ID: "tx", Identity: wire.ProducerIdentity{Producer: c.producer()}}
	}
	return q
}

// producer returns one of three producer ids. The producer may have an open transaction.
func (c *randomGroup) producer() wire.ProducerID { return wire.ProducerID(4000 + c.r.IntN(3)) }

func (c *randomGroup) anyHeartbeat() *wire.ConsumerHeartbeat {
	id := wire.MemberID(fmt.Sprintf("modern-%d", c.r.IntN(3)))
	epoch := c.epochs[id]
	if c.r.IntN(5) == 0 {
		epoch = int32(pick(c.r, 0, -1, 7))
	}
	q := &wire.ConsumerHeartbeat{Group: "g", Member: id, MemberEpoch: epoch, ClientID: "client", ClientHost: "/127.0.0.1"}
	if epoch == 0 {
		q.RebalanceTimeout = 30 * time.Second
		q.Subscribed, q.Topics, q.OwnedTold = true, []string{pick(c.r, "orders", "payments")}, true
	}
	return q
}

func (c *randomGroup) cancel() {
	for _, call := range slices.Sorted(maps.Keys(c.parked)) {
		if c.r.IntN(2) == 0 {
			delete(c.parked, call)
			c.apply(c.g.Cancel(call, c.now))
		}
	}
}

// changeTopics deletes the topic payments, or creates it again with another id.
func (c *randomGroup) changeTopics() {
	next := map[string]int{"orders": 6, "__internal": 1}
	if c.r.IntN(2) == 0 {
		next["payments"] = 3
	}
	before, existed := c.view.Topic("payments")
	c.view = clusterOf(next)
	if topic, exists := c.view.topics["payments"]; exists {
		topic.ID = before.ID
		if !existed {
			topic.ID = topicID(fmt.Sprintf("payments%d", c.r.IntN(1000)))
		}
		c.view.topics["payments"] = topic
	}
	c.apply(c.g.TopicsChanged(c.view, c.now))
}

// handleReplies remembers the member ids and epochs in the replies.
func (c *randomGroup) handleReplies() {
	for call, reply := range c.answers {
		delete(c.answers, call)
		switch reply := reply.(type) {
		case *wire.JoinedGroup:
			if reply.Member != "" && !slices.Contains(c.ids, reply.Member) {
				c.ids = append(c.ids, reply.Member)
				slices.Sort(c.ids)
			}
			if reply.Err == nil {
				c.generation = max(c.generation, reply.Generation)
			}
		case *wire.ConsumerHeartbeatReply:
			if reply.Err == nil && reply.Member != "" {
				c.epochs[reply.Member] = max(reply.MemberEpoch, 0)
			}
		}
	}
	if c.gone {
		c.generation = 0
	}
}

// checkFinalState checks that all calls are answered in the end, and that an unused group is removed.
func (c *randomGroup) checkFinalState() {
	c.t.Helper()
	for len(c.appending) > 0 {
		c.settle(nil)
	}
	for n := range wire.ProducerID(3) {
		c.endTransaction(4000+n, n == 0)
	}
	c.advance(time.Hour)
	if len(c.parked) > 0 {
		c.t.Errorf("calls without answer = %v, want none", c.parked)
	}
	if !c.g.empty() {
		c.t.Errorf("members after an hour without a request = %+v, want none", ask[*wire.GroupDescription](c.harness, &wire.DescribeGroup{Group: "g"}))
	}
	c.advance(60 * 24 * time.Hour)
	if !c.gone || !c.replayed().gone() {
		c.t.Errorf("unused group at %v = %+v with offsets of %d topics and deadline %v, want it removed", c.now, c.g.Listed(), len(c.g.offsets.topics), c.deadline)
	}
}
