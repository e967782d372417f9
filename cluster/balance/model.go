package balance

import (
	"iter"
	"math/bits"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// maxReplicas is the largest number of replicas of a partition, also during a move. It is the width of a set of replicas.
const maxReplicas = 16

// The classes of topics. Each class has shares of its own. Otherwise ordinary topics, which move first, would make up for the
// replicas of internal topics that a broker lacks.
const (
	ordinary = iota
	internal
	classes
)

// model is the cluster after all running moves, and after the moves that this round has planned so far.
type model struct {
	*Cluster
	planner *Planner
	now     time.Time

	nodes  []*node // the registered brokers, by id
	takers []*node // the brokers that have a share of the replicas
	racks  int     // number of racks with a taker
	byID   []*node // the brokers with small ids, for a fast look-up
	others map[wire.BrokerID]*node

	topics   []topicLoad
	leaving  [maxReplicas + 1][classes][]ref // partitions with a replica to replace, by number of copies that work
	narrow   []ref                           // partitions with fewer racks than they could have
	lagging  *lag                            // a replica that is not in sync although it is neither new nor gone
	running  []runningMove
	shifting map[ref]bool // partitions with a replica that moves between directories

	preview     bool // slots, rests and reports do not matter
	exact       bool // counts must be as even as possible, not only within their limits
	limit       int  // largest length of moves
	workPerGoal int
	work        int           // replicas that the present goal may still examine
	waiting     bool          // a move waits for a slot
	copying     [classes]bool // a move runs and makes progress, or is planned
	walks       int

	moves     []Move
	claims    []claim // for each item of moves in the first pass
	diskMoves []DiskMove
	cancels   []Cancel
	planned   map[ref]bool
	obstacles obstacles
}

// ref names a partition by the index of its topic in Cluster.Topics.
type ref struct{ topic, number int32 }

// topicLoad has the numbers from which a broker's share of a topic follows.
type topicLoad struct {
	factor   int   // replication factor, at most the number of takers
	replicas int   // replicas that the takers share
	bytes    int64 // one replica of each partition
}

// lag is a replica outside of the ISR.
type lag struct {
	ref
	broker wire.BrokerID
}

// node is a broker in the model.
type node struct {
	*Broker
	index    int // in model.nodes; -1 if the broker is not registered
	rack     int
	reported bool
	takes    bool // not gone, not being removed, and not cordoned
	troubled bool // the broker or one of its directories is gone, or the broker is being removed
	ailing   bool // the broker is not usable, or one of its directories is offline
	stranded bool // a replica is down with the broker or its directory, which is not gone yet
	disks    []disk
	shifts   bool // the broker copies a log between its directories

	held        []ref          // replicas after the running moves, sorted
	heldByClass [classes][]ref // parts of held; nil until heldOf needs them
	gained      map[int32]int  // by topic: change of the number of replicas in this round
	loads       [classes]load
	fractions   [maxReplicas + 1]amount // by replication factor: fraction of the bytes and of the partitions that the broker should have
	leaders     int                     // preferred leaderships
	present     Share                   // without the running moves

	send, receive, drain pool
}

func newModel(p *Planner, c *Cluster, now time.Time) *model {
	m := &model{
		Cluster: c, planner: p, now: now, others: make(map[wire.BrokerID]*node), topics: make([]topicLoad, len(c.Topics)),
		shifting: make(map[ref]bool), planned: make(map[ref]bool),
	}
	m.addBrokers()
	var totals [classes]totals
	for t := range c.Topics {
		for number := range c.Topics[t].Partitions {
			r := ref{int32(t), int32(number)}
			m.addPartition(r, &totals[m.class(r)])
		}
	}
	m.setShares(&totals)
	m.addRunning()
	return m
}

func (m *model) addBrokers() {
	const smallIDs = 1 << 16
	partitions := 0
	for i := range m.Topics {
		partitions += len(m.Topics[i].Partitions)
	}
	racks, takerRacks := make(map[string]int), make(map[int]bool)
	for i := range m.Brokers {
		b := &m.Brokers[i]
		if _, ok := racks[b.Rack]; !ok {
			racks[b.Rack] = len(racks)
		}
		n := &node{Broker: b, index: i, rack: racks[b.Rack], disks: newDisks(b.Disks), held: make([]ref, 0, partitions*7/2/len(m.Brokers))}
		n.reported = !b.ReportedAt.IsZero() && m.now.Sub(b.ReportedAt) < reportLifetime
		n.troubled = b.Gone || b.Draining || slices.ContainsFunc(b.Directories, func(d Directory) bool { return d.Gone })
		n.ailing = !b.Usable || slices.ContainsFunc(b.Directories, func(d Directory) bool { return d.Offline })
		open := slices.ContainsFunc(b.Directories, func(d Directory) bool { return !d.Gone && !d.Cordoned })
		n.takes = !b.Gone && !b.Draining && (open || len(b.Directories) == 0)
		m.nodes = append(m.nodes, n)
		if n.takes {
			m.takers, takerRacks[n.rack] = append(m.takers, n), true
		}
		if b.ID < 0 || b.ID >= smallIDs {
			m.others[b.ID] = n
			continue
		}
		m.byID = append(m.byID, make([]*node, max(0, int(b.ID)+1-len(m.byID)))...)
		m.byID[b.ID] = n
	}
	m.racks = len(takerRacks)
}

// node returns a broker. A broker that is not registered counts as gone.
func (m *model) node(id wire.BrokerID) *node {
	if id >= 0 && int(id) < len(m.byID) && m.byID[id] != nil {
		return m.byID[id]
	}
	if m.others[id] == nil {
		m.others[id] = &node{Broker: &Broker{ID: id, Gone: true}, index: -1, rack: -1, troubled: true}
	}
	return m.others[id]
}

// addPartition adds a partition to the loads of its brokers and disks, and notes which goals it misses.
func (m *model) addPartition(r ref, sum *totals) {
	p, class := m.partition(r), m.class(r)
	var racks rackSet
	staying, shared, copies, leaves := 0, 0, 0, false
	for i, id := range p.Replicas {
		n := m.node(id)
		lost := n.troubled && n.lost(p.directory(i))
		if n.ailing && !lost && (!n.Usable || n.directory(p.directory(i)).Offline) {
			n.stranded = true
		}
		if !has(p.Adding, i) {
			n.present.Bytes += p.Bytes
			n.present.Replicas++
			if !has(p.ISR, i) && !lost && p.Leader != wire.NoBroker && m.lagging == nil {
				m.lagging = &lag{r, id}
			}
		}
		if has(p.ISR, i) {
			copies++
		}
		if d := n.disk(p.directory(i)); d != nil {
			d.add(p.Bytes, !has(p.Removing, i))
		}
		if has(p.Removing, i) {
			continue
		}
		if staying++; staying == 1 {
			n.leaders++
		}
		if n.takes || n.Gone || n.Draining {
			shared++
		}
		leaves = leaves || lost || n.Draining
		racks.add(n.rack)
		n.held = append(n.held, r)
		n.loads[class].add(p.Bytes, 1)
	}
	if first := bits.TrailingZeros16(^p.Adding); first < len(p.Replicas) {
		m.node(p.Replicas[first]).present.Leaders++
	}
	shared = min(shared, len(m.takers), maxReplicas)
	sum[shared].add(p.Bytes, 1)
	t := &m.topics[r.topic]
	t.factor, t.replicas, t.bytes = max(t.factor, shared), t.replicas+shared, t.bytes+p.Bytes
	switch {
	case leaves:
		m.leaving[copies][class] = append(m.leaving[copies][class], r)
	case racks.count < min(staying, m.racks):
		m.narrow = append(m.narrow, r)
	}
}

func (m *model) partition(r ref) *Partition { return &m.Topics[r.topic].Partitions[r.number] }

func (m *model) id(r ref) wire.TopicPartition {
	return wire.TopicPartition{Topic: m.Topics[r.topic].ID, Partition: r.number}
}

func (m *model) class(r ref) int {
	if m.Topics[r.topic].Internal {
		return internal
	}
	return ordinary
}

func has(set uint16, i int) bool { return set&(1<<i) != 0 }

// directory returns the directory number of a replica, or 0.
func (p *Partition) directory(replica int) uint8 {
	if replica < 0 || replica >= len(p.Directories) {
		return 0
	}
	return p.Directories[replica]
}

func (p *Partition) reassigning() bool { return p.Adding|p.Removing != 0 }

// directory returns the directory with a number. An unknown directory works, and is on an unknown disk.
func (n *node) directory(number uint8) Directory {
	if number == 0 || int(number) > len(n.Directories) {
		return Directory{Disk: -1}
	}
	return n.Directories[number-1]
}

// lost reports whether the broker, or one directory of it, is gone.
func (n *node) lost(directory uint8) bool { return n.Gone || n.directory(directory).Gone }

// hasLost reports whether a partition has a replica that is gone, and that no running move replaces.
func (m *model) hasLost(p *Partition) bool {
	for i, id := range p.Replicas {
		if !has(p.Removing, i) && m.node(id).lost(p.directory(i)) {
			return true
		}
	}
	return false
}

// movable reports whether the state of a partition allows a move for the goals from Room on. Pins and rests are not its state.
func (m *model) movable(r ref) bool {
	p := m.partition(r)
	if p.reassigning() || p.Leader == wire.NoBroker || len(p.Replicas) >= maxReplicas || m.planned[r] || m.shifting[r] {
		return false
	}
	leader := m.node(p.Leader)
	slow := leader.directory(p.directory(slices.Index(p.Replicas, p.Leader))).Slow
	return m.preview || leader.reported && !slow
}

// pinned reports whether a client has placed the topic of a partition, and notes that as an obstacle.
func (m *model) pinned(r ref) bool {
	if m.Topics[r.topic].Pinned {
		m.obstacles.pin(r.topic)
	}
	return m.Topics[r.topic].Pinned
}

// free reports whether the planner may move a replica for the goals Racks and Shares. The preview notes a rest as an obstacle.
func (m *model) free(r ref, from *node) bool {
	if m.pinned(r) || m.hasLost(m.partition(r)) {
		return false
	}
	until, rests := m.planner.rests[replicaID{m.id(r), from.ID}]
	if rests && m.preview {
		m.obstacles.rest(r, until.Sub(m.now))
	}
	return !rests || m.preview
}

// full reports whether the pass has planned as many moves as it may, or the present goal has used up its work.
func (m *model) full() bool { return len(m.moves) >= m.limit || m.work <= 0 }

// move plans to replace a replica, and changes the model. It returns false if the move has to wait for a slot.
func (m *model) move(r ref, replica int, to place, goal Goal, reason string) bool {
	p := m.partition(r)
	from := m.node(p.Replicas[replica])
	if !m.preview && !m.claimSlots(r, from, to.node, goal) {
		return false
	}
	target := slices.Clone(p.Replicas)
	target[replica] = to.ID
	m.moves = append(m.moves, Move{
		TopicPartition: m.id(r), Name: m.Topics[r.topic].Name, Epoch: p.Epoch, Goal: goal, Target: target, From: from.ID, To: to.ID,
		Directory: to.number, Bytes: p.Bytes, BytesPerSecond: m.budget(goal, from) / Slots, Reason: reason,
	})
	m.planned[r], m.copying[m.class(r)] = true, true
	transfer(from.disk(p.directory(replica)), to.disk(to.number), p.Bytes)
	from.gain(r.topic, -1)
	from.loads[m.class(r)].add(p.Bytes, -1)
	to.gain(r.topic, +1)
	to.loads[m.class(r)].add(p.Bytes, +1)
	if replica == 0 {
		from.leaders--
		to.leaders++
	}
	return true
}

func (n *node) gain(topic int32, replicas int) {
	if n.gained == nil {
		n.gained = make(map[int32]int)
	}
	n.gained[topic] += replicas
}

// replicasOf returns the number of replicas that the broker has of a topic.
func (n *node) replicasOf(topic int32) int {
	return n.heldBefore(topic+1) - n.heldBefore(topic) + n.gained[topic]
}

// heldBefore returns the number of items of held with a lower topic index.
func (n *node) heldBefore(topic int32) int {
	low, high := 0, len(n.held)
	for low < high { // slices.BinarySearchFunc would call a function in the innermost loop of a round
		if middle := (low + high) / 2; n.held[middle].topic < topic {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

// walk yields all items of a list in a scattered order, which differs from call to call. So a search that stops early sees many
// topics, and a later search sees other partitions.
func (m *model) walk(list []ref) iter.Seq[ref] {
	const stride = 1_000_000_007 // a prime above the length of any list, so the walk visits each item once
	m.walks++
	start := uint64(m.planner.rounds)*7919 + uint64(m.walks)*104_729
	return func(yield func(ref) bool) {
		for i := range uint64(len(list)) {
			if !yield(list[(start+i*stride)%uint64(len(list))]) {
				return
			}
		}
	}
}
