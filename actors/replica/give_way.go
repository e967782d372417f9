package replica

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// A move between brokers gives way to the producers of two disks (storage.Dir.GiveWay):
//
//	leader     asks its directory before it reads a piece, and asks for the next piece only after the acknowledgement
//	follower   asks its directory after it has written a piece, and holds back the acknowledgement until then
//
// Both let as many records pass for free as producers append to the partition, so the move ends under any load.

// yieldingReplicas returns the replicas of a partition whose copy gives way: those that a move adds. If another replica is
// out of sync, the move is a repair, and does not give way.
func yieldingReplicas(state *wire.Partition) []wire.BrokerID {
	for _, id := range state.Replicas {
		if !slices.Contains(state.ISR, id) && !slices.Contains(state.Adding, id) {
			return nil
		}
	}
	return state.Adding
}

// awaitsGranted returns whether the follower has yet to acknowledge the piece of the last grant.
func (r *replicaActor) awaitsGranted(s *stream) bool {
	from, upTo := r.leader.Unacknowledged(s.broker)
	return from <= s.grantedFrom && s.grantedFrom < upTo
}

// intake is the state of a follower that gives way.
type intake struct {
	yields bool
	pace   replica.Intake
	owed   int64    // written bytes for which the directory was not asked yet
	held   *heldAck // nil unless the follower waits for its directory
}

// heldAck is an acknowledgement that waits for the follower's directory. The replica actor gets it as a message after the wait.
type heldAck struct {
	newest *wire.Appended // nil before the first one; only the replica actor uses it
	cancel context.CancelFunc
}

// giveWay is called when the batches of an Append are written. A follower with all committed records never waits, because it
// may be in the ISR.
func (r *replicaActor) giveWay(m *wire.Append) {
	in, dir, end := &r.intake, r.log.Dir(), r.log.EndOffset()
	if !in.yields || end >= m.HighWatermark || !dir.HasProducers() {
		in.pace, in.owed = replica.Intake{}, 0
		r.releaseAck(in.held)
		return
	}
	if in.owed = min(in.owed+in.pace.Price(m, end), streamWindow); in.owed == 0 || in.held != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	held, bytes, self, sys := &heldAck{cancel: cancel}, in.owed, r.self, r.sys
	in.held, in.owed = held, 0
	sys.Go(func() {
		if dir.GiveWay(ctx, bytes); ctx.Err() == nil && !sys.IsEnding() {
			sys.Send(self, held)
		}
	})
}

// holdsBack keeps a reply for later if it is an acknowledgement that must wait.
func (in *intake) holdsBack(reply wire.PeerMessage) bool {
	ack, ok := reply.(*wire.Appended)
	if !ok || in.held == nil {
		return false
	}
	in.held.newest = ack
	return true
}

// releaseAck ends a wait, unless it has ended already.
func (r *replicaActor) releaseAck(held *heldAck) {
	if held == nil || held != r.intake.held {
		return
	}
	held.cancel()
	if r.intake.held = nil; held.newest != nil {
		r.replyToLeader(held.newest)
	}
}
