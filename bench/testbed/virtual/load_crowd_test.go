//go:build synctests

package virtual_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const crowdTopic = "crowd"

// Sizes of records in bytes. The journal takes only the small ones.
const (
	smallRecord  = 200
	mediumRecord = 13 << 10
	largeRecord  = 96 << 10
)

// crowd stands for many producers. They send records to random partitions at a fixed rate, whether the cluster answers or not, until
// their buffers are full.
type crowd struct {
	load       *load
	partitions int32
	clients    []*kgo.Client
	end        context.CancelFunc
	sending    sync.WaitGroup

	mu        sync.Mutex
	perSecond int64 // records
	size      int
	unsettled map[*kgo.Record]time.Time // when each record without an answer was sent
	backlog   int                       // bytes of these records
	waits     []time.Duration           // of the latest acknowledged records
	ends      map[int32]int64           // by partition: offset after the last acknowledged record
}

func newCrowd(l *load, partitions int32) *crowd {
	c := &crowd{load: l, partitions: partitions, unsettled: map[*kgo.Record]time.Time{}, ends: map[int32]int64{}}
	for range 4 {
		c.clients = append(c.clients, l.newClient(kgo.ProducerBatchMaxBytes(1<<20), kgo.ProduceRequestTimeout(30*time.Second)))
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.end = cancel
	c.sending.Go(func() { c.run(ctx) })
	return c
}

func (c *crowd) run(ctx context.Context) {
	const maxBacklogBytes = 64 << 20
	for ctx.Err() == nil {
		c.mu.Lock()
		perSecond := c.perSecond
		size := c.size
		backlog := c.backlog
		c.mu.Unlock()
		if perSecond > 0 && backlog < maxBacklogBytes {
			c.send(rand.Int32N(c.partitions), size, nil)
		}
		time.Sleep(time.Second / time.Duration(max(perSecond, 1)))
	}
}

func (c *crowd) setLoad(perSecond int64, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.perSecond = perSecond
	c.size = size
}

// send sends a record. It calls done with the answer, unless done is nil.
func (c *crowd) send(partition int32, size int, done func()) {
	r := &kgo.Record{Topic: crowdTopic, Partition: partition, Value: make([]byte, size)}
	c.mu.Lock()
	c.unsettled[r] = time.Now()
	c.backlog += size
	c.mu.Unlock()
	c.clients[rand.IntN(len(c.clients))].Produce(context.Background(), r, func(_ *kgo.Record, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.load.report("crowd", err) {
			c.waits = append(c.waits, time.Since(c.unsettled[r]))
			c.ends[partition] = max(c.ends[partition], r.Offset+1)
		}
		delete(c.unsettled, r)
		c.backlog -= size
		if done != nil {
			done()
		}
	})
}

// write sends records to the partitions in turn, as fast as the cluster takes them, and waits for the answers.
func (c *crowd) write(records int32, size int) {
	const inFlight = 64
	slots := make(chan struct{}, inFlight)
	for i := range records + inFlight {
		select {
		case slots <- struct{}{}:
		case <-time.After(c.load.Patience):
			c.load.T.Fatalf("the crowd has got no answer for %v", c.load.Patience)
		}
		if i < records {
			c.send(i%c.partitions, size, func() { <-slots })
		}
	}
}

// takeWaits returns how long the records have waited that were acknowledged since the last call.
func (c *crowd) takeWaits() []time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	waits := c.waits
	c.waits = nil
	return waits
}

// hasNoBacklog is a condition for Await.
func (c *crowd) hasNoBacklog(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, sent := range c.unsettled {
		if time.Since(sent) > time.Second {
			return fmt.Errorf("%d records have no answer, one of them since %v", len(c.unsettled), time.Since(sent))
		}
	}
	return nil
}

// stop may be called twice.
func (c *crowd) stop() {
	c.end()
	c.sending.Wait()
	for _, client := range c.clients {
		client.Close()
	}
	c.clients = nil
}

// check stops the crowd, and checks that some partitions reach beyond their acknowledged records.
func (c *crowd) check(admin *client.Client) {
	c.stop()
	for partition := range min(c.partitions, 100) {
		c.load.Await("safety: the crowd's records are kept", func(ctx context.Context) error {
			end, _, err := admin.ListOffset(ctx, crowdTopic, partition, wire.LatestTimestamp)
			c.mu.Lock()
			defer c.mu.Unlock()
			if err == nil && int64(end) < c.ends[partition] {
				return fmt.Errorf("partition %d ends at offset %d, want at least %d", partition, end, c.ends[partition])
			}
			return err
		})
	}
}
