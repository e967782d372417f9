package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Consumer reads partitions. It stores nothing in the cluster: the program chooses where to begin, and Positions returns how far the
// consumer has read. Many goroutines may call its methods at the same time.
//
//	loop: which partitions need an offset or records? --> one request to each leader
//	                                                            |
//	Poll <-- chunks of each partition, parsed when taken <------' answers, on the connections' goroutines
//
// Each partition has at most one open request. While the program processes records, the consumer fetches the next records, up to
// MaxBufferedBytes.
type Consumer struct {
	client *Client
	cfg    ConsumerConfig
	wake   chan struct{} // wakes loop; capacity 1
	ready  chan struct{} // wakes Poll; capacity 1
	ctx    context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	mu          sync.Mutex
	closed      bool
	seen        *metadata                       // metadata that assign has processed
	known       map[string]bool                 // topics that assign has found; contains everyTopic once Pattern was applied
	partitions  map[string][]*consumerPartition // by topic and partition number; nil if the consumer does not read the partition
	order       []*consumerPartition            // all partitions, in the order in which they were added
	turn        int                             // the partition order[turn] comes first in the next requests
	withRecords []*consumerPartition            // partitions with chunks, in the order in which Poll takes them
	buffered    int                             // bytes in all chunks
	reserved    int                             // maximum bytes of the open fetches
	fetches     map[string]int                  // number of open fetches by broker address
	errs        []error                         // errors that Poll has not returned yet
	reported    map[string]error                // present errors of topics and partitions, by name; Poll returns each of them only once
}

// NewConsumer returns a consumer and starts to read. The options name the partitions and where to begin.
func (cl *Client) NewConsumer(options ...ConsumerOption) (*Consumer, error) {
	cfg := DefaultConsumerConfig()
	for _, option := range options {
		option(&cfg)
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return cl.newConsumer(cfg)
}

func (cl *Client) newConsumer(cfg ConsumerConfig) (*Consumer, error) {
	c := &Consumer{
		client: cl, cfg: cfg, wake: make(chan struct{}, 1), ready: make(chan struct{}, 1),
		known: make(map[string]bool), partitions: make(map[string][]*consumerPartition),
		fetches: make(map[string]int), reported: make(map[string]error),
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if err := cl.subscribe(c); err != nil {
		c.cancel()
		return nil, err
	}
	for _, name := range cfg.Topics {
		cl.refresh.want(name, false)
	}
	for name := range cfg.Partitions {
		cl.refresh.want(name, false)
	}
	if cfg.Pattern != nil {
		cl.refresh.wantAll(1)
	}
	cl.refresh.request()
	c.tasks.Go(c.loop)
	return c, nil
}

// Poll waits for records and returns them. The records of each partition are in the order of their offsets. If a partition cannot be read
// any further, Poll returns a *PartitionError. That partition then stops until Seek, and the other partitions continue. If ctx ends first,
// Poll returns an error that wraps ctx's error. If the client was retrying after a temporary failure, the error also wraps this failure.
func (c *Consumer) Poll(ctx context.Context) ([]Record, error) {
	for {
		records, err := c.next()
		if len(records) > 0 || err != nil {
			return records, err
		}
		select {
		case <-c.ready:
		case <-ctx.Done():
			return nil, pollError(ctx.Err(), c.problem())
		case <-c.ctx.Done():
			return nil, ErrClosed
		}
	}
}

// next returns the records or the error that Poll can return now.
func (c *Consumer) next() (records []Record, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	if len(c.withRecords) > 0 {
		records = c.take()
		signal(c.wake) // c.take may have freed memory without returning records: it skips aborted transactions
	}
	if len(records) > 0 {
		if len(c.withRecords) > 0 || len(c.errs) > 0 {
			signal(c.ready) // another goroutine may be polling
		}
		return records, nil
	}
	if len(c.errs) > 0 {
		err = c.errs[0]
		c.errs = c.errs[1:]
		return nil, err
	}
	return nil, nil
}

// problem returns the temporary failure because of which the client is retrying, or nil. A failure of a partition takes
// precedence over a failure to refresh the metadata.
func (c *Consumer) problem() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.order {
		if p.lastErr != nil {
			return fmt.Errorf("%s/%d: %w", p.topic, p.index, p.lastErr)
		}
	}
	return c.client.refresh.problem()
}

// pollError returns the error of a Poll that ended without a result.
func pollError(why, last error) error {
	if last == nil {
		return why
	}
	return fmt.Errorf("%w (last error: %w)", why, last)
}

// signal wakes the goroutine that reads from c. c has capacity 1, so signals before the next read count as one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// take returns up to MaxPollRecords records, from one partition after the other. A partition with more records moves to
// the end of c.withRecords, so that the next call begins with another partition.
func (c *Consumer) take() []Record {
	records := make([]Record, 0, c.available())
	for turns := len(c.withRecords); turns > 0 && len(records) < c.cfg.MaxPollRecords; turns-- {
		p := c.withRecords[0]
		c.withRecords = c.withRecords[1:]
		if p.held() {
			p.enqueued = false
			continue
		}
		records = p.take(records)
		if len(p.chunks) > 0 {
			c.withRecords = append(c.withRecords, p)
		} else {
			p.enqueued = false
		}
	}
	return records
}

// available returns the maximum number of records that take can return now, according to the headers of the batches. With
// this number, take allocates a list that never has to grow. Growing the list would cost more CPU time than parsing
// the records.
func (c *Consumer) available() int {
	n := 0
	for _, p := range c.withRecords {
		for _, chunk := range p.chunks {
			if n += max(chunk.count, 0); n >= c.cfg.MaxPollRecords {
				return c.cfg.MaxPollRecords
			}
		}
	}
	return n
}

// Close stops the consumer and waits for its goroutines.
func (c *Consumer) Close() error {
	c.client.unsubscribe(c)
	c.stop()
	return nil
}

func (c *Consumer) abandon() { c.stop() }

func (c *Consumer) stop() {
	c.mu.Lock()
	first := !c.closed
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.tasks.Wait()
	if first && c.cfg.Pattern != nil {
		c.client.refresh.wantAll(-1)
	}
}

func (c *Consumer) clusterChanged() { signal(c.wake) }

// Pause stops Poll from returning records of a partition until Resume. Records that were read ahead are kept.
func (c *Consumer) Pause(topic string, partition int32) error {
	return c.update(topic, partition, func(p *consumerPartition) { p.paused = true })
}

// Resume ends a Pause.
func (c *Consumer) Resume(topic string, partition int32) error {
	return c.update(topic, partition, func(p *consumerPartition) {
		p.paused = false
		p.enqueue()
	})
}

// Seek continues to read a partition at another position. It drops the records that were read ahead, and restarts a partition that
// stopped after an error. If Poll has not returned this error yet, it never will.
func (c *Consumer) Seek(topic string, partition int32, to Start) error {
	return c.update(topic, partition, func(p *consumerPartition) { p.seek(to) })
}

// update calls f for a partition, and then wakes loop and Poll.
func (c *Consumer) update(topic string, partition int32, f func(*consumerPartition)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return ErrClosed
	}
	list := c.partitions[topic]
	if partition < 0 || int(partition) >= len(list) || list[partition] == nil {
		return wire.Errorf(wire.UnknownTopicOrPartition, "the consumer does not read %s/%d", topic, partition)
	}
	f(list[partition])
	signal(c.wake)
	signal(c.ready)
	return nil
}

// Position is how far a consumer has read a partition.
type Position struct {
	Topic     string
	Partition int32
	// Next is the offset of the next record that Poll returns; -1 until it is known.
	Next Offset
	// HighWatermark is the partition's high watermark in the last fetch; -1 before the first.
	HighWatermark Offset
}

// Positions returns the position in every partition that the consumer reads, sorted.
func (c *Consumer) Positions() []Position {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []Position
	for _, p := range c.order {
		list = append(list, Position{Topic: p.topic, Partition: p.index, Next: p.consumed, HighWatermark: p.highWatermark})
	}
	slices.SortFunc(list, func(a, b Position) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return list
}

// loop sends the requests that the partitions need, again after each change.
func (c *Consumer) loop() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		c.mu.Lock()
		if m := c.client.meta.Load(); m != c.seen {
			c.seen = m
			c.assign(m)
		}
		at := now()
		next := c.request(c.seen, at)
		c.mu.Unlock()
		timer.Reset(next.Sub(at))
		select {
		case <-c.ctx.Done():
			return
		case <-c.wake:
		case <-timer.C:
		}
	}
}

// everyTopic is the key in Consumer.known for Pattern. No topic can have this name.
const everyTopic = "*"

// assign adds the partitions in m that the consumer should read and does not read yet.
func (c *Consumer) assign(m *metadata) {
	if m.topics == nil {
		return // the first metadata has not arrived
	}
	for _, name := range c.cfg.Topics {
		c.assignTopic(name, m.topics[name])
	}
	if c.cfg.Pattern != nil && m.all {
		for name, t := range m.topics {
			if t.err == nil && !t.internal && c.cfg.Pattern.MatchString(name) {
				c.assignTopic(name, t)
			}
		}
		c.known[everyTopic] = true
	}
	for name, starts := range c.cfg.Partitions {
		t := m.topics[name]
		if !c.exists(name, t) {
			continue
		}
		for index, start := range starts {
			partition := fmt.Sprintf("%s/%d", name, index)
			if int(index) >= len(t.partitions) {
				c.reportOnce(partition, wire.Errorf(wire.UnknownTopicOrPartition, "there is no partition %s", partition))
				continue
			}
			delete(c.reported, partition)
			c.add(t, index, start)
		}
	}
}

// exists reports whether the consumer can read a topic. If the broker has returned an error for the topic, Poll
// returns this error, but only once. Poll returns no error while the topic is being created, or while its metadata has not arrived
// yet.
func (c *Consumer) exists(name string, t *topic) bool {
	switch {
	case t == nil || wire.Code(t.err) == wire.LeaderNotAvailable:
		return false
	case t.err != nil:
		c.reportOnce(name, fmt.Errorf("topic %s: %w", name, t.err))
		return false
	}
	delete(c.reported, name)
	return true
}

func (c *Consumer) reportOnce(about string, err error) {
	if c.reported[about] == nil {
		c.reported[about] = err
		c.reportError(err)
	}
}

// reportError queues an error for Poll.
func (c *Consumer) reportError(err error) {
	c.errs = append(c.errs, err)
	signal(c.ready)
}

func (c *Consumer) assignTopic(name string, t *topic) {
	if !c.exists(name, t) {
		return
	}
	start := c.cfg.Start
	if c.known[name] || (c.known[everyTopic] && !slices.Contains(c.cfg.Topics, name)) {
		start = Beginning() // the topic or partition is new: do not skip its first records
	}
	for i := range t.partitions {
		if own, ok := c.cfg.Partitions[name][int32(i)]; ok {
			c.add(t, int32(i), own)
		} else {
			c.add(t, int32(i), start)
		}
	}
	c.known[name] = true
}

// add starts to read a partition, unless the consumer reads it already. If the topic was deleted and created again, the
// old position has no meaning, and add applies the OutOfRange policy.
func (c *Consumer) add(t *topic, index int32, start Start) {
	list := c.partitions[t.name]
	for len(list) <= int(index) {
		list = append(list, nil)
	}
	c.partitions[t.name] = list
	if p := list[index]; p != nil {
		if p.id != t.id {
			p.id = t.id
			p.outOfRange(fmt.Errorf("the topic was deleted and created again: %w", wire.OffsetOutOfRange))
		}
		return
	}
	p := &consumerPartition{consumer: c, topic: t.name, id: t.id, index: index, highWatermark: wire.NoOffset}
	p.seek(start)
	list[index] = p
	c.order = append(c.order, p)
}
