package kafka

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// reservation is the memory that one connection has reserved for very large requests and answers. All reservations
// together are limited by the budget wire.Memory.Wide. A fetch may name 250,000 partitions, and each takes several hundred
// bytes while the fetch waits. The answer to an OffsetFetch may have 250,000 offsets, too. If there is no memory left, the
// client gets an error and retries. The request does not wait for memory: it already holds some, which other clients may
// need.
//
// Kafka: has no such limit.
type reservation struct {
	room   *wire.Budget
	wanted int64 // sum of the bytes in all calls of add
	taken  int64 // reserved bytes
}

// unreservedBytes is the number of bytes that every connection may use without a reservation.
const unreservedBytes = 128 << 10

// grow makes the reservation large enough for a connection that uses n bytes in total. The first unreservedBytes of them need
// no reservation. It returns false if there is no memory left.
func (r *reservation) grow(n int64) bool {
	more := n - unreservedBytes - r.taken
	if more <= 0 {
		return true
	}
	if !r.room.TryTake(more) {
		return false
	}
	r.taken += more
	return true
}

// add reserves n bytes in addition to earlier calls of add. If there is no memory left, it changes nothing and returns
// false.
func (r *reservation) add(n int64) bool {
	if !r.grow(r.wanted + n) {
		return false
	}
	r.wanted += n
	return true
}

// shrink sets reservation.wanted back to an earlier value. So it undoes all later calls of add, and releases their bytes.
func (r *reservation) shrink(wanted int64) {
	r.wanted = wanted
	if spare := r.taken - max(wanted-unreservedBytes, 0); spare > 0 {
		r.taken -= spare
		r.room.Give(spare)
	}
}

// mayKeep reports whether the connection may keep n bytes and its reservation between requests. It may not keep a reservation if
// less than half of the budget is free.
func (r *reservation) mayKeep(n int64) bool {
	return n <= unreservedBytes+r.taken && (r.taken == 0 || r.room.HalfFree())
}

func (r *reservation) release() {
	if r.taken > 0 {
		r.room.Give(r.taken)
	}
	r.wanted, r.taken = 0, 0
}

// The memory of one partition during a fetch, in bytes. fetchedBytes is the sum: the partition is in the decoded request, in the
// session (a fetchPart and a pointer to it), among the changed partitions, in the results and in the answer.
const (
	decodedBytes  = int64(unsafe.Sizeof(kmsg.FetchRequestTopicPartition{}))
	resultBytes   = int64(unsafe.Sizeof(partResult{}))
	answeredBytes = 128
	fetchedBytes  = decodedBytes + int64(unsafe.Sizeof(fetchPart{})) + 8 + 8 + resultBytes + answeredBytes
)

var errNoRoom = wire.Errorf(wire.ThrottlingQuotaExceeded, "the broker has no memory left for a request with so many partitions: retry later")

// elementWork is the estimated memory for each element of a request, in bytes: in the decoded request, in the answer, and in the encoded
// answer.
const elementWork = 512

// claimWork waits until there is memory to answer the present request, which has the given number of elements. It returns false
// if the server stops first.
func (c *conn) claimWork(elements int) bool {
	c.quota.Wait() // the wait for memory does not count against the client's quota
	defer c.quota.Work()
	bytes := int64(elements) * elementWork
	switch r := c.request.api; {
	case r.listsAll && elements == 0:
		bytes = c.server.listing.Bytes(c.server.backend.View())
	case r.key == keyDescribeConfigs:
		bytes = int64(elements) * wire.DescribedConfigsBytes
	}
	var ok bool
	if c.work, ok = c.server.memory.Work.Claim(bytes); ok && c.request.api.listsAll && elements == 0 {
		c.listing, ok = c.server.memory.TakeListing()
	}
	return ok
}

// claimLookup waits until there is memory to search the records of a batch, and adds this memory to the claim of the present request.
// During the wait, the request holds no claim. Otherwise two requests that need more memory could wait for each other. If the server stops
// first, the request continues without a claim.
func (c *conn) claimLookup() {
	c.quota.Wait()
	defer c.quota.Work()
	held := c.work.Bytes()
	c.work.Give()
	c.work, _ = c.server.memory.Work.Claim(held + record.LookupBytes)
}
