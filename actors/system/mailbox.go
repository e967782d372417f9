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
	dispatcher actor.Dispatcher

	mu        sync.Mutex
	system    queue // messages of the runtime, such as actor.Stop
	user      queue
	busy      bool // a goroutine delivers messages, or the mailbox is not started yet
	suspended bool // the actor has panicked, and gets only messages of the runtime
}

func newMailbox() actor.Mailbox { return &mailbox{busy: true} }

// runHere wraps a message of System.SendAndRun.
type runHere struct{ message any }

// RegisterHandlers implements actor.Mailbox. The runtime calls it once, before Start, with the context of the actor.
func (m *mailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	m.invoker, m.dispatcher = invoker, dispatcher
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
		m.system.messages = slices.Insert(m.system.messages, m.system.head, message)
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

// unlockAndSchedule unlocks the mailbox, and starts a goroutine if messages wait for an idle actor.
func (m *mailbox) unlockAndSchedule() {
	start := !m.busy && m.system.len()+m.user.len() > 0
	m.busy = m.busy || start
	m.mu.Unlock()
	if start {
		m.dispatcher.Schedule(m.deliver)
	}
}

// deliver passes messages to the actor until there are none. Now and then, it lets other goroutines run.
func (m *mailbox) deliver() {
	for {
		for range m.dispatcher.Throughput() {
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

// queue has messages in the order of their arrival.
type queue struct {
	messages []any
	head     int // index of the oldest message
}

// keptMessages is the largest capacity that an empty queue keeps.
const keptMessages = 64

func (q *queue) len() int { return len(q.messages) - q.head }

func (q *queue) push(message any) { q.messages = append(q.messages, message) }

func (q *queue) pop() any {
	message := q.messages[q.head]
	q.messages[q.head] = nil
	q.head++
	switch {
	case q.len() == 0 && cap(q.messages) > keptMessages:
		*q = queue{}
	case q.head >= q.len(): // at least half of the slice is unused
		q.messages, q.head = slices.Delete(q.messages, 0, q.head), 0
	}
	return message
}
