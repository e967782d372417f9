package peer

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// broker is the state of the links to another broker. Links.mu guards all fields except broker.live.
type broker struct {
	id   wire.BrokerID
	live atomic.Pointer[pair] // pair of links that is up, which Send uses; nil if none is up

	// slot has the only pair of links that this broker uses to the other broker, or nil. The pair is up or in its handshake. A new
	// pair can replace the present one if the present one has failed, or if admit allows this.
	slot *pair
	last chan struct{} // pair.done of the latest launched pair; if no pair was launched yet, a closed channel
	lost uint64        // for LinkGreeting.Lost: nonce of the latest pair that was up and has ended; 0 if none

	broken wire.Incarnation // incarnation that has lost its links, but may still run; 0 if there is none

	registered wire.Incarnation   // latest incarnation that a caller passed to SetPeer; 0 if unknown
	latest     wire.Incarnation   // incarnation that was linked last
	former     []wire.Incarnation // incarnations that were linked before broker.latest

	addresses []string
	reached   string             // address at which this broker dialled the latest incarnation; "" if that incarnation dialled
	changed   chan struct{}      // capacity 1; signals a change by SetPeer
	stopDials context.CancelFunc // ends the dialling; nil if SetPeer was not called
}

// maxFormer limits the length of broker.former.
const maxFormer = 16

func newBroker(id wire.BrokerID) *broker {
	b := &broker{id: id, last: make(chan struct{}), changed: make(chan struct{}, 1)}
	close(b.last)
	return b
}

// current returns the pair that is up or in its handshake, or nil.
func (b *broker) current() *pair {
	if b.slot == nil || b.slot.isFailed() {
		return nil
	}
	return b.slot
}

// admit returns why a pair of links cannot replace the present pair, or nil if it can. The parameter "confirmed" is true
// if the other broker has the right to choose the pair, and has chosen p.
//
// If the same incarnation is linked already, the new pair is refused, unless "confirmed" is true or the other broker has lost
// the present pair.
//
// Incarnations have no order, so they do not show which of two processes is newer. The incarnation that the cluster has
// registered can replace any other. An unregistered incarnation is refused in two cases: another incarnation is linked now, or
// another incarnation has replaced it earlier.
func (b *broker) admit(p *pair, confirmed bool) *refusal {
	incarnation := p.remote.Incarnation
	if incarnation != b.registered && slices.Contains(b.former, incarnation) {
		return refuse(reasonFormer, "another process has replaced this process of broker %d: "+
			"stop the replaced process, or restart it if no other process of the broker runs", b.id)
	}
	here := b.current()
	switch {
	case here == nil || here == p:
		return nil
	case here.remote.Incarnation != incarnation:
		if incarnation == b.registered {
			return nil
		}
		return refuse(reasonImpostor, "another process is linked as broker %d: stop one of the two", b.id)
	case confirmed, p.lost == here.nonce:
		return nil
	}
	return refuse(reasonLinked, "broker %d is linked already", b.id)
}

// claim puts a pair into broker.slot if admit allows it. The caller must then launch or abandon the pair.
func (b *broker) claim(p *pair, confirmed bool) *refusal {
	if r := b.admit(p, confirmed); r != nil {
		return r
	}
	if here := b.current(); here != nil && here != p {
		here.fail(errReplaced)
	}
	b.slot = p
	return nil
}

// linked stores which incarnation of the other broker is linked now.
func (b *broker) linked(incarnation wire.Incarnation) {
	b.former = slices.DeleteFunc(b.former, func(r wire.Incarnation) bool { return r == incarnation })
	if b.latest != 0 && b.latest != incarnation {
		b.former = append(b.former, b.latest)
		b.former = b.former[max(0, len(b.former)-maxFormer):]
	}
	b.latest = incarnation
}

// inUse reports whether the state of the broker is still needed.
func (b *broker) inUse() bool {
	select {
	case <-b.last:
		return b.stopDials != nil || b.slot != nil
	default:
		return true // a pair has not ended yet
	}
}

// claim puts a pair into the broker.slot of its broker. It refuses the pair if ctx has ended, for example because ForgetPeer
// has removed the broker.
func (l *Links) claim(ctx context.Context, p *pair, confirmed bool) (*broker, *refusal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil {
		return nil, refuse(reasonClosed, "broker %d has cancelled the handshake", l.self.Broker)
	}
	b := l.brokers[p.remote.Broker]
	if b == nil {
		b = newBroker(p.remote.Broker)
	}
	if r := b.claim(p, confirmed); r != nil {
		return nil, r
	}
	l.brokers[b.id] = b
	return b, nil
}

// admit returns why claim would refuse the pair now, or nil.
func (l *Links) admit(p *pair) *refusal {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b := l.brokers[p.remote.Broker]; b != nil {
		return b.admit(p, false)
	}
	return nil
}

// launch starts a pair that claim has accepted.
func (l *Links) launch(b *broker, p *pair) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.before, b.last = b.last, p.done
	b.linked(p.remote.Incarnation)
	b.broken, b.reached = 0, p.address
	if l.closed {
		p.fail(errClosed)
	}
	l.goroutines.Go(func() { l.run(b, p) })
}

// abandon ends a pair that was not launched.
func (l *Links) abandon(b *broker, p *pair, cause error) {
	p.fail(cause)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.vacate(b, p)
}

// ended removes a pair of links that has ended. wasUp is true if the links were up, which means that LinkUp was called.
func (l *Links) ended(b *broker, p *pair, wasUp bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if wasUp {
		b.lost = p.nonce
		if b.current() == nil {
			b.broken = p.remote.Incarnation
		}
	}
	l.vacate(b, p)
}

// vacate removes a pair from broker.slot and closes pair.done.
func (l *Links) vacate(b *broker, p *pair) {
	if b.slot == p {
		b.slot = nil
	}
	close(p.done)
	if !b.inUse() && l.brokers[b.id] == b {
		delete(l.brokers, b.id)
	}
}
