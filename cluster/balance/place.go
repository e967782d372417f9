package balance

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Host is a broker that may get a new replica.
type Host struct {
	ID     wire.BrokerID
	Rack   string
	Usable bool
	Full   bool // every directory that works is cordoned, or on a disk for which IsFull is true
}

// IsFull reports whether a disk is too full for the replicas of new partitions. A disk of unknown size (0) is not full.
func IsFull(sizeBytes, freeBytes int64) bool {
	return sizeBytes > 0 && sizeBytes-freeBytes > percent(sizeBytes, fullPercent)
}

// Place chooses the brokers for count new partitions of a topic, beginning with partition number first. The hosts must be sorted
// by id. Place returns nil if they are fewer than the replication factor, or if none is usable.
//
// The brokers take turns as leaders. The partitions that one broker leads have different followers, so that all other brokers
// share its load if it fails. The replicas of a partition are in different racks, as far as there are enough racks. A full broker
// gets a replica only if the other usable brokers are too few, and a broker that is not usable only if all usable ones are too few.
//
// Kafka: begins at a random broker. In Troupe, the number of the topic selects the first broker, because the decisions of the
// controller must be deterministic.
func Place(hosts []Host, topicNumber, first, count, factor int) [][]wire.BrokerID {
	var roomy, full, unusable []Host
	for _, h := range hosts {
		switch {
		case !h.Usable:
			unusable = append(unusable, h)
		case h.Full:
			full = append(full, h)
		default:
			roomy = append(roomy, h)
		}
	}
	if len(roomy) == 0 {
		roomy, full = full, nil
	}
	if len(roomy) == 0 || factor > len(hosts) {
		return nil
	}
	roomy, full = alternateRacks(roomy), alternateRacks(full)
	assignment := make([][]wire.BrokerID, count)
	for i := range assignment {
		turn := first + i
		start := (topicNumber + turn) % len(roomy)
		chosen := append(make([]Host, 0, factor), roomy[start])
		others := len(roomy) - 1
		chosen = pick(chosen, factor, others, func(n int) Host { return roomy[(start+1+(turn/len(roomy)+n)%others)%len(roomy)] })
		chosen = pick(chosen, factor, len(full), func(n int) Host { return full[(topicNumber+turn+n)%len(full)] })
		chosen = append(chosen, unusable[:max(0, factor-len(chosen))]...)
		assignment[i] = make([]wire.BrokerID, len(chosen))
		for j, h := range chosen {
			assignment[i][j] = h.ID
		}
	}
	return assignment
}

// alternateRacks returns the hosts in an order that alternates between racks.
func alternateRacks(hosts []Host) []Host {
	var racks []string
	byRack := make(map[string][]Host)
	for _, h := range hosts {
		if byRack[h.Rack] == nil {
			racks = append(racks, h.Rack)
		}
		byRack[h.Rack] = append(byRack[h.Rack], h)
	}
	slices.Sort(racks)
	ring := make([]Host, 0, len(hosts))
	for round := 0; len(racks) > 0; round++ {
		racks = slices.DeleteFunc(racks, func(rack string) bool { return round >= len(byRack[rack]) })
		for _, rack := range racks {
			ring = append(ring, byRack[rack][round])
		}
	}
	return ring
}

// pick adds some of count candidates to the chosen hosts, up to the replication factor. It prefers racks without a replica.
func pick(chosen []Host, factor, count int, candidate func(n int) Host) []Host {
	for _, newRacksOnly := range []bool{true, false} {
		for n := 0; n < count && len(chosen) < factor; n++ {
			h := candidate(n)
			if !slices.ContainsFunc(chosen, func(c Host) bool { return c.ID == h.ID || newRacksOnly && c.Rack == h.Rack }) {
				chosen = append(chosen, h)
			}
		}
	}
	return chosen
}

// Choose returns the usable host that should get one more replica of a partition, or wire.NoBroker if there is none. It prefers
// a host that is not full, then a rack without a replica, and then the host with the fewest replicas. The list present has the
// hosts of the partition's other replicas, and load has the number of replicas of each broker.
func Choose(hosts, present []Host, load map[wire.BrokerID]int) wire.BrokerID {
	best, bestRank := wire.NoBroker, 0
	for _, h := range hosts {
		if !h.Usable || slices.ContainsFunc(present, func(p Host) bool { return p.ID == h.ID }) {
			continue
		}
		rank := 0
		if h.Full {
			rank += 2
		}
		if slices.ContainsFunc(present, func(p Host) bool { return p.Rack == h.Rack }) {
			rank++
		}
		if best == wire.NoBroker || rank < bestRank || rank == bestRank && load[h.ID] < load[best] {
			best, bestRank = h.ID, rank
		}
	}
	return best
}
