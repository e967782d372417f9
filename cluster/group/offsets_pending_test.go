package group

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// inTransaction changes an offset commit so that it belongs to the transaction of a producer.
func inTransaction(of wire.ProducerID, q *wire.CommitOffsets) *wire.CommitOffsets {
	q.Transaction = &wire.TransactionalCommit{ID: wire.TransactionalID(fmt.Sprint("tx-", of)), Identity: wire.ProducerIdentity{Producer: of, Epoch: 3}}
	return q
}

// commitInTransaction commits an offset of partition 0 of topic orders as a part of a transaction.
func (h *harness) commitInTransaction(of wire.ProducerID, offset wire.Offset) {
	h.t.Helper()
	h.wantCommitted(inTransaction(of, commitRequest(wire.OffsetCommit{Topic: "orders", Offset: offset})), wire.None)
}

// wantStable fetches the offset of a partition of topic orders with the flag Stable, and checks the
// error.
func (h *harness) wantStable(partition int32, want error) {
	h.t.Helper()
	named := &wire.FetchOffsets{Group: "g", MemberEpoch: -1, Stable: true, Topics: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{partition}}}}
	all := &wire.FetchOffsets{Group: "g", MemberEpoch: -1, Stable: true, All: true}
	for _, q := range []*wire.FetchOffsets{named, all} {
		reply := ask[*wire.FetchedOffsets](h, q)
		i := slices.IndexFunc(reply.Offsets, func(o wire.FetchedOffset) bool { return o.Partition == partition })
		if i < 0 && want == nil {
			continue // the group has no offset of this partition, so a reply with all offsets omits it
		}
		if i < 0 || !errors.Is(reply.Offsets[i].Err, want) || want != nil && reply.Offsets[i].Offset != wire.NoOffset {
			h.t.Fatalf("stable offset of partition %d (all: %v) = %+v, want error %v", partition, q.All, reply.Offsets, want)
		}
	}
}

func TestOffsetsArePendingUntilTransactionEnds(t *testing.T) {
	for name, c := range map[string]struct {
		commit bool
		want   wire.Offset
	}{"committed": {true, 9}, "aborted": {false, 5}} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 5}, wire.OffsetCommit{Topic: "orders", Partition: 1, Offset: 6}), wire.None, wire.None)
			h.commitInTransaction(4000, 9)
			if got := h.committed(0); got != 5 {
				t.Errorf("offset while the transaction is open = %d, want 5", got)
			}
			h.wantStable(0, wire.UnstableOffsetCommit)
			h.wantStable(1, nil)
			h.failover()
			h.wantStable(0, wire.UnstableOffsetCommit)
			h.endTransaction(4001, true) // the transaction of another producer
			h.wantStable(0, wire.UnstableOffsetCommit)
			h.endTransaction(4000, c.commit)
			if got := h.committed(0); got != c.want {
				t.Errorf("offset after the transaction = %d, want %d", got, c.want)
			}
			h.wantStable(0, nil)
			h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 10}), wire.None)
			h.endTransaction(4000, c.commit) // a transaction coordinator can send the same marker twice
			if got := h.committed(0); got != 10 {
				t.Errorf("offset after a repeated marker = %d, want 10", got)
			}
		})
	}
}

func TestCommittedOffsetIsLastOneInLogForAnyOrderOfMarkers(t *testing.T) {
	const a, b = 4000, 4001
	for name, c := range map[string]struct {
		events func(h *harness)
		want   wire.Offset
	}{
		"an offset is committed later without a transaction": {func(h *harness) {
			h.commitInTransaction(a, 1)
			h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 2}), wire.None)
			h.endTransaction(a, true)
		}, 2},
		"the second transaction ends first": {func(h *harness) {
			h.commitInTransaction(a, 1)
			h.commitInTransaction(b, 2)
			h.endTransaction(b, true)
			h.endTransaction(a, true)
		}, 2},
		"the second transaction ends last": {func(h *harness) {
			h.commitInTransaction(a, 1)
			h.commitInTransaction(b, 2)
			h.endTransaction(a, true)
			h.endTransaction(b, true)
		}, 2},
		"the second transaction is aborted": {func(h *harness) {
			h.commitInTransaction(a, 1)
			h.commitInTransaction(b, 2)
			h.endTransaction(b, false)
			h.endTransaction(a, true)
		}, 1},
		"the first transaction commits another offset after the second one": {func(h *harness) {
			h.commitInTransaction(a, 1)
			h.commitInTransaction(b, 2)
			h.commitInTransaction(a, 3)
			h.endTransaction(a, true)
			h.endTransaction(b, true)
		}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			c.events(h)
			if got := h.committed(0); got != c.want {
				t.Errorf("committed offset = %d, want %d", got, c.want)
			}
		})
	}
}

func TestRefusedCommitChangesNothing(t *testing.T) {
	h := newHarness(t)
	h.commitInTransaction(4000, 1)
	h.holdPending = true
	call := h.call(inTransaction(4000, commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 2}, wire.OffsetCommit{Topic: "nothing"})))
	h.wantStable(0, wire.UnstableOffsetCommit)
	refusal := h.appending[0].Refusal(wire.InvalidTxnState)
	h.settle(wire.InvalidTxnState)
	wantError(t, refusal.Errs[0], wire.InvalidTxnState)
	wantError(t, refusal.Errs[1], wire.UnknownTopicOrPartition)
	// The Group prepares its reply as if the append succeeded. If the leader refuses the append, the group's actor sends the result of Refusal instead.
	wantError(t, replyTo[*wire.CommittedOffsets](h, call).Errs[0], wire.None)
	h.endTransaction(4000, true)
	if got := h.committed(0); got != 1 {
		t.Errorf("committed offset = %d, want 1 from the commit that was not refused", got)
	}
	h.call(inTransaction(4001, commitRequest(wire.OffsetCommit{Topic: "payments", Offset: 2})))
	h.settle(wire.InvalidTxnState)
	h.wantStable(0, nil)
}

func TestCommitAfterMarkerBelongsToNextTransaction(t *testing.T) {
	h := newHarness(t)
	h.commitInTransaction(4000, 1)
	h.holdPending = true
	h.call(inTransaction(4000, commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 2})))
	h.endTransaction(4000, true)
	if got := h.committed(0); got != 1 {
		t.Errorf("committed offset after the first transaction = %d, want 1", got)
	}
	h.settle(nil)
	h.wantStable(0, wire.UnstableOffsetCommit)
	h.endTransaction(4000, true)
	if got := h.committed(0); got != 2 {
		t.Errorf("committed offset after the second transaction = %d, want 2", got)
	}
}

func TestTransactionCanEndWhileGroupRebalances(t *testing.T) {
	h := newHarness(t)
	members := h.formGroup(1)
	h.wantCommitted(inTransaction(4000, &wire.CommitOffsets{
		Group: "g", Member: members[0], Generation: 1, Offsets: []wire.OffsetCommit{{Topic: "orders", Offset: 7}},
	}), wire.None)
	h.call(joinRequest(""))
	h.wantState(wire.GroupPreparingRebalance)
	h.endTransaction(4000, true)
	if got := h.committed(0); got != 7 {
		t.Errorf("committed offset = %d, want 7", got)
	}
	h.wantStable(0, nil)
}

func TestMemberInTransactionalCommitIsValidated(t *testing.T) {
	const member = "client-1"
	stable := func(h *harness) { h.formGroup(2) }
	static := func(h *harness) {
		h.stabilize([]Call{h.call(withInstance("i", joinRequest("")))})
		h.call(withInstance("i", joinRequest("")))
	}
	consumer := func(h *harness) {
		wantError(h.t, ask[*wire.ConsumerHeartbeatReply](h, subscribeRequest("m", wire.MemberJoins, "ord.*")).Err, wire.None)
	}
	for name, c := range map[string]struct {
		before func(h *harness)
		q      wire.CommitOffsets
		want   wire.ErrorCode
	}{
		"no member, unknown group":          {func(*harness) {}, wire.CommitOffsets{Generation: -1}, wire.None},
		"a generation, unknown group":       {func(*harness) {}, wire.CommitOffsets{Generation: 1, Member: member}, wire.IllegalGeneration},
		"no member, classic group":          {stable, wire.CommitOffsets{Generation: -1}, wire.None},
		"a member":                          {stable, wire.CommitOffsets{Generation: 1, Member: member}, wire.None},
		"a member of an older generation":   {stable, wire.CommitOffsets{Generation: 0, Member: member}, wire.IllegalGeneration},
		"a member without generation":       {stable, wire.CommitOffsets{Generation: -1, Member: member}, wire.IllegalGeneration},
		"an unknown member":                 {stable, wire.CommitOffsets{Generation: 1, Member: "unknown"}, wire.UnknownMemberID},
		"a generation without member":       {stable, wire.CommitOffsets{Generation: 1}, wire.UnknownMemberID},
		"an unknown instance":               {stable, wire.CommitOffsets{Generation: 1, Member: member, Instance: "i"}, wire.UnknownMemberID},
		"a replaced static member":          {static, wire.CommitOffsets{Generation: 1, Member: "i-1", Instance: "i"}, wire.FencedInstanceID},
		"a member without assignment":       {func(h *harness) { h.completing(2) }, wire.CommitOffsets{Generation: 1, Member: member}, wire.IllegalGeneration},
		"no member, consumer group":         {consumer, wire.CommitOffsets{Generation: -1}, wire.None},
		"a member of a consumer group":      {consumer, wire.CommitOffsets{Generation: 1, Member: "m"}, wire.None},
		"a stale epoch, consumer group":     {consumer, wire.CommitOffsets{Generation: 0, Member: "m"}, wire.IllegalGeneration},
		"an unknown member, consumer group": {consumer, wire.CommitOffsets{Generation: 1, Member: "unknown"}, wire.UnknownMemberID},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			c.before(h)
			q := c.q
			q.Group, q.Offsets = "g", []wire.OffsetCommit{{Topic: "orders", Offset: 7}}
			h.wantCommitted(inTransaction(4000, &q), c.want)
			h.endTransaction(4000, true)
			if got := h.committed(0); (got == 7) != (c.want == wire.None) {
				t.Errorf("committed offset after a commit with the result %s = %d, want 7 only if the result is NONE", c.want.Name(), got)
			}
		})
	}
}

func TestPendingOffsetsPreventExpiryOfOffsetsAndGroup(t *testing.T) {
	h := newHarness(t)
	h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 1}, wire.OffsetCommit{Topic: "payments", Offset: 1}), wire.None, wire.None)
	h.commitInTransaction(4000, 2)
	h.advance(30 * 24 * time.Hour)
	if got := h.committedTopics(); got != "orders" || h.gone {
		t.Errorf("topics after 30 days = %q, group removed = %v; want orders, whose offset is pending, and false", got, h.gone)
	}
	h.endTransaction(4000, false)
	h.advance(24 * time.Hour)
	if !h.gone {
		t.Errorf("group after its transaction was aborted = %+v, want it removed", h.g.Listed())
	}
}

func TestGroupWithOnlyPendingOffsetsIsRemovedAfterAbort(t *testing.T) {
	h := newHarness(t)
	h.commitInTransaction(4000, 2)
	h.wantState(wire.GroupEmpty)
	h.advance(30 * 24 * time.Hour)
	if h.gone {
		t.Fatal("the group was removed while its transaction is open, want it kept")
	}
	h.endTransaction(4000, false)
	if !h.gone {
		t.Error("the group still exists after its only transaction was aborted, want it removed")
	}
}

func TestDeletionRemovesPendingOffsets(t *testing.T) {
	deletion := &wire.DeleteOffsets{Group: "g", Topics: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{0}}}}
	for name, remove := range map[string]func(h *harness){
		"the offset": func(h *harness) { wantError(h.t, ask[*wire.CommittedOffsets](h, deletion).Errs[0], wire.None) },
		"the group": func(h *harness) {
			wantError(h.t, ask[*wire.DeletedGroup](h, &wire.DeleteGroup{Group: "g"}).Err, wire.None)
		},
		"the topic": func(h *harness) {
			h.view = clusterOf(map[string]int{"payments": 3})
			h.apply(h.g.TopicsChanged(h.view, h.now))
			h.view = clusterOf(map[string]int{"payments": 3, "orders": 6})
		},
	} {
		for _, held := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s is deleted, commit is still being appended = %v", name, held), func(t *testing.T) {
				h := newHarness(t)
				h.holdPending = held
				h.commitInTransaction(4000, 2)
				remove(h)
				h.wantStable(0, nil)
				if held {
					h.settle(nil)
				}
				h.endTransaction(4000, true)
				got := h.committed(0)
				h.advance(h.config.OffsetsCheckInterval)
				if got != wire.NoOffset || !h.gone {
					t.Errorf("committed offset = %d, group removed by the next check = %v; want no offset and the group removed", got, h.gone)
				}
			})
		}
	}
}

func TestDescriptionHasPartitionsWithPendingOffsets(t *testing.T) {
	h := newHarness(t)
	h.wantCommitted(inTransaction(4000, commitRequest(
		wire.OffsetCommit{Topic: "payments", Partition: 2}, wire.OffsetCommit{Topic: "orders", Partition: 4}, wire.OffsetCommit{Topic: "orders", Partition: 1},
	)), wire.None, wire.None, wire.None)
	got := fmt.Sprint(ask[*wire.GroupDescription](h, &wire.DescribeGroup{Group: "g"}).Pending)
	if want := fmt.Sprint([]wire.NamedPartitions{
		{Topic: "orders", TopicID: topicID("orders"), Partitions: []int32{1, 4}}, {Topic: "payments", TopicID: topicID("payments"), Partitions: []int32{2}},
	}); got != want {
		t.Errorf("partitions with pending offsets = %s, want %s", got, want)
	}
	h.endTransaction(4000, true)
	if got := ask[*wire.GroupDescription](h, &wire.DescribeGroup{Group: "g"}).Pending; len(got) > 0 {
		t.Errorf("partitions with pending offsets after the transaction = %v, want none", got)
	}
}
