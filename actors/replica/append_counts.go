package replica

import (
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// appendCounts counts the bytes and records that replicas on this broker have appended, by topic name. The count of a
// topic never decreases while the topic exists, even if a partition moves to another broker. Usually the count also continues
// when the topic is deleted and created again: see maxDeletedCounts.
type appendCounts struct {
	mu     sync.Mutex
	topics map[string]*appendCount
}

type appendCount struct {
	clients wire.TrafficCounter // what clients send and receive, and what coordinators append
	// The fields "bytes" and "records" count all other appended batches: copies from leaders, and transaction markers. A marker
	// does not count as a record.
	bytes, records    atomic.Int64
	produced, refused atomic.Int64 // number of batches that leaders have appended, and number that they have refused
	internal          bool         // whether coordinators instead of clients write to the topic

	// appendCounts.mu guards the next two fields.
	seen   wire.Traffic // value of the field "clients" at the latest call of measure
	recent wire.Traffic // traffic during the latest interval
}

// replicated counts a batch that a follower has copied from its leader. A transaction marker does not count as a record,
// because no producer has sent it.
func (c *appendCount) replicated(head *record.Header, records, bytes int64) {
	c.bytes.Add(bytes)
	if !head.Control() {
		c.records.Add(records)
	}
}

// led counts a batch that the leader has appended.
func (c *appendCount) led(head *record.Header, records, bytes int64) {
	if head.Control() {
		c.bytes.Add(bytes)
		return
	}
	c.produced.Add(1)
	c.clients.RecordsIn.Add(records)
	c.clients.BytesIn.Add(bytes)
}

// total returns the number of records and bytes in all appended batches.
func (c *appendCount) total() (records, bytes int64) {
	return c.records.Load() + c.clients.RecordsIn.Load(), c.bytes.Load() + c.clients.BytesIn.Load()
}

// measure stores the traffic of each topic since the previous call, scaled from the elapsed time to wire.SampleTime. It
// returns the sum, without internal topics.
func (c *appendCounts) measure(elapsed time.Duration) (sum wire.Traffic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, count := range c.topics {
		now := count.clients.Load()
		if now == count.seen && count.recent == (wire.Traffic{}) {
			continue
		}
		perSample := func(now, seen int64) int64 {
			return int64(math.Round(float64(now-seen) * float64(wire.SampleTime) / float64(elapsed)))
		}
		count.recent = wire.Traffic{
			RecordsIn: perSample(now.RecordsIn, count.seen.RecordsIn), BytesIn: perSample(now.BytesIn, count.seen.BytesIn),
			RecordsOut: perSample(now.RecordsOut, count.seen.RecordsOut), BytesOut: perSample(now.BytesOut, count.seen.BytesOut),
		}
		count.seen = now
		if !count.internal {
			sum.Add(count.recent)
		}
	}
	return sum
}

// maxDeletedCounts is the number of counts that are kept for deleted topics.
const maxDeletedCounts = 10_000

// of returns the count of a topic, and creates it if necessary. Before it creates a count, it drops the counts of all
// deleted topics if there are too many. The caller passes the number of existing topics.
func (c *appendCounts) of(topic string, topics int, exists func(topic string) bool) *appendCount {
	c.mu.Lock()
	defer c.mu.Unlock()
	if count := c.topics[topic]; count != nil {
		return count
	}
	if len(c.topics) >= topics+maxDeletedCounts {
		for name := range c.topics {
			if !exists(name) {
				delete(c.topics, name)
			}
		}
	}
	if c.topics == nil {
		c.topics = make(map[string]*appendCount)
	}
	count := &appendCount{internal: wire.IsInternalTopic(topic)}
	c.topics[topic] = count
	return count
}

// all returns the counts by topic name, including those of deleted topics.
func (c *appendCounts) all() map[string]*appendCount {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.topics)
}
