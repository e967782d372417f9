package metadata

import (
	"github.com/troupe-mq/troupe/wire"
)

// AllocateProducerIDs allocates a block of producer ids to a broker. The reply is an AllocatedProducerIDs.
type AllocateProducerIDs struct {
	Broker wire.BrokerID
	Count  int32 // number of ids; 0 means ProducerIDBlock
}

// ProducerIDBlock is the default number of producer ids in a block.
const ProducerIDBlock = 1000

// AllocatedProducerIDs holds Count producer ids, beginning with First.
type AllocatedProducerIDs struct {
	Err   error
	First wire.ProducerID
	Count int32
}

// Decide implements Command.
func (c AllocateProducerIDs) Decide(img *Image, _ Env) Decision {
	count := c.Count
	if count == 0 {
		count = ProducerIDBlock
	}
	switch {
	case img.broker(c.Broker) == nil:
		return Decision{Reply: AllocatedProducerIDs{Err: brokerUnknown(c.Broker)}}
	case count < 0 || count > 100*ProducerIDBlock:
		return Decision{Reply: AllocatedProducerIDs{
			Err: wire.Errorf(wire.InvalidRequest, "a block cannot have %d producer ids", count),
		}}
	case img.nextProducerID > 1<<62:
		return Decision{Reply: AllocatedProducerIDs{
			Err: wire.Errorf(wire.UnknownServerError, "there are no producer ids left"),
		}}
	}
	first := img.nextProducerID
	return Decision{
		Records: []Record{&ProducerIDsAllocated{Broker: c.Broker, First: first, Count: count}},
		Reply:   AllocatedProducerIDs{First: first, Count: count},
	}
}

// ProducerIDsSkipped makes the cluster count its producer ids from a random number. Mirrored batches keep their ids. If
// a local producer had one of these, a partition could acknowledge its batch as a duplicate, and lose it.
//
// A cluster skips when it is founded, and with each new mirror, since a restored or copied cluster shares the counter of
// its original.
type ProducerIDsSkipped struct {
	First       wire.ProducerID // no broker hands out a lower id from now on
	SharedBelow wire.ProducerID // end of the ids that the cluster has counted from 0, as Kafka does
}

// ProducerIDs returns the last skip. It is zero if the cluster counts from 0.
func (img *Image) ProducerIDs() ProducerIDsSkipped { return img.producerIDs }

// With these sizes of skips, ids stay below 2^53, so programs that read JSON get them exactly.
const (
	leastSkip = 1 << 40
	firstSkip = 1 << 51
	laterSkip = 1 << 44
)

func (img *Image) skipProducerIDs(random uint64) *ProducerIDsSkipped {
	r := &ProducerIDsSkipped{First: img.nextProducerID + leastSkip, SharedBelow: img.producerIDs.SharedBelow}
	if img.nextProducerID >= leastSkip {
		r.First += wire.ProducerID(random % laterSkip)
		return r
	}
	r.First, r.SharedBelow = r.First+wire.ProducerID(random%firstSkip), img.nextProducerID
	return r
}

func (*ProducerIDsSkipped) kind() Kind { return KindProducerIDsSkipped }

func (r *ProducerIDsSkipped) apply(d *draft) error {
	if r.First < d.nextProducerID {
		return mismatch("the record skips to producer id %d, but the next free id is %d", r.First, d.nextProducerID)
	}
	d.producerIDs, d.nextProducerID = *r, r.First
	return nil
}
