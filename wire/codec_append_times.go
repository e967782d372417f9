package wire

import "time"

// AppendTimesRequest asks for the append times of records in several partitions.
type AppendTimesRequest struct{ Partitions []AppendTimeQuery }

// AppendTimeQuery asks the leader of a partition when it appended the record at an offset. If that record is deleted, the
// query is about the first record after it.
type AppendTimeQuery struct {
	Topic     TopicID
	Partition int32
	Offset    Offset
}

// AppendTimesReply answers an AppendTimesRequest, with the partitions in the same order.
type AppendTimesReply struct{ Partitions []AppendTime }

// AppendTime answers an AppendTimeQuery. If a consumer is at the queried offset, Age is the age of its first unread record.
// So Age shows how far the consumer is behind. The field Appended is the time at which the present leader wrote the record to
// its log, perhaps while still a follower. This time does not depend on the producer's timestamp.
type AppendTime struct {
	Err            error
	Appended       time.Time     // zero if the record does not exist yet, or its time is unknown
	Age            time.Duration // time since Appended; the leader computes it, because the client's clock may differ
	LogStartOffset Offset
	HighWatermark  Offset
	Leader         LeaderHint
	Tier           *TierStatus // only for a tiered topic, and an offset below the local start or above the high watermark
}

func (m *AppendTimesRequest) fields(c *codec) { list(c, &m.Partitions) }

func (p *AppendTimeQuery) fields(c *codec) {
	c.topicID(&p.Topic)
	number(c, &p.Partition)
	number(c, &p.Offset)
}

func (m *AppendTimesReply) fields(c *codec) { list(c, &m.Partitions) }

func (p *AppendTime) fields(c *codec) {
	c.failure(&p.Err)
	c.moment(&p.Appended)
	c.millis(&p.Age)
	number(c, &p.LogStartOffset, &p.HighWatermark)
	c.leader(p.Err, &p.Leader)
	addedStruct(c, &p.Tier)
}
