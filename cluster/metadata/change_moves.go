package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// ChangeMoves begins, cancels and speeds up moves of the planner. The planner works on an older image than the controller, so the command
// skips each move whose conditions have changed since then. The next round plans it again. The reply is the number of moves that
// have begun or were canceled.
type ChangeMoves struct {
	Index  uint64 // index of the image for which the planner has made the plan
	Begin  []balance.Move
	Cancel []balance.Cancel
	Faster []balance.Faster
}

// Decide implements Command.
func (c ChangeMoves) Decide(img *Image, env Env) Decision {
	// A plan that does not know all running moves could exceed the slots of a broker, or overfill a disk.
	if !img.Balances() || c.Index < img.balancing.changedAt {
		return Decision{Reply: 0}
	}
	var changes []PartitionChange
	var table MovesChanged
	seen := make(map[PartitionRef]bool, len(c.Begin)+len(c.Cancel))
	planned := func(tp wire.TopicPartition, epoch wire.PartitionEpoch) (*topic, partition, bool) {
		t, p, ok := img.partition(tp.Topic, tp.Partition)
		ok = ok && p.partitionEpoch == epoch && !seen[p.ref()] && len(changes) < settings.MaxPartitionsPerRequest
		seen[p.ref()] = true
		return t, p, ok
	}
	for _, cancel := range c.Cancel {
		if t, p, ok := planned(cancel.TopicPartition, cancel.Epoch); ok && img.cancelMove(t, &p) {
			r := img.rulesOf(t, env, img.availability)
			changes, table.Dropped = append(changes, r.next(&p)), append(table.Dropped, p.ref())
		}
	}
	for i := range c.Begin {
		m := &c.Begin[i]
		t, p, ok := planned(m.TopicPartition, m.Epoch)
		if !ok || !img.allows(m, &p) {
			continue
		}
		r := img.rulesOf(t, env, img.availability)
		if !img.beginMove(&r, m, &p) {
			continue
		}
		changes = append(changes, r.next(&p))
		if m.Goal != balance.Leaders {
			move := Move{PartitionRef: p.ref(), Goal: m.Goal, From: m.From, To: m.To, Rate: m.BytesPerSecond, Reason: m.Reason}
			move.Budget = img.budgetOf(&move)
			table.Set = append(table.Set, move)
		}
	}
	for _, faster := range c.Faster {
		_, p, ok := planned(faster.TopicPartition, faster.Epoch)
		if move, own := img.balancing.moves.find(atMove(p.ref())); ok && own {
			move.Rate, move.Budget = faster.BytesPerSecond, img.budgetOf(&move)
			table.Set = append(table.Set, move)
		}
	}
	if len(changes)+len(table.Set) == 0 {
		return Decision{Reply: 0}
	}
	return Decision{Records: append(partitionsChanged(changes), &table), Reply: len(changes)}
}

// cancelMove ends a move of the planner. It returns false if the partition has none, or if the new replica is in sync. That
// replica may have acknowledged records, and may be the only one that can replace a silent leader.
func (img *Image) cancelMove(t *topic, p *partition) bool {
	m, own := img.balancing.moves.find(atMove(p.ref()))
	return own && p.member(m.To)&p.isr == 0 && (m.From == m.To || img.cancelReassignment(t, p) == nil)
}

// allows reports whether the state of a partition, the mode and the pins allow a move, and whether its reason still holds.
func (img *Image) allows(m *balance.Move, p *partition) bool {
	from := slices.Index(p.replicas, m.From)
	if from < 0 || p.leader == noLeader || p.adding|p.removing != 0 || img.copiedByMove(p) != 0 {
		return false
	}
	b := img.broker(m.From)
	switch m.Goal {
	case balance.Drain:
		return b.Draining
	case balance.Repair:
		return img.balanceMode() >= balance.ModeRepair && (b.Gone || b.directoryGone(p.dirs[from]))
	case balance.Room, balance.Racks, balance.Shares, balance.Leaders:
		return img.balanceMode() == balance.ModeFull && !img.pinned(p.topic)
	}
	return false
}

func (r *Registration) directoryGone(dir directory) bool {
	return dir > 0 && int(dir) <= len(r.Directories) && r.Directories[dir-1].Gone
}

// beginMove changes a partition for a move. It returns false if the target of the move cannot take a replica, or if the move would
// do more than to replace one replica.
func (img *Image) beginMove(r *rules, m *balance.Move, p *partition) bool {
	after := slices.Clone(p.replicas)
	if m.Goal != balance.Leaders {
		after[slices.Index(after, m.From)] = m.To
	}
	slices.Sort(after)
	to := img.broker(m.To)
	switch {
	case !slices.Equal(after, slices.Sorted(slices.Values(m.Target))) || to == nil || !to.Usable() || to.Draining:
		return false
	case m.Goal == balance.Leaders:
		img.reassign(p, m.Target)
		return true
	case !to.receives(m.Directory):
		return false
	case m.From == m.To:
		if m.Goal != balance.Repair || r.leaderAvailability(p) != usable {
			return false
		}
		// The replica begins with an empty log. In the new leader epoch, the leader does not count the acknowledgements of the old log.
		p.removeFromSets(p.member(m.To))
		p.dirs, p.assigned, p.unclean = slices.Clone(p.dirs), true, false
		p.leaderEpoch++
	case p.member(m.To) != 0 || len(p.replicas) == settings.MaxReplicas:
		return false
	default:
		img.reassign(p, m.Target)
	}
	dir := m.Directory
	if dir == 0 {
		dir = to.nextDirectory(int(p.topic) + int(p.number))
	}
	p.dirs[slices.Index(p.replicas, m.To)] = dir
	return true
}

// receives reports whether a directory works and is not cordoned. For directory 0, it reports whether any directory is so.
func (r *Registration) receives(dir directory) bool {
	if dir == 0 {
		return !r.cordoned()
	}
	return !r.offline(dir) && !r.Directories[dir-1].Cordoned
}
