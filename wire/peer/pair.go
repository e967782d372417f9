package peer

import (
	"errors"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// pair is the two links to a broker, which begin and end together.
type pair struct {
	remote Identity
	nonce  uint64 // identifies the pair; chosen by the broker that dialled
	lost   uint64 // nonce of an earlier pair that the other broker has lost; 0 if there is none, or if this broker dialled

	address string // address that was dialled; "" if the other broker dialled

	control, bulk *link

	before <-chan struct{} // closed when the previous pair has ended; set by launch
	done   chan struct{}   // closed when the pair has ended completely
	uptime time.Duration   // time for which the links were up; set before pair.done is closed

	once   sync.Once
	failed chan struct{} // closed by fail
	cause  error         // first error; set before pair.failed is closed
}

// The reasons why a pair ends, besides errors of its connections.
var (
	errReplaced  = errors.New("replaced by a newer pair of links")
	errForgotten = errors.New("the broker is not registered in the cluster any more")
	errClosed    = errors.New("this broker has closed all its links")
)

func (l *Links) newPair(remote Identity, nonce, lost uint64, control, bulk *conn) *pair {
	p := &pair{remote: remote, nonce: nonce, lost: lost, done: make(chan struct{}), failed: make(chan struct{})}
	p.control, p.bulk = l.newLink(p, control, false), l.newLink(p, bulk, true)
	return p
}

// fail ends both links. Only the first call sets the cause.
func (p *pair) fail(cause error) {
	p.once.Do(func() {
		p.cause = cause
		close(p.failed)
		for _, k := range []*link{p.control, p.bulk} {
			k.queue.close()
			k.conn.close()
		}
	})
}

func (p *pair) isFailed() bool {
	select {
	case <-p.failed:
		return true
	default:
		return false
	}
}

// send queues a message on one of the links.
func (p *pair) send(bulk bool, e wire.Envelope, metrics *Metrics) error {
	k := p.control
	if bulk {
		k = p.bulk
	}
	err := k.queue.put(e)
	switch {
	case err == nil:
		metrics.sent[e.Message.Kind()].Inc()
	case errors.Is(err, ErrFull):
		k.full.Inc()
	}
	return err
}

// run runs a launched pair until it ends. It first waits for the end of the previous pair, so that LinkDown for the previous
// pair comes before LinkUp for this one.
func (l *Links) run(b *broker, p *pair) {
	<-p.before
	if p.isFailed() {
		l.ended(b, p, false)
		return
	}
	l.logged.forget(b.id)
	began := l.now()
	l.metrics.Up.Inc()
	b.live.Store(p)
	l.handler.LinkUp(p.remote)
	var ends sync.WaitGroup
	for _, k := range []*link{p.control, p.bulk} {
		for _, work := range []func() error{k.read, k.write} {
			ends.Go(func() {
				if err := work(); err != nil {
					p.fail(k.cause(err))
				}
			})
		}
	}
	ends.Wait()
	p.uptime = l.now().Sub(began)
	b.live.Store(nil)
	l.metrics.Up.Dec()
	p.control.queue.drop()
	p.bulk.queue.drop()
	l.handler.LinkDown(p.remote, p.cause)
	l.ended(b, p, true)
}
