package wire

func (m *ExplainRequest) fields(c *codec) {
	text(c, &m.Group)
	text(c, &m.Topic)
	number(c, &m.Partition)
}

func (m *Diagnosis) fields(c *codec) {
	c.failure(&m.Err)
	text(c, &m.State)
	text(c, &m.Summary)
	listOrNil(c, &m.Findings)
	length(c, &m.More)
	if c.more() {
		listOrNil(c, &m.Outlooks)
	}
}

func (m *Outlook) fields(c *codec) {
	text(c, &m.Topic)
	number(c, &m.Partition)
	number(c, &m.Broker, &m.Leader)
	text(c, &m.State)
	text(c, &m.Text)
}

func (m *Finding) fields(c *codec) {
	c.strings(&m.Chain)
	text(c, &m.Advice, &m.Command, &m.Topic)
	number(c, &m.Partition)
}

func (m *ReplicaQuery) fields(c *codec) {
	c.topicID(&m.Topic)
	number(c, &m.Partition)
}

func (m *ReplicaState) fields(c *codec) {
	number(c, &m.Broker)
	number(c, &m.End)
	text(c, &m.Directory)
	text(c, &m.Disk)
	c.failure(&m.Problem)
	number(c, &m.Sync)
	numbers(c, &m.Unlinked, &m.Congested)
	addedStruct(c, &m.Tier)
}
