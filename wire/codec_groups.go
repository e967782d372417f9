package wire

// This file encodes the requests of native clients to the coordinator of a group. Native clients never send JoinGroup,
// SyncGroup and GroupHeartbeat, which belong to the classic protocol. So these three requests have no Kind. LeaveGroup has
// a Kind, so that operators can remove members.

// GroupMessage is a GroupReply that can be the body of a frame.
type GroupMessage interface {
	GroupReply
	Message
}

// groupKinds pairs each kind with its request and its reply.
var groupKinds = map[Kind]struct {
	request func() groupRequestMessage
	reply   func() GroupMessage
}{
	KindConsumerHeartbeat: {newGroupRequest[ConsumerHeartbeat], newGroupReply[ConsumerHeartbeatReply]},
	KindCommitOffsets:     {newGroupRequest[CommitOffsets], newGroupReply[CommittedOffsets]},
	KindFetchOffsets:      {newGroupRequest[FetchOffsets], newGroupReply[FetchedOffsets]},
	KindDeleteOffsets:     {newGroupRequest[DeleteOffsets], newGroupReply[CommittedOffsets]},
	KindDescribeGroup:     {newGroupRequest[DescribeGroup], newGroupReply[GroupDescription]},
	KindDeleteGroup:       {newGroupRequest[DeleteGroup], newGroupReply[DeletedGroup]},
	KindGroupHistory:      {newGroupRequest[GroupHistory], newGroupReply[GroupRebalances]},
	KindLeaveGroup:        {newGroupRequest[LeaveGroup], newGroupReply[LeftGroup]},
	KindCopyOffsets:       {newGroupRequest[CopyOffsets], newGroupReply[MirroredGroup]},

	KindShareHeartbeat:       {newGroupRequest[ShareHeartbeat], newGroupReply[ShareHeartbeatReply]},
	KindDescribeShareOffsets: {newGroupRequest[DescribeShareOffsets], newGroupReply[ShareOffsets]},
	KindAlterShareOffsets:    {newGroupRequest[AlterShareOffsets], newGroupReply[CommittedOffsets]},
	KindDeleteShareOffsets:   {newGroupRequest[DeleteShareOffsets], newGroupReply[CommittedOffsets]},
}

type groupRequestMessage interface {
	GroupRequest
	Message
}

func newGroupRequest[T any, P interface {
	*T
	groupRequestMessage
}]() groupRequestMessage {
	return P(new(T))
}

func newGroupReply[T any, P interface {
	*T
	GroupMessage
}]() GroupMessage {
	return P(new(T))
}

// GroupKind returns the kind of a request, and the request as a Message. It returns false for the requests of classic members,
// which have no kind.
func GroupKind(q GroupRequest) (Kind, Message, bool) {
	switch q := q.(type) {
	case *ConsumerHeartbeat:
		return KindConsumerHeartbeat, q, true
	case *CommitOffsets:
		return KindCommitOffsets, q, true
	case *FetchOffsets:
		return KindFetchOffsets, q, true
	case *DeleteOffsets:
		return KindDeleteOffsets, q, true
	case *DescribeGroup:
		return KindDescribeGroup, q, true
	case *DeleteGroup:
		return KindDeleteGroup, q, true
	case *GroupHistory:
		return KindGroupHistory, q, true
	case *LeaveGroup:
		return KindLeaveGroup, q, true
	case *CopyOffsets:
		return KindCopyOffsets, q, true
	case *ShareHeartbeat:
		return KindShareHeartbeat, q, true
	case *DescribeShareOffsets:
		return KindDescribeShareOffsets, q, true
	case *AlterShareOffsets:
		return KindAlterShareOffsets, q, true
	case *DeleteShareOffsets:
		return KindDeleteShareOffsets, q, true
	}
	return 0, nil, false
}

// IsGroupKind reports whether requests of this kind are for the coordinator of a group. ParseGroupRequest decodes them.
func IsGroupKind(k Kind) bool {
	_, ok := groupKinds[k]
	return ok
}

// ParseGroupRequest decodes a request to the coordinator of a group.
func ParseGroupRequest(k Kind, body []byte) (GroupRequest, error) {
	of, ok := groupKinds[k]
	if !ok {
		return nil, malformed("a request of kind %s is not for the coordinator of a group", k)
	}
	q := of.request()
	return q, Parse(body, q)
}

// NewGroupReply returns an empty reply to a request of this kind, for Parse. It returns nil if IsGroupKind is false.
func NewGroupReply(k Kind) GroupMessage {
	if of, ok := groupKinds[k]; ok {
		return of.reply()
	}
	return nil
}

func (t *NamedPartitions) fields(c *codec) {
	text(c, &t.Topic)
	c.topicID(&t.TopicID)
	numbers(c, &t.Partitions)
}

// The native protocol does not send Modern, AbortsIfStale and ExpiresAfter: Modern is always true, and the others are always zero.
func (m *CommitOffsets) fields(c *codec) {
	text(c, &m.Group)
	number(c, &m.Generation)
	text(c, &m.Member)
	text(c, &m.Instance)
	list(c, &m.Offsets)
	if c.reads() {
		m.Modern = true
	}
	if c.more() && c.present(m.Transaction != nil) {
		if c.reads() {
			m.Transaction = new(TransactionalCommit)
		}
		c.message(m.Transaction)
	}
}

func (o *OffsetCommit) fields(c *codec) {
	text(c, &o.Topic)
	c.topicID(&o.TopicID)
	number(c, &o.Partition)
	number(c, &o.Offset)
	number(c, &o.LeaderEpoch)
	text(c, &o.Metadata)
}

func (m *CommittedOffsets) fields(c *codec) {
	c.failure(&m.Err)
	c.failures(&m.Errs)
}

// If All is set, the message has nil instead of Topics. After this nil, it has the fields of FetchOffsets.After: a topic
// and a partition.
func (m *FetchOffsets) fields(c *codec) {
	text(c, &m.Group)
	text(c, &m.Member)
	number(c, &m.MemberEpoch)
	c.bool(&m.Stable)
	some := !m.All
	if c.flagged(&some) {
		listOrNil(c, &m.Topics)
	} else if c.more() {
		m.After.fields(c)
	}
	if c.reads() {
		m.All = !some
	}
}

func (m *FetchedOffsets) fields(c *codec) {
	c.failure(&m.Err)
	list(c, &m.Offsets)
	if c.more() {
		c.bool(&m.More)
	}
}

func (o *FetchedOffset) fields(c *codec) {
	c.failure(&o.Err)
	text(c, &o.Topic)
	c.topicID(&o.TopicID)
	number(c, &o.Partition)
	number(c, &o.Offset)
	number(c, &o.LeaderEpoch)
	text(c, &o.Metadata)
	c.moment(&o.Committed)
	if c.more() {
		number(c, &o.Pace.Records)
		c.millis(&o.Pace.Time)
		length(c, &o.Pace.Commits)
	}
}

func (m *DeleteOffsets) fields(c *codec) {
	text(c, &m.Group)
	listOrNil(c, &m.Topics)
}

func (m *DescribeGroup) fields(c *codec) { text(c, &m.Group) }
func (m *DeleteGroup) fields(c *codec)   { text(c, &m.Group) }
func (m *GroupHistory) fields(c *codec)  { text(c, &m.Group) }
func (m *DeletedGroup) fields(c *codec)  { c.failure(&m.Err) }

func (m *ListGroups) fields(c *codec) { c.strings(&m.States, &m.Types) }

func (m *GroupList) fields(c *codec) {
	c.failure(&m.Err)
	list(c, &m.Groups)
}

func (g *ListedGroup) fields(c *codec) {
	text(c, &g.Group)
	text(c, &g.ProtocolType)
	text(c, &g.State)
	text(c, &g.Type)
	number(c, &g.Coordinator)
}

func (m *LeaveGroup) fields(c *codec) {
	text(c, &m.Group)
	list(c, &m.Members)
}

func (l *LeavingMember) fields(c *codec) {
	text(c, &l.Member)
	text(c, &l.Instance, &l.Reason)
}

func (m *LeftGroup) fields(c *codec) {
	c.failure(&m.Err)
	list(c, &m.Members)
}

func (l *LeftMember) fields(c *codec) {
	c.failure(&l.Err)
	text(c, &l.Member)
	text(c, &l.Instance)
}
