package groups

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// extraTime is how long a rebalance may take beyond the configured timeouts.
const extraTime = 2 * time.Second

// checkSettled checks the groups after a time without faults. Every group must be stable, and exactly one member must
// consume each subscribed partition.
func (w *World) checkSettled() {
	for number := range w.profile.Groups {
		w.checkGroup(number)
	}
	w.checkOpen()
}

func (w *World) checkGroup(number int) {
	var members []*client
	for _, c := range w.clients {
		if c.groupNumber() == number && c.alive() {
			members = append(members, c)
		}
	}
	if len(members) == 0 {
		return
	}
	id := members[0].group
	if w.log.leader == nil || w.log.leader.shard == nil || w.log.leader.shard.loading {
		w.Violate("%s: no broker coordinates the group at the end", id)
		return
	}
	c := w.log.leader.shard.coordinator(id)
	if state := c.group.Listed().State; state != wire.GroupStable {
		w.Violate("%s: state at the end = %s, want Stable: %s", id, state, c.peek(c.group, &wire.DescribeGroup{Group: id}))
		return
	}
	for _, p := range w.image.partitions(func(string) bool { return true }) {
		wanted := false
		var owners []string
		for _, m := range members {
			wanted = wanted || m.subscribesTo(p.topic)
			if h, ok := m.holding(p); ok {
				owners = append(owners, m.name)
				if !h.fetched {
					w.Violate("%s: %s has no start position for %v", id, m.name, p)
				}
			}
		}
		if wanted && len(owners) != 1 {
			w.Violate("%s: at the end %v is consumed by %q, want exactly one of the %d members: %s", id, p, owners, len(members),
				c.peek(c.group, &wire.DescribeGroup{Group: id}))
			return
		}
	}
	w.truth(id).checkReplay(c)
}

// checkOpen checks that no call is open for too long.
func (w *World) checkOpen() {
	for id := uint64(1); id <= w.calls; id++ {
		c := w.open[group.Call(id)]
		if c == nil {
			continue
		}
		longest := w.profile.RebalanceTimeout + w.profile.Session + 5*time.Second
		if w.Now()-c.sentAt > longest || c.coordinator == nil || c.coordinator.ended {
			w.Violate("call %d was not answered within %v: %s", id, w.Now()-c.sentAt, show(c.request))
			return
		}
	}
}

// runDrills triggers one event at a time in stable groups. Nothing else happens meanwhile. So the groups must meet
// the time limits in doc.go. Members that keep their partitions must consume them without a pause.
func (w *World) runDrills() {
	for range 2 {
		if w.Outcome().Violation != "" {
			return
		}
		w.stats.Drills++
		w.removeDeadClients() // clients stop when another client uses their instance id
		before := make(map[*client][]holding)
		for _, c := range w.clients {
			before[c] = slices.Clone(c.holdings)
		}
		clear(w.unconsumedSince)
		began, within, keepsConsuming := w.Now(), extraTime, (*client).incremental
		w.Guard(func() { within, keepsConsuming = w.startDrill() })
		w.maxPause = within
		w.Until(w.Now() + within)
		w.Guard(func() { w.checkUnconsumed(began) })
		if slices.ContainsFunc(w.clients, (*client).assignsInSteps) {
			w.Until(w.Now() + 2*extraTime)
		}
		w.maxPause = 0
		w.Guard(w.checkSettled)
		for _, c := range w.clients {
			if keepsConsuming(c) {
				w.checkUnmoved(c, before[c], began)
			}
		}
		w.unblockClients()
	}
}

// groupPartition is a partition of a topic in a group.
type groupPartition struct {
	group wire.GroupID
	namedPartition
}

// noteReleased stores the time at which a client stopped consuming partitions.
func (w *World) noteReleased(group wire.GroupID, partitions []namedPartition) {
	for _, p := range partitions {
		w.unconsumedSince[groupPartition{group, p}] = w.Now()
	}
}

// checkPause is called when a client starts to consume a partition. It checks how long the partition had no consumer.
func (w *World) checkPause(s groupPartition) {
	if since, ok := w.unconsumedSince[s]; ok && w.maxPause > 0 && w.consumers(s) == 0 && w.Now()-since > w.maxPause {
		w.Violate("%s: %v was not consumed for %v, want at most %v", s.group, s.namedPartition, w.Now()-since, w.maxPause)
	}
}

// checkUnconsumed checks after a drill that no partition has been without a consumer for too long.
func (w *World) checkUnconsumed(began time.Duration) {
	for _, c := range w.clients {
		for _, p := range w.image.partitions(c.subscribesTo) {
			s := groupPartition{c.group, p}
			if since := max(w.unconsumedSince[s], began); w.consumers(s) == 0 && w.Now()-since >= w.maxPause {
				w.Violate("%s: %v has had no consumer since %v", s.group, p, since)
				return
			}
		}
	}
}

// consumers returns the number of clients that consume a partition.
func (w *World) consumers(s groupPartition) (count int) {
	for _, c := range w.clients {
		if _, holds := c.holding(s.namedPartition); holds && c.group == s.group && c.alive() {
			count++
		}
	}
	return count
}

// unblockClients lets blocked applications poll again, and waits for the rebalance that follows.
func (w *World) unblockClients() {
	for _, c := range w.clients {
		if m, ok := c.protocol.(*classicMember); ok && m.blocked {
			m.blocked = false
			w.Until(w.Now() + w.profile.Session + extraTime)
		}
	}
}

// startDrill triggers one event. It returns how long the groups may take to become stable again, and which clients
// must continue to consume the partitions that they keep.
func (w *World) startDrill() (within time.Duration, keepsConsuming func(*client) bool) {
	c := w.someClient()
	switch n := w.Random.IntN(5); {
	case n == 0 && len(w.clients) > 1:
		w.Note("world", "drill: %s crashes", c.name)
		c.crash()
		w.removeDeadClients()
		return w.profile.Session + extraTime, (*client).incremental
	case n == 1:
		w.Note("world", "drill: a client joins")
		w.newClient(w.Random.IntN(w.profile.Groups), "")
	case n == 2:
		if t, ok := w.image.Topic("orders"); ok {
			w.Note("world", "drill: a topic grows to %d partitions", t.Partitions+1)
			w.setImage(w.image.grow("orders"))
		}
	case n == 3 && c != nil && c.canBlock():
		w.Note("world", "drill: %s stops polling", c.name)
		c.protocol.(*classicMember).blocked = true
		w.newClient(c.groupNumber(), "")
		// Two events can change the assignment: a member joins, and later the blocked member is removed. So a partition may
		// move away from a client and back to it, and the client may stop consuming it for a while.
		return w.profile.RebalanceTimeout + extraTime, func(*client) bool { return false }
	default:
		w.Note("world", "drill: another broker leads")
		w.move()
		return w.profile.Session + extraTime, func(*client) bool { return true }
	}
	return extraTime, (*client).incremental
}

// canBlock reports whether a drill may stop the client's application from polling. The time limit of this drill applies only to
// dynamic members that support the eager protocol. The coordinator removes a static member later, when its session expires.
func (c *client) canBlock() bool {
	m, classic := c.protocol.(*classicMember)
	return classic && !m.cooperative() && c.instance == ""
}

// assignsInSteps reports whether the client's group is a cooperative classic group. Then a partition moves in two
// rebalances: the old owner releases it after the first, and the new owner receives it in the second.
func (c *client) assignsInSteps() bool {
	m, classic := c.protocol.(*classicMember)
	return classic && m.cooperative()
}

// incremental reports whether the client keeps its partitions during a rebalance. Only eager classic members release
// all of them.
func (c *client) incremental() bool {
	m, classic := c.protocol.(*classicMember)
	return !classic || m.cooperative()
}

// checkUnmoved checks that a client has not stopped consuming the partitions that stayed assigned to it.
func (w *World) checkUnmoved(c *client, before []holding, began time.Duration) {
	for _, was := range before {
		if is, ok := c.holding(was.namedPartition); ok && is.since > began {
			w.Violate("%s: %s stopped consuming %v and started again at %v", c.group, c.name, was.namedPartition, is.since)
		}
	}
}
