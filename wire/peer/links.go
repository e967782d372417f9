package peer

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Links are the links of one broker to all other brokers.
type Links struct {
	self    Identity
	cfg     Config
	dialer  Dialer
	log     *slog.Logger
	metrics *Metrics
	now     func() time.Time
	handler Handler
	logged  onceSet

	life       context.Context // ends with Close
	end        context.CancelFunc
	goroutines sync.WaitGroup

	mu       sync.RWMutex
	closed   bool
	brokers  map[wire.BrokerID]*broker
	arrivals map[arrivalKey]*arrival
}

// New returns the links of one broker. The parameter "self" describes this broker. Call Attach before all other methods.
func New(self Identity, cfg Config, dialer Dialer, log *slog.Logger, metrics *Metrics, now func() time.Time) *Links {
	life, end := context.WithCancel(context.Background())
	return &Links{
		self: self, cfg: cfg.complete(), dialer: dialer, log: log, metrics: metrics.complete(), now: now, life: life, end: end,
		brokers: make(map[wire.BrokerID]*broker), arrivals: make(map[arrivalKey]*arrival),
	}
}

// Attach sets the handler of the links. Call it once, before Serve and SetPeer.
func (l *Links) Attach(h Handler) { l.handler = h }

// SetPeer sets the addresses of a broker, and from then on keeps this broker linked to it. The dialler tries the addresses in turn. The
// incarnation is the one that the cluster has registered, or 0 if it is unknown.
func (l *Links) SetPeer(id wire.BrokerID, incarnation wire.Incarnation, addresses ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || id == l.self.Broker {
		return
	}
	b := l.brokers[id]
	if b == nil {
		b = newBroker(id)
		l.brokers[id] = b
	}
	if b.stopDials != nil && slices.Equal(b.addresses, addresses) && (incarnation == 0 || incarnation == b.registered) {
		return
	}
	b.addresses = slices.Clone(addresses)
	if incarnation != 0 {
		b.registered = incarnation
	}
	if b.stopDials != nil {
		select {
		case b.changed <- struct{}{}:
		default:
		}
		return
	}
	var life context.Context
	life, b.stopDials = context.WithCancel(l.life)
	l.goroutines.Go(func() { l.keep(life, b) })
}

// ForgetPeer ends the links to a broker and stops dialling it. That broker may still dial this broker.
func (l *Links) ForgetPeer(id wire.BrokerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.brokers[id]
	if b == nil {
		return
	}
	if b.stopDials != nil {
		b.stopDials()
		b.stopDials = nil
	}
	if b.slot != nil {
		b.slot.fail(errForgotten)
	}
	if !b.inUse() {
		delete(l.brokers, id)
	}
}

// Send queues a message for one incarnation of a broker, on the bulk link or on the control link. Incarnation 0 stands for any
// incarnation. Send never blocks. After an error the caller still owns the buffers in e.
//
// The error is ErrDown if there is no link to the incarnation, ErrTooLarge if the message is above the size limit of the link,
// and ErrFull if the queue is full. After ErrFull, Links calls Handler.LinkRoom when there is room again.
func (l *Links) Send(to wire.BrokerID, incarnation wire.Incarnation, bulk bool, e wire.Envelope) error {
	p := l.live(to)
	if p == nil || incarnation != 0 && incarnation != p.remote.Incarnation {
		return ErrDown
	}
	return p.send(bulk, e, l.metrics)
}

// Queued returns the number of bytes that wait on the bulk link to a broker, and the limit of this number.
func (l *Links) Queued(to wire.BrokerID) (bytes, limit int) {
	if p := l.live(to); p != nil {
		bytes = p.bulk.queue.queued()
	}
	return bytes, l.cfg.BulkQueueBytes
}

// live returns the pair of links to a broker, or nil if the links are not up.
func (l *Links) live(id wire.BrokerID) *pair {
	l.mu.RLock()
	b := l.brokers[id]
	l.mu.RUnlock()
	if b == nil {
		return nil
	}
	return b.live.Load()
}

// Close ends all links and waits for their goroutines. After it has returned nil, the handler gets no more calls.
func (l *Links) Close(ctx context.Context) error {
	l.mu.Lock()
	l.closed = true
	l.end()
	for _, b := range l.brokers {
		if b.slot != nil {
			b.slot.fail(errClosed)
		}
	}
	l.mu.Unlock()
	done := make(chan struct{})
	go func() {
		l.goroutines.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// enter registers a goroutine for which Close waits. It returns false after Close.
func (l *Links) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.goroutines.Add(1)
	return true
}
