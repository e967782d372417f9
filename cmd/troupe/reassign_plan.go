package main

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// plannerHosts returns brokers with their racks, sorted by id.
func plannerHosts(brokers []wire.BrokerID, racks map[wire.BrokerID]string) (hosts []balance.Host) {
	for _, id := range slices.Sorted(slices.Values(brokers)) {
		hosts = append(hosts, balance.Host{ID: id, Rack: racks[id], Usable: true})
	}
	return hosts
}

// spreadTopics returns the reassignments after which each partition has its replicas on the hosts. Partitions that need no change
// are left out. With a factor of 0, a partition keeps its number of replicas, but gets at most one replica on each host.
func spreadTopics(topics []client.Topic, hosts []balance.Host, factor int, sizes map[client.PartitionName]int64) []client.Reassignment {
	var parts []*client.PartitionInfo
	var present []balance.Assignment
	for i := range topics {
		for j := range topics[i].Partitions {
			name, p := topics[i].Name, &topics[i].Partitions[j]
			parts = append(parts, p)
			present = append(present, balance.Assignment{
				Topic: name, Replicas: brokerIDs(p.Replicas), Factor: cmp.Or(factor, min(len(p.Replicas)-len(p.Adding), len(hosts))),
				Bytes: sizes[client.PartitionName{Topic: name, Partition: p.Partition}],
			})
		}
	}
	var moves []client.Reassignment
	for i, target := range balance.Spread(hosts, present) {
		if p := parts[i]; len(p.Adding)+len(p.Removing) > 0 || !slices.Equal(target, brokerIDs(p.Replicas)) {
			moves = append(moves, client.Reassignment{Topic: present[i].Topic, Partition: p.Partition, Replicas: target})
		}
	}
	return moves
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
