package observer

import (
	"context"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
)

// cached has a value that describes the cluster. It collects the value at most once in two seconds, no matter how many
// callers ask for the value.
type cached[T any] struct {
	sys     *system.System
	collect func(context.Context) *T

	mu         sync.Mutex
	latest     *T            // nil before the first value
	taken      time.Time     // when latest was collected
	collecting chan struct{} // closed once the next value is there; nil if none is being collected
}

// get returns the latest value. If this value is older than staleTime, get waits for the next one, until ctx ends. The
// result is nil if ctx ends before the first value is there. The caller must not change the value.
func (c *cached[T]) get(ctx context.Context) *T {
	c.mu.Lock()
	age := c.sys.Now().Sub(c.taken)
	if c.latest != nil && age < system.FreshTime {
		defer c.mu.Unlock()
		return c.latest
	}
	if c.collecting == nil {
		done := make(chan struct{})
		c.collecting = done
		c.sys.Go(func() { c.refresh(done) })
	}
	collecting, latest := c.collecting, c.latest
	c.mu.Unlock()
	if latest != nil && age < staleTime {
		return latest
	}
	select {
	case <-collecting:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest
}

// refresh replaces the latest value.
func (c *cached[T]) refresh(done chan struct{}) {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	value := c.collect(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest, c.taken, c.collecting = value, c.sys.Now(), nil
	close(done)
}
