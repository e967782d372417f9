package system

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	cmap "github.com/orcaman/concurrent-map"
	"golang.org/x/sync/semaphore"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/wire"
)

// System has what all actors of one broker share: the runtime, the connections to other brokers, the clock, the logger
// and the metadata.
type System struct {
	Config

	// Image is the cluster's metadata as this broker sees it. Only the broker actor replaces it.
	Image    atomic.Pointer[metadata.Local]
	Remotes  *Remotes  // the actors of other brokers
	Peers    *Peers    // the brokers that are linked with this one; nil if Links is nil
	Forwards *Forwards // requests that brokers forward to each other

	Recordings *recording.Budget // memory for the recorded calls of all actors: see Recorded

	Root *actor.RootContext // sends and spawns from outside of any actor

	runtime *actor.ActorSystem
	vital   sync.Map   // names of the actors whose panic makes the broker fail
	linked  sync.Map   // names of the actors that receive LinkUp and LinkDown
	actors  actorTable // all actors of this broker, and their failures

	replicas, others dispatcher // apart, so that no heartbeat waits behind thousands of ready replicas

	work   workers             // goroutines that Shutdown waits for
	slots  *semaphore.Weighted // limits the number of background jobs that run at the same time
	ending chan struct{}       // closed by End
	lost   context.Context     // ends when the broker cannot continue; context.Cause returns the reason
	lose   context.CancelCauseFunc
}

// Config lists what a System needs.
type Config struct {
	Self        wire.BrokerID
	Incarnation wire.Incarnation
	Links       Links // to other brokers; nil if there are none
	Metrics     *Metrics
	Now         func() time.Time
	Logger      *slog.Logger
	// Panicked receives the description of each actor that has panicked. It may be nil.
	Panicked func(*recording.Failure)
}

// The runtime keeps its actors in a table of 1024 concurrent maps. By default, each concurrent map has 32 shards. Allocating
// these 32768 shards would take most of the time of New, and 3 MB. The runtime has no option for this table. The variable
// cannot be restored after New either, because each access to a map reads it.
func init() { cmap.SHARD_COUNT = 1 }

// backgroundJobs is the largest number of background jobs at the same time, such as reading, closing or deleting a
// log.
const backgroundJobs = 16

// New starts the runtime.
//
// The runtime's own metrics are disabled, since updating them takes several times as long as sending a message. System itself counts
// the runtime's dead letters: messages to actors that do not exist.
func New(cfg Config) *System {
	s := &System{Config: cfg, slots: semaphore.NewWeighted(backgroundJobs), ending: make(chan struct{})}
	s.Recordings = recording.NewBudget(cfg.Now)
	s.lost, s.lose = context.WithCancelCause(context.Background())
	s.runtime = actor.NewActorSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }),
		actor.WithDeadLetterThrottleCount(1),
		actor.WithDeadLetterThrottleInterval(time.Second),
		actor.WithDeadLetterRequestLogging(false))
	s.Root = s.runtime.Root
	s.runtime.ProcessRegistry.SequenceID = rand.Uint64() >> 16
	s.runtime.ProcessRegistry.Address = AddressOf(cfg.Self, cfg.Incarnation)
	s.runtime.EventStream.Subscribe(s.onEvent)
	s.Remotes = newRemotes(s.runtime, cfg.Links, cfg.Metrics)
	if cfg.Links != nil {
		s.Peers = newPeers()
	}
	s.Forwards = newForwards(s)
	return s
}

func (s *System) onEvent(event any) {
	switch e := event.(type) {
	case *actorSpawned:
		e.mailbox.dispatcher = s.dispatcherOf(e.pid)
		s.actors.spawned(e)
	case *actorEnded:
		s.actors.ended(e)
	case *actorPanicked:
		s.onPanicked(e)
	case *actor.DeadLetterEvent:
		s.Metrics.deadLetter()
	case *actor.SupervisorEvent:
		s.Metrics.panicked()
		s.Logger.Error("actor panicked", "actor", e.Child.Id, "err", fmt.Sprint(e.Reason))
		s.RecordFailure(e.Child.Id, fmt.Sprint(e.Reason))
		if _, vital := s.vital.Load(e.Child.Id); vital {
			s.Fail(fmt.Errorf("the %s actor panicked: %v", e.Child.Id, e.Reason))
		}
	}
}

// Spawn starts an actor without a parent. If the actor panics, it stops. Another actor may watch it, and then decides
// what happens next.
func (s *System) Spawn(name string, producer actor.Producer) (*actor.PID, error) {
	pid, err := s.Root.SpawnNamed(propsOf(producer), name)
	if err != nil {
		return nil, fmt.Errorf("spawn the %s actor: %w", name, err)
	}
	return pid, nil
}

// SpawnVital starts an actor that the broker cannot run without: if the actor panics, the broker fails.
func (s *System) SpawnVital(name string, producer actor.Producer) (*actor.PID, error) {
	s.vital.Store(name, nil)
	return s.Spawn(name, producer)
}

// stopOnPanic stops an actor that panics. By default, the runtime would restart the actor: with a new state, but with the
// remaining messages of its mailbox.
var stopOnPanic = actor.NewOneForOneStrategy(0, 0, func(any) actor.Directive { return actor.StopDirective })

// ChildProps returns what the runtime needs to start an actor whose parent is another actor.
func ChildProps(producer actor.Producer) *actor.Props {
	return actor.PropsFromProducer(guard(producer), actor.WithMailbox(newMailbox), actor.WithSupervisor(stopOnPanic))
}

func propsOf(producer actor.Producer) *actor.Props {
	return actor.PropsFromProducer(guard(producer),
		actor.WithMailbox(newMailbox), actor.WithGuardian(stopOnPanic), actor.WithSupervisor(stopOnPanic))
}

// Send delivers a message from outside of any actor.
func (s *System) Send(to *actor.PID, message any) { s.Root.Send(to, message) }

// SendAndRun does the same as Send, for an actor of this broker. But if the actor is idle, it handles the message on the caller's
// goroutine, before SendAndRun returns. That saves waking another thread, which takes longer than most messages. The caller is not
// an actor, holds no lock, and can afford to wait for this one message.
func (s *System) SendAndRun(to *actor.PID, message any) { s.Root.Send(to, runHere{message}) }

// SendAfter sends a message to an actor after a pause, unless the caller stops the returned timer.
func (s *System) SendAfter(pause time.Duration, to *actor.PID, message any) *time.Timer {
	send := func() { s.Send(to, message) }
	if pause > 0 {
		return time.AfterFunc(pause, send)
	}
	// With testing/synctest and the race detector, Go 1.26 can crash in a timer that is due at once. The caller gets a timer that
	// behaves like one that has fired.
	timer := time.AfterFunc(time.Hour, send)
	timer.Stop()
	go send()
	return timer
}

// SendNamed sends a message to the actor of that name on this broker. If there is no such actor, the message is
// dropped.
func (s *System) SendNamed(name string, message any) {
	if local, there := s.runtime.ProcessRegistry.GetLocal(name); there {
		local.SendUserMessage(s.runtime.NewLocalPID(name), message)
	}
}

// Stop stops an actor. The messages in its mailbox are lost.
func (s *System) Stop(pid *actor.PID) { s.Root.Stop(pid) }

// RemotePID returns the address of an actor of another broker.
func (s *System) RemotePID(id wire.BrokerID, incarnation wire.Incarnation, actorID string) *actor.PID {
	return actor.NewPID(AddressOf(id, incarnation), actorID)
}

// Linked returns whether there is a link to the broker of an actor. If that broker has restarted since the actor was
// started, Linked returns false.
func (s *System) Linked(pid *actor.PID) bool {
	id, incarnation, ok := parseAddress(pid.Address)
	return ok && s.Peers != nil && s.Peers.Linked(id, incarnation)
}

// Go runs f on a goroutine of its own. Shutdown waits for f to return.
func (s *System) Go(f func()) { s.work.Go(f) }

// Background runs f, which may block on a disk, on a goroutine of its own. At most backgroundJobs run at the same
// time.
func (s *System) Background(f func()) {
	s.work.Go(func() {
		if s.slots.Acquire(context.Background(), 1) == nil {
			defer s.slots.Release(1)
			f()
		}
	})
}

// Every calls f after each interval, until the broker stops.
func (s *System) Every(interval time.Duration, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			f()
		case <-s.ending:
			return
		}
	}
}

// Pause waits for a time. It returns false if ctx ends first, or if the broker stops or fails.
func (s *System) Pause(ctx context.Context, pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
	case <-s.ending:
	case <-s.lost.Done():
	}
	return false
}

// Fail reports that the broker cannot continue.
func (s *System) Fail(err error) { s.lose(err) }

// Lost returns a context that ends when the broker cannot continue.
func (s *System) Lost() context.Context { return s.lost }

// Err returns why the broker cannot continue, or nil.
func (s *System) Err() error { return context.Cause(s.lost) }

// End informs all goroutines that the broker stops. It is called once.
func (s *System) End() { close(s.ending) }

// Ending returns a channel that is closed when the broker begins to stop.
func (s *System) Ending() <-chan struct{} { return s.ending }

// IsEnding returns whether the broker has begun to stop, or cannot continue.
func (s *System) IsEnding() bool {
	select {
	case <-s.ending:
		return true
	default:
		return s.lost.Err() != nil
	}
}

// Shutdown waits for all goroutines, and then stops the runtime. It returns early if ctx ends.
func (s *System) Shutdown(ctx context.Context) error {
	finished := make(chan struct{})
	go func() {
		s.work.Wait()
		s.runtime.Shutdown()
		close(finished)
	}()
	select {
	case <-finished:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
