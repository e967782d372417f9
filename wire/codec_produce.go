package wire

import "time"

// ProduceRequest is the body of a produce frame. The payload of the frame is one record batch v2.
type ProduceRequest struct {
	Topic     TopicID
	Partition int32
	Acks      Acks
	Timeout   time.Duration // longest wait for replication with acks=all; whole milliseconds

	// Transaction is the transactional id if the batch belongs to a transaction, otherwise "".
	Transaction        TransactionalID
	TransactionVersion TransactionVersion
}

func (m *ProduceRequest) fields(c *codec) { c.byHand(6, m) }
func (m *ProduceReply) fields(c *codec)   { c.byHand(4, m) }

func (m *ProduceRequest) encode(e *Encoder) {
	e.topicID(m.Topic)
	e.int(int64(m.Partition))
	e.int(int64(m.Acks))
	e.int(m.Timeout.Milliseconds())
	e.string(string(m.Transaction))
	e.int(int64(m.TransactionVersion))
}

func (m *ProduceRequest) decode(d *Decoder) {
	m.Topic = d.topicID()
	m.Partition = integer[int32](d)
	m.Acks = integer[Acks](d)
	m.Timeout = time.Duration(d.length()) * time.Millisecond
	if d.more() {
		m.Transaction = TransactionalID(d.string())
		m.TransactionVersion = integer[TransactionVersion](d)
	}
}

func (m *ProduceReply) encode(e *Encoder) {
	e.failure(m.Err)
	e.int(int64(m.BaseOffset))
	e.int(int64(m.LogStartOffset))
	e.leader(m.Err, m.Leader)
}

func (m *ProduceReply) decode(d *Decoder) {
	m.Err = d.failure()
	m.BaseOffset, m.LogStartOffset = integer[Offset](d), integer[Offset](d)
	m.Leader = d.leader()
}

// leader encodes a LeaderHint as nil or [broker, leader epoch]. After a success it writes nil, because the client needs
// no hint.
func (e *Encoder) leader(err error, h LeaderHint) {
	if err == nil || h.Broker == NoBroker {
		e.nothing()
		return
	}
	e.array(2)
	e.int(int64(h.Broker))
	e.int(int64(h.LeaderEpoch))
}

func (d *Decoder) leader() LeaderHint {
	if d.isNil() {
		return NoHint
	}
	_, outer := d.open()
	h := LeaderHint{Broker: integer[BrokerID](d), LeaderEpoch: integer[LeaderEpoch](d)}
	d.close(outer)
	return h
}

func (m *InitProducerID) fields(c *codec) {
	c.optional(&m.TransactionalID)
	number(c, &m.TimeoutMillis)
	number(c, &m.Producer)
	number(c, &m.Epoch)
	if c.more() {
		text(c, &m.ClientID, &m.ClientHost)
	}
}

func (m *ProducerIdentity) fields(c *codec) {
	number(c, &m.Producer)
	number(c, &m.Epoch)
}
