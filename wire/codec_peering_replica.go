package wire

// This file encodes the messages between leaders and followers. They do not contain the sender, since the receiver knows it
// from the link.

func (m *Probe) fields(c *codec) {
	c.topicID(&m.Topic)
	number(c, &m.Partition)
	number(c, &m.LeaderEpoch)
}

func (m *Position) fields(c *codec) {
	c.topicID(&m.Topic)
	number(c, &m.Partition)
	number(c, &m.LeaderEpoch)
	unsigned(c, &m.Incarnation)
	unsigned(c, &m.Run)
	number(c, &m.LastEpoch)
	number(c, &m.LogStartOffset, &m.LogEndOffset, &m.FlushedOffset)
	c.bool(&m.Confirmed)
}

func (m *Truncate) fields(c *codec) {
	c.topicID(&m.Topic)
	number(c, &m.Partition)
	number(c, &m.LeaderEpoch)
	unsigned(c, &m.Incarnation)
	unsigned(c, &m.Run)
	number(c, &m.To)
	number(c, &m.LastEpoch)
	c.bool(&m.Reset, &m.Unclean)
	if c.more() {
		c.bool(&m.Refill)
	}
	if c.more() {
		text(c, &m.Producers)
	}
}

func (m *Append) fields(c *codec)   { c.byHand(10, m) }
func (m *Appended) fields(c *codec) { c.byHand(8, m) }

func (m *Append) encode(e *Encoder) {
	e.topicID(m.Topic)
	e.int(int64(m.Partition))
	e.int(int64(m.LeaderEpoch))
	e.unsigned(uint64(m.Incarnation))
	e.unsigned(m.Run)
	e.int(int64(m.PrevOffset))
	e.int(int64(m.PrevEpoch))
	e.int(int64(m.HighWatermark))
	e.int(int64(m.LogStartOffset))
	e.bool(m.MayWait)
}

func (m *Append) decode(d *Decoder) {
	m.Topic, m.Partition, m.LeaderEpoch = d.topicID(), integer[int32](d), integer[LeaderEpoch](d)
	m.Incarnation, m.Run = Incarnation(d.unsigned()), d.unsigned()
	m.PrevOffset, m.PrevEpoch = integer[Offset](d), integer[LeaderEpoch](d)
	m.HighWatermark, m.LogStartOffset = integer[Offset](d), integer[Offset](d)
	if d.more() {
		m.MayWait = d.bool()
	}
}

func (m *Appended) encode(e *Encoder) {
	e.topicID(m.Topic)
	e.int(int64(m.Partition))
	e.int(int64(m.LeaderEpoch))
	e.unsigned(uint64(m.Incarnation))
	e.unsigned(m.Run)
	e.int(int64(m.LogEndOffset))
	e.int(int64(m.FlushedOffset))
	e.bool(m.Confirmed)
}

func (m *Appended) decode(d *Decoder) {
	m.Topic, m.Partition, m.LeaderEpoch = d.topicID(), integer[int32](d), integer[LeaderEpoch](d)
	m.Incarnation, m.Run = Incarnation(d.unsigned()), d.unsigned()
	m.LogEndOffset, m.FlushedOffset = integer[Offset](d), integer[Offset](d)
	m.Confirmed = d.bool()
}
