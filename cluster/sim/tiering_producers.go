package sim

import (
	"encoding/binary"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// batchKind is the part of a batch in a transaction. This simulation has no coordinator: a producer sends its own
// markers, which have sequence numbers like its other batches.
type batchKind uint8

const (
	plain batchKind = iota
	transactional
	commitMarker
	abortMarker
)

// abortedTransaction has the offsets of the first record and of the marker.
type abortedTransaction struct {
	producer      wire.ProducerID
	first, marker wire.Offset
}

func (p *producer) nextKind() batchKind {
	switch w := p.w; {
	case w.tiers == nil || !w.tiers.profile.Transactions || !p.idempotent():
		return plain
	case w.Chance(80):
		return transactional
	case w.Chance(50):
		return commitMarker
	}
	return abortMarker
}

// applyBatch adds a batch to the state of the producers, and returns the transaction that it ends, if any.
func applyBatch(producers *replica.Producers, b batch) (ended replica.Ended) {
	producers.Appended(producerBatch(b), b.base, 0)
	if b.kind >= commitMarker {
		ended, _ = producers.Ended(replica.Marker{Producer: b.producer, Commit: b.kind == commitMarker}, b.base, 0)
	}
	return ended
}

// producersAt returns the state of the producers after the batches below an offset.
func (c *content) producersAt(offset wire.Offset) *replica.Producers {
	producers := replica.NewProducers()
	producers.Load(c.producers, 0)
	for _, b := range c.batches[:c.index(offset)] {
		applyBatch(producers, b)
	}
	return producers
}

// abortedIn returns the aborted transactions that overlap [from, to).
func (c *content) abortedIn(from, to wire.Offset) (aborted []abortedTransaction) {
	producers := c.producersAt(from)
	for _, b := range c.batches[c.index(from):] {
		if b.base >= to && producers.Unstable(b.base) >= to {
			break
		}
		if e := applyBatch(producers, b); e.Aborted && e.First < to {
			aborted = append(aborted, abortedTransaction{e.Producer, e.First, e.Marker})
		}
	}
	return aborted
}

// encodeProducers returns the value of wire.Truncate.Producers.
func encodeProducers(producers []wire.ProducerBatch) string {
	encoded, err := binary.Append(nil, binary.BigEndian, producers)
	if err != nil {
		panic(err)
	}
	return string(encoded)
}

func decodeProducers(encoded string) []wire.ProducerBatch {
	producers := make([]wire.ProducerBatch, len(encoded)/binary.Size(wire.ProducerBatch{}))
	if _, err := binary.Decode([]byte(encoded), binary.BigEndian, producers); err != nil {
		panic(err)
	}
	return producers
}
