package group

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// assignUniform gives all members the same number of partitions, as far as their subscriptions allow, and moves as
// few partitions as possible.
//
// Topics with the same subscribers form a pool: each of these members can take any partition of the pool. assignUniform
// first keeps the present targets. Then it gives each unassigned partition to the member with the fewest partitions, and
// moves partitions until the members are balanced. If no direct move helps, balanceByChain looks for a chain of moves
// through several pools.
func assignUniform(s *assignorInput) []assignment {
	u := newUniform(s)
	u.keepTargets()
	for _, p := range u.poolsByFewestSubscribers() {
		u.assignFree(p)
	}
	for changed := true; changed; {
		changed = false
		for p := range u.pools {
			changed = u.balance(&u.pools[p]) || changed
		}
		if !changed && len(u.pools) > 1 {
			changed = u.balanceByChain()
		}
	}
	return u.results()
}

type uniform struct {
	*assignorInput
	// The partitions of all topics together have consecutive numbers. The field "bases" has the first number of each topic.
	bases      []int32
	assigned   []bool  // by partition number
	poolOf     []int32 // index of each topic's pool
	pools      []pool
	loads      []memberLoad // by member
	chainSteps int          // holdings examined by balanceByChain so far
}

// pool is a set of topics with the same subscribers.
type pool struct {
	topics   []int32
	holdings []*holding // one for each subscriber, in the order of the members
}

// holding is the set of partitions of one pool that one member has.
type holding struct {
	pool       int32
	member     *memberLoad
	partitions []int32 // partition numbers; removeLast takes from the end
}

// memberLoad counts the partitions of one member.
type memberLoad struct {
	index    int32      // index of the member
	load     int        // partitions in all pools
	changed  bool       // the new assignment differs from the member's present target
	holdings []*holding // by pool
}

func newUniform(s *assignorInput) *uniform {
	bases, total := s.bases()
	u := &uniform{assignorInput: s, bases: bases, assigned: make([]bool, total), poolOf: make([]int32, len(s.topics))}

	known := map[string]int32{} // index of each pool; the key lists the subscriptions that include the pool's topics
	poolsOf := make([][]int32, len(s.subscriptions))
	var key []byte
	for t, subscribed := range s.subscribers() {
		key = key[:0]
		for _, sub := range subscribed {
			key = binary.AppendUvarint(key, uint64(sub))
		}
		p, ok := known[string(key)]
		if !ok {
			p = int32(len(u.pools))
			known[string(key)] = p
			u.pools = append(u.pools, pool{})
			for _, sub := range subscribed {
				poolsOf[sub] = append(poolsOf[sub], p)
			}
		}
		u.poolOf[t] = p
		u.pools[p].topics = append(u.pools[p].topics, int32(t))
	}

	count := 0
	for m := range s.members {
		count += len(poolsOf[s.members[m].subscription])
	}
	holdings := make([]holding, count)
	u.loads = make([]memberLoad, len(s.members))
	pointers := make([]*holding, 0, count)
	for m := range s.members {
		h := &u.loads[m]
		h.index = int32(m)
		from := len(pointers)
		for _, p := range poolsOf[s.members[m].subscription] {
			held := &holdings[len(pointers)]
			held.pool, held.member = p, h
			pointers = append(pointers, held)
			u.pools[p].holdings = append(u.pools[p].holdings, held)
		}
		h.holdings = pointers[from:len(pointers):len(pointers)]
	}
	return u
}

// holdingOf returns the member's holding in a pool, or nil if the member is not subscribed to the pool.
func (h *memberLoad) holdingOf(pool int32) *holding {
	i, found := slices.BinarySearchFunc(h.holdings, pool, func(s *holding, p int32) int { return cmp.Compare(s.pool, p) })
	if !found {
		return nil
	}
	return h.holdings[i]
}

// keepTargets assigns each member the partitions of its present target again. It omits partitions that no longer exist,
// and partitions of topics to which the member is no longer subscribed.
func (u *uniform) keepTargets() {
	for m := range u.members {
		h := &u.loads[m]
		for _, at := range u.members[m].target {
			t, known := u.topicIndex(at.Topic)
			var held *holding
			if known {
				held = h.holdingOf(u.poolOf[t])
			}
			if held == nil {
				h.changed = true
				continue
			}
			held.partitions = slices.Grow(held.partitions, len(at.Partitions))
			for _, p := range at.Partitions {
				if p < 0 || p >= u.topics[t].partitions || u.assigned[u.bases[t]+p] {
					h.changed = true
					continue
				}
				u.assigned[u.bases[t]+p] = true
				held.partitions = append(held.partitions, u.bases[t]+p)
				h.load++
			}
		}
	}
}

// poolsByFewestSubscribers returns the pools sorted by their number of subscribers, the smallest number first.
func (u *uniform) poolsByFewestSubscribers() []*pool {
	order := make([]*pool, len(u.pools))
	for p := range u.pools {
		order[p] = &u.pools[p]
	}
	slices.SortStableFunc(order, func(a, b *pool) int { return cmp.Compare(len(a.holdings), len(b.holdings)) })
	return order
}

// assignFree gives each unassigned partition of a pool to the subscriber with the fewest partitions.
func (u *uniform) assignFree(p *pool) {
	if len(p.holdings) == 0 {
		return
	}
	var leastLoaded byLoad
	for _, t := range p.topics {
		for number := u.bases[t]; number < u.bases[t]+u.topics[t].partitions; number++ {
			if u.assigned[number] {
				continue
			}
			if leastLoaded == nil {
				leastLoaded = newByLoad(p.holdings)
			}
			u.assigned[number] = true
			held := leastLoaded[0]
			held.add(number)
			held.member.load++
			leastLoaded.sink()
		}
	}
}

func (s *holding) add(number int32) {
	s.partitions = append(s.partitions, number)
	s.member.changed = true
}

// removeLast removes the last partition and returns its number.
func (s *holding) removeLast() int32 {
	last := len(s.partitions) - 1
	number := s.partitions[last]
	s.partitions = s.partitions[:last]
	s.member.changed = true
	return number
}

// balance moves partitions of one pool from the most loaded subscriber to the least loaded one, until their loads
// differ by at most one. Each move examines all subscribers. This is fast enough, because there are few moves: usually
// only one new member needs partitions.
func (u *uniform) balance(p *pool) (changed bool) {
	for {
		var most, least *holding
		for _, held := range p.holdings {
			if len(held.partitions) > 0 && (most == nil || held.member.load > most.member.load) {
				most = held
			}
			if least == nil || held.member.load < least.member.load {
				least = held
			}
		}
		if most == nil || most.member.load-least.member.load <= 1 {
			return changed
		}
		least.add(most.removeLast())
		most.member.load--
		least.member.load++
		changed = true
	}
}

// maxChainSteps limits the number of holdings that balanceByChain examines. When the limit is reached, the assignment may be
// less even than possible. This happens only in groups with many members and many different subscriptions.
const maxChainSteps = 1 << 20

// balanceByChain looks for a chain of moves between members: A gives a partition to B, B gives a partition of another
// pool to C, and so on. The last member must have at least two partitions fewer than the first. balanceByChain
// carries out the first chain that it finds. If there is no such chain, the loads are as even as possible.
func (u *uniform) balanceByChain() bool {
	order := make([]*memberLoad, len(u.loads))
	for i := range u.loads {
		order[i] = &u.loads[i]
	}
	slices.SortStableFunc(order, func(a, b *memberLoad) int { return cmp.Compare(b.load, a.load) })
	least := order[len(order)-1].load
	for _, from := range order {
		if from.load-least <= 1 || u.chainSteps > maxChainSteps {
			return false
		}
		if u.moveAlongChain(from) {
			return true
		}
	}
	return false
}

// moveAlongChain looks for a chain that begins at one member, and carries it out. The search is breadth first, so it
// finds a shortest chain.
func (u *uniform) moveAlongChain(from *memberLoad) bool {
	type link struct{ from, to *holding } // a move of one partition
	reached := make([]link, len(u.loads)) // by member: the move that gives the member a partition
	seen := make([]bool, len(u.pools))
	reached[from.index] = link{from.holdings[0], from.holdings[0]} // marks the first member as reached, so that no chain comes back to it
	queue := []*memberLoad{from}
	for len(queue) > 0 {
		giver := queue[0]
		queue = queue[1:]
		for _, given := range giver.holdings {
			if len(given.partitions) == 0 || seen[given.pool] {
				continue
			}
			seen[given.pool] = true
			u.chainSteps += len(u.pools[given.pool].holdings)
			for _, taken := range u.pools[given.pool].holdings {
				taker := taken.member
				if reached[taker.index].from != nil {
					continue
				}
				reached[taker.index] = link{given, taken}
				queue = append(queue, taker)
				if from.load-taker.load < 2 {
					continue
				}
				from.load--
				taker.load++
				for h := taker; h != from; {
					l := reached[h.index]
					l.to.add(l.from.removeLast())
					h = l.from.member
				}
				return true
			}
		}
	}
	return false
}

// results converts the holdings into assignments.
func (u *uniform) results() []assignment {
	results := make([]assignment, len(u.members))
	var numbers []int32
	for m := range u.members {
		h := &u.loads[m]
		if !h.changed {
			results[m] = u.members[m].target
			continue
		}
		numbers = numbers[:0]
		for _, held := range h.holdings {
			numbers = append(numbers, held.partitions...)
		}
		slices.Sort(numbers)
		results[m] = u.assignment(u.bases, numbers)
	}
	return results
}

// byLoad is a heap of holdings. The holding of the least loaded member is first.
type byLoad []*holding

func newByLoad(holdings []*holding) byLoad {
	h := byLoad(slices.Clone(holdings))
	slices.SortFunc(h, compareLoad) // a sorted slice is a heap
	return h
}

func compareLoad(a, b *holding) int {
	return cmp.Or(cmp.Compare(a.member.load, b.member.load), cmp.Compare(a.member.index, b.member.index))
}

// sink restores the heap after the load of the first member has grown.
func (h byLoad) sink() {
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if compareLoad(h[child], h[least]) < 0 {
				least = child
			}
		}
		if least == i {
			return
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
}
