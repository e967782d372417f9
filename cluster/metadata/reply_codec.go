package metadata

import (
	"fmt"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// replyCodec writes a reply, or reads one and returns it.
type replyCodec func(f *codec, reply any) any

// EncodeReply encodes the reply of a command.
func EncodeReply(c Command, reply any) []byte {
	t, ok := c.(sendable)
	if !ok {
		panic(fmt.Sprintf("metadata: %T is not a command that brokers send", c))
	}
	f := &codec{w: new(writer)}
	commandCodecs[t.commandKind()].reply(f, reply)
	return f.w.b
}

// DecodeReply decodes the reply of a command. A broker of another version may have sent the reply. The result shares no
// memory with b.
func DecodeReply(c Command, b []byte) (any, error) {
	t, ok := c.(sendable)
	if !ok {
		panic(fmt.Sprintf("metadata: %T is not a command that brokers send", c))
	}
	if len(b) > MaxReplyBytes {
		return nil, fmt.Errorf("%w: the reply has %d bytes, but at most %d are allowed", ErrMalformed, len(b), MaxReplyBytes)
	}
	f := &codec{r: &reader{b: b, left: 1}, longest: maxListLength}
	reply := commandCodecs[t.commandKind()].reply(f, nil)
	if err := f.r.end("the reply"); err != nil {
		return nil, fmt.Errorf("reply to %T: %w", c, err)
	}
	return reply, nil
}

// replyOf returns the codec of a reply, given a function that writes or reads one value of its type.
func replyOf[T any](value func(*T, *codec)) replyCodec {
	return func(f *codec, reply any) any {
		var v T
		if !f.reads() {
			v = reply.(T)
		}
		value(&v, f)
		return v
	}
}

// listReply returns the codec of a reply that is a list, with one element for each part of the command.
func listReply[T any](fields func(*T, *codec)) replyCodec {
	return replyOf(func(v *[]T, f *codec) { list(f, v, fields) })
}

// structReply returns the codec of a reply that is a struct.
func structReply[T any](fields func(*T, *codec)) replyCodec {
	return replyOf(func(v *T, f *codec) { f.structure(func(f *codec) { fields(v, f) }) })
}

var (
	errorsReply = replyOf(func(errs *[]error, f *codec) {
		elements(f, errs, func(err *error, f *codec) { f.failure(err) })
	})
	countReply         = replyOf(func(n *int, f *codec) { f.count(n) })
	registeredReply    = structReply((*RegisteredBroker).fields)
	producerIDsReply   = structReply((*AllocatedProducerIDs).fields)
	removedReply       = structReply((*RemovedBroker).fields)
	releasedReply      = structReply((*ReleasedTopics).fields)
	begunReply         = structReply((*Begun).fields)
	upgradeReply       = structReply(upgradeProgress)
	outcomesReply      = listReply(partitionOutcome)
	createdTopicsReply = listReply(createdTopic)
	deletedTopicsReply = listReply(deletedTopic)
	deletedACLsReply   = listReply(deletedACLs)
)

// errorReply is the codec of a reply that is an error, or nil if the command succeeded.
func errorReply(f *codec, reply any) any {
	err, _ := reply.(error)
	f.failure(&err)
	return err
}

func (r *RegisteredBroker) fields(f *codec) {
	f.failure(&r.Err)
	number(f, &r.ID)
}

func (r *AllocatedProducerIDs) fields(f *codec) {
	f.failure(&r.Err)
	number(f, &r.First)
	number(f, &r.Count)
}

func (r *RemovedBroker) fields(f *codec) {
	f.failure(&r.Err)
	f.count(&r.Left, &r.Moving)
	f.bool(&r.Done)
	if f.includes(r.Automatic) {
		f.bool(&r.Automatic)
	}
}

func upgradeProgress(p *wire.UpgradeProgress, f *codec) {
	f.count(&p.From, &p.To)
	numbers(f, &p.Behind)
}

func partitionOutcome(o *wire.PartitionOutcome, f *codec) {
	text(f, &o.Topic)
	number(f, &o.Partition)
	f.failure(&o.Err)
}

func createdTopic(t *wire.CreatedTopic, f *codec) {
	text(f, &t.Name)
	f.topicID(&t.ID)
	f.failure(&t.Err)
	number(f, &t.Partitions)
	number(f, &t.ReplicationFactor)
	list(f, &t.Configs, configEntry)
}

func deletedTopic(t *wire.DeletedTopic, f *codec) {
	text(f, &t.Name)
	f.topicID(&t.ID)
	f.failure(&t.Err)
}

func deletedACLs(d *wire.DeletedACLs, f *codec) {
	f.failure(&d.Err)
	list(f, &d.ACLs, aclFields)
}

// configEntry writes or reads a ConfigEntry. It does not write the documentation of the key: the broker that reads the entry
// takes the documentation from its own table of keys.
func configEntry(e *wire.ConfigEntry, f *codec) {
	text(f, &e.Name)
	f.optional(&e.Value)
	number(f, &e.Source)
	number(f, &e.Type)
	f.bool(&e.ReadOnly, &e.Sensitive)
	list(f, &e.Synonyms, func(s *wire.ConfigSynonym, f *codec) {
		text(f, &s.Name)
		f.optional(&s.Value)
		number(f, &s.Source)
	})
	if key, known := settings.LookupTopicKey(e.Name); known && f.reads() {
		e.Doc = key.Doc
	}
}
