package wire

import "sync"

// Waiter wakes a parked fetch as soon as one of the fetch's partitions has new records. A fetch is parked while it waits for
// them. Any goroutine may call Wake. Only the goroutine that owns the Waiter may use its other methods and its Spots.
//
// The fetch has a Spot in the Parking of each of its partitions. A partition wakes the Spot when the high watermark passes
// the offset of the fetch, or when the replica stops. The fetch then receives a value from C. Ready returns the Spots that
// were woken, so the fetch need not read its other partitions again.
type Waiter struct {
	woken chan struct{}
	spots map[any]*Spot

	mu    sync.Mutex
	ready []*Spot // Spots that were woken since the last call of the method Ready
}

// NewWaiter returns a Waiter that has not been woken.
func NewWaiter() *Waiter { return &Waiter{woken: make(chan struct{}, 1)} }

// Wake wakes the waiter. It never blocks. Several calls before the owner reads from C count as one.
func (w *Waiter) Wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// C delivers one value after a Wake. The value may come from a Wake before the fetch was parked, so the owner must check
// whether there are new records.
func (w *Waiter) C() <-chan struct{} { return w.woken }

// Spot returns the waiter's Spot for a place, which is any comparable value, such as a partition. The first call creates
// the Spot.
func (w *Waiter) Spot(place any) *Spot {
	s := w.spots[place]
	if s == nil {
		if w.spots == nil {
			w.spots = make(map[any]*Spot)
		}
		s = &Spot{Of: place, waiter: w}
		w.spots[place] = s
	}
	return s
}

// Leave removes all Spots of the waiter from the partitions in which they wait.
func (w *Waiter) Leave() {
	for _, s := range w.spots {
		s.Leave()
	}
	w.spots = nil
}

// Ready returns the Spots that were woken since the previous call of Ready, in the order of the wake-ups. It appends them to
// the given slice.
func (w *Waiter) Ready(list []*Spot) []*Spot {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.ready {
		s.woken = false
	}
	list = append(list, w.ready...)
	clear(w.ready)
	w.ready = w.ready[:0]
	return list
}

// Spot is the entry of a Waiter in the Parking of one partition. A wake removes the Spot from the Parking, so the owner must
// call Enter again to wait for more records.
type Spot struct {
	Of any // identifies the partition for the owner

	waiter  *Waiter
	woken   bool     // the Spot is in waiter.ready; guarded by waiter.mu
	parking *Parking // the Parking that the Spot entered last; only the owner uses it

	// Guarded by the lock of the Parking.
	prev, next *Spot  // neighbours in the Parking; nil if the Spot is not parked
	offset     Offset // the Spot wakes when the high watermark is above this offset
}

// Bind assigns the Spot to w. The Spot must not be parked.
func (s *Spot) Bind(w *Waiter, of any) { s.waiter, s.Of = w, of }

// Leave removes the Spot from its Parking. The Spot may already have been woken.
func (s *Spot) Leave() {
	if s.parking != nil {
		s.parking.leave(s)
		s.parking = nil
	}
}

func (s *Spot) wake() {
	s.waiter.mu.Lock()
	if !s.woken {
		s.woken = true
		s.waiter.ready = append(s.waiter.ready, s)
	}
	s.waiter.mu.Unlock()
	s.waiter.Wake()
}

// Parking has the fetches that wait for new records of one partition. Any goroutine may use it, and the zero value is empty.
// The replica actor does not keep this list itself. Otherwise a fetch of ten thousand partitions would need ten thousand
// messages to actors, and a message to an actor that stops is lost.
//
// Each partition has a second Parking for read_committed fetches. There, the last stable offset takes the place of the high
// watermark.
//
// The order of steps makes sure that a fetch misses no record. The fetch first enters the Parking, and then reads the
// offsets of the partition. The partition first publishes new offsets, and then wakes the fetches.
type Parking struct {
	mu   sync.Mutex
	ring Spot // sentinel of the circular list of parked Spots
}

// Enter parks s. From then on, Passed wakes s if the high watermark is above offset, and All wakes s in any case. If s is
// already parked in p, Enter only replaces its offset.
func (p *Parking) Enter(s *Spot, offset Offset) {
	if s.parking != p {
		s.Leave()
		s.parking = p
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.offset = offset
	if s.next != nil {
		return
	}
	if p.ring.next == nil {
		p.ring.next, p.ring.prev = &p.ring, &p.ring
	}
	s.prev, s.next = p.ring.prev, &p.ring
	s.prev.next, s.next.prev = s, s
}

func (p *Parking) leave(s *Spot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.unlink()
}

func (s *Spot) unlink() {
	if s.next != nil {
		s.prev.next, s.next.prev = s.next, s.prev
		s.prev, s.next = nil, nil
	}
}

// Len returns the number of parked Spots.
func (p *Parking) Len() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for s := p.ring.next; s != nil && s != &p.ring; s = s.next {
		n++
	}
	return n
}

// First wakes the Spot that was parked first. It returns false if no Spot is parked.
func (p *Parking) First() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.ring.next
	if s == nil || s == &p.ring {
		return false
	}
	s.unlink()
	s.wake()
	return true
}

// Passed wakes the Spots whose offset is below the new high watermark.
func (p *Parking) Passed(highWatermark Offset) {
	p.wake(func(offset Offset) bool { return offset < highWatermark })
}

// All wakes all Spots, for example because the replica has another role or has stopped.
func (p *Parking) All() { p.wake(func(Offset) bool { return true }) }

func (p *Parking) wake(due func(offset Offset) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ring.next == nil {
		return
	}
	for s := p.ring.next; s != &p.ring; {
		next := s.next
		if due(s.offset) {
			s.unlink()
			s.wake()
		}
		s = next
	}
}
