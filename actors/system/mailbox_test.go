package system

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// firstMessage is an actor that passes its first message to the test.
type firstMessage struct{ first chan any }

func (f *firstMessage) Receive(ctx actor.Context) {
	select {
	case f.first <- ctx.Message():
	default:
	}
}

func TestActorGetsNoMessageBeforeStarted(t *testing.T) {
	system := sharedSystem()
	const name = "first-message"
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() { // like a link, this goroutine knows only the name of the actor, and may send before the actor exists
		defer close(stopped)
		for {
			if local, there := system.runtime.ProcessRegistry.GetLocal(name); there {
				local.SendUserMessage(system.runtime.NewLocalPID(name), "early")
			}
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	for range 200 {
		first := make(chan any, 1)
		pid, err := system.Root.SpawnNamed(propsOf(func() actor.Actor { return &firstMessage{first} }), name)
		if err != nil {
			t.Fatal(err)
		}
		message := <-first
		if _, ok := message.(*actor.Started); !ok {
			t.Fatalf("first message = %T, want *actor.Started", message)
		}
		if err := system.Root.StopFuture(pid).Wait(); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	<-stopped
}

// runner is an actor that calls each message that is a function.
type runner struct{}

func (runner) Receive(ctx actor.Context) {
	if f, ok := ctx.Message().(func()); ok {
		f()
	}
}

// withRunner calls test with an idle runner, in virtual time.
func withRunner(t *testing.T, test func(t *testing.T, s *System, pid *actor.PID)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		pid, err := s.Spawn("runner", func() actor.Actor { return runner{} })
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		test(t, s, pid)
	})
}

func TestSenderRunsOnlyItsOwnMessageInIdleActor(t *testing.T) {
	withRunner(t, func(t *testing.T, s *System, pid *actor.PID) {
		var handled []int
		proceed := make(chan struct{})
		s.SendAndRun(pid, func() {
			s.Send(pid, func() { <-proceed; handled = append(handled, 2) })
			handled = append(handled, 1)
		})
		s.SendAndRun(pid, func() { handled = append(handled, 3) })
		if !slices.Equal(handled, []int{1}) {
			t.Errorf("messages handled while the second one blocks = %v, want [1]", handled)
		}
		close(proceed)
		synctest.Wait()
		if !slices.Equal(handled, []int{1, 2, 3}) {
			t.Errorf("order of the messages = %v, want [1 2 3]", handled)
		}
	})
}

func TestPanicOnSendersGoroutineStopsOnlyActor(t *testing.T) {
	withRunner(t, func(t *testing.T, s *System, pid *actor.PID) {
		late := func() { t.Error("the actor has handled a message after its panic") }
		s.SendAndRun(pid, func() { s.Send(pid, late); panic("on purpose") })
		s.SendAndRun(pid, late)
		time.Sleep(time.Minute) // the runtime counts dead letters on a timer
		if v, err := s.vitals("runner"); err != nil || v.Running || v.Error != "on purpose" {
			t.Errorf("actor after its panic = %+v, %v; want it stopped, with the reason", v, err)
		}
	})
}

func TestMailboxKeepsOrderOfEachSender(t *testing.T) {
	withRunner(t, func(t *testing.T, s *System, pid *actor.PID) {
		const messages = 2000
		next := make(map[int]int) // without a lock, so that the race detector finds messages that run at the same time
		for sender, send := range []func(*actor.PID, any){s.Send, s.SendAndRun, s.SendAndRun} {
			go func() {
				for i := range messages {
					send(pid, func() {
						if next[sender] == i {
							next[sender]++
						}
					})
				}
			}()
		}
		synctest.Wait()
		if next[0]+next[1]+next[2] != 3*messages {
			t.Errorf("messages that arrived in order, by sender = %v, want %d each", next, messages)
		}
	})
}
