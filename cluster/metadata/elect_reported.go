package metadata

import "github.com/troupe-mq/troupe/cluster/settings"

// ElectReported elects leaders for partitions that have none. Some of these partitions wait until the brokers have reported the
// log ends of their replicas (report_replicas.go). ElectReported elects a leader even if unavailable brokers have not sent
// their reports. A topic may be changed to allow unclean elections when some of its partitions already have no leader. Then
// ElectReported begins these elections. The controller sends this command regularly while a partition has no leader. The reply is nil.
type ElectReported struct {
	// Patient makes the command skip the partitions that wait for reports after a recovery. In all other partitions without a leader, the
	// command elects as if no topic allowed unclean elections. The controller sets Patient when a silent broker sends a
	// heartbeat again: this broker can now lead partitions. A new controller always sets Patient at first, to give
	// unavailable brokers time to return.
	Patient bool
}

// Decide implements Command.
func (c ElectReported) Decide(img *Image, env Env) Decision {
	var changes []PartitionChange
	for number := range img.leaderless.all() {
		t := img.topic(number)
		r := img.rulesOf(t, env, img.availability)
		r.waitsFor = usableReplicas
		if c.Patient {
			r.unclean = false
		}
		for p := range t.all {
			hasLeader, full := p.leader != noLeader, len(changes) == settings.MaxPartitionsPerRequest
			if hasLeader || c.Patient && p.recovered() || full {
				continue
			}
			wasAwaiting := p.awaiting
			if change := r.next(&p); p.leader != noLeader || p.awaiting != wasAwaiting {
				changes = append(changes, change)
			}
		}
	}
	return Decision{Records: partitionsChanged(changes)}
}
