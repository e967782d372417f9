// Package nativetest has a broker in memory, for tests of the native listener and of the client. For a client it behaves like a
// real one: offsets have no gaps, producers are idempotent, and new records wake waiting fetches. It has no disk, replicas or
// actors. Tests can make its operations fail.
package nativetest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

// Broker is a native.Backend and a native.Forwarder.
type Broker struct {
	mu         sync.Mutex
	cluster    *cluster // shared by the brokers of one test
	id         wire.BrokerID
	intercept  func(*wire.Produce) bool
	fetchFault func(*wire.Fetch) error
	forwards   bool     // requests go to the leaders of their partitions
	frozen     *cluster // metadata that the broker keeps since Freeze was called; nil before
}

// cluster is the state that all brokers of one test share. So a record that one broker appends is immediately on all
// brokers.
type cluster struct {
	rightstest.Unsecured

	id string // cluster id; set before the broker serves clients

	mu       sync.Mutex
	brokers  []wire.Broker
	topics   map[string]*topic
	byID     map[wire.TopicID]*topic
	nextID   byte
	producer wire.ProducerID
	configs  map[wire.ConfigResource]map[string]string
	quotas   wire.Quotas // nil without quotas

	rotations    int // number of times that a client has replaced the gossip key
	groups       groups
	shares       shares
	transactions transactions
	security     security
	backups      backups
	mirrors      []wire.MirrorStatus
}

type topic struct {
	wire.Topic

	partitions []*partition
}

// at returns a partition. It returns nil if the topic or the partition does not exist.
func (t *topic) at(index int32) *partition {
	if t == nil || index < 0 || int(index) >= len(t.partitions) {
		return nil
	}
	return t.partitions[index]
}

type partition struct {
	leader    wire.BrokerID
	epoch     wire.LeaderEpoch
	replicas  []wire.BrokerID // nil if the leader is the only replica
	target    []wire.BrokerID // replicas after the reassignment in progress, or nil
	start     wire.Offset
	end       wire.Offset
	batches   [][]byte
	producers map[wire.ProducerID]*producer
	parkings  [2]wire.Parking      // waiting fetches, by isolation level
	aborted   []abortedTransaction // in the order of their markers
}

type producer struct {
	epoch       wire.ProducerEpoch
	recent      []sequence  // the last five batches
	open        bool        // a transaction is open
	first       wire.Offset // first offset of the open transaction
	coordinator int32       // coordinator epoch of the last marker
}

type sequence struct {
	first, last wire.Sequence
	base        wire.Offset
}

// New returns a broker with id 1 and no topics.
func New() *Broker {
	c := &cluster{
		id: "bm8tY2x1c3Rlci1pZC1oZQ", topics: make(map[string]*topic), byID: make(map[wire.TopicID]*topic),
		producer: 1000, configs: make(map[wire.ConfigResource]map[string]string),
		groups:       groups{byID: make(map[wire.GroupID]*group), interval: 20 * time.Millisecond},
		transactions: transactions{byID: make(map[wire.TransactionalID]*transaction)},
		security:     newSecurity(),
	}
	return &Broker{cluster: c, id: 1}
}

// NewCluster is like New, but the cluster has the given id. New always uses the same cluster id.
func NewCluster(id string) *Broker {
	b := New()
	b.cluster.id = id
	return b
}

// Join returns a further broker of b's cluster.
func (b *Broker) Join(id wire.BrokerID) *Broker { return &Broker{cluster: b.cluster, id: id} }

// Advertise sets the address of the broker in the metadata.
func (b *Broker) Advertise(host string, port int32) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	c.brokers = slices.DeleteFunc(slices.Clone(c.brokers), func(o wire.Broker) bool { return o.ID == b.id })
	c.brokers = append(c.brokers, wire.Broker{ID: b.id, Host: host, Port: port})
	slices.SortFunc(c.brokers, func(x, y wire.Broker) int { return int(x.ID - y.ID) })
}

// SetQuotas sets the limits of clients.
func (b *Broker) SetQuotas(q wire.Quotas) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	c.quotas = q
}

// Quotas implements wire.View.
func (c *cluster) Quotas() wire.Quotas {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.quotas, c.Unsecured.Quotas())
}

// Intercept makes the broker call f(p) before it handles a produce request p. If f returns true, the broker does
// nothing else, and the test must complete p with p.Done.ProduceDone. To append the batch, the test calls Append, which
// returns the reply for ProduceDone.
func (b *Broker) Intercept(f func(*wire.Produce) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.intercept = f
}

// FailFetch makes a fetch fail if f returns an error for it.
func (b *Broker) FailFetch(f func(*wire.Fetch) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fetchFault = f
}

// Lead makes the broker lead a partition in a new epoch.
func (b *Broker) Lead(name string, index int32) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.topics[name].partitions[index]
	p.leader = b.id
	p.epoch++
	p.wake()
}

// Values returns the values of all records of a partition, also those of aborted transactions.
func (b *Broker) Values(name string, index int32) []string {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	var values []string
	for _, batch := range c.topics[name].partitions[index].batches {
		if h, _ := record.ParseHeader(batch); h.Control() {
			continue
		}
		if err := record.Iterate(batch, 1<<30, func(r record.Record) error {
			values = append(values, string(r.Value))
			return nil
		}); err != nil {
			panic(fmt.Sprintf("nativetest: cannot read a stored batch: %v", err))
		}
	}
	return values
}

// Batches returns the number of batches in a partition.
func (b *Broker) Batches(name string, index int32) int {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.topics[name].partitions[index].batches)
}

// Corrupt flips a bit in the records of one batch.
func (b *Broker) Corrupt(name string, index int32, batch int) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	damaged := bytes.Clone(c.topics[name].partitions[index].batches[batch])
	damaged[len(damaged)-1] ^= 1
	c.topics[name].partitions[index].batches[batch] = damaged
}

// Self returns the broker's id.
func (b *Broker) Self() wire.BrokerID { return b.id }

// find returns a partition that this broker leads. The caller has locked the cluster.
func (b *Broker) find(id wire.TopicID, index int32, epoch wire.LeaderEpoch) (*partition, wire.LeaderHint, error) {
	t := b.cluster.byID[id]
	if t == nil {
		return nil, wire.NoHint, wire.UnknownTopicID
	}
	p := t.at(index)
	if p == nil {
		return nil, wire.NoHint, wire.UnknownTopicOrPartition
	}
	hint := wire.LeaderHint{Broker: p.leader, LeaderEpoch: p.epoch}
	switch {
	case p.leader != b.id:
		return nil, hint, wire.Errorf(wire.NotLeaderOrFollower, "broker %d leads %s/%d", p.leader, t.Name, index)
	case epoch != wire.NoEpoch && epoch < p.epoch:
		return nil, hint, wire.FencedLeaderEpoch
	case epoch > p.epoch:
		return nil, wire.NoHint, wire.UnknownLeaderEpoch
	}
	return p, wire.NoHint, nil
}

// Produce appends the batch and completes p, unless the function of Intercept handles p.
func (b *Broker) Produce(p *wire.Produce) {
	if leader := b.leader(p.Topic, p.Partition); leader != b {
		leader.Produce(p)
		return
	}
	b.mu.Lock()
	intercept := b.intercept
	b.mu.Unlock()
	if intercept != nil && intercept(p) {
		return
	}
	p.Done.ProduceDone(p.Slot, b.Append(p))
}

// Append appends the batch of p and returns the reply. It does not complete p.
func (b *Broker) Append(p *wire.Produce) wire.ProduceReply {
	defer p.Buffer.Release()
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	reply := wire.ProduceReply{BaseOffset: wire.NoOffset, LogStartOffset: wire.NoOffset, Leader: wire.NoHint}
	target, hint, err := b.find(p.Topic, p.Partition, wire.NoEpoch)
	if err != nil {
		reply.Err, reply.Leader = err, hint
		return reply
	}
	if p.Transaction != "" {
		if err := c.enlist(p); err != nil {
			reply.Err = err
			return reply
		}
	}
	reply.BaseOffset, reply.Err = target.append(p.Batches)
	reply.LogStartOffset = target.start
	return reply
}

func (p *partition) append(batch []byte) (wire.Offset, error) {
	h, batch, _, err := record.Next(batch)
	if err != nil {
		return wire.NoOffset, err
	}
	if h.HasProducer() {
		if base, duplicate, err := p.sequence(&h); err != nil || duplicate {
			return base, err
		}
	}
	return p.store(&h, batch), nil
}

// store writes a batch at the end of the partition.
func (p *partition) store(h *record.Header, batch []byte) wire.Offset {
	batch = bytes.Clone(batch)
	record.SetBaseOffset(batch, p.end)
	record.SetLeaderEpoch(batch, p.epoch)
	p.batches = append(p.batches, batch)
	base := p.end
	p.end += wire.Offset(h.LastOffsetDelta) + 1
	p.wake()
	return base
}

// sequence checks the sequence number of an idempotent producer. For a duplicate it returns the base offset of the first
// copy.
func (p *partition) sequence(h *record.Header) (base wire.Offset, duplicate bool, err error) {
	known := p.producers[h.Producer]
	if known == nil || h.ProducerEpoch > known.epoch {
		if known != nil && h.BaseSequence != 0 {
			return wire.NoOffset, false, wire.OutOfOrderSequenceNumber
		}
		known = &producer{epoch: h.ProducerEpoch}
		p.producers[h.Producer] = known
	}
	if h.ProducerEpoch < known.epoch {
		return wire.NoOffset, false, wire.InvalidProducerEpoch
	}
	for _, s := range known.recent {
		if s.first == h.BaseSequence && s.last == h.LastSequence() {
			return s.base, true, nil
		}
	}
	n := len(known.recent)
	if n > 0 && h.BaseSequence != known.recent[n-1].last.Next(1) || n == 0 && h.Transactional() && h.BaseSequence != 0 {
		return wire.NoOffset, false, wire.OutOfOrderSequenceNumber
	}
	if h.Transactional() && !known.open {
		known.open, known.first = true, p.end
	}
	known.recent = append(known.recent, sequence{h.BaseSequence, h.LastSequence(), p.end})
	if len(known.recent) > 5 {
		known.recent = known.recent[1:]
	}
	return wire.NoOffset, false, nil
}

func (p *partition) wake() {
	for _, isolation := range []wire.IsolationLevel{wire.ReadUncommitted, wire.ReadCommitted} {
		p.parkings[isolation].Passed(p.readable(isolation))
	}
}

// DeleteRecords increases the log start offset.
func (b *Broker) DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error) {
	if leader := b.leader(q.Topic, q.Partition); leader != b {
		return leader.DeleteRecords(ctx, q)
	}
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	p, _, err := b.find(q.Topic, q.Partition, wire.NoEpoch)
	if err != nil {
		return wire.NoOffset, err
	}
	before := q.Before
	if before == wire.NoOffset {
		before = p.end
	}
	if before > p.end {
		return wire.NoOffset, wire.OffsetOutOfRange
	}
	p.start = max(p.start, before)
	return p.start, nil
}

// InitProducerID returns the next epoch of the producer id in the request, or a new producer id if the request has none. Real brokers
// always return a new producer id.
func (b *Broker) InitProducerID(_ context.Context, q wire.InitProducerID) (wire.ProducerIdentity, error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	if q.TransactionalID != nil {
		return wire.ProducerIdentity{}, wire.InvalidRequest
	}
	if q.Producer != wire.NoProducer {
		return wire.ProducerIdentity{Producer: q.Producer, Epoch: q.Epoch + 1}, nil
	}
	c.producer++
	return wire.ProducerIdentity{Producer: c.producer}, nil
}

// defaultLimits are the limits of all topics.
var defaultLimits = wire.RecordLimits{
	MaxBatchBytes: 1 << 20, TimestampBefore: -1, TimestampAfter: time.Hour, Compression: "producer",
}
