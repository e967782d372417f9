package replica

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// inquiries is an actor. While this broker has no lease, the actor finds out whether this broker still leads its
// partitions. For each partition, the actor asks all brokers that could lead instead. If one of them does not confirm the
// leadership in time, this broker stops serving the clients of the partition. The rules are in cluster/replica/inquiry.go.
//
//	inquiryTick ──ListOffsets, up to 2000 partitions──> each broker that could lead instead
//	            <──NOT_LEADER_OR_FOLLOWER, and the leader──
//	all confirm in time: this broker keeps serving the clients
//	otherwise:           the waiting Produce and Fetch requests get an error
//
// Brokers of every version answer ListOffsets. The offsets do not matter: a broker that does not lead replies with
// the leader that it knows.
type inquiries struct {
	partitions *Partitions

	tick     *time.Timer
	silenced map[*Partition]struct{} // partitions whose waiting clients got an error, since another broker may lead by now
}

// inquiryTick makes the inquiries actor check the lease.
type inquiryTick struct{}

// inquirySent is a request to one broker, about one or more partitions.
type inquirySent struct {
	to    wire.BrokerID
	asked *time.Time // when the request was sent
	about []*partitionInquiry
}

// partitionInquiry is the inquiry about one partition. It is sent to each broker that could lead the partition instead.
type partitionInquiry struct {
	partition *Partition
	rules     replica.Inquiry
}

// inquiryAnswered is the answer of one broker.
type inquiryAnswered struct {
	question *inquirySent
	answers  []wire.ListedOffset // in the order of the request
}

// stopServing makes a leading replica answer its waiting producers with an error, since it must not serve clients at the moment.
type stopServing struct{}

const (
	// inquiryPartitions is the largest number of partitions in one request. Such a request has about 50 KiB, so it does
	// not delay heartbeats.
	inquiryPartitions = 2000
)

// Receive implements actor.Actor.
func (q *inquiries) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started, *inquiryTick:
		q.onTick(ctx)
	case *inquiryAnswered:
		q.onAnswered(msg)
	case *actor.Stopping:
		q.tick.Stop()
	}
}

func (q *inquiries) onTick(ctx actor.Context) {
	now := q.partitions.Sys.Now()
	left := q.partitions.LeaseEnd().Sub(now)
	q.partitions.steady.Store(left > 0)
	if left > 0 {
		clear(q.silenced)
	} else {
		left = replica.InquiryInterval
		q.inquire(ctx, now)
		q.failUnserved()
	}
	if q.tick != nil {
		q.tick.Stop()
	}
	self, send := ctx.Self(), q.partitions.Sys.Send
	q.tick = time.AfterFunc(left, func() {
		q.partitions.steady.Store(false)
		send(self, &inquiryTick{})
	})
}

// inquire asks each broker about all partitions that it could lead instead of this broker.
func (q *inquiries) inquire(ctx actor.Context, now time.Time) {
	questions := make(map[system.Peer]*inquirySent)
	q.partitions.Each(func(p *Partition) bool {
		view := p.view.Load()
		if view == nil || len(view.successors) == 0 {
			return true
		}
		about := &partitionInquiry{p, replica.NewInquiry(q.partitions.Sys.Self, view.LeaderEpoch, view.successors)}
		for _, s := range view.successors {
			to := system.Peer{Broker: s.Broker, Incarnation: s.Incarnation}
			question := questions[to]
			if question == nil {
				question = &inquirySent{to: to.Broker, asked: &now}
				questions[to] = question
			}
			if question.about = append(question.about, about); len(question.about) == inquiryPartitions {
				q.post(ctx, to, question)
				delete(questions, to)
			}
		}
		return true
	})
	for to, question := range questions {
		q.post(ctx, to, question)
	}
}

// post sends a request. The actor gets the answer as a message. If the request fails, there is no message.
func (q *inquiries) post(ctx actor.Context, to system.Peer, question *inquirySent) {
	req := &wire.ListOffsetsRequest{Partitions: make([]wire.ListOffsets, len(question.about))}
	for i, about := range question.about {
		tp := about.partition.TP
		req.Partitions[i] = wire.ListOffsets{
			Topic: tp.Topic, Partition: tp.Partition, Timestamp: wire.EarliestTimestamp, CurrentEpoch: about.rules.Leader().LeaderEpoch,
		}
	}
	self, send := ctx.Self(), q.partitions.Sys.Send
	reply := new(wire.ListOffsetsReply)
	q.partitions.Sys.Forwards.AskNow(to, wire.KindListOffsets, req, reply, func(err error) {
		if err == nil && len(reply.Partitions) == len(question.about) {
			send(self, &inquiryAnswered{question, reply.Partitions})
		}
	})
}

func (q *inquiries) onAnswered(msg *inquiryAnswered) {
	for i, about := range msg.question.about {
		known := wire.NoHint
		if errors.Is(msg.answers[i].Err, wire.NotLeaderOrFollower) {
			known = msg.answers[i].Leader
		}
		if about.rules.Answered(msg.question.to, known) {
			about.partition.confirm(msg.question.asked)
		}
	}
}

// failUnserved finds the partitions that this broker must not serve any more, and makes their waiting clients get an error.
func (q *inquiries) failUnserved() {
	q.partitions.Each(func(p *Partition) bool {
		view, pid := p.view.Load(), p.actor.Load()
		follows := view == nil && p.followed.Load() != nil // followers serve consumers only during a lease
		if !follows && (view == nil || pid == nil || q.partitions.serves(p, view)) {
			delete(q.silenced, p)
			return true
		}
		if _, failed := q.silenced[p]; failed {
			return true
		}
		q.silenced[p] = struct{}{}
		if !follows {
			q.partitions.Sys.Send(pid, &stopServing{})
		}
		p.wakeAll()
		return true
	})
}

// errUnconfirmed is the answer to clients while another broker may lead the partition.
var errUnconfirmed = wire.Errorf(wire.NotLeaderOrFollower,
	"this broker cannot reach the controller, and another replica may have become the leader")

// StartInquiries starts the inquiries actor. A broker without links to other brokers needs none.
func (ps *Partitions) StartInquiries() (err error) {
	if ps.Sys.Peers != nil {
		ps.inquiries, err = ps.Sys.SpawnVital("inquiries", func() actor.Actor {
			return &inquiries{partitions: ps, silenced: make(map[*Partition]struct{})}
		})
	}
	return err
}

// StopInquiries stops the inquiries actor.
func (ps *Partitions) StopInquiries() {
	if ps.inquiries != nil {
		ps.Sys.Stop(ps.inquiries)
	}
}

// LeaseEnded makes the inquiries actor ask the other brokers at once.
func (ps *Partitions) LeaseEnded() { ps.Sys.SendNamed("inquiries", &inquiryTick{}) }

// serves returns whether a leading replica may answer clients now. While the lease is valid, the inquiries actor keeps
// Partitions.steady set, so that serves need not read the clock for each request.
func (ps *Partitions) serves(p *Partition, view *LeaderView) bool {
	return view != nil && (ps.steady.Load() || planted.LeaseNotChecked || len(view.successors) == 0 || ps.Leased() ||
		ps.Sys.Now().Before(replica.ServesUntil(ps.LeaseEnd(), p.confirmedAt())))
}
