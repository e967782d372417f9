package replica

import (
	"math"

	"github.com/troupe-mq/troupe/wire"
)

// The producers of a partition form a digital search tree: each producer is a node, and at each level the next two bits of an id
// select a child. So a path has about 9 nodes among 100,000 producers, and never more than 33.
//
// Producers.Freeze shares the whole tree with a reader, and begins a new generation. From then on, a change first copies the
// nodes of older generations on its path. So no call of Producers takes longer if there are many producers.

const (
	childBits = 2
	childMask = 1<<childBits - 1
	// expirySteps is the number of producers that one call of ExpireSome looks at. It must exceed the longest path.
	expirySteps = 1000
)

// node is the place of a producer in the tree.
type node struct {
	children   [childMask + 1]*producer
	generation uint64 // generation in which the producer was created or copied
	// oldest is at most the lastSeen of each producer in this subtree that has no open transaction. Expiry skips the subtrees
	// in which all producers are newer than its cutoff.
	oldest int64
}

// Freeze returns the present producers. Any goroutine may read the result, since later calls of p do not change it.
func (p *Producers) Freeze() ProducerSet {
	p.generation++
	return p.ProducerSet
}

// lookUp returns a producer for reading, or nil.
func (s ProducerSet) lookUp(id wire.ProducerID) *producer {
	known := s.root
	for path := uint64(id); known != nil && known.id != id; path >>= childBits {
		known = known.children[path&childMask]
	}
	return known
}

// appendAll appends the producers of a subtree to a list.
func (known *producer) appendAll(list []*producer) []*producer {
	if known == nil {
		return list
	}
	list = append(list, known)
	for _, child := range known.children {
		list = child.appendAll(list)
	}
	return list
}

// touch returns a producer for writing, and sets the time of its last append. It adds an unknown producer.
func (p *Producers) touch(id wire.ProducerID, at int64) *producer {
	place := &p.root
	for path := uint64(id); ; path >>= childBits {
		if *place == nil {
			*place = &producer{
				node: node{generation: p.generation, oldest: at}, id: id, epoch: -1, coordinatorEpoch: -1, currentTxnStart: wire.NoOffset,
			}
			p.count++
		}
		known := p.own(place)
		known.oldest = min(known.oldest, at)
		if known.id == id {
			known.lastSeen = at
			return known
		}
		place = &known.children[path&childMask]
	}
}

// own returns the producer at a place for writing. It first replaces a frozen producer by a copy.
func (p *Producers) own(place **producer) *producer {
	if known := *place; known.generation != p.generation {
		copied := *known
		copied.generation = p.generation
		copied.batches = append([]wire.ProducerBatch(nil), known.batches...)
		*place = &copied
	}
	return *place
}

// ExpireSome does a bounded part of the work of Expire. It returns the number of removed producers, and whether work is left.
func (p *Producers) ExpireSome(cutoff int64) (expired int, more bool) {
	before := p.count
	steps := expirySteps
	p.expireBelow(&p.root, cutoff, &steps)
	return before - p.count, p.root != nil && p.root.oldest < cutoff
}

// expireBelow removes the expired producers of a subtree, until no steps are left.
func (p *Producers) expireBelow(place **producer, cutoff int64, steps *int) {
	if *place == nil || (*place).oldest >= cutoff || *steps == 0 {
		return
	}
	*steps--
	known := p.own(place)
	for i := range known.children {
		p.expireBelow(&known.children[i], cutoff, steps)
	}
	if known.expiresAfter() < cutoff {
		known = p.remove(place)
	}
	if known == nil {
		return
	}
	known.oldest = known.expiresAfter()
	for _, child := range known.children {
		if child != nil {
			known.oldest = min(known.oldest, child.oldest)
		}
	}
}

// expiresAfter returns the largest cutoff at which the producer stays.
func (known *producer) expiresAfter() int64 {
	if known.currentTxnStart != wire.NoOffset {
		return math.MaxInt64
	}
	return known.lastSeen
}

// remove replaces the producer at a place by a leaf of its subtree. It returns this successor, or nil if the producer was a leaf.
func (p *Producers) remove(place **producer) *producer {
	p.count--
	leafPlace := place
	for next := place; next != nil; next = p.own(next).firstChild() {
		leafPlace = next
	}
	leaf := *leafPlace
	*leafPlace = nil
	if leafPlace == place {
		return nil
	}
	leaf.children = (*place).children
	*place = leaf
	return leaf
}

// firstChild returns the place of a child, or nil for a leaf.
func (known *producer) firstChild() **producer {
	for i := range known.children {
		if known.children[i] != nil {
			return &known.children[i]
		}
	}
	return nil
}
