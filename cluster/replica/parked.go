package replica

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// minFlushWait is the time after which a disk counts as hanging: see storage.OverdueAfter.
const minFlushWait = 10 * time.Second

// FlushDeadline returns the deadline of a batch with acks=1 that begins to wait for the leader's fsync. Kafka ignores the timeout of
// such a request, so a short timeout must not fail it. But without a deadline, the batches for one hanging disk would keep the
// memory that all producers of the broker share.
func FlushDeadline(requested, now time.Time) time.Time {
	return now.Add(max(requested.Sub(now), minFlushWait))
}

// Parked holds produce requests. Each request waits until the high watermark, or the flushed offset, reaches an offset. The requests are
// sorted by these offsets. T is what the actor needs to answer a request. Fetches wait in wire.Parking.
type Parked[T any] struct {
	waiting []parked[T] // sorted by parked.end, ascending
	first   int         // waiting[first] is the next request; the elements before it are empty
}

type parked[T any] struct {
	end      wire.Offset
	deadline time.Time // zero for none
	request  T
}

// Len returns the number of waiting requests.
func (p *Parked[T]) Len() int { return len(p.waiting) - p.first }

// Add parks a request until Next is called with at least the given offset.
//
// Requests usually arrive in the order of their offsets. The only exception is a request with a duplicate of an earlier batch. Add
// inserts such a request before those with higher offsets.
func (p *Parked[T]) Add(end wire.Offset, deadline time.Time, request T) {
	if p.first > 32 && p.first > len(p.waiting)/2 {
		n := copy(p.waiting, p.waiting[p.first:])
		clear(p.waiting[n:])
		p.waiting, p.first = p.waiting[:n], 0
	}
	p.waiting = append(p.waiting, parked[T]{end, deadline, request})
	for i := len(p.waiting) - 1; i > p.first && p.waiting[i-1].end > end; i-- {
		p.waiting[i], p.waiting[i-1] = p.waiting[i-1], p.waiting[i]
	}
}

// Next removes and returns the request with the smallest offset, if this offset is at most reached.
func (p *Parked[T]) Next(reached wire.Offset) (request T, ok bool) {
	if p.Len() == 0 || p.waiting[p.first].end > reached {
		return request, false
	}
	request = p.waiting[p.first].request
	p.waiting[p.first] = parked[T]{}
	p.first++
	if p.first == len(p.waiting) {
		p.waiting, p.first = p.waiting[:0], 0
	}
	return request, true
}

// Expire removes and returns the requests whose deadline has passed, and returns the earliest remaining deadline. Requests
// without a deadline stay.
func (p *Parked[T]) Expire(now time.Time) (expired []T, next time.Time) {
	kept := p.waiting[p.first:p.first]
	for _, w := range p.waiting[p.first:] {
		if !w.deadline.IsZero() && !now.Before(w.deadline) {
			expired = append(expired, w.request)
			continue
		}
		if !w.deadline.IsZero() && (next.IsZero() || w.deadline.Before(next)) {
			next = w.deadline
		}
		kept = append(kept, w)
	}
	clear(p.waiting[p.first+len(kept):])
	p.waiting = p.waiting[:p.first+len(kept)]
	return expired, next
}

// Drain removes and returns all requests.
func (p *Parked[T]) Drain() []T {
	var all []T
	for _, w := range p.waiting[p.first:] {
		all = append(all, w.request)
	}
	clear(p.waiting)
	p.waiting, p.first = p.waiting[:0], 0
	return all
}
