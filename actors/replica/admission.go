package replica

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/wire"
)

// admission is the admission control of a partition. It limits the bytes in flight, and keeps a list of every
// Produce without an answer. When the replica actor stops, the messages in its mailbox are lost. So the admission control
// answers the producers of these messages.
//
// Several goroutines use the same admission, so it has a mutex:
//
//	connections     admit()
//	coordinators    admitNow()
//	replica actor   leave()
//	topic actor     open(), refuse()
//	broker actor    refuse()
type admission struct {
	mu       sync.Mutex
	changed  sync.Cond // signaled when there is room, or when the state has changed
	state    admissionState
	why      error           // the answer to producers while state is admissionRefuses
	hint     wire.LeaderHint // the leader that this answer names, or NoHint
	pid      *actor.PID      // the replica actor while state is admissionOpen
	inFlight int64           // bytes
	limit    int64
	first    produceMsg // sentinel of the ring of messages without an answer

	onState func() // called after each change of state; or nil
}

type admissionState int8

const (
	admissionWaits admissionState = iota // the first replica actor is still opening its log: producers wait
	admissionOpen
	admissionRefuses
)

func (a *admission) init(limit int64) {
	a.changed.L = &a.mu
	a.limit = limit
	a.first.next, a.first.prev = &a.first, &a.first
}

// produceMsg carries a Produce to the replica actor, which keeps the message until it can answer.
type produceMsg struct {
	*wire.Produce
	admission   *admission
	bytes       int64
	base        wire.Offset // offset of the first record, once appended
	coordinated             // zero for the batch of a client
	prev, next  *produceMsg // in the ring of its admission; nil once answered
}

// coordinated has the fields of a produceMsg that only coordinators set. The leader answers the batches of
// coordinators only once they are committed.
type coordinated struct {
	trusted bool             // the message is from a coordinator
	epoch   wire.LeaderEpoch // only the leader of this epoch may append the batch; NoEpoch: any leader
	// enlists is the producer whose transaction must include the partition (see Partitions.Enlist). A message with this
	// field has no batch.
	enlists *wire.ProducerIdentity
	// mirroredFrom is the log end that the batches of a mirror continue (see Partitions.AppendMirrored), or nil.
	mirroredFrom *wire.Offset
	// If the field "urgent" is set, the message is admitted even if too many bytes are in flight. The field is set for messages without a
	// batch. It is also set for transaction markers, because consumers wait for them.
	urgent bool
}

var produceMsgs = sync.Pool{New: func() any { return new(produceMsg) }}

// admit takes ownership of p. It returns the message for the replica actor, and the address of that actor. It waits while
// the first replica actor opens its log, and while too many bytes are in flight. If nothing is in flight, it admits even a
// batch that is larger than the limit. While the partition refuses producers, admit answers p itself and returns nil.
func (a *admission) admit(p *wire.Produce) (*produceMsg, *actor.PID) {
	bytes := int64(len(p.Batches))
	a.mu.Lock()
	for a.state == admissionWaits || a.state == admissionOpen && a.inFlight > 0 && a.inFlight+bytes > a.limit {
		a.changed.Wait()
	}
	if a.state == admissionRefuses {
		why, hint := a.why, a.hint
		a.mu.Unlock()
		p.Buffer.Release()
		p.Done.ProduceDone(p.Slot, refused(why, hint))
		return nil, nil
	}
	m, pid := a.add(p), a.pid
	a.mu.Unlock()
	return m, pid
}

// add creates the message for p and adds it to the ring. The caller holds the mutex.
func (a *admission) add(p *wire.Produce) *produceMsg {
	m := produceMsgs.Get().(*produceMsg)
	m.Produce, m.admission, m.bytes = p, a, int64(len(p.Batches))
	m.prev, m.next = a.first.prev, &a.first
	m.prev.next, m.next.prev = m, m
	a.inFlight += m.bytes
	return m
}

// admitNow is like admit, for coordinators. It never waits, since coordinators are actors: if too many bytes are in
// flight, p gets an error.
func (a *admission) admitNow(p *wire.Produce, from coordinated) (*produceMsg, *actor.PID) {
	a.mu.Lock()
	refusal := refused(wire.NotLeaderOrFollower, wire.NoHint)
	switch {
	case a.state != admissionOpen:
	case a.inFlight > 0 && a.inFlight+int64(len(p.Batches)) > a.limit && !from.urgent:
		refusal.Err = wire.ThrottlingQuotaExceeded
	default:
		m, pid := a.add(p), a.pid
		m.coordinated = from
		a.mu.Unlock()
		return m, pid
	}
	a.mu.Unlock()
	p.Buffer.Release()
	p.Done.ProduceDone(p.Slot, refusal)
	return nil, nil
}

// leave removes m from the ring. It returns false if m has been answered already.
func (a *admission) leave(m *produceMsg) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.next == nil {
		return false
	}
	m.prev.next, m.next.prev = m.next, m.prev
	m.prev, m.next = nil, nil
	a.inFlight -= m.bytes
	a.changed.Broadcast()
	return true
}

// answer replies to m, unless m got its reply from refuse already. Only the replica actor calls answer.
func (m *produceMsg) answer(reply wire.ProduceReply) {
	if !m.admission.leave(m) {
		return // another goroutine may still read m in refuse, so m does not return to the pool
	}
	p := m.Produce
	*m = produceMsg{}
	produceMsgs.Put(m)
	p.Done.ProduceDone(p.Slot, reply)
}

// open makes the partition accept producers. Their messages go to the replica actor with this pid.
func (a *admission) open(pid *actor.PID) {
	a.mu.Lock()
	a.state, a.pid = admissionOpen, pid
	a.changed.Broadcast()
	a.mu.Unlock()
	a.stateChanged()
}

func (a *admission) stateChanged() {
	if a.onState != nil {
		a.onState()
	}
}

// refuse answers all waiting producers with an error. New producers get the same answer until the next call of open.
func (a *admission) refuse(why error, hint wire.LeaderHint) {
	a.mu.Lock()
	a.state, a.why, a.hint, a.pid = admissionRefuses, why, hint, nil
	var waiting []*produceMsg
	for m := a.first.next; m != &a.first; {
		next := m.next
		m.prev, m.next = nil, nil
		waiting = append(waiting, m)
		m = next
	}
	a.first.next, a.first.prev = &a.first, &a.first
	a.inFlight = 0
	a.changed.Broadcast()
	a.mu.Unlock()
	a.stateChanged()
	for _, m := range waiting {
		m.Done.ProduceDone(m.Slot, refused(why, hint))
	}
}

// address returns the replica actor that accepts batches, or nil.
func (a *admission) address() *actor.PID {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pid
}

// reason returns why this broker does not lead the partition, and the broker that may lead it.
func (a *admission) reason() (wire.LeaderHint, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.state == admissionRefuses {
		return a.hint, a.why
	}
	return wire.NoHint, wire.NotLeaderOrFollower
}
