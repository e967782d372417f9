package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Without a controller, a dead broker is not fenced, and the image may still name the dead broker as the leader of partitions.
// So each live broker then uses its own links to tell clients which brokers and partitions they cannot use:
//
//	no link to a broker      the broker is unreachable, and its replicas are offline
//	offline replica in ISR   the partition is unavailable: its leader is offline, or cannot commit records without this
//	                         follower (see wire.Partition.Unavailable)

// Unreachable reports whether a broker may be dead although it is not fenced: there is no controller, and this broker
// (Self) has no link to the other one. The result is false if the links are unknown.
func (l *Local) Unreachable(id wire.BrokerID) bool {
	return l.controller == wire.NoBroker && l.lacksLink(id)
}

// Unlinked returns the unfenced brokers to which this broker has no link, although it has a controller.
func (l *Local) Unlinked() (ids []wire.BrokerID) {
	for _, b := range l.Brokers() {
		if l.controller != wire.NoBroker && l.lacksLink(b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// NeedsRelay reports whether this broker can reach an unfenced broker only through the controller.
func (l *Local) NeedsRelay(id wire.BrokerID) bool {
	third := l.controller != wire.NoBroker && l.controller != l.Self && l.controller != id
	return third && l.lacksLink(id) && l.metadataVersion() >= versionRelay
}

func (l *Local) lacksLink(id wire.BrokerID) bool {
	if l.Linked == nil || id == l.Self {
		return false
	}
	b := l.broker(id)
	return b != nil && !b.Fenced && !l.Linked(id, b.Incarnation)
}

// Partition returns one partition of a topic. Replicas on unreachable brokers are offline.
func (l *Local) Partition(id wire.TopicID, number int32) (wire.Partition, bool) {
	p, ok := l.Image.Partition(id, number)
	for _, replica := range p.Replicas {
		if l.Unreachable(replica) && !slices.Contains(p.Offline, replica) {
			p.Offline = append(p.Offline, replica)
		}
	}
	return p, ok
}
