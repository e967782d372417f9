package sim

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// A leader whose broker has no lease from the controller (metadata.Lease) sends an inquiry to its successors, the
// replicas that could be elected instead. The leader soon stops answering clients unless all successors confirm its
// leadership. The rules are in replica/inquiry.go.

// inquiryRequest asks a broker which leader of a partition it knows. The request names an incarnation of this broker,
// and only this incarnation may answer.
type inquiryRequest struct {
	id        uint64         // of the inquiry
	by        wire.BrokerID  // leader that asks
	to        replica.Member // successor that is asked
	partition int
}

type inquiryReply struct {
	id     uint64          // of the inquiry
	by     wire.BrokerID   // successor that answers
	leader wire.LeaderHint // newest leader that the successor knows
}

// inquiry is the set of requests that a leader sends to all its successors at the same time.
type inquiry struct {
	rules   replica.Inquiry
	of      *replicaActor // leader that asks
	askedAt time.Time     // when the leader asked, by its own clock
}

// inquire runs every replica.InquiryInterval. If the broker has no lease, each leader on the broker sends an inquiry to its successors.
func (p *process) inquire() {
	m := p.machine
	m.w.At(replica.InquiryInterval, &p.Process, p.inquire)
	if now := m.clock(); p.lease.Held(now) {
		return
	}
	for _, r := range p.replicas {
		if r == nil || r.leader == nil {
			continue
		}
		successors := r.successors()
		if len(successors) == 0 {
			continue
		}
		m.w.stats.Inquiries++
		m.w.inquiries++
		id := m.w.inquiries
		p.inquiries[id] = &inquiry{replica.NewInquiry(m.id, r.epoch, successors), r, m.clock()}
		for _, s := range successors {
			p.send(s.Broker, &inquiryRequest{id: id, by: m.id, to: s, partition: r.partition}, nil)
		}
	}
}

// answerInquiry replies with the leader that this broker knows.
func (p *process) answerInquiry(q *inquiryRequest) {
	m := p.machine
	if q.to.Incarnation != p.incarnation || p.image == nil {
		return // the request is for an earlier incarnation, or this process has no metadata image yet
	}
	state, _ := p.image.Partition(m.w.topic, int32(q.partition))
	known := wire.LeaderHint{Broker: state.Leader, LeaderEpoch: state.LeaderEpoch}
	if r := p.replicas[q.partition]; r != nil && r.leader != nil {
		known = wire.LeaderHint{Broker: m.id, LeaderEpoch: r.epoch}
	}
	p.send(q.by, &inquiryReply{q.id, m.id, known}, nil)
}

func (p *process) onInquiryReply(a *inquiryReply) {
	q := p.inquiries[a.id]
	if q == nil || !q.rules.Answered(a.by, a.leader) {
		return
	}
	delete(p.inquiries, a.id)
	confirmed := q.askedAt
	if p.machine.w.mutant == CountByArrival {
		confirmed = p.machine.clock()
	}
	if confirmed.After(q.of.inquiryConfirmed) {
		q.of.inquiryConfirmed = confirmed
	}
}

// successors returns the replicas that a leader asks: those that could be elected instead. Some mutants (deliberate bugs)
// omit some of these replicas.
func (r *replicaActor) successors() []replica.Member {
	successors := r.leader.Successors()
	switch r.w.mutant {
	case AskISROnly, AskCommittedOnly:
		var fewer []replica.Member
		for _, s := range successors {
			state, _ := r.process.image.Partition(r.w.topic, int32(r.partition))
			if contains(state.ISR, s.Broker) || r.w.mutant == AskCommittedOnly && contains(state.ELR, s.Broker) {
				fewer = append(fewer, s)
			}
		}
		return fewer
	default:
		return successors
	}
}

// serves reports whether a leader answers clients now.
func (r *replicaActor) serves() bool {
	now := r.machine().clock()
	lease := &r.process.lease
	switch {
	case lease.Held(now) || len(r.successors()) == 0 || r.w.mutant == ServeWithoutLease:
		return true
	case r.w.mutant == StopWithoutLease:
		return false
	}
	confirmed := r.inquiryConfirmed
	if alone := r.leader.AloneAt(); alone.After(confirmed) {
		confirmed = alone
	}
	return now.Before(replica.ServesUntil(lease.Until(), confirmed))
}
