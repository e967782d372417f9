package system

import (
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

// dispatcher runs the actors of one broker that have messages. The runtime would start a goroutine for each of them, which costs
// more than most messages. Here, a goroutine that has finished with one actor goes on with the next. So the actors that one
// fsync or one read from a link has woken run in a row, and their messages to another broker share a write.
//
// No actor waits for another one, whose disk may hang: as long as an actor is ready, a spare goroutine is about to start.
type dispatcher struct {
	mu    sync.Mutex
	ready queue[*mailbox]
	spare bool // a goroutine was started, and has not called next yet
}

// ReplicaPrefix begins the name of each replica actor.
const ReplicaPrefix = "replica/"

func (s *System) dispatcherOf(pid *actor.PID) *dispatcher {
	if strings.HasPrefix(pid.Id, ReplicaPrefix) {
		return &s.replicas
	}
	return &s.others
}

// actorsInRow is the number of actors after which a goroutine ends, so that the goroutines that they have woken can run.
const actorsInRow = 128

// schedule makes a goroutine deliver the messages in m.
func (d *dispatcher) schedule(m *mailbox) {
	d.mu.Lock()
	d.ready.push(m)
	d.unlockAndStartSpare()
}

func (d *dispatcher) unlockAndStartSpare() {
	start := !d.spare && d.ready.len() > 0
	d.spare = d.spare || start
	d.mu.Unlock()
	if start {
		go d.run()
	}
}

func (d *dispatcher) run() {
	for i := range actorsInRow {
		m := d.next(i == 0)
		if m == nil {
			return
		}
		growStack(0)
		m.deliver()
	}
}

// next removes the mailbox that has been ready for the longest time. It returns nil if there is none.
func (d *dispatcher) next(wasSpare bool) *mailbox {
	d.mu.Lock()
	defer d.unlockAndStartSpare()
	if wasSpare {
		d.spare = false
	}
	if d.ready.len() == 0 {
		return nil
	}
	return d.ready.pop()
}

// stackBytes is the stack that most messages need. A stack that grows in several steps while the actor handles a message copies all
// frames in each step. That would take almost half of the CPU time of an idle broker.
const stackBytes = 12 << 10

// growStack makes the stack of this goroutine grow by stackBytes. The runtime makes room for the array when the function begins,
// whether or not the array is used. So the caller passes 0, and the function never uses the array.
//
//go:noinline
func growStack(used int) (sum byte) {
	if used > 0 {
		var space [stackBytes]byte
		for i := range used {
			space[i%stackBytes] += byte(i)
		}
		sum = space[used%stackBytes]
	}
	return sum
}
