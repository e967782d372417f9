package kafka

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// Server serves Kafka clients. It does not accept their connections itself: the package cmd/node does, because Kafka clients and native
// clients share the ports of a broker.
type Server struct {
	config  Config
	backend Backend
	log     *slog.Logger
	metrics *Metrics
	now     func() time.Time

	budget   *wire.Budget // bytes of Produce requests in flight
	memory   *wire.Memory
	listing  wire.Listing
	sessions *fetchSessions
	shares   shareSessions
	logged   wire.LogLimit   // limits the log lines that clients can cause
	context  context.Context // context of all requests; ends when Shutdown returns
	cancel   context.CancelFunc
	stopping chan struct{} // closed when Shutdown begins

	mu       sync.Mutex
	stopped  bool
	conns    map[*conn]struct{}
	running  sync.WaitGroup // goroutines of the connections and of the idle check
	watching bool           // the idle check runs
}

// New returns a Server. It starts no goroutine before the first connection.
func New(cfg Config, backend Backend, log *slog.Logger, metrics *Metrics, now func() time.Time) *Server {
	ctx, cancel := context.WithCancel(context.Background())
	if cfg.Usage == nil {
		cfg.Usage = throttle.New(throttle.DefaultConfig(), log, throttle.NewMetrics(nil), now)
	}
	return &Server{
		config: cfg, backend: backend, log: log, metrics: metrics, now: now,
		budget: wire.NewBudget(cfg.MaxInFlightBytes), memory: cfg.Memory,
		sessions: newFetchSessions(cfg, metrics.fetch.sessionMetrics),
		shares:   shareSessions{most: cfg.MaxShareSessions, sessions: make(map[shareMember]*shareSession)},
		context:  ctx, cancel: cancel, stopping: make(chan struct{}),
		conns: make(map[*conn]struct{}),
	}
}

func (s *Server) isStopping() bool {
	select {
	case <-s.stopping:
		return true
	default:
		return false
	}
}

// ServeConn serves the connection of one client until the connection ends, and then closes the connection. If the
// parameter logins is not nil, the client must authenticate. The result is true if the connection was closed because
// of bytes that no Kafka client sends.
func (s *Server) ServeConn(n net.Conn, caller wire.Caller, logins *sasl.Server) (misused bool) {
	c := newConn(s, n, caller, logins)
	if !s.track(c) {
		_ = n.Close()
		return false
	}
	defer s.untrack(c)
	c.serve()
	return c.misused
}

func (s *Server) track(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return false
	}
	if len(s.conns) >= s.config.MaxConnections {
		c.refuse(tooManyConns, errors.New("too many connections"))
		return false
	}
	s.conns[c] = struct{}{}
	s.running.Add(1)
	s.metrics.connections.Inc()
	s.metrics.accepted.Inc()
	s.config.Connections.Add(&c.about, s.now())
	if !s.watching {
		s.watching = true
		s.running.Go(s.checkIdle)
	}
	return true
}

// CountRefused counts a connection that the caller has closed because too many were open.
func (s *Server) CountRefused() { s.metrics.refused.WithLabelValues(string(tooManyConns)).Inc() }

func (s *Server) untrack(c *conn) {
	s.config.Connections.Remove(&c.about)
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.metrics.connections.Dec()
	s.running.Done()
}

// Shutdown accepts no further connections or requests, waits until the requests in flight are answered, and closes all
// connections. If ctx ends first, Shutdown closes them at once and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	if !s.stopped {
		s.stopped = true
		close(s.stopping)
	}
	for c := range s.conns {
		_ = c.net.SetReadDeadline(time.Unix(1, 0)) // ends the wait for the next request
	}
	s.mu.Unlock()

	done := make(chan struct{})
	go func() { // this goroutine ends after the last connection
		s.running.Wait()
		close(done)
	}()
	defer s.cancel()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.budget.Close()
	s.memory.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.queue.close()
		_ = c.net.Close()
	}
	return ctx.Err()
}

// take waits until n more bytes of Produce requests may be in flight, and counts them. It returns false if the server stops
// first.
func (s *Server) take(n int64) bool {
	if !s.budget.Take(n) {
		return false
	}
	s.metrics.inFlight.Add(float64(n))
	return true
}

func (s *Server) give(n int64) {
	s.budget.Give(n)
	s.metrics.inFlight.Sub(float64(n))
}
