package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var describeGroupsShape = shape{
	flexible: 5,
	fields: []field{
		listOf(str()),
		bytesOf(1).from(3), // authorized operations
	},
}

// describeNotFound is the first version with an error for a missing group (KIP-1043). In older versions, the answer only says that the
// group has the state Dead.
const describeNotFound = 6

// describeGroups describes classic groups. As in Kafka, it treats a group of the consumer protocol (KIP-848) like a missing group.
// The API ConsumerGroupDescribe describes the groups of that protocol.
func (c *conn) describeGroups(q *kmsg.DescribeGroupsRequest) kmsg.Response {
	ctx, cancel := c.context(groupMillis)
	defer cancel()
	a := kmsg.NewPtrDescribeGroupsResponse()
	for _, group := range q.Groups {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = group
		described, err := c.description(ctx, group, wire.ClassicGroup)
		switch {
		case err == nil:
			describeClassic(&g, described)
		case errors.Is(err, wire.GroupIDNotFound):
			g.State = string(wire.GroupDead)
			if q.Version >= describeNotFound {
				g.ErrorCode, g.ErrorMessage = c.codeAndMessage(err)
			}
		default:
			g.ErrorCode, g.ErrorMessage = c.codeAndMessage(err)
		}
		if q.IncludeAuthorizedOperations && g.ErrorCode == int16(wire.None) {
			g.AuthorizedOperations = operationsOnGroup(c.client(), group)
		}
		a.Groups = append(a.Groups, g)
	}
	return a
}

// description asks the coordinator to describe a group of the given type. It returns GroupIDNotFound if the group has another
// type.
func (c *conn) description(ctx context.Context, group string, kind wire.GroupType) (*wire.GroupDescription, error) {
	if group == "" && kind != wire.ClassicGroup { // only a classic group may have an empty name
		return nil, wire.InvalidGroupID
	}
	described, err := askCoordinator[wire.GroupDescription](ctx, c, &wire.DescribeGroup{Group: wire.GroupID(group)})
	switch {
	case errors.Is(err, wire.GroupIDNotFound):
		err = wire.Errorf(wire.GroupIDNotFound, "there is no group %s", group)
	case err == nil && described.Type != kind:
		err = wire.Errorf(wire.GroupIDNotFound, "group %s is not a %s group", group, kind)
	}
	return described, err
}

func describeClassic(g *kmsg.DescribeGroupsResponseGroup, described *wire.GroupDescription) {
	g.State, g.ProtocolType, g.Protocol = string(described.State), described.ProtocolType, described.Protocol
	for i := range described.Members {
		from := &described.Members[i]
		m := kmsg.NewDescribeGroupsResponseGroupMember()
		m.MemberID, m.InstanceID = string(from.Member), optional(from.Instance)
		m.ClientID, m.ClientHost = from.ClientID, from.ClientHost
		m.ProtocolMetadata, m.MemberAssignment = from.Metadata, from.Assignment
		g.Members = append(g.Members, m)
	}
}
