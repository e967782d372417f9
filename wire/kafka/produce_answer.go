package kafka

import "github.com/troupe-mq/troupe/wire"

// encodeProduced encodes the answer to p and appends it to b. With acks=0, there is no answer.
func (c *conn) encodeProduced(b []byte, p *produceRequest) []byte {
	s := c.server
	took := s.now().Sub(p.received)
	s.metrics.perAPI[byKey[keyProduce].index].duration.Observe(took.Seconds())
	s.config.Activity.Produced.Count(took)
	if p.acks == wire.AcksNone {
		c.closeIfFailed(p)
		return b
	}
	start := len(b)
	e := encoder{flexible: p.version >= produceFlexible}
	e.b = beginAnswer(b, p.correlation, e.flexible)
	var hinted []wire.BrokerID
	e.arrayLength(len(p.topics))
	slot := 0
	for i := range p.topics {
		t := &p.topics[i]
		if p.version >= produceTopicIDs {
			e.b = append(e.b, t.id[:]...)
		} else {
			e.string(t.name)
		}
		e.arrayLength(t.parts)
		for range t.parts {
			part := &p.parts[slot]
			code := s.code(byKey[keyProduce], p.version, part.reply.Err)
			if hint := part.encode(&e, p.version, code); hint != wire.NoBroker {
				hinted = append(hinted, hint)
			}
			slot++
		}
		e.noTags()
	}
	if p.version >= 1 {
		e.int32(p.pause)
	}
	if e.flexible {
		var leaders []wire.Broker
		if len(hinted) > 0 {
			leaders = c.leaders(hinted)
		}
		e.endpoints(leaders)
	}
	endAnswer(e.b, start, 0)
	return e.b
}

// encode appends one partition. It returns the leader that the answer names, or NoBroker.
func (part *producedPartition) encode(e *encoder, version int16, code wire.ErrorCode) wire.BrokerID {
	reply := &part.reply
	base, logStart, appendTime := reply.BaseOffset, reply.LogStartOffset, part.appendTime
	if code != wire.None {
		base, logStart, appendTime = wire.NoOffset, wire.NoOffset, -1
	}
	e.int32(part.number)
	e.int16(int16(code))
	e.int64(int64(base))
	if version >= 2 {
		e.int64(appendTime)
	}
	if version >= 5 {
		e.int64(int64(logStart))
	}
	if version >= 8 {
		e.arrayLength(len(part.refused))
		for _, r := range part.refused {
			e.int32(r.index)
			e.nullable(r.message)
			e.noTags()
		}
		sentence := ""
		if reply.Err != nil {
			sentence = wire.Sentence(reply.Err)
		}
		e.nullable(sentence)
	}
	if !e.flexible {
		return wire.NoBroker
	}
	if version < 10 || !namesLeader(code) || reply.Leader == wire.NoHint {
		e.noTags()
		return wire.NoBroker
	}
	e.uvarint(1) // one tagged field
	e.leaderTag(0, reply.Leader)
	return reply.Leader.Broker
}

// namesLeader reports whether an answer with that code names the leader.
func namesLeader(code wire.ErrorCode) bool {
	return code == wire.NotLeaderOrFollower || code == wire.FencedLeaderEpoch
}

// closeIfFailed closes the connection if a Produce with acks=0 has failed. The client gets no answer to this request. So closing
// the connection is the only way to make the client look for the leader again.
func (c *conn) closeIfFailed(p *produceRequest) {
	for i := range p.parts {
		if err := p.parts[i].reply.Err; err != nil {
			_ = c.server.code(byKey[keyProduce], p.version, err) // counts the error
			c.server.metrics.refused.WithLabelValues(string(badAcksNone)).Inc()
			_ = c.net.Close()
			return
		}
	}
}
