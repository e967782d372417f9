package actors

import (
	"errors"
	"sync"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// memoryNetwork carries messages between brokers in one test process. As in package peer, two brokers have two
// connections: one for large messages (bulk) and one for all others. Each connection keeps the order of its messages.
// Tests can disconnect brokers, fill the bulk connections, and drop messages.
type memoryNetwork struct {
	mu      sync.Mutex
	brokers map[wire.BrokerID]*memoryLinks           // brokers on the network
	cuts    map[[2]wire.BrokerID]bool                // pairs of disconnected brokers
	work    sync.WaitGroup                           // goroutines that deliver messages
	room    int                                      // maximum number of messages in the queue of a bulk connection
	loses   func(to wire.BrokerID, message any) bool // returns true for a message to drop; may be nil
	loops   loopGuard
}

func newMemoryNetwork() *memoryNetwork {
	return &memoryNetwork{room: memoryQueue, brokers: make(map[wire.BrokerID]*memoryLinks), cuts: make(map[[2]wire.BrokerID]bool)}
}

// memoryLinks has the connections of one broker. It implements system.Links.
type memoryLinks struct {
	net     *memoryNetwork
	self    peer.Identity
	handler peer.Handler                  // receives messages and events; nil before Attach
	gone    bool                          // the broker has left the network
	out     map[wire.BrokerID]*memoryPair // connections to other brokers
}

// memoryPair carries the messages from one broker to another.
type memoryPair struct {
	from, to *memoryLinks
	queue    [2]chan wire.Envelope // queues of the two connections; the second one is for bulk
	ended    chan struct{}         // closed when the brokers are disconnected
	once     sync.Once

	mu    sync.Mutex
	room  int  // maximum number of messages in the bulk queue
	stuck bool // the bulk connection refuses all messages: see setFull
	full  bool // a message was refused, and the sender has not been notified of free space yet
}

const memoryQueue = 10_000

var errCut = errors.New("the link was cut")

// join adds a broker to the network and returns its links. An earlier incarnation of the broker leaves the network.
func (n *memoryNetwork) join(id wire.BrokerID, incarnation wire.Incarnation) *memoryLinks {
	n.leave(id)
	l := &memoryLinks{
		net:  n,
		self: peer.Identity{ClusterID: "cluster", Broker: id, Incarnation: incarnation},
		out:  make(map[wire.BrokerID]*memoryPair),
	}
	n.mu.Lock()
	n.brokers[id] = l
	n.mu.Unlock()
	return l
}

// Attach implements system.Links. It connects the broker to all others.
func (l *memoryLinks) Attach(h peer.Handler) {
	l.net.mu.Lock()
	l.handler = h
	var ups []func()
	for _, other := range l.net.brokers {
		if other != l && other.handler != nil {
			ups = append(ups, l.net.connect(l, other)...)
		}
	}
	l.net.mu.Unlock()
	for _, up := range ups {
		up()
	}
}

// connect connects two brokers. The caller holds the mutex. After releasing it, the caller must call the returned
// functions, which notify both brokers.
func (n *memoryNetwork) connect(a, b *memoryLinks) []func() {
	if a.gone || b.gone || n.cuts[[2]wire.BrokerID{a.self.Broker, b.self.Broker}] || n.cuts[[2]wire.BrokerID{b.self.Broker, a.self.Broker}] || a.out[b.self.Broker] != nil {
		return nil
	}
	var ups []func()
	for _, ends := range [][2]*memoryLinks{{a, b}, {b, a}} {
		from, to := ends[0], ends[1]
		p := &memoryPair{from: from, to: to, ended: make(chan struct{}), room: n.room}
		from.out[to.self.Broker] = p
		ups = append(ups, func() {
			to.handler.LinkUp(from.self)
			for i := range p.queue {
				n.work.Go(func() { p.carry(from.self, i) })
			}
		})
		for i := range p.queue {
			p.queue[i] = make(chan wire.Envelope, memoryQueue)
		}
	}
	return ups
}

// carry delivers the messages of one connection until the brokers are disconnected.
func (p *memoryPair) carry(from peer.Identity, link int) {
	for {
		select {
		case <-p.ended:
			return
		default:
		}
		select {
		case e := <-p.queue[link]:
			p.to.handler.Deliver(from, copyOf(e, from.Broker))
			p.reportRoom()
		case <-p.ended:
			return
		}
	}
}

// reportRoom notifies the sending broker when its bulk connection has free space again after a refused message.
func (p *memoryPair) reportRoom() {
	p.mu.Lock()
	freed := p.full && !p.stuck && len(p.queue[1]) <= p.room/2
	if freed {
		p.full = false
	}
	p.mu.Unlock()
	if freed {
		p.from.handler.LinkRoom(p.to.self)
	}
}

// put adds a message to the queue of a connection. If the queue is full, put returns peer.ErrFull.
func (p *memoryPair) put(link int, e wire.Envelope) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if link == 1 && (p.stuck || len(p.queue[link]) >= p.room) {
		p.full = true
		return peer.ErrFull
	}
	select {
	case p.queue[link] <- e:
		return nil
	default:
		return peer.ErrFull
	}
}

// lose sets the function that decides which messages the network drops: those for which the function returns true. With
// nil, the network drops none.
func (n *memoryNetwork) lose(loses func(to wire.BrokerID, message any) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loses = loses
}

// limitQueues sets the maximum number of messages in the queues of all bulk connections.
func (n *memoryNetwork) limitQueues(room int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.room = room
	for _, l := range n.brokers {
		for _, p := range l.out {
			p.mu.Lock()
			p.room = room
			p.mu.Unlock()
		}
	}
}

// setFull makes the bulk connection from one broker to another refuse all messages, or accept them again.
func (n *memoryNetwork) setFull(from, to wire.BrokerID, stuck bool) {
	n.mu.Lock()
	p := n.brokers[from].out[to]
	n.mu.Unlock()
	p.mu.Lock()
	p.stuck = stuck
	p.mu.Unlock()
	p.reportRoom()
}

// copyOf returns the message as the receiver gets it. Sender and receiver must not share memory, so copyOf copies the
// payload and releases the buffer of the sender.
func copyOf(e wire.Envelope, sender wire.BrokerID) wire.Envelope {
	switch m := e.Message.(type) {
	case *wire.Probe:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Position:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Truncate:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Append:
		c := *m
		c.Sender = sender
		c.Batches = append([]byte{}, m.Batches...)
		c.Buffer = nil
		m.Buffer.Release()
		e.Message = &c
	case *wire.Appended:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.RaftStep:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Propose:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Proposed:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.FetchMetadata:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.MetadataFetched:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Heartbeat:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.HeartbeatReply:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Hint:
		c := *m
		c.Sender = sender
		e.Message = &c
	case *wire.Forward:
		c := *m
		c.Sender = sender
		c.Payload = append([]byte{}, m.Payload...)
		c.Buffer = nil
		m.Buffer.Release()
		e.Message = &c
	case *wire.Forwarded:
		c := *m
		c.Sender = sender
		c.Payload = append([]byte{}, m.Payload...)
		c.Buffer = nil
		m.Buffer.Release()
		e.Message = &c
	}
	return e
}

// Send implements system.Links.
func (l *memoryLinks) Send(to wire.BrokerID, incarnation wire.Incarnation, bulk bool, e wire.Envelope) error {
	l.net.mu.Lock()
	p, loses, admitted := l.out[to], l.net.loses, l.net.loops.admit(e.Message)
	l.net.mu.Unlock()
	if !admitted || loses != nil && loses(to, e.Message) {
		return nil
	}
	if p == nil || p.to.self.Incarnation != incarnation {
		return peer.ErrDown
	}
	link := 0
	if bulk {
		link = 1
	}
	return p.put(link, e)
}

// Queued implements system.Links. It counts messages instead of bytes.
func (l *memoryLinks) Queued(to wire.BrokerID) (queued, limit int) {
	l.net.mu.Lock()
	p := l.out[to]
	l.net.mu.Unlock()
	if p == nil {
		return 0, memoryQueue
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stuck {
		return p.room, p.room
	}
	return len(p.queue[1]), p.room
}

// SetPeer implements system.Links. It does nothing, because this network needs no addresses.
func (*memoryLinks) SetPeer(wire.BrokerID, wire.Incarnation, ...string) {}

// ForgetPeer implements system.Links.
func (*memoryLinks) ForgetPeer(wire.BrokerID) {}

// leave simulates the death of a broker's process: its connections break, and the other brokers are notified that this
// broker refuses new connections.
func (n *memoryNetwork) leave(id wire.BrokerID) {
	n.mu.Lock()
	l := n.brokers[id]
	if l == nil {
		n.mu.Unlock()
		return
	}
	l.gone = true
	delete(n.brokers, id)
	var notify []func()
	for other := range l.out {
		notify = append(notify, n.disconnect(l, n.brokers[other])...)
		if survivor := n.brokers[other]; survivor != nil {
			notify = append(notify, func() { survivor.handler.Refused(id, l.self.Incarnation) })
		}
	}
	n.mu.Unlock()
	for _, f := range notify {
		f()
	}
}

// disconnect disconnects two brokers. The caller holds the mutex. After releasing it, the caller must call the returned
// functions, which notify both brokers.
func (n *memoryNetwork) disconnect(a, b *memoryLinks) []func() {
	if b == nil || a.out[b.self.Broker] == nil {
		return nil
	}
	var downs []func()
	for _, ends := range [][2]*memoryLinks{{a, b}, {b, a}} {
		from, to := ends[0], ends[1]
		p := from.out[to.self.Broker]
		delete(from.out, to.self.Broker)
		p.once.Do(func() { close(p.ended) })
		if !to.gone {
			downs = append(downs, func() { to.handler.LinkDown(from.self, errCut) })
		}
	}
	return downs
}

// cut disconnects two brokers until heal is called.
func (n *memoryNetwork) cut(a, b wire.BrokerID) {
	n.mu.Lock()
	n.cuts[[2]wire.BrokerID{a, b}] = true
	var downs []func()
	if l := n.brokers[a]; l != nil {
		downs = n.disconnect(l, n.brokers[b])
	}
	n.mu.Unlock()
	for _, down := range downs {
		down()
	}
}

// heal connects two brokers again after cut.
func (n *memoryNetwork) heal(a, b wire.BrokerID) {
	n.mu.Lock()
	delete(n.cuts, [2]wire.BrokerID{a, b})
	delete(n.cuts, [2]wire.BrokerID{b, a})
	var ups []func()
	if x, y := n.brokers[a], n.brokers[b]; x != nil && y != nil && x.handler != nil && y.handler != nil {
		ups = n.connect(x, y)
	}
	n.mu.Unlock()
	for _, up := range ups {
		up()
	}
}

// end waits for the goroutines of the network, and reports a busy loop. All brokers must have left.
func (n *memoryNetwork) end(t *testing.T) {
	t.Helper()
	n.mu.Lock()
	left, loop := len(n.brokers), n.loops.err
	n.mu.Unlock()
	if loop != nil {
		t.Error(loop)
	}
	if left > 0 {
		t.Errorf("brokers on the network at the end of the test = %d, want 0", left)
	}
	n.work.Wait()
}
