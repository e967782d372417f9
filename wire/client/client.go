package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Config configures a Client. The zero value of every field stands for its default.
type Config struct {
	// Addrs are the addresses (host:port) of the first brokers to connect to. One reachable broker is enough: it
	// returns the addresses of the other brokers.
	Addrs []string
	// Software and SoftwareVersion name the program in the brokers' logs. Software is also the client id to which quotas apply.
	Software, SoftwareVersion string
	// Dial opens connections, for example through a proxy. Default: a net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// DialTimeout limits the time to connect and to exchange greetings. Default: 5 s.
	DialTimeout time.Duration
	// RequestTimeout limits one attempt at a request. Default: 30 s. It does not limit the wait while a broker reads the store of
	// backups, or the source of a mirror. The broker fails such a request after 30 s without progress.
	RequestTimeout time.Duration
	// PingInterval is how long a connection may receive nothing before the client sends a ping. After DeadAfter without
	// data the client closes the connection. Defaults: 1 s and 3 s.
	PingInterval, DeadAfter time.Duration
	// RetryBackoff is the pause after a failure. It doubles after every ten failures in a row, up to MaxRetryBackoff, and
	// varies at random by up to 20%. There is no pause when a partition has a new leader. Defaults: 50 ms and 1 s.
	RetryBackoff, MaxRetryBackoff time.Duration
	// MetadataMaxAge is the time after which the client refreshes the metadata. After some errors it refreshes the metadata
	// earlier. Consumers find new partitions and topics within this time. Default: 10 s.
	MetadataMaxAge time.Duration
	// OnRetry, if set, is called with each failure that the client retries, and with a nil error once the retry has succeeded. A program
	// can use it to report why the client makes no progress. The arguments name the partition that could not be written or read. Other
	// failures, such as those of requests for metadata, producer ids and groups, have the topic "" and the partition -1. The client
	// calls OnRetry on a separate goroutine, and OnRetry may call the client. If OnRetry is slow and more than 1000 calls of it are
	// pending, the client drops the oldest ones.
	OnRetry func(topic string, partition int32, err error)
	// NoAutoCreate prevents producers from creating missing topics.
	NoAutoCreate bool
	// TLS encrypts the connections, if it is set. With an empty configuration, the client trusts the same certificate
	// authorities as the operating system. The client sets ServerName to the host of each broker, unless ServerName is
	// set.
	TLS *tls.Config
	// Login authenticates the client at listeners with the protocol SASL_SSL or SASL_PLAINTEXT. See Password and Token.
	Login Login
}

func (c *Config) complete() error {
	if len(c.Addrs) == 0 {
		return errors.New("client: no broker address given: set Addrs")
	}
	for _, addr := range c.Addrs {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("client: address %q: want host:port", addr)
		}
	}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	orDefault(&c.Software, "troupe-go")
	orDefault(&c.SoftwareVersion, moduleVersion())
	orDefault(&c.DialTimeout, 5*time.Second)
	orDefault(&c.RequestTimeout, 30*time.Second)
	orDefault(&c.PingInterval, time.Second)
	orDefault(&c.DeadAfter, 3*time.Second)
	orDefault(&c.RetryBackoff, 50*time.Millisecond)
	orDefault(&c.MaxRetryBackoff, time.Second)
	orDefault(&c.MetadataMaxAge, 10*time.Second)
	return nil
}

func orDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func moduleVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info.Main.Version
	}
	return "unknown"
}

// Client is a program's access to one cluster. Many goroutines may use it at the same time.
type Client struct {
	cfg    Config
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	tasks  sync.WaitGroup // metadata refreshes, dials and requests in the background
	conns  sync.WaitGroup // the goroutines of connections

	retries     callbacks      // pending calls of OnRetry
	retriesDone sync.WaitGroup // the goroutine that calls OnRetry

	meta    atomic.Pointer[metadata] // never nil; the value is immutable
	refresh refresher

	mu          sync.Mutex
	links       map[string]*link // by address
	subscribers map[subscriber]struct{}
	closed      bool
}

// subscriber is a producer or consumer that waits for a change. The client notifies it of new metadata, and of
// connections that were made or lost. Its methods must not block.
type subscriber interface {
	clusterChanged()
	abandon() // called after Client.Close has closed all connections
}

// New returns a Client for the cluster of the brokers at addrs. It connects on first use.
func New(addrs ...string) (*Client, error) { return NewWith(Config{Addrs: addrs}) }

// NewWith returns a Client with the given configuration.
func NewWith(cfg Config) (*Client, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	cl := &Client{cfg: cfg, links: make(map[string]*link), subscribers: make(map[subscriber]struct{})}
	cl.ctx, cl.cancel = context.WithCancel(context.Background())
	cl.meta.Store(new(metadata))
	cl.refresh.init()
	cl.retries.limit = maxWaitingRetries
	cl.retries.init()
	if cfg.OnRetry != nil {
		cl.retriesDone.Go(cl.retries.run)
	}
	cl.tasks.Go(cl.refreshMetadata)
	return cl, nil
}

// maxWaitingRetries is the maximum number of pending calls of OnRetry.
const maxWaitingRetries = 1000

// reportRetry queues a call of OnRetry: with a failure, or with nil after a successful retry. The caller may hold any lock.
func (cl *Client) reportRetry(topic string, partition int32, err error) {
	if cl.cfg.OnRetry != nil {
		cl.retries.put(func() { cl.cfg.OnRetry(topic, partition, err) })
	}
}

// reportState is like reportRetry, but does not report a success unless a failure was reported before it. *reported is
// true after a failure was reported, until reportState reports a success.
func (cl *Client) reportState(reported *bool, topic string, partition int32, err error) {
	if err != nil || *reported {
		*reported = err != nil
		cl.reportRetry(topic, partition, err)
	}
}

// Close closes the client and all its producers and consumers. It does not wait for acknowledgements: unacknowledged records
// fail with ErrClosed, so flush or close the producers first. Close waits for every goroutine of the client. If a callback calls Close,
// Close does not wait for the goroutine of that callback.
func (cl *Client) Close() error {
	cl.mu.Lock()
	if cl.closed {
		cl.mu.Unlock()
		return nil
	}
	cl.closed = true
	subscribers := cl.subscribers
	cl.subscribers = nil
	cl.mu.Unlock()
	cl.cancel()
	cl.tasks.Wait() // all dials have ended, so there are no new connections
	for _, l := range cl.links {
		if l.conn != nil {
			l.conn.fail(ErrClosed)
		}
	}
	cl.conns.Wait() // every request has a reply or an error
	for s := range subscribers {
		s.abandon()
	}
	cl.retries.close()
	if !cl.retries.inCallback() {
		cl.retriesDone.Wait() // as the last step: OnRetry may wait in a method of the client until the client is closed
	}
	return nil
}

func (cl *Client) subscribe(s subscriber) error {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.closed {
		return ErrClosed
	}
	cl.subscribers[s] = struct{}{}
	return nil
}

func (cl *Client) unsubscribe(s subscriber) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	delete(cl.subscribers, s)
}

// notifySubscribers notifies every subscriber.
func (cl *Client) notifySubscribers() {
	cl.mu.Lock()
	subscribers := make([]subscriber, 0, len(cl.subscribers))
	for s := range cl.subscribers {
		subscribers = append(subscribers, s)
	}
	cl.mu.Unlock()
	for _, s := range subscribers {
		s.clusterChanged()
	}
}

// link is the client's state for one address: a connection, a dial, or a pause before the next dial.
type link struct {
	conn         *conn
	dialing      chan struct{} // closed when the present dial ends; nil without one
	dialStarted  time.Time     // start of the present or last dial
	err          error         // result of the last dial
	failures     int
	failingSince time.Time // start of the first failed dial since the last success; zero without a failure
	retryAt      time.Time
}

// connTo returns the connection to addr. Without a connection it returns nil, and starts to dial if the pause after the last
// failure is over. Subscribers are notified when the dial ends.
func (cl *Client) connTo(addr string) *conn {
	c, _ := cl.connOrDial(addr)
	return c
}

func (cl *Client) connOrDial(addr string) (*conn, <-chan struct{}) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.closed {
		return nil, nil
	}
	l := cl.links[addr]
	if l == nil {
		l = new(link)
		cl.links[addr] = l
	}
	switch {
	case l.conn != nil && l.conn.live():
		return l.conn, nil
	case l.dialing != nil:
		return nil, l.dialing
	case now().Before(l.retryAt):
		return nil, nil
	}
	l.dialing, l.dialStarted = make(chan struct{}), now()
	cl.tasks.Go(func() { cl.dial(addr, l) })
	return nil, l.dialing
}

func (cl *Client) dial(addr string, l *link) {
	c, err := dial(cl.ctx, &cl.cfg, addr, &cl.conns, cl)
	if err == nil {
		if err = cl.checkCluster(c); err != nil {
			c.fail(err)
			c = nil
		}
	}
	cl.mu.Lock()
	l.conn, l.err = c, err
	if err != nil {
		if l.failures++; l.failures == 1 {
			l.failingSince = l.dialStarted
		}
		l.retryAt = now().Add(cl.backoff(l.failures))
	} else {
		l.failures, l.failingSince = 0, time.Time{}
	}
	close(l.dialing)
	l.dialing = nil
	cl.mu.Unlock()
	cl.notifySubscribers()
}

// newClusterAfter determines when the client accepts the brokers of another cluster: after it has got no metadata for MetadataMaxAge
// plus newClusterAfter. An operator may have replaced the cluster by a new one at the same addresses.
const newClusterAfter = time.Minute

// checkCluster returns an error if the broker belongs to another cluster than the one that the client knows. The address of a stopped
// broker can be given to another cluster, which may have topics with the same names.
//
// Kafka: KIP-1242 handles misrouted connections. Troupe's client compares the cluster id in the broker's greeting with the id in its metadata.
func (cl *Client) checkCluster(c *conn) error {
	known, found := cl.meta.Load(), c.welcome.ClusterID
	if known.clusterID == "" || found == known.clusterID || now().Sub(known.at) >= cl.cfg.MetadataMaxAge+newClusterAfter {
		return nil
	}
	return &unreachableError{[]string{c.addr}, fmt.Errorf("the broker belongs to cluster %s, not to %s", found, known.clusterID)}
}

// waitConn returns the connection to addr. If there is no connection, it waits for one dial.
func (cl *Client) waitConn(ctx context.Context, addr string) (*conn, error) {
	c, dialing := cl.connOrDial(addr)
	if c != nil {
		return c, nil
	}
	if dialing != nil {
		select {
		case <-dialing:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.closed {
		return nil, ErrClosed
	}
	switch l := cl.links[addr]; {
	case l.conn != nil && l.conn.live():
		return l.conn, nil
	case l.err != nil:
		return nil, l.err
	default:
		return nil, errConnection
	}
}

// connEnded implements connOwner. It requests new metadata, because the partitions of the disconnected broker may soon get other leaders.
func (cl *Client) connEnded() {
	cl.refresh.request()
	cl.notifySubscribers()
}

// connSlow implements connOwner. It requests new metadata, because other brokers may lead the partitions of the slow broker by now.
func (cl *Client) connSlow() { cl.refresh.request() }

// connectProblem returns the pause before the next dial to addr, and the error of the last dial, or nil. If the last
// dial has failed or takes long, connectProblem also requests new metadata: other brokers may lead the partitions now.
func (cl *Client) connectProblem(addr string, at time.Time) (time.Duration, error) {
	cl.mu.Lock()
	l := cl.links[addr]
	failures, err := 0, error(nil)
	waiting := false
	if l != nil {
		failures, err = l.failures, l.err
		waiting = l.dialing != nil && at.Sub(l.dialStarted) >= cl.cfg.RetryBackoff
	}
	cl.mu.Unlock()
	if err != nil || waiting {
		cl.refresh.request()
	}
	if err != nil && !errors.Is(err, errConnection) {
		// The certificate or the login was refused, or another server uses the port. The client retries, as after a lost
		// connection.
		err = fmt.Errorf("%w: %w", errConnection, err)
	}
	return cl.backoff(failures), err
}

// relayAfter is how long a leader must be unreachable before the client asks another broker to forward requests to it.
// Usually the partition gets another leader before that time.
const relayAfter = time.Second

// relay returns a connection to another broker if the broker at addr has been unreachable for relayAfter. The other broker
// forwards requests to the leader. relay returns nil if no other broker is connected.
func (cl *Client) relay(addr string, at time.Time) *conn {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	l := cl.links[addr]
	if l == nil || cl.closed {
		return nil
	}
	since := l.failingSince
	if since.IsZero() && l.dialing != nil {
		since = l.dialStarted
	}
	if since.IsZero() || at.Sub(since) < relayAfter {
		return nil
	}
	for _, other := range slices.Sorted(maps.Keys(cl.links)) {
		if c := cl.links[other].conn; other != addr && c != nil && c.live() && !c.silent(at) {
			return c
		}
	}
	return nil
}

// backoff returns the pause after this number of failures in a row. The first pauses are short, since a partition usually
// has a new leader within a few tenths of a second. The pauses grow during a long outage.
func (cl *Client) backoff(failures int) time.Duration {
	d := cl.cfg.RetryBackoff << min(max(failures-1, 0)/failuresPerDoubling, 16)
	if d <= 0 || d > cl.cfg.MaxRetryBackoff {
		d = cl.cfg.MaxRetryBackoff
	}
	return d*4/5 + rand.N(d*2/5+1)
}

const failuresPerDoubling = 10

// pause waits for the duration that backoff returns, or until ctx or the client ends.
func (cl *Client) pause(ctx context.Context, failures int) error {
	return cl.sleep(ctx, cl.backoff(failures))
}

// sleep waits for a duration. It returns an error if ctx ends or the client is closed first.
func (cl *Client) sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-cl.ctx.Done():
		return ErrClosed
	}
}

var now = time.Now //nolint:forbidigo // the client runs in other people's programs, which do not pass a clock
