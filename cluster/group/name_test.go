package group

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestGroupWithEmptyNameHasOffsetsButNoMembers(t *testing.T) {
	for _, c := range []struct {
		unnamed, named wire.GroupRequest
		want           wire.ErrorCode
	}{
		{&wire.CommitOffsets{}, &wire.CommitOffsets{Group: "g"}, wire.None},
		{&wire.FetchOffsets{}, &wire.FetchOffsets{Group: "g"}, wire.None},
		{&wire.DescribeGroup{}, &wire.DescribeGroup{Group: "g"}, wire.None},
		{&wire.DeleteGroup{}, &wire.DeleteGroup{Group: "g"}, wire.None},
		{&wire.GroupHistory{}, &wire.GroupHistory{Group: "g"}, wire.None},
		{&wire.JoinGroup{}, &wire.JoinGroup{Group: "g"}, wire.InvalidGroupID},
		{&wire.SyncGroup{}, &wire.SyncGroup{Group: "g"}, wire.InvalidGroupID},
		{&wire.GroupHeartbeat{}, &wire.GroupHeartbeat{Group: "g"}, wire.InvalidGroupID},
		{&wire.LeaveGroup{}, &wire.LeaveGroup{Group: "g"}, wire.InvalidGroupID},
		{&wire.ConsumerHeartbeat{}, &wire.ConsumerHeartbeat{Group: "g"}, wire.InvalidGroupID},
		{&wire.DeleteOffsets{}, &wire.DeleteOffsets{Group: "g"}, wire.InvalidGroupID},
	} {
		if got := wire.Code(CheckName(c.unnamed)); got != c.want {
			t.Errorf("%T without group id: error %v, want %v", c.unnamed, got, c.want)
		}
		if err := CheckName(c.named); err != nil {
			t.Errorf("CheckName(%T with group id) = %v, want no error", c.named, err)
		}
	}
}

// With a longer id, the next coordinator could not read the keys of the group's records, and would lose its offsets.
func TestGroupIDMustFitIntoKeyOfRecord(t *testing.T) {
	for _, bytes := range []int{maxStringBytes, maxStringBytes + 1} {
		id := wire.GroupID(strings.Repeat("g", bytes))
		_, readable := GroupOf(encodeKey(offsetRecord, id, "orders", 0))
		if err := CheckName(&wire.CommitOffsets{Group: id}); (err == nil) != readable {
			t.Errorf("group id of %d bytes: error = %v, key is readable = %t; want an error only for an unreadable key", bytes, err, readable)
		}
	}
}
