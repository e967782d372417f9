package transaction

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// Transactions gives access to the transactions of the cluster through this broker. All methods may be called from any
// goroutine.
type Transactions struct {
	Config

	shards *coordinator.Shards
	calls  atomic.Uint64 // number of the last call
	limits atomic.Pointer[txn.Config]
	open   openList
	stats  *system.Recent[txn.Stats]

	cutsMu sync.Mutex
	cuts   txn.Cuts
}

// Config lists what the type Transactions needs.
type Config struct {
	coordinator.Broker

	Metrics *Metrics
	// ProducerID allocates a producer id.
	ProducerID func(context.Context) (wire.ProducerID, error)
	// FindGroup returns the coordinator of a group. If the offsets topic does not exist, FindGroup creates it.
	FindGroup func(context.Context, wire.GroupID) (wire.BrokerID, error)
	// WriteMarker and WriteGroupMarker end a transaction in a partition that this broker leads. WriteGroupMarker is for
	// partitions of the offsets topic, and WriteMarker for all others. They never block. They call done once, on any
	// goroutine.
	WriteMarker      func(topic wire.TopicID, partition int32, m *wire.TransactionMarker, done func(error))
	WriteGroupMarker func(partition int32, m *wire.TransactionMarker, done func(error))
}

// Start starts the coordinators of transactions: one for each partition of the transactions topic that this broker leads.
func Start(cfg Config) (*Transactions, error) {
	t := &Transactions{Config: cfg}
	t.limits.Store(limitsOf(cfg.Sys.Image.Load()))
	var err error
	t.shards, err = coordinator.Start(coordinator.Config{
		Broker: cfg.Broker, Name: "transactions", Topic: wire.TransactionsTopic, Metrics: cfg.Metrics.shards(),
		New: func(r *coordinator.Runtime) coordinator.State { return newShard(t, r) },
	})
	if err != nil {
		return nil, err
	}
	t.stats = system.NewRecent(cfg.Sys, t.collectStats)
	t.handleForwarded(cfg.Sys.Forwards)
	return t, nil
}

// limitsOf returns the configuration of transactions from the broker's configuration.
func limitsOf(image *metadata.Local) *txn.Config {
	return &txn.Config{
		MaxTimeout:    image.Millis("transaction.max.timeout.ms"),
		AbortInterval: image.Millis("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
		Expiry:        image.Millis("transactional.id.expiration.ms"),

		FirstProducerID: image.ProducerIDs().First,
	}
}

// Shards returns the coordinators of the transactions topic.
func (t *Transactions) Shards() *coordinator.Shards { return t.shards }

// ImageChanged informs the coordinators of changed configurations. Sys.Image has the new metadata image already.
func (t *Transactions) ImageChanged(image *metadata.Local, delta *metadata.Delta) {
	if len(delta.Configs) > 0 || t.limits.Load().FirstProducerID != image.ProducerIDs().First {
		t.limits.Store(limitsOf(image))
		t.shards.Send(&configured{})
	}
}

// FindCoordinator returns the broker that coordinates a transactional id. The hash of the id selects a partition of the
// transactions topic, and the leader of that partition is the coordinator. If the topic does not exist, it is created.
func (t *Transactions) FindCoordinator(ctx context.Context, id wire.TransactionalID) (wire.BrokerID, error) {
	if t.Sys.Image.Load().TransactionVersion() == 0 {
		return wire.NoBroker, wire.ErrTransactionsNeedUpgrade
	}
	return t.shards.Coordinator(ctx, id.Partition)
}

// Ask passes a request to the coordinator of a transactional id, if that coordinator is on this broker. If the coordinator
// refuses the request, the reply has the reason. An error means that no coordinator has answered, so the client may retry.
func (t *Transactions) Ask(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	of, err := t.shards.Of(q.Transaction().Partition)
	if err != nil {
		return nil, err
	}
	if offsets, ok := q.(*wire.AddGroupOffsets); ok {
		if _, err := t.FindGroup(ctx, offsets.Group); err != nil { // the offsets topic must exist before a transaction can include it
			return nil, err
		}
	}
	return t.askShard(ctx, of, q)
}

// Find returns the actor that coordinates a transactional id, if that actor is on this broker.
func (t *Transactions) Find(id wire.TransactionalID) (*actor.PID, error) {
	of, err := t.shards.Of(id.Partition)
	if err != nil {
		return nil, err
	}
	return of.PID, nil
}

// askShard sends a request to the coordinator of one partition of the transactions topic. It waits until the
// coordinator replies or ends, or until ctx ends.
func (t *Transactions) askShard(ctx context.Context, of *coordinator.Shard, q wire.TransactionRequest) (wire.TransactionReply, error) {
	defer of.Leave()
	if !of.Enter() {
		return nil, wire.Errorf(wire.CoordinatorNotAvailable,
			"too many requests or records wait for the coordinator of transactional id %.300q: try again",
			q.Transaction())
	}
	asked := &ask{request: q, call: txn.Call(t.calls.Add(1)), reply: make(chan wire.TransactionReply, 1)}
	t.Sys.Send(of.PID, asked)
	reply, err := system.Await(ctx, &of.Ending, asked.reply)
	if errors.Is(err, wire.RequestTimedOut) {
		t.Sys.Send(of.PID, &cancel{id: q.Transaction(), call: asked.call})
	}
	if err == nil {
		err = t.shards.MayAnswer(of)
	}
	if err != nil {
		return nil, err
	}
	if described, ok := reply.(*wire.TransactionDescription); ok {
		described.Coordinator = t.Sys.Self
	}
	return reply, nil
}

// AddPartitions asks the coordinator, on whichever broker it is, to add or verify partitions. It never blocks. It calls
// answered once, on another goroutine.
func (t *Transactions) AddPartitions(q *wire.AddPartitions, answered func(*wire.AddedPartitions, error)) {
	t.Sys.Go(func() {
		reply, err := t.AskAnywhere(context.Background(), q)
		if err != nil {
			answered(nil, err)
			return
		}
		answered(reply.(*wire.AddedPartitions), nil)
	})
}
