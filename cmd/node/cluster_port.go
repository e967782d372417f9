package node

import (
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/wire"
)

// clusterPort is the port for other brokers. Three protocols share it: gossip, links, and the requests of brokers that have no
// links yet (hello.go). Each protocol begins with a preface of four bytes, which clusterPort reads and removes.
type clusterPort struct {
	acceptor acceptor
	log      *slog.Logger
	timeout  time.Duration
	now      func() time.Time
	unknown  prometheus.Counter
	logged   wire.LogLimit // limits the log lines about connections with an unknown protocol
	clients  string        // port for clients; the log lines about unknown protocols mention it

	mu        sync.Mutex
	protocols map[[4]byte]func(net.Conn) // by preface
}

const (
	// prefaceTimeout is how long a connection may take to send its preface.
	prefaceTimeout = 5 * time.Second
	// maxSilentConnections limits the connections without a complete preface.
	maxSilentConnections = 256
)

func newClusterPort(l net.Listener, maxOpen int, log *slog.Logger, now func() time.Time, unknown prometheus.Counter) *clusterPort {
	return &clusterPort{
		acceptor: newAcceptor(l, "brokers", maxOpen, maxSilentConnections, log), log: log,
		timeout: prefaceTimeout, now: now, unknown: unknown, protocols: make(map[[4]byte]func(net.Conn)),
	}
}

// handle sets the function that serves connections with the given preface. This function must close the connections.
// clusterPort closes connections with any other preface, and counts them as unknown.
func (p *clusterPort) handle(preface [4]byte, serve func(net.Conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.protocols[preface] = serve
}

// clusterPorts is a list of one or two ports. The first is the cluster port. Kafka's settings for controllers can add a second
// port, for the listener that controller.listener.names selects. Both ports serve the same protocols.
type clusterPorts []*clusterPort

func (p clusterPorts) handle(preface [4]byte, serve func(net.Conn)) {
	for _, port := range p {
		port.handle(preface, serve)
	}
}

// run accepts connections until the port is closed, or until its listener fails.
func (p *clusterPort) run() error { return p.acceptor.accept(p.route) }

func (p *clusterPort) route(c net.Conn) {
	preface, err := readPreface(c, p.timeout)
	open := p.acceptor.identified(c)
	if err != nil || !open {
		_ = c.Close()
		return
	}
	p.mu.Lock()
	serve := p.protocols[preface]
	p.mu.Unlock()
	if serve == nil {
		p.refuse(c, preface)
		return
	}
	serve(c)
}

func readPreface(c net.Conn, timeout time.Duration) (preface [4]byte, err error) {
	if err := c.SetReadDeadline(time.Now().Add(timeout)); err != nil { //nolint:forbidigo // a socket deadline needs the real time
		return preface, err
	}
	if _, err := io.ReadFull(c, preface[:]); err != nil {
		return preface, err
	}
	return preface, c.SetReadDeadline(time.Time{})
}

// refuse closes a connection with an unknown preface. It logs at most one of these connections per minute.
func (p *clusterPort) refuse(c net.Conn, preface [4]byte) {
	p.unknown.Inc()
	_ = c.Close()
	if skipped, ok := p.logged.Allow("", p.now()); ok {
		p.log.Warn("closed a connection with an unknown protocol on the cluster port", "from", c.RemoteAddr().String(),
			"begins", preface[:], "speaks", protocolOf(preface), "clients_port", p.clients, "not_logged", skipped)
	}
}

// protocolOf guesses the protocol of a connection from its first four bytes.
func protocolOf(preface [4]byte) string {
	switch {
	case preface[0] == 0: // a Kafka client first sends the length of its request, whose high byte is 0
		return "kafka"
	case preface[0] == 0x16 && preface[1] == 3:
		return "tls"
	}
	return "unknown"
}
