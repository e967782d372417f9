package observer

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// node is an actor in the list of a broker's actors. The list is a tree: each actor stands below its parent.
type node struct {
	system.Vitals        // Vitals.Name is the actor's id in the runtime
	name          string // for operators, unique
	parent        string // name of the actor above it, or ""
	minor         int    // rank among equally busy actors that have not failed: the smaller number comes first
}

// Mailboxes with fewer messages than fewMessages count as empty. Otherwise, the order of idle actors would change all the time.
const fewMessages = 8

// moreUrgent compares actors for sorting: failed actors come first, then the busiest ones. It treats
// mailboxes of similar length as equal, so that the order seldom changes.
func moreUrgent(a, b *node) int {
	if a.FailedAt != b.FailedAt {
		return b.FailedAt.Compare(a.FailedAt)
	}
	if busyA, busyB := bits.Len(uint(a.Messages/fewMessages)), bits.Len(uint(b.Messages/fewMessages)); busyA != busyB {
		return busyB - busyA
	}
	if a.minor != b.minor {
		return a.minor - b.minor
	}
	if order := strings.Compare(a.parent, b.parent); order != 0 {
		return order
	}
	if len(a.name) != len(b.name) { // partition 9 before partition 10
		return len(a.name) - len(b.name)
	}
	return strings.Compare(a.name, b.name)
}

// mostUrgent returns the first actors in the order of moreUrgent. It does not sort the remaining actors, because there can be
// thousands.
func mostUrgent(all []*node, count int) []*node {
	first := make([]*node, 0, min(2*count, len(all)))
	var last *node // less urgent actors cannot be in the result; nil until the list was shortened once
	for _, n := range all {
		if last != nil && moreUrgent(n, last) > 0 {
			continue
		}
		if first = append(first, n); len(first) == 2*count {
			slices.SortFunc(first, moreUrgent)
			first, last = first[:count], first[count-1]
		}
	}
	slices.SortFunc(first, moreUrgent)
	return first[:min(count, len(first))]
}

// branch is an actor that the tree shows.
type branch struct {
	*node
	depth   int
	leftOut int // number of its children that match the filter, but are not in the tree
	below   []*branch
}

// tree selects the actors whose name contains q.Filter, and sorts them with moreUrgent. It skips the first q.Skip
// actors, and returns the next q.Limit actors as a tree, which also has the actors above them. The second result is the
// number of actors that match the filter.
func tree(all []node, q *wire.ListActors) ([]*branch, int) {
	above := make(map[string]*node) // actors by name, without replicas, which have no actors below them
	filter := strings.ToLower(q.Filter)
	matching := make([]*node, 0, len(all))
	for i := range all {
		if n := &all[i]; n.minor != orderReplica && n.minor != orderInternalReplica {
			above[n.name] = n
		}
		if filter == "" || strings.Contains(strings.ToLower(all[i].name), filter) {
			matching = append(matching, &all[i])
		}
	}
	from := min(max(q.Skip, 0), len(matching))
	to := min(from+min(max(q.Limit, 0), wire.MaxListedActors), len(matching))
	first := mostUrgent(matching, to)

	var top []*branch
	shown := make(map[string]*branch, 2*(to-from))
	var show func(n *node) *branch
	show = func(n *node) *branch {
		b := shown[n.name]
		if b != nil {
			return b
		}
		b = &branch{node: n}
		shown[n.name] = b
		if parent := above[n.parent]; parent != nil {
			over := show(parent)
			over.below, b.depth = append(over.below, b), over.depth+1
		} else {
			top = append(top, b)
		}
		return b
	}
	for _, n := range first[from:] {
		show(n)
	}
	for _, n := range matching {
		if over := shown[n.parent]; over != nil && shown[n.name] == nil {
			over.leftOut++
		}
	}
	return flatten(nil, top), len(matching)
}

// flatten appends actors, each followed by those below it.
func flatten(to, branches []*branch) []*branch {
	for _, b := range branches {
		to = flatten(append(to, b), b.below)
	}
	return to
}
