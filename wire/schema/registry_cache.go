package schema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"sync"
	"time"
)

const (
	maxCachedSchemas = 2000
	maxCachedBytes   = 8 * MaxBytes // of the texts of schemas
	maxFailures      = 2000         // remembered ids without a schema

	probeInterval = 2 * time.Second  // between requests to a registry that is down
	retryInterval = 10 * time.Second // between requests for an id that has failed
	slowFailure   = 3 * time.Second  // a failure that takes this long counts as an outage, whatever its cause

	maxMisses  = 64 // failed requests of one idClass in one missWindow
	missWindow = time.Minute

	recheckInterval = 5 * time.Second        // between requests for a cached id that is in use
	recheckPatience = 500 * time.Millisecond // sum of the waits for rechecks in one recheckInterval
	maxRechecks     = 16                     // running at the same time
)

var errTooManyMisses = errors.New("the schema id was not looked up, because the schema registry lacks too many " +
	"similar ids; the data may begin with a zero by chance")

// cache decides when to ask the registry. A caller waits for the first request for an id, and only while the
// registry is up. Retries run in the background, while callers get the last error.
//
// A registry that was reset gives its ids to other schemas, so the cache rechecks the ids that are in use. While the
// registry does not answer, the cached schemas stay valid.
type cache struct {
	load func(ID) loaded
	now  func() time.Time

	mu        sync.Mutex
	schemas   map[cacheKey]*cached
	bytes     int // sum over schemas
	failures  map[cacheKey]failure
	requests  map[cacheKey]*request
	outage    failure         // zero while the registry is up
	misses    map[idClass]int // failed and running requests until windowEnd
	windowEnd time.Time

	rechecks    int           // number of running rechecks
	patience    time.Duration // time left for waits until patienceEnd
	patienceEnd time.Time
}

type cacheKey struct {
	number int32
	guid   string
}

// idClass groups ids that share a limit on failed requests. Binary data that begins with a zero by chance has mostly
// large ids, and is mostly in keys, so it does not use up the requests for real ids.
type idClass struct {
	part  Part
	bytes int // significant bytes of the number; 0 for a GUID
}

type loaded struct {
	schema *Schema
	bytes  int // of the texts; 0 unless all of them were fetched
	err    error
	down   bool // whether err concerns the whole registry

	unusable bool        // see IsUnusable
	outdated func() bool // asks the registry whether the texts have changed; nil without texts
}

type cached struct {
	loaded
	recheckAt time.Time
	rechecked chan struct{} // closed at the end of the running recheck; nil without one
}

type failure struct {
	err     error
	retryAt time.Time
}

type request struct {
	done chan struct{}
	loaded
}

func newCache(load func(ID) loaded) *cache {
	return &cache{
		load: load, now: time.Now, //nolint:forbidigo // tests use the clock of synctest
		schemas: map[cacheKey]*cached{}, failures: map[cacheKey]failure{}, requests: map[cacheKey]*request{}, misses: map[idClass]int{},
	}
}

// lookup returns the schema of an id, and the size of the texts that were compiled for this call.
func (c *cache) lookup(ctx context.Context, part Part, id ID) (_ *Schema, compiledBytes int, _ error) {
	key := cacheKey{id.Number, id.GUID}
	if done, patience := c.recheckIfDue(key); patience > 0 {
		c.awaitRecheck(ctx, done, patience)
	}
	c.mu.Lock()
	if entry, ok := c.schemas[key]; ok {
		c.mu.Unlock()
		return entry.schema, 0, entry.err
	}
	running, err := c.ask(key, idClass{part, (bits.Len32(uint32(id.Number)) + 7) / 8})
	c.mu.Unlock()
	if err != nil {
		return nil, 0, err
	}
	select {
	case <-running.done:
		return running.schema, running.bytes, running.err
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
}

// recheckIfDue starts the recheck of a cached id, and returns how long the caller should wait for its end.
func (c *cache) recheckIfDue(key cacheKey) (done <-chan struct{}, patience time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, now := c.schemas[key], c.now()
	if entry == nil || entry.outdated == nil || now.Before(entry.recheckAt) {
		return nil, 0
	}
	if entry.rechecked == nil {
		if c.rechecks == maxRechecks {
			return nil, 0
		}
		c.rechecks++
		entry.rechecked = make(chan struct{})
		go c.recheck(key, entry)
	}
	if !now.Before(c.patienceEnd) {
		c.patience, c.patienceEnd = recheckPatience, now.Add(recheckInterval)
	}
	return entry.rechecked, c.patience
}

func (c *cache) awaitRecheck(ctx context.Context, done <-chan struct{}, patience time.Duration) {
	began := c.now()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-done:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.patience -= c.now().Sub(began)
}

func (c *cache) recheck(key cacheKey, entry *cached) {
	outdated := entry.outdated()
	c.mu.Lock()
	defer c.mu.Unlock()
	if outdated && c.schemas[key] == entry {
		c.evict(key)
	}
	c.rechecks--
	close(entry.rechecked)
	entry.rechecked, entry.recheckAt = nil, c.now().Add(recheckInterval)
}

// ask starts a request if one is due. It returns an error, or else the request to wait for. The caller holds mu.
func (c *cache) ask(key cacheKey, class idClass) (*request, error) {
	now := c.now()
	if now.After(c.windowEnd) {
		clear(c.misses)
		c.windowEnd = now.Add(missWindow)
	}
	last, busy := c.failures[key], c.requests[key] != nil
	if c.outage.err != nil {
		last, busy = c.outage, len(c.requests) > 0
	}
	allowed := maxMisses
	if c.outage.err == nil && last.err != nil {
		allowed /= 2 // retries leave room for new ids
	}
	if !busy && !now.Before(last.retryAt) && c.misses[class] < allowed {
		c.misses[class]++
		c.requests[key] = &request{done: make(chan struct{})}
		go c.run(key, class, c.requests[key], now)
	}
	if last.err == nil && c.requests[key] == nil {
		return nil, errTooManyMisses
	}
	return c.requests[key], last.err
}

func (c *cache) run(key cacheKey, class idClass, r *request, began time.Time) {
	defer close(r.done)
	r.loaded = c.load(ID{Number: key.number, GUID: key.guid})
	if r.unusable {
		r.err = unusableError{r.err}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.requests, key)
	c.outage = failure{}
	switch now := c.now(); {
	case r.err == nil || r.bytes > 0: // an error of the compiler is final for these texts
		delete(c.failures, key)
		c.store(key, r.loaded)
	case r.down:
		c.outage = failure{r.err, now.Add(probeInterval)}
	case now.Sub(began) >= slowFailure:
		c.outage = failure{fmt.Errorf("the schema registry is too slow; its last failure: %w", r.err), now.Add(probeInterval)}
	default:
		if len(c.failures) >= maxFailures {
			maps.DeleteFunc(c.failures, func(_ cacheKey, f failure) bool { return now.After(f.retryAt) })
		}
		c.failures[key] = failure{r.err, now.Add(retryInterval)}
		return
	}
	c.misses[class] = max(c.misses[class]-1, 0)
}

// store adds a schema, and evicts random others to make room.
func (c *cache) store(key cacheKey, result loaded) {
	c.bytes += result.bytes
	for other := range c.schemas {
		if len(c.schemas) < maxCachedSchemas && c.bytes <= maxCachedBytes {
			break
		}
		c.evict(other)
	}
	c.schemas[key] = &cached{loaded: result, recheckAt: c.now().Add(recheckInterval)}
}

func (c *cache) evict(key cacheKey) {
	c.bytes -= c.schemas[key].bytes
	delete(c.schemas, key)
}
