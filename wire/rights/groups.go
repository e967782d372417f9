package rights

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// askGroup sends a request to the coordinator of its group.
type askGroup func(context.Context, wire.GroupRequest) (wire.GroupReply, error)

// AskGroup calls ask to send the allowed part of a request to the coordinator of the group. In the reply, each forbidden topic that
// the request names has an error. Other forbidden topics are left out. AskGroup returns an error if the whole request is forbidden.
func (c Client) AskGroup(ctx context.Context, q wire.GroupRequest, ask askGroup) (wire.GroupReply, error) {
	if c.View.Access() == nil {
		c.noteGroup(q)
		return ask(ctx, q)
	}
	if commit, ok := q.(*wire.CommitOffsets); ok && commit.Transaction != nil {
		c = c.As(TxnOffsetCommit)
		if err := c.CheckTransaction(commit.Transaction.ID); err != nil {
			return nil, err
		}
	}
	if err := c.CheckGroup(q.Of()); err != nil {
		return nil, err
	}
	switch q := q.(type) {
	case *wire.CommitOffsets:
		return c.commitOffsets(ctx, q, ask)
	case *wire.DeleteOffsets:
		return c.deleteOffsets(ctx, q, ask)
	case *wire.FetchOffsets:
		if q.All {
			return c.fetchAllOffsets(ctx, q, ask)
		}
		return c.fetchOffsets(ctx, q, ask)
	case *wire.DescribeShareOffsets:
		return c.describeShareOffsets(ctx, q, ask)
	case *wire.AlterShareOffsets:
		return c.alterShareOffsets(ctx, q, ask)
	case *wire.DeleteShareOffsets:
		return c.deleteShareOffsets(ctx, q, ask)
	case *wire.ConsumerHeartbeat:
		q.Caller = wire.Caller{Principal: c.Caller.Principal, Host: c.Caller.Host}
	}
	for _, topic := range heartbeatTopics(q) {
		if err := c.CheckTopic(topic); err != nil {
			return nil, err
		}
	}
	reply, err := ask(ctx, q)
	switch reply := reply.(type) {
	case *wire.GroupDescription:
		if c.hidesAssigned(reply) {
			return nil, errAssigned
		}
	case *wire.GroupRebalances:
		return c.withoutHidden(reply), err
	}
	return reply, err
}

// noteGroup is called if there is no authorizer. The connection must still store which group and topics a request uses, because
// operators can list the clients with their resources. The permission checks store this, so noteGroup runs them. Without an authorizer,
// they always succeed.
func (c Client) noteGroup(q wire.GroupRequest) {
	_ = c.CheckGroup(q.Of())
	switch q := q.(type) {
	case *wire.CommitOffsets:
		for i := range q.Offsets {
			if o := &q.Offsets[i]; i == 0 || o.Topic != q.Offsets[i-1].Topic || o.TopicID != q.Offsets[i-1].TopicID {
				_ = c.checkEither(o.Topic, o.TopicID)
			}
		}
	case *wire.DeleteOffsets:
		_, _ = c.allowedPartitions(q.Topics)
	case *wire.FetchOffsets:
		_, _ = c.allowedPartitions(q.Topics)
	}
	for _, topic := range heartbeatTopics(q) {
		_ = c.CheckTopic(topic)
	}
}

// heartbeatTopics returns the topics that a heartbeat names. It returns none for other requests.
func heartbeatTopics(q wire.GroupRequest) []string {
	switch q := q.(type) {
	case *wire.ConsumerHeartbeat:
		return q.Topics
	case *wire.ShareHeartbeat:
		return q.Topics
	case *wire.StreamsHeartbeat:
		if q.Topology != nil {
			return q.Topology.Topics()
		}
	}
	return nil
}

func (c Client) commitOffsets(ctx context.Context, q *wire.CommitOffsets, ask askGroup) (wire.GroupReply, error) {
	errs := make([]error, len(q.Offsets))
	allowed := *q
	allowed.Offsets = nil
	for i := range q.Offsets {
		o := &q.Offsets[i]
		if i > 0 && o.Topic == q.Offsets[i-1].Topic && o.TopicID == q.Offsets[i-1].TopicID {
			errs[i] = errs[i-1]
		} else {
			errs[i] = c.checkEither(o.Topic, o.TopicID)
		}
		if errs[i] == nil {
			allowed.Offsets = append(allowed.Offsets, *o)
		}
	}
	return askSome(ctx, &allowed, errs, ask)
}

func (c Client) deleteOffsets(ctx context.Context, q *wire.DeleteOffsets, ask askGroup) (wire.GroupReply, error) {
	topics, errs := c.allowedPartitions(q.Topics)
	return askSome(ctx, &wire.DeleteOffsets{Group: q.Group, Topics: topics}, errs, ask)
}

// askSome sends q, the allowed part of a request that changes offsets. errs has an element for each partition of the whole
// request: nil if the partition is also in q, otherwise the reason why it is forbidden.
func askSome(ctx context.Context, q wire.GroupRequest, errs []error, ask askGroup) (wire.GroupReply, error) {
	if nothingAllowed(errs) {
		return &wire.CommittedOffsets{Errs: errs}, nil
	}
	reply, err := ask(ctx, q)
	if committed, ok := reply.(*wire.CommittedOffsets); ok && committed.Err == nil {
		return &wire.CommittedOffsets{Errs: merge(errs, committed.Errs, func(_ int, err error) error { return err })}, err
	}
	return reply, err
}

func (c Client) fetchOffsets(ctx context.Context, q *wire.FetchOffsets, ask askGroup) (wire.GroupReply, error) {
	allowed := *q
	var errs []error
	allowed.Topics, errs = c.allowedPartitions(q.Topics)
	fetched := &wire.FetchedOffsets{}
	if !nothingAllowed(errs) {
		reply, err := ask(ctx, &allowed)
		var ok bool
		if fetched, ok = reply.(*wire.FetchedOffsets); !ok || err != nil || fetched.Err != nil {
			return reply, err
		}
	}
	var refused []wire.FetchedOffset // for each partition of the request, the result if the partition is forbidden
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			refused = append(refused, wire.FetchedOffset{Topic: t.Topic, TopicID: t.TopicID, Partition: p, Offset: wire.NoOffset, LeaderEpoch: wire.NoEpoch})
		}
	}
	return &wire.FetchedOffsets{Offsets: merge(errs, fetched.Offsets, func(i int, err error) wire.FetchedOffset {
		refused[i].Err = err
		return refused[i]
	})}, nil
}

// fetchAllOffsets leaves out the topics that the client may not see. A reply of the coordinator may have only such topics. Then
// fetchAllOffsets asks the coordinator for the next offsets. It must not return an empty reply, which would mean that there are no more
// offsets.
func (c Client) fetchAllOffsets(ctx context.Context, q *wire.FetchOffsets, ask askGroup) (wire.GroupReply, error) {
	for next := *q; ; {
		reply, err := ask(ctx, &next)
		fetched, ok := reply.(*wire.FetchedOffsets)
		if err != nil || !ok || fetched.Err != nil {
			return reply, err
		}
		seen := *fetched
		seen.Offsets = only(fetched.Offsets, func(o *wire.FetchedOffset) bool { return c.SeesTopic(o.Topic) })
		after, more := fetched.Next()
		if len(seen.Offsets) > 0 || !more {
			return &seen, nil
		}
		next.After = after
	}
}

// allowedPartitions returns the topics that the client may use. It also returns an error or nil for each partition of all given topics.
func (c Client) allowedPartitions(topics []wire.NamedPartitions) (allowed []wire.NamedPartitions, errs []error) {
	for _, t := range topics {
		err := c.checkEither(t.Topic, t.TopicID)
		if err == nil {
			allowed = append(allowed, t)
		}
		errs = append(errs, slices.Repeat([]error{err}, len(t.Partitions))...)
	}
	return allowed, errs
}

// checkEither checks a topic that a request identifies by its name, or only by its id.
func (c Client) checkEither(name string, id wire.TopicID) error {
	if name == "" && !id.IsZero() {
		_, err := c.TopicByID(id)
		return err
	}
	return c.CheckTopic(name)
}

// errAssigned is the error for a request to describe a group that uses a forbidden topic. It does not name this topic, because the
// client must not find out that the topic exists.
var errAssigned = wire.Errorf(wire.TopicAuthorizationFailed,
	"the client has no permission for Describe on topics that the group uses: add an ACL that allows it")

// hidesAssigned reports whether a group uses a topic that the client may not see: a topic that is assigned to a member, or a topic of the
// Kafka Streams application. As in Kafka, the assignments of classic groups are not checked, because clients choose the encoding of
// these assignments.
func (c Client) hidesAssigned(g *wire.GroupDescription) bool {
	if g.Type == wire.ClassicGroup || c.Action.Topic == 0 {
		return false
	}
	hidden := func(t wire.NamedPartitions) bool { return !c.SeesTopic(t.Topic) }
	return g.Streams != nil && slices.ContainsFunc(g.Streams.Topology.Topics(), func(topic string) bool { return !c.SeesTopic(topic) }) ||
		slices.ContainsFunc(g.Members, func(m wire.DescribedMember) bool {
			return slices.ContainsFunc(m.Assigned, hidden) || slices.ContainsFunc(m.Target, hidden)
		})
}

// withoutHidden returns the history of a group without the topics that the client may not see.
func (c Client) withoutHidden(h *wire.GroupRebalances) *wire.GroupRebalances {
	seen := &wire.GroupRebalances{Err: h.Err, Rebalances: slices.Clone(h.Rebalances)}
	for i := range seen.Rebalances {
		r := &seen.Rebalances[i]
		r.Pauses = only(r.Pauses, func(p *wire.PartitionPause) bool { return c.SeesTopic(p.Topic) })
		if r.Trigger == wire.TopicsChanged && !c.As(DescribeCluster).Sees(wire.ClusterResource) {
			r.Detail = "" // the detail would name a topic
		}
	}
	return seen
}

// Explain returns why a group is behind or a partition has a problem. The parameter "explain" is the function that computes the answer.
// For a partition, the client also needs the permission to describe the cluster, since the answer names brokers and disks. For groups,
// the answer leaves out what the client may not see.
func (c Client) Explain(
	ctx context.Context, q *wire.ExplainRequest, explain func(context.Context, *wire.ExplainRequest, func(wire.Resource) bool) (wire.Diagnosis, error),
) (wire.Diagnosis, error) {
	var err error
	if q.Group != "" {
		err = c.CheckGroup(q.Group)
	} else if err = c.CheckTopic(q.Topic); err == nil {
		err = c.CheckCluster()
	}
	if err != nil {
		return wire.Diagnosis{}, err
	}
	return explain(ctx, q, c.Sees)
}

// ListGroups returns a list without the groups that the client may not see.
func (c Client) ListGroups(l wire.GroupList) wire.GroupList {
	l.Groups = only(l.Groups, func(g *wire.ListedGroup) bool { return c.SeesGroup(g.Group) })
	return l
}

// only returns the elements for which keep returns true. It does not change the list, which may belong to an actor.
func only[T any](list []T, keep func(*T) bool) []T {
	var kept []T
	for i := range list {
		if keep(&list[i]) {
			kept = append(kept, list[i])
		}
	}
	return kept
}

// merge returns the results for all elements of a request, in the order of the request. For an element with an error,
// refused returns the result. The parameter "results" has the results for all other elements. If this parameter is too short, merge
// also returns too few results, so that the listener reports an error.
func merge[T any](errs []error, results []T, refused func(i int, err error) T) []T {
	all := make([]T, 0, len(errs))
	for i, err := range errs {
		switch {
		case err != nil:
			all = append(all, refused(i, err))
		case len(results) == 0:
			return all
		default:
			all, results = append(all, results[0]), results[1:]
		}
	}
	return all
}

// nothingAllowed reports whether every element of a request has an error. A request without elements is allowed.
func nothingAllowed(errs []error) bool { return len(errs) > 0 && !slices.Contains(errs, nil) }
