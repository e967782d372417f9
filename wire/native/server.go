package native

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// Config holds the listener's limits.
type Config struct {
	Version string // version of the broker, for the greeting

	MaxFrameBytes    int                  // size of a request, without its length field
	MaxRequestBytes  int                  // size of a request other than produce; such requests take much more memory when decoded
	MaxFetchBytes    int                  // size of the records in one answer, even if the client allows more
	MaxInFlight      int                  // unanswered requests of one connection
	MaxInFlightBytes int                  // bytes of these requests and their answers; above this number, no further request is read
	Memory           *wire.Memory         // memory for requests and answers, shared by all listeners
	Usage            *throttle.Usage      // usage of quotas by clients, shared by all listeners; if nil, New creates one
	Activity         *wire.ClientActivity // what clients do, shared by all listeners
	Audit            *rights.Log          // audit log; nil for none
	Validation       record.Registry      // for topics with schema validation; nil: no id is checked
	Connections      *rights.Connections  // connections of clients, shared by all listeners
	MaxFetches       int                  // fetches of one connection that wait for records
	// MaxCalls limits the calls of one connection. A call waits for the controller, a replica or a coordinator. At this
	// number, no further request is read.
	MaxCalls int

	// SchemaRegistry answers a request to the schema registry, and checks its permissions. It may be nil.
	SchemaRegistry func(context.Context, rights.Client, *wire.RegistryRequest) *wire.RegistryResponse

	GreetingTimeout time.Duration // time from the start of a connection to its greeting
	IdleTimeout     time.Duration // the connection is closed after this time without a request; pings count as requests
	WriteTimeout    time.Duration // longest time for one write; then the connection is closed
	CallTimeout     time.Duration // time for one call, or between two steps of one that takes long; see MaxCalls
	MaxFetchWait    time.Duration // longest time that a fetch waits for records
}

// DefaultConfig returns the default limits. Where Kafka has the same limit, its default is used.
func DefaultConfig() Config {
	return Config{
		MaxFrameBytes:    100 << 20, // socket.request.max.bytes
		MaxRequestBytes:  4 << 20,
		MaxFetchBytes:    55 << 20, // fetch.max.bytes
		MaxInFlight:      1024,
		MaxInFlightBytes: 128 << 20,
		Memory:           wire.NewMemory(1 << 30),
		Activity:         new(wire.ClientActivity),
		Connections:      new(rights.Connections),
		MaxFetches:       64,
		MaxCalls:         8,
		GreetingTimeout:  10 * time.Second,
		IdleTimeout:      10 * time.Minute, // connections.max.idle.ms
		WriteTimeout:     30 * time.Second,
		CallTimeout:      30 * time.Second, // request.timeout.ms
		MaxFetchWait:     5 * time.Minute,
	}
}

// Validate returns an error that names the first limit out of range.
func (c *Config) Validate() error {
	for _, limit := range []struct {
		name  string
		value int64
	}{
		{"MaxFrameBytes", int64(c.MaxFrameBytes)},
		{"MaxRequestBytes", int64(c.MaxRequestBytes)},
		{"MaxFetchBytes", int64(c.MaxFetchBytes)},
		{"MaxInFlight", int64(c.MaxInFlight)},
		{"MaxInFlightBytes", int64(c.MaxInFlightBytes)},
		{"MaxFetches", int64(c.MaxFetches)},
		{"MaxCalls", int64(c.MaxCalls)},
		{"GreetingTimeout", int64(c.GreetingTimeout)},
		{"IdleTimeout", int64(c.IdleTimeout)},
		{"WriteTimeout", int64(c.WriteTimeout)},
		{"CallTimeout", int64(c.CallTimeout)},
		{"MaxFetchWait", int64(c.MaxFetchWait)},
	} {
		if limit.value <= 0 {
			return fmt.Errorf("native listener: %s is %d and must be positive", limit.name, limit.value)
		}
	}
	return nil
}

// Server serves native clients. Package node accepts their connections, since Kafka clients and native clients share the ports of a broker.
type Server struct {
	cfg       Config
	backend   Backend
	forwarder Forwarder
	log       *slog.Logger
	metrics   Metrics
	routes    *routes
	now       func() time.Time
	listing   wire.Listing
	logged    wire.LogLimit // limits the log lines that clients can cause

	mu       sync.Mutex
	stopping bool
	conns    map[*conn]struct{}
	serving  sync.WaitGroup // running calls of ServeConn
}

// New returns a Server without connections. The configuration must be valid.
func New(cfg Config, backend Backend, forwarder Forwarder, log *slog.Logger, metrics Metrics, now func() time.Time) *Server {
	if cfg.Usage == nil {
		cfg.Usage = throttle.New(throttle.DefaultConfig(), log, throttle.NewMetrics(nil), now)
	}
	metrics = metrics.complete()
	return &Server{
		cfg: cfg, backend: backend, forwarder: forwarder, log: log, metrics: metrics, now: now,
		routes: newRoutes(requests, metrics.Requests), conns: make(map[*conn]struct{}),
	}
}

// ServeConn serves the connection of one client until the connection ends. Then it closes the connection, and waits for the connection's
// goroutines. If logins is not nil, the client must authenticate. If the caller has already read wire.Magic from the socket, nc must return
// these bytes again. The result is true if the connection was closed because of bytes that no native client sends.
func (s *Server) ServeConn(nc net.Conn, caller wire.Caller, logins *sasl.Server) (misused bool) {
	c := newConn(s, nc, caller, logins)
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		_ = nc.Close()
		return false
	}
	s.conns[c] = struct{}{}
	s.serving.Add(1)
	s.mu.Unlock()
	s.metrics.Connections.Inc()
	s.cfg.Connections.Add(&c.about, s.now())
	defer func() {
		s.cfg.Connections.Remove(&c.about)
		s.metrics.Connections.Dec()
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
		s.serving.Done()
	}()
	err := c.serve()
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.As(err, new(*sasl.Refusal)) { // nextToken has logged a Refusal
		c.log.Debug("native connection closed")
		return false
	}
	misused = errors.Is(err, wire.ErrMalformed) || errors.Is(err, wire.ErrFrameTooLarge)
	s.metrics.Broken.Inc()
	kind := "lost "
	if misused {
		kind = "misused "
	}
	if skipped, ok := s.logged.Allow(kind+wire.HostOf(nc.RemoteAddr()), s.now()); ok {
		c.log.Warn("native connection failed", "err", err, "not_logged", skipped)
	}
	return misused
}

// Shutdown accepts no further connections or requests, waits until the requests in flight are answered, and closes all
// connections. If ctx ends first, Shutdown closes them at once and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.stopping = true
	for c := range s.conns {
		c.stop()
	}
	s.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.serving.Wait()
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	for c := range s.conns {
		c.abort()
	}
	s.mu.Unlock()
	// A connection may still be blocked in Forwarder.Produce, so Shutdown does not wait for the connections. The blocked call returns
	// at the latest when the broker closes the partition.
	return ctx.Err()
}

// welcome returns the answer to a greeting, or an error if the client and the broker have no common version.
func (s *Server) welcome(g *wire.Greeting) (*wire.Welcome, error) {
	version := min(g.MaxProtocol, wire.MaxProtocol)
	if version < g.MinProtocol || version < wire.MinProtocol {
		return nil, wire.Errorf(wire.UnsupportedVersion,
			"the client supports versions %d to %d of the native protocol, and this broker supports %d to %d: update the older of the two",
			g.MinProtocol, g.MaxProtocol, wire.MinProtocol, wire.MaxProtocol)
	}
	return &wire.Welcome{
		Protocol: version, Software: "troupe", Version: s.cfg.Version,
		ClusterID: s.backend.View().ClusterID(), Broker: s.backend.Self(),
		MaxFrame: s.cfg.MaxFrameBytes, MaxInFlight: s.cfg.MaxInFlight, MaxFetches: s.cfg.MaxFetches,
	}, nil
}

// buffered adds a buffer to r, so that one read returns several small frames.
func buffered(r io.Reader) io.Reader { return bufio.NewReaderSize(r, readBufferBytes) }

// counted is a reader that counts its bytes: each Read adds their number to counted.moved.
type counted struct {
	io.Reader

	moved *atomic.Int64
}

// Read implements io.Reader.
func (c counted) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.moved.Add(int64(n))
	return n, err
}

const readBufferBytes = 64 << 10
