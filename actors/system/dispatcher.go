package system

import "github.com/asynkron/protoactor-go/actor"

// dispatcher runs an actor on a new goroutine when messages arrive in its empty mailbox, as the runtime does by
// default. But it first makes the stack of the goroutine large enough for most messages. Otherwise the stack would grow in
// several steps while the actor handles the message, and each step copies all frames. Without this dispatcher, the copying
// took almost half of the CPU time of an idle broker.
type dispatcher struct{ actor.Dispatcher }

var roomy = dispatcher{actor.NewDefaultDispatcher(300)}

// Schedule implements actor.Dispatcher.
func (dispatcher) Schedule(run func()) {
	go func() {
		growStack(0)
		run()
	}()
}

// stackBytes is the stack that most messages need.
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
