package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var deleteGroupsShape = shape{
	flexible: 2,
	fields:   []field{listOf(str())},
}

func (c *conn) deleteGroups(q *kmsg.DeleteGroupsRequest) kmsg.Response {
	ctx, cancel := c.context(groupMillis)
	defer cancel()
	a := kmsg.NewPtrDeleteGroupsResponse()
	seen := make(map[string]bool, len(q.Groups))
	for _, group := range q.Groups {
		if seen[group] { // one result, as in Kafka: a second attempt would not find the group
			continue
		}
		seen[group] = true
		_, err := askCoordinator[wire.DeletedGroup](ctx, c, &wire.DeleteGroup{Group: wire.GroupID(group)})
		g := kmsg.NewDeleteGroupsResponseGroup()
		g.Group = group
		g.ErrorCode, g.ErrorMessage = c.codeAndMessage(err)
		a.Groups = append(a.Groups, g)
	}
	return a
}
