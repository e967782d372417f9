package sim

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// perform carries out the effects that a method of replica.Leader has returned.
func (r *replicaActor) perform(effects replica.Effects) {
	if effects.Sync {
		r.requestSync()
	}
	if effects.Advanced {
		r.watermark = effects.HighWatermark
		r.note("high watermark %d", r.watermark)
		r.w.truths[r.partition].commit(r)
		r.acknowledgeParked()
	}
	for _, d := range effects.Send {
		r.process.send(d.To, d.Message, nil)
	}
	if effects.Stream {
		r.stream()
	}
	if effects.Announce {
		r.scheduleAnnounce()
	}
	if effects.Propose != nil {
		r.propose(effects.Propose)
	}
	r.scheduleTick()
}

func (r *replicaActor) scheduleTick() {
	next := r.leader.NextTick()
	if next.IsZero() {
		return
	}
	after := time.Duration(float64(next.Sub(r.machine().clock()))/r.machine().clockRate) + time.Millisecond
	at := r.w.Now() + max(after, time.Millisecond)
	if r.nextTick > r.w.Now() && r.nextTick <= at {
		return
	}
	r.nextTick = at
	r.w.At(at-r.w.Now(), &r.process.Process, func() {
		if r.leader != nil && r.running() && r.nextTick <= r.w.Now() {
			r.nextTick = 0
			r.perform(r.leader.Tick(r.machine().clock()))
		}
	})
}

// stream sends each follower the next records of the log, until the follower has them all or its window is full.
func (r *replicaActor) stream() {
	for _, other := range r.w.machines {
		for r.sendAppend(other.id) {
		}
	}
}

// sendAppend sends a few batches to a follower. It returns false if it has sent none.
func (r *replicaActor) sendAppend(to wire.BrokerID) bool {
	from, _, due := r.leader.Due(to)
	if acknowledged, sent := r.leader.Unacknowledged(to); !due || sent-acknowledged >= wire.Offset(r.w.profile.Window) {
		return false
	}
	if b := r.w.balancer; b != nil && b.copying(to, r.partition) {
		return false
	}
	c := &r.log.cache
	i := c.index(from)
	count := 1 + r.w.Random.IntN(3)
	if r.w.Calm {
		count = 100 // with fewer batches, a follower that is far behind could not catch up before the end of the simulation
	}
	batches := c.batches[i:min(len(c.batches), i+count)]
	last := batches[len(batches)-1]
	if r.w.profile.Full && r.w.Chance(2) {
		// The link is full. The stream continues after a random time.
		r.w.At(r.w.Between(time.Millisecond, 50*time.Millisecond), &r.process.Process, func() {
			if r.leader != nil && r.running() {
				r.stream()
			}
		})
		return false
	}
	m := &wire.Append{Batches: []byte("batches")}
	r.leader.Header(to, m)
	if !r.process.send(to, m, batches) {
		return false
	}
	r.leader.Sent(to, last.next(), last.epoch)
	return true
}

// scheduleAnnounce makes sure that announce is called within the shortest delay that the rules name for a follower.
func (r *replicaActor) scheduleAnnounce() {
	for _, other := range r.w.machines {
		if r.leader == nil || !r.leader.Announce(other.id) {
			continue
		}
		if delay := r.leader.AnnounceDelay(other.id, false); r.announcing == 0 || delay < r.announcing {
			r.announcing = delay
			r.w.At(delay, &r.process.Process, r.announce)
		}
	}
}

// announce sends empty Appends to the followers that have all records, but not the newest high watermark or log start
// offset.
func (r *replicaActor) announce() {
	r.announcing = 0
	if r.leader == nil || !r.running() {
		return
	}
	for _, other := range r.w.machines {
		if !r.leader.Announce(other.id) {
			continue
		}
		m := &wire.Append{}
		r.leader.Header(other.id, m)
		if r.process.send(other.id, m, nil) {
			r.leader.Sent(other.id, m.PrevOffset, m.PrevEpoch)
		}
	}
}

// propose sends a proposal to the controller. Some proposals are delayed, so that the partition can change before they
// arrive.
func (r *replicaActor) propose(p *replica.Proposal) {
	r.note("proposes ISR %+v in partition epoch %d", p.ISR, p.PartitionEpoch)
	proposal := metadata.ISRProposal{
		Topic: r.w.topic, Partition: int32(r.partition), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	for _, m := range p.ISR {
		proposal.ISR = append(proposal.ISR, metadata.ISRMember(m))
	}
	r.mutateProposal(p, &proposal)
	c := metadata.AlterPartitions{
		Broker: r.machine().id, Incarnation: r.process.incarnation, Proposals: []metadata.ISRProposal{proposal},
	}
	answer := func(reply any) {
		if errs, ok := reply.([]error); ok && errs[0] != nil {
			r.w.stats.Refusals++
			r.note("proposal is rejected: %v", errs[0])
			r.mutateRejection(p)
		}
	}
	if r.w.profile.HoldProposals && !r.w.Calm && r.w.Chance(30) {
		r.w.At(r.w.Between(0, 6*time.Second), nil, func() { r.process.command(c, answer) })
		return
	}
	r.process.command(c, answer)
}

// deleteRecords deletes the records below an offset, as a DeleteRecords request does.
func (r *replicaActor) deleteRecords(before wire.Offset) {
	before, err := r.leader.CheckDelete(before)
	if err != nil {
		return
	}
	r.note("deletes records below offset %d", before)
	r.log.cache.advanceStart(before)
	t := r.w.truths[r.partition]
	t.start = max(t.start, before)
	r.perform(r.leader.StartMoved(before))
}
