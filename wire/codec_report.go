package wire

func (m *ReportRequest) fields(c *codec) {
	if c.more() {
		listOrNil(c, &m.Moving)
		number(c, &m.Since)
		c.bool(&m.OnlyHistory)
	}
}

func (tp *TopicPartition) fields(c *codec) {
	c.topicID(&tp.Topic)
	number(c, &tp.Partition)
}

func (m *BrokerReport) fields(c *codec) {
	number(c, &m.Broker)
	c.moment(&m.Started)
	listOrNil(c, &m.History)
	listOrNil(c, &m.Disks)
	listOrNil(c, &m.Topics)
	length(c, &m.TopicsLeftOut)
	if c.more() {
		listOrNil(c, &m.Groups)
		length(c, &m.GroupsLeftOut)
	}
	if c.more() {
		numbers(c, &m.Sizes)
		listOrNil(c, &m.Held)
		listOrNil(c, &m.Others)
	}
	if c.more() {
		c.message(&m.Host)
	}
	if c.more() {
		listOrNil(c, &m.Strays)
	}
}

func (m *Stray) fields(c *codec) {
	text(c, &m.Path)
	number(c, &m.Bytes)
}

func (m *HostReport) fields(c *codec) {
	length(c, &m.Files)
	number(c, &m.Memory)
	c.bool(&m.Limited)
	text(c, &m.Clock)
	c.moment(&m.Now)
	number(c, &m.Ahead)
}

func (m *Sample) fields(c *codec) {
	number(c, &m.Interval)
	m.Traffic.fields(c)
	number(c, &m.Typical, &m.Slow)
	length(c, &m.Connections)
}

func (m *Traffic) fields(c *codec) {
	number(c, &m.RecordsIn, &m.BytesIn, &m.RecordsOut, &m.BytesOut)
}

func (m *Disk) fields(c *codec) {
	text(c, &m.Path)
	c.failure(&m.Err)
	number(c, &m.Total, &m.Free, &m.Logs)
	if c.more() {
		number(c, &m.Growth.Bytes)
		number(c, &m.Growth.During)
	}
	if c.more() {
		text(c, &m.FileSystem)
		number(c, &m.Sync)
	}
}

func (m *TopicReport) fields(c *codec) {
	text(c, &m.Name)
	length(c, &m.Partitions)
	number(c, &m.Records, &m.Bytes)
	c.message(&m.Traffic)
	length(c, &m.Offline, &m.UnderReplicated)
	if c.more() {
		listOrNil(c, &m.Ends)
	}
	addedStruct(c, &m.Tier)
}

func (m *PartitionOffset) fields(c *codec) {
	number(c, &m.Partition)
	number(c, &m.Offset)
}

func (m *GroupReport) fields(c *codec) {
	text(c, &m.Group)
	text(c, &m.State)
	length(c, &m.Members)
	listOrNil(c, &m.Committed)
	number(c, &m.Lag)
	number(c, &m.LagTime)
	if c.more() {
		listOrNil(c, &m.Rebalances)
	}
	addedStruct(c, &m.Share)
}

func (m *CommittedTopic) fields(c *codec) {
	text(c, &m.Topic)
	listOrNil(c, &m.Offsets)
}

func (m *ClusterReportRequest) fields(c *codec) {
	length(c, &m.Topics, &m.Groups)
	if c.more() {
		length(c, &m.Events)
	}
	if c.more() {
		c.bool(&m.Probe)
	}
}

func (m *ClusterReport) fields(c *codec) {
	c.message(&m.Cluster)
	c.message(&m.Health)
	listOrNil(c, &m.Brokers)
	listOrNil(c, &m.Missing)
	listOrNil(c, &m.History)
	listOrNil(c, &m.Topics)
	length(c, &m.TopicsLeftOut)
	listOrNil(c, &m.Groups)
	length(c, &m.GroupsLeftOut)
	if c.more() {
		listOrNil(c, &m.Moves)
		length(c, &m.MovesLeftOut)
		listOrNil(c, &m.Held)
		listOrNil(c, &m.Troubled)
		length(c, &m.TroubledLeftOut)
	}
	if c.more() {
		listOrNil(c, &m.Events)
	}
	if c.more() {
		listOrNil(c, &m.Probes)
	}
}

func (m *BrokerHistory) fields(c *codec) {
	number(c, &m.Broker)
	listOrNil(c, &m.History)
}

func (m *HeldPartition) fields(c *codec) {
	text(c, &m.Topic)
	number(c, &m.Partition)
	number(c, &m.For)
}

func (m *Move) fields(c *codec) {
	text(c, &m.Topic)
	number(c, &m.Partition)
	number(c, &m.Leader)
	numbers(c, &m.Adding, &m.Removing)
	number(c, &m.Copied, &m.Size)
}

func (m *TroubledPartition) fields(c *codec) {
	text(c, &m.Topic)
	number(c, &m.Partition)
	c.bool(&m.Offline)
}

func (m *MissingReport) fields(c *codec) {
	number(c, &m.Broker)
	text(c, &m.Reason)
}
