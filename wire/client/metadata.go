package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// metadata is the state of the cluster as a broker described it. It is immutable.
type metadata struct {
	clusterID  string
	at         time.Time // when the broker answered
	controller wire.BrokerID
	brokers    map[wire.BrokerID]wire.Broker
	topics     map[string]*topic
	all        bool // whether the field "topics" contains every topic of the cluster
}

// topic is the description of a topic, or the error that the broker returned for it.
type topic struct {
	name       string
	id         wire.TopicID
	internal   bool
	partitions []wire.Partition
	err        error
}

// addr returns the address of a broker.
func (m *metadata) addr(id wire.BrokerID) (string, bool) {
	b, ok := m.brokers[id]
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), ok
}

// leadership is the leader of a partition with its leader epoch.
type leadership = wire.LeaderHint

// leader returns the address of a partition's leader, and the leader itself. The address is "" if there is no leader.
func (m *metadata) leader(name string, id wire.TopicID, partition int32) (addr string, leader leadership) {
	t := m.topics[name]
	if t == nil || t.id != id || int(partition) >= len(t.partitions) {
		return "", wire.NoHint
	}
	p := &t.partitions[partition]
	leader = leadership{Broker: p.Leader, LeaderEpoch: p.LeaderEpoch}
	if addr, ok := m.addr(p.Leader); ok {
		return addr, leader
	}
	return "", leader
}

// noLeaderError returns the error for a partition without a leader: the election is not over, or the topic was deleted.
func (m *metadata) noLeaderError(name string, id wire.TopicID) error {
	switch t := m.topics[name]; {
	case t == nil && !m.all: // not requested yet
	case t == nil, errors.Is(t.err, wire.UnknownTopicOrPartition):
		return wire.Errorf(wire.UnknownTopicOrPartition, "topic %s was deleted", name)
	case t.err == nil && t.id != id:
		return wire.Errorf(wire.UnknownTopicID, "topic %s was deleted and created again", name)
	}
	return wire.LeaderNotAvailable
}

// refresher knows which topics the metadata must contain, and when to refresh it.
type refresher struct {
	mu      sync.Mutex
	topics  map[string]bool // names of requested topics; true if the broker may create the topic
	all     int             // number of consumers that need every topic, because they subscribe to a pattern
	wake    chan struct{}   // wakes refreshMetadata; capacity 1
	round   chan struct{}   // closed at the end of the next refresh; a refresh in progress does not count
	lastErr error           // result of the last refresh

	lastAddr string // address of the broker that answered last; only the goroutine of refreshMetadata uses it
}

func (r *refresher) init() {
	r.topics = make(map[string]bool)
	r.wake, r.round = make(chan struct{}, 1), make(chan struct{})
}

// request requests a refresh. It returns a channel that is closed after the refresh.
func (r *refresher) request() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	signal(r.wake)
	return r.round
}

// problem returns why the last refresh failed, or nil if it succeeded.
func (r *refresher) problem() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastErr
}

func (r *refresher) want(name string, create bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.topics[name] = create || r.topics[name]
}

func (r *refresher) wantAll(by int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all += by
}

// refreshMetadata refreshes the metadata on request, after a failure and at least every MetadataMaxAge. Simultaneous requests
// share one refresh.
func (cl *Client) refreshMetadata() {
	r := &cl.refresh
	timer := time.NewTimer(cl.cfg.MetadataMaxAge)
	defer timer.Stop()
	failures := 0
	for {
		select {
		case <-r.wake:
		case <-timer.C:
		case <-cl.ctx.Done():
			r.mu.Lock()
			r.lastErr = ErrClosed
			close(r.round)
			r.mu.Unlock()
			return
		}
		r.mu.Lock()
		round := r.round
		r.round = make(chan struct{})
		r.mu.Unlock()
		err := cl.refreshOnce()
		r.mu.Lock()
		r.lastErr = err
		r.mu.Unlock()
		close(round)
		cl.notifySubscribers()
		if (err != nil || failures > 0) && cl.ctx.Err() == nil {
			cl.reportRetry("", -1, err)
		}
		if err != nil {
			failures++
		} else {
			failures = 0
		}
		// A pause between two refreshes limits the load on the brokers.
		_ = cl.pause(cl.ctx, failures)
		if err != nil {
			signal(r.wake) // retry the refresh, since consumers that wait for the metadata do not request it a second time
		}
		timer.Reset(cl.cfg.MetadataMaxAge)
	}
}

// maxNamedTopics is the maximum number of topics that a metadata request names. If the client needs more, it requests all topics.
// Brokers refuse requests with more than 20,000 names.
const maxNamedTopics = 10_000

func (cl *Client) refreshOnce() error {
	r := &cl.refresh
	r.mu.Lock()
	all, topics := r.all > 0 || len(r.topics) > maxNamedTopics, maps.Clone(r.topics)
	r.mu.Unlock()
	req := wire.MetadataRequest{All: all}
	if !all {
		req.Names = slices.Sorted(maps.Keys(topics))
	}
	var reply wire.MetadataReply
	ctx, cancel := context.WithTimeout(cl.ctx, cl.cfg.RequestTimeout)
	defer cancel()
	// Each refresh first asks a different broker than the last refresh, since a broker that has lost contact with the cluster returns old metadata.
	from, err := cl.askAddrs(ctx, cl.candidatesAfter(r.lastAddr), wire.KindMetadata, &req, &reply)
	if err != nil {
		return fmt.Errorf("ask for metadata: %w", err)
	}
	r.lastAddr = from
	if err := cl.addMissing(ctx, &reply, topics); err != nil {
		return fmt.Errorf("ask for missing topics: %w", err)
	}
	cl.storeMetadata(&reply, all)
	return nil
}

// addMissing completes the reply "found": it requests each topic of the map "names" that is missing in the reply, and adds the answer.
// A broker creates a missing topic, or returns an error for it, only if the request names the topic. names[topic] is true if the
// broker may create the topic.
func (cl *Client) addMissing(ctx context.Context, found *wire.MetadataReply, names map[string]bool) error {
	described := make(map[string]error, len(found.Topics))
	for i := range found.Topics {
		described[found.Topics[i].Name] = found.Topics[i].Err
	}
	missing := make(map[bool][]string) // missing[true] has the topics that the broker may create
	for _, name := range slices.Sorted(maps.Keys(names)) {
		err, known := described[name]
		if create := names[name] && !cl.cfg.NoAutoCreate; !known || create && errors.Is(err, wire.UnknownTopicOrPartition) {
			missing[create] = append(missing[create], name)
		}
	}
	for create, some := range missing {
		for part := range slices.Chunk(some, maxNamedTopics) {
			var reply wire.MetadataReply
			if err := cl.askAny(ctx, wire.KindMetadata, &wire.MetadataRequest{Names: part, AutoCreate: create}, &reply); err != nil {
				return err
			}
			found.Topics = append(found.Topics, reply.Topics...) // storeMetadata uses the last description of a topic
		}
	}
	return nil
}

// storeMetadata stores the metadata that a broker has returned. For each partition it keeps the leader with the higher epoch.
func (cl *Client) storeMetadata(reply *wire.MetadataReply, all bool) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	old := cl.meta.Load()
	m := &metadata{
		clusterID: reply.ClusterID, at: now(), controller: reply.Controller, all: all,
		brokers: make(map[wire.BrokerID]wire.Broker, len(reply.Brokers)),
		topics:  make(map[string]*topic, len(reply.Topics)),
	}
	for _, b := range reply.Brokers {
		m.brokers[b.ID] = b
	}
	for i := range reply.Topics {
		t := &reply.Topics[i]
		described := &topic{name: t.Name, id: t.ID, internal: t.Internal, partitions: t.Partitions, err: t.Err}
		if before := old.topics[t.Name]; before != nil && before.id == t.ID {
			for p := range min(len(before.partitions), len(t.Partitions)) {
				if before.partitions[p].LeaderEpoch > t.Partitions[p].LeaderEpoch {
					t.Partitions[p] = before.partitions[p]
				}
			}
		}
		m.topics[t.Name] = described
	}
	cl.meta.Store(m)
}

// storeHint stores the leader that a broker has named in an error. It returns false if this hint is of no use. The caller must
// then refresh the metadata.
func (cl *Client) storeHint(name string, id wire.TopicID, partition int32, h wire.LeaderHint) bool {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	old := cl.meta.Load()
	t := old.topics[name]
	if t == nil || t.id != id || int(partition) >= len(t.partitions) || h.Broker == wire.NoBroker {
		return false
	}
	if _, known := old.brokers[h.Broker]; !known {
		return false
	}
	if p := &t.partitions[partition]; h.LeaderEpoch <= p.LeaderEpoch {
		return h.Broker == p.Leader && h.LeaderEpoch == p.LeaderEpoch // true if another request has already brought the same hint
	}
	changed := *t
	changed.partitions = slices.Clone(t.partitions)
	changed.partitions[partition].Leader = h.Broker
	changed.partitions[partition].LeaderEpoch = h.LeaderEpoch
	m := *old
	m.topics = maps.Clone(old.topics)
	m.topics[name] = &changed
	cl.meta.Store(&m)
	return true
}

// topic returns a topic. It refreshes the metadata if the topic is unknown. If create is true, a missing topic is
// created, provided that the cluster allows it.
func (cl *Client) topic(ctx context.Context, name string, create bool) (*topic, error) {
	if t := cl.meta.Load().topics[name]; t != nil && t.err == nil {
		return t, nil
	}
	cl.refresh.want(name, create)
	var last error    // why the topic is not known yet
	reported := false // whether a failure was reported to OnRetry, and no success since then
	for failures := 1; ; failures++ {
		select {
		case <-cl.refresh.request():
		case <-ctx.Done():
			return nil, fmt.Errorf("topic %s: %w", name, withLastError(ctx.Err(), cmp.Or(last, cl.refresh.problem())))
		}
		if cl.ctx.Err() != nil {
			return nil, ErrClosed
		}
		t := cl.meta.Load().topics[name]
		switch {
		case t == nil:
			last = cl.refresh.problem() // refreshMetadata reports it to OnRetry
			if last == nil || errors.Is(last, errConnection) {
				break // retry until ctx ends
			}
			return nil, fmt.Errorf("topic %s: %w", name, last)
		case t.err == nil:
			cl.reportState(&reported, "", -1, nil)
			return t, nil
		case wire.Code(t.err) == wire.LeaderNotAvailable: // the topic is being created
			last = t.err
			cl.reportState(&reported, "", -1, fmt.Errorf("topic %s: %w", name, last))
		default:
			return nil, fmt.Errorf("topic %s: %w", name, t.err)
		}
		if pauseErr := cl.pause(ctx, failures); pauseErr != nil {
			return nil, fmt.Errorf("topic %s: %w", name, withLastError(pauseErr, last))
		}
	}
}
