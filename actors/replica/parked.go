package replica

import (
	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the methods with which a leader answers producers. With acks=all, a batch is parked until the high
// watermark has passed it, its deadline is reached, or the replica no longer leads. The rules are in
// cluster/replica/parked.go.

// settle answers a produce request, or parks it until it may be answered. The argument "end" is the offset after the request's batch.
func (r *replicaActor) settle(m *produceMsg, end wire.Offset) {
	if m.Acks != wire.AcksAll || planted.AckBeforeISR || end <= r.leader.HighWatermark() {
		r.acknowledge(m)
		return
	}
	r.parked.Add(end, m.Deadline, m)
	r.deadline.Set(m.Deadline)
}

func (r *replicaActor) acknowledge(m *produceMsg) {
	m.answer(wire.ProduceReply{BaseOffset: m.base, LogStartOffset: r.logStart(), Leader: wire.NoHint})
}

// advanced publishes a new high watermark, and answers the producers that waited for it.
func (r *replicaActor) advanced(highWatermark wire.Offset) {
	r.log.SetHighWatermark(highWatermark)
	r.publish()
	for {
		m, ok := r.parked.Next(highWatermark)
		if !ok {
			break
		}
		r.acknowledge(m)
	}
}

func (r *replicaActor) onDeadline() {
	r.deadline.Rang()
	expired, next := r.parked.Expire(r.sys.Now())
	for _, m := range expired {
		m.answer(refused(wire.RequestTimedOut, wire.NoHint))
	}
	r.deadline.Set(next)
}

// failParked answers all waiting producers with an error. Some of them wait in r.guards: their batches are not
// appended before the coordinator has confirmed their transactions.
func (r *replicaActor) failParked(why error, leader wire.LeaderHint) {
	reply := refused(why, leader)
	for _, m := range r.parked.Drain() {
		m.answer(reply)
	}
	for _, m := range r.guards.Drain() {
		m.Buffer.Release()
		m.answer(reply)
	}
}
