package record

import (
	"github.com/troupe-mq/troupe/wire"
)

// Registry is the schema registry, as the validation of records needs it.
type Registry interface {
	// Known returns the subjects that the broker has now, or nil. It never waits.
	Known() Subjects
	// Current returns subjects with every schema that was registered before the call. It waits only briefly.
	Current() (Subjects, error)
}

// SchemaCheck is the state of schema validation for one connection.
//
// A batch is postponed if the registry cannot answer: the client gets an error, and sends the batch again. The next batches of an idempotent
// producer may be on their way already. A partition lets a new producer begin with any sequence, so it would append them, and then refuse the
// first batch for ever. Therefore they are postponed too.
type SchemaCheck struct {
	Registry Registry // nil: schema ids are not checked

	postponed map[sequencer]postponement
}

// sequencer identifies a series of sequence numbers.
type sequencer struct {
	partition wire.TopicPartition
	producer  wire.ProducerIdentity
}

// postponement is the first postponed batch of a sequencer.
type postponement struct {
	sequence    wire.Sequence
	untilMillis int64
}

const (
	// postponeMillis is how long later batches wait for a postponed one. The client may have sent that one to another broker.
	postponeMillis = 10_000
	maxPostponed   = 10_000 // sequencers of one connection
)

// postponedCode tells all clients that the batch was not written, and that they should retry. After REQUEST_TIMED_OUT, franz-go would pause
// its other partitions too.
const postponedCode = wire.NotEnoughReplicas

var errEarlierPostponed = wire.Errorf(postponedCode, "an earlier batch of the producer waits for the schema registry: send both again")

// CheckProduced is like Check, and also checks the schema ids if the topic asks for it. It is for the batches of clients: those of
// the brokers themselves, such as dead letters, need no schema.
//
// An id that the broker knows passes at once. Any other id may have been registered a moment ago, so CheckProduced asks the registry, at most
// once for each Checker. It holds no memory of c.Work meanwhile.
func (c *Checker) CheckProduced(s *SchemaCheck, batches []byte, topic *wire.Topic, partition int32, nowMillis int64) (Checked, error) {
	if !topic.Limits.KeySchema && !topic.Limits.ValueSchema || s.Registry == nil {
		return c.Check(batches, topic.Limits, nowMillis)
	}
	h, _ := ParseHeader(batches) // checkIDs reports the error
	from := sequencer{wire.TopicPartition{Topic: topic.ID, Partition: partition}, wire.ProducerIdentity{Producer: h.Producer, Epoch: h.ProducerEpoch}}
	if first, found := s.postponed[from]; found && h.BaseSequence > first.sequence && nowMillis < first.untilMillis {
		return Checked{}, errEarlierPostponed
	}
	delete(s.postponed, from)

	checked, missed, err := c.checkIDs(s.Registry.Known(), batches, topic, nowMillis)
	if !missed {
		return checked, err
	}
	if c.current == nil && c.currentErr == nil {
		c.current, c.currentErr = s.Registry.Current()
	}
	if c.currentErr == nil {
		checked, _, err = c.checkIDs(c.current, batches, topic, nowMillis)
		return checked, err
	}
	if h.HasProducer() {
		s.postpone(from, postponement{h.BaseSequence, nowMillis + postponeMillis})
	}
	return Checked{}, wire.Errorf(postponedCode, "the schema registry cannot check the ids now, so the batch was not written: %v", c.currentErr)
}

// checkIDs checks a batch with its schema ids. The result "missed" says whether newer subjects could change the outcome.
func (c *Checker) checkIDs(subjects Subjects, batches []byte, topic *wire.Topic, nowMillis int64) (_ Checked, missed bool, _ error) {
	ids := idWalk{topic: topic.Name, keys: topic.Limits.KeySchema, values: topic.Limits.ValueSchema, subjects: subjects}
	checked, err := c.check(batches, topic.Limits, &ids, nowMillis)
	return checked, ids.missed, err
}

func (s *SchemaCheck) postpone(from sequencer, first postponement) {
	if s.postponed == nil || len(s.postponed) >= maxPostponed {
		s.postponed = map[sequencer]postponement{}
	}
	s.postponed[from] = first
}
