package wire

import (
	"encoding/base64"
	"fmt"
	"strconv"
)

// BrokerID identifies a broker. If node.id is not set, the controller chooses an id that no broker has had before. There is
// one exception: a new broker with the cluster address of a fenced broker replaces that broker, and gets its id.
type BrokerID int32

// NoBroker stands for a missing broker, such as the leader of a partition that has no leader.
const NoBroker BrokerID = -1

// TopicID identifies a topic. A topic that is deleted and created again gets a new id. The zero id names no topic.
type TopicID [16]byte

// String returns the id as Kafka's tools print it: URL-safe base64, 22 characters.
func (id TopicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// IsZero reports whether the id names no topic.
func (id TopicID) IsZero() bool { return id == TopicID{} }

// ParseTopicID parses the result of String.
func ParseTopicID(s string) (TopicID, error) {
	var id TopicID
	if base64.RawURLEncoding.DecodedLen(len(s)) != len(id) {
		return id, fmt.Errorf("topic id %q: want 22 characters", s)
	}
	if _, err := base64.RawURLEncoding.Decode(id[:], []byte(s)); err != nil {
		return TopicID{}, fmt.Errorf("topic id %q: %w", s, err)
	}
	return id, nil
}

// TopicPartition identifies a partition. Records have an order only within a partition, and each partition has one leader.
type TopicPartition struct {
	Topic     TopicID
	Partition int32
}

// String returns "<topic id>/<partition>". The name of a replica's actor ends in this string.
func (tp TopicPartition) String() string {
	return tp.Topic.String() + "/" + strconv.Itoa(int(tp.Partition))
}

// LeaderEpoch grows with each election of a partition's leader. Replicas reject messages of older epochs.
type LeaderEpoch int32

// NoEpoch stands for a leader epoch that is missing or unknown, such as the last epoch of an empty log.
const NoEpoch LeaderEpoch = -1

// PartitionEpoch grows with each change of a partition's record in the metadata log.
type PartitionEpoch int32

// Incarnation identifies one run of a broker process.
type Incarnation uint64

// Offset is the position of a record in its partition.
type Offset int64

// NoOffset stands for an offset that is missing or unknown.
const NoOffset Offset = -1

// Timestamps with a special meaning in ListOffsets. Each selects the offset in its comment.
const (
	LatestTimestamp        int64 = -1 // the high watermark; with ReadCommitted, the last stable offset
	EarliestTimestamp      int64 = -2 // the log start offset
	MaxTimestamp           int64 = -3 // the record with the largest timestamp (KIP-734)
	EarliestLocalTimestamp int64 = -4 // the first offset on the leader's disk (KIP-405)
	LatestTieredTimestamp  int64 = -5 // the last offset in tiered storage, or none (KIP-1005)
	PendingUploadTimestamp int64 = -6 // the first offset that is not in tiered storage; none without tiering (KIP-1023)
)

// ProducerID identifies an idempotent producer.
type ProducerID int64

// NoProducer is the id in batches of producers that are not idempotent.
const NoProducer ProducerID = -1

// ProducerEpoch grows when a producer with a transactional id starts again. In TransactionV2, it also grows with each
// transaction. A larger epoch fences the smaller ones.
type ProducerEpoch int16

// Sequence is the number of a producer's record in one partition. MaxSequence is followed by 0.
type Sequence int32

// MaxSequence is the largest sequence number.
const MaxSequence Sequence = 1<<31 - 1

// Next returns the sequence number of the n-th record after the record with number s.
func (s Sequence) Next(n int32) Sequence {
	return Sequence((int64(s) + int64(n)) & int64(MaxSequence))
}

// Acks says which replicas must have a produced batch before the leader answers.
type Acks int16

// The values of Acks.
const (
	AcksNone   Acks = 0  // none; the client gets no answer
	AcksLeader Acks = 1  // the leader only
	AcksAll    Acks = -1 // all in-sync replicas: the batch is below the high watermark, and fsynced if the topic has durability=fsync
)

// RecoveredEpochs is the step by which a recovery of the cluster raises every leader epoch. The lost voters may have
// used epochs that the recovered metadata does not show.
const RecoveredEpochs = 1 << 20
