package system

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// watcher is an actor that watches another actor. It closes watcher.ended when the watched actor has ended.
type watcher struct {
	watched *actor.PID
	ended   chan struct{}
}

func (w *watcher) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		ctx.Watch(w.watched)
	case *actor.Terminated:
		close(w.ended)
	}
}

// panicky panics when it handles a message for which panicsAt returns true. It has a child.
type panicky struct{ panicsAt func(message any) bool }

func (p *panicky) Receive(ctx actor.Context) {
	if _, started := ctx.Message().(*actor.Started); started {
		ctx.Spawn(ChildProps(func() actor.Actor { return &firstMessage{make(chan any, 1)} }))
	}
	if p.panicsAt(ctx.Message()) {
		panic("a bug")
	}
}

// sharedSystem is the actor system of all tests, because creating one takes longer than most tests.
var sharedSystem = sync.OnceValue(func() *System {
	return New(Config{Self: 1, Incarnation: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
})

func TestWatcherGetsTerminatedIfActorPanicsWhileStopping(t *testing.T) {
	for name, panicsAt := range map[string]func(any) bool{
		"while it handles Stopping":             func(m any) bool { _, is := m.(*actor.Stopping); return is },
		"while it handles Stopped":              func(m any) bool { _, is := m.(*actor.Stopped); return is },
		"while it handles the end of its child": func(m any) bool { _, is := m.(*actor.Terminated); return is },
		"at every message after Started":        func(m any) bool { _, started := m.(*actor.Started); return !started },
	} {
		t.Run(name, func(t *testing.T) {
			system := sharedSystem()
			pid := system.Root.Spawn(propsOf(func() actor.Actor { return &panicky{panicsAt} }))
			w := &watcher{watched: pid, ended: make(chan struct{})}
			system.Root.Spawn(propsOf(func() actor.Actor { return w }))
			system.Send(pid, "work")
			system.Stop(pid)
			select {
			case <-w.ended:
			case <-time.After(10 * time.Second):
				t.Fatal("the watcher got no Terminated within 10s, want one when the actor has ended")
			}
		})
	}
}
