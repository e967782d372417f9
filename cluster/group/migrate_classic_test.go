package group

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Classic members know generations, not epochs. They receive the errors of their own protocol.
func TestClassicMemberInConsumerGroupIsFencedByGeneration(t *testing.T) {
	h, classic, consumer := newMixedGroup(t, 2)
	g := classic.generation
	for name, test := range map[string]struct {
		q    wire.GroupRequest
		want wire.ErrorCode
	}{
		"heartbeat of an old generation":        {&wire.GroupHeartbeat{Group: "g", Member: classic.id, Generation: g - 1}, wire.IllegalGeneration},
		"sync of an old generation":             {&wire.SyncGroup{Group: "g", Member: classic.id, Generation: g - 1}, wire.IllegalGeneration},
		"sync with another protocol":            {&wire.SyncGroup{Group: "g", Member: classic.id, Generation: g, Protocol: "x"}, wire.InconsistentGroupProtocol},
		"heartbeat of an unknown member":        {&wire.GroupHeartbeat{Group: "g", Member: "x", Generation: g}, wire.UnknownMemberID},
		"classic heartbeat of a KIP-848 member": {&wire.GroupHeartbeat{Group: "g", Member: "consumer", Generation: g}, wire.UnknownMemberID},
		"commit of a later generation":          {&wire.CommitOffsets{Group: "g", Member: classic.id, Generation: g + 1, Modern: true}, wire.IllegalGeneration},
		"fetch of an old generation":            {&wire.FetchOffsets{Group: "g", Member: classic.id, MemberEpoch: int32(g) - 1}, wire.IllegalGeneration},
		"fetch of an old epoch":                 {&wire.FetchOffsets{Group: "g", Member: "consumer", MemberEpoch: 0}, wire.StaleMemberEpoch},
		"fetch of an unknown member":            {&wire.FetchOffsets{Group: "g", Member: "x", MemberEpoch: 1}, wire.UnknownMemberID},
		"fetch by an admin tool":                {&wire.FetchOffsets{Group: "g", MemberEpoch: -1}, wire.None},
		"commit of a KIP-848 member in an old request version": {
			&wire.CommitOffsets{Group: "g", Member: "consumer", Generation: wire.GenerationID(consumer.epoch)}, wire.UnsupportedVersion,
		},
		"commit of an old generation for a partition of another member": {&wire.CommitOffsets{
			Group: "g", Member: classic.id, Generation: g - 1, Modern: true, Offsets: []wire.OffsetCommit{{Topic: "t", Partition: consumer.onlyPartition()}},
		}, wire.IllegalGeneration},
		"commit by an admin tool while the group has members": {&wire.CommitOffsets{Group: "g", Generation: -1}, wire.UnknownMemberID},
	} {
		t.Run(name, func(t *testing.T) {
			if reply := h.ask(test.q); wire.Code(reply.Failure()) != test.want {
				t.Errorf("error of the request = %v, want %s", reply.Failure(), test.want.Name())
			}
		})
	}
}

func TestConsumerGroupRemovesClassicMemberThatDoesNotRejoin(t *testing.T) {
	h, classic, consumer := newMixedGroup(t, 2)
	h.setTopics(map[string]int{"t": 4})
	consumer.heartbeat()
	for i := range 20 { // the classic member sends heartbeats, but does not join again
		want := wire.RebalanceInProgress
		if i*5 >= 60 {
			want = wire.UnknownMemberID
		}
		classic.wantHeartbeatError(want)
		consumer.heartbeat()
		consumer.adoptAssignment()
		h.advance(5 * time.Second)
	}
	consumer.wantPartitions(0, 1, 2, 3)
}

// Other members may now own the previous partitions of the removed member. When a client revokes partitions, it commits their offsets. If
// the member could join with its old id, the coordinator would accept this commit, which overwrites the offsets of the new owners.
func TestRemovedClassicMemberMustRejoinWithNewID(t *testing.T) {
	h, classic, consumer := newMixedGroup(t, 2)
	if len(classic.owned) == 0 {
		t.Fatal("partitions of the classic member before it is removed = 0, want at least 1")
	}
	for range 10 { // until its session expires
		h.advance(5 * time.Second)
		consumer.heartbeat()
		consumer.adoptAssignment()
	}
	consumer.wantPartitions(0, 1)
	classic.join()
	if !errors.Is(classic.err, wire.UnknownMemberID) {
		t.Fatalf("join with previous partitions: error %v, want UNKNOWN_MEMBER_ID", classic.err)
	}
	classic.joinAsNewMember()
	if classic.err != nil {
		t.Fatalf("join as a new member returned %v, want no error", classic.err)
	}
}

func TestConsumerGroupRemovesClassicMemberThatDoesNotSync(t *testing.T) {
	h, classic, consumer := newMixedGroup(t, 2)
	classic.sendJoin()
	for i := range 13 {
		want := wire.None
		if i == 12 {
			want = wire.UnknownMemberID
		}
		classic.wantHeartbeatError(want)
		consumer.heartbeat()
		h.advance(5 * time.Second)
	}
}

// If the group has a new epoch when a member syncs, the member must join again.
func TestSyncAfterNewEpochReturnsRebalanceInProgress(t *testing.T) {
	h, classic, consumer := newMixedGroup(t, 2)
	h.setTopics(map[string]int{"t": 4})
	consumer.heartbeat()
	if err := classic.sendSync(); wire.Code(err) != wire.RebalanceInProgress {
		t.Errorf("error of SyncGroup after a new epoch = %v, want REBALANCE_IN_PROGRESS", err)
	}
	h.stabilizeAndCheckOwners([]*classicClient{classic}, consumer)
}

func TestLeaveGroupRemovesMembersOfBothProtocols(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 3})
	consumer, departed := h.client("consumer", "t").join(), h.client("gone", "t").join()
	static := h.client("static", "t").withInstance("i").join()
	classic := h.classicClient(true, "t")
	classic.join()
	h.runUntilStable([]*classicClient{classic}, consumer, static, departed)
	reply := h.ask(&wire.LeaveGroup{Group: "g", Members: []wire.LeavingMember{
		{Member: "gone"},                     // an operator removes this member
		{Member: "x", Instance: "i"},         // not the member with this instance id
		{Member: "x"},                        // unknown
		{Instance: "i"},                      // names the static member by its instance id only
		{Member: classic.id, Reason: "done"}, // the member itself leaves
		{Member: classic.id},
	}}).(*wire.LeftGroup)
	var got []string
	for _, m := range reply.Members {
		got = append(got, string(m.Member)+"/"+m.Instance+" "+wire.Code(m.Err).Name())
	}
	// Each result repeats the ids of the request.
	want := []string{
		"gone/ NONE", "x/i FENCED_INSTANCE_ID", "x/ UNKNOWN_MEMBER_ID", "/i NONE",
		string(classic.id) + "/ NONE", string(classic.id) + "/ NONE",
	}
	if !slices.Equal(got, want) {
		t.Errorf("results of LeaveGroup = %v, want %v", got, want)
	}
	h.stabilize(consumer)
	consumer.wantPartitions(0, 1, 2)
}
