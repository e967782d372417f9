package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// placeReplicas chooses the brokers for new partitions of a topic, by the rules of balance.Place.
func (img *Image) placeReplicas(number TopicNumber, first, count, factor int) ([][]wire.BrokerID, error) {
	hosts := img.hostsBesides(wire.NoBroker)
	if factor > len(hosts) {
		return nil, wire.Errorf(wire.InvalidReplicationFactor,
			"replication factor %d is larger than the number of brokers, which is %d without those that are being removed%s",
			factor, len(hosts), img.orCordoned())
	}
	if staying := img.stayingHosts(); factor <= len(staying) {
		hosts = staying
	}
	assignment := balance.Place(hosts, int(number), first, count, factor)
	if assignment == nil {
		return nil, wire.Errorf(wire.InvalidReplicationFactor,
			"none of the %d brokers can lead: each is fenced, shutting down or being removed%s, "+
				"or has no log directory that works", len(img.brokers), img.orCordoned())
	}
	return assignment, nil
}

// hostsBesides returns the brokers that may get new replicas, except for one: those that are neither cordoned nor being
// removed.
func (img *Image) hostsBesides(id wire.BrokerID) []balance.Host {
	hosts := make([]balance.Host, 0, len(img.brokers))
	for _, b := range img.brokers {
		if b.ID != id && !b.Draining && !b.cordoned() {
			hosts = append(hosts, b.host())
		}
	}
	return hosts
}

// stayingHosts returns the brokers that may get new replicas, without those that are gone. A broker that is only fenced
// probably restarts, so it is among them.
func (img *Image) stayingHosts() []balance.Host {
	return slices.DeleteFunc(img.hostsBesides(wire.NoBroker), func(h balance.Host) bool {
		b := img.broker(h.ID)
		return b.Gone || !h.Usable && !slices.ContainsFunc(b.Directories, func(d Directory) bool { return !d.Gone })
	})
}

// Hosts returns the number of brokers that count for the replication factor of a new topic, if no request gives the factor.
func (img *Image) Hosts() int { return len(img.stayingHosts()) }

// orCordoned returns the words with which an error mentions cordoned brokers, or "" if there are none.
func (img *Image) orCordoned() string {
	if slices.ContainsFunc(img.brokers, (*broker).cordoned) {
		return " or cordoned (cordoned.log.dirs)"
	}
	return ""
}

// chooseHost returns the host that should get another replica of a partition, or NoBroker. The brokers in the list
// "present" have a replica already.
func (img *Image) chooseHost(hosts []balance.Host, present []wire.BrokerID, load map[wire.BrokerID]int) wire.BrokerID {
	others := make([]balance.Host, len(present))
	for i, id := range present {
		others[i] = img.broker(id).host()
	}
	return balance.Choose(hosts, others, load)
}

// validateAssignment checks the assignment of a request. Every partition must have the given replication factor. If factor is
// 0, every partition must have as many replicas as the first one.
func (img *Image) validateAssignment(assignment [][]wire.BrokerID, factor int) error {
	invalid := func(format string, args ...any) error {
		return wire.Errorf(wire.InvalidReplicaAssignment, format, args...)
	}
	for i, replicas := range assignment {
		switch {
		case len(replicas) == 0:
			return invalid("partition %d of the assignment has no replicas", i)
		case len(replicas) > settings.MaxReplicas:
			return invalid("partition %d of the assignment has %d replicas, but at most %d are allowed", i, len(replicas), settings.MaxReplicas)
		case factor == 0:
			factor = len(replicas)
		case len(replicas) != factor:
			return invalid("partition %d of the assignment has %d replicas, but the others have %d", i, len(replicas), factor)
		}
		for j, id := range replicas {
			b := img.broker(id)
			if b == nil {
				return invalid("partition %d of the assignment names broker %d, which is not registered", i, id)
			}
			if b.Draining {
				return invalid("partition %d of the assignment names broker %d, which is being removed", i, id)
			}
			if b.cordoned() {
				return invalid("partition %d of the assignment names broker %d, all of whose log directories are cordoned", i, id)
			}
			if slices.Contains(replicas[:j], id) {
				return invalid("partition %d of the assignment names broker %d twice", i, id)
			}
		}
		if !slices.ContainsFunc(replicas, img.usable) {
			return invalid("no broker of partition %d of the assignment can lead: each is fenced or shutting down, or has no log directory that works", i)
		}
	}
	return nil
}

// newPartitions returns the first state of new partitions. All usable replicas are in sync, since the logs are empty,
// and the first of them leads. Replicas on brokers with stale names come last. Each broker uses its log directories in turn.
// The metadata log has the directory of each replica. So a broker that restarts without one of its disks knows which
// replicas it lacks.
func (img *Image) newPartitions(number TopicNumber, first int, assignment [][]wire.BrokerID) []NewPartition {
	list := make([]NewPartition, len(assignment))
	for i, replicas := range assignment {
		p := NewPartition{Replicas: slices.Clone(replicas), Leader: wire.NoBroker}
		for j, id := range replicas {
			p.Directories = append(p.Directories, img.broker(id).nextDirectory(int(number)+first+i))
			if !img.usable(id) {
				continue
			}
			p.ISR |= 1 << j
			if p.Leader == wire.NoBroker || img.hasStaleName(p.Leader) && !img.hasStaleName(id) {
				p.Leader = id
			}
		}
		list[i] = p
	}
	return list
}
