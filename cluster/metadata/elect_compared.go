package metadata

// A broker cannot always notice that its disk went back in time. For example, a snapshot of a running machine looks like
// the result of a crash. So the controller compares logs before it elects a replica that is not in the ISR:
//
//   - All replicas in the ELR should have all committed records. If one disk went back, the more complete one of any two
//     logs still has them. So a replica on a broker that has just started waits until two replicas in the ELR have reported
//     their logs. The wait is short (Liveness.JustStarted), because the other replicas may never return.
//   - The replicas in the last known ELR may all lack committed records. The election waits for the reports of all of
//     them. Only an unclean election ends this wait earlier.

// chooseFrom returns the next leader among the candidates, which are the ISR, the ELR or the last known ELR. It returns
// noLeader if no candidate can lead now. The result waits is true if the election waits for reports.
func (r *rules) chooseFrom(p *partition, candidates ReplicaSet) (leader int8, waits bool) {
	if r.onOlderCopy(p) != 0 {
		return noLeader, !r.unclean // the reports let an unclean election choose the most complete log
	}
	if intact := candidates &^ r.damaged(p); r.firstUsable(p, intact) != noLeader {
		candidates = intact
	}
	leader = r.firstUsable(p, candidates)
	inSync := candidates&p.isr != 0
	compares := r.needsReports && !inSync && candidates.size() != 1
	if leader == noLeader || !compares {
		return leader, false
	}
	reported, best := r.compareReports(p, candidates)
	if candidates&p.elr == 0 {
		if r.unclean {
			return noLeader, false // elect chooses among all usable replicas
		}
		leader = r.firstUsable(p, best)
		if reported != candidates {
			leader = noLeader
		}
		return leader, leader == noLeader
	}
	if !r.comparesAll {
		return leader, false // an older controller would take the wait for the permission of an unclean election
	}
	if compared := r.firstUsable(p, best); reported.size() >= 2 && compared != noLeader {
		return compared, false
	}
	if r.waitsFor != noReplicas {
		leader = r.firstUsable(p, candidates&^r.justStarted(p))
	}
	return leader, leader == noLeader
}

// compareReports returns the candidates that have reported their logs, and those among them with the most complete log.
func (r *rules) compareReports(p *partition, candidates ReplicaSet) (reported, best ReplicaSet) {
	var farthest ReplicaReport
	for i := range p.replicas {
		rep, known := r.reports(p, i)
		if !known || !candidates.has(i) {
			continue
		}
		reported |= 1 << i
		switch order := rep.compareLogs(farthest); {
		case best == 0 || order > 0:
			best, farthest = 1<<i, rep
		case order == 0:
			best |= 1 << i
		}
	}
	return reported, best
}

// justStarted returns the replicas whose brokers have just started.
func (r *rules) justStarted(p *partition) (set ReplicaSet) {
	for i, id := range p.replicas {
		if r.started != nil && r.started(id) {
			set |= 1 << i
		}
	}
	return set
}

// recovered reports whether the partition has had no leader since a recovery of the cluster, which empties all sets.
func (p *partition) recovered() bool { return p.awaiting && p.isr|p.elr|p.lastKnownELR == 0 }
