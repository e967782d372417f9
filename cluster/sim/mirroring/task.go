package mirroring

import (
	"fmt"
	"iter"
	"runtime/debug"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
)

// task is a function that can wait in simulated time. It is a coroutine, so only one task or event runs at a time.
type task struct {
	*World
	process *play.Process
	resume  func()
	yield   func(struct{}) bool
}

// ended unwinds a task at the end of a run.
type ended struct{}

// spawn starts a task. The task runs until it returns, or its process dies. The process can be nil.
func (w *World) spawn(process *play.Process, run func(*task)) {
	t := &task{World: w, process: process}
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if cause := recover(); cause != nil && cause != (ended{}) {
				panic(fmt.Errorf("%v\n%s", cause, debug.Stack()))
			}
		}()
		t.yield = yield
		run(t)
	})
	t.resume, w.stops = func() { next() }, append(w.stops, stop)
	w.At(0, process, t.resume)
}

func (t *task) sleep(d time.Duration) {
	if t.At(d, t.process, t.resume); !t.yield(struct{}{}) {
		panic(ended{})
	}
}

// idle is the pause between two actions of a client.
func (t *task) idle() { t.sleep(t.Between(0, 1500*time.Millisecond)) }

const requestTimeout = 3 * time.Second

// delay returns how long a message takes. That can be longer than its sender waits.
func (w *World) delay() time.Duration {
	if w.FaultOccurs(w.profile.Late, 4) {
		return w.Between(0, pick(w.Random, time.Second, 3*requestTimeout))
	}
	return w.Between(time.Millisecond, 20*time.Millisecond)
}

// ask sends a request, and waits for the answer. A request can take effect after its timeout, and after the sender's death.
func ask[R any](t *task, handle func() R) (none R, answered bool) {
	var answer R
	there, back := t.delay(), t.delay()
	if t.FaultOccurs(t.profile.Lossy, 3) {
		back = requestTimeout
	} else {
		t.At(there, nil, func() { answer = handle() })
	}
	if t.sleep(min(there+back, requestTimeout)); there+back >= requestTimeout {
		t.stats.Timeouts++
		return none, false
	}
	return answer, true
}

// askSource is like ask, but gets no answer while this cluster cannot reach the source.
func askSource[R any](t *task, handle func() R) (none R, answered bool) {
	if t.Now() < t.source.unreachableUntil {
		t.sleep(time.Second)
		return none, false
	}
	return ask(t, handle)
}
