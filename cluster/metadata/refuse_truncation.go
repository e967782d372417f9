package metadata

import "github.com/troupe-mq/troupe/wire"

// RefuseTruncation reports that a leader has told a follower to truncate committed records. So the leader lacks these
// records. The reply is an error or nil.
//
// If the follower is in the ISR or the ELR, nothing was committed without it, and it replaces the leader. Otherwise the
// leader may have committed records that the follower lacks. Both then report their logs for an unclean election. The
// follower wins it unless the leader has records of a newer leader epoch.
type RefuseTruncation struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Replica     wire.TopicPartition
	LeaderEpoch wire.LeaderEpoch // epoch of the leader that sent the truncation
}

// Decide implements Command.
func (c RefuseTruncation) Decide(img *Image, env Env) Decision {
	b, err := img.registeredProcess(c.Broker, c.Incarnation)
	if err != nil {
		return refused(err)
	}
	t, p, err := img.replicaOf(c.Replica.Topic, c.Replica.Partition, c.Broker)
	if err != nil {
		return refused(err)
	}
	if p.leader == noLeader || p.leaderEpoch != c.LeaderEpoch || p.leaderID() == b.ID {
		return Decision{} // the report is late or repeated
	}
	short := img.broker(p.leaderID())
	follower, leader := p.member(b.ID), p.member(short.ID)
	var records []Record
	switch {
	case (p.isr|p.elr)&follower != 0:
		// The other replicas may match the leader's log, so they must not be elected before the follower is in sync.
		p.isr, p.elr = 0, follower
		records = append(records, &ReplicaConditions{
			Broker: short.ID, Epoch: short.Epoch, Condition: ReplicaRefilling, Replicas: []PartitionRef{p.ref()},
		})
	case img.metadataVersion() < versionShortReplicas:
		return refused(wire.Errorf(wire.UnsupportedVersion, "the logs of %s-%d can be compared only after troupe cluster finish-upgrade", t.name, p.number))
	default:
		p.isr, p.elr, p.lastKnownELR = 0, 0, follower|leader
	}
	r := img.rulesOf(t, env.sentBy(b.ID), img.availability)
	r.unclean = false // the follower's broker may still be fenced, and no other replica must lead meanwhile
	return Decision{Records: append(records, &PartitionsChanged{Changes: []PartitionChange{r.next(&p)}})}
}

func (RefuseTruncation) commandKind() CommandKind { return CommandRefuseTruncation }

func (c *RefuseTruncation) fields(f *codec) {
	number(f, &c.Broker)
	number(f, &c.Incarnation)
	topicPartition(&c.Replica, f)
	number(f, &c.LeaderEpoch)
}
