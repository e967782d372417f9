package wire

func (m *BalanceRequest) fields(c *codec) { numbers(c, &m.Without) }

func (m *Balance) fields(c *codec) {
	text(c, &m.Mode)
	c.bool(&m.ModeSet, &m.NeedsUpgrade, &m.Even)
	listOrNil(c, &m.Brokers)
	listOrNil(c, &m.Running)
	length(c, &m.RunningLeftOut)
	listOrNil(c, &m.Next)
	length(c, &m.NextLeftOut)
	listOrNil(c, &m.Blockers)
	c.strings(&m.Pinned)
	length(c, &m.PinnedLeftOut)
}

func (m *BrokerShare) fields(c *codec) {
	number(c, &m.Broker)
	text(c, &m.Rack)
	text(c, &m.Standing)
	c.bool(&m.Draining, &m.Gone)
	c.message(&m.Has)
	c.message(&m.Share)
	number(c, &m.Capacity, &m.Free)
}

func (m *BrokerLoad) fields(c *codec) {
	number(c, &m.Bytes)
	length(c, &m.Replicas, &m.Leaders)
}

func (m *BalanceMove) fields(c *codec) {
	text(c, &m.Topic)
	number(c, &m.Partition)
	text(c, &m.Goal)
	text(c, &m.Why)
	numbers(c, &m.From, &m.To)
	text(c, &m.ToDir)
	number(c, &m.Bytes, &m.Left, &m.Rate)
}

func (m *BalanceBlocker) fields(c *codec) {
	text(c, &m.Kind)
	c.bool(&m.Alarming)
	text(c, &m.Why)
	c.millis(&m.Wait)
}

func (m *ReleaseTopics) fields(c *codec) {
	c.bool(&m.All)
	c.strings(&m.Topics)
}

func (m *ReleasedTopics) fields(c *codec) { c.strings(&m.Topics) }
