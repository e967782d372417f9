package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// placeReplicas chooses the brokers for new partitions of a topic. The brokers take turns as leaders. The partitions that
// one broker leads have different followers, so that all other brokers share its load if it fails. The replicas of a partition
// are in different racks, as far as there are enough racks. A broker that is not usable gets a replica only if there are too few
// usable brokers. Such a broker does not lead the new partition.
//
// Kafka: begins at a random broker. In Troupe, the number of the topic selects the first broker, because the
// decisions of this package must be deterministic.
func (img *Image) placeReplicas(number TopicNumber, first, count, factor int) ([][]wire.BrokerID, error) {
	ring, unusable := img.ring()
	if brokers := len(ring) + len(unusable); factor > brokers {
		return nil, wire.Errorf(wire.InvalidReplicationFactor,
			"replication factor %d is larger than the number of brokers, which is %d without those that are being removed", factor, brokers)
	}
	if len(ring) == 0 {
		return nil, wire.Errorf(wire.InvalidReplicationFactor,
			"none of the %d brokers can lead: each is fenced, shutting down or being removed, "+
				"or has no log directory that works", len(img.brokers))
	}
	assignment := make([][]wire.BrokerID, count)
	for i := range assignment {
		turn := first + i
		assignment[i] = pick(ring, unusable, int(number)+turn, turn/len(ring), factor)
	}
	return assignment, nil
}

// ring returns the usable brokers, in an order that alternates between racks, and the other brokers. It omits brokers that
// are being removed.
func (img *Image) ring() (usable, others []*broker) {
	var racks []string
	byRack := make(map[string][]*broker)
	for _, b := range img.brokers {
		if b.Draining {
			continue
		}
		if !b.Usable() {
			others = append(others, b)
			continue
		}
		if byRack[b.Rack] == nil {
			racks = append(racks, b.Rack)
		}
		byRack[b.Rack] = append(byRack[b.Rack], b)
	}
	slices.Sort(racks)
	for round := 0; len(racks) > 0; round++ {
		racks = slices.DeleteFunc(racks, func(rack string) bool { return round >= len(byRack[rack]) })
		for _, rack := range racks {
			usable = append(usable, byRack[rack][round])
		}
	}
	return usable, others
}

// pick returns the replicas of one partition. The leader is ring[start]. The search for followers begins shift+1 positions
// after the leader in the ring, and prefers racks without a replica. If the ring has too few brokers, unusable brokers get the
// remaining replicas.
func pick(ring, unusable []*broker, start, shift, factor int) []wire.BrokerID {
	leader := ring[start%len(ring)]
	chosen := append(make([]*broker, 0, factor), leader)
	others := len(ring) - 1
	for _, newRacksOnly := range []bool{true, false} {
		for i := 0; i < others && len(chosen) < factor; i++ {
			b := ring[(start+1+(shift+i)%others)%len(ring)]
			unfit := slices.Contains(chosen, b)
			if newRacksOnly {
				unfit = slices.ContainsFunc(chosen, func(c *broker) bool { return c.Rack == b.Rack })
			}
			if !unfit {
				chosen = append(chosen, b)
			}
		}
	}
	chosen = append(chosen, unusable[:min(len(unusable), factor-len(chosen))]...)
	replicas := make([]wire.BrokerID, len(chosen))
	for i, b := range chosen {
		replicas[i] = b.ID
	}
	return replicas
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
		case len(replicas) > MaxReplicas:
			return invalid("partition %d of the assignment has %d replicas, but at most %d are allowed", i, len(replicas), MaxReplicas)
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
// and the first of them leads. Each broker uses its log directories in turn. The metadata log has the directory of each
// replica. So a broker that restarts without one of its disks knows which replicas it lacks.
func (img *Image) newPartitions(number TopicNumber, first int, assignment [][]wire.BrokerID) []NewPartition {
	list := make([]NewPartition, len(assignment))
	for i, replicas := range assignment {
		p := NewPartition{Replicas: slices.Clone(replicas), Leader: wire.NoBroker}
		for j, id := range replicas {
			working := img.broker(id).working()
			if len(working) > 0 {
				p.Directories = append(p.Directories, byte(working[(int(number)+first+i)%len(working)]))
			} else {
				p.Directories = append(p.Directories, 0)
			}
			if !img.usable(id) {
				continue
			}
			p.ISR |= 1 << j
			if p.Leader == wire.NoBroker {
				p.Leader = id
			}
		}
		list[i] = p
	}
	return list
}
