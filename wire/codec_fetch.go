package wire

import "time"

// FetchRequest asks for records of several partitions in one answer.
type FetchRequest struct {
	MaxWait    time.Duration // longest wait for MinBytes; whole milliseconds
	MinBytes   int
	MaxBytes   int // largest size of the records of all partitions together
	Isolation  IsolationLevel
	Partitions []Fetch // the fields Isolation, AtLeastOne, Rack and Listener of a Fetch are not encoded; decode copies Isolation from the request
}

// minFetchBytes is the smallest encoded size of a Fetch, with array header, topic id, partition, offset and MaxBytes.
const minFetchBytes = 1 + 2 + len(TopicID{}) + 3

func (m *FetchRequest) fields(c *codec) { c.byHand(5, m) }

func (m *FetchRequest) encode(e *Encoder) {
	e.int(m.MaxWait.Milliseconds())
	e.int(int64(m.MinBytes))
	e.int(int64(m.MaxBytes))
	e.int(int64(m.Isolation))
	e.array(len(m.Partitions))
	for i := range m.Partitions {
		p := &m.Partitions[i]
		e.array(6)
		e.topicID(p.Topic)
		e.int(int64(p.Partition))
		e.int(int64(p.FetchOffset))
		e.int(int64(p.MaxBytes))
		e.int(int64(p.CurrentEpoch))
		e.int(int64(p.LastFetchedEpoch))
	}
}

func (m *FetchRequest) decode(d *Decoder) {
	m.MaxWait = time.Duration(d.length()) * time.Millisecond
	m.MinBytes, m.MaxBytes = d.length(), d.length()
	m.Isolation = integer[IsolationLevel](d)
	m.Partitions = structs(d, minFetchBytes, func(p *Fetch) {
		p.Isolation, p.CurrentEpoch, p.LastFetchedEpoch = m.Isolation, NoEpoch, NoEpoch
		p.Topic = d.topicID()
		p.Partition = integer[int32](d)
		p.FetchOffset = integer[Offset](d)
		p.MaxBytes = d.length()
		if d.more() { // clients may omit the epochs
			p.CurrentEpoch = integer[LeaderEpoch](d)
		}
		if d.more() {
			p.LastFetchedEpoch = integer[LeaderEpoch](d)
		}
	})
}

// FetchReply answers a FetchRequest, with the partitions in the same order. The encoded message has the length of each
// partition's Records, but not their bytes. The records of all partitions follow one after the other in the payload of the frame.
type FetchReply struct{ Partitions []Fetched }

// The smallest encoded sizes of a Fetched and an AbortedTransaction, with an array header and one byte for each field.
const (
	minFetchedBytes = 1 + 8
	minAbortedBytes = 1 + 2
)

func (m *FetchReply) fields(c *codec) { c.byHand(1, m) }

func (m *FetchReply) encode(e *Encoder) {
	e.array(len(m.Partitions))
	for i := range m.Partitions {
		p := &m.Partitions[i]
		e.array(8)
		e.failure(p.Err)
		e.int(int64(p.HighWatermark))
		e.int(int64(p.LastStableOffset))
		e.int(int64(p.LogStartOffset))
		e.int(int64(p.Records.Length))
		e.leader(p.Err, p.Leader)
		e.epochEnd(p.Diverging)
		e.array(len(p.Aborted))
		for _, a := range p.Aborted {
			e.array(2)
			e.int(int64(a.Producer))
			e.int(int64(a.FirstOffset))
		}
	}
}

func (m *FetchReply) decode(d *Decoder) {
	m.Partitions = structs(d, minFetchedBytes, func(p *Fetched) {
		p.Err = d.failure()
		p.HighWatermark, p.LastStableOffset, p.LogStartOffset = integer[Offset](d), integer[Offset](d), integer[Offset](d)
		p.Records.Length = d.length()
		p.Leader = d.leader()
		p.Diverging = d.epochEnd()
		p.Aborted = structs(d, minAbortedBytes, func(a *AbortedTransaction) {
			a.Producer, a.FirstOffset = integer[ProducerID](d), integer[Offset](d)
		})
		if len(p.Aborted) == 0 {
			p.Aborted = nil
		}
	})
}

func (e *Encoder) epochEnd(end *EpochEnd) {
	if end == nil {
		e.nothing()
		return
	}
	e.array(2)
	e.int(int64(end.LeaderEpoch))
	e.int(int64(end.EndOffset))
}

func (d *Decoder) epochEnd() *EpochEnd {
	if d.isNil() {
		return nil
	}
	_, outer := d.open()
	end := &EpochEnd{LeaderEpoch: integer[LeaderEpoch](d), EndOffset: integer[Offset](d)}
	d.close(outer)
	return end
}

// structs reads an array of structs. Each struct takes at least minBytes. If the remaining bytes are too few for the number
// of structs, reading fails before memory is allocated.
func structs[T any](d *Decoder, minBytes int, fields func(*T)) []T {
	n, outer := d.open()
	if rest := len(d.in.b) - d.in.at; n > rest/minBytes {
		d.fail(malformed("an array of %d elements with only %d bytes left", n, rest))
		n = 0
	}
	list := make([]T, n)
	for i := range list {
		_, one := d.open()
		fields(&list[i])
		d.close(one)
	}
	d.close(outer)
	return list
}
