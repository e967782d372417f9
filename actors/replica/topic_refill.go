package replica

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// conditionChanged reports that a replica's log is damaged, or that it is complete again.
type conditionChanged struct {
	partition int32
	run       uint64
}

func (t *topicActor) onConditionChanged(ctx actor.Context, msg *conditionChanged) {
	if s := t.slots[msg.partition]; s != nil && s.run == msg.run && !s.offline && !t.stopping {
		if log := s.assignment.partition.Log(); log != nil {
			ctx.Send(t.broker, &replicaCondition{s.assignment.partition.TP, s.assignment.conditionOf(log)})
		}
	}
}

// examine reports the condition of a replica's log to the broker actor, if the metadata image has another condition.
func (t *topicActor) examine(ctx actor.Context, s *slot) {
	if log := s.assignment.partition.Log(); log != nil && s.assignment.conditionOf(log) != s.assignment.condition {
		t.onConditionChanged(ctx, &conditionChanged{s.assignment.partition.TP.Partition, s.run})
	}
}

// refills returns whether a replica may delete the damaged end of its log, and get these records again from the
// leader. Another replica must lead, and this replica must be in neither the ISR nor the ELR. In addition, this replica
// must not have followed in the present leader epoch yet. Otherwise the present leader may believe that this replica
// has these records, and may add the replica to the ISR.
func (s *slot) refills() bool {
	return s.assignment.superseded && s.assignment.leadership.LeaderEpoch > s.roleEpoch
}

// beginRefill stops a replica with a damaged log, if the log may be refilled. The next replica actor opens the log
// without its damaged end.
func (t *topicActor) beginRefill(ctx actor.Context, s *slot) bool {
	if s.refilling {
		return true
	}
	log := s.assignment.partition.Log()
	if log == nil || !log.Damaged() || !s.refills() {
		return false
	}
	a := &s.assignment
	t.logger.Warn("replica is damaged, and gets its records from the leader again", "partition", a.partition.TP.Partition, "peer", a.leader)
	a.partition.admission.refuse(wire.NotLeaderOrFollower, wire.LeaderHint{Broker: a.leader, LeaderEpoch: a.leadership.LeaderEpoch})
	s.refilling = true
	ctx.Stop(s.pid)
	return true
}

// conditionOf returns ReplicaDamaged for a log with damaged records, and ReplicaRefilling for a log that must still get
// lost records from the leader. For any other log it returns ReplicaWhole. If only the controller knows of the loss, the
// replica is refilling until it is in the ISR again.
func (a *assignment) conditionOf(log *storage.Log) metadata.ReplicaCondition {
	switch {
	case log.Damaged():
		return metadata.ReplicaDamaged
	case log.LostDurable(), a.condition == metadata.ReplicaRefilling && !slices.Contains(a.leadership.ISR, a.leadership.Self):
		return metadata.ReplicaRefilling
	}
	return metadata.ReplicaWhole
}
