package replica

import "github.com/troupe-mq/troupe/wire"

// Effects lists what the leader's actor has to do after an event.
type Effects struct {
	// Sync requests an fsync of the log up to its present end.
	Sync bool
	// Advanced means that the high watermark has advanced to HighWatermark. The actor then answers the parked Produce requests
	// whose records are now committed, and wakes the parked fetches that can read more records.
	Advanced      bool
	HighWatermark wire.Offset
	// Send has the probes and truncations for followers. A probe asks a follower for the offsets of its log.
	Send []Directed
	// Stream means that the leader has more records for at least one follower (Leader.Due). Announce means that at least
	// one follower needs an Append without batches (Leader.Announce).
	Stream   bool
	Announce bool
	// Propose is a new or repeated proposal to send to the controller, or nil.
	Propose *Proposal
}

// Directed is a message for one broker: a *wire.Probe or a *wire.Truncate.
type Directed struct {
	To      wire.BrokerID
	Message wire.PeerMessage
}

// Proposal is the ISR that a leader asks the controller for. The leader repeats the same proposal until the partition
// has a higher partition epoch.
type Proposal struct {
	LeaderEpoch    wire.LeaderEpoch
	PartitionEpoch wire.PartitionEpoch
	ISR            []Member
	Joining        []wire.BrokerID // members of the proposed ISR but not of the committed one
	Leaving        []wire.BrokerID // members of the committed ISR but not of the proposed one
}

// Member is a replica in one incarnation of its broker. After a restart, the replica is another member, because it may
// have lost records that it had acknowledged.
type Member struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
}

// FollowerEffects lists what the follower's actor has to do after an event. The actor sends the Reply last.
type FollowerEffects struct {
	// Sync requests an fsync of the log up to its present end.
	Sync bool
	// Truncation is what to remove from the log, or nil. After the removal, the actor calls Follower.Truncated.
	Truncation *Truncation
	// Refused means that the leader has requested a truncation of committed records. The actor reports this to the controller.
	Refused bool
	// StartAccepted means that the leader lacks the records before this log's start, too. See FollowerLog.StartLost.
	StartAccepted bool
	// Reply is for the leader: a *wire.Position or a *wire.Appended.
	Reply wire.PeerMessage
	// Advanced means that the high watermark has advanced to HighWatermark.
	Advanced      bool
	HighWatermark wire.Offset
	// LogStart is the new log start offset, or wire.NoOffset if it stays the same.
	LogStart wire.Offset
}

// Truncation says which records to remove from the end of a follower's log.
type Truncation struct {
	To    wire.Offset // new log end offset
	Reset bool        // remove all records, and start an empty log at To
	// Refill means that the follower has missed deletions, and copies the leader's log again (leader_purged.go).
	Refill bool
	// Producers is wire.Truncate.Producers.
	Producers string
	// Below is the old high watermark if the truncation loses committed records: those in [To, Below). This happens
	// only after an unclean election. Below is wire.NoOffset if no committed record is lost.
	Below wire.Offset
}
