package sim

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// This file checks when leaders answer clients. A leader must stop answering soon after another replica has begun to
// lead. But a leader must answer while it reaches all its successors, the replicas that could be elected instead.
// Without a lease from the controller, a leader asks its successors whether it still leads (inquiry.go).

// maxStale is how long an old leader may answer clients after a new one has begun to lead. The lease of the old leader may
// have been renewed just before that. The old leader answers clients until the lease ends, and for 0.5 s after that
// (leaseGrace in replica/inquiry.go). maxStale is longer than the lease and these 0.5 s together, since the leader's clock
// may be slow.
const maxStale = 3200 * time.Millisecond

// maxImageDelay is how long a broker may lack the newest metadata image after it has received a new lease.
const maxImageDelay = 50 * time.Millisecond

// election is the beginning of a leader epoch.
type election struct {
	epoch  wire.LeaderEpoch
	leader *machine
	at     time.Duration // when the leader began to lead
}

// checkStaleLeader checks that a leader stops answering clients soon after another replica has begun to lead. A fault can keep new
// metadata images from the old leader's broker. Then the time limit starts at the end of this fault.
func (t *truth) checkStaleLeader(r *replicaActor) {
	if r == nil || r.leader == nil || r.epoch >= t.newestEpoch || r.process.PausedUntil > t.w.Now() ||
		t.w.Now()-r.process.leasedAt < maxImageDelay {
		return
	}
	for _, e := range t.elections {
		if e.epoch <= r.epoch || e.leader == r.machine() {
			continue
		}
		since := max(e.at, r.process.imagesDelayed)
		switch {
		case !r.serves():
			t.w.stats.Lapses++
		case t.w.Now()-since > maxStale:
			t.w.Violate("p%d: broker %d answers clients in epoch %d, %v after broker %d began to lead in epoch %d",
				t.number, r.machine().id, r.epoch, t.w.Now()-since, e.leader.id, e.epoch)
		}
		return
	}
}

// inquiryTime is longer than an inquiry takes. If all successors of a leader have been reachable for this long, the leader must answer clients.
const inquiryTime = time.Second

// reachCheckInterval is the time between two checks of a partition. No fault is so short that the checks miss it.
const reachCheckInterval = 10 * time.Millisecond

// checkReachableLeader checks that the leader answers clients while it reaches all its successors, with or without a controller.
func (t *truth) checkReachableLeader() {
	w := t.w
	if w.Now() < t.nextReachCheck {
		return
	}
	t.nextReachCheck = w.Now() + reachCheckInterval
	r := t.reachableLeader()
	if r == nil || r != t.reachable {
		t.reachable, t.reachableSince = r, w.Now()
	}
	if r == nil {
		return
	}
	if held := r.process.lease.Held(r.machine().clock()); !held && len(r.successors()) > 0 && r.serves() {
		w.stats.ServedByInquiry++
	}
	if w.Now()-t.reachableSince > inquiryTime && !r.serves() {
		w.Violate("p%d: broker %d leads in epoch %d and answers no clients, although it has reached all its successors for %v",
			t.number, r.machine().id, r.epoch, w.Now()-t.reachableSince)
	}
}

// reachableLeader returns the leader if it has links to all its successors and they know its epoch, and nil otherwise.
// With Profile.Hostile, the result is always nil, because any link may lose messages.
func (t *truth) reachableLeader() *replicaActor {
	w := t.w
	state := w.controller.partition(t.number)
	if state.Leader == wire.NoBroker || w.profile.Hostile {
		return nil
	}
	m := w.machines[state.Leader-1]
	if !m.running() {
		return nil
	}
	r := m.process.replicas[t.number]
	if r == nil || r.leader == nil || r.epoch != state.LeaderEpoch || m.process.lease.Until().IsZero() {
		return nil // the replica does not lead yet, or its broker has no lease yet, or the controller is fencing the broker
	}
	for _, s := range r.leader.Successors() {
		other, l := w.machines[s.Broker-1], m.links[s.Broker]
		if !other.running() || other.process.incarnation != s.Incarnation || !l.up || l.ready > w.Now() ||
			!other.process.hasEpoch(t.number, state.LeaderEpoch) {
			return nil
		}
	}
	return r
}

// running reports whether a process runs and has no events that a pause has delayed.
func (m *machine) running() bool { return m.process != nil && m.process.eventsDelayed <= m.w.Now() }

// hasEpoch reports whether a partition has the given leader epoch in the metadata image of the process.
func (p *process) hasEpoch(partition int, epoch wire.LeaderEpoch) bool {
	if p.image == nil {
		return false
	}
	state, _ := p.image.Partition(p.machine.w.topic, int32(partition))
	return state.LeaderEpoch == epoch
}
