package system

import (
	"runtime"
	"runtime/metrics"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"
)

// idleRunners starts more runners than one goroutine runs in a row.
func idleRunners(t *testing.T, s *System) []*actor.PID {
	t.Helper()
	pids := make([]*actor.PID, 3*actorsInRow)
	for i := range pids {
		var err error
		if pids[i], err = s.Spawn(ReplicaPrefix+strconv.Itoa(i), func() actor.Actor { return runner{} }); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
	return pids
}

func TestActorsThatHangHoldUpNoOthers(t *testing.T) {
	withRunner(t, func(t *testing.T, s *System, _ *actor.PID) {
		var begun atomic.Int64
		pids, disk := idleRunners(t, s), make(chan struct{})
		defer close(disk)
		for _, pid := range pids {
			s.Send(pid, func() { begun.Add(1); <-disk })
		}
		synctest.Wait()
		if got := int(begun.Load()); got != len(pids) {
			t.Errorf("actors that have got their message = %d, want %d", got, len(pids))
		}
	})
}

func TestOtherActorsDoNotQueueBehindReplicas(t *testing.T) {
	withRunner(t, func(t *testing.T, s *System, other *actor.PID) {
		var handled atomic.Int64
		pids := idleRunners(t, s)
		s.replicas.spare = true // as if the spare goroutine got no CPU time
		defer s.replicas.run()
		for _, pid := range append(pids, other) {
			s.Send(pid, func() { handled.Add(1) })
		}
		synctest.Wait()
		if got := handled.Load(); got != 1 {
			t.Errorf("messages handled while the replicas wait = %d, want 1", got)
		}
	})
}

func TestActorsThatAreReadyTogetherShareGoroutines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // an idle core would take each actor at once
	created := func() int {
		sample := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
		metrics.Read(sample)
		return int(sample[0].Value.Uint64())
	}
	withRunner(t, func(t *testing.T, s *System, _ *actor.PID) {
		var handled atomic.Int64
		pids := idleRunners(t, s)
		before := created()
		for _, pid := range pids {
			s.Send(pid, func() { handled.Add(1) })
		}
		synctest.Wait()
		if got, goroutines := int(handled.Load()), created()-before; got != len(pids) || goroutines > len(pids)/4 {
			t.Errorf("%d actors ran on %d goroutines, want %d on at most %d", got, goroutines, len(pids), len(pids)/4)
		}
	})
}
