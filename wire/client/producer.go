package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/troupe-mq/troupe/wire"
)

// Producer writes records. Many goroutines may use it at the same time.
//
//	Produce --> open batch of the partition --full, or Linger is over--> queue --> in flight --> callback
//	                                                                      ^            |
//	                                                                      '-- retry ---'
//
// Records of one partition are written in the order of the calls to Produce, and their callbacks are called in that order. If
// several goroutines call Produce at the same time, their order is undefined.
type Producer struct {
	client *Client
	cfg    ProducerConfig
	room   *semaphore.Weighted // free bytes for unacknowledged records
	alarms alarms
	calls  callbacks
	id     identityState

	transaction *Transaction // the transaction of all records; nil for a producer without transactions

	mu       sync.RWMutex
	topics   map[string]*producerTopic
	flushing atomic.Int32

	outstanding outstanding
	ctx         context.Context // canceled when the producer ends
	cancel      context.CancelFunc
	tasks       sync.WaitGroup
}

// producerTopic is a producer's state of one topic.
type producerTopic struct {
	producer   *Producer
	name       string
	sticky     atomic.Int32 // partition of the records for which the partitioner returns Any; -1 before the first such record
	mu         sync.Mutex   // held to add partitions
	partitions atomic.Pointer[[]*producerPartition]
}

// NewProducer returns a producer. Without options it is idempotent, waits for every in-sync replica, and lingers for 5 ms.
func (cl *Client) NewProducer(options ...ProducerOption) (*Producer, error) {
	cfg := DefaultProducerConfig()
	for _, option := range options {
		option(&cfg)
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Acks != AcksAll {
		cfg.NotIdempotent = true
	}
	return cl.newProducer(cfg, nil)
}

func (cl *Client) newProducer(cfg ProducerConfig, t *Transaction) (*Producer, error) {
	p := &Producer{
		client: cl, cfg: cfg, room: semaphore.NewWeighted(int64(cfg.MaxBufferedBytes)), transaction: t,
		topics: make(map[string]*producerTopic),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.alarms.init()
	p.calls.init()
	p.id.init()
	if err := cl.subscribe(p); err != nil {
		p.cancel()
		return nil, err
	}
	p.tasks.Go(p.calls.run)
	p.tasks.Go(func() { p.alarms.run(p.ctx) })
	return p, nil
}

// Produce queues a record and returns. It waits only for room in the producer's buffer and, at the first record of a
// topic, for the metadata. If ctx ends during this wait, the record is not queued. The error then wraps ctx's error
// and, if the client knows it, the failure that has caused the wait. If Produce returns an error, it does not call the
// callback done.
//
// A queued record no longer depends on ctx. done is called exactly once, with the written record or with an error.
// Without an acknowledgement, a record fails after DeliveryTimeout, but not while a batch of its partition is in
// flight. All calls of done come from one goroutine. For each partition, they come in the order of its records. The
// callback may be nil. Methods that wait for callbacks return ErrInCallback if done calls them: ProduceSync, Flush,
// Close, and Produce when the buffer is full.
//
// The caller must not change Key, Value and Headers before done is called.
func (p *Producer) Produce(ctx context.Context, r Record, done func(Record, error)) error {
	_, err := p.produce(ctx, r, done)
	return err
}

// produce does the work of Produce. It returns the partition that has got the record.
func (p *Producer) produce(ctx context.Context, r Record, done func(Record, error)) (*producerPartition, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t, err := p.topic(ctx, r.Topic)
	if err != nil {
		return nil, err
	}
	size := r.bytes()
	if size > p.cfg.MaxBufferedBytes {
		return nil, wire.Errorf(wire.MessageTooLarge, "the record needs %d bytes, and MaxBufferedBytes is %d", size, p.cfg.MaxBufferedBytes)
	}
	if r.Timestamp.IsZero() {
		r.Timestamp = now()
	}
	partition, index, err := t.choose(r)
	if err != nil {
		return nil, err
	}
	if !p.room.TryAcquire(int64(size)) {
		if p.calls.inCallback() {
			return nil, ErrInCallback // room becomes free only after the callbacks have returned
		}
		p.endLingerAll() // lingering records may take all the room
		if err := p.room.Acquire(ctx, int64(size)); err != nil {
			return nil, withLastError(err, p.problem())
		}
	}
	if !p.outstanding.add() {
		p.room.Release(int64(size))
		return nil, ErrClosed
	}
	r.Partition, r.Offset = index, wire.NoOffset
	partition.add(pending{record: r, done: done, bytes: size})
	return partition, nil
}

// ProduceSync writes records and waits until all of them are acknowledged or ctx ends. It does not linger. It returns the
// records in the same order, with their partitions and offsets, and the first error.
func (p *Producer) ProduceSync(ctx context.Context, records ...Record) ([]Record, error) {
	if p.calls.inCallback() {
		return records, ErrInCallback
	}
	type outcome struct {
		i      int
		record Record
		err    error
	}
	outcomes := make(chan outcome, len(records))
	written := slices.Clone(records)
	var first error
	sent := 0
	in := make(map[*producerPartition]struct{})
	for i, r := range records {
		partition, err := p.produce(ctx, r, func(r Record, err error) { outcomes <- outcome{i, r, err} })
		if err != nil {
			first = err
			break
		}
		in[partition] = struct{}{}
		sent++
	}
	for partition := range in {
		partition.endLinger()
	}
	for range sent {
		select {
		case o := <-outcomes:
			written[o.i] = o.record
			if first == nil {
				first = o.err
			}
		case <-ctx.Done():
			var last error
			for partition := range in {
				last = cmp.Or(last, partition.problem())
			}
			return written, withLastError(ctx.Err(), last)
		}
	}
	return written, first
}

// Flush sends lingering records and waits until every record is acknowledged or has failed, or until ctx ends. It also waits for records
// that other goroutines produce meanwhile.
func (p *Producer) Flush(ctx context.Context) error {
	if p.calls.inCallback() {
		return ErrInCallback
	}
	p.flushing.Add(1)
	defer p.flushing.Add(-1)
	p.endLingerAll()
	select {
	case <-p.outstanding.none():
		return nil
	case <-ctx.Done():
		return withLastError(ctx.Err(), p.problem())
	}
}

// problem returns a temporary failure that delays records, or nil if the client knows of none.
func (p *Producer) problem() error {
	var last error
	p.each(func(pp *producerPartition) { last = cmp.Or(last, pp.problem()) })
	return last
}

// Close accepts no more records. It waits until every accepted record is acknowledged or has failed, and its callback has returned.
// A callback of the producer that calls Close gets ErrInCallback.
func (p *Producer) Close() error {
	if p.calls.inCallback() {
		return ErrInCallback
	}
	p.outstanding.close()
	p.flushing.Add(1)
	p.endLingerAll()
	<-p.outstanding.none()
	p.client.unsubscribe(p)
	p.end()
	return nil
}

// abandon implements subscriber: it fails all records, since the client is closed.
func (p *Producer) abandon() {
	p.drop(ErrClosed)
	if p.calls.inCallback() {
		p.cancel()
		p.calls.close() // the callback goroutine ends after the running callback and those in the queue
		return
	}
	<-p.outstanding.none()
	p.end()
}

// drop accepts no more records, and fails all records without an acknowledgement.
func (p *Producer) drop(err error) {
	p.outstanding.close()
	p.each(func(pp *producerPartition) { pp.abandon(err) })
}

func (p *Producer) end() {
	p.cancel()
	p.calls.close()
	p.tasks.Wait()
}

// clusterChanged implements subscriber: every partition tries to send again.
func (p *Producer) clusterChanged() { p.each((*producerPartition).trySend) }

func (p *Producer) endLingerAll() { p.each((*producerPartition).endLinger) }

func (p *Producer) each(f func(*producerPartition)) {
	p.mu.RLock()
	topics := make([]*producerTopic, 0, len(p.topics))
	for _, t := range p.topics {
		topics = append(topics, t)
	}
	p.mu.RUnlock()
	for _, t := range topics {
		for _, pp := range *t.partitions.Load() {
			f(pp)
		}
	}
}

// topic returns the producer's state of a topic. If the client does not know the topic yet, topic waits for the metadata.
func (p *Producer) topic(ctx context.Context, name string) (*producerTopic, error) {
	p.mu.RLock()
	t := p.topics[name]
	p.mu.RUnlock()
	if t != nil {
		return t, nil
	}
	known, err := p.client.topic(ctx, name, true)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if t = p.topics[name]; t == nil {
		t = &producerTopic{producer: p, name: name}
		t.sticky.Store(Any)
		t.partitions.Store(new([]*producerPartition))
		t.grow(len(known.partitions))
		p.topics[name] = t
	}
	return t, nil
}

// grow adds partitions until there are n.
func (t *producerTopic) grow(n int) []*producerPartition {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := *t.partitions.Load()
	if len(list) >= n {
		return list
	}
	list = append(make([]*producerPartition, 0, n), list...)
	for i := len(list); i < n; i++ {
		list = append(list, newProducerPartition(t, int32(i)))
	}
	t.partitions.Store(&list)
	return list
}

// choose returns the partition for a record, with its index.
func (t *producerTopic) choose(r Record) (*producerPartition, int32, error) {
	list := *t.partitions.Load()
	if known := t.producer.client.meta.Load().topics[t.name]; known != nil && len(known.partitions) > len(list) {
		list = t.grow(len(known.partitions))
	}
	if len(list) == 0 {
		return nil, 0, fmt.Errorf("topic %s: %w", t.name, wire.LeaderNotAvailable)
	}
	index := t.producer.cfg.Partitioner(r, int32(len(list)))
	if index == Any {
		if index = t.sticky.Load(); index == Any || int(index) >= len(list) {
			index = t.chooseSticky(index)
		}
	}
	if index < 0 || int(index) >= len(list) {
		return nil, 0, wire.Errorf(wire.UnknownTopicOrPartition, "there is no partition %s/%d", t.name, index)
	}
	return list[index], index, nil
}

// chooseSticky chooses a new value for t.sticky. The new partition differs from the previous one if another partition has a
// leader.
func (t *producerTopic) chooseSticky(before int32) int32 {
	list := *t.partitions.Load()
	m := t.producer.client.meta.Load()
	known := m.topics[t.name]
	led := make([]int32, 0, len(list))
	for i := range list {
		if known == nil || i >= len(known.partitions) || known.partitions[i].Leader != wire.NoBroker {
			led = append(led, int32(i))
		}
	}
	if len(led) == 0 {
		led = append(led, rand.Int32N(int32(len(list))))
	}
	next := led[rand.IntN(len(led))]
	if next == before && len(led) > 1 {
		next = led[(rand.IntN(len(led)-1)+1+max(slices.Index(led, before), 0))%len(led)]
	}
	if t.sticky.CompareAndSwap(before, next) {
		return next
	}
	if now := t.sticky.Load(); now != Any && int(now) < len(list) {
		return now
	}
	return next
}

// identityState is the producer's id and epoch. It is requested when the first batch needs it.
type identityState struct {
	mu        sync.Mutex
	current   wire.ProducerIdentity
	requested bool
	err       error // result of the last request
}

var noIdentity = wire.ProducerIdentity{Producer: wire.NoProducer, Epoch: -1}

func (w *identityState) init() { w.current = noIdentity }

// identity returns the producer's id and epoch. The parameter "outdated" is the identity that the calling partition
// must not use any more, or noIdentity. If the producer has no other identity, the method requests a new one and returns
// false. When the new identity has arrived, every partition tries to send again.
func (p *Producer) identity(outdated wire.ProducerIdentity) (wire.ProducerIdentity, bool) {
	id := &p.id
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.current != noIdentity && id.current != outdated {
		return id.current, true
	}
	if !id.requested {
		id.requested = true
		p.tasks.Go(func() { p.requestIdentity(id.current) })
	}
	return noIdentity, false
}

// requestIdentity requests a new identity. The request contains the old one, if any, so that a broker could return the
// old producer id with the next epoch (KIP-360). But Troupe's brokers, like Kafka's, always return a new producer id.
// If the user may not write to any topic, the waiting records fail, and later records cause a new request.
func (p *Producer) requestIdentity(old wire.ProducerIdentity) {
	id := &p.id
	req := wire.InitProducerID{Producer: old.Producer, Epoch: old.Epoch}
	for failures := 1; ; failures++ {
		ctx, cancel := context.WithTimeout(p.ctx, p.client.cfg.RequestTimeout)
		var got wire.ProducerIdentity
		err := p.client.askAny(ctx, wire.KindInitProducerID, &req, &got)
		cancel()
		id.mu.Lock()
		id.err = err
		refused := errors.Is(err, wire.ClusterAuthorizationFailed)
		if err == nil {
			id.current, id.requested = got, false
		} else if refused {
			id.requested = false
		} else if !retriable(err) && !errors.Is(err, context.DeadlineExceeded) {
			req.Producer, req.Epoch = noIdentity.Producer, noIdentity.Epoch // perhaps the broker refused the old identity
		}
		id.mu.Unlock()
		if refused {
			p.each(func(pp *producerPartition) { pp.refuse(err) })
			return
		}
		if err != nil || failures > 1 {
			p.client.reportRetry("", -1, err)
		}
		if err == nil {
			p.clusterChanged()
			return
		}
		if p.client.pause(p.ctx, failures) != nil {
			return
		}
	}
}

func (p *Producer) identityError() error {
	p.id.mu.Lock()
	defer p.id.mu.Unlock()
	return p.id.err
}
