package actors

import (
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
)

// watcher is an actor that watches one actor of another broker. When the watched actor ends, the watcher passes the
// notification to the test.
type watcher struct {
	watched *actor.PID
	reports chan *actor.Terminated
}

// unwatch makes a watcher stop watching.
type unwatch struct{}

func (w *watcher) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		ctx.Watch(w.watched)
	case *unwatch:
		ctx.Unwatch(w.watched)
	case *actor.Terminated:
		w.reports <- m
	}
}

// watch starts a watcher on broker 1 for an actor of broker 2.
func (cl *cluster) watch(name string) (*watcher, *actor.PID) {
	cl.t.Helper()
	from := cl.members[1]
	incarnation, linked := from.sys.Peers.Incarnation(2)
	if !linked {
		cl.t.Fatal("broker 1 has no link to broker 2, want one")
	}
	w := &watcher{watched: actor.NewPID(system.AddressOf(2, incarnation), name), reports: make(chan *actor.Terminated, 10)}
	pid := from.sys.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return w }))
	synctest.Wait()
	return w, pid
}

// expect checks that the watcher has got exactly one notification, with this reason.
func (w *watcher) expect(t *testing.T, why actor.TerminatedReason) {
	t.Helper()
	synctest.Wait()
	select {
	case m := <-w.reports:
		if m.Why != why || !m.Who.Equal(w.watched) {
			t.Errorf("notification = end of %v, reason %v, want end of %v, reason %v", m.Who, m.Why, w.watched, why)
		}
	default:
		t.Errorf("no notification of the end of %v, want one with reason %v", w.watched, why)
	}
	if len(w.reports) > 0 {
		t.Errorf("second notification = %v, want only one", <-w.reports)
	}
}

func TestWatchReportsTheEndOfARemoteActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitReady()
		there := cl.members[2].sys.Root
		idle := actor.PropsFromFunc(func(actor.Context) {})
		spawn := func(name string) *actor.PID {
			pid, err := there.SpawnNamed(idle, name)
			if err != nil {
				t.Fatal(err)
			}
			return pid
		}
		mortal, spared := spawn("mortal"), spawn("spared")
		spawn("resident")

		ofMortal, _ := cl.watch("mortal")
		ofSpared, watching := cl.watch("spared")
		ofResident, _ := cl.watch("resident")
		ofNobody, _ := cl.watch("nobody")
		ofNobody.expect(t, actor.TerminatedReason_NotFound)

		there.Stop(mortal)
		ofMortal.expect(t, actor.TerminatedReason_Stopped)

		cl.members[1].sys.Send(watching, &unwatch{})
		synctest.Wait()
		there.Stop(spared)
		synctest.Wait()
		if len(ofSpared.reports) > 0 || len(ofResident.reports) > 0 {
			t.Errorf("notifications for an actor that is no longer watched = %d, for a running actor = %d, want 0, 0",
				len(ofSpared.reports), len(ofResident.reports))
		}

		cl.kill(2) // without the link, all actors of broker 2 count as ended
		ofResident.expect(t, actor.TerminatedReason_AddressTerminated)
	})
}
