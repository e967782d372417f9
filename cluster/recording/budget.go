package recording

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"
	"weak"
)

const (
	// BudgetBytes is the memory that all recordings of a broker may keep alive.
	BudgetBytes = 16 << 20
	// resumedPerSecond is the size of the copies of states with which evicted recordings may begin again in one second. Without
	// this limit, each call would copy a state while more actors are active than the budget has room for.
	resumedPerSecond = 4 << 20
	// resumedBurst is for how long an unused resumedPerSecond is saved up.
	resumedBurst = 4 * time.Second
)

// Budget limits the memory of all recordings of a broker. Any goroutine may use it.
//
// When the budget is full, it visits the recordings in turn. A recording first loses its older part. It loses its newer part if it has
// had no call since the previous visit, so idle actors lose their recordings first. An evicted recording begins again with its next call.
type Budget struct {
	now     func() time.Time
	created time.Time
	// resumedUntil is the time since the creation up to which copies have used resumedPerSecond, in nanoseconds.
	resumedUntil atomic.Int64

	mu     sync.Mutex
	used   int       // bytes
	claims list.List // each *claim that has bytes, in the order of the next visits
}

// claim is the share of one Recording in the Budget.
type claim struct {
	// owner is weak, so that the budget does not keep the state of a stopped actor alive. The next visits free the bytes of that actor.
	owner  weak.Pointer[Recording]
	called atomic.Bool // the recording has had a call since the last visit

	// Guarded by Budget.mu.
	older, newer int           // bytes of the two parts
	place        *list.Element // nil while the claim has no bytes
}

// NewBudget returns a budget of BudgetBytes.
func NewBudget(now func() time.Time) *Budget {
	b := &Budget{now: now, created: now()}
	b.resumedUntil.Store(-int64(resumedBurst))
	return b
}

// Used returns the bytes that the recordings have claimed.
func (b *Budget) Used() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

func (b *Budget) elapsed() int64 { return int64(b.now().Sub(b.created)) }

// mayResume returns whether a recording without parts may copy its state now.
func (b *Budget) mayResume() bool { return b.resumedUntil.Load() <= b.elapsed() }

// resumed counts the copy with which a recording has begun again.
func (b *Budget) resumed(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	from := max(b.resumedUntil.Load(), b.elapsed()-int64(resumedBurst))
	b.resumedUntil.Store(from + int64(bytes)*int64(time.Second)/resumedPerSecond)
}

// rotate makes p the newer part of a recording. The previous newer part, if it is not evicted, replaces the older one.
func (b *Budget) rotate(r *Recording, p *part) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := r.claim
	b.used -= c.older
	c.older = c.newer
	c.newer = 0
	r.older.Store(r.newer.Swap(p))
	if c.place == nil {
		c.place = b.claims.PushBack(c)
	}
}

// take adds bytes to the newer part of a recording, unless that part is evicted. It evicts parts of other recordings to make room.
func (b *Budget) take(c *claim, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.place == nil {
		return
	}
	c.newer += bytes
	b.used += bytes
	for b.used > BudgetBytes { // ends, since two parts of maxPartBytes fit into the budget
		visited := b.claims.Front().Value.(*claim)
		b.claims.MoveToBack(visited.place)
		switch {
		case visited == c: // its actor is about to make a call
		case !visited.called.Swap(false):
			b.evict(visited)
		default:
			b.evictOlder(visited)
		}
	}
}

// release removes both parts of a recording.
func (b *Budget) release(c *claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.place != nil {
		b.evict(c)
	}
}

func (b *Budget) evictOlder(c *claim) {
	b.used -= c.older
	c.older = 0
	if r := c.owner.Value(); r != nil {
		r.older.Store(nil)
	}
}

func (b *Budget) evict(c *claim) {
	b.evictOlder(c)
	b.claims.Remove(c.place)
	b.used -= c.newer
	c.newer = 0
	c.place = nil
	if r := c.owner.Value(); r != nil {
		r.newer.Store(nil)
	}
}
