package actors

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
	"github.com/troupe-mq/troupe/wire/record"
)

// fakeBroker has links to the cluster, but no actors. The test decides which messages it sends, for example as the
// leader of a partition.
type fakeBroker struct {
	*memoryLinks
	t       *testing.T
	replica string           // name of the replica actor that it sends messages to
	topic   wire.TopicID     // topic whose first partition it leads
	epoch   wire.LeaderEpoch // leader epoch in its messages

	mu       sync.Mutex
	received []wire.PeerMessage // messages since the previous call of last
}

const fakeBrokerID wire.BrokerID = 9

// followFakeLeader makes the replica of a topic's first partition on broker 1 follow a fake broker. The fake broker
// leads in a higher leader epoch than broker 1, which must be the only broker of the cluster.
func (cl *cluster) followFakeLeader(topic wire.TopicID) *fakeBroker {
	cl.t.Helper()
	s := &fakeBroker{
		memoryLinks: cl.net.join(fakeBrokerID, 1), t: cl.t, topic: topic, epoch: cl.members[1].epochOf(topic) + 10,
		replica: replica.NameOf(wire.TopicPartition{Topic: topic}),
	}
	s.Attach(s)
	s.sendToReplica(&wire.Probe{Topic: topic, LeaderEpoch: s.epoch})
	return s
}

// sendToReplica sends a message to the replica on broker 1.
func (s *fakeBroker) sendToReplica(m wire.PeerMessage) {
	s.t.Helper()
	if err := s.Send(1, lastIncarnation, true, wire.Envelope{To: s.replica, From: s.replica, Message: m}); err != nil {
		s.t.Fatal(err)
	}
}

// position asks the follower for the end of its log.
func (s *fakeBroker) position() *wire.Position {
	s.t.Helper()
	s.last()
	s.sendToReplica(&wire.Probe{Topic: s.topic, LeaderEpoch: s.epoch})
	p, ok := s.last().(*wire.Position)
	if !ok {
		s.t.Fatal("the follower sent no position in reply to a probe, want one")
	}
	return p
}

// append sends batches that begin at the log end offset in p, and returns the last reply of the follower.
func (s *fakeBroker) append(p *wire.Position, batches []byte) wire.PeerMessage {
	s.t.Helper()
	s.last()
	s.sendToReplica(&wire.Append{
		Topic: s.topic, LeaderEpoch: s.epoch, Incarnation: p.Incarnation, Run: p.Run,
		PrevOffset: p.LogEndOffset, PrevEpoch: p.LastEpoch, Batches: batches,
	})
	return s.last()
}

// last returns the last message since the previous call, or nil.
func (s *fakeBroker) last() (m wire.PeerMessage) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.received); n > 0 {
		m = s.received[n-1]
	}
	s.received = nil
	return m
}

// Deliver implements peer.Handler.
func (s *fakeBroker) Deliver(_ peer.Identity, e wire.Envelope) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.To == s.replica {
		s.received = append(s.received, e.Message)
	}
}

// LinkUp implements peer.Handler.
func (*fakeBroker) LinkUp(peer.Identity) {}

// LinkDown implements peer.Handler.
func (*fakeBroker) LinkDown(peer.Identity, error) {}

// LinkRoom implements peer.Handler.
func (*fakeBroker) LinkRoom(peer.Identity) {}

// Refused implements peer.Handler.
func (*fakeBroker) Refused(wire.BrokerID, wire.Incarnation) {}

// leadAgain makes broker 1 lead the partition in a higher leader epoch than the fake broker.
func (cl *cluster) leadAgain(s *fakeBroker) {
	cl.t.Helper()
	c := cl.members[1]
	for epoch := wire.LeaderEpoch(0); epoch <= s.epoch; {
		p, _ := c.View().Partition(s.topic, 0)
		epoch = p.LeaderEpoch + 1
		reply, err := c.client.Ask(cl.t.Context(), metadata.ReplicaRestarted{
			Topic: s.topic, Broker: 1, Incarnation: c.cfg.Incarnation, LeaderEpoch: p.LeaderEpoch,
		})
		if reply != nil || err != nil {
			cl.t.Fatalf("ReplicaRestarted for broker 1 returned reply %v and error %v, want neither", reply, err)
		}
	}
	cl.await("broker 1 leads in a higher epoch than the fake broker", func() bool {
		view := c.partitions.View(s.topic, 0)
		return view != nil && view.LeaderEpoch > s.epoch
	})
}

// batchesOf returns consecutive batches as a leader sends them, from an offset on. Each has one record, with a value of
// the given size.
func batchesOf(epoch wire.LeaderEpoch, from wire.Offset, sizes ...int) (all []byte) {
	for i, size := range sizes {
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, make([]byte, size), nil)
		batch := b.Finish(7, 0, wire.Sequence(i)+wire.Sequence(from))
		record.SetBaseOffset(batch, from+wire.Offset(i))
		record.SetLeaderEpoch(batch, epoch)
		all = append(all, batch...)
	}
	return all
}
