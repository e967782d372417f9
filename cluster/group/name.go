package group

import "github.com/troupe-mq/troupe/wire"

// CheckName rejects most requests with an empty group id. Consumers that assign their partitions themselves may commit
// without a group id. So the group with the empty id can have offsets, but no members. As in Kafka, these offsets can only
// be deleted together with the group, and cannot be committed in a transaction. CheckName also rejects a
// group id that is too long for the key of a record.
func CheckName(q wire.GroupRequest) error {
	if len(q.Of()) > maxStringBytes {
		return wire.Errorf(wire.InvalidGroupID, "the group id is longer than %d bytes", maxStringBytes)
	}
	if q.Of() != "" {
		return nil
	}
	switch q := q.(type) {
	case *wire.CommitOffsets:
		if q.Transaction == nil {
			return nil
		}
	case *wire.FetchOffsets, *wire.CopyOffsets, *wire.DescribeGroup, *wire.DeleteGroup, *wire.GroupHistory:
		return nil
	}
	return wire.Errorf(wire.InvalidGroupID, "the group id is empty")
}
