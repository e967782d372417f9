package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// acceptor accepts the connections of a port that several protocols share. A connection is silent until its first
// bytes show its protocol.
type acceptor struct {
	listener  retryingListener
	limit     *openLimit
	limits    *portLimits // further limits for clients, or nil
	maxSilent int         // limit of silent connections, which are also counted as open
	refused   func()      // called for each connection that a limit forbids, or nil
	// excess returns 0 if a connection may be served. If the host connects too often, excess returns how long to hold the
	// connection before it is closed. The field is nil if there is no such limit.
	excess func(host string) time.Duration

	mu      sync.Mutex
	closed  bool
	waiting map[net.Conn]struct{}    // the silent connections
	held    map[net.Conn]*time.Timer // connections that are closed when their timers fire
	serving sync.WaitGroup
}

// openLimit limits the open connections of one or several ports. The acceptors close further connections.
type openLimit struct {
	max  func() int
	open atomic.Int64
}

// enter counts the connection of a host, or returns false if too many are open. The limit is higher for clients on the
// broker's machine. So an operator can still connect from this machine when other clients have reached the normal limit.
func (l *openLimit) enter(host string) bool {
	limit := l.max()
	if wire.IsLoopback(host) {
		limit += min(limit/10, maxLocalReserve)
	}
	if l.open.Add(1) <= int64(limit) {
		return true
	}
	l.leave()
	return false
}

// maxLocalReserve limits the additional connections for clients on this machine.
const maxLocalReserve = 32

func (l *openLimit) leave() { l.open.Add(-1) }

func newAcceptor(l net.Listener, port string, maxOpen, maxSilent int, log *slog.Logger) acceptor {
	return acceptor{
		listener:  retryingListener{Listener: l, port: port, log: log},
		limit:     &openLimit{max: func() int { return maxOpen }},
		maxSilent: min(maxSilent, (maxOpen+1)/2),
		waiting:   make(map[net.Conn]struct{}), held: make(map[net.Conn]*time.Timer),
	}
}

// accept calls route(c) for every connection c, on a goroutine of its own. It returns nil when the port is closed, or
// the error of a listener that has failed. route must call a.identified(c) once it knows the protocol, and return when
// the connection has ended.
func (a *acceptor) accept(route func(net.Conn)) error {
	for {
		c, err := a.listener.Accept()
		if err != nil {
			if a.isClosed() {
				return nil
			}
			return err
		}
		host := wire.HostOf(c.RemoteAddr())
		if a.excess != nil {
			if pause := a.excess(host); pause > 0 {
				a.hold(c, host, pause)
				continue
			}
		}
		if pause := a.limits.delay(time.Now()); pause > 0 { //nolint:forbidigo // connections arrive in real time
			time.Sleep(pause) //nolint:forbidigo // clients wait in the queue of the kernel
		}
		if !a.admit(c, host) {
			_ = c.Close()
			continue
		}
		go func() {
			defer a.serving.Done()
			defer a.limit.leave()
			defer a.limits.leave(host)
			route(c)
		}()
	}
}

// admit counts a new connection, or returns false if too many are open. Silent connections cannot block other clients: if
// there are maxSilent silent connections, admit closes one of them.
func (a *acceptor) admit(c net.Conn, host string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return false
	}
	if !a.limit.enter(host) {
		a.listener.warn("connection refused, too many are open", "open", a.limit.open.Load(), "from", c.RemoteAddr().String())
		if a.refused != nil {
			a.refused()
		}
		return false
	}
	if limit := a.limits.enter(host); limit != "" {
		a.limit.leave()
		a.listener.warn("connection refused", "limit", limit, "from", c.RemoteAddr().String())
		if a.refused != nil {
			a.refused()
		}
		return false
	}
	if len(a.waiting) >= a.maxSilent {
		for other := range a.waiting { // an arbitrary one
			_ = other.Close()
			delete(a.waiting, other)
			break
		}
	}
	a.waiting[c] = struct{}{}
	a.serving.Add(1) // under the mutex, so that Add never runs at the same time as serving.Wait
	return true
}

// identified stops counting a connection as silent. It returns false if the port has been closed.
func (a *acceptor) identified(c net.Conn) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waiting, c)
	return !a.closed
}

// hold closes a connection after a pause, so that its client does not connect again at once. If the acceptor holds too many
// connections already, hold closes the connection without a pause.
func (a *acceptor) hold(c net.Conn, host string, pause time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || len(a.held) >= a.maxSilent/heldShare || !a.limit.enter(host) {
		_ = c.Close()
		return
	}
	a.held[c] = time.AfterFunc(pause, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.release(c)
	})
}

// heldShare limits how many connections hold keeps open at the same time: at most maxSilent/heldShare.
const heldShare = 16

// release closes a held connection. The caller has locked the mutex.
func (a *acceptor) release(c net.Conn) {
	if a.held[c] == nil {
		return
	}
	delete(a.held, c)
	a.limit.leave()
	_ = c.Close()
}

func (a *acceptor) isClosed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.closed
}

// close stops accepting and closes silent connections. The servers of the protocols end the other connections.
func (a *acceptor) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	_ = a.listener.Close()
	for c := range a.waiting {
		_ = c.Close()
	}
	for c, timer := range a.held {
		timer.Stop()
		a.release(c)
	}
}

// wait returns when all connections have ended, or when ctx ends. Call close first.
func (a *acceptor) wait(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		a.serving.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// retryingListener is a listener whose Accept fails only if the listener can never accept again.
type retryingListener struct {
	net.Listener
	port   string // name of the port in logs
	log    *slog.Logger
	logged wire.LogLimit
}

const acceptPause = 50 * time.Millisecond

// Accept implements net.Listener.
func (l *retryingListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		switch {
		case err == nil:
			return c, nil
		case isFinal(err):
			return nil, fmt.Errorf("accept %s on %s: %w", l.port, l.Addr(), err)
		}
		l.warn("cannot accept connections for now", "err", err)
		time.Sleep(acceptPause) //nolint:forbidigo // the kernel offers no event to wait for
	}
}

// warn logs that clients cannot connect. It limits how often each message is repeated.
func (l *retryingListener) warn(message string, about ...any) {
	if skipped, ok := l.logged.Allow(message, time.Now()); ok { //nolint:forbidigo // only for the time between two log lines
		l.log.Warn(message, append(about, "port", l.port, "not_logged", skipped)...) //nolint:sloglint // callers pass constants
	}
}

// isFinal reports whether an error of Accept means that the listener will never accept again. All other errors are temporary: the
// process or the kernel lacks a resource, or a single connection has failed, which Linux reports through accept.
func isFinal(err error) bool {
	return errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.EBADF) ||
		errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSOCK)
}

// boundedListener limits the number of open connections. While the limit is reached, it closes new connections.
type boundedListener struct {
	retryingListener
	slots chan struct{} // one entry for each open connection
}

func newBoundedListener(l net.Listener, port string, maxOpen int, log *slog.Logger) *boundedListener {
	return &boundedListener{
		retryingListener: retryingListener{Listener: l, port: port, log: log}, slots: make(chan struct{}, maxOpen),
	}
}

// Accept implements net.Listener.
func (l *boundedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.retryingListener.Accept()
		if err != nil {
			return nil, err
		}
		select {
		case l.slots <- struct{}{}:
			return &boundedConn{Conn: c, leave: sync.OnceFunc(func() { <-l.slots })}, nil
		default:
			l.warn("connection refused, too many are open", "open", cap(l.slots), "from", c.RemoteAddr().String())
			_ = c.Close()
		}
	}
}

type boundedConn struct {
	net.Conn
	leave func()
}

// Close implements net.Conn.
func (c *boundedConn) Close() error {
	c.leave()
	return c.Conn.Close()
}
