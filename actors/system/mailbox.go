package system

import (
	"runtime"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

// mailbox is the mailbox of every actor. Like the runtime's own mailbox, it is unbounded, delivers one message at a time, and
// delivers the runtime's messages before all others. There are two differences:
//
//   - The sender can lend its goroutine to an idle actor (System.SendAndRun).
//   - actor.Started is always the first message. The runtime publishes an actor's name before it sends Started, so a message from
//     another broker can arrive earlier.
type mailbox struct {
	invoker    actor.MessageInvoker
	dispatcher *dispatcher // set by the System when it handles actorSpawned

	mu        sync.Mutex
	system    queue[any] // messages of the runtime, such as actor.Stop
	user      queue[any]
	busy      bool // a goroutine delivers messages, or the mailbox is not started yet
	suspended bool // the actor has panicked, and gets only messages of the runtime
}

func newMailbox() actor.Mailbox { return &mailbox{busy: true} }

// runHere wraps a message of System.SendAndRun.
type runHere struct{ message any }

// RegisterHandlers implements actor.Mailbox. The runtime calls it once, before Start, with the context of the actor.
func (m *mailbox) RegisterHandlers(invoker actor.MessageInvoker, _ actor.Dispatcher) {
	m.invoker = invoker
	if ctx, ok := invoker.(actor.Context); ok {
		ctx.ActorSystem().EventStream.Publish(&actorSpawned{ctx.Self(), m})
	}
}

// Start implements actor.Mailbox. The runtime calls it after it has posted actor.Started.
func (m *mailbox) Start() { m.release() }

// PostUserMessage implements actor.Mailbox.
func (m *mailbox) PostUserMessage(message any) {
	here, mayRun := message.(runHere)
	if mayRun {
		message = here.message
	}
	m.mu.Lock()
	if !mayRun || m.busy || m.suspended {
		m.user.push(message)
		m.unlockAndSchedule()
		return
	}
	m.busy = true // the queues are empty, so the message overtakes no other
	m.mu.Unlock()
	m.invoke(message, false)
	m.release()
}

// PostSystemMessage implements actor.Mailbox.
func (m *mailbox) PostSystemMessage(message any) {
	m.mu.Lock()
	if _, first := message.(*actor.Started); first {
		m.system.items = slices.Insert(m.system.items, m.system.head, message)
	} else {
		m.system.push(message)
	}
	m.unlockAndSchedule()
}

// UserMessageCount implements actor.Mailbox.
func (m *mailbox) UserMessageCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.user.len()
}

// release ends the caller's use of the actor. Another goroutine delivers the messages that have arrived meanwhile.
func (m *mailbox) release() {
	m.mu.Lock()
	m.busy = false
	m.unlockAndSchedule()
}

// unlockAndSchedule unlocks the mailbox, and passes it to the dispatcher if messages wait for an idle actor.
func (m *mailbox) unlockAndSchedule() {
	start := !m.busy && m.system.len()+m.user.len() > 0
	m.busy = m.busy || start
	m.mu.Unlock()
	if start {
		m.dispatcher.schedule(m)
	}
}

// messagesInRow is the number of messages after which an actor lets other goroutines run.
const messagesInRow = 300

// deliver passes messages to the actor until there are none.
func (m *mailbox) deliver() {
	for {
		for range messagesInRow {
			message, system, ok := m.next()
			if !ok {
				return
			}
			m.invoke(message, system)
		}
		runtime.Gosched()
	}
}

// next removes the next message for the actor. If there is none, the actor becomes idle.
func (m *mailbox) next() (message any, system, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.system.len() > 0 {
		switch message := m.system.pop(); message.(type) {
		case *actor.SuspendMailbox:
			m.suspended = true
		case *actor.ResumeMailbox:
			m.suspended = false
		default:
			return message, true, true
		}
	}
	if m.suspended || m.user.len() == 0 {
		m.busy = false
		return nil, false, false
	}
	return m.user.pop(), false, true
}

// invoke lets the actor handle one message. A panic goes to the actor's supervisor, and not to the caller.
func (m *mailbox) invoke(message any, system bool) {
	defer func() {
		if reason := recover(); reason != nil {
			m.invoker.EscalateFailure(reason, message)
		}
	}()
	if system {
		m.invoker.InvokeSystemMessage(message)
	} else {
		m.invoker.InvokeUserMessage(message)
	}
}

// queue has items in the order of their arrival.
type queue[T any] struct {
	items []T
	head  int // index of the oldest item
}

// keptItems is the largest capacity that an empty queue keeps.
const keptItems = 64

func (q *queue[T]) len() int { return len(q.items) - q.head }

func (q *queue[T]) push(item T) { q.items = append(q.items, item) }

func (q *queue[T]) pop() T {
	item := q.items[q.head]
	q.items[q.head] = *new(T)
	q.head++
	switch {
	case q.len() == 0 && cap(q.items) > keptItems:
		*q = queue[T]{}
	case q.head >= q.len(): // at least half of the slice is unused
		q.items, q.head = slices.Delete(q.items, 0, q.head), 0
	}
	return item
}
