package rights

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// Most functions in this file remove the forbidden part of a request, and pass the rest to the function that is their last parameter. They
// return the results for the whole request, in the order of the request.

// CreateTopics creates topics. The results have the settings of a new topic only if the client may see these settings.
func (c Client) CreateTopics(
	ctx context.Context, topics []wire.NewTopic, validateOnly bool, create func(context.Context, []wire.NewTopic, bool) []wire.CreatedTopic,
) []wire.CreatedTopic {
	check := func(t *wire.NewTopic) error { return c.CheckTopic(t.Name) }
	run := func(allowed []wire.NewTopic) []wire.CreatedTopic { return create(ctx, allowed, validateOnly) }
	created := some(c, topics, check, run, func(t *wire.NewTopic, err error) wire.CreatedTopic {
		return wire.CreatedTopic{Name: t.Name, Err: err}
	})
	for i := range created {
		if t := &created[i]; t.Err == nil && !c.As(DescribeConfigs).SeesTopic(t.Name) {
			t.Partitions, t.ReplicationFactor, t.Configs = -1, -1, nil
		}
	}
	return created
}

// AutoCreateTopics creates topics that a request names, but which do not exist yet. It needs the same rights as CreateTopics.
func (c Client) AutoCreateTopics(
	ctx context.Context, names []string, create func(context.Context, []string) []wire.CreatedTopic,
) []wire.CreatedTopic {
	check := func(name *string) error { return c.As(CreateTopics).CheckTopic(*name) }
	run := func(allowed []string) []wire.CreatedTopic { return create(ctx, allowed) }
	return some(c, names, check, run, func(name *string, err error) wire.CreatedTopic { return wire.CreatedTopic{Name: *name, Err: err} })
}

// DeleteTopics deletes topics. If the request names a forbidden topic by id, the result has the name of the topic.
// But if the client may not see the topic, the name stays empty.
func (c Client) DeleteTopics(
	ctx context.Context, refs []wire.TopicRef, remove func(context.Context, []wire.TopicRef) []wire.DeletedTopic,
) []wire.DeletedTopic {
	check := func(r *wire.TopicRef) error {
		err := c.checkEither(r.Name, r.ID)
		if _, ok := c.View.Topic(r.Name); err != nil && !ok && r.Name != "" && c.As(Metadata).SeesTopic(r.Name) {
			return wire.UnknownTopicOrPartition // as in Kafka, a client with Describe learns that the topic does not exist
		}
		return err
	}
	run := func(allowed []wire.TopicRef) []wire.DeletedTopic { return remove(ctx, allowed) }
	return some(c, refs, check, run, func(r *wire.TopicRef, err error) wire.DeletedTopic {
		refused := wire.DeletedTopic{Name: r.Name, ID: r.ID, Err: err}
		if topic, ok := c.View.TopicByID(r.ID); ok && r.Name == "" && c.As(Metadata).SeesTopic(topic.Name) {
			refused.Name = topic.Name
		}
		return refused
	})
}

// CreatePartitions adds partitions to topics.
func (c Client) CreatePartitions(
	ctx context.Context, more []wire.MorePartitions, validateOnly bool, create func(context.Context, []wire.MorePartitions, bool) []error,
) []error {
	check := func(m *wire.MorePartitions) error { return c.CheckTopic(m.Topic) }
	return some(c, more, check, func(allowed []wire.MorePartitions) []error { return create(ctx, allowed, validateOnly) }, keep)
}

// AlterConfigs changes configurations.
func (c Client) AlterConfigs(
	ctx context.Context, changes []wire.AlterConfigs, validateOnly bool, alter func(context.Context, []wire.AlterConfigs, bool) []error,
) []error {
	check := func(a *wire.AlterConfigs) error { return c.CheckConfigs(a.Resource) }
	return some(c, changes, check, func(allowed []wire.AlterConfigs) []error { return alter(ctx, allowed, validateOnly) }, keep)
}

func keep[T any](_ *T, err error) error { return err }

// CheckConfigs returns an error unless the client may carry out its action (Client.Action) on the configuration of a resource. The
// configurations of brokers and of client metrics belong to the cluster.
func (c Client) CheckConfigs(r wire.ConfigResource) error {
	switch r.Type {
	case wire.ConfigTopic:
		return c.CheckTopic(r.Name)
	case wire.ConfigGroup:
		return c.CheckGroup(wire.GroupID(r.Name))
	default:
		return c.CheckCluster()
	}
}

// EachTopic carries out the allowed part of a request for partitions: it calls run with the allowed elements. topic returns
// the topic of an element. refused returns the result for a forbidden element.
func EachTopic[T, R any](c Client, all []T, topic func(*T) wire.TopicID, run func([]T) []R, refused func(error) R) []R {
	check := c.TopicIDs()
	return some(c, all, func(one *T) error { return check(topic(one)) }, run, func(_ *T, err error) R { return refused(err) })
}

// TopicIDs returns a function that does the same as CheckTopicID, but remembers the latest topic. This saves time if a list has the
// partitions of a topic one after the other.
func (c Client) TopicIDs() func(wire.TopicID) error {
	var last wire.TopicID
	var err error
	return func(id wire.TopicID) error {
		if id != last || id.IsZero() {
			last, err = id, c.CheckTopicID(id)
		}
		return err
	}
}

// some calls run with the elements of a request for which check returns no error. For each forbidden element, refused
// returns the result.
func some[T, R any](c Client, all []T, check func(*T) error, run func([]T) []R, refused func(*T, error) R) []R {
	if c.View.Access() == nil {
		for i := range all {
			_ = check(&all[i]) // without an authorizer, this only records what the client uses, for "troupe client list"
		}
		return run(all)
	}
	allowed, errs := allowedOf(all, check)
	var results []R
	if len(allowed) > 0 {
		results = run(allowed)
	}
	return merge(errs, results, func(i int, err error) R { return refused(&all[i], err) })
}

// allowedOf returns the elements for which check returns no error, and the result of check for each element.
func allowedOf[T any](all []T, check func(*T) error) (allowed []T, errs []error) {
	errs = make([]error, len(all))
	for i := range all {
		if errs[i] = check(&all[i]); errs[i] == nil {
			allowed = append(allowed, all[i])
		}
	}
	return allowed, errs
}
