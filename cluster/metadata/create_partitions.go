package metadata

import (
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// CreatePartitions adds partitions to topics. The reply is a []error in the order of Topics, with nil for
// each topic that got its partitions.
type CreatePartitions struct {
	Topics       []wire.MorePartitions
	ValidateOnly bool
}

// Decide implements Command.
func (c CreatePartitions) Decide(img *Image, _ Env) Decision {
	var records []Record
	reply := make([]error, len(c.Topics))
	asked := make(map[string]int, len(c.Topics))
	for _, t := range c.Topics {
		asked[t.Topic]++
	}
	room := settings.MaxPartitionsPerRequest
	var placed []TopicNumber
	for i, t := range c.Topics {
		if asked[t.Topic] > 1 {
			reply[i] = wire.Errorf(wire.InvalidRequest, "topic %.300q is listed more than once", t.Topic)
			continue
		}
		rec, err := img.morePartitions(t, room)
		if err != nil {
			reply[i] = err
			continue
		}
		room -= len(rec.Partitions)
		records = append(records, rec)
		if len(t.Assignment) > 0 {
			placed = append(placed, rec.Topic)
		}
	}
	if c.ValidateOnly {
		return Decision{Reply: reply}
	}
	return Decision{Records: append(records, img.pin(placed)...), Reply: reply}
}

func (img *Image) morePartitions(m wire.MorePartitions, room int) (*PartitionsAdded, error) {
	t := img.topicByName(m.Topic)
	if t == nil {
		return nil, wire.Errorf(wire.UnknownTopicOrPartition, "topic %.300q does not exist", m.Topic)
	}
	if err := t.mirror.Refusal(t.name); err != nil {
		return nil, err
	}
	return img.addPartitions(t, m, room)
}

// addPartitions returns the record that gives a topic m.Count partitions, with at most "room" new ones.
func (img *Image) addPartitions(t *topic, m wire.MorePartitions, room int) (*PartitionsAdded, error) {
	added := int(m.Count) - int(t.partitions)
	switch {
	case wire.IsInternalTopic(t.name):
		// Kafka: adds the partitions. Then the brokers look for most groups in the wrong partition. Troupe refuses the request.
		return nil, wire.Errorf(wire.InvalidTopic,
			"topic %s is internal, and its number of partitions cannot change: "+
				"brokers need this number to find the coordinators of groups and transactions", t.name)
	case img.ownsSchemas(t):
		return nil, errSchemasOwned
	case added == 0:
		return nil, wire.Errorf(wire.InvalidPartitions, "topic %s has %d partitions already", t.name, t.partitions)
	case added < 0:
		return nil, wire.Errorf(wire.InvalidPartitions, "topic %s has %d partitions, which cannot be reduced to %d", t.name, t.partitions, m.Count)
	case added > room:
		return nil, tooManyPartitions(added)
	}
	first, _ := t.partition(0)
	factor := len(first.target())
	assignment := m.Assignment
	if len(assignment) > 0 {
		if len(assignment) != added {
			return nil, wire.Errorf(wire.InvalidReplicaAssignment,
				"%d partitions are added, but the assignment is for %d", added, len(assignment))
		}
		if err := img.validateAssignment(assignment, factor); err != nil {
			return nil, err
		}
	} else {
		var err error
		if assignment, err = img.placeReplicas(t.number, int(t.partitions), added, factor); err != nil {
			return nil, err
		}
	}
	return &PartitionsAdded{
		Topic: t.number, First: t.partitions,
		Partitions: img.newPartitions(t.number, int(t.partitions), assignment),
	}, nil
}
