package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

const (
	groupsPerRequest = 200

	// The first versions that take several groups. Kafka 2.8 lacks them, and answers only for the first group.
	findCoordinatorBatches = 4
	offsetFetchBatches     = 8
)

// withoutOffsets has the protocols of share groups, of the workers of Kafka Connect, and of Schema Registry.
var withoutOffsets = []string{"share", "connect", "sr"}

// Groups lists the groups that can have committed offsets, sorted. With an error, the list may be incomplete.
func (c *Client) Groups(ctx context.Context) ([]wire.GroupID, error) {
	cl, err := c.current(ctx)
	if err != nil {
		return nil, err
	}
	lists, errs := make([][]wire.GroupID, len(cl.brokers)), make([]error, len(cl.brokers))
	var running sync.WaitGroup
	for i, address := range slices.Sorted(maps.Values(cl.brokers)) {
		running.Go(func() { lists[i], errs[i] = c.listGroups(ctx, address) })
	}
	running.Wait()
	ids := slices.Concat(lists...)
	slices.Sort(ids)
	return slices.Compact(ids), cmp.Or(errs...)
}

func (c *Client) listGroups(ctx context.Context, address string) (ids []wire.GroupID, _ error) {
	a, err := ask[*kmsg.ListGroupsResponse](ctx, c, address, &kmsg.ListGroupsRequest{})
	if err != nil {
		return nil, err
	}
	for _, g := range a.Groups {
		if !slices.Contains(withoutOffsets, g.ProtocolType) {
			ids = append(ids, wire.GroupID(g.Group))
		}
	}
	return ids, errorOf(a.ErrorCode)
}

// Offsets reads all committed offsets of groups. The result is parallel to the ids. With stable, it returns the partitions
// that have an offset in an open transaction as Unstable.
func (c *Client) Offsets(ctx context.Context, ids []wire.GroupID, stable bool) []mirror.Group {
	if len(ids) == 0 {
		return nil
	}
	cl, err := c.current(ctx)
	groups, all := make([]mirror.Group, len(ids)), make([]*mirror.Group, len(ids))
	for i, id := range ids {
		groups[i], all[i] = mirror.Group{ID: id, Err: err}, &groups[i]
	}
	if err != nil {
		return groups
	}
	byAddress := map[string][]*mirror.Group{}
	inBatches(all, func(some []*mirror.Group) (int, error) { return c.findCoordinators(ctx, cl, some, byAddress) })
	var running sync.WaitGroup
	for address, coordinated := range byAddress {
		running.Go(func() {
			inBatches(coordinated, func(some []*mirror.Group) (int, error) { return c.fetchOffsets(ctx, address, some, stable) })
		})
	}
	running.Wait()
	return groups
}

// inBatches calls request until it has answered for all groups. Its first error fails the remaining groups.
func inBatches(groups []*mirror.Group, request func(some []*mirror.Group) (answered int, _ error)) {
	for len(groups) > 0 {
		answered, err := request(groups[:min(len(groups), groupsPerRequest)])
		if err != nil {
			for _, g := range groups {
				g.Err = err
			}
			return
		}
		groups = groups[answered:]
	}
}

// findCoordinators adds groups to the lists of their coordinators.
func (c *Client) findCoordinators(ctx context.Context, cl *cluster, groups []*mirror.Group, byAddress map[string][]*mirror.Group) (int, error) {
	q := &kmsg.FindCoordinatorRequest{CoordinatorKey: string(groups[0].ID)}
	for _, g := range groups {
		q.CoordinatorKeys = append(q.CoordinatorKeys, string(g.ID))
	}
	a, err := ask[*kmsg.FindCoordinatorResponse](ctx, c, cl.asked, q)
	if err != nil {
		return 0, err
	}
	if a.Version < findCoordinatorBatches {
		groups = groups[:1]
		a.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: q.CoordinatorKey, NodeID: a.NodeID, ErrorCode: a.ErrorCode}}
	}
	coordinators := entries[string, kmsg.FindCoordinatorResponseCoordinator]{}
	for i := range a.Coordinators {
		coordinators.add(a.Coordinators[i].Key, &a.Coordinators[i])
	}
	for _, g := range groups {
		found, err := coordinators.find(string(g.ID))
		if g.Err = err; err != nil {
			continue
		}
		address, err := cl.address(wire.BrokerID(found.NodeID))
		if g.Err = cmp.Or(errorOf(found.ErrorCode), err); g.Err == nil {
			byAddress[address] = append(byAddress[address], g)
		}
	}
	return len(groups), nil
}

func (c *Client) fetchOffsets(ctx context.Context, address string, groups []*mirror.Group, stable bool) (int, error) {
	q := &kmsg.OffsetFetchRequest{Group: string(groups[0].ID), RequireStable: stable}
	for _, g := range groups {
		q.Groups = append(q.Groups, kmsg.OffsetFetchRequestGroup{Group: string(g.ID), MemberEpoch: -1})
	}
	a, err := ask[*kmsg.OffsetFetchResponse](ctx, c, address, q)
	if err != nil {
		return 0, err
	}
	if a.Version < offsetFetchBatches {
		groups, a.Groups = groups[:1], []kmsg.OffsetFetchResponseGroup{asGroup(q.Group, a)}
	}
	answers := entries[string, kmsg.OffsetFetchResponseGroup]{}
	for i := range a.Groups {
		answers.add(a.Groups[i].Group, &a.Groups[i])
	}
	for _, g := range groups {
		answer, err := answers.find(string(g.ID))
		if err == nil {
			g.Offsets, g.Unstable, err = offsetsOf(answer)
		}
		g.Err = err
	}
	return len(groups), nil
}

// asGroup converts an answer for a single group.
func asGroup(id string, a *kmsg.OffsetFetchResponse) kmsg.OffsetFetchResponseGroup {
	g := kmsg.OffsetFetchResponseGroup{Group: id, ErrorCode: a.ErrorCode}
	for _, t := range a.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition(p))
		}
		g.Topics = append(g.Topics, topic)
	}
	return g
}

func offsetsOf(g *kmsg.OffsetFetchResponseGroup) (offsets []wire.OffsetCommit, unstable []wire.TopicNamePartition, _ error) {
	if code := wire.ErrorCode(g.ErrorCode); code != wire.None && code != wire.GroupIDNotFound {
		return nil, nil, code
	}
	seen := map[wire.TopicNamePartition]bool{}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			key := wire.TopicNamePartition{Topic: t.Topic, Partition: p.Partition}
			switch code := wire.ErrorCode(p.ErrorCode); {
			case seen[key]:
				return nil, nil, errRepeated
			case p.Partition < 0:
				return nil, nil, errImpossible
			case code == wire.UnstableOffsetCommit:
				unstable = append(unstable, key)
			case code == wire.UnknownTopicOrPartition, code == wire.TopicAuthorizationFailed: // no topic that a mirror follows
			case code != wire.None:
				return nil, nil, code
			case p.Offset >= 0:
				offsets = append(offsets, wire.OffsetCommit{
					Topic: t.Topic, Partition: p.Partition, Offset: wire.Offset(p.Offset), LeaderEpoch: wire.NoEpoch, Metadata: text(p.Metadata),
				})
			}
			seen[key] = true
		}
	}
	return offsets, unstable, nil
}
