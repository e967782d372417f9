package replica

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// This file reports damaged and repaired logs on this broker to the controller:
//
//	storage finds damage --> topic actor --> broker actor --ReportDamage--> controller
//	                              ^                                            |
//	                              '---- an intact replica leads, in a new leader epoch
//
// Then the topic actor starts the replica again (topicActor.refills). Storage opens the log without its damaged end,
// and replication refills it.

// replicaCondition informs the broker actor of the condition of a replica on this broker: whole, damaged, or being
// refilled.
type replicaCondition struct {
	tp        wire.TopicPartition
	condition metadata.ReplicaCondition
}

// conditionReported is the outcome of reporting a condition to the controller.
type conditionReported struct {
	replicaCondition
	err error
}

// conditionTick ends the pause before a condition is reported again.
type conditionTick struct{ tp wire.TopicPartition }

// conditionPause is how long to wait before a condition is reported again.
const conditionPause = time.Second

// upgradePause is the same for a controller that is too old for the report.
const upgradePause = 5 * time.Second

// conditions has the newest condition of each replica whose condition is being reported. Each replica has only one
// report at a time. Otherwise a delayed old report could overwrite a newer one.
type conditions map[wire.TopicPartition]metadata.ReplicaCondition

func (h *Host) onReplicaCondition(msg *replicaCondition) {
	if _, busy := h.conditions[msg.tp]; busy {
		h.conditions[msg.tp] = msg.condition // reported after the present report
		return
	}
	if h.Sys.Image.Load().ReplicaCondition(msg.tp.Topic, msg.tp.Partition, h.Sys.Self) != msg.condition {
		h.conditions[msg.tp] = msg.condition
		h.reportCondition(*msg)
	}
}

func (h *Host) reportCondition(c replicaCondition) {
	h.Controller.RequestError(metadata.ReportDamage{
		Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, Condition: c.condition, Replicas: []wire.TopicPartition{c.tp},
	}, func(err error) { h.Sys.Send(h.self, &conditionReported{c, err}) })
}

// onConditionTick reports the newest condition.
func (h *Host) onConditionTick(msg *conditionTick) {
	h.reportCondition(replicaCondition{msg.tp, h.conditions[msg.tp]})
}

func (h *Host) onConditionReported(msg *conditionReported) {
	switch {
	case h.stopping:
	case msg.err != nil && wire.Code(msg.err).Retriable():
		h.Sys.SendAfter(conditionPause, h.self, &conditionTick{msg.tp})
		return
	case wire.Code(msg.err) == wire.InvalidRequest: // the answer of a controller that does not know the command
		if h.conditions[msg.tp] == metadata.ReplicaDamaged {
			h.leaveDamaged(msg.tp)
			h.Sys.SendAfter(upgradePause, h.self, &conditionTick{msg.tp})
			return
		}
	case h.conditions[msg.tp] != msg.condition:
		h.onConditionTick(&conditionTick{msg.tp})
		return
	case msg.err != nil:
		h.Sys.Logger.Error("cannot report the condition of a replica", "err", msg.err)
	}
	delete(h.conditions, msg.tp)
}

// leaveDamaged makes another replica lead instead of a damaged one. It is needed only if the controller has an older
// version, which does not support reports of replica conditions. A damaged follower has to wait then, because its refill
// needs a new leader epoch.
func (h *Host) leaveDamaged(tp wire.TopicPartition) {
	state, _ := h.Sys.Image.Load().Partition(tp.Topic, tp.Partition)
	if state.Leader == h.Sys.Self && len(state.ISR) > 1 {
		h.inform(metadata.LoseTails{Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, Replicas: []wire.TopicPartition{tp}})
	} else if len(state.Replicas) > 1 {
		h.Sys.Logger.Warn("controller is too old to repair a damaged replica: "+
			"upgrade the other brokers, or restart this one while the other replicas are in sync", "actor", NameOf(tp))
	}
}

// superseded returns whether another replica leads, and this broker's replica is in neither the ISR nor the ELR. It
// returns false if the image is from before the registration of this process: in a newer image, the replica may be in
// the ISR.
func (h *Host) superseded(image *metadata.Local, state *wire.Partition) bool {
	self, _ := image.Registration(h.Sys.Self)
	registered := self.Incarnation == h.Sys.Incarnation
	otherLeads := state.Leader != wire.NoBroker && state.Leader != h.Sys.Self
	candidate := slices.Contains(state.ISR, h.Sys.Self) || slices.Contains(state.ELR, h.Sys.Self)
	return registered && otherLeads && !candidate
}
