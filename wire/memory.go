package wire

import (
	"runtime"
	"time"
)

// Memory limits the memory that the requests of clients take in a broker. All listeners share these limits. Before a listener
// allocates memory, it reserves the bytes in a budget (a Claim). Each use of memory has a budget of its own:
//
//	Requests   requests of up to 4 MiB, from before the listener reads them until they are carried out
//	Large      larger requests, also until they are carried out
//	Work       decoded requests, decompressed batches, and answers until the client has read them
//	Wide       large requests that may wait for minutes: fetches of very many partitions, and requests that wait for other
//	           members of a group; also answers about very many partitions, and recompressed batches that wait for admission
//
// No deadlock between requests is possible. Each request claims from the budgets in the order above, and never waits for a
// budget from which it already holds memory. No request waits for Wide: if that budget is used up, the client gets an error.
//
// Large requests have their own budget, because they may take long to arrive, and would delay smaller requests. Claims
// of up to UnclaimedBytes are not counted, so small requests and answers have no overhead.
type Memory struct {
	Requests *Budget
	Large    *Budget
	Work     *Budget
	Wide     *Budget

	// Listings counts answers, not bytes: the answers that list every partition of the cluster. It limits how many of them the
	// broker computes at the same time. So one processor remains free for short requests.
	Listings *Budget
}

const (
	// UnclaimedBytes is the largest number of bytes that need no claim.
	UnclaimedBytes = 64 << 10
	// largeRequestBytes is the size of the largest request that uses Memory.Requests. Larger requests use Memory.Large.
	largeRequestBytes = 4 << 20
	// StallTimeout is the time after which a listener closes the connection of a client that neither sends nor reads. It
	// applies only while the client holds memory and other requests wait for memory.
	StallTimeout = 2 * time.Second
)

// NewMemory returns a Memory that divides total bytes equally among its four budgets.
func NewMemory(total int64) *Memory {
	part := total / 4
	return &Memory{
		Requests: NewBudget(part), Large: NewBudget(part), Work: NewBudget(part), Wide: NewBudget(part),
		Listings: NewBudget(int64(max(1, runtime.GOMAXPROCS(0)-1))),
	}
}

// TakeRequest waits for the memory of a request of n bytes, and claims it. It returns false if the broker stops.
func (m *Memory) TakeRequest(n int) (Claim, bool) {
	if n <= UnclaimedBytes {
		return Claim{}, true
	}
	if n > largeRequestBytes {
		return m.Large.Claim(int64(BufferBytes(n)))
	}
	return m.Requests.Claim(int64(BufferBytes(n)))
}

// TakeListing waits until the listener may compute another answer that lists every partition. It returns false if the broker stops.
func (m *Memory) TakeListing() (Claim, bool) {
	if !m.Listings.Take(1) {
		return Claim{}, false
	}
	return Claim{budget: m.Listings, bytes: 1}, true
}

// Crowded reports whether a request waits for memory. Listeners then close the connections of clients that hold memory and
// make no progress for StallTimeout.
func (m *Memory) Crowded() bool {
	return m.Requests.Crowded() || m.Large.Crowded() || m.Work.Crowded()
}

// Close ends all waiting calls, which then return false.
func (m *Memory) Close() {
	m.Requests.Close()
	m.Large.Close()
	m.Work.Close()
	m.Listings.Close()
}

// Claim is memory that a request holds from a budget. The zero value holds none.
type Claim struct {
	budget *Budget
	bytes  int64
}

// Claim waits for room like Take, and returns the n bytes as a Claim. If n is at most UnclaimedBytes, the Claim is empty.
func (b *Budget) Claim(n int64) (Claim, bool) {
	if b == nil || n <= UnclaimedBytes {
		return Claim{}, true
	}
	if !b.Take(n) {
		return Claim{}, false
	}
	return Claim{budget: b, bytes: n}, true
}

// Give returns the memory to its budget. A second call does nothing.
func (c *Claim) Give() {
	if c.bytes > 0 {
		c.budget.Give(c.bytes)
		*c = Claim{}
	}
}

// Bytes returns the number of bytes that the claim holds.
func (c *Claim) Bytes() int64 { return c.bytes }

// MoveTo moves the claim to another budget. If that budget has no room, MoveTo changes nothing and returns false.
func (c *Claim) MoveTo(b *Budget) bool {
	if c.bytes == 0 {
		return true
	}
	if !b.TryTake(c.bytes) {
		return false
	}
	c.budget.Give(c.bytes)
	c.budget = b
	return true
}

// Move returns the claim and leaves c empty, so that another owner can release the memory.
func (c *Claim) Move() Claim {
	moved := *c
	*c = Claim{}
	return moved
}
