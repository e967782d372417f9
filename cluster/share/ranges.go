package share

import (
	"math"

	"github.com/troupe-mq/troupe/wire"
)

// status is what a Window knows about a record. A Window has the records of one partition that a share group is
// processing. Adjacent records with the same status share one span.
type status struct {
	// until is a time in milliseconds since 1970. Its meaning depends on the state of the record:
	//
	//	acquired   end of the member's lock. Before the share coordinator has stored the delivery, the member has not got
	//	           the record yet, and the value is the constant "never"
	//	available  when a member can acquire the record; 0 for at once
	//	archiving  "never" until the share coordinator has stored that the record is dead; then 0 until the first attempt to
	//	           copy it to the dead letter topic; then the time at which the window gives up these attempts
	//	others     0
	until      int64
	member     int32 // number of the member that has acquired the record (see the type members); otherwise 0
	deliveries int16
	state      wire.DeliveryState
	rejected   bool // a member has rejected the record, which must be copied to the dead letter topic
}

// span is a range of records with the same status.
type span struct {
	first, end wire.Offset // end is exclusive
	status
}

func (s span) records() int { return int(s.end - s.first) }

// again reports whether the records are being redelivered: they are available or acquired again after an earlier delivery.
func (s status) again() bool {
	return s.state == wire.ShareAvailable && s.deliveries > 0 || s.state == wire.ShareAcquired && s.deliveries > 1
}

// within returns the part of the span from first to end.
func (s span) within(first, end wire.Offset) span {
	s.first, s.end = max(s.first, first), min(s.end, end)
	return s
}

// The time "never" is later than all others.
const never = math.MaxInt64

// ranges has the spans of a window, sorted, without overlaps. They are the nodes of a treap: a search tree that stays
// balanced because each node has a random rank. Each node knows the earliest times in its subtree. So the next available record and
// the next expired lock are found in O(log n), and a change of a range costs O(log n) for each span that it touches.
type ranges struct {
	nodes []node // nodes[0] stands for an empty subtree
	free  []int32
	root  int32
	seed  uint32
}

type node struct {
	span
	left, right int32
	rank        uint32 // not lower than the ranks of its children
	// ready is the earliest time at which a member can acquire a record of the subtree. locked is the earliest time at
	// which a lock in the subtree expires.
	ready, locked int64
}

func newRanges() ranges {
	return ranges{nodes: []node{{ready: never, locked: never}}, seed: 1}
}

// spans returns the number of spans.
func (r *ranges) spans() int { return len(r.nodes) - 1 - len(r.free) }

func (r *ranges) add(s span) int32 {
	r.seed ^= r.seed << 13 // xorshift: the same calls always build the same tree
	r.seed ^= r.seed >> 17
	r.seed ^= r.seed << 5
	n := node{span: s, rank: r.seed}
	var i int32
	if last := len(r.free) - 1; last >= 0 {
		i, r.free = r.free[last], r.free[:last]
		r.nodes[i] = n
	} else {
		i = int32(len(r.nodes))
		r.nodes = append(r.nodes, n)
	}
	r.update(i)
	return i
}

// update computes the earliest times of a node from those of its children.
func (r *ranges) update(i int32) {
	n := &r.nodes[i]
	left, right := &r.nodes[n.left], &r.nodes[n.right]
	n.ready, n.locked = min(left.ready, right.ready), min(left.locked, right.locked)
	if n.state == wire.ShareAvailable {
		n.ready = min(n.ready, n.until)
	}
	if n.state == wire.ShareAcquired {
		n.locked = min(n.locked, n.until)
	}
}

// split divides a subtree at an offset. A span that contains the offset is divided, too.
func (r *ranges) split(i int32, at wire.Offset) (before, after int32) {
	if i == 0 {
		return 0, 0
	}
	n := r.nodes[i]
	switch {
	case n.first >= at:
		before, after = r.split(n.left, at)
		r.nodes[i].left = after
		r.update(i)
		return before, i
	case n.end <= at:
		before, after = r.split(n.right, at)
		r.nodes[i].right = before
		r.update(i)
		return i, after
	}
	rest := r.add(n.within(at, n.end))
	r.nodes[i].end, r.nodes[i].right = at, 0
	r.update(i)
	return i, r.join(rest, n.right)
}

// join combines two subtrees. All offsets of the first are lower than those of the second.
func (r *ranges) join(a, b int32) int32 {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	case r.nodes[a].rank >= r.nodes[b].rank:
		joined := r.join(r.nodes[a].right, b)
		r.nodes[a].right = joined
		r.update(a)
		return a
	default:
		joined := r.join(a, r.nodes[b].left)
		r.nodes[b].left = joined
		r.update(b)
		return b
	}
}

// set gives all records of a span the same status. It calls removed for each span, or part of a span, that it replaces.
func (r *ranges) set(s span, removed func(span)) {
	before, rest := r.split(r.root, s.first)
	replaced, after := r.split(rest, s.end)
	r.remove(replaced, removed)
	if last := r.last(before); last.end == s.first && last.status == s.status && before != 0 {
		s.first = last.first
		var merged int32
		before, merged = r.split(before, last.first)
		r.remove(merged, nil)
	}
	if next := r.first(after); next.first == s.end && next.status == s.status && after != 0 {
		s.end = next.end
		var merged int32
		merged, after = r.split(after, next.end)
		r.remove(merged, nil)
	}
	r.root = r.join(r.join(before, r.add(s)), after)
}

// dropBelow removes all records below an offset.
func (r *ranges) dropBelow(below wire.Offset, removed func(span)) {
	before, after := r.split(r.root, below)
	r.remove(before, removed)
	r.root = after
	if after == 0 && len(r.nodes) > 64 {
		*r = newRanges() // return the memory of a window that was large
	}
}

func (r *ranges) remove(i int32, removed func(span)) {
	if i == 0 {
		return
	}
	n := r.nodes[i]
	r.remove(n.left, removed)
	if removed != nil {
		removed(n.span)
	}
	r.remove(n.right, removed)
	r.free = append(r.free, i)
}

func (r *ranges) first(i int32) span {
	for r.nodes[i].left != 0 {
		i = r.nodes[i].left
	}
	return r.nodes[i].span
}

func (r *ranges) last(i int32) span {
	for r.nodes[i].right != 0 {
		i = r.nodes[i].right
	}
	return r.nodes[i].span
}

// each calls do for the spans, or parts of spans, between two offsets, in order. While each runs, do must not
// change the ranges.
func (r *ranges) each(first, end wire.Offset, do func(span)) { r.visit(r.root, first, end, do) }

func (r *ranges) visit(i int32, first, end wire.Offset, do func(span)) {
	if i == 0 {
		return
	}
	n := &r.nodes[i]
	if n.first > first {
		r.visit(n.left, first, end, do)
	}
	if n.first < end && n.end > first {
		do(n.within(first, end))
	}
	if n.end < end {
		r.visit(n.right, first, end, do)
	}
}

// available returns the first span, or part of a span, at or after an offset that a member can acquire now.
func (r *ranges) available(from wire.Offset, now int64) (span, bool) {
	return r.search(r.root, wire.ShareAvailable, from, now)
}

// expired returns the first span whose lock has expired.
func (r *ranges) expired(now int64) (span, bool) { return r.search(r.root, wire.ShareAcquired, 0, now) }

// search returns the first span, or part of a span, at or after the offset in the parameter "from". The span must be in
// the given state, and its time (status.until) must have come.
func (r *ranges) search(i int32, state wire.DeliveryState, from wire.Offset, now int64) (span, bool) {
	n := &r.nodes[i]
	if i == 0 || n.earliest(state) > now {
		return span{}, false
	}
	if n.first > from {
		if s, found := r.search(n.left, state, from, now); found {
			return s, true
		}
	}
	if n.end > from && n.state == state && n.until <= now {
		return n.within(from, n.end), true
	}
	return r.search(n.right, state, from, now)
}

func (n *node) earliest(state wire.DeliveryState) int64 {
	if state == wire.ShareAcquired {
		return n.locked
	}
	return n.ready
}
