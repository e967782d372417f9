package replica

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the methods with which a leader answers producers. With acks=all, a batch is parked until the high
// watermark has passed it, its deadline is reached, or the replica no longer leads. With acks=1, a batch may likewise
// be parked until the leader has flushed it. The rules are in cluster/replica/parked.go and min_isr.go.

// settle answers a produce request, or parks it until it may be answered. The argument "end" is the offset after the request's batch.
// The caller has performed the effects of the append, so readers see a new high watermark before the producer gets its answer.
func (r *replicaActor) settle(m *produceMsg, end wire.Offset) {
	switch {
	case r.leader.AwaitsFlush(m.Acks, end):
		r.park(&r.flushing, m, end, replica.FlushDeadline(m.Deadline, r.sys.Now()))
	case m.Acks != wire.AcksAll || planted.AckBeforeISR || end <= r.leader.HighWatermark():
		r.acknowledge(m)
	default:
		r.park(&r.parked, m, end, m.Deadline)
	}
}

func (r *replicaActor) park(waiting *replica.Parked[*produceMsg], m *produceMsg, end wire.Offset, deadline time.Time) {
	waiting.Add(end, deadline, m)
	r.deadline.Set(deadline)
}

func (r *replicaActor) acknowledge(m *produceMsg) {
	m.answer(wire.ProduceReply{BaseOffset: m.base, LogStartOffset: r.logStart(), Leader: wire.NoHint})
}

// advanced publishes a new high watermark, and answers the producers that waited for it.
func (r *replicaActor) advanced(highWatermark wire.Offset) {
	r.log.SetHighWatermark(highWatermark)
	r.publish()
	r.acknowledgeUpTo(&r.parked, highWatermark)
}

// acknowledgeUpTo answers the waiting producers whose batches end at or before an offset.
func (r *replicaActor) acknowledgeUpTo(waiting *replica.Parked[*produceMsg], offset wire.Offset) {
	for {
		m, ok := waiting.Next(offset)
		if !ok {
			break
		}
		r.acknowledge(m)
	}
}

func (r *replicaActor) onDeadline() {
	r.deadline.Rang()
	r.expire(&r.parked)
	r.expire(&r.flushing)
}

// expire answers the waiting producers whose deadline has passed, and sets the alarm for the others.
func (r *replicaActor) expire(waiting *replica.Parked[*produceMsg]) {
	expired, next := waiting.Expire(r.sys.Now())
	for _, m := range expired {
		m.answer(refused(wire.RequestTimedOut, wire.NoHint))
	}
	r.deadline.Set(next)
}

// failParked answers all waiting producers with an error. Some of them wait in r.guards: their batches are not
// appended before the coordinator has confirmed their transactions.
func (r *replicaActor) failParked(why error, leader wire.LeaderHint) {
	reply := refused(why, leader)
	for _, m := range slices.Concat(r.parked.Drain(), r.flushing.Drain()) {
		m.answer(reply)
	}
	for _, m := range r.guards.Drain() {
		m.Buffer.Release()
		m.answer(reply)
	}
}
