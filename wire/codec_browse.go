package wire

func (m *Browse) fields(c *codec) {
	c.topicID(&m.Topic)
	listOrNil(c, &m.Ranges)
	c.bool(&m.Backwards)
	length(c, &m.Limit, &m.Cut)
	elements(c, &m.Keys, func(c *codec, key *[]byte) { c.bytes(key) })
	emptyIsNil(c, []*[][]byte{&m.Keys})
	c.bytes(&m.Text)
	if c.more() {
		c.bytes(&m.Header)
	}
}

func (m *BrowseRange) fields(c *codec) {
	number(c, &m.Partition)
	number(c, &m.From, &m.Before)
}

func (m *Browsed) fields(c *codec) { listOrNil(c, &m.Partitions) }

func (m *BrowsedPartition) fields(c *codec) {
	c.failure(&m.Err)
	number(c, &m.LogStartOffset, &m.HighWatermark, &m.LastStableOffset)
	number(c, &m.Bytes)
	number(c, &m.From, &m.Before)
	listOrNil(c, &m.Records)
	addedStruct(c, &m.Tier)
}

func (m *BrowsedRecord) fields(c *codec) {
	number(c, &m.Offset)
	number(c, &m.Timestamp)
	number(c, &m.State)
	text(c, &m.Codec)
	number(c, &m.Producer)
	c.bytes(&m.Key, &m.Value)
	number(c, &m.KeyBytes, &m.ValueBytes)
	listOrNil(c, &m.Headers)
	length(c, &m.MoreHeaders)
}

func (m *BrowsedHeader) fields(c *codec) {
	text(c, &m.Key)
	c.bytes(&m.Value)
	c.bool(&m.Null)
}
