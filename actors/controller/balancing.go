package controller

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// Balancing runs a balancer actor while this broker is the controller, and answers the balancer of another broker otherwise.
// Balancing is not an actor: the broker actor owns it, like the Supervisor. If the balancer panics, Balancing starts a new one
// after a pause. The broker does not fail, because the same bug would then stop each next controller.
type Balancing struct {
	BalancingConfig

	running atomic.Pointer[balancer] // nil if no balancer actor runs

	// Only the broker actor uses the remaining fields.

	pid      *actor.PID // balancer actor, also while it is stopping
	since    time.Time  // start of the balancer actor
	failures int        // consecutive failures of balancer actors
	pausing  bool       // a balancerDue message is on its way
}

// BalancingConfig lists what a Balancing needs.
type BalancingConfig struct {
	Sys     *system.System
	Client  *Client
	Metrics *Metrics
	// Sizes returns the size report of this broker, and MoveLog begins to move one of its logs. Both may block on a disk.
	Sizes   func() (*wire.SizeReport, error)
	MoveLog func(*wire.LogMove) error
}

// balancerDue ends the pause before the next balancer actor starts.
type balancerDue struct{}

const (
	balancerName = "balancer"
	// statusPatience is how long Status waits for a controller, and statusPause the time between its attempts.
	statusPatience = 5 * time.Second
	statusPause    = 100 * time.Millisecond
)

// NewBalancing returns a Balancing, and registers its handlers for requests of other brokers.
func NewBalancing(cfg BalancingConfig) *Balancing {
	b := &Balancing{BalancingConfig: cfg}
	cfg.Sys.Forwards.Handle(wire.KindSizeReport, system.Answering(func(context.Context, *wire.Empty) (wire.Message, error) {
		return b.Sizes()
	}))
	cfg.Sys.Forwards.Handle(wire.KindMoveLog, system.Answering(func(_ context.Context, q *wire.LogMove) (wire.Message, error) {
		return new(wire.Empty), b.MoveLog(q)
	}))
	cfg.Sys.Forwards.Handle(wire.KindBalance, system.Answering(func(ctx context.Context, q *wire.BalanceRequest) (wire.Message, error) {
		status, err := b.statusHere(ctx, q)
		return &status, err
	}))
	return b
}

// ImageChanged starts or stops the balancer actor, or passes it a change that may need a round. The broker actor calls ImageChanged
// after it has published an image.
func (b *Balancing) ImageChanged(ctx actor.Context, before, image *metadata.Local, delta *metadata.Delta) {
	b.adjust(ctx)
	urgent := len(delta.Brokers)+len(delta.Configs) > 0 || image.MoveCount() < before.MoveCount()
	if urgent && b.running.Load() != nil {
		ctx.Send(b.pid, &imageChanged{image: image.Image})
	}
}

// Receive handles the messages about the balancer actor, and returns false for all others.
func (b *Balancing) Receive(ctx actor.Context) bool {
	switch msg := ctx.Message().(type) {
	case *balancerDue:
		b.pausing = false
	case *actor.Terminated:
		if b.pid == nil || b.pid.Id != msg.Who.Id {
			return false
		}
		b.pid = nil
		if b.retire() {
			b.failures, b.pausing = b.Sys.FailuresInRow(b.failures, b.since), true
			b.Sys.SendAfter(system.RespawnPause(b.failures), ctx.Self(), &balancerDue{})
		}
	default:
		return false
	}
	b.adjust(ctx)
	return true
}

// adjust makes a balancer actor run exactly while this broker is the controller and is not stopping. Each term of a controller
// gets a new actor, whose clocks begin at zero.
func (b *Balancing) adjust(ctx actor.Context) {
	wanted := b.Sys.Image.Load().Controller() == b.Sys.Self && !b.Sys.IsEnding()
	switch {
	case !wanted:
		b.Stop(ctx)
	case b.pid == nil && !b.pausing:
		a := &balancer{cfg: &b.BalancingConfig, ending: system.NewEnding()}
		pid, err := b.Sys.Spawn(balancerName, func() actor.Actor { return a })
		if err != nil {
			b.Sys.Fail(err)
			return
		}
		ctx.Watch(pid)
		b.pid, b.since = pid, b.Sys.Now()
		b.running.Store(a)
	}
}

// Stop stops the balancer actor, if it runs.
func (b *Balancing) Stop(ctx actor.Context) {
	if b.retire() {
		ctx.Stop(b.pid)
	}
}

// retire answers the callers that wait for the balancer actor, and removes what the actor has published. It returns false if no
// actor was running.
func (b *Balancing) retire() bool {
	a := b.running.Swap(nil)
	if a != nil {
		a.ending.End(wire.NotController)
	}
	return a != nil
}

// Blockers returns why replicas cannot move although they have to, if an operator has to act. Only the controller knows that.
func (b *Balancing) Blockers() []string {
	if a := b.running.Load(); a != nil {
		if alarms := a.alarms.Load(); alarms != nil {
			return *alarms
		}
	}
	return nil
}

// Status asks the controller how evenly the brokers are loaded, and what moves. The answer takes into account all changes in this
// broker's image. The caller sets the Standing of the brokers.
func (b *Balancing) Status(ctx context.Context, q *wire.BalanceRequest) (status wire.Balance, err error) {
	for began := b.Sys.Now(); ; {
		image := b.Sys.Image.Load()
		switch controller, known := image.Registration(image.Controller()); {
		case !known:
			err = wire.NotController
		case controller.ID == b.Sys.Self:
			status, err = b.statusHere(ctx, q)
		case !controller.KnowsPlanner():
			return status, wire.Errorf(wire.UnsupportedVersion,
				"broker %d is the controller, and its version of Troupe cannot balance the cluster: upgrade it", controller.ID)
		default:
			// The controller's broker can publish an image later than this one. The answer must not lack what this broker shows.
			to := system.Peer{Broker: controller.ID, Incarnation: controller.Incarnation}
			if err = b.Sys.Forwards.Call(ctx, to, wire.KindAwaitImage, &wire.AwaitImage{Index: image.Index()}, new(wire.Empty)); err == nil {
				err = b.Sys.Forwards.Call(ctx, to, wire.KindBalance, q, &status)
			}
		}
		if !errors.Is(err, wire.NotController) && !errors.Is(err, wire.LeaderNotAvailable) && !errors.Is(err, wire.BrokerNotAvailable) {
			return status, err
		}
		if b.Sys.Now().Sub(began) >= statusPatience || !b.Sys.Pause(ctx, statusPause) {
			return status, wire.Errorf(wire.NotController, "no controller can be reached: \"troupe cluster health\" says why")
		}
	}
}

// statusHere asks the balancer actor of this broker.
func (b *Balancing) statusHere(ctx context.Context, q *wire.BalanceRequest) (wire.Balance, error) {
	a := b.running.Load()
	if a == nil {
		return wire.Balance{}, wire.NotController
	}
	reply := make(chan balanceDescribed, 1)
	b.Sys.SendNamed(balancerName, &describeBalance{without: q.Without, reply: reply})
	described, err := system.Await(ctx, &a.ending, reply)
	if err != nil {
		return wire.Balance{}, err
	}
	return described.status, described.err
}
