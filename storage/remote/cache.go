package remote

import (
	"bytes"
	"container/list"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/wire"
)

// Cache has the downloads of a broker in memory. Any goroutine may use it.
//
//	queued --a slot and room--> running --> fresh --read to its end--> spent
//
// Spent chunks make room first. A fresh chunk stays while a reader uses it. Otherwise readers of more partitions than
// the cache has room for would evict each other's chunks, and none would get a record. Downloads wait for room instead.
// Manifests and pages are small, and need no room. Everything goes after a while without a reader.
type Cache struct {
	CacheConfig

	mu                   sync.Mutex
	items                map[itemKey]*item
	queued, fresh, spent list.List // of *item, oldest first
	running              int
	bytes, spentBytes    int64 // of all chunks that are not queued, and of the spent ones
	tidying              bool  // a timer will call tidy

	// emptyFrom has the offset from which a chunk has only empty batches, if it ends with one. An entry outlasts its chunk.
	// Otherwise a consumer at that offset would need this chunk and the next one at once, and each could evict the other.
	emptyFrom map[itemKey]wire.Offset
}

// maxEmptyFrom is the number of entries at which Cache.emptyFrom is cleared.
const maxEmptyFrom = 16 << 10

// CacheConfig lists what a Cache needs.
type CacheConfig struct {
	Context context.Context //nolint:containedctx // ends all downloads
	Now     func() time.Time
	Limits  func() Limits
	// Transfer calls download, which gets the given number of bytes of batches. Transfer may delay and count it.
	Transfer func(tp wire.TopicPartition, bytes int64, download func() error) error
}

// Limits are the settings of a Cache. They may change at any time.
type Limits struct {
	Bytes     int64
	Downloads int           // at the same time
	Patience  time.Duration // see wire.Pending
}

const (
	inUseFor     = 3 * time.Second        // how long a fresh chunk counts as used after a read
	idleFor      = time.Minute            // how long an item stays without a reader
	failurePause = 500 * time.Millisecond // before a failed download is repeated, so that clients do not spin
	tidyInterval = 250 * time.Millisecond
)

type itemKey struct {
	tp       wire.TopicPartition
	name     tier.Name
	position uint32
}

// item is a chunk, a page or a manifest. A lent chunk is a wire.RecordFile.
type item struct {
	cache  *Cache
	folder Folder
	entry  tier.Entry

	pending *wire.Pending // nil once the download has ended
	chunk   *chunk
	list    *tier.Manifest
	err     error

	in        *list.List // nil while the download runs
	element   *list.Element
	used      time.Time
	notBefore time.Time
	lent      int
	foreseen  time.Time // when the chunk began to be read ahead, or zero
	followed  bool      // the next chunks were read ahead
}

// NewCache returns an empty cache. It has neither goroutines nor timers while it is empty.
func NewCache(cfg CacheConfig) *Cache {
	return &Cache{CacheConfig: cfg, items: make(map[itemKey]*item), emptyFrom: make(map[itemKey]wire.Offset)}
}

// Figures returns the number of downloads that wait, and the size of the chunks.
func (c *Cache) Figures() (queued int, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queued.Len(), c.bytes
}

func keyOf(f Folder, e tier.Entry) itemKey { return itemKey{f.TopicPartition, e.Object, e.Position} }

// roomFor returns the bytes that an entry takes in the cache.
func roomFor(e tier.Entry) int64 {
	if e.Object.Kind != tier.KindData {
		return 0
	}
	return int64(wire.BufferBytes(chunks.HeadBytes + int(e.Bytes)))
}

// get lends an item, which the caller releases. Without the item, the error is a *wire.Pending, or the failure of the
// last download.
func (c *Cache) get(f Folder, e tier.Entry) (*item, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	it := c.items[keyOf(f, e)]
	if it == nil {
		it = c.add(f, e)
		c.dispatch()
	}
	it.used = c.Now()
	switch {
	case it.pending != nil:
		return nil, it.pending
	case it.err != nil:
		c.remove(it)
		c.add(f, e).notBefore = it.used.Add(failurePause)
		return nil, wire.Errorf(wire.KafkaStorageError, "cannot read from remote storage: %v", it.err)
	}
	it.lent++
	it.moveTo(&c.fresh)
	return it, nil
}

// evictedEmpty reports whether a chunk is not in memory, and is known to have no records at or above an offset.
func (c *Cache) evictedEmpty(f Folder, e tier.Entry, offset wire.Offset) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	from, known := c.emptyFrom[keyOf(f, e)]
	it := c.items[keyOf(f, e)]
	return known && offset >= from && (it == nil || it.chunk == nil)
}

// readAhead begins the download of a chunk that no reader needs yet. It leaves half of the room and of the slots to
// other readers, and returns false if it cannot.
func (c *Cache) readAhead(f Folder, e tier.Entry) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if it := c.items[keyOf(f, e)]; it != nil {
		if it.used = c.Now(); it.in == &c.fresh {
			it.moveTo(&c.fresh)
		}
		return true
	}
	limits := c.Limits()
	if c.running+c.queued.Len() >= (limits.Downloads+1)/2 {
		return false
	}
	if !c.evictUntil(func() bool { return c.bytes-c.spentBytes+roomFor(e) <= limits.Bytes/2 }, &c.fresh) {
		return false
	}
	c.add(f, e).foreseen = c.Now()
	c.dispatch()
	return true
}

// Succeed stores the next manifest of a partition if readers use the present one. Without that, a partition with quick
// uploads would have a new manifest at the end of each download.
func (c *Cache) Succeed(f Folder, present, next tier.Name, m *tier.Manifest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.items[keyOf(f, tier.Entry{Object: present})]; old != nil {
		it := c.add(f, tier.Entry{Object: next})
		it.pending, it.list, it.used = nil, m, old.used
		it.moveTo(&c.fresh)
		old.used = c.Now().Add(inUseFor - idleFor)
	}
}

func (c *Cache) add(f Folder, e tier.Entry) *item {
	it := &item{cache: c, folder: f, entry: e, pending: wire.NewPending(c.Limits().Patience), used: c.Now()}
	c.items[keyOf(f, e)] = it
	it.moveTo(&c.queued)
	if !c.tidying {
		c.tidying = true
		time.AfterFunc(tidyInterval, c.tidy)
	}
	return it
}

func (c *Cache) remove(it *item) {
	it.moveTo(nil)
	delete(c.items, keyOf(it.folder, it.entry))
	if it.pending != nil {
		it.pending.End()
	}
	if it.chunk != nil {
		c.bytes -= roomFor(it.entry)
		it.chunk.buffer.Release()
	}
}

// moveTo moves an item to the end of a list, or out of all lists.
func (it *item) moveTo(to *list.List) {
	c := it.cache
	if it.in == &c.spent {
		c.spentBytes -= roomFor(it.entry)
	}
	if to == &c.spent {
		c.spentBytes += roomFor(it.entry)
	}
	if it.in != nil {
		it.in.Remove(it.element)
	}
	if it.in = to; to != nil {
		it.element = to.PushBack(it)
	}
}

// dispatch starts the queued downloads that can run. Chunks get room in the order of the queue.
func (c *Cache) dispatch() {
	if c.queued.Len() == 0 {
		return
	}
	limits, now, full := c.Limits(), c.Now(), false
	for e := c.queued.Front(); e != nil && c.running < limits.Downloads; {
		it := e.Value.(*item)
		if e = e.Next(); now.Before(it.notBefore) {
			continue
		}
		if room := roomFor(it.entry); room > 0 {
			fits := func() bool { return c.bytes == 0 || c.bytes+room <= limits.Bytes }
			if full = full || !c.evictUntil(fits, &c.spent) && !c.evictUntil(fits, &c.fresh); full {
				continue
			}
			c.bytes += room
		}
		c.running++
		it.moveTo(nil)
		go c.download(it)
	}
}

// evictUntil removes the unused chunks of a list, oldest first, until a condition holds.
func (c *Cache) evictUntil(enough func() bool, from *list.List) bool {
	now := c.Now()
	for e := from.Front(); e != nil && !enough(); {
		it := e.Value.(*item)
		if e = e.Next(); from == &c.fresh && now.Sub(it.used) < inUseFor {
			break
		}
		if it.chunk != nil && it.lent == 0 {
			c.remove(it)
		}
	}
	return enough()
}

func (c *Cache) download(it *item) {
	f, e := it.folder, it.entry
	var got *chunk
	var m *tier.Manifest
	err := c.Transfer(f.TopicPartition, e.Bytes, func() (err error) {
		if e.Object.Kind == tier.KindData {
			if got, err = f.chunk(c.Context, e); err != nil {
				err = fmt.Errorf("offsets %d to %d: %w", e.From, e.To-1, err)
			}
		} else {
			m, err = f.Manifest(c.Context, e.Object)
		}
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running--; err != nil {
		c.bytes -= roomFor(e)
	}
	if got != nil && got.recordsEnd < e.To {
		if len(c.emptyFrom) == maxEmptyFrom {
			clear(c.emptyFrom)
		}
		c.emptyFrom[keyOf(f, e)] = got.recordsEnd
	}
	it.pending.End()
	it.pending, it.chunk, it.list, it.err, it.used = nil, got, m, err, c.Now()
	it.moveTo(&c.fresh)
	c.dispatch()
}

// tidy removes idle items, and starts the downloads that have waited for time to pass.
func (c *Cache) tidy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.Now()
	for _, it := range c.items {
		idle := now.Sub(it.used)
		if it.in != nil && it.lent == 0 && (idle >= idleFor || it.err != nil && idle >= inUseFor) {
			c.remove(it)
		}
	}
	c.dispatch()
	if c.tidying = len(c.items) > 0 && c.Context.Err() == nil; c.tidying {
		time.AfterFunc(tidyInterval, c.tidy)
	}
}

// noteRead records that a reader has got batches of a lent chunk. It returns how many chunks to read ahead: a few at
// first, and many once the reader has proved to go on quickly.
func (it *item) noteRead(toEnd bool) (ahead int) {
	const few, many = 2, 16
	it.cache.mu.Lock()
	defer it.cache.mu.Unlock()
	switch {
	case it.followed:
	case it.used.Sub(it.foreseen) < inUseFor:
		ahead = many
	default:
		ahead = few
	}
	if it.followed = !toEnd; toEnd {
		it.moveTo(&it.cache.spent)
	}
	return ahead
}

// ReadAt implements wire.RecordFile.
func (it *item) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(it.chunk.batches).ReadAt(p, at)
}

// Descriptor implements wire.RecordFile.
func (it *item) Descriptor() (uintptr, bool) { return 0, false }

// Release implements wire.RecordFile.
func (it *item) Release() {
	c := it.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if it.lent--; it.lent == 0 && it.in == &c.spent {
		c.dispatch()
	}
}
