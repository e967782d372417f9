package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var offsetCommitShape = shape{
	flexible: 8,
	fields: []field{
		str(),
		bytesOf(4), // generation, or member epoch
		str(),      // member
		nullableStr().from(7),
		bytesOf(8).from(2).upTo(4), // retention time
		list(
			str().upTo(9),
			bytesOf(16).from(10),
			list(
				bytesOf(4),         // partition
				bytesOf(8),         // offset
				bytesOf(4).from(6), // leader epoch
				nullableStr(),      // metadata
			),
		),
	},
}

// The versions of OffsetCommit in which its behaviour changes.
const (
	commitMemberEpochs = 9  // KIP-848
	commitTopicIDs     = 10 // KIP-848
)

// offsetCommit returns a result for each partition. The answer has no error field for the whole request. So if the whole request fails,
// every partition gets the error.
func (c *conn) offsetCommit(q *kmsg.OffsetCommitRequest) kmsg.Response {
	m := offsetsToCommit{view: c.server.backend.View(), byID: q.Version >= commitTopicIDs}
	m.asked = wire.CommitOffsets{
		Group: wire.GroupID(q.Group), Generation: wire.GenerationID(q.Generation), Member: wire.MemberID(q.MemberID),
		Instance: textOf(q.InstanceID), Modern: q.Version >= commitMemberEpochs,
	}
	for i := range q.Topics {
		m.topic(q.Topics[i].Topic, q.Topics[i].TopicID)
		for j := range q.Topics[i].Partitions {
			p := &q.Topics[i].Partitions[j]
			m.add(wire.OffsetCommit{
				Partition: p.Partition, Offset: wire.Offset(p.Offset), LeaderEpoch: wire.LeaderEpoch(p.LeaderEpoch),
				Metadata: textOf(p.Metadata), ExpiresAfter: durationOf(q.RetentionTimeMillis),
			})
		}
	}
	errs := c.commitOffsets(&m)
	a := kmsg.NewPtrOffsetCommitResponse()
	slot := 0
	for i := range q.Topics {
		t := kmsg.NewOffsetCommitResponseTopic()
		t.Topic, t.TopicID = q.Topics[i].Topic, q.Topics[i].TopicID
		for j := range q.Topics[i].Partitions {
			p := kmsg.NewOffsetCommitResponseTopicPartition()
			p.Partition, p.ErrorCode = q.Topics[i].Partitions[j].Partition, c.code(errs[slot])
			t.Partitions = append(t.Partitions, p)
			slot++
		}
		a.Topics = append(a.Topics, t)
	}
	return a
}

// offsetsToCommit collects the offsets of a request.
type offsetsToCommit struct {
	view  wire.View
	byID  bool // the client names topics by id
	asked wire.CommitOffsets
	known []bool // for each partition in the request, whether its topic is known

	name    string // name of the present topic
	id      wire.TopicID
	unknown bool // the broker knows no topic with this id
}

// topic sets the present topic. add then adds the partitions of this topic.
func (m *offsetsToCommit) topic(name string, id wire.TopicID) {
	m.name, m.id, m.unknown = name, id, false
	if m.byID {
		topic, ok := m.view.TopicByID(id)
		m.name, m.unknown = topic.Name, !ok
	}
}

func (m *offsetsToCommit) add(o wire.OffsetCommit) {
	m.known = append(m.known, !m.unknown)
	if !m.unknown {
		o.Topic, o.TopicID = m.name, m.id
		m.asked.Offsets = append(m.asked.Offsets, o)
	}
}

// commitOffsets commits the offsets of a request. It returns a result for each partition in the order of the request.
func (c *conn) commitOffsets(m *offsetsToCommit) []error {
	committed, err := &wire.CommittedOffsets{}, error(nil)
	if len(m.asked.Offsets) > 0 {
		ctx, cancel := c.context(groupMillis)
		defer cancel()
		committed, err = askCoordinator[wire.CommittedOffsets](ctx, c, &m.asked)
	}
	errs := make([]error, len(m.known))
	slot := 0
	for i, known := range m.known {
		switch {
		case err != nil:
			errs[i] = err
		case !known:
			errs[i] = wire.UnknownTopicID
		default:
			errs[i] = outcome(committed.Errs, slot)
			slot++
		}
	}
	return errs
}

// outcome returns errs[i], which is the result of one partition. If errs has too few results, outcome returns
// errShortAnswer.
func outcome(errs []error, i int) error {
	if i >= len(errs) {
		return errShortAnswer
	}
	return errs[i]
}

var errShortAnswer = wire.Errorf(wire.UnknownServerError, "the coordinator returned results for fewer partitions than the request has")
