package metadata

import "github.com/troupe-mq/troupe/wire"

// ValidateUnregister returns an error unless Kafka's request UnregisterBroker may remove a broker. The broker must have no replicas,
// because one of them may be the last complete copy of its partition.
//
// Kafka: also unregisters a broker with replicas. They stay assigned to the broker, which can register again.
func (img *Image) ValidateUnregister(id wire.BrokerID) error {
	if img.broker(id) == nil {
		return brokerUnknown(id)
	}
	for t, p := range img.hosted(id) {
		if err := img.ValidateRemoval(id); err != nil {
			return wire.Errorf(wire.InvalidRequest, "broker %d still has replicas, and they cannot move: %s; start another broker first",
				id, wire.Sentence(err))
		}
		return wire.Errorf(wire.InvalidRequest, "broker %d still has replicas, for example of %s-%d: reassign them to other brokers first, "+
			"or run \"troupe cluster remove-broker %[1]d\", which moves them", id, t.name, p.number)
	}
	return nil
}
