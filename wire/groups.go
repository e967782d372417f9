package wire

import (
	"net"
	"time"
)

// GroupID identifies a consumer group.
type GroupID string

// MemberID identifies a member of a group. In the classic protocol, the coordinator chooses the id. In the protocol of
// KIP-848, the member chooses its own id, or sends "" and gets an id from the coordinator.
type MemberID string

// GenerationID counts the rebalances of a classic group. A group of KIP-848 uses member epochs instead.
type GenerationID int32

// NoGeneration is the generation in a commit that does not come from a member. Such commits come from tools, and from
// consumers that choose their partitions themselves.
const NoGeneration GenerationID = -1

// OffsetsTopic is the topic in which coordinators store groups and committed offsets. The hash of a group's id selects a
// partition of this topic, and the leader of that partition coordinates the group.
const OffsetsTopic = "__consumer_offsets"

// GroupRequest is a request that only the coordinator of a group can answer. The comment of each request names the type of
// its reply.
type GroupRequest interface {
	// Of returns the group that the request concerns.
	Of() GroupID
}

// GroupReply answers a GroupRequest.
type GroupReply interface {
	// Failure returns the error of the request as a whole, or nil. The reply may still have errors of single partitions or
	// members.
	Failure() error
}

// JoinGroup adds a member to a group, or lets a member join again. If the request starts a rebalance, the coordinator
// answers with JoinedGroup when all members have joined or the rebalance timeout has passed.
type JoinGroup struct {
	Group            GroupID
	Member           MemberID // "" for a new member
	Instance         string   // group.instance.id of a static member (KIP-345); "" for a dynamic member
	ClientID         string
	ClientHost       string
	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration
	ProtocolType     string // "consumer" or "connect", for example
	Protocols        []GroupProtocol
	// MustKnowID means that a new member must join twice. The coordinator answers the first request with MemberIDRequired
	// and a member id, and the member joins again with that id (KIP-394).
	MustKnowID bool
	// MaySkipAssignment means that the client understands SkipAssignment in the reply (KIP-814).
	MaySkipAssignment bool
	Reason            string // why the member joins (KIP-800)
}

// ClientHost returns the host of a member's client as Kafka's tools show it: a slash, and the address without its port.
func ClientHost(addr net.Addr) string {
	at := addr.String()
	if host, _, err := net.SplitHostPort(at); err == nil {
		at = host
	}
	return "/" + at
}

// GroupProtocol is an assignment strategy that a member supports, with the member's metadata for this strategy.
type GroupProtocol struct {
	Name     string
	Metadata []byte
}

// JoinedGroup answers JoinGroup.
type JoinedGroup struct {
	Err            error
	Generation     GenerationID
	ProtocolType   string
	Protocol       string // the protocol that the coordinator chose
	Leader         MemberID
	Member         MemberID
	SkipAssignment bool           // the leader keeps the current assignment, and does not send a new one (KIP-814)
	Members        []JoinedMember // all members, in the reply to the leader only
}

// JoinedMember describes a member to the leader of the group, which assigns the partitions.
type JoinedMember struct {
	Member   MemberID
	Instance string
	Metadata []byte
}

// SyncGroup asks for a member's assignment. The request of the group's leader has the assignments of all members. Once that
// request has arrived, the coordinator answers all members with SyncedGroup.
type SyncGroup struct {
	Group        GroupID
	Generation   GenerationID
	Member       MemberID
	Instance     string
	ProtocolType string // "" if the client did not send it: the coordinator does not check it then
	Protocol     string
	Assignments  []MemberAssignment
}

// MemberAssignment is the assignment of one member, encoded as the group's protocol defines.
type MemberAssignment struct {
	Member     MemberID
	Assignment []byte
}

// SyncedGroup answers SyncGroup.
type SyncedGroup struct {
	Err          error
	ProtocolType string
	Protocol     string
	Assignment   []byte
}

// GroupHeartbeat extends the session of a classic member. The coordinator answers with GroupHeartbeatReply. The error
// RebalanceInProgress in the reply means that the member must join again.
type GroupHeartbeat struct {
	Group      GroupID
	Generation GenerationID
	Member     MemberID
	Instance   string
}

// GroupHeartbeatReply answers GroupHeartbeat.
type GroupHeartbeatReply struct{ Err error }

// LeaveGroup removes members from a group. The coordinator answers with LeftGroup.
type LeaveGroup struct {
	Group   GroupID
	Members []LeavingMember
}

// LeavingMember identifies a member that LeaveGroup removes.
type LeavingMember struct {
	Member   MemberID // may be "" for a static member, which Instance identifies
	Instance string
	Reason   string
}

// LeftGroup answers LeaveGroup.
type LeftGroup struct {
	Err     error
	Members []LeftMember // in the order of the request
}

// LeftMember is the result for one member of a LeaveGroup.
type LeftMember struct {
	Err      error
	Member   MemberID
	Instance string
}

// CommitOffsets commits offsets. The coordinator answers with CommittedOffsets. A member must send the group's current
// generation or, in a group of KIP-848, its member epoch.
type CommitOffsets struct {
	Group      GroupID
	Generation GenerationID // NoGeneration if the request does not come from a member
	Member     MemberID
	Instance   string
	// Modern means that the client understands the error StaleMemberEpoch (OffsetCommit from version 9 on). A member that
	// uses the protocol of KIP-848 must set Modern, except in a transaction. Otherwise the coordinator answers
	// UnsupportedVersion.
	Modern  bool
	Offsets []OffsetCommit
	// Transaction is the transaction to which the commit belongs. The offsets are pending until the transaction ends.
	// Transaction is nil for an ordinary commit.
	Transaction *TransactionalCommit
	// AbortsIfStale means that the producer aborts its transaction after the error StaleMemberEpoch (TxnOffsetCommit from version
	// 6 on). Other producers get IllegalGeneration instead.
	AbortsIfStale bool
}

// OffsetCommit is one committed offset.
type OffsetCommit struct {
	Topic       string
	TopicID     TopicID // zero if the client did not send it
	Partition   int32
	Offset      Offset
	LeaderEpoch LeaderEpoch // epoch of the last consumed record; NoEpoch if the client did not send it
	Metadata    string
	// ExpiresAfter is the time after which the offset expires. Only old clients send it (retention_time of OffsetCommit 2
	// to 4). 0 means the broker's own retention time.
	ExpiresAfter time.Duration
}

// CommittedOffsets answers CommitOffsets.
type CommittedOffsets struct {
	Err  error   // error of the request as a whole
	Errs []error // an error or nil for each offset, in the order of the request
}

// FetchOffsets asks for committed offsets. The coordinator answers with FetchedOffsets. A group that does not exist has no
// committed offsets, which is not an error.
type FetchOffsets struct {
	Group GroupID
	// Members of a group of KIP-848 set Member and MemberEpoch, and the coordinator checks both (OffsetFetch from version 9
	// on). Other clients send "" and -1.
	Member      MemberID
	MemberEpoch int32
	// All asks for all offsets of the group instead of those in Topics. Each reply has the next part of the offsets, sorted by
	// topic and partition.
	All    bool
	After  TopicNamePartition // last partition of the previous reply; zero in the first request
	Topics []NamedPartitions
	// Stable asks for offsets that no open transaction is about to change (KIP-447). A partition for which a transaction has a
	// pending offset gets the error UnstableOffsetCommit, and the client asks again.
	Stable bool
}

// NamedPartitions is a list of partitions of one topic.
type NamedPartitions struct {
	Topic      string
	TopicID    TopicID // zero if it is unknown
	Partitions []int32 // sorted if they are in a GroupDescription
}

// FetchedOffsets answers FetchOffsets. If the request names partitions, the reply has all of them in the same order. A
// partition without a committed offset has NoOffset.
type FetchedOffsets struct {
	Err     error
	Offsets []FetchedOffset
	More    bool // the request asked for all offsets, and the next request gets more of them
}

// Next returns the value of FetchOffsets.After for the next request, or false if the reply was the last one.
func (m *FetchedOffsets) Next() (after TopicNamePartition, more bool) {
	if !m.More || len(m.Offsets) == 0 {
		return TopicNamePartition{}, false
	}
	last := &m.Offsets[len(m.Offsets)-1]
	return TopicNamePartition{Topic: last.Topic, Partition: last.Partition}, true
}

// FetchedOffset is the committed offset of one partition.
type FetchedOffset struct {
	Err         error
	Topic       string
	TopicID     TopicID
	Partition   int32
	Offset      Offset
	LeaderEpoch LeaderEpoch
	Metadata    string
	Committed   time.Time // time of the commit; zero without one
	Pace        CommitPace
	Copied      bool // a mirror has copied the offset; not sent, so only the coordinator's broker knows it
}

// CommitPace sums up the commits of about the last minute for one partition. If the last two commits are more than a minute
// apart, it sums up these two. It is empty if the coordinator has seen fewer than two commits. It begins anew after a
// commit of a lower offset, or after an hour without a commit.
type CommitPace struct {
	Records int64         // number of records from the first of these commits to the last
	Time    time.Duration // time from the first of these commits to the last
	Commits int           // number of these commits, without the first
}

// Rate returns the number of records that the group reads per second.
func (p CommitPace) Rate() float64 {
	if p.Time <= 0 {
		return 0
	}
	return float64(p.Records) / p.Time.Seconds()
}

// Interval returns the usual time between two commits, or 0 if it is unknown.
func (p CommitPace) Interval() time.Duration { return p.Time / time.Duration(max(p.Commits, 1)) }

// DeleteOffsets deletes committed offsets of topics to which no member is subscribed. The coordinator answers with
// CommittedOffsets, which has one error or nil for each partition, in the order of the request.
type DeleteOffsets struct {
	Group  GroupID
	Topics []NamedPartitions
}

// DeleteGroup deletes a group that has no members. The coordinator answers with DeletedGroup.
type DeleteGroup struct{ Group GroupID }

// DeletedGroup answers DeleteGroup.
type DeletedGroup struct{ Err error }

// DescribeGroup asks for the state and members of a group of any type. The coordinator answers with
// GroupDescription. If the group does not exist, the reply has the error GroupIDNotFound. The Kafka listener translates this error,
// since some versions of Kafka's APIs describe such a group as dead.
type DescribeGroup struct{ Group GroupID }

// GroupHistory asks for the last rebalances of a group, newest first. The coordinator answers with GroupRebalances.
type GroupHistory struct{ Group GroupID }

// Of implements GroupRequest.
func (m *JoinGroup) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *SyncGroup) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *GroupHeartbeat) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *LeaveGroup) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *CommitOffsets) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *FetchOffsets) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *DeleteOffsets) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *DeleteGroup) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *DescribeGroup) Of() GroupID { return m.Group }

// Of implements GroupRequest.
func (m *GroupHistory) Of() GroupID { return m.Group }

// Failure implements GroupReply.
func (m *JoinedGroup) Failure() error { return m.Err }

// Failure implements GroupReply.
func (m *SyncedGroup) Failure() error { return m.Err }

// Failure implements GroupReply.
func (m *GroupHeartbeatReply) Failure() error { return m.Err }

// Failure implements GroupReply.
func (m *LeftGroup) Failure() error { return m.Err }

// Failure implements GroupReply.
func (m *CommittedOffsets) Failure() error { return m.Err }

// Failure implements GroupReply.
func (m *FetchedOffsets) Failure() error { return m.Err }

// Failure implements GroupReply.
func (m *DeletedGroup) Failure() error { return m.Err }
