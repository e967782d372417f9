package controller

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the checks with which the controller actor notices that its log is short: the log has lost entries or
// votes. The actor then fails, and the Supervisor starts a logCopier in its place.
//
// Each RaftStep says what its sender remembers of the receiver's log. The receiver checks that before its raft node gets
// the message. So a short log takes no part in an election with a broker that knows better, and intact logs never wait.

// witnessing is what the controller actor has told other brokers about its log, and whether it waits for theirs.
type witnessing struct {
	position  wire.MetadataPosition // of the log on disk
	announced wire.MetadataPosition // last position that was sent to all voters and learners
	begun     bool                  // beginWitnessing has run
	// awaited lists the brokers whose positions an only voter wants to see before it leads.
	awaited []wire.BrokerID
	until   time.Time // end of that wait

	rejected   rejection // last rejection of entries that was sent
	rejectedAt time.Time
}

// rejection identifies a message with which a follower rejects entries that do not continue its log.
type rejection struct{ term, index, hint uint64 }

// rejectionPause is the shortest time between two equal rejections.
const rejectionPause = 10 * time.Millisecond

// repeatsRejection reports whether m equals a rejection that was just sent. A leader of an older version does not say what
// it remembers of this log. If the log is short, the leader answers each rejection with the same entries. Both would
// repeat this without a pause, until a heartbeat shows that the log is short (checkLeader).
func (c *controller) repeatsRejection(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgAppResp || !m.GetReject() {
		return false
	}
	w, now := &c.witnessing, c.cfg.now()
	r := rejection{term: m.GetTerm(), index: m.GetIndex(), hint: m.GetRejectHint()}
	if since := now.Sub(w.rejectedAt); r == w.rejected && since >= 0 && since < rejectionPause {
		return true
	}
	w.rejected, w.rejectedAt = r, now
	return false
}

// witnessPatience is how long a starting only voter waits for the positions of the other brokers in its metadata. Its log
// may be a copy from the time before these brokers became voters.
const witnessPatience = 2 * time.Second

// shortLogError ends a controller actor whose log is short. The receiver of the error owns the storage.
type shortLogError struct {
	why      string
	position wire.MetadataPosition
	storage  *raftStorage
	// outdated is true if this broker may have led with the short log (metadata.OwnLog.Outdated).
	outdated bool
}

func (e *shortLogError) Error() string { return "the metadata log has lost entries or votes: " + e.why }

// errDiverged ends a controller actor whose committed entries differ from those of the leader. This happens only if the
// cluster has elected a leader with the vote of a short log that no broker could recognise.
var errDiverged = errors.New("the metadata log has committed entries that the controller lacks, " +
	"because other voters were restored from older copies: these changes of the metadata are lost")

// notePosition updates the position of this broker's log, after a write or after entries were applied.
func (c *controller) notePosition() {
	p := &c.witnessing.position
	p.RaftID, p.Committed = c.cfg.raftID, c.applied
	p.LastIndex, _ = c.storage.LastIndex() // MemoryStorage returns no error
	p.LastTerm, _ = c.storage.termOf(p.LastIndex)
	p.CommittedTerm, _ = c.storage.termOf(p.Committed)
	p.Voters = nil // messages still refer to the former list
	ids := slices.Concat(c.confState.GetVoters(), c.confState.GetVotersOutgoing())
	slices.Sort(ids)
	ids = slices.Compact(ids)
	for i, broker := range brokersOf(c.image, ids) {
		p.Voters = append(p.Voters, wire.QuorumMember{Broker: broker, RaftID: ids[i]})
	}
}

// checkOpenedLog returns an error if the log that was just opened is shorter than this broker remembers.
func (c *controller) checkOpenedLog() error {
	c.notePosition()
	confirmed := c.cfg.positions.of(c.cfg.self)
	if !metadata.WentBack(c.witnessing.position, confirmed) {
		return nil
	}
	// The logCopier needs the voters. The broker actor does not get the resulting image.
	entries, err := c.storage.after(c.applied, c.restored)
	for _, e := range entries {
		if err == nil {
			err = c.applyEntry(e)
		}
	}
	if err != nil {
		return fmt.Errorf("apply the entries of the metadata log: %w", err)
	}
	c.notePosition()
	return c.wentBack(confirmed, ownWitness)
}

// ownWitness names the source of a position that this broker remembers of its own log.
const ownWitness = "the file " + positionsFile

// wentBack remembers the position that the log has once had, and returns the error that ends this actor.
func (c *controller) wentBack(confirmed wire.MetadataPosition, witness string) *shortLogError {
	c.cfg.positions.note(c.cfg.self, confirmed)
	own := c.witnessing.position
	return &shortLogError{why: describeLoss(own, confirmed, witness), position: own, storage: c.storage}
}

func describeLoss(own, confirmed wire.MetadataPosition, witness string) string {
	return fmt.Sprintf("it ends with entry %d in term %d, but had reached entry %d in term %d, according to %s",
		own.LastIndex, own.Term, confirmed.LastIndex, confirmed.Term, witness)
}

// checkOutdated returns an error if the log of another broker shows that this broker is not the only voter any more.
func (c *controller) checkOutdated(id wire.BrokerID, other wire.MetadataPosition) error {
	own := metadata.OwnLog{MetadataPosition: c.witnessing.position, TermOf: c.storage.termOf}
	if !own.Outdated(other) {
		return nil
	}
	later := own.MetadataPosition
	later.Term++ // so that the log counts as short after a restart, too
	c.cfg.positions.note(c.cfg.self, later)
	return &shortLogError{
		position: own.MetadataPosition, storage: c.storage, outdated: true,
		why: fmt.Sprintf("it names this broker as the only voter, but lacks the committed entry %d of broker %d", other.Committed, id),
	}
}

// beginWitnessing asks the linked brokers for their positions. At the start of the broker, an only voter waits for the
// answers before it leads.
//
// The positions name the voters, so beginWitnessing does nothing until the committed entries on disk are applied. Until
// then, this broker exchanges no raft messages.
func (c *controller) beginWitnessing(ctx actor.Context) {
	if c.witnessing.begun || c.ended || c.applied < c.restored {
		return
	}
	c.witnessing.begun = true
	if c.cfg.peers == nil {
		return
	}
	for id, other := range c.cfg.positions.all() {
		if id == c.cfg.self {
			continue
		}
		if err := c.checkOutdated(id, other); err != nil {
			c.fail(ctx, err)
			return
		}
	}
	if w := &c.witnessing; c.alone() && c.cfg.first {
		w.until = c.cfg.now().Add(witnessPatience)
		for _, b := range c.image.Brokers() {
			if r, _ := c.image.Registration(b.ID); b.ID != c.cfg.self && r.RaftID != raft.None {
				w.awaited = append(w.awaited, b.ID)
			}
		}
	}
	for _, id := range c.cfg.peers.IDs() {
		c.greet(id)
	}
}

// greet asks a linked broker for its positions. If there is no leader, it also requests votes at once.
func (c *controller) greet(id wire.BrokerID) {
	c.tell(id, wire.RaftAskPosition, nil)
	if !c.leading && c.leaderRaftID == raft.None {
		c.campaignSoon(wire.NoBroker)
	}
}

// awaitsWitnesses reports whether this broker must not lead yet.
func (c *controller) awaitsWitnesses() bool {
	w := &c.witnessing
	return !w.begun || len(w.awaited) > 0 && c.cfg.now().Before(w.until)
}

// tickRaft advances the clock of the raft node, unless this broker still waits for the positions of other brokers.
func (c *controller) tickRaft(ctx actor.Context) {
	if c.awaitsWitnesses() {
		return
	}
	if len(c.witnessing.awaited) > 0 {
		c.witnessing.awaited = nil
		c.campaignIfAlone(ctx)
	}
	c.advanceClock()
}

// tell sends another broker the position of this broker's log, what this broker remembers of that broker's log, and data.
// It returns whether the link has accepted the message.
func (c *controller) tell(to wire.BrokerID, purpose wire.RaftPurpose, data []byte) bool {
	return c.cfg.post(to, &wire.RaftStep{
		Purpose: purpose, Position: c.witnessing.position, Remembered: c.cfg.positions.of(to), Data: data,
	}) == nil
}

// announce saves the positions, and sends a new position of this broker's log to all voters and learners. Raft itself
// sends nothing from one follower to another.
func (c *controller) announce(ctx actor.Context) {
	w := &c.witnessing
	if w.begun && !samePosition(w.position, w.announced) {
		w.announced = w.position
		c.cfg.positions.note(c.cfg.self, w.position)
		for _, id := range brokersOf(c.image, slices.Concat(c.confState.GetVoters(), c.confState.GetLearners())) {
			if id != c.cfg.self && id != wire.NoBroker && c.cfg.peers != nil {
				c.tell(id, wire.RaftDeliver, nil)
			}
		}
	}
	if c.cfg.positions.unsaved() {
		ctx.Send(c.log, &savePositions{})
	}
}

// onPositions handles the positions in a RaftStep, and answers the requests of other brokers. It ends this actor if the
// log is short.
func (c *controller) onPositions(ctx actor.Context, msg *wire.RaftStep) {
	if msg.Position.RaftID == raft.None {
		return // an older version
	}
	c.cfg.positions.note(msg.Sender, msg.Position)
	c.cfg.positions.setShort(msg.Sender, msg.Short)
	err := c.checkOutdated(msg.Sender, msg.Position)
	if err == nil && metadata.WentBack(c.witnessing.position, msg.Remembered) {
		err = c.wentBack(msg.Remembered, fmt.Sprintf("broker %d", msg.Sender))
	}
	if err != nil {
		c.fail(ctx, err)
		return
	}
	switch msg.Purpose {
	case wire.RaftAskPosition:
		c.snapshotLost(msg.Position.RaftID) // a raft node that has just started may have missed it
		c.tell(msg.Sender, wire.RaftDeliver, nil)
	case wire.RaftAskCopy:
		c.sendCopy(msg.Sender)
	case wire.RaftDeliver, wire.RaftCopyAttached:
	}
	if w := &c.witnessing; len(w.awaited) > 0 {
		w.awaited = slices.DeleteFunc(w.awaited, func(id wire.BrokerID) bool { return id == msg.Sender })
		c.campaignIfAlone(ctx)
	}
}

// sendCopy sends the whole log to a broker whose log is short.
func (c *controller) sendCopy(to wire.BrokerID) {
	log, err := c.storage.whole(c.applied)
	var data []byte
	if err == nil {
		data, err = proto.Marshal(log)
	}
	if err != nil || !c.tell(to, wire.RaftCopyAttached, data) {
		c.logger.Warn("cannot send a copy of the metadata log", "peer", to, "bytes", len(data), "err", err)
	}
}

// checkLeader returns an error if a message from the leader contradicts the log. The raft node would panic, or would
// commit entries that the leader does not have.
func (c *controller) checkLeader(m *raftpb.Message, leader wire.BrokerID) error {
	term := c.node.BasicStatus().GetTerm()
	if m.GetTerm() < term {
		return nil // from a former leader
	}
	// The commit index of a heartbeat is never above the last entry that this broker has confirmed in the leader's term.
	// Leaders of older versions remember nothing else.
	if m.GetType() == raftpb.MsgHeartbeat && m.GetCommit() > 0 && (m.GetTerm() > term || m.GetCommit() > c.witnessing.position.LastIndex) {
		confirmed := wire.MetadataPosition{RaftID: c.cfg.raftID, Term: m.GetTerm(), LastTerm: m.GetTerm(), LastIndex: m.GetCommit()}
		return c.wentBack(confirmed, fmt.Sprintf("broker %d", leader))
	}
	if m.GetType() != raftpb.MsgApp {
		return nil
	}
	differs := func(e *raftpb.Entry) bool { return c.differs(e.GetIndex(), e.GetTerm()) }
	if m.GetLogTerm() > 0 && c.differs(m.GetIndex(), m.GetLogTerm()) || slices.ContainsFunc(m.GetEntries(), differs) {
		return errDiverged
	}
	return nil
}

// differs reports whether this broker has applied an entry with the given index and another term.
func (c *controller) differs(index, term uint64) bool {
	if index > c.applied {
		return false
	}
	if own, known := c.storage.termOf(index); known {
		return own != term
	}
	return term > c.witnessing.position.CommittedTerm // a snapshot has replaced the entry, but terms never fall
}

// termOf returns the term of an entry, or false if the log in memory lacks the entry.
func (s *raftStorage) termOf(index uint64) (uint64, bool) {
	term, err := s.Term(index)
	return term, err == nil && index > 0
}

// after returns the entries that follow an index, up to the index upTo or the end of the log.
func (s *raftStorage) after(index, upTo uint64) ([]*raftpb.Entry, error) {
	last, err := s.LastIndex()
	if upTo = min(upTo, last); err != nil || upTo <= index {
		return nil, err
	}
	return s.Entries(index+1, upTo+1, maxEntriesInMemory)
}

// whole returns the snapshot, all later entries and the given commit index in one message.
func (s *raftStorage) whole(committed uint64) (*raftpb.Message, error) {
	snapshot, err := s.MemoryStorage.Snapshot()
	if err != nil {
		return nil, err
	}
	entries, err := s.after(snapshot.GetMetadata().GetIndex(), math.MaxUint64)
	return &raftpb.Message{Snapshot: snapshot, Entries: entries, Commit: proto.Uint64(committed)}, err
}
