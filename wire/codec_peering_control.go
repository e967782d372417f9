package wire

// This file encodes three kinds of messages:
//   - messages between brokers and the controller
//   - messages with which a broker watches an actor of another broker
//   - forwarded requests and their answers

func (m *RaftStep) fields(c *codec) {
	if c.more() {
		number(c, &m.Purpose)
		c.bool(&m.Short)
		c.message(&m.Position)
		c.message(&m.Remembered)
	}
}

func (p *MetadataPosition) fields(c *codec) {
	unsigned(c, &p.RaftID, &p.Term, &p.LastTerm, &p.LastIndex, &p.CommittedTerm, &p.Committed)
	listOrNil(c, &p.Voters)
}

func (m *Propose) fields(c *codec) { unsigned(c, &m.ID) }

func (m *Proposed) fields(c *codec) {
	unsigned(c, &m.ID)
	c.failure(&m.Err)
	unsigned(c, &m.Index)
}

func (m *FetchMetadata) fields(c *codec) {
	unsigned(c, &m.ID, &m.Index)
	length(c, &m.MaxWaitMillis)
}

func (m *MetadataFetched) fields(c *codec) {
	unsigned(c, &m.ID)
	c.failure(&m.Err)
	number(c, &m.Controller)
	unsigned(c, &m.First)
	c.bool(&m.Snapshot)
}

func (m *Heartbeat) fields(c *codec) {
	unsigned(c, &m.ID)
	unsigned(c, &m.Incarnation)
	unsigned(c, &m.Applied)
	c.bool(&m.DiskHealthy, &m.ShuttingDown)
	if c.more() {
		c.strings(&m.Troubles)
	}
	if c.more() {
		c.strings(&m.Warnings)
	}
	if c.more() {
		c.millis(&m.Session)
	}
	if c.more() {
		c.message(&m.Disks)
	}
	c.concerns(&m.Concerns, m.Troubles, m.Warnings)
}

func (m *HeartbeatReply) fields(c *codec) {
	unsigned(c, &m.ID)
	c.failure(&m.Err)
	number(c, &m.Controller)
	c.bool(&m.Fenced, &m.MayStop)
	if c.more() {
		unsigned(c, &m.Applied)
	}
	if c.more() {
		c.message(&m.PeerDisks)
	}
}

func (m *DiskTimes) fields(c *codec) {
	c.millis(&m.Wait, &m.Step, &m.Oldest)
}

func (m *Hint) fields(c *codec) {
	number(c, &m.Broker)
	unsigned(c, &m.Incarnation)
	c.bool(&m.Refused, &m.Failed)
}

func (*Watch) fields(*codec)   {}
func (*Unwatch) fields(*codec) {}

func (m *Terminated) fields(c *codec) { c.bool(&m.NotFound) }

func (m *Forward) fields(c *codec) {
	unsigned(c, &m.ID)
	number(c, &m.Request)
	c.aliased(&m.Body)
}

func (m *Forwarded) fields(c *codec) {
	unsigned(c, &m.ID)
	number(c, &m.Answer)
	c.aliased(&m.Body)
}
