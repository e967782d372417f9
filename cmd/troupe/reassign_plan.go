package main

import (
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// planner assigns replicas to brokers. It spreads them evenly over the brokers, prefers different racks for the replicas of a
// partition, and avoids unnecessary moves.
type planner struct {
	brokers []wire.BrokerID
	racks   map[wire.BrokerID]string
	targets [][]wire.BrokerID     // planned replicas of each partition
	load    map[wire.BrokerID]int // number of planned replicas by broker
	leads   map[wire.BrokerID]int // number of planned preferred leaders by broker
}

func newPlanner(brokers []wire.BrokerID, racks map[wire.BrokerID]string) *planner {
	return &planner{brokers: brokers, racks: racks, load: make(map[wire.BrokerID]int), leads: make(map[wire.BrokerID]int)}
}

// plan returns the reassignments after which each partition has its replicas on the planner's brokers. Partitions that need no change
// are left out. With a factor of 0, a partition keeps its number of replicas, but gets at most one replica on each broker.
func (p *planner) plan(topics []client.Topic, factor int) []client.Reassignment {
	var parts []*client.PartitionInfo
	var names []string
	for i := range topics {
		for j := range topics[i].Partitions {
			parts, names = append(parts, &topics[i].Partitions[j]), append(names, topics[i].Name)
		}
	}
	wanted := func(part *client.PartitionInfo) int {
		if factor > 0 {
			return factor
		}
		return min(len(part.Replicas)-len(part.Adding), len(p.brokers))
	}
	for _, part := range parts {
		p.keep(part, wanted(part))
	}
	for i, part := range parts {
		for len(p.targets[i]) < wanted(part) {
			id := p.next(p.targets[i])
			p.targets[i] = append(p.targets[i], id)
			p.load[id]++
		}
		p.leads[p.targets[i][0]]++
	}
	for level := false; !level; { // the loop ends, because each step reduces a difference between two brokers
		level = !p.levelLoad() && !p.levelLeads()
	}
	var moves []client.Reassignment
	for i, part := range parts {
		if len(part.Adding)+len(part.Removing) > 0 || !slices.Equal(p.targets[i], brokerIDs(part.Replicas)) {
			moves = append(moves, client.Reassignment{Topic: names[i], Partition: part.Partition, Replicas: p.targets[i]})
		}
	}
	return moves
}

// keep adds a partition to the plan. Its replicas on the planner's brokers stay there, up to the wanted number.
func (p *planner) keep(part *client.PartitionInfo, wanted int) {
	var target []wire.BrokerID
	for _, id := range brokerIDs(part.Replicas) {
		if len(target) < wanted && slices.Contains(p.brokers, id) {
			target = append(target, id)
			p.load[id]++
		}
	}
	p.targets = append(p.targets, target)
}

// levelLoad moves one replica from a broker to another broker that has at least two replicas fewer. It returns false if no such
// move is possible.
func (p *planner) levelLoad() bool {
	byLoad := slices.SortedStableFunc(slices.Values(p.brokers), func(a, b wire.BrokerID) int { return p.load[a] - p.load[b] })
	for _, from := range slices.Backward(byLoad) {
		for _, to := range byLoad {
			if p.load[from]-p.load[to] < 2 {
				break
			}
			for _, target := range p.targets {
				at := slices.Index(target, from)
				if at < 0 || slices.Contains(target, to) {
					continue
				}
				others := slices.Delete(slices.Clone(target), at, at+1)
				if p.sharesRack(to, others) && !p.sharesRack(from, others) {
					continue
				}
				if at == 0 {
					p.leads[from]--
					p.leads[to]++
				}
				target[at] = to
				p.load[from]--
				p.load[to]++
				return true
			}
		}
	}
	return false
}

// levelLeads makes another replica the preferred leader of one partition. That replica's broker must have at least two
// preferred leaders fewer than the broker of the old one. levelLeads returns false if no such change is possible.
func (p *planner) levelLeads() bool {
	for _, target := range p.targets {
		for i, id := range target {
			if p.leads[target[0]]-p.leads[id] >= 2 {
				p.leads[target[0]]--
				p.leads[id]++
				target[0], target[i] = target[i], target[0]
				return true
			}
		}
	}
	return false
}

// sharesRack reports whether a broker is in the same rack as one of the others.
func (p *planner) sharesRack(id wire.BrokerID, others []wire.BrokerID) bool {
	return p.racks[id] != "" && slices.ContainsFunc(others, func(other wire.BrokerID) bool { return p.racks[other] == p.racks[id] })
}

// next returns the broker for one more replica of a partition. It prefers a broker in a rack without a replica of the
// partition, and then the broker with the fewest replicas. The parameter "present" has the brokers of the partition's other
// replicas.
func (p *planner) next(present []wire.BrokerID) wire.BrokerID {
	best := wire.NoBroker
	for _, id := range p.brokers {
		if slices.Contains(present, id) {
			continue
		}
		switch {
		case best == wire.NoBroker, !p.sharesRack(id, present) && p.sharesRack(best, present),
			p.sharesRack(id, present) == p.sharesRack(best, present) && p.load[id] < p.load[best]:
			best = id
		}
	}
	return best
}

func brokerIDs(numbers []int32) []wire.BrokerID {
	ids := make([]wire.BrokerID, len(numbers))
	for i, n := range numbers {
		ids[i] = wire.BrokerID(n)
	}
	return ids
}

// parseBrokers parses a list of broker ids: 1,2,3.
func parseBrokers(text string) ([]wire.BrokerID, error) {
	var ids []wire.BrokerID
	for word := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseInt(strings.TrimSpace(word), 10, 32)
		if err != nil || n < 0 || slices.Contains(ids, wire.BrokerID(n)) {
			return nil, usagef("%q: write the ids of brokers, each once, as in 1,2,3", text)
		}
		ids = append(ids, wire.BrokerID(n))
	}
	return ids, nil
}

// parseAssignments parses values of --assign: 0=1,2,3.
func parseAssignments(topic string, texts []string) ([]client.Reassignment, error) {
	var moves []client.Reassignment
	for _, text := range texts {
		partition, brokers, found := strings.Cut(text, "=")
		n, err := strconv.ParseInt(partition, 10, 32)
		if !found || err != nil || n < 0 {
			return nil, usagef("--assign %s: write a partition and its brokers, the preferred leader first, as in --assign 0=1,2,3", text)
		}
		if slices.ContainsFunc(moves, func(m client.Reassignment) bool { return int64(m.Partition) == n }) {
			return nil, usagef("--assign has partition %d twice: write all its brokers in one --assign, as in --assign %d=1,2,3", n, n)
		}
		ids, err := parseBrokers(brokers)
		if err != nil {
			return nil, err
		}
		moves = append(moves, client.Reassignment{Topic: topic, Partition: int32(n), Replicas: ids})
	}
	return moves, nil
}
