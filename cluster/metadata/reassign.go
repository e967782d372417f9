package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// A reassignment moves a partition to other brokers. The old replicas stay until all new ones are in the ISR:
//
//	replicas       adding  removing
//	1 2 3                             before
//	4 5 3 1 2      4 5     1 2        during the reassignment: the target first, then the replicas to remove
//	4 5 3                             once 4 and 5 are in the ISR
//
// A new reassignment can begin before the previous one is complete. For example, if the target 4 5 3 becomes 6 5 3, replica
// 4 is in both lists, adding and removing. It is removed when the new reassignment completes or is canceled.

// reassign begins to move the partition to the target brokers. The old replicas stay until completeReassignment removes
// them.
func (img *Image) reassign(p *partition, target []wire.BrokerID) {
	original := p.brokers(p.all() &^ p.adding)
	union := slices.Clone(target)
	for _, id := range p.replicas {
		if !slices.Contains(union, id) {
			union = append(union, id)
		}
	}
	img.assign(p, union)
	p.adding, p.removing = 0, 0
	for i, id := range union {
		if !slices.Contains(original, id) {
			p.adding |= 1 << i
		}
		if !slices.Contains(target, id) {
			p.removing |= 1 << i
		}
	}
}

// assign replaces the replicas of the partition. It also converts the ISR and the other replica sets, which name replicas
// by their positions. The partition loses its leader if the leader is not among the new replicas.
func (img *Image) assign(p *partition, replicas []wire.BrokerID) {
	old := *p
	p.replicas, p.dirs, p.assigned = replicas, make([]directory, len(replicas)), true
	sets := []struct {
		from ReplicaSet
		to   *ReplicaSet
	}{
		{old.isr, &p.isr},
		{old.elr, &p.elr},
		{old.lastKnownELR, &p.lastKnownELR},
		{old.adding, &p.adding},
		{old.removing, &p.removing},
	}
	for _, set := range sets {
		*set.to = 0
	}
	p.leader = noLeader
	for i, id := range replicas {
		j := slices.Index(old.replicas, id)
		if j < 0 {
			p.dirs[i] = img.broker(id).nextDirectory(int(p.topic) + int(p.number))
			continue
		}
		p.dirs[i] = old.dirs[j]
		for _, set := range sets {
			if set.from.has(j) {
				*set.to |= 1 << i
			}
		}
		if int(old.leader) == j {
			p.leader = int8(i)
		}
	}
}

// nextDirectory returns an online directory for a new replica, or 0 if all are offline. The caller passes the sum of the
// replica's topic and partition numbers, so that the replicas of a topic are spread over the directories.
func (r *Registration) nextDirectory(turn int) directory {
	dirs := r.receiving()
	if len(dirs) == 0 {
		return 0
	}
	return dirs[turn%len(dirs)]
}

// removeReplicas removes replicas from the partition. It begins a new leader epoch, even if the leader stays. So the
// leader ignores acknowledgements that removed replicas sent before their removal.
func (img *Image) removeReplicas(p *partition, removed ReplicaSet) {
	img.assign(p, slices.Clone(p.brokers(p.all()&^removed)))
	p.adding, p.removing = 0, 0
	p.unclean = false
	p.leaderEpoch++
}

// completeReassignment completes a reassignment if all new replicas are in sync, and at least one in-sync replica stays.
// Otherwise it returns false. While the leader's broker may be dead, completeReassignment removes no replicas. The replicas to remove
// may be the only ones that can replace the leader. It also waits while the removal would lose copies: see keepsCopies.
func (img *Image) completeReassignment(r *rules, p *partition) bool {
	leaderInDoubt := p.leader == noLeader || p.removing != 0 && r.leaderMayBeDead(p)
	reassigning := p.adding|p.removing != 0
	addedInSync := p.adding&^p.removing&^p.isr == 0
	inSyncReplicaStays := p.isr&^p.removing != 0
	if leaderInDoubt || !reassigning || !addedInSync || !inSyncReplicaStays {
		return false
	}
	if damaged := r.damaged(p); !p.keepsCopies(p.isr&^damaged) || !p.keepsCopies((p.isr|p.elr)&^damaged) {
		return false
	}
	if p.removing != 0 {
		img.removeReplicas(p, p.removing)
	} else {
		p.adding, p.assigned = 0, true
	}
	return true
}

// keepsCopies reports whether a set has all replicas of the target, or as many of them as it has of the original replicas. So a
// reassignment to fewer replicas waits for a lagging replica that stays, and the replacement of a replica does not.
//
// Kafka: a reassignment to fewer replicas also waits if no replica that it removes is in the ISR or the ELR.
func (p *partition) keepsCopies(set ReplicaSet) bool {
	return (set &^ p.removing).size() >= min(len(p.replicas)-p.removing.size(), (set&^p.adding).size())
}
