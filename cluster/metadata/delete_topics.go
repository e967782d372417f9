package metadata

import "github.com/troupe-mq/troupe/wire"

// DeleteTopics deletes topics with all their records. The reply is a []wire.DeletedTopic in the order of Topics.
type DeleteTopics struct {
	Topics []wire.TopicRef
}

// Decide implements Command.
func (c DeleteTopics) Decide(img *Image, env Env) Decision {
	var records []Record
	reply := make([]wire.DeletedTopic, len(c.Topics))
	enabled := brokerBool("delete.topic.enable", img.sources(env.Static))
	gone := make(map[TopicNumber]bool)
	for i, ref := range c.Topics {
		reply[i] = wire.DeletedTopic{Name: ref.Name, ID: ref.ID}
		t, err := img.find(ref)
		switch {
		case !enabled:
			reply[i].Err = wire.Errorf(wire.TopicDeletionDisabled, "topics cannot be deleted while delete.topic.enable is false")
		case err != nil:
			reply[i].Err = err
		case wire.IsInternalTopic(t.name):
			// Kafka: deletes an internal topic if the client has the permission. Every group then loses its offsets. Troupe always refuses.
			reply[i].Err = wire.Errorf(wire.InvalidTopic, "topic %s is internal and cannot be deleted", t.name)
		case img.ownsSchemas(t):
			reply[i].Err = errSchemasOwned
		case gone[t.number]:
			reply[i].Err = wire.Errorf(wire.InvalidRequest, "topic %s is listed more than once", t.name)
		default:
			gone[t.number] = true
			reply[i] = wire.DeletedTopic{Name: t.name, ID: t.id}
			records = append(records, &TopicDeleted{Topic: t.number})
			if t.name == wire.SchemasTopic && img.metadataVersion() >= versionSchemas { // other topics may still have its ids
				records = append(records, img.ownedAnew(0, env))
			}
		}
	}
	return Decision{Records: records, Reply: reply}
}

// find returns the topic that a reference names.
func (img *Image) find(ref wire.TopicRef) (*topic, error) {
	switch {
	case ref.Name != "" && !ref.ID.IsZero():
		return nil, wire.Errorf(wire.InvalidRequest, "the request has both the name and the id of topic %.300q: give only one of them", ref.Name)
	case ref.Name != "":
		if t := img.topicByName(ref.Name); t != nil {
			return t, nil
		}
		return nil, wire.Errorf(wire.UnknownTopicOrPartition, "topic %.300q does not exist", ref.Name)
	case ref.ID.IsZero():
		return nil, wire.Errorf(wire.InvalidRequest, "the request has neither the name nor the id of a topic: give one of them")
	}
	if t := img.topicByID(ref.ID); t != nil {
		return t, nil
	}
	return nil, wire.Errorf(wire.UnknownTopicID, "no topic has id %s", ref.ID)
}
