package wire

import "time"

// The messages between brokers. Brokers accept them only on the links between brokers.

// Envelope holds a message, and the ids of the sending and the receiving actor.
type Envelope struct {
	To      string // id of the receiving actor on its broker
	From    string // id of the sending actor on its broker; "" if the receiver must not answer
	Message PeerMessage
}

// PeerMessage is a message that an actor can send to an actor of another broker, or of its own broker.
type PeerMessage interface {
	Message
	Kind() Kind
}

// The kinds of messages between brokers, from 64 to 127. A number never gets another meaning. A broker counts and skips
// messages of unknown kinds, so brokers of different versions can work together.
const (
	KindProbe    Kind = 64
	KindPosition Kind = 65
	KindTruncate Kind = 66
	KindAppend   Kind = 67
	KindAppended Kind = 68

	KindRaftStep        Kind = 72
	KindPropose         Kind = 73
	KindProposed        Kind = 74
	KindFetchMetadata   Kind = 75
	KindMetadataFetched Kind = 76
	KindHeartbeat       Kind = 77
	KindHeartbeatReply  Kind = 78
	KindHint            Kind = 79

	KindWatch      Kind = 80
	KindUnwatch    Kind = 81
	KindTerminated Kind = 82

	KindForward   Kind = 84
	KindForwarded Kind = 85

	KindGossipKeyStep Kind = 86 // only within a Forward
	KindBrokerReport  Kind = 87 // only within a Forward
	KindKillActor     Kind = 88 // only within a Forward
	KindBrowse        Kind = 90 // only within a Forward
	KindReplicaState  Kind = 91 // only within a Forward

	// Requests to the coordinators of ShareStateTopic, only within a Forward. 92 and 93 are in hello.go.
	KindReadShareState       Kind = 94
	KindWriteShareState      Kind = 95
	KindInitializeShareState Kind = 96
	KindDeleteShareState     Kind = 97
	KindSummarizeShareState  Kind = 98
	KindShareFigures         Kind = 99

	KindAwaitImage Kind = 100 // only within a Forward
	KindSizeReport Kind = 101 // only within a Forward
	KindMoveLog    Kind = 102 // only within a Forward

	// The kinds for backups are only used within a Forward.
	KindHaltTransactions Kind = 103
	KindCutPartitions    Kind = 104
	KindCopyRecords      Kind = 105
	KindBackupProgress   Kind = 106

	KindProbeStore Kind = 107 // only within a Forward

	// The kinds for mirrors are only used within a Forward.
	KindMirrorProgress Kind = 108
	KindCopyOffsets    Kind = 109

	KindTrend Kind = 110 // only within a Forward
	KindRelay Kind = 111 // only within a Forward

	KindReadSchemas   Kind = 112 // only within a Forward
	KindChangeSchemas Kind = 113 // only within a Forward
)

// Probe is the request with which a leader asks a follower for the offsets of its log. If the receiving replica has a lower leader
// epoch, it starts to follow the sender.
type Probe struct {
	Sender      BrokerID // the leader; not encoded, since the receiver knows it from the link
	Topic       TopicID
	Partition   int32
	LeaderEpoch LeaderEpoch
}

// Position answers a Probe or a Truncate with the offsets of the follower's log. A replica also sends a Position, without a
// request, when it starts to follow a leader.
type Position struct {
	Sender      BrokerID // not encoded
	Topic       TopicID
	Partition   int32
	LeaderEpoch LeaderEpoch
	Incarnation Incarnation // incarnation of the follower's broker
	Run         uint64      // id of the follower's replica actor; a new actor for the same replica gets a new id

	LastEpoch      LeaderEpoch // epoch of the last batch; NoEpoch if the log is empty
	LogStartOffset Offset
	LogEndOffset   Offset
	FlushedOffset  Offset

	// Confirmed means that the metadata image of the follower's broker contains LeaderEpoch. While it is false, the leader does not
	// add the follower to the ISR, because the follower's broker may still apply an older change that deletes this replica.
	Confirmed bool
}

// Truncate asks a follower to remove the end of its log from offset To on. Once the follower has accepted an Append in the
// same LeaderEpoch, Incarnation and Run, it refuses all Truncates except a Reset with To at or above its log end
// offset. The leader sends such a Reset when it has deleted all records below To from its own log.
type Truncate struct {
	Sender      BrokerID // not encoded
	Topic       TopicID
	Partition   int32
	LeaderEpoch LeaderEpoch
	Incarnation Incarnation // from the follower's Position
	Run         uint64      // from the follower's Position
	To          Offset
	// LastEpoch is the largest epoch in the leader's log up to the follower's last epoch. If the leader's log has the epochs 3
	// and 5, and the follower's log ends in epoch 4, LastEpoch is 3. The follower also removes all records of later epochs.
	LastEpoch LeaderEpoch
	Reset     bool // delete the whole log, and start an empty one at To
	Unclean   bool // the follower's log is from before an unclean election, so To may be below the follower's high watermark
	// Refill means that compaction has removed tombstones or markers which the follower lacks, so the follower must copy the
	// whole log again. Reset and Unclean are set too, so that followers of older versions obey.
	Refill bool
	// Producers is the state of the producers at To, in the format of a snapshot file. Only a Reset in a tiered partition
	// has it, since the follower skips records that still exist.
	Producers string
}

// Append carries record batches from the leader to a follower, byte for byte as in the leader's log. Without batches, it only
// carries the high watermark and the log start offset. The follower accepts an Append only if the
// follower's log ends exactly at PrevOffset, with a batch of PrevEpoch.
type Append struct {
	Sender         BrokerID // not encoded
	Topic          TopicID
	Partition      int32
	LeaderEpoch    LeaderEpoch
	Incarnation    Incarnation // from the follower's Position
	Run            uint64      // from the follower's Position
	PrevOffset     Offset
	PrevEpoch      LeaderEpoch // epoch of the last batch before PrevOffset; NoEpoch without one
	HighWatermark  Offset
	LogStartOffset Offset
	// MayWait means that the producer of the batches gets no answer before the ISR has fsynced them. So the follower need not write
	// them to their segment at once.
	MayWait bool

	Batches []byte  // the payload; may be empty
	Buffer  *Buffer // memory of Batches, retained for the receiver; may be nil
}

// Appended reports the end of a follower's log to the leader. A follower may answer several Appends with one Appended.
type Appended struct {
	Sender        BrokerID // not encoded
	Topic         TopicID
	Partition     int32
	LeaderEpoch   LeaderEpoch
	Incarnation   Incarnation
	Run           uint64
	LogEndOffset  Offset
	FlushedOffset Offset
	Confirmed     bool // as in Position
}

// RaftStep carries a message between members of the Raft group that replicates the metadata log. It also says how far
// the logs of both brokers reach, so that the receiver notices if its log has lost entries or votes.
type RaftStep struct {
	Sender     BrokerID // not encoded
	Purpose    RaftPurpose
	Short      bool             // the sender's log has lost entries or votes, so the sender does not vote
	Position   MetadataPosition // of the sender's log; the zero value from older versions
	Remembered MetadataPosition // furthest position that the sender has received from the receiver
	Data       []byte           // the payload: a raftpb.Message, or nothing
}

// RaftPurpose says what the receiver of a RaftStep does with it.
type RaftPurpose int8

// The purposes of a RaftStep.
const (
	RaftDeliver      RaftPurpose = iota // pass Data, if there is any, to the raft node
	RaftAskPosition                     // answer with a RaftStep without Data
	RaftAskCopy                         // answer with a RaftStep that has the purpose RaftCopyAttached
	RaftCopyAttached                    // Data has the snapshot, the entries and the commit index of the sender's log
)

// Propose asks the controller to execute a command that changes the metadata. The controller sends exactly one Proposed,
// unless the link fails.
type Propose struct {
	Sender  BrokerID // not encoded
	ID      uint64   // number chosen by the sender, and repeated in the answer
	Command []byte   // the payload, as cluster/metadata encodes it
}

// Proposed answers a Propose. If Err is nil, Reply has the result of the command, which may also be an error.
type Proposed struct {
	Sender BrokerID // not encoded
	ID     uint64
	Err    error
	Index  uint64 // index in the metadata log; a metadata image that has reached this index contains the change
	Reply  []byte // the payload
}

// FetchMetadata asks for the committed entries of the metadata log after Index. The answer comes as soon as there is an
// entry, or without entries after MaxWaitMillis.
type FetchMetadata struct {
	Sender        BrokerID // not encoded
	ID            uint64
	Index         uint64
	MaxWaitMillis int32
}

// MetadataFetched answers a FetchMetadata with entries of the metadata log. If the log does not have these entries any more,
// the answer has a snapshot of the metadata image instead.
type MetadataFetched struct {
	Sender     BrokerID // not encoded
	ID         uint64
	Err        error
	Controller BrokerID // the current controller, or NoBroker; a refusal names the controller only if the sender has a link to it
	First      uint64   // index of the first entry, or of the snapshot
	Snapshot   bool     // Data is a snapshot
	Data       []byte   // the payload
}

// AwaitImage asks a broker to answer as soon as it serves clients from a metadata image that includes the entry at Index. The
// answer is the message Empty.
type AwaitImage struct{ Index uint64 }

// Heartbeat renews a broker's lease at the controller.
type Heartbeat struct {
	Sender       BrokerID // not encoded
	ID           uint64
	Incarnation  Incarnation
	Applied      uint64   // index of the last entry of the metadata log that the broker has applied
	DiskHealthy  bool     // every log directory that is not offline has recently completed an fsync, or all brokers' disks are stuck
	ShuttingDown bool     // other brokers should take over the broker's leaderships, because the broker will stop or has a full disk
	Troubles     []string // sentences of the troubles in Concerns, for a controller with an older version
	Warnings     []string // sentences of the other Concerns, likewise
	// Session is the broker's session timeout, which its lease does not outlast. It is 0 if the broker has an older version.
	Session time.Duration
	Disks   DiskTimes // the worst values of the broker's disks; zero if the broker has an older version

	Concerns Concerns // for ClusterBroker and ClusterHealth
}

// DiskTimes says how quickly a disk works.
type DiskTimes struct {
	Wait   time.Duration // time until the disk has synced all records that wait
	Step   time.Duration // time for one bounded piece of that work
	Oldest time.Duration // age of the oldest running operation
}

// HeartbeatReply answers a Heartbeat.
type HeartbeatReply struct {
	Sender BrokerID // not encoded
	ID     uint64
	// Err is nil if the controller has accepted the heartbeat. Otherwise it is NotController, StaleBrokerEpoch (the
	// incarnation is not registered) or KafkaStorageError (the Heartbeat had DiskHealthy = false).
	Err        error
	Controller BrokerID
	Fenced     bool
	MayStop    bool // the broker is shutting down, and leads no partition that another replica could take over now
	// Applied is the index of the controller's image. It is 0 if the sender is not the controller, or has an older version.
	Applied uint64
	// PeerDisks describes the other brokers that are alive. It has the medians of their times, and the lowest Oldest.
	PeerDisks DiskTimes
}

// Hint reports to the controller that a broker may have failed.
type Hint struct {
	Sender      BrokerID // not encoded
	Broker      BrokerID
	Incarnation Incarnation
	Refused     bool // the process of Broker has ended: its links broke, and its address refuses TCP connections
	Failed      bool // gossip has declared the broker dead
}

// Watch asks for a Terminated when the receiving actor stops.
type Watch struct{}

// Unwatch cancels a Watch.
type Unwatch struct{}

// Terminated reports that a watched actor has stopped. NotFound means that there was no such actor when the Watch arrived.
type Terminated struct{ NotFound bool }

// Forward carries a request to the broker that can answer it. The request comes from a client or from the sending broker itself.
type Forward struct {
	Sender  BrokerID // not encoded
	ID      uint64
	Request Kind    // kind of the request
	Body    []byte  // encoded message of the request
	Payload []byte  // record batches
	Buffer  *Buffer // memory of Body and Payload
}

// Forwarded answers a Forward.
type Forwarded struct {
	Sender  BrokerID // not encoded
	ID      uint64
	Answer  Kind    // the same kind as that of the request, or KindFailed
	Body    []byte  // encoded message of the answer
	Payload []byte  // record batches
	Buffer  *Buffer // memory of Body and Payload
}

// Kind implements PeerMessage.
func (*Probe) Kind() Kind { return KindProbe }

// Kind implements PeerMessage.
func (*Position) Kind() Kind { return KindPosition }

// Kind implements PeerMessage.
func (*Truncate) Kind() Kind { return KindTruncate }

// Kind implements PeerMessage.
func (*Append) Kind() Kind { return KindAppend }

// Kind implements PeerMessage.
func (*Appended) Kind() Kind { return KindAppended }

// Kind implements PeerMessage.
func (*RaftStep) Kind() Kind { return KindRaftStep }

// Kind implements PeerMessage.
func (*Propose) Kind() Kind { return KindPropose }

// Kind implements PeerMessage.
func (*Proposed) Kind() Kind { return KindProposed }

// Kind implements PeerMessage.
func (*FetchMetadata) Kind() Kind { return KindFetchMetadata }

// Kind implements PeerMessage.
func (*MetadataFetched) Kind() Kind { return KindMetadataFetched }

// Kind implements PeerMessage.
func (*Heartbeat) Kind() Kind { return KindHeartbeat }

// Kind implements PeerMessage.
func (*HeartbeatReply) Kind() Kind { return KindHeartbeatReply }

// Kind implements PeerMessage.
func (*Hint) Kind() Kind { return KindHint }

// Kind implements PeerMessage.
func (*Watch) Kind() Kind { return KindWatch }

// Kind implements PeerMessage.
func (*Unwatch) Kind() Kind { return KindUnwatch }

// Kind implements PeerMessage.
func (*Terminated) Kind() Kind { return KindTerminated }

// Kind implements PeerMessage.
func (*Forward) Kind() Kind { return KindForward }

// Kind implements PeerMessage.
func (*Forwarded) Kind() Kind { return KindForwarded }
