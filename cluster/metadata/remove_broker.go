package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// RemoveBroker removes a broker permanently from the cluster. The command has to be repeated until the reply says Done. Each
// time, some more of the broker's replicas begin to move to other brokers. Once the broker has no replicas, and another
// broker has replaced it as a voter of the metadata log, the command removes the broker. Afterwards, no broker can register
// with the log directories of the removed broker. The reply is a RemovedBroker.
type RemoveBroker struct {
	Broker wire.BrokerID
	Cancel bool // keep the broker in the cluster; replicas that are already moving to other brokers continue to move
}

// RemovedBroker is the progress of a removal.
type RemovedBroker struct {
	Err    error
	Left   int // partitions that the broker still has a replica of
	Moving int // partitions among them whose replica is moving to another broker
	Done   bool
}

// removalBatch is the largest number of a broker's replicas that move at the same time. It limits the load on the network, over
// which each replica is copied.
const removalBatch = 100

// Decide implements Command.
func (c RemoveBroker) Decide(img *Image, env Env) Decision {
	b := img.broker(c.Broker)
	if b == nil {
		return Decision{Reply: RemovedBroker{Err: brokerUnknown(c.Broker)}}
	}
	state := BrokerChanged{Broker: b.ID, Epoch: b.Epoch, Fenced: b.Fenced, ShuttingDown: b.ShuttingDown, Draining: !c.Cancel}
	var records []Record
	if b.Draining != state.Draining {
		records = append(records, &state)
	}
	if c.Cancel {
		return Decision{Records: records, Reply: RemovedBroker{}}
	}
	others := img.brokersBesides(b.ID)
	if err := img.validateRemoval(b, others); err != nil {
		return Decision{Reply: RemovedBroker{Err: err}}
	}
	if b.topics.len() == 0 {
		if !b.Draining || env.Self == b.ID || img.isReplaceableVoter(b, env.Voters) {
			// The first RemoveBroker only sets Draining. Then another broker replaces this one as a voter of the metadata log.
			// A controller never removes its own broker: another broker must first become the controller.
			return Decision{Records: records, Reply: RemovedBroker{}}
		}
		return Decision{
			Records: []Record{&BrokerRemoved{Broker: b.ID, Epoch: b.Epoch}},
			Reply:   RemovedBroker{Done: true},
		}
	}
	var reply RemovedBroker
	var moves []partition
	for _, p := range img.hosted(b.ID) {
		reply.Left++
		switch {
		case p.removing&p.member(b.ID) != 0:
			reply.Moving++
		case len(moves) < removalBatch && len(p.replicas)-p.removing.size() <= len(others):
			moves = append(moves, p)
		}
	}
	moves = moves[:min(len(moves), max(0, removalBatch-reply.Moving))]
	changes, err := img.moveAway(env, b.ID, others, moves)
	if err != nil {
		return Decision{Reply: RemovedBroker{Err: err, Left: reply.Left}}
	}
	reply.Moving += len(changes)
	return Decision{Records: append(records, partitionsChanged(changes)...), Reply: reply}
}

// isReplaceableVoter reports whether a broker votes on the metadata log although another broker could do so instead. If
// such a voter were removed, the failure of one more voter could stop the metadata log. The result is false for a fenced
// voter, which may be dead already: once its registration is removed, a learner replaces it at once (see Quorum).
func (img *Image) isReplaceableVoter(b *broker, voters []uint64) bool {
	return !b.Fenced && slices.Contains(voters, b.RaftID) && slices.ContainsFunc(img.brokers, func(other *broker) bool {
		return other.RaftID != 0 && other.Usable() && !other.Draining && !slices.Contains(voters, other.RaftID)
	})
}

// brokersBesides returns the brokers that can take over the replicas of a broker: all others that are not being removed.
func (img *Image) brokersBesides(id wire.BrokerID) []*broker {
	return slices.DeleteFunc(slices.Clone(img.brokers), func(b *broker) bool { return b.ID == id || b.Draining })
}

// validateRemoval returns an error if a broker cannot be removed, because the other brokers are too few for the replicas
// of a partition.
func (img *Image) validateRemoval(b *broker, others []*broker) error {
	if len(others) == 0 {
		return wire.Errorf(wire.InvalidRequest, "broker %d is the last one and cannot be removed", b.ID)
	}
	for t, p := range img.hosted(b.ID) {
		if factor := len(p.target()); factor > len(others) {
			return wire.Errorf(wire.InvalidReplicationFactor,
				"%s-%d has %d replicas, but without broker %d there are only %d brokers", t.name, p.number, factor, b.ID, len(others))
		}
	}
	return nil
}

// target returns the replicas that a partition has after its reassignment.
func (p *partition) target() []wire.BrokerID { return p.brokers(p.all() &^ p.removing) }

// moveAway begins to move a broker's replicas of some partitions to other brokers. It prefers a broker in a rack
// without a replica of the partition, and then the broker with the fewest replicas. It skips a partition that would have more
// than MaxReplicas replicas during the move.
func (img *Image) moveAway(env Env, from wire.BrokerID, others []*broker, moves []partition) ([]PartitionChange, error) {
	if len(moves) == 0 {
		return nil, nil
	}
	load := img.replicaLoad()
	changes := make([]PartitionChange, 0, len(moves))
	for _, p := range moves {
		target := slices.Clone(p.target())
		at := slices.Index(target, from)
		to := img.leastLoaded(others, load, slices.Delete(slices.Clone(target), at, at+1))
		if to == nil {
			return nil, wire.Errorf(wire.InvalidReplicaAssignment,
				"no broker can take over %s-%d: every other broker is unavailable, or has a replica already", img.topic(p.topic).name, p.number)
		}
		target[at] = to.ID
		img.reassign(&p, target)
		if len(p.replicas) > MaxReplicas {
			continue // another reassignment of the partition has to end first
		}
		load[to.ID]++
		r := img.rulesOf(img.topic(p.topic), env, img.availability)
		img.completeReassignment(&r, &p)
		changes = append(changes, r.next(&p))
	}
	return changes, nil
}

// replicaLoad returns the number of replicas of each broker.
func (img *Image) replicaLoad() map[wire.BrokerID]int {
	load := make(map[wire.BrokerID]int, len(img.brokers))
	for t := range img.topics.all() {
		for _, c := range t.chunks {
			for _, id := range c.replicas {
				load[id]++
			}
		}
	}
	return load
}

// leastLoaded returns the usable broker that should get another replica of a partition, or nil if there is none. The
// brokers in the list "present" have a replica already.
func (img *Image) leastLoaded(brokers []*broker, load map[wire.BrokerID]int, present []wire.BrokerID) (best *broker) {
	racks := make(map[string]bool, len(present))
	for _, id := range present {
		racks[img.broker(id).Rack] = true
	}
	for _, b := range brokers {
		if !b.Usable() || slices.Contains(present, b.ID) {
			continue
		}
		if best == nil || !racks[b.Rack] && racks[best.Rack] || racks[b.Rack] == racks[best.Rack] && load[b.ID] < load[best.ID] {
			best = b
		}
	}
	return best
}
