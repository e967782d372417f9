package system

import (
	"fmt"
	"reflect"
	"runtime/debug"

	"github.com/asynkron/protoactor-go/actor"
)

// guarded wraps an actor. If the actor panics during its stop, the wrapper ends the actor. The runtime would not end such an
// actor: its children would keep running. The wrapper also reports the stacks of panics, and lets fault injection kill
// the actor, by the message KillActor.
type guarded struct {
	actor.Actor
	stopping bool

	handled int // number of messages so far
	last    [lastMessages]reflect.Type
}

// lastMessages is the number of messages whose types each actor remembers, to report them if it panics.
const lastMessages = 16

func guard(producer actor.Producer) actor.Producer {
	return func() actor.Actor { return &guarded{Actor: producer()} }
}

// Receive implements actor.Actor.
func (g *guarded) Receive(ctx actor.Context) {
	g.last[g.handled%lastMessages] = reflect.TypeOf(ctx.Message())
	g.handled++
	switch ctx.Message().(type) {
	case *KillActor:
		if !g.stopping {
			panic("killed on request")
		}
		return
	case *actor.Stopping:
		g.stopping = true
	case *actor.Stopped:
		ctx.ActorSystem().EventStream.Publish(&actorEnded{ctx.Self()})
	}
	if !g.stopping {
		defer g.reportPanic(ctx)
		g.Actor.Receive(ctx)
		return
	}
	defer func() {
		if reason := recover(); reason != nil {
			g.publishPanic(ctx, reason)
			ctx.ActorSystem().EventStream.Publish(&actor.SupervisorEvent{
				Child: ctx.Self(), Reason: reason, Directive: actor.StopDirective,
			})
		}
	}()
	g.Actor.Receive(ctx)
}

// reportPanic is deferred. It reports a panic, and then panics again with the same reason.
func (g *guarded) reportPanic(ctx actor.Context) {
	if reason := recover(); reason != nil {
		g.publishPanic(ctx, reason)
		panic(reason)
	}
}

func (g *guarded) publishPanic(ctx actor.Context, reason any) {
	panicked := &actorPanicked{name: ctx.Self().Id, actor: g.Actor, reason: reason, stack: debug.Stack()}
	for i := max(0, g.handled-lastMessages); i < g.handled; i++ {
		panicked.messages = append(panicked.messages, fmt.Sprint(g.last[i%lastMessages]))
	}
	ctx.ActorSystem().EventStream.Publish(panicked)
}
