package wire

// This file encodes the requests about share groups. A share coordinator is the leader of a partition of ShareStateTopic. Only
// brokers send requests to a share coordinator. Each such request is in a Forward, the message that passes a request on to another broker.

// ShareStateMessage is a ShareStateRequest that can be the body of a frame.
type ShareStateMessage interface {
	ShareStateRequest
	Message
}

// ShareStateKind returns the kind of a request, and the request as a Message.
func ShareStateKind(q ShareStateRequest) (Kind, Message) {
	switch q := q.(type) {
	case *ReadShareState:
		return KindReadShareState, q
	case *WriteShareState:
		return KindWriteShareState, q
	case *InitializeShareState:
		return KindInitializeShareState, q
	case *DeleteShareState:
		return KindDeleteShareState, q
	case *SummarizeShareState:
		return KindSummarizeShareState, q
	}
	return KindFailed, nil
}

// NewShareStateRequest returns an empty request of a kind, for Parse. It returns nil for the kinds of other requests.
func NewShareStateRequest(k Kind) ShareStateMessage {
	switch k {
	case KindReadShareState:
		return new(ReadShareState)
	case KindWriteShareState:
		return new(WriteShareState)
	case KindInitializeShareState:
		return new(InitializeShareState)
	case KindDeleteShareState:
		return new(DeleteShareState)
	case KindSummarizeShareState:
		return new(SummarizeShareState)
	default:
		return nil
	}
}

func (k *ShareKey) fields(c *codec) {
	text(c, &k.Group)
	c.topicID(&k.Topic)
	number(c, &k.Partition)
}

func (b *ShareStateBatch) fields(c *codec) {
	number(c, &b.First, &b.Last)
	number(c, &b.State)
	number(c, &b.Deliveries)
}

func (m *ReadShareState) fields(c *codec) {
	c.message(&m.ShareKey)
	number(c, &m.LeaderEpoch)
	if c.more() {
		listOrNil(c, &m.Ends)
	}
}

func (m *WriteShareState) fields(c *codec) {
	c.message(&m.ShareKey)
	number(c, &m.StateEpoch)
	number(c, &m.LeaderEpoch)
	number(c, &m.StartOffset)
	number(c, &m.CompleteCount)
	listOrNil(c, &m.Batches)
}

func (m *InitializeShareState) fields(c *codec) {
	c.message(&m.ShareKey)
	number(c, &m.StateEpoch)
	number(c, &m.StartOffset)
	c.bool(&m.Keep)
}

func (m *DeleteShareState) fields(c *codec) {
	c.message(&m.ShareKey)
	number(c, &m.StateEpoch)
}

func (m *SummarizeShareState) fields(c *codec) { c.message(&m.ShareKey) }

func (m *ShareState) fields(c *codec) {
	c.failure(&m.Err)
	number(c, &m.StateEpoch)
	number(c, &m.LeaderEpoch)
	number(c, &m.StartOffset)
	number(c, &m.CompleteCount)
	listOrNil(c, &m.Batches)
}

func (m *DescribeShareOffsets) fields(c *codec) {
	text(c, &m.Group)
	c.bool(&m.All)
	listOrNil(c, &m.Topics)
}

func (m *ShareOffsets) fields(c *codec) {
	c.failure(&m.Err)
	listOrNil(c, &m.Offsets)
}

func (o *ShareOffset) fields(c *codec) {
	c.failure(&o.Err)
	text(c, &o.Topic)
	c.topicID(&o.TopicID)
	number(c, &o.Partition)
	number(c, &o.StartOffset)
	number(c, &o.LeaderEpoch)
	number(c, &o.CompleteCount)
	if c.more() {
		number(c, &o.StateEpoch)
	}
}

func (m *AlterShareOffsets) fields(c *codec) {
	text(c, &m.Group)
	listOrNil(c, &m.Offsets)
}

func (m *DeleteShareOffsets) fields(c *codec) {
	text(c, &m.Group)
	c.strings(&m.Topics)
}

func (m *ShareProgressRequest) fields(c *codec) { text(c, &m.Group) }

func (m *ShareProgress) fields(c *codec) { listOrNil(c, &m.Partitions) }

func (p *SharedPartition) fields(c *codec) {
	c.failure(&p.Err)
	text(c, &p.Topic)
	number(c, &p.Partition)
	number(c, &p.StartOffset, &p.EndOffset)
	number(c, &p.Lag, &p.InFlight, &p.Again, &p.Dead)
	c.millis(&p.Oldest)
}

func (m *ShareTotals) fields(c *codec) {
	number(c, &m.Lag, &m.InFlight, &m.Waiting, &m.Again, &m.Dead)
	c.millis(&m.Oldest)
}

func (m *ShareFiguresRequest) fields(c *codec) { listOrNil(c, &m.Partitions) }

func (m *ShareFiguresReply) fields(c *codec) { listOrNil(c, &m.Partitions) }

func (f *ShareFigures) fields(c *codec) {
	c.failure(&f.Err)
	c.bool(&f.Open)
	number(c, &f.StartOffset)
	number(c, &f.Complete, &f.InFlight, &f.Again, &f.Dead)
	if c.more() {
		number(c, &f.StateEpoch)
	}
}
