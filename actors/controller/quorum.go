package controller

import (
	"time"

	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// quorum is what the controller actor of this broker knows about the voters, besides the state of the raft node.
// The keys of the maps are raft ids.
type quorum struct {
	snapshots   map[uint64]time.Time // time limits of the snapshots that were sent and not confirmed
	urgent      int                  // number of further ticks in which this voter requests votes, without waiting for its election timeout
	preVoteTerm uint64               // term in the latest request for a pre-vote from another voter
	disk        pendingWrites
	changing    uint64 // index of the last proposed change of the voters
	rules       metadata.Quorum
	lastMessage map[uint64]time.Time // time of the last message from each other voter, while this voter leads

	progress    map[uint64]metadata.MemberProgress // of each voter and learner, while this voter leads
	transferDue time.Time                          // earliest time at which transferIfStalled tries again
	idleAt      uint64                             // index of the last entry that proposeIfIdle has seen
	idleSince   time.Time                          // when proposeIfIdle first saw that entry
}

const (
	// snapshotPatience is the time after which an unconfirmed snapshot counts as lost.
	snapshotPatience = 30 * time.Second
	// urgentTicks is the number of ticks in which a voter requests votes after the leader's process has ended. One request may not be
	// enough: the other voters refuse their votes until they have noticed the end of that process, too.
	urgentTicks = 4
)

// snapshotSent sets the time limit of a snapshot that was sent to another voter. Raft sends no entries to that voter
// until the snapshot is confirmed or reported as failed.
func (c *controller) snapshotSent(to uint64, sent bool) {
	if !sent {
		c.node.ReportSnapshot(to, raft.SnapshotFailure)
		return
	}
	if c.quorum.snapshots == nil {
		c.quorum.snapshots = make(map[uint64]time.Time)
	}
	c.quorum.snapshots[to] = c.cfg.now().Add(snapshotPatience)
}

// snapshotLost reports to the raft node that a snapshot has not reached its voter. The raft node then sends entries or
// another snapshot to that voter.
func (c *controller) snapshotLost(to uint64) {
	if _, sent := c.quorum.snapshots[to]; sent {
		delete(c.quorum.snapshots, to)
		c.node.ReportSnapshot(to, raft.SnapshotFailure)
	}
}

// watchSnapshots reports a snapshot to the raft node as failed once the time limit of the snapshot has passed.
func (c *controller) watchSnapshots() {
	if len(c.quorum.snapshots) == 0 {
		return
	}
	awaited := make(map[uint64]bool)
	if c.leading {
		c.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
			awaited[id] = p.State == tracker.StateSnapshot
		})
	}
	now := c.cfg.now()
	for id, until := range c.quorum.snapshots {
		switch {
		case !awaited[id]:
			delete(c.quorum.snapshots, id)
		case !now.Before(until):
			c.snapshotLost(id)
		}
	}
}

// onPeerRefused starts an election at once when the process of the leader has ended. A voter votes only when its raft
// node has no leader. So each voter that notices the end of the process calls ForgetLeader, and one of these voters
// requests votes. A single voter that wrongly assumes the end of the leader gets no majority.
func (c *controller) onPeerRefused(msg *peerRefused) {
	if c.node == nil || c.leading || c.leaderRaftID == raft.None {
		return
	}
	leader, known := c.image.BrokerByRaftID(c.leaderRaftID)
	if !known || leader.ID != msg.Broker {
		return
	}
	if err := c.node.ForgetLeader(); err != nil {
		c.logger.Debug("cannot clear the leader of the raft node", "err", err)
		return
	}
	c.campaignSoon(leader.ID)
}

// campaignSoon starts an election without waiting for the election timeout. It does so only if isFirstVoter returns true. Otherwise
// several voters would request votes, and the votes could be split. formerLeader is the broker of the former leader, or NoBroker.
func (c *controller) campaignSoon(formerLeader wire.BrokerID) {
	if c.isFirstVoter(formerLeader) {
		c.quorum.urgent = urgentTicks
		c.campaignIfUrgent()
	}
}

// isFirstVoter returns whether this broker has the lowest raft id of all connected voters. It ignores the given broker,
// which has failed.
func (c *controller) isFirstVoter(failed wire.BrokerID) bool {
	first, own := uint64(0), false
	for _, id := range c.confState.GetVoters() {
		b, known := c.image.BrokerByRaftID(id)
		_, linked := c.cfg.peers.Incarnation(b.ID)
		own = own || id == c.cfg.raftID
		if known && b.ID != failed && (linked || b.ID == c.cfg.self) && (first == 0 || id < first) {
			first = id
		}
	}
	return own && first == c.cfg.raftID
}

// campaignIfUrgent requests votes, if campaignSoon was called at most urgentTicks ago and there is still no leader.
func (c *controller) campaignIfUrgent() {
	if c.quorum.urgent == 0 {
		return
	}
	c.quorum.urgent--
	if status := c.node.BasicStatus(); status.Lead != raft.None || status.RaftState == raft.StateLeader {
		c.quorum.urgent = 0
		return
	}
	c.campaign()
}

// campaignIfRefusing requests votes at once if this voter knows no leader, and its response refuses a pre-vote because the candidate
// lacks entries. That candidate may be unable to win. Without this rule, the next election would begin only after the election timeout.
// With five voters, several voters may request votes at once and split the votes. The next election then begins after the timeout.
func (c *controller) campaignIfRefusing(response *raftpb.Message) {
	if response.GetType() != raftpb.MsgPreVoteResp || !response.GetReject() {
		return
	}
	status := c.node.BasicStatus()
	late := c.quorum.preVoteTerm <= status.GetTerm() // the election for that term has begun, and must not be disturbed
	if !late && status.Lead == raft.None && status.RaftState != raft.StateCandidate {
		c.campaign()
	}
}

func (c *controller) campaign() {
	if c.awaitsWitnesses() {
		return
	}
	if err := c.node.Campaign(); err != nil {
		c.logger.Debug("raft node has not started an election", "err", err)
	}
}

// onTransferLeadership transfers the leadership to the reachable voter with the most complete log.
func (c *controller) onTransferLeadership() {
	if c.node == nil || !c.leading {
		return
	}
	var best, match uint64
	c.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		if id != c.cfg.raftID && kind == raft.ProgressTypePeer && p.RecentActive && (best == raft.None || p.Match > match) {
			best, match = id, p.Match
		}
	})
	if best != raft.None {
		c.node.TransferLeader(best)
	}
}

// chooseVoters proposes the next change of the voters, if one is due. Changes are made one at a time.
//
// A change of several voters goes through a joint configuration, in which the old and the new voters both have to agree. Raft
// could end the joint configuration with an entry of its own. The controller would not count that entry, and would expect wrong
// indexes for its later entries. So the controller itself proposes the entry that ends the joint configuration.
func (c *controller) chooseVoters(now time.Time) {
	joint := len(c.confState.GetVotersOutgoing()) > 0
	state := metadata.RaftState{
		Self: c.cfg.raftID, Commit: c.node.BasicStatus().GetCommit(),
		Changing: joint || c.quorum.changing > c.applied, Members: c.raftMembers(now),
	}
	change := c.quorum.rules.Next(c.image, state, c.overseer.liveness, now)
	switch {
	case c.quorum.changing > c.applied:
	case joint:
		c.changeVoters(&raftpb.ConfChangeV2{})
	case change == nil:
	case change.TransferTo != raft.None:
		c.node.TransferLeader(change.TransferTo)
	default:
		c.changeVoters(confChangeOf(change))
	}
}

// raftMembers returns the voters and learners. Only the raft leader knows where their logs end, and how long they have
// been silent or stalled.
func (c *controller) raftMembers(now time.Time) (members []metadata.RaftMember) {
	c.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		m := metadata.RaftMember{ID: id, Learner: kind == raft.ProgressTypeLearner}
		if last, ok := c.quorum.lastMessage[id]; ok && c.leading && id != c.cfg.raftID {
			m.Silent = now.Sub(last)
		}
		if c.leading {
			m.Match = p.Match
			m.Stalled = c.stalledFor(m, now)
		}
		members = append(members, m)
	})
	return members
}

// brokersOf returns the brokers that raft ids belong to, with NoBroker for an unknown raft id.
func brokersOf(image *metadata.Image, raftIDs []uint64) (ids []wire.BrokerID) {
	for _, raftID := range raftIDs {
		id := wire.NoBroker
		if b, known := image.BrokerByRaftID(raftID); known {
			id = b.ID
		}
		ids = append(ids, id)
	}
	return ids
}

// publishQuorum publishes the voters for the other parts of this broker.
func (c *controller) publishQuorum() {
	if c.cfg.quorum == nil {
		return
	}
	if c.node == nil { // the log is not open, so the voters are unknown
		c.cfg.quorum.Store(&wire.Quorum{Leader: c.controllerID, Committed: c.imageIndex})
		return
	}
	q := &wire.Quorum{
		Leader: c.controllerID, Term: c.node.BasicStatus().GetTerm(), Committed: c.imageIndex,
		Changing: len(c.confState.GetVotersOutgoing()) > 0,
	}
	for _, m := range c.raftMembers(c.cfg.now()) {
		// A voter that needs seconds for each entry cannot store its vote within an election timeout either.
		silent := max(m.Silent, m.Stalled, c.quorum.progress[m.ID].Took)
		member := wire.QuorumMember{Broker: wire.NoBroker, RaftID: m.ID, Match: m.Match, Silent: silent}
		if b, known := c.image.BrokerByRaftID(m.ID); known {
			member.Broker = b.ID
		}
		if m.Learner {
			q.Learners = append(q.Learners, member)
		} else {
			q.Voters = append(q.Voters, member)
		}
	}
	c.cfg.quorum.Store(q)
}

// confChangeOf translates a change of the voters for raft. Only a change of several voters needs a joint configuration.
// If the change concerns only learners, confChangeOf returns the change of the first learner, and metadata.Quorum
// proposes the others later.
func confChangeOf(change *metadata.VoterChange) *raftpb.ConfChangeV2 {
	var voters, learners []*raftpb.ConfChangeSingle
	for _, part := range []struct {
		what raftpb.ConfChangeType
		ids  []uint64
		list *[]*raftpb.ConfChangeSingle
	}{
		{raftpb.ConfChangeAddNode, change.AddVoters, &voters},
		{raftpb.ConfChangeRemoveNode, change.RemoveVoters, &voters},
		{raftpb.ConfChangeRemoveNode, change.RemoveLearners, &learners},
		{raftpb.ConfChangeAddLearnerNode, change.AddLearners, &learners},
	} {
		for _, id := range part.ids {
			*part.list = append(*part.list, &raftpb.ConfChangeSingle{Type: part.what.Enum(), NodeId: proto.Uint64(id)})
		}
	}
	switch {
	case len(voters) == 0:
		return &raftpb.ConfChangeV2{Changes: learners[:1]}
	case len(voters) == 1:
		return &raftpb.ConfChangeV2{Changes: voters}
	}
	return &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit.Enum(), Changes: voters}
}

// changeVoters proposes a change of the voters. Raft always writes one entry for the proposal. If raft refuses the change, this entry
// is empty.
func (c *controller) changeVoters(change *raftpb.ConfChangeV2) {
	if err := c.node.ProposeConfChange(change); err != nil {
		c.logger.Debug("change of voters dropped", "err", err)
		return
	}
	c.proposedUpTo++
	c.quorum.changing = c.proposedUpTo
}
