package balance

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Assignment is a partition whose replicas Spread chooses.
type Assignment struct {
	Topic    string
	Replicas []wire.BrokerID // present replicas, the preferred leader first
	Factor   int             // number of replicas that the partition must get
	Bytes    int64           // 0 if unknown
}

// Spread returns the replicas of each partition, such that all are on the given brokers, spread over the racks, and with even
// shares. It moves few replicas. It reads only the id and the rack of a host. A partition gets at most one replica on each host.
func Spread(hosts []Host, partitions []Assignment) [][]wire.BrokerID {
	hosts = slices.Clone(hosts)
	slices.SortFunc(hosts, func(a, b Host) int { return cmp.Compare(a.ID, b.ID) })
	hosts = slices.CompactFunc(hosts, func(a, b Host) bool { return a.ID == b.ID })
	var c Cluster
	for i, h := range hosts {
		hosts[i] = Host{ID: h.ID, Rack: h.Rack, Usable: true}
		c.Brokers = append(c.Brokers, Broker{ID: h.ID, Rack: h.Rack, Usable: true})
	}
	targets := firstTargets(hosts, partitions)
	topics := make(map[string]int)
	for i, a := range partitions {
		t, ok := topics[a.Topic]
		if !ok {
			t, topics[a.Topic] = len(c.Topics), len(c.Topics)
			c.Topics = append(c.Topics, Topic{Name: a.Topic})
			binary.BigEndian.PutUint32(c.Topics[t].ID[:], uint32(t))
		}
		p := Partition{Replicas: targets[i], Bytes: a.Bytes, Leader: wire.NoBroker, ISR: 1<<maxReplicas - 1}
		if len(p.Replicas) > 0 {
			p.Leader = p.Replicas[0]
		}
		c.Topics[t].Partitions = append(c.Topics[t].Partitions, p)
	}
	for { // the loop ends, because each move lowers the costs
		m := newPreview(&c, time.Time{})
		m.exact = true
		m.spreadRacks()
		if len(m.moves) == 0 {
			m.evenShares(ordinary, &begunGoals{})
		}
		if len(m.moves) == 0 {
			m.evenLeaders(&begunGoals{})
		}
		if len(m.moves) == 0 {
			return targets
		}
		for _, move := range m.moves {
			copy(c.Topics[binary.BigEndian.Uint32(move.Topic[:])].Partitions[move.Partition].Replicas, move.Target) // changes targets, too
		}
	}
}

// firstTargets gives each partition its number of replicas on the hosts. Present replicas stay as far as possible.
func firstTargets(hosts []Host, partitions []Assignment) [][]wire.BrokerID {
	byID := make(map[wire.BrokerID]Host, len(hosts))
	for _, h := range hosts {
		byID[h.ID] = h
	}
	load := make(map[wire.BrokerID]int, len(hosts))
	kept := make([][]Host, len(partitions))
	for i, a := range partitions {
		var present []Host
		for _, id := range a.Replicas {
			if h, ok := byID[id]; ok {
				present = append(present, h)
			}
		}
		chosen := pick(nil, a.Factor, len(present), func(n int) Host { return present[n] })
		for _, h := range present { // in their present order
			if slices.Contains(chosen, h) && !slices.Contains(kept[i], h) {
				kept[i] = append(kept[i], h)
				load[h.ID]++
			}
		}
	}
	targets := make([][]wire.BrokerID, len(partitions))
	for i, a := range partitions {
		for len(kept[i]) < min(a.Factor, len(hosts)) {
			id := Choose(hosts, kept[i], load)
			kept[i] = append(kept[i], byID[id])
			load[id]++
		}
		for _, h := range kept[i] {
			targets[i] = append(targets[i], h.ID)
		}
	}
	return targets
}
