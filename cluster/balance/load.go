package balance

import (
	"math"
	"slices"
)

// Limits of the distance from a share. A goal begins at the first pair of limits, and ends at the second.
const (
	beginFraction = 0.10
	beginBytes    = 1 << 30
	beginCount    = 2

	endFraction = 0.05
	endBytes    = smallBytes
	endCount    = 1
)

// rounding is more than the error of a computed share.
const rounding = 1e-6

// amount is a number of bytes and of replicas.
type amount struct{ bytes, replicas float64 }

func (a *amount) add(bytes int64, replicas float64) {
	a.bytes += float64(bytes) * replicas
	a.replicas += replicas
}

// totals has one replica of every partition, by replication factor.
type totals [maxReplicas + 1]amount

// load is what a broker has of one class of topics.
type load struct {
	amount
	share amount
	scale amount // makes a distance of a tenth of the share 1
}

// distance returns by how much the broker is above its share, in tenths of the share.
func (l *load) distance() amount {
	return amount{(l.bytes - l.share.bytes) * l.scale.bytes, (l.replicas - l.share.replicas) * l.scale.replicas}
}

func (l *load) surplus() float64 {
	d := l.distance()
	return d.bytes + d.replicas
}

// step returns by how much a replica changes the distance.
func (l *load) step(bytes int64) amount {
	return amount{float64(bytes) * l.scale.bytes, l.scale.replicas}
}

// costOf returns by how much the square of the distance rises if the broker gets (+1) or loses (-1) a replica.
func (l *load) costOf(bytes int64, sign float64) float64 {
	d, s := l.distance(), l.step(bytes)
	return s.bytes*(s.bytes+2*sign*d.bytes) + s.replicas*(s.replicas+2*sign*d.replicas)
}

// beyond reports whether a value is above (+1) or below (-1) its share by at least a fraction of the share and a minimum.
func beyond(value, share, sign, fraction, minimum float64) bool {
	return sign*(value-share) >= max(share*fraction, minimum)-rounding
}

// setShares computes the share of each taker. Bytes are shared by capacity, and replicas equally.
func (m *model) setShares(sums *[classes]totals) {
	capacities, ones := m.capacities(), slices.Repeat([]float64{1}, len(m.takers))
	for factor := 1; factor <= maxReplicas; factor++ {
		if sums[ordinary][factor].replicas+sums[internal][factor].replicas == 0 {
			continue
		}
		ofBytes, ofReplicas := m.fractions(capacities, factor), m.fractions(ones, factor)
		for i, n := range m.takers {
			n.fractions[factor] = amount{ofBytes[i], ofReplicas[i]}
			for class := range classes {
				n.loads[class].share.bytes += ofBytes[i] * sums[class][factor].bytes
				n.loads[class].share.replicas += ofReplicas[i] * sums[class][factor].replicas
			}
		}
	}
	for _, n := range m.takers {
		for class := range classes {
			l := &n.loads[class]
			l.scale = amount{1 / max(l.share.bytes*beginFraction, endBytes), 1 / (max(l.share.replicas, 1) * beginFraction)}
		}
	}
}

// capacities returns the size of the disks of each taker. A broker without a known size gets the mean of the others.
func (m *model) capacities() []float64 {
	capacities := make([]float64, len(m.takers))
	var sum, known float64
	for i, n := range m.takers {
		for at, d := range n.disks {
			if slices.ContainsFunc(n.Directories, func(dir Directory) bool { return dir.Disk == at && !dir.Offline }) {
				capacities[i] += float64(max(d.size, 0))
			}
		}
		if capacities[i] > 0 {
			sum, known = sum+capacities[i], known+1
		}
	}
	for i := range capacities {
		if capacities[i] == 0 {
			capacities[i] = max(sum, 1) / max(known, 1)
		}
	}
	return capacities
}

// fractions returns, for each taker, the fraction of the partitions with a replication factor that it should have a replica of.
// The fractions follow the weights as far as the racks allow. A broker has at most one replica of a partition. A rack has at most
// one if there are enough racks, and at least one otherwise.
func (m *model) fractions(weights []float64, factor int) []float64 {
	racks := make([][]int, len(m.nodes))
	for i, n := range m.takers {
		racks[n.rack] = append(racks[n.rack], i)
	}
	racks = slices.DeleteFunc(racks, func(members []int) bool { return members == nil })
	unbounded := func(members []int, level float64) (sum float64) {
		for _, i := range members {
			sum += min(1, level*weights[i])
		}
		return sum
	}
	bounded := func(members []int, level float64) float64 {
		switch {
		case factor < len(racks):
			return min(1, unbounded(members, level))
		case factor > len(racks):
			return max(1, unbounded(members, level))
		}
		return 1
	}
	highest := 1 / slices.Min(weights)
	level := solve(highest, float64(factor), func(level float64) (sum float64) {
		for _, members := range racks {
			sum += bounded(members, level)
		}
		return sum
	})
	fractions := make([]float64, len(weights))
	for _, members := range racks {
		inRack := solve(highest, bounded(members, level), func(level float64) float64 { return unbounded(members, level) })
		for _, i := range members {
			fractions[i] = min(1, inRack*weights[i])
		}
	}
	return fractions
}

// solve returns the lowest argument between 0 and high at which a rising function reaches a value.
func solve(high, value float64, f func(float64) float64) float64 {
	low := 0.0
	for range 64 {
		if middle := (low + high) / 2; f(middle) < value {
			low = middle
		} else {
			high = middle
		}
	}
	return high
}

// topicChange is the effect of one replica more or less on a broker's share of a topic.
type topicChange struct {
	cost   float64 // rise of the sum of squares
	needed bool    // the broker is so far from its share that the goal does not end without such a change
	tooFar bool    // the change takes the broker more than a tenth, and more than one replica, from its share
}

// changeTopic returns what happens if a broker gets (+1) or loses (-1) a replica of a topic. The whole numbers next to the share
// cost nothing. The weight makes a tenth of a topic's share as important as a tenth of all replicas. A broker with larger or
// smaller disks than the others may go as far as its share of bytes requires.
func (m *model) changeTopic(n *node, r ref, sign float64) topicChange {
	t, l := m.topics[r.topic], &n.loads[m.class(r)]
	partitions := float64(t.replicas) / float64(max(t.factor, 1))
	share, byCapacity := n.fractions[t.factor].replicas*partitions, n.fractions[t.factor].bytes*partitions
	count := float64(n.replicasOf(r.topic))
	excess := func(count float64) float64 {
		return max(0, count-math.Ceil(share-rounding), math.Floor(share+rounding)-count)
	}
	far := func(share float64) bool { return sign*(count+sign-share) > max(share*beginFraction, 1)+rounding }
	before, after := excess(count), excess(count+sign)
	weight := l.share.replicas / max(share, 1) * l.scale.replicas * l.scale.replicas
	return topicChange{
		cost:   (after*after - before*before) * weight,
		needed: beyond(count, share, -sign, m.endFraction(), endCount),
		tooFar: far(share) && far(byCapacity),
	}
}

// endFraction returns the fraction of a share of replicas or leaders within which a broker is even.
func (m *model) endFraction() float64 {
	if m.exact {
		return 0
	}
	return endFraction
}

// shares returns what each broker has and should have.
func (m *model) shares() []Share {
	shares := make([]Share, len(m.nodes))
	leaders := int(math.Round(m.leaderShare()))
	for i, n := range m.nodes {
		s := n.present
		s.Broker = n.ID
		switch {
		case n.takes:
			s.BytesShare = int64(math.Round(n.loads[ordinary].share.bytes + n.loads[internal].share.bytes))
			s.ReplicasShare = int(math.Round(n.loads[ordinary].share.replicas + n.loads[internal].share.replicas))
			s.LeadersShare = min(leaders, s.ReplicasShare)
		case n.mayLead():
			s.BytesShare, s.ReplicasShare, s.LeadersShare = s.Bytes, s.Replicas, min(leaders, s.Replicas)
		}
		shares[i] = s
	}
	return shares
}
