package group

import (
	"encoding/hex"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func wantPartitions(t *testing.T, c *sharerClient, want ...string) {
	t.Helper()
	if got := c.has(); !slices.Equal(got, want) {
		t.Errorf("partitions of %s = %v, want %v", c.id, got, want)
	}
}

func TestShareMembersGetPartitionsOnceTheyHaveStates(t *testing.T) {
	h := newShareHarness(t)
	h.manual = true
	a := h.client("a", "payments")
	wantPartitions(t, a)
	h.coordinate()
	a.heartbeat()
	wantPartitions(t, a, "payments/0", "payments/1", "payments/2")
	b := h.client("b", "payments")
	h.settle(a, b)
	if got := len(a.has()) + len(b.has()); got != 3 {
		t.Errorf("partitions of both members = %d, want 3", got)
	}
	for _, id := range []string{"c", "d", "e"} {
		h.client(id, "payments")
	}
	for _, m := range h.g.shares.members {
		if n := m.target.count(); n < 1 || n > 2 {
			t.Errorf("partitions of %s = %d, want 1 or 2", m.id, n)
		}
	}
}

func TestShareStatesAreRequestedAgainAfterFailure(t *testing.T) {
	h := newShareHarness(t)
	h.fail = wire.CoordinatorNotAvailable
	a := h.client("a", "payments")
	a.heartbeat()
	wantPartitions(t, a)
	h.fail = nil
	h.advance(stateRetryPause)
	h.coordinate()
	a.heartbeat()
	wantPartitions(t, a, "payments/0", "payments/1", "payments/2")
}

func TestNewPartitionOfShareGroupStartsAtZero(t *testing.T) {
	h := newShareHarness(t)
	a := h.client("a", "payments")
	a.heartbeat()
	h.view = clusterOf(map[string]int{"payments": 4})
	h.apply(h.g.TopicsChanged(h.view, h.now))
	h.coordinate()
	a.heartbeat()
	wantPartitions(t, a, "payments/0", "payments/1", "payments/2", "payments/3")
	for key, s := range h.stored {
		if want := map[bool]wire.Offset{true: 0, false: wire.NoOffset}[key.Partition == 3]; s.StartOffset != want {
			t.Errorf("start offset of partition %d = %d, want %d", key.Partition, s.StartOffset, want)
		}
	}
}

func TestShareGroupContinuesAtNextCoordinator(t *testing.T) {
	h := newShareHarness(t)
	a, b := h.client("a", "payments"), h.client("b", "orders")
	h.settle(a, b)
	before := persistedShareGroup(h.g)
	h.failover()
	h.settle(a, b)
	if after := persistedShareGroup(h.g); after != before {
		t.Errorf("group after the failover =\n%s\nwant\n%s", after, before)
	}
	h.advance(40 * time.Second)
	a.heartbeat()
	h.advance(40 * time.Second)
	if len(h.g.shares.members) != 1 || h.expired[0] != "b" {
		t.Errorf("members = %d, expired members = %v, want 1 and b", len(h.g.shares.members), h.expired)
	}
}

func TestLostShareReplyIsSentAgain(t *testing.T) {
	h := newShareHarness(t)
	a := h.client("a", "payments")
	epoch := a.epoch
	a.heartbeat() // gets the partitions
	a.epoch, a.assigned = epoch, nil
	a.heartbeat()
	wantPartitions(t, a, "payments/0", "payments/1", "payments/2")
}

func TestInvalidShareHeartbeatIsRejected(t *testing.T) {
	h := newShareHarness(t, func(c *Config) { c.ShareMaxSize = 1 })
	beat := func(member string, epoch int32, topics ...string) wire.ErrorCode {
		return wire.Code(request[*wire.ShareHeartbeatReply](h, &wire.ShareHeartbeat{
			Group: "g", Member: wire.MemberID(member), MemberEpoch: epoch, Subscribed: topics != nil, Topics: topics,
		}).Err)
	}
	for _, c := range []struct {
		what string
		got  wire.ErrorCode
		want wire.ErrorCode
	}{
		{"heartbeat to a group that does not exist", beat("a", 3), wire.UnknownMemberID},
		{"join without topics", beat("a", 0), wire.InvalidRequest},
		{"join without member id", beat("", 0, "payments"), wire.InvalidRequest},
		{"pause of a static member, which share groups do not have", beat("a", -2), wire.InvalidRequest},
		{"join", beat("a", 0, "payments"), wire.None},
		{"join of one member too many", beat("b", 0, "payments"), wire.GroupMaxSizeReached},
		{"heartbeat of an unknown member", beat("b", 1), wire.UnknownMemberID},
		{"heartbeat with a future epoch", beat("a", 9), wire.FencedMemberEpoch},
		{"leave", beat("a", -1), wire.None},
		{"second leave", beat("a", -1), wire.UnknownMemberID},
	} {
		if c.got != c.want {
			t.Errorf("%s = %v, want %v", c.what, c.got, c.want)
		}
	}
}

func TestGroupsDoNotChangeToOrFromShareGroups(t *testing.T) {
	h := newShareHarness(t)
	h.client("a", "payments").epoch = 0
	request[*wire.ShareHeartbeatReply](h, &wire.ShareHeartbeat{Group: "g", Member: "a", MemberEpoch: wire.MemberLeaves})
	wantError(t, ask[*wire.JoinedGroup](h.harness, joinRequest("")).Err, wire.InconsistentGroupProtocol)
	wantError(t, ask[*wire.ConsumerHeartbeatReply](h.harness, &wire.ConsumerHeartbeat{
		Group: "g", Member: "c", RebalanceTimeout: time.Minute, Subscribed: true, Topics: []string{"orders"}, OwnedTold: true,
	}).Err, wire.GroupIDNotFound)
	wantError(t, ask[*wire.CommittedOffsets](h.harness, &wire.CommitOffsets{Group: "g", Generation: -1, Offsets: []wire.OffsetCommit{{Topic: "orders"}}}).Err, wire.GroupIDNotFound)
	wantError(t, ask[*wire.CommittedOffsets](h.harness, &wire.CommitOffsets{
		Group: "g", Generation: -1, Offsets: []wire.OffsetCommit{{Topic: "orders"}}, Transaction: &wire.TransactionalCommit{},
	}).Err, wire.GroupIDNotFound)
	if all := ask[*wire.FetchedOffsets](h.harness, &wire.FetchOffsets{Group: "g", MemberEpoch: -1, All: true}); all.Err != nil || len(all.Offsets) > 0 {
		t.Errorf("committed offsets of a share group = %+v, want none, and no error", all)
	}
	if l := h.g.Listed(); l.Type != wire.ShareGroup || l.State != wire.GroupEmpty || l.ProtocolType != "share" {
		t.Errorf("listed group = %+v, want an empty share group", l)
	}

	other := newShareHarness(t)
	ask[*wire.CommittedOffsets](other.harness, &wire.CommitOffsets{Group: "g", Generation: -1, Offsets: []wire.OffsetCommit{{Topic: "orders"}}})
	wantError(t, request[*wire.ShareHeartbeatReply](other, &wire.ShareHeartbeat{Group: "g", Member: "a", Subscribed: true, Topics: []string{"orders"}}).Err, wire.GroupIDNotFound)
}

func TestOffsetsOfEmptyShareGroupCanBeMovedAndDeleted(t *testing.T) {
	h := newShareHarness(t)
	a := h.client("a", "payments")
	alter := &wire.AlterShareOffsets{Group: "g", Offsets: []wire.ShareOffset{{Topic: "payments", Partition: 1, StartOffset: 70}, {Topic: "payments", Partition: 3}, {Topic: "orders", StartOffset: 5}}}
	wantError(t, request[*wire.CommittedOffsets](h, alter).Err, wire.NonEmptyGroup)
	a.epoch = wire.MemberLeaves
	a.heartbeat()

	key := wire.ShareKey{Group: "g", TopicPartition: wire.TopicPartition{Topic: topicID("payments"), Partition: 1}}
	// A coordinator derives state epochs from its clock. The clock of the previous coordinator was ahead, so the stored epoch is above
	// the one that the present coordinator takes from its clock.
	h.stored[key] = wire.ShareState{StateEpoch: 1 << 30, StartOffset: 99}
	reply := request[*wire.CommittedOffsets](h, alter)
	wantError(t, reply.Errs[0], wire.None)
	wantError(t, reply.Errs[1], wire.UnknownTopicOrPartition)
	wantError(t, reply.Errs[2], wire.None)
	described := func() (s string) {
		for _, o := range request[*wire.ShareOffsets](h, &wire.DescribeShareOffsets{Group: "g", All: true}).Offsets {
			s += fmt.Sprintf(" %s/%d:%d", o.Topic, o.Partition, o.StartOffset)
		}
		return s
	}
	if got, want := described(), " orders/0:5 payments/0:-1 payments/1:70 payments/2:-1"; got != want {
		t.Errorf("offsets =%s, want%s", got, want)
	}

	deleted := request[*wire.CommittedOffsets](h, &wire.DeleteShareOffsets{Group: "g", Topics: []string{"payments", "unknown"}})
	wantError(t, deleted.Errs[0], wire.None)
	wantError(t, deleted.Errs[1], wire.UnknownTopicOrPartition)
	if got, want := described(), " orders/0:5"; got != want || len(h.stored) != 1 {
		t.Errorf("offsets after the deletion =%s with %d states, want%s with 1 state", got, len(h.stored), want)
	}
}

func TestShareGroupIsDeletedWithItsStates(t *testing.T) {
	h := newShareHarness(t)
	a := h.client("a", "payments")
	wantError(t, request[*wire.DeletedGroup](h, &wire.DeleteGroup{Group: "g"}).Err, wire.NonEmptyGroup)
	a.epoch = wire.MemberLeaves
	a.heartbeat()
	h.fail = wire.CoordinatorNotAvailable
	wantError(t, request[*wire.DeletedGroup](h, &wire.DeleteGroup{Group: "g"}).Err, wire.CoordinatorNotAvailable)
	h.failover() // the next coordinator continues the deletion
	h.fail = nil
	h.advance(stateRetryPause)
	h.coordinate()
	if len(h.stored) > 0 {
		t.Errorf("states after the deletion = %d, want 0", len(h.stored))
	}
	wantError(t, request[*wire.DeletedGroup](h, &wire.DeleteGroup{Group: "g"}).Err, wire.None)
	if !h.gone {
		t.Error("the group exists after its deletion, want it removed")
	}
}

// TestShareRecordsAreThoseOfKafka compares records with the bytes that the classes of Apache Kafka 4.4 write.
func TestShareRecordsAreThoseOfKafka(t *testing.T) {
	topic := wire.TopicID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
	partitions := assignment{{Topic: topic, Partitions: []int32{0, 1}}}
	states := newShareStates()
	states.ready[topic] = shareTopic{"a", []int32{0}}
	states.deleting[topic] = "b"
	for _, c := range []struct {
		record     Record
		key, value string
	}{
		{newShareMemberRecord("queue", "m", &shareMetadata{"r", "c", "/h", []string{"a", "b"}}), "000a0005717565756500016d", "000002720263032f68030261026200"},
		{newShareEpochRecord("queue", 4, 0x1122334455667788), "000b00057175657565", "000000000004112233445566778800"},
		{newTargetEpochRecord(shareTargetEpochRecord, "queue", 4), "000c00057175657565", "00000000000400"},
		{newTargetRecord(shareTargetRecord, "queue", "m", partitions), "000d0005717565756500016d", "0000020102030405060708090a0b0c0d0e0f100300000000000000010000"},
		{
			newShareCurrentRecord("queue", "m", currentShares{progress{4, 3, memberStable}, partitions}),
			"000e0005717565756500016d", "0000000000040000000300020102030405060708090a0b0c0d0e0f100300000000000000010000",
		},
		{
			newShareStatesRecord("queue", &states), "000f00057175657565",
			"0000" + "01" + "020102030405060708090a0b0c0d0e0f100261020000000000" + "020102030405060708090a0b0c0d0e0f1002620000",
		},
	} {
		if key, value := hex.EncodeToString(c.record.Key), hex.EncodeToString(c.record.Value); key != c.key || value != c.value {
			t.Errorf("record = %s %s, want %s %s", key, value, c.key, c.value)
		}
	}
	// This record of Kafka says that the state of partition 1 is still being created. Troupe skips this partition when it reads
	// the record.
	value, _ := hex.DecodeString("0000020102030405060708090a0b0c0d0e0f100261020000000100020102030405060708090a0b0c0d0e0f100261020000000000020102030405060708090a0b0c0d0e0f1002620000")
	got, err := readShareStatesValue(value)
	if err != nil || fmt.Sprint(got) != fmt.Sprint(states) {
		t.Errorf("states read from the record of Kafka = %v, %v, want %v", got, err, states)
	}
}
