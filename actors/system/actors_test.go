package system

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// busy is an actor that works on its first text message until a channel is closed.
type busy struct{ free <-chan struct{} }

func (b *busy) Receive(ctx actor.Context) {
	if _, work := ctx.Message().(string); work {
		<-b.free
	}
}

func (s *System) vitals(name string) (Vitals, error) {
	for _, v := range s.Actors() {
		if v.Name == name {
			return v, nil
		}
	}
	return Vitals{}, errors.New("no such actor")
}

func TestSystemListsMailboxesAndFailuresOfActors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system, free := New(Config{Self: 1, Incarnation: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)}), make(chan struct{})
		defer func() {
			if err := system.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		spawn := func() *actor.PID {
			pid, err := system.Spawn("busy", func() actor.Actor { return &busy{free} })
			if err != nil {
				t.Fatal(err)
			}
			return pid
		}
		pid := spawn()
		for range 5 {
			system.Send(pid, "work")
		}
		synctest.Wait()
		if v, err := system.vitals("busy"); err != nil || !v.Running || v.Messages != 4 {
			t.Errorf("actor that handles the first of 5 messages = %+v, %v, want 4 messages in its mailbox", v, err)
		}
		close(free)
		system.Send(pid, &KillActor{})
		synctest.Wait()
		down, err := system.vitals("busy")
		if err != nil || down.Running || down.Error != "killed on request" || !down.FailedAt.Equal(time.Now()) || down.Restarts != 0 {
			t.Errorf("failed actor = %+v, %v, want the error with its time, and no restart yet", down, err)
		}
		pid = spawn()
		if again, _ := system.vitals("busy"); !again.Running || again.Restarts != 1 || again.Error != down.Error {
			t.Errorf("actor after its failure = %+v, want it running after 1 restart, with the error", again)
		}
		system.Stop(pid)
		synctest.Wait()
		if v, err := system.vitals("busy"); err == nil {
			t.Errorf("actor that was stopped on purpose = %+v, want none", v)
		}
	})
}

func TestSystemRemembersOnlyNewestFailures(t *testing.T) {
	now := time.Unix(0, 0)
	s := &System{Config: Config{Now: func() time.Time { now = now.Add(time.Second); return now }, Logger: slog.New(slog.DiscardHandler)}}
	for i := range maxFailures + 10 {
		s.RecordFailure(fmt.Sprint("actor-", i), strings.Repeat("é", maxFailureBytes))
	}
	if all := s.Actors(); len(all) != maxFailures {
		t.Errorf("remembered failures = %d, want %d", len(all), maxFailures)
	}
	if _, err := s.vitals("actor-9"); err == nil {
		t.Error("the list of failures has the old failure of actor-9, want only the newest failures")
	}
	if v, err := s.vitals("actor-10"); err != nil || v.Error != strings.Repeat("é", maxFailureBytes/2)+"..." {
		t.Errorf("failure = %+v, %v, want the beginning of the error text", v, err)
	}
}
