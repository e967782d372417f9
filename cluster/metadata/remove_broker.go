package metadata

import (
	"cmp"
	"math"
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// RemoveBroker removes a broker permanently from the cluster. The command marks the broker as draining, and the planner then
// moves its replicas to other brokers. Once the broker has no replicas, and another broker has replaced it as a voter of the
// metadata log, the next RemoveBroker or FinishRemoval removes the broker. Afterwards, no broker can register with the log
// directories of the removed broker. The reply is a RemovedBroker.
//
// The command itself moves the replicas that the planner cannot move, some more each time: all replicas while the metadata version
// is too old for the planner, and otherwise those of partitions that a client is reassigning.
type RemoveBroker struct {
	Broker wire.BrokerID
	Cancel bool  // keep the broker in the cluster; the planner then cancels the moves of the drain
	Rate   int64 // new value of Registration.DrainRate; 0 keeps the present one
}

// RemovedBroker is the progress of a removal.
type RemovedBroker struct {
	Err       error
	Left      int // partitions that the broker still has a replica of
	Moving    int // partitions among them whose replica is moving to another broker
	Done      bool
	Automatic bool // the controller continues the removal without further commands
}

// removalBatch is the largest number of a broker's replicas that RemoveBroker lets move at the same time. It limits the load on
// the network, over which each replica is copied.
const removalBatch = 100

// Decide implements Command.
func (c RemoveBroker) Decide(img *Image, env Env) Decision {
	b := img.broker(c.Broker)
	if b == nil {
		return Decision{Reply: RemovedBroker{Err: brokerUnknown(c.Broker)}}
	}
	var records []Record
	if b.Draining == c.Cancel {
		records = append(records, b.draining(!c.Cancel))
	}
	if c.Cancel {
		return Decision{Records: records, Reply: RemovedBroker{}}
	}
	if err := cmp.Or(img.ValidateDrainRate(c.Rate), img.validateRemoval(b)); err != nil {
		return Decision{Reply: RemovedBroker{Err: err}}
	}
	reply := RemovedBroker{Automatic: img.Balances()}
	if img.removable(b, env) {
		reply.Done = true
		return Decision{Records: []Record{&BrokerRemoved{Broker: b.ID, Epoch: b.Epoch}}, Reply: reply}
	}
	var moves []partition
	for _, p := range img.hosted(b.ID) {
		reply.Left++
		_, planned := img.balancing.moves.find(atMove(p.ref()))
		switch {
		case p.removing&p.member(b.ID) != 0:
			reply.Moving++
		case reply.Automatic && (planned || p.adding|p.removing == 0):
		case len(moves) < removalBatch:
			moves = append(moves, p)
		}
	}
	moves = moves[:min(len(moves), max(0, removalBatch-reply.Moving))]
	changes, err := img.moveAway(env, b.ID, moves)
	if err != nil {
		return Decision{Reply: RemovedBroker{Err: err, Left: reply.Left}}
	}
	reply.Moving += len(changes)
	return Decision{Records: slices.Concat(records, img.replicasChanged(changes), img.throttleDrain(b, c.Rate)), Reply: reply}
}

// draining returns the record that begins or cancels the removal of the broker.
func (b *broker) draining(is bool) *BrokerChanged {
	return &BrokerChanged{Broker: b.ID, Epoch: b.Epoch, Fenced: b.Fenced, ShuttingDown: b.ShuttingDown, Draining: is}
}

// FinishRemoval continues the removal of a draining broker, if no client does. Unlike RemoveBroker, it never begins a removal, so
// it cannot undo a cancellation. The reply is nil.
type FinishRemoval struct{ Broker wire.BrokerID }

// Decide implements Command.
func (c FinishRemoval) Decide(img *Image, env Env) Decision {
	if b := img.broker(c.Broker); b == nil || !b.Draining {
		return Decision{}
	}
	return Decision{Records: RemoveBroker{Broker: c.Broker}.Decide(img, env).Records}
}

// removable reports whether the removal of a broker can be completed. The first RemoveBroker only sets Draining. Then another broker
// replaces this one as a voter of the metadata log. A controller never removes its own broker: another broker must first become the
// controller.
func (img *Image) removable(b *broker, env Env) bool {
	return b.Draining && b.topics.len() == 0 && env.Self != b.ID && !img.isReplaceableVoter(b, env.Voters)
}

// ValidateDrainRate returns an error if a RemoveBroker cannot have this rate. The broker that sends the command also checks the rate,
// because a controller of an older version would ignore it.
func (img *Image) ValidateDrainRate(rate int64) error {
	switch {
	case rate < 0:
		return wire.Errorf(wire.InvalidRequest, "the rate of a removal cannot be negative, but is %d", rate)
	case rate > 0 && !img.Balances():
		return wire.Errorf(wire.UnsupportedVersion, "a removal cannot have a rate yet: upgrade every broker and run "+
			"\"troupe cluster finish-upgrade\", or set leader.replication.throttled.rate instead")
	}
	return nil
}

// throttleDrain returns the records that give a broker's drain another rate. The running moves of the drain then divide this rate
// among them, in the proportion of their present rates.
func (img *Image) throttleDrain(b *broker, rate int64) []Record {
	if rate == 0 || rate == b.DrainRate {
		return nil
	}
	records := []Record{&DrainThrottled{Broker: b.ID, Epoch: b.Epoch, Rate: rate}}
	moves := slices.DeleteFunc(img.Moves(), func(m Move) bool { return m.Goal != balance.Drain || m.From != b.ID })
	var sum int64
	for i := range moves {
		moves[i].Rate = img.rateOf(&moves[i])
		sum += min(moves[i].Rate, math.MaxInt64-sum)
	}
	for i := range moves {
		moves[i].Budget = sum
	}
	if len(moves) > 0 {
		records = append(records, &MovesChanged{Set: moves})
	}
	return records
}

func (r *DrainThrottled) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	b.DrainRate = r.Rate
	d.setBroker(b)
	return nil
}

func (r *DrainThrottled) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	number(f, &r.Rate)
}

// isReplaceableVoter reports whether a broker votes on the metadata log although another broker could do so instead. If
// such a voter were removed, the failure of one more voter could stop the metadata log. The result is false for a fenced
// voter, which may be dead already: once its registration is removed, a learner replaces it at once (see Quorum).
func (img *Image) isReplaceableVoter(b *broker, voters []uint64) bool {
	return !b.Fenced && slices.Contains(voters, b.RaftID) && slices.ContainsFunc(img.brokers, func(other *broker) bool {
		return other.RaftID != 0 && other.Usable() && !other.Draining && !slices.Contains(voters, other.RaftID)
	})
}

// ValidateRemoval returns the error with which a controller would refuse to remove a broker, or nil.
func (img *Image) ValidateRemoval(id wire.BrokerID) error {
	b := img.broker(id)
	if b == nil {
		return brokerUnknown(id)
	}
	return img.validateRemoval(b)
}

// validateRemoval returns an error if a broker cannot be removed, because the other brokers are too few for the replicas
// of a partition.
func (img *Image) validateRemoval(b *broker) error {
	others, hosts := 0, img.hostsBesides(b.ID)
	for _, other := range img.brokers {
		if other.ID != b.ID && !other.Draining {
			others++
		}
	}
	if others == 0 {
		return wire.Errorf(wire.InvalidRequest, "broker %d is the last one and cannot be removed", b.ID)
	}
	for t, p := range img.hosted(b.ID) {
		target := p.target()
		if len(target) > others {
			return wire.Errorf(wire.InvalidReplicationFactor,
				"%s-%d has %d replicas, but without broker %d there are only %d brokers", t.name, p.number, len(target), b.ID, others)
		}
		// A removal that has begun waits for other brokers instead.
		canTake := func(h balance.Host) bool { return h.Usable && !slices.Contains(target, h.ID) }
		if !b.Draining && slices.Contains(target, b.ID) && !slices.ContainsFunc(hosts, canTake) {
			return img.noTaker(&p)
		}
	}
	return nil
}

func (img *Image) noTaker(p *partition) error {
	return wire.Errorf(wire.InvalidReplicaAssignment,
		"no broker can take over %s-%d: every other broker is unavailable%s, or has a replica already",
		img.topic(p.topic).name, p.number, img.orCordoned())
}

// target returns the replicas that a partition has after its reassignment.
func (p *partition) target() []wire.BrokerID { return p.brokers(p.all() &^ p.removing) }

// moveAway begins to move a broker's replicas of some partitions to other brokers. It skips a partition that would
// have more than MaxReplicas replicas during the move.
func (img *Image) moveAway(env Env, from wire.BrokerID, moves []partition) ([]PartitionChange, error) {
	if len(moves) == 0 {
		return nil, nil
	}
	hosts, load := img.hostsBesides(from), img.replicaLoad()
	changes := make([]PartitionChange, 0, len(moves))
	for _, p := range moves {
		target := slices.Clone(p.target())
		at := slices.Index(target, from)
		to := img.chooseHost(hosts, slices.Delete(slices.Clone(target), at, at+1), load)
		if to == wire.NoBroker {
			return nil, img.noTaker(&p)
		}
		target[at] = to
		img.reassign(&p, target)
		if len(p.replicas) > settings.MaxReplicas {
			continue // another reassignment of the partition has to end first
		}
		load[to]++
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
