// Package share has the coordinators of __share_group_state, which keep the progress of share groups. The rules are in cluster/share.
//
//	leader of a partition, coordinator of a group
//	          |  ReadShareState, WriteShareState, ...            answer, once the records are committed
//	          v                                                         ^
//	     Shares.Ask --> shard --records--> partition of __share_group_state
//
// A state is the progress of one share group in one partition. The hash of the group and the partition selects the
// partition of __share_group_state that stores the state. Each of these partitions has an actor, called a shard, on the
// broker that leads it.
//
//	shares.go  methods for any goroutine
//	shard.go   the actor, which passes requests to a share.Coordinator and carries out the returned effects
package share

import (
	"context"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// Shares gives access to the states of share groups in the cluster. All methods may be called from any goroutine.
type Shares struct {
	Config

	shards *coordinator.Shards
}

// Config lists what Shares need.
type Config struct {
	coordinator.Broker

	Metrics *coordinator.Metrics
}

// Start starts the coordinators of the partitions of __share_group_state that this broker leads.
func Start(cfg Config) (*Shares, error) {
	s := &Shares{Config: cfg}
	var err error
	s.shards, err = coordinator.Start(coordinator.Config{
		Broker: cfg.Broker, Name: "shares", Topic: wire.ShareStateTopic, Metrics: cfg.Metrics,
		New: func(r *coordinator.Runtime) coordinator.State { return &shard{runtime: r} },
	})
	if err != nil {
		return nil, err
	}
	cfg.Sys.Forwards.HandleEach(func(kind wire.Kind) bool { return wire.NewShareStateRequest(kind) != nil }, s.answerForwarded)
	return s, nil
}

// Shards returns the coordinators on this broker.
func (s *Shares) Shards() *coordinator.Shards { return s.shards }

// ImageChanged notifies the coordinators if topics were deleted. Sys.Image has the new metadata image already.
func (s *Shares) ImageChanged(delta *metadata.Delta) {
	for i := range delta.Topics {
		if delta.Topics[i].Deleted {
			s.shards.Send(&topicsDeleted{})
			return
		}
	}
}

// FindCoordinator returns the broker that keeps a state. If __share_group_state does not exist, FindCoordinator creates
// it.
func (s *Shares) FindCoordinator(ctx context.Context, key wire.ShareKey) (wire.BrokerID, error) {
	if s.Sys.Image.Load().ShareVersion() == 0 {
		return wire.NoBroker, wire.ErrSharesNeedUpgrade
	}
	return s.shards.Coordinator(ctx, key.StatePartition)
}

// Send sends a request to the coordinator of a state, which may be on any broker. Send returns at once, and calls answered later on another
// goroutine. While the coordinator moves to another broker or loads its partition, Send repeats the request, until CallTimeout has passed.
func (s *Shares) Send(q wire.ShareStateRequest, answered func(*wire.ShareState)) {
	s.Sys.Go(func() { answered(s.AskAnywhere(s.Sys.Lost(), q)) })
}

// AskAnywhere does the same as Send, and waits for the answer.
func (s *Shares) AskAnywhere(ctx context.Context, q wire.ShareStateRequest) *wire.ShareState {
	state, err := coordinator.Repeat(ctx, s.Sys, func(ctx context.Context) (*wire.ShareState, error) { return s.askCoordinator(ctx, q) })
	if err != nil {
		return &wire.ShareState{Err: err}
	}
	return state
}

// askCoordinator sends a request once, to the coordinator that this broker knows.
func (s *Shares) askCoordinator(ctx context.Context, q wire.ShareStateRequest) (*wire.ShareState, error) {
	id, err := s.FindCoordinator(ctx, q.Share())
	if err != nil {
		return nil, err
	}
	if id == s.Sys.Self {
		return s.Ask(ctx, q)
	}
	kind, request := wire.ShareStateKind(q)
	return coordinator.Forward(ctx, s.Sys, id, kind, request, new(wire.ShareState))
}

// Ask sends a request to the coordinator of a state, if that coordinator is on this broker. If the coordinator refuses the request, the returned
// ShareState has the reason. An error means that no coordinator has answered, so the caller may try again.
func (s *Shares) Ask(ctx context.Context, q wire.ShareStateRequest) (*wire.ShareState, error) {
	of, err := s.shards.Of(q.Share().StatePartition)
	if err != nil {
		return nil, err
	}
	defer of.Leave()
	if !of.Enter() {
		return nil, wire.Errorf(wire.CoordinatorNotAvailable,
			"too many requests or records wait for the state of share group %.300q: try again", q.Share().Group)
	}
	asked := &ask{request: q, reply: make(chan *wire.ShareState, 1)}
	s.Sys.Send(of.PID, asked)
	state, err := system.Await(ctx, &of.Ending, asked.reply)
	if err != nil {
		return nil, err
	}
	return state, s.shards.MayAnswer(of)
}

func (s *Shares) answerForwarded(ctx context.Context, r system.Request) (wire.Message, error) {
	q := wire.NewShareStateRequest(r.Request)
	if err := wire.Parse(r.Body, q); err != nil {
		return nil, err
	}
	return s.Ask(ctx, q)
}
