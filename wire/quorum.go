package wire

import "time"

// Quorum describes the Raft group that replicates the metadata log, as far as the answering broker knows it. The leader is
// the controller.
type Quorum struct {
	Leader    BrokerID
	Term      uint64
	Committed uint64 // index of the last entry known to be committed
	Voters    []QuorumMember
	Learners  []QuorumMember // members that receive the log but do not vote
	Changing  bool           // the set of voters is changing: entries also need a majority of the old voters
}

// QuorumMember is one broker's copy of the metadata log. Only the leader knows Match and Silent.
type QuorumMember struct {
	Broker BrokerID      // NoBroker if no registered broker has this RaftID
	RaftID uint64        // id of the copy in the Raft group
	Match  uint64        // index of the last entry that the member is known to have
	Silent time.Duration // time since the last message from the member, or the time that it needs to store an entry if that is longer
}

// MetadataPosition says how far one broker's copy of the metadata log reaches on its disk.
type MetadataPosition struct {
	RaftID                   uint64
	Term                     uint64         // highest raft term that the broker has saved
	LastTerm, LastIndex      uint64         // of the last entry; 0 for a blank log
	CommittedTerm, Committed uint64         // term and index of the last entry that the broker knows to be committed
	Voters                   []QuorumMember // according to the committed entries; without Match and Silent
}

// VoterSilence is the time without a message after which the controller counts a voter as failed. It equals the session
// timeout of brokers.
const VoterSilence = 3 * time.Second

// Answers reports whether the member belongs to a registered broker, has sent a message recently, and stores entries.
func (m *QuorumMember) Answers() bool { return m.Broker != NoBroker && m.Silent < VoterSilence }
