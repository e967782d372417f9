package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// availability says whether a replica can lead its partition and be in its ISR. Only a usable replica is elected.
// Elections compare the values, so their order matters.
type availability int8

const (
	unavailable      availability = iota // unusable, or on a fenced broker: can neither lead nor be in sync
	silentInShutdown                     // like shuttingDown, but the broker may be dead
	shuttingDown                         // on a broker that shuts down: keeps its leadership only while no other replica can lead
	silent                               // on a broker that may be dead: is elected only after a heartbeat of that broker
	usable                               // can lead and join the ISR
)

// availabilityFunc returns the availability of a replica, given its index among the replicas of the partition.
type availabilityFunc func(p *partition, replica int) availability

func (img *Image) availability(p *partition, replica int) availability {
	if img.replicaLost(p, replica) {
		return unavailable
	}
	b := img.broker(p.replicas[replica])
	return availabilityOf(b.Fenced, b.ShuttingDown)
}

func (img *Image) leaderAvailability(p *partition) availability {
	return img.availability(p, int(p.leader))
}

// availabilityOf returns the availability of the replicas on a broker. It assumes that the broker can use these replicas: see replicaLost.
func availabilityOf(fenced, stopping bool) availability {
	switch {
	case fenced:
		return unavailable
	case stopping:
		return shuttingDown
	}
	return usable
}

// replicaLost reports whether a broker cannot use its replica: the log directory does not work, or the log does not open.
func (img *Image) replicaLost(p *partition, replica int) bool {
	b := img.broker(p.replicas[replica])
	return b == nil || b.offline(p.dirs[replica]) || contains(b.failed, p.ref())
}

// withSilence returns an availabilityFunc with the same results as the given one, except for replicas on brokers that may be
// dead (Env.Silent). For these replicas, the constant silent replaces usable, and silentInShutdown replaces shuttingDown.
func (env Env) withSilence(of availabilityFunc) availabilityFunc {
	if env.Silent == nil {
		return of
	}
	return func(p *partition, replica int) availability {
		a := of(p, replica)
		switch {
		case a == unavailable || !env.Silent(p.replicas[replica]):
			return a
		case a == shuttingDown:
			return silentInShutdown
		}
		return silent
	}
}

// ReplicaUsable reports whether a broker's replica of a partition can lead and be in the ISR: the broker is neither fenced
// nor shutting down, and can use the replica.
func (img *Image) ReplicaUsable(id wire.TopicID, number int32, of wire.BrokerID) bool {
	_, p, _ := img.partition(id, number)
	i := slices.Index(p.replicas, of)
	return i >= 0 && img.availability(&p, i) == usable
}

func (img *Image) usableBrokers() (n int) {
	for _, b := range img.brokers {
		if b.Usable() && !b.Draining && !b.cordoned() {
			n++
		}
	}
	return n
}
