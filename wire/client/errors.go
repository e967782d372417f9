package client

import (
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Frequent errors of brokers, for errors.Is. To get the Kafka number of any broker error, call errors.As with a variable of type
// ErrorCode.
const (
	ErrUnknownTopic     = wire.UnknownTopicOrPartition
	ErrTopicExists      = wire.TopicAlreadyExists
	ErrOffsetOutOfRange = wire.OffsetOutOfRange
	ErrMessageTooLarge  = wire.MessageTooLarge
	ErrInvalidTopic     = wire.InvalidTopic
	ErrInvalidConfig    = wire.InvalidConfig
	ErrUnknownGroup     = wire.GroupIDNotFound
	ErrGroupNotEmpty    = wire.NonEmptyGroup

	ErrUnknownTransactionalID = wire.TransactionalIDNotFound

	ErrUnknownUser = wire.ResourceNotFound
	ErrUserExists  = wire.DuplicateResource

	// ErrNotAuthenticated is the error if the user or the password is wrong, or if the broker needs a Login.
	ErrNotAuthenticated = wire.SASLAuthenticationFailed

	// ErrUnsupportedVersion is the error if a request needs a newer version of Troupe, or a higher metadata version.
	ErrUnsupportedVersion = wire.UnsupportedVersion
)

// ErrorCode is a Kafka error code.
type ErrorCode = wire.ErrorCode

var (
	// ErrClosed is returned by calls on a closed Client, Producer or Consumer, and for records that Client.Close has dropped.
	ErrClosed = errors.New("client: closed")
	// ErrInCallback is returned if a callback calls a method that waits for this callback. The method has done nothing.
	ErrInCallback = errors.New("client: a callback called a method that waits for the end of this callback")
	// ErrNotTroupe is wrapped by the error of connecting to a server that is not a Troupe broker.
	ErrNotTroupe = errors.New("does not speak Troupe's native protocol")
	// ErrConnection is wrapped by the error of a request if the client could not connect to a broker, or has lost the
	// connection. After a lost connection, the broker may have carried out the request.
	ErrConnection = errConnection
	// ErrNotDelivered is wrapped by the error of a record that was not acknowledged in time. A record also fails with
	// this error if a retry could write it twice. A record that the client has sent may be in the log despite the error.
	ErrNotDelivered = errors.New("client: record not delivered in time")
	// ErrNotOwned is wrapped by the error of committing an offset of a partition that the member does not own, or no longer
	// owns. The partition's new owner gets all records after the last committed offset again.
	ErrNotOwned = errors.New("client: the member does not own the partition")
	// ErrAborted is wrapped by the error of a transaction that was aborted: none of its records and offsets is committed. The program may
	// try again with another transaction.
	ErrAborted = errors.New("client: transaction aborted")
	// ErrFenced is wrapped by the errors of a fenced transactional producer: a newer producer with the same transactional id has started,
	// or an operator has aborted its transaction.
	ErrFenced = errors.New("client: a newer producer with this transactional id has started, or an operator has aborted the " +
		"transaction: create a new producer if no other copy of the program runs, or give each copy an id of its own")
	// ErrNothingCommitted is wrapped by the error of Poll for a partition without a committed offset. Poll returns this error
	// only with the option MustBeCommitted.
	ErrNothingCommitted = errors.New("client: the group has committed no offset")
)

// PartitionError is an error of one partition, such as the reason why a consumer cannot continue there.
type PartitionError struct {
	Topic     string
	Partition int32
	Offset    Offset // offset of the failed operation; -1 if it is not known
	Err       error
}

func (e *PartitionError) Error() string {
	if e.Offset < 0 {
		return fmt.Sprintf("%s/%d: %v", e.Topic, e.Partition, e.Err)
	}
	return fmt.Sprintf("%s/%d at offset %d: %v", e.Topic, e.Partition, e.Offset, e.Err)
}

// Unwrap returns the cause, so that errors.Is finds its code.
func (e *PartitionError) Unwrap() error { return e.Err }

// retriable reports whether the same request may succeed later, at this broker or another.
func retriable(err error) bool {
	var code wire.ErrorCode
	if errors.As(err, &code) {
		return code.Retriable()
	}
	return errors.Is(err, errConnection)
}

// staleMetadata reports whether the error may come from old metadata, so that a refresh helps.
func staleMetadata(err error) bool {
	switch wire.Code(err) {
	case wire.NotLeaderOrFollower, wire.UnknownTopicOrPartition, wire.UnknownTopicID, wire.LeaderNotAvailable,
		wire.FencedLeaderEpoch, wire.UnknownLeaderEpoch, wire.KafkaStorageError, wire.ReplicaNotAvailable, wire.RequestTimedOut:
		return true
	default:
		return errors.Is(err, errConnection)
	}
}
