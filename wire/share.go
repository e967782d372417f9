package wire

import "strconv"

// ShareStateTopic is the topic of the share coordinators (KIP-932). There they store which records the share groups have processed.
// The hash of a ShareKey selects a partition of this topic. The leader of that partition is the coordinator of the key's state.
const ShareStateTopic = "__share_group_state"

// ShareKey identifies the state of one share group in one partition.
type ShareKey struct {
	Group GroupID
	TopicPartition
}

// StatePartition returns the partition of ShareStateTopic that has the state. The parameter is the number of partitions of
// that topic.
func (k ShareKey) StatePartition(partitions int32) int32 {
	return GroupID(string(k.Group) + ":" + k.Topic.String() + ":" + strconv.Itoa(int(k.Partition))).Partition(partitions)
}

// DeliveryState says whether a share group still has to process a record. The numbers are Kafka's.
type DeliveryState int8

// The states of a record in a share group.
const (
	ShareAvailable    DeliveryState = 0 // a member can acquire the record
	ShareAcquired     DeliveryState = 1 // a member has the record; stored as ShareAvailable
	ShareAcknowledged DeliveryState = 2 // a member has processed the record
	ShareArchiving    DeliveryState = 3 // the record must be copied to the dead letter topic (KIP-1191)
	ShareArchived     DeliveryState = 4 // the group does not get the record any more
)

// Final reports whether the state never changes again.
func (s DeliveryState) Final() bool { return s == ShareAcknowledged || s == ShareArchived }

// AcquiredRecords are records that a member has acquired, and may process until its lock expires.
type AcquiredRecords struct {
	First, Last Offset // both inclusive
	Deliveries  int16  // number of deliveries of each record, including this one
}

// AcknowledgeType says what a member has done with a record. The numbers are Kafka's.
type AcknowledgeType int8

// The types of acknowledgements.
const (
	AcknowledgeGap     AcknowledgeType = 0 // the log has no record with this offset
	AcknowledgeAccept  AcknowledgeType = 1 // the member has processed the record
	AcknowledgeRelease AcknowledgeType = 2 // the record must be delivered again
	AcknowledgeReject  AcknowledgeType = 3 // the record cannot be processed
	AcknowledgeRenew   AcknowledgeType = 4 // the member needs more time (KIP-1222)
)

// AcknowledgedRecords says what a member has done with a range of records.
type AcknowledgedRecords struct {
	First, Last Offset            // both inclusive
	Types       []AcknowledgeType // one for each offset, or a single one for all of them
	// Deliveries is the number that the member got in AcquiredRecords.Deliveries. With it, the leader refuses a late acknowledgement of
	// an earlier delivery. 0 means unknown, because Kafka's protocol does not send the number.
	Deliveries int16
}

// ShareStateBatch is the state of a range of records.
type ShareStateBatch struct {
	First, Last Offset // both inclusive
	State       DeliveryState
	Deliveries  int16
}

// ShareStateRequest is a request that only the coordinator of a ShareKey can answer. The answer is always a ShareState. If a request is
// refused with FencedStateEpoch, the answer has the present state epoch.
type ShareStateRequest interface {
	// Share returns the key of the state that the request concerns.
	Share() ShareKey
}

// InitializeShareState creates a state, or replaces it if StateEpoch is higher than before. The group coordinator sends this
// request before the members of the group get the partition, and when an operator moves the offset.
type InitializeShareState struct {
	ShareKey

	StateEpoch  int32  // grows when an operator moves the offset
	StartOffset Offset // NoOffset if the partition's leader must choose the offset, according to share.auto.offset.reset
	Keep        bool   // if there is a state, it stays as it is
}

// ReadShareState returns the whole state to a new leader of the partition. It fences all earlier leaders.
type ReadShareState struct {
	ShareKey

	LeaderEpoch LeaderEpoch
	// Ends says where the earlier leader epochs end in the leader's log, in order. An element applies to its epoch, and to the
	// lower epochs that have no earlier element. The list is empty if the leader has an older version.
	Ends []EpochEnd
}

// WriteShareState changes the state of some records.
type WriteShareState struct {
	ShareKey

	StateEpoch    int32
	LeaderEpoch   LeaderEpoch
	StartOffset   Offset
	CompleteCount int32 // number of offsets at or above StartOffset that have a final state (KIP-1226)
	Batches       []ShareStateBatch
}

// SummarizeShareState returns the state without its batches. Unlike ReadShareState, it fences no leader. A state that does not exist
// has StartOffset NoOffset.
type SummarizeShareState struct{ ShareKey }

// DeleteShareState deletes a state. It succeeds even if there is no such state.
type DeleteShareState struct {
	ShareKey

	// StateEpoch must not be lower than the epoch of the stored state. So a late request does not delete the state of a group that was
	// created again.
	StateEpoch int32
}

// ShareState answers a ShareStateRequest. The answers to ReadShareState and SummarizeShareState have all fields. Other answers have only
// Err, and with FencedStateEpoch also StateEpoch.
type ShareState struct {
	Err           error
	StateEpoch    int32
	LeaderEpoch   LeaderEpoch
	StartOffset   Offset            // NoOffset if no leader has chosen it yet
	CompleteCount int32             // -1 if it is unknown
	Batches       []ShareStateBatch // sorted, without overlaps; an offset outside all batches is available, and was never delivered
}

// Share implements ShareStateRequest.
func (k ShareKey) Share() ShareKey { return k }
