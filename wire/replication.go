package wire

import "time"

// Produce asks the leader of a partition to append record batches. Done gets exactly one reply, even if the replica stops.
// This is also true of AcksNone: the client gets no answer, but the sender of the Produce needs the reply to release its
// memory for the request.
type Produce struct {
	Topic     TopicID
	Partition int32
	Acks      Acks
	Deadline  time.Time // when the leader answers RequestTimedOut, if the batches still wait for a commit; may be later with acks=1

	// Batches holds one or more whole record batches v2, which the listener has validated with package record.
	// The leader writes base offset and leader epoch into them, so the sender must not read them after sending.
	Batches []byte
	// Buffer holds Batches, or is nil if Batches are not in a Buffer. The sender has retained the Buffer for the receiver, and
	// the receiver releases it.
	Buffer *Buffer

	// Transaction is the transactional id of the producer if the batches belong to a transaction, otherwise "".
	Transaction        TransactionalID
	TransactionVersion TransactionVersion
	// Also has all partitions that the producer's request writes to in this transaction. With this list, the
	// coordinator adds them to the transaction in one step (AddPartitions.Also). The list may be nil.
	Also []TopicNamePartition

	Done ProduceDone
	Slot int // number chosen by the sender, and passed to Done with the reply
}

// ProduceDone receives the outcome of a Produce. The method is called once, on any goroutine, and must not block.
type ProduceDone interface {
	ProduceDone(slot int, reply ProduceReply)
}

// ProduceReply is the outcome of a Produce. If Err is nil, the batches are in the log from
// BaseOffset on, and the replicas that Acks requires have them.
type ProduceReply struct {
	Err            error // wraps an ErrorCode
	BaseOffset     Offset
	LogStartOffset Offset
	Leader         LeaderHint // the partition's leader, if it is another broker (KIP-951)
}

// LeaderHint names the leader of a partition, for a client that sent its request to another broker.
// If the leader is unknown, Broker is NoBroker and LeaderEpoch is NoEpoch.
type LeaderHint struct {
	Broker      BrokerID
	LeaderEpoch LeaderEpoch
}

// NoHint is the LeaderHint that names no leader.
var NoHint = LeaderHint{Broker: NoBroker, LeaderEpoch: NoEpoch}

// IsolationLevel says up to which offset a consumer reads.
type IsolationLevel int8

// The isolation levels.
const (
	ReadUncommitted IsolationLevel = 0 // up to the high watermark
	ReadCommitted   IsolationLevel = 1 // up to the last stable offset
)

// Fetch asks for a partition's records from FetchOffset on.
type Fetch struct {
	Topic            TopicID
	Partition        int32
	CurrentEpoch     LeaderEpoch // leader epoch of the partition in the client's metadata, or NoEpoch
	LastFetchedEpoch LeaderEpoch // epoch of the last record that the client has, or NoEpoch
	FetchOffset      Offset
	MaxBytes         int  // largest size of the records
	AtLeastOne       bool // the first batch is returned whole even if it is larger than MaxBytes
	Isolation        IsolationLevel

	// Rack is the client's rack, if the client can fetch from followers (KIP-392). The leader's answer may then name a follower
	// in that rack, from which the client should fetch. A follower answers a fetch only if Rack is set. The native protocol does not have this field.
	Rack string
	// Listener is the client's listener. The leader names only followers that have this listener, since the client cannot connect
	// to others.
	Listener string
	// Unfiltered asks for the batches as the log has them, including the empty ones. No protocol has this field.
	Unfiltered bool
}

// Fetched answers a Fetch with the records that the partition has now. The receiver releases Records. After an error,
// unknown offsets are -1.
type Fetched struct {
	Err              error
	HighWatermark    Offset
	LastStableOffset Offset
	LogStartOffset   Offset
	Diverging        *EpochEnd // where the client's records begin to differ from the log, or nil (KIP-320)
	Aborted          []AbortedTransaction
	Records          Records
	Leader           LeaderHint
	Preferred        *BrokerID // follower in the client's rack, from which the client should fetch instead (KIP-392)
	FromFollower     bool      // a follower answered; its high watermark and the other offsets may be lower than the leader's
	Pending          *Pending  // download that the records wait for, or nil; no protocol has this field
}

// FailedFetch returns the answer for a partition that cannot be read.
func FailedFetch(err error) Fetched {
	return Fetched{Err: err, HighWatermark: NoOffset, LastStableOffset: NoOffset, LogStartOffset: NoOffset, Leader: NoHint}
}

// AbortedTransaction is an aborted transaction in one partition. A read_committed consumer skips the producer's records from
// FirstOffset up to the next transaction marker of this producer.
type AbortedTransaction struct {
	Producer    ProducerID
	FirstOffset Offset
}

// EpochEnd is the end of a leader epoch in a log: the offset at which the next larger epoch begins, or the log end offset if
// there is no larger epoch.
type EpochEnd struct {
	LeaderEpoch LeaderEpoch
	EndOffset   Offset
}

// ListOffsets asks for the first record that is not older than a timestamp, in milliseconds since 1970. It also accepts
// the special timestamps, such as LatestTimestamp.
type ListOffsets struct {
	Topic        TopicID
	Partition    int32
	CurrentEpoch LeaderEpoch
	Timestamp    int64
	Isolation    IsolationLevel
}

// ListedOffset answers ListOffsets. If all records are older than the requested timestamp, Offset is NoOffset and Timestamp is -1.
type ListedOffset struct {
	Err         error
	Offset      Offset
	Timestamp   int64
	LeaderEpoch LeaderEpoch
	Leader      LeaderHint
}

// FailedLookup returns the answer for a partition whose offsets cannot be found.
func FailedLookup(err error) ListedOffset {
	return ListedOffset{Err: err, Offset: NoOffset, Timestamp: -1, LeaderEpoch: NoEpoch, Leader: NoHint}
}

// OffsetForEpoch asks where a leader epoch ended in the leader's log (KIP-101, KIP-320).
type OffsetForEpoch struct {
	Topic        TopicID
	Partition    int32
	CurrentEpoch LeaderEpoch
	LeaderEpoch  LeaderEpoch // the epoch whose end is requested
}

// OffsetForEpochReply has the end of the requested epoch. If the log does not have that epoch, End describes the next
// smaller epoch in the log. If there is no smaller epoch, End has NoEpoch and NoOffset.
type OffsetForEpochReply struct {
	Err error
	End EpochEnd
}

// DeleteRecords asks the leader to delete all records below the offset Before, or below the high watermark if Before is
// NoOffset. The reply has the new log start offset.
type DeleteRecords struct {
	Topic     TopicID
	Partition int32
	Before    Offset
}

// ProducerState is the state of an idempotent producer in one partition.
type ProducerState struct {
	Producer         ProducerID
	Epoch            ProducerEpoch
	LastSequence     Sequence // -1 if the partition has no batch of the producer
	LastOffset       Offset   // offset of the last record in the last batch
	LastTimestamp    int64    // milliseconds since 1970
	CoordinatorEpoch int32    // epoch in the last transaction marker; -1 without one
	CurrentTxnStart  Offset   // first offset of the open transaction; NoOffset without one
}

// LogDir is a log directory of a broker, for DescribeLogDirs.
type LogDir struct {
	Path        string
	Err         error // KafkaStorageError if the directory is offline
	TotalBytes  int64 // size of the volume; -1 if unknown
	UsableBytes int64 // free space on the volume; -1 if unknown
	Partitions  []LogDirPartition

	// Only Kafka's protocol has the fields below.

	Future   []FutureLog // copies of the replicas that are moving to this directory
	Cordoned bool        // the directory gets no new replicas
}

// FutureLog is the copy of a replica that is moving between two log directories of a broker.
type FutureLog struct {
	LogDirPartition
	OffsetLag int64 // estimated number of offsets that the copy lacks
}

// LogDirPartition is the space that one partition takes in a log directory.
type LogDirPartition struct {
	Topic     string
	Partition int32
	Bytes     int64
}

// InitProducerID asks for a producer id and its epoch. A producer without a transactional id always gets a new producer id. A
// transactional id usually keeps its producer id, and gets the next epoch.
type InitProducerID struct {
	TransactionalID *string
	TimeoutMillis   int32
	Producer        ProducerID // present id of a producer that continues after an error (KIP-360), otherwise NoProducer
	Epoch           ProducerEpoch
	ClientID        string // for DescribeTransaction; "" if unknown
	ClientHost      string
}

// ProducerIdentity is the id and epoch that a producer writes into its batches.
type ProducerIdentity struct {
	Producer ProducerID
	Epoch    ProducerEpoch
}

// ProducerBatch is an entry of a producer-state snapshot. It describes one batch of an idempotent producer. For each producer, a
// snapshot has up to five batches, oldest first: the last batches of the producer's latest epoch. If the log has a marker of this
// epoch but no batch, the producer has one entry with LastSequence -1.
type ProducerBatch struct {
	Producer     ProducerID
	Epoch        ProducerEpoch
	LastSequence Sequence
	LastOffset   Offset
	OffsetDelta  int32 // LastOffset - first offset
	// Timestamp is the largest timestamp in the batch, in milliseconds since 1970. If the producer's last transaction marker is
	// newer than its last batch, the last entry has the timestamp of the marker.
	Timestamp int64

	// These fields are the same in all entries of a producer.
	CoordinatorEpoch int32  // epoch in the producer's last transaction marker; -1 without one
	CurrentTxnStart  Offset // first offset of the producer's open transaction; NoOffset without one
	// AppendedAt is when the broker appended the producer's last batch or marker, in milliseconds since 1970; 0 if that is unknown.
	AppendedAt int64
}
