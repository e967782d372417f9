package controller

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// raftLinks sends raft messages to the controller actors of other brokers. It has no lock, because only the controller
// actor of this broker uses it.
//
// A raft message names its receiver by a raft id, but a link needs a broker id. raftLinks finds the broker id in the
// metadata image. If the image does not have the raft id yet, raftLinks uses the first broker that has sent a message
// with this id.
type raftLinks struct {
	sys     *system.System
	senders map[uint64]wire.BrokerID // for each raft id that the image lacked: the first broker that has used it
}

// maxSenders limits the size of raftLinks.senders. A full map is emptied, and each sender gets its entry again with its next message.
const maxSenders = 16

// post sends a message to the controller actor of another broker.
func (l *raftLinks) post(to wire.BrokerID, m wire.PeerMessage) error {
	return postToController(l.sys, to, controllerName, m)
}

// postToController sends a message to the controller actor of another broker. The parameter "from" is the name of the actor
// on this broker that gets the reply.
func postToController(sys *system.System, to wire.BrokerID, from string, m wire.PeerMessage) error {
	incarnation, linked := sys.Peers.Incarnation(to)
	if !linked {
		return peer.ErrDown
	}
	return sys.Remotes.Post(sys.RemotePID(to, incarnation, controllerName), from, m)
}

// brokerOf returns the broker that a raft id belongs to.
func (l *raftLinks) brokerOf(raftID uint64) (wire.BrokerID, bool) {
	if registration, ok := l.sys.Image.Load().BrokerByRaftID(raftID); ok {
		return registration.ID, true
	}
	id, ok := l.senders[raftID]
	return id, ok
}

// checkSender returns whether raftID belongs to the broker that has sent a raft message under this id. If raftID is unknown,
// checkSender stores that it belongs to the sender, and returns true.
func (l *raftLinks) checkSender(raftID uint64, from wire.BrokerID) bool {
	id, known := l.brokerOf(raftID)
	if !known {
		if len(l.senders) == maxSenders {
			clear(l.senders)
		}
		l.senders[raftID] = from
		return true
	}
	return id == from
}

// betweenVoters has the types of raft messages that are accepted from other brokers. Most other types are messages of a
// raft node to itself. The rest are requests to the leader. Only the controller actor on the leader's broker may make such
// requests.
var betweenVoters = map[raftpb.MessageType]bool{
	raftpb.MsgApp: true, raftpb.MsgAppResp: true,
	raftpb.MsgVote: true, raftpb.MsgVoteResp: true, raftpb.MsgPreVote: true, raftpb.MsgPreVoteResp: true,
	raftpb.MsgSnap: true, raftpb.MsgHeartbeat: true, raftpb.MsgHeartbeatResp: true, raftpb.MsgTimeoutNow: true,
}

// send sends a raft message to another broker. It returns false if it could not send the message.
func (c *controller) send(m *raftpb.Message) bool {
	if c.cfg.brokerOf == nil {
		return c.cfg.transport != nil && c.cfg.transport.Send(m)
	}
	id, known := c.cfg.brokerOf(m.GetTo())
	if !known {
		return false
	}
	data, err := proto.Marshal(m)
	if err != nil {
		panic("actors: a raft message cannot be encoded: " + err.Error())
	}
	return c.tell(id, wire.RaftDeliver, data)
}

// onRaftStep passes a message from another broker to the raft node. It drops messages for another raft id, which were
// meant for a former metadata log of this broker. It also drops a message that names the raft id of a third broker as
// its sender.
func (c *controller) onRaftStep(ctx actor.Context, msg *wire.RaftStep) {
	if _, linked := c.cfg.peers.Incarnation(msg.Sender); !linked || !c.witnessing.begun {
		return // a message from before the link broke could make the raft node follow a dead leader again
	}
	if c.onPositions(ctx, msg); c.ended || msg.Purpose != wire.RaftDeliver || len(msg.Data) == 0 {
		return
	}
	m := &raftpb.Message{}
	err := proto.Unmarshal(msg.Data, m)
	if err != nil || m.GetTo() != c.cfg.raftID || m.GetFrom() == c.cfg.raftID || m.GetFrom() == raft.None ||
		!betweenVoters[m.GetType()] || c.cfg.checkSender == nil || !c.cfg.checkSender(m.GetFrom(), msg.Sender) {
		c.logger.Debug("refused a raft message", "peer", msg.Sender, "err", err)
		return
	}
	if err := c.checkLeader(m, msg.Sender); err != nil {
		c.fail(ctx, err)
		return
	}
	c.onStep(m)
}

// onLinkUp is called when another broker is linked. It requests votes or fetches the metadata log at once. So brokers that start together
// elect a leader without waiting for the election timeout. If there is a leader already, the other voters keep it.
func (c *controller) onLinkUp(ctx actor.Context, msg *system.LinkUp) {
	if c.node == nil {
		return
	}
	if c.witnessing.begun {
		c.greet(msg.Broker)
	}
	c.observe(ctx)
}

// onLinkDown treats the messages to and from a broker as lost, because its link is down.
func (c *controller) onLinkDown(ctx actor.Context, msg *system.LinkDown) {
	c.cfg.positions.setShort(msg.Broker, false)
	c.serving.linkDown(msg.Broker)
	c.observing.linkDown(msg.Broker)
	if c.node == nil {
		return
	}
	if registration, ok := c.image.Registration(msg.Broker); ok && registration.RaftID != raft.None {
		c.snapshotLost(registration.RaftID)
		c.node.ReportUnreachable(registration.RaftID)
	}
	c.observe(ctx)
}

// leaderBroker returns the broker that leads the metadata log, or NoBroker. If the raft node is the leader or a follower, it
// knows the leader. Otherwise this broker fetches the log from other brokers, and their last reply names the leader.
func (c *controller) leaderBroker() wire.BrokerID {
	switch {
	case c.leading:
		return c.cfg.self
	case c.following():
		if registration, ok := c.image.BrokerByRaftID(c.leaderRaftID); ok {
			return registration.ID
		}
		return wire.NoBroker
	}
	return c.observing.leader
}

// following returns whether the raft node receives the committed log from a leader.
func (c *controller) following() bool {
	return c.leaderRaftID != raft.None && c.quiet < maxQuietTicks
}

// maxQuietTicks is a number of raft ticks. If the leader sends no message for this time, this broker treats the leader as lost.
const maxQuietTicks = 20

// informOfController informs the broker actor and the observers when the leader has changed.
func (c *controller) informOfController(ctx actor.Context) {
	if c.ended {
		return
	}
	if id := c.leaderBroker(); id != c.controllerID {
		c.controllerID = id
		c.publishQuorum()
		c.sendImage(ctx, metadata.Delta{}, nil)
		c.releaseAllPolls(ctx) // the replies name the new leader
	}
}

// onRemotePropose decides a command that another broker has sent.
func (c *controller) onRemotePropose(ctx actor.Context, msg *wire.Propose) {
	asker := &remoteAsker{from: ctx.Sender(), id: msg.ID}
	if asker.from == nil {
		return
	}
	command, err := metadata.DecodeCommand(msg.Command)
	if err != nil {
		(&propose{remote: asker}).refuse(ctx, wire.Errorf(wire.InvalidRequest, "the controller cannot decode the command: %v", err))
		return
	}
	c.onPropose(ctx, &propose{command: command, remote: asker})
}
