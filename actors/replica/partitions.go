package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// Partitions is the table of the partitions on this broker, with the methods that listeners and other parts call. All
// methods may be called from any goroutine.
type Partitions struct {
	PartitionsConfig
	Tiers Tiers // set before the first replica starts; may be nil if no partition is tiered

	routes   routes
	appended appendCounts // bytes and records appended to each topic since this process started

	linkRooms sync.Map // *linkRoom by wire.BrokerID

	inquiries *actor.PID  // the actor of type inquiries; nil if this broker has no links
	steady    atomic.Bool // the lease is valid; set by the inquiries actor, so that requests need not read the clock

	lending   atomic.Bool   // a connection runs a replica actor
	searching chan struct{} // has an element while Browse searches for records
}

// PartitionsConfig lists what Partitions need.
type PartitionsConfig struct {
	Sys    *system.System
	Leased func() bool // whether this broker has a valid lease from the controller
	// LeaseEnd returns the time at which the latest lease of this broker ends or has ended. It returns zero if there was
	// no lease, or if the broker was fenced.
	LeaseEnd func() time.Time
	// ReadFromRack makes leaders redirect consumers to an in-sync replica in the consumer's rack
	// (replica.selector.class).
	ReadFromRack bool
	// RetentionInterval is the time between two searches for expired records.
	RetentionInterval time.Duration
	Memory            *wire.Memory // limit of the memory for the requests of clients
	// BytesInFlight bounds the bytes of batches that wait for an answer, for each partition.
	BytesInFlight int64
	// AddPartitions asks the coordinator of a transactional id to add partitions to a transaction, or to verify that
	// the transaction includes them. AddPartitions never blocks. It calls answered once, on any goroutine. If
	// AddPartitions is nil, every such request fails with COORDINATOR_NOT_AVAILABLE.
	AddPartitions func(q *wire.AddPartitions, answered func(*wire.AddedPartitions, error))
	// AskShareState sends a request to the coordinator of a share group's state, which may run on any broker. AskShareState never blocks.
	// It calls answered once, on any goroutine. If AskShareState is nil, every such request fails with COORDINATOR_NOT_AVAILABLE.
	AskShareState func(q wire.ShareStateRequest, answered func(*wire.ShareState))
	// CreateTopic creates a dead letter topic, and waits until the metadata image of this broker has it. If CreateTopic is nil, no topic is created.
	CreateTopic func(context.Context, wire.NewTopic) error
}

// NewPartitions returns an empty table, which a Host fills. It also registers the handlers for requests that other
// brokers forward.
func NewPartitions(cfg PartitionsConfig) *Partitions {
	ps := &Partitions{PartitionsConfig: cfg, searching: make(chan struct{}, 1)}
	if ps.AddPartitions == nil {
		ps.AddPartitions = func(_ *wire.AddPartitions, answered func(*wire.AddedPartitions, error)) {
			answered(nil, wire.CoordinatorNotAvailable)
		}
	}
	if ps.AskShareState == nil {
		ps.AskShareState = func(_ wire.ShareStateRequest, answered func(*wire.ShareState)) {
			answered(&wire.ShareState{Err: wire.CoordinatorNotAvailable})
		}
	}
	if ps.CreateTopic == nil {
		ps.CreateTopic = func(context.Context, wire.NewTopic) error { return wire.InvalidRequest }
	}
	ps.handleForwarded(cfg.Sys.Forwards)
	return ps
}

// Find returns a partition, or nil if it is not on this broker.
func (ps *Partitions) Find(topic wire.TopicID, number int32) *Partition {
	return ps.routes.find(topic, number)
}

// Each calls f for every partition on this broker until f returns false.
func (ps *Partitions) Each(f func(*Partition) bool) { ps.routes.each(f) }

// Size returns the number of partitions of a topic, or 0 if this broker has no replica of any of them.
func (ps *Partitions) Size(topic wire.TopicID) int { return ps.routes.size(topic) }

// SendAll sends a message to all replica actors.
func (ps *Partitions) SendAll(message any) {
	ps.Each(func(p *Partition) bool {
		if pid := p.actor.Load(); pid != nil {
			ps.Sys.Send(pid, message)
		}
		return true
	})
}

// Produce takes ownership of p, and completes it exactly once. While the partition has too many bytes in flight,
// Produce waits, and the connection that calls it reads no further requests.
func (ps *Partitions) Produce(p *wire.Produce) { ps.produce(p, ps.Sys.Send) }

// maxHereBytes is the size of the largest request that a connection appends itself. A larger one is worth other threads, so that the
// connection can read the next request meanwhile.
const maxHereBytes = 64 << 10

// ProduceHere does the same as Produce, but an idle replica actor may append the batch of a small request on the caller's goroutine.
// It is for connections that answer in the order of their requests.
func (ps *Partitions) ProduceHere(p *wire.Produce) {
	if len(p.Batches) > maxHereBytes || p.Buffer != nil && len(p.Buffer.Bytes) > maxHereBytes {
		ps.Produce(p)
		return
	}
	ps.produce(p, ps.lend)
}

// lend sends a message, and lends the goroutine to the actor unless another caller does so already. So a disk that hangs
// holds up at most one connection.
func (ps *Partitions) lend(to *actor.PID, message any) {
	if !ps.lending.CompareAndSwap(false, true) {
		ps.Sys.Send(to, message)
		return
	}
	defer ps.lending.Store(false)
	ps.Sys.SendAndRun(to, message)
}

func (ps *Partitions) produce(p *wire.Produce, send func(*actor.PID, any)) {
	part := ps.Find(p.Topic, p.Partition)
	if part == nil {
		hint, err := ps.elsewhere(p.Topic, p.Partition)
		p.Buffer.Release()
		p.Done.ProduceDone(p.Slot, refused(err, hint))
		return
	}
	if m, pid := part.admission.admit(p); m != nil {
		send(pid, m)
	}
}

// Append appends p if this broker leads the partition in the given epoch. Unlike Produce, Append never waits: if too many
// bytes are in flight, p gets an error. Coordinators call Append, since an actor must not wait.
//
// A group coordinator that appends the offsets of a transaction must call Enlist first. To end a transaction, a
// coordinator calls AppendMarker instead of Append.
func (ps *Partitions) Append(part *Partition, p *wire.Produce, epoch wire.LeaderEpoch) {
	ps.send(part, p, coordinated{epoch: epoch})
}

// elsewhere returns the error for a partition without a replica on this broker, and the leader if it is known.
func (ps *Partitions) elsewhere(topic wire.TopicID, partition int32) (wire.LeaderHint, error) {
	state, ok := ps.Sys.Image.Load().Partition(topic, partition)
	if !ok {
		return wire.NoHint, wire.UnknownTopicOrPartition
	}
	return wire.LeaderHint{Broker: state.Leader, LeaderEpoch: state.LeaderEpoch}, wire.NotLeaderOrFollower
}

// DeleteRecords advances the log start offset of a partition, and returns the new one.
func (ps *Partitions) DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error) {
	if topic, ok := ps.Sys.Image.Load().TopicByID(q.Topic); ok && topic.Internal {
		return wire.NoOffset, wire.Errorf(wire.InvalidTopic, "topic %s is an internal topic: clients cannot delete its records", topic.Name)
	}
	reply := make(chan deletedRecords, 1)
	deleted, err := askReplica(ps, q.Topic, q.Partition, (*Partition).leader, &deleteRecords{before: q.Before, reply: reply}, reply)(ctx)
	if err != nil {
		return wire.NoOffset, err
	}
	if deleted.trim != nil {
		return ps.trim(ctx, deleted.trim)
	}
	return deleted.start, deleted.err
}

// Trim deletes the records of an internal topic below an offset. Only the coordinator of the partition calls it. It never blocks.
func (ps *Partitions) Trim(part *Partition, below wire.Offset) {
	if pid := part.leader(); pid != nil {
		ps.Sys.Send(pid, &deleteRecords{before: below, reply: make(chan deletedRecords, 1)})
	}
}

// Producers describes the idempotent producers of a partition, as the replica on this broker knows them.
func (ps *Partitions) Producers(ctx context.Context, topic wire.TopicID, partition int32) ([]wire.ProducerState, error) {
	reply := make(chan *replica.ProducerSet, 1)
	frozen, err := askReplica(ps, topic, partition, (*Partition).Replica, &describeProducers{reply: reply}, reply)(ctx)
	switch {
	case err != nil:
		return nil, err
	case frozen == nil:
		return nil, wire.NotLeaderOrFollower
	}
	return frozen.States(), nil
}

// askReplica sends a request to a replica actor. It returns a function that waits until the actor replies, the actor ends,
// or the context ends.
func askReplica[T any](ps *Partitions, topic wire.TopicID, partition int32, pidOf func(*Partition) *actor.PID,
	request any, reply <-chan T,
) (wait func(context.Context) (T, error)) {
	pid, ending, _, err := ps.findReplica(topic, partition, pidOf)
	if err != nil {
		return func(context.Context) (none T, _ error) { return none, err }
	}
	ps.Sys.Send(pid, request)
	return func(ctx context.Context) (T, error) { return system.Await(ctx, ending, reply) }
}

// findReplica returns a replica actor on this broker, and its Ending. The argument pidOf is Partition.Replica, or
// Partition.leader if the replica must be the leader. If there is no such actor, findReplica returns the reason, and the
// leader if it is known.
func (ps *Partitions) findReplica(topic wire.TopicID, partition int32, pidOf func(*Partition) *actor.PID) (*actor.PID, *system.Ending, wire.LeaderHint, error) {
	part := ps.Find(topic, partition)
	if part == nil {
		hint, err := ps.elsewhere(topic, partition)
		return nil, nil, hint, err
	}
	ending, pid := part.ending(), pidOf(part)
	if pid == nil || ending == nil {
		hint, err := part.admission.reason()
		return nil, nil, hint, err
	}
	return pid, ending, wire.NoHint, nil
}

// producerExpiryInterval is the time between two searches for expired producers: idempotent producers that have sent nothing for
// producer.id.expiration.ms. The interval is the default of Kafka's producer.id.expiration.check.interval.ms.
const producerExpiryInterval = 10 * time.Minute

// CleanUp searches for logs with expired records, now and after each RetentionInterval, until the broker stops. Every
// producerExpiryInterval it also makes all replicas remove expired producers. CleanUp only sends messages. The replicas
// decide which records they delete.
func (ps *Partitions) CleanUp() {
	expired := ps.Sys.Now()
	clean := func() {
		now := ps.Sys.Now()
		if now.Sub(expired) >= producerExpiryInterval {
			expired = now
			ps.SendAll(&expireProducers{silentFor: ps.Sys.Image.Load().ProducerExpiry()})
		}
		ps.Each(func(p *Partition) bool {
			ps.expire(p, now)
			return true
		})
	}
	clean()
	ps.Sys.Every(ps.RetentionInterval, clean)
}

// expire makes a leader apply its retention if that would remove a segment. It may wait for the disk.
func (ps *Partitions) expire(p *Partition, now time.Time) {
	view, pid := p.view.Load(), p.admission.address()
	if view != nil && pid != nil && view.Log.RetentionDue(now, view.HighWatermark) {
		ps.Sys.Send(pid, &applyRetention{})
	}
}

// View returns the view of a partition that this broker leads, or nil.
func (ps *Partitions) View(topic wire.TopicID, partition int32) *LeaderView {
	if part := ps.Find(topic, partition); part != nil {
		return part.view.Load()
	}
	return nil
}
