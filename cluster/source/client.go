package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/troupe-mq/troupe/wire"
)

const (
	// hedgeDelay is how long one address has to answer before the next one is asked too.
	hedgeDelay = 250 * time.Millisecond
	// maxBrokers bounds the connections and goroutines that a source can cause.
	maxBrokers = 2000
)

// Client reads a source. Any goroutine may call its methods.
type Client struct {
	// ClusterID is the only cluster that the client reads, unless it is "". It is set before the first call.
	ClusterID string
	// Dial replaces TCP and TLS, unless it is nil. It is set before the first call.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	seeds      []string
	tls        *tls.Config // nil without TLS
	mechanisms []sasl.Mechanism

	surveyed atomic.Pointer[cluster] // of the last survey; nil before the first
	turn     atomic.Uint64           // selects the address that discover asks first

	mu        sync.Mutex
	endpoints map[endpoint]*kgo.Client // nil after Close
	sessions  map[wire.BrokerID]*session
}

// cluster is what one broker has said about the source. It never changes.
type cluster struct {
	id      string
	asked   string                   // address of that broker
	brokers map[wire.BrokerID]string // advertised addresses
}

// Open returns a Client without connecting to the source. Its error says what is wrong with the addresses or the login.
func Open(addresses []string, login wire.MirrorLogin) (_ *Client, err error) {
	if len(addresses) == 0 {
		return nil, errors.New("the source needs at least one address")
	}
	for _, address := range addresses {
		host, port, _ := net.SplitHostPort(address)
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || host == "" {
			return nil, fmt.Errorf("the source's address %.300q is not host:port", address)
		}
	}
	c := &Client{seeds: slices.Clone(addresses), endpoints: map[endpoint]*kgo.Client{}, sessions: map[wire.BrokerID]*session{}}
	if c.tls, err = tlsConfig(&login); err != nil {
		return nil, err
	}
	if c.mechanisms, err = mechanisms(&login); err != nil {
		return nil, err
	}
	return c, nil
}

// Close ends all connections. Running and later calls fail.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, client := range c.endpoints {
		client.Close()
	}
	c.endpoints = nil
}

// adopt makes later requests go to the brokers of a survey. It ends the requests to brokers that have left the source.
func (c *Client) adopt(cl *cluster) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.surveyed.Store(cl)
	advertised := slices.Collect(maps.Values(cl.brokers))
	for e, client := range c.endpoints {
		if !slices.Contains(advertised, e.address) && (e.fetches || !slices.Contains(c.seeds, e.address)) {
			client.Close()
			delete(c.endpoints, e)
		}
	}
}

// candidates returns the addresses of the source. They take turns at being the first, so that a broker with outdated
// metadata cannot mislead the client for long.
func (c *Client) candidates() []string {
	all := slices.Clone(c.seeds)
	if cl := c.surveyed.Load(); cl != nil {
		all = slices.AppendSeq(all, maps.Values(cl.brokers))
	}
	slices.Sort(all)
	all = slices.Compact(all)
	first := c.turn.Add(1) % uint64(len(all))
	return slices.Concat(all[first:], all[:first])
}

// discover finds a broker that answers.
func (c *Client) discover(ctx context.Context) (*cluster, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		address string
		cluster *cluster
		err     error
	}
	addresses := c.candidates()
	outcomes, failures := make(chan outcome, len(addresses)), map[string]error{}
	hedge := time.NewTicker(hedgeDelay)
	defer hedge.Stop()
	for next := 0; len(failures) < len(addresses); next++ {
		if next < len(addresses) {
			address := addresses[next]
			go func() {
				cl, _, err := c.metadata(ctx, address, metadataOf())
				outcomes <- outcome{address, cl, err}
			}()
		}
		select {
		case <-hedge.C:
		case o := <-outcomes:
			if o.err == nil {
				return o.cluster, nil
			}
			failures[o.address] = o.err
		}
	}
	for _, address := range slices.Concat(c.seeds, addresses) { // a refusal says more than a dead broker
		if err := failures[address]; !errors.Is(err, wire.BrokerNotAvailable) && !errors.Is(err, wire.RequestTimedOut) {
			return nil, err
		}
	}
	return nil, failures[c.seeds[0]]
}

// current is discover for results without a cluster id. It refuses every cluster but that of the last survey, whose id
// the caller has checked.
func (c *Client) current(ctx context.Context) (*cluster, error) {
	cl, err := c.discover(ctx)
	if surveyed := c.surveyed.Load(); err == nil && surveyed != nil {
		err = surveyed.checkSame(cl)
	}
	return cl, err
}

// known returns the cluster that places refer to.
func (c *Client) known(ctx context.Context) (*cluster, error) {
	if cl := c.surveyed.Load(); cl != nil {
		return cl, nil
	}
	return c.discover(ctx)
}

func (cl *cluster) checkSame(other *cluster) error {
	if other.id == cl.id {
		return nil
	}
	return wire.Errorf(wire.InconsistentClusterID, "another cluster answers at %.300s: its id is %.100q, not %.100q", other.asked, other.id, cl.id)
}

func (cl *cluster) address(broker wire.BrokerID) (string, error) {
	if address, ok := cl.brokers[broker]; ok {
		return address, nil
	}
	if broker == wire.NoBroker {
		return "", wire.Errorf(wire.LeaderNotAvailable, "the partition has no leader at the source")
	}
	return "", wire.Errorf(wire.BrokerNotAvailable, "broker %d of the source is offline", broker)
}

// metadataOf returns a request for the brokers and exactly these topics. It creates no topic.
func metadataOf(topics ...string) *kmsg.MetadataRequest {
	q := &kmsg.MetadataRequest{Topics: make([]kmsg.MetadataRequestTopic, len(topics))}
	for i := range topics {
		q.Topics[i].Topic = &topics[i]
	}
	return q
}

type topicEntries = entries[string, kmsg.MetadataResponseTopic]

// metadataTopicIDs is the first version of Metadata with topic ids.
const metadataTopicIDs = 10

var errNoTopicIDs = wire.Errorf(wire.UnsupportedVersion,
	"the source has no topic ids: a mirror needs Kafka 2.8 or later, also in inter.broker.protocol.version; upgrade it, or use MirrorMaker")

func (c *Client) metadata(ctx context.Context, address string, q *kmsg.MetadataRequest) (*cluster, topicEntries, error) {
	a, err := ask[*kmsg.MetadataResponse](ctx, c, address, q)
	switch {
	case err != nil:
		return nil, nil, err
	case a.ErrorCode != 0:
		return nil, nil, errorOf(a.ErrorCode)
	case a.Version < metadataTopicIDs:
		return nil, nil, errNoTopicIDs
	case len(a.Brokers) == 0 || text(a.ClusterID) == "": // its empty list of topics would look like their deletion
		return nil, nil, wire.Errorf(wire.BrokerNotAvailable, "the source's broker at %.300s does not know its cluster yet", address)
	case len(a.Brokers) > maxBrokers:
		return nil, nil, errImpossible
	}
	cl := &cluster{id: *a.ClusterID, asked: address, brokers: make(map[wire.BrokerID]string, len(a.Brokers))}
	if err := (&cluster{id: cmp.Or(c.ClusterID, cl.id)}).checkSame(cl); err != nil {
		return nil, nil, err
	}
	for _, b := range a.Brokers {
		if b.NodeID < 0 || b.Host == "" {
			return nil, nil, errImpossible
		}
		cl.brokers[wire.BrokerID(b.NodeID)] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	topics := make(topicEntries, len(a.Topics))
	for i := range a.Topics {
		topics.add(text(a.Topics[i].Topic), &a.Topics[i])
	}
	return cl, topics, nil
}
