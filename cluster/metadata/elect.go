package metadata

import "github.com/troupe-mq/troupe/wire"

// rules decides the next state of the partitions of one topic.
type rules struct {
	availability availabilityFunc // of each replica, after the change that is being decided
	minISR       int              // min.insync.replicas
	unclean      bool             // whether a replica that may lack committed records can be elected
	needsReports bool             // whether an unclean election waits for reports of the replicas' log ends
	waitsFor     waitsFor
	reports      func(p *partition, replica int) (ReplicaReport, bool)
	damaged      func(p *partition) ReplicaSet // replicas that cannot read all committed records
	onOlderCopy  func(p *partition) ReplicaSet // replicas for whose right disks the election waits
	started      func(wire.BrokerID) bool      // Env.JustStarted
	staleName    func(wire.BrokerID) bool      // whether clients may be unable to connect to a broker
	comparesAll  bool                          // whether replicas in the ELR, and short replicas, compare their logs
	restoring    bool                          // whether a running restore has created the topic
	recovered    bool                          // whether the cluster was recovered since that restore began
}

// waitsFor says which replicas must have reported their log ends before one of them is elected.
type waitsFor int8

const (
	allReplicas    waitsFor = iota
	usableReplicas          // only replicas that can lead now, or after the next heartbeat of their silent broker
	noReplicas              // an operator has requested the election, so it does not wait for reports
)

func (img *Image) rulesOf(t *topic, env Env, of availabilityFunc) rules {
	return rules{
		availability: env.withSilence(of), minISR: img.minISR(t), unclean: img.uncleanElection(t),
		needsReports: img.metadataVersion() >= versionReports, reports: img.reportOf, damaged: img.damagedOf,
		onOlderCopy: img.onOlderCopy, started: env.JustStarted, comparesAll: img.metadataVersion() >= versionShortReplicas,
		restoring: img.restore.has(t), recovered: img.restore.recoveryEpoch != img.recoveryEpoch, staleName: img.hasStaleName,
	}
}

// next returns the metadata record of a partition after a change of its ISR or ELR. It elects another leader if the present one
// cannot continue. Every record raises the partition epoch, even if nothing else changes. The new epoch invalidates earlier
// ISR proposals, and shows the leader that they are invalid.
func (r *rules) next(p *partition) PartitionChange {
	r.replaceDamaged(p)
	commits := p.isr.size() >= r.requiredISR(p) // whether the ISR can commit without the replicas in the ELR
	switch {
	case p.leader == noLeader || !p.isr.has(int(p.leader)) || r.leaderAvailability(p) == unavailable:
		r.elect(p)
	case r.leaderAvailability(p) <= shuttingDown && r.firstUsable(p, p.isr) != noLeader:
		r.leaveISR(p, 1<<p.leader) // the leader stayed only until another replica could lead
		r.elect(p)
	case r.leaderMayBeDead(p) && commits && p.elr != 0:
		// If the leader is dead, the replicas in the ELR may be the last complete ones. If this leader stayed, the
		// last lines of next would empty the ELR. So another replica is elected. If none can lead, the partition has no
		// leader and keeps its ELR.
		r.elect(p)
	}
	if p.leader != noLeader && p.isr.size() >= r.requiredISR(p) {
		p.elr, p.lastKnownELR = 0, 0 // from now on the ISR commits records that replicas outside it lack
	}
	return p.change()
}

func (r *rules) leaderAvailability(p *partition) availability {
	return r.availability(p, int(p.leader))
}

// leaderMayBeDead reports whether the leader's broker is silent. Then every complete replica must stay eligible, since the
// partition may need it as the next leader.
func (r *rules) leaderMayBeDead(p *partition) bool {
	a := r.leaderAvailability(p)
	return a == silent || a == silentInShutdown
}

func (r *rules) requiredISR(p *partition) int { return p.requiredISR(r.minISR) }

// elect begins a new leader epoch and elects, in this order:
//
//  1. the first usable replica in the ISR;
//  2. if the ISR has no candidate, a replica in the ELR, which becomes the only replica in the ISR;
//  3. if the ELR is empty too, a replica in the last known ELR: see markIncomplete and markShort. This election is unclean;
//  4. if the topic allows unclean elections, the replica with the most complete log.
//
// Within the ISR or the ELR, a damaged replica is elected only if no intact one can lead. A replica on a silent broker is
// not elected. If no other replica can lead, the partition waits until the broker sends a heartbeat or is fenced.
// Steps 2 and 3 can wait until the replicas have reported their logs: see chooseFrom.
func (r *rules) elect(p *partition) {
	p.leaderEpoch++
	p.unclean = false
	candidates := p.isr
	switch {
	case r.firstAtLeast(p, p.isr, silent) != noLeader:
	case p.elr != 0:
		candidates = p.elr
	default:
		candidates = p.lastKnownELR
		p.unclean = true
	}
	var waits bool
	p.leader, waits = r.chooseFrom(p, candidates)
	maySoonLead := r.firstUsable(p, candidates) == noLeader && r.firstAtLeast(p, candidates, silent) != noLeader
	if waits || maySoonLead {
		p.unclean, p.awaiting = false, p.awaiting || waits
		return
	}
	if r.unclean && r.needsReports && p.leader == noLeader {
		p.awaiting = true
	}
	switch {
	case p.leader != noLeader:
	case p.awaiting && r.unclean, p.recovered():
		p.leader = r.mostComplete(p)
		p.unclean = !r.restoring || !p.recovered() || r.recovered // the first election after a restore loses nothing
	case r.unclean:
		p.leader = r.firstUsable(p, p.all())
		p.unclean = true
	}
	if p.leader == noLeader {
		p.unclean = false
		return
	}
	leader := ReplicaSet(1) << p.leader
	if p.isr&leader == 0 {
		p.elr |= p.isr
		p.isr = leader
	}
	p.elr &^= leader
	p.lastKnownELR, p.awaiting = 0, false
	if p.unclean {
		p.isr, p.elr = leader, 0
	}
}

// electPreferred elects the preferred leader, which is the first replica. It returns false if that replica cannot lead.
func (r *rules) electPreferred(p *partition) bool {
	if !p.isr.has(0) || r.availability(p, 0) != usable || r.damaged(p).has(0) {
		return false
	}
	p.leader, p.unclean = 0, false
	p.leaderEpoch++
	return true
}

// firstUsable returns the first candidate that can lead, or noLeader. Replicas on brokers with stale names come last.
func (r *rules) firstUsable(p *partition, candidates ReplicaSet) int8 {
	for i, id := range p.replicas {
		if candidates.has(i) && !r.staleName(id) && r.availability(p, i) == usable {
			return int8(i)
		}
	}
	return r.firstAtLeast(p, candidates, usable)
}

// firstAtLeast returns the first candidate that has at least the given availability. It returns noLeader if there is none.
func (r *rules) firstAtLeast(p *partition, candidates ReplicaSet, least availability) int8 {
	for i := range p.replicas {
		if candidates.has(i) && r.availability(p, i) >= least {
			return int8(i)
		}
	}
	return noLeader
}

// leaveISR moves replicas from the ISR to the ELR. They stay in the ELR until a leader can commit records without them.
func (r *rules) leaveISR(p *partition, leaving ReplicaSet) {
	leaving &= p.isr
	p.isr &^= leaving
	p.elr |= leaving
}

// markIncomplete removes a replica from the ISR and the ELR, because the replica may lack committed records. If both sets are
// then empty, the replica becomes the last known ELR. It can still be elected, but this election is unclean.
func (p *partition) markIncomplete(member ReplicaSet) {
	had := p.isr | p.elr
	p.isr &^= member
	p.elr &^= member
	if had&member != 0 && p.isr|p.elr == 0 {
		p.lastKnownELR = member
	}
}

// markShort is markIncomplete for a replica whose disk has lost durable records. If no complete replica is left, any other
// replica may have more records than this one. So all replicas form the last known ELR.
func (r *rules) markShort(p *partition, member ReplicaSet) {
	last := p.isr|p.elr|p.lastKnownELR == member
	p.markIncomplete(member)
	if last && r.comparesAll {
		p.lastKnownELR = p.all()
	}
}

// removeFromSets removes a replica from the ISR, the ELR and the last known ELR.
func (p *partition) removeFromSets(member ReplicaSet) {
	p.isr &^= member
	p.elr &^= member
	p.lastKnownELR &^= member
}
