package source

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// topicsPerRequest keeps an answer with settings small enough for requestTimeout.
const topicsPerRequest = 500

// Survey lists the selected topics with their leaders. With details, it also reads their settings, and last their bounds.
func (c *Client) Survey(ctx context.Context, selects func(topic string) bool, details bool) (*mirror.Survey, error) {
	cl, err := c.discover(ctx)
	if err != nil {
		return nil, err
	}
	cl, topics, err := c.metadata(ctx, cl.asked, &kmsg.MetadataRequest{})
	if err != nil {
		return nil, err
	}
	c.adopt(cl)
	s := &mirror.Survey{ClusterID: cl.id, Topics: selected(topics, selects)}
	if !details {
		return s, nil
	}
	c.readSettings(ctx, cl, s.Topics)
	var questions []question
	for _, t := range s.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			questions = append(questions, question{mirror.Place{Topic: t.Name, ID: t.ID, Partition: int32(i), Leader: p.Leader}, &p.Bounds})
		}
	}
	askLeaders(cl, questions, func(address string, questions []question) error { return c.readBounds(ctx, address, questions) })
	return s, nil
}

// selected returns the topics of a survey, without details.
func selected(topics topicEntries, selects func(topic string) bool) (all []mirror.SourceTopic) {
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		a, err := topics.find(name)
		if name == "" || err == nil && a.IsInternal || !selects(name) {
			continue
		}
		t := mirror.SourceTopic{Name: name, Err: err}
		if err == nil {
			t.ID = a.TopicID
			t.Partitions, t.Err = partitionsOf(a)
		}
		if !errors.Is(t.Err, wire.UnknownTopicOrPartition) && !errors.Is(t.Err, wire.TopicAuthorizationFailed) {
			all = append(all, t)
		}
	}
	return all
}

func partitionsOf(t *kmsg.MetadataResponseTopic) ([]mirror.SourcePartition, error) {
	switch {
	case t.ErrorCode != 0:
		return nil, errorOf(t.ErrorCode)
	case wire.TopicID(t.TopicID).IsZero():
		return nil, errNoTopicIDs
	case len(t.Partitions) == 0:
		return nil, errOmitted
	}
	partitions, seen := make([]mirror.SourcePartition, len(t.Partitions)), make([]bool, len(t.Partitions))
	for _, p := range t.Partitions {
		if p.Partition < 0 || int(p.Partition) >= len(seen) || seen[p.Partition] {
			return nil, errImpossible
		}
		leader := wire.LeaderHint{Broker: wire.BrokerID(p.Leader), LeaderEpoch: max(wire.LeaderEpoch(p.LeaderEpoch), wire.NoEpoch)}
		if p.Leader < 0 || p.LeaderEpoch < 0 { // a fetch without an epoch would not notice an election
			leader.Broker = wire.NoBroker
		}
		partitions[p.Partition].Leader, seen[p.Partition] = leader, true
	}
	return partitions, nil
}

// readSettings sets Settings or SettingsErr of each topic.
func (c *Client) readSettings(ctx context.Context, cl *cluster, topics []mirror.SourceTopic) {
	var err error
	for some := range slices.Chunk(topics, topicsPerRequest) {
		if err == nil {
			err = c.describeConfigs(ctx, cl.asked, some)
		}
		if err != nil {
			for i := range some {
				some[i].SettingsErr = err
			}
		}
	}
}

func (c *Client) describeConfigs(ctx context.Context, address string, topics []mirror.SourceTopic) error {
	q := &kmsg.DescribeConfigsRequest{}
	for _, t := range topics {
		q.Resources = append(q.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name, ConfigNames: mirror.SourceKeys(),
		})
	}
	a, err := ask[*kmsg.DescribeConfigsResponse](ctx, c, address, q)
	if err != nil {
		return err
	}
	resources := entries[string, kmsg.DescribeConfigsResponseResource]{}
	for i := range a.Resources {
		resources.add(a.Resources[i].ResourceName, &a.Resources[i])
	}
	for i := range topics {
		r, err := resources.find(topics[i].Name)
		if err == nil {
			topics[i].Settings, topics[i].Own, err = settingsOf(r)
		}
		topics[i].SettingsErr = err
	}
	return nil
}

// settingsOf returns the values in force, and the keys that the topic sets itself.
func settingsOf(r *kmsg.DescribeConfigsResponseResource) (settings map[string]string, own []string, _ error) {
	if r.ErrorCode != 0 {
		return nil, nil, errorOf(r.ErrorCode)
	}
	settings = make(map[string]string, len(mirror.SourceKeys()))
	for _, setting := range r.Configs {
		if setting.Value == nil || !slices.Contains(mirror.SourceKeys(), setting.Name) {
			continue
		}
		settings[setting.Name] = *setting.Value
		if setting.Source == kmsg.ConfigSourceDynamicTopicConfig && !slices.Contains(own, setting.Name) {
			own = append(own, setting.Name)
		}
	}
	return settings, own, nil
}

// identities has what a broker has said about topics after it has answered a request that named them without ids.
type identities topicEntries

// identify asks a broker for the ids of topics, and checks that the broker still belongs to the cluster.
func (c *Client) identify(ctx context.Context, cl *cluster, address string, names []string) (identities, error) {
	slices.Sort(names)
	now, topics, err := c.metadata(ctx, address, metadataOf(slices.Compact(names)...))
	if err != nil {
		return nil, err
	}
	return identities(topics), cl.checkSame(now)
}

// check returns an error unless the name of a place still stands for its id.
func (ids identities) check(p mirror.Place) error {
	switch t, err := topicEntries(ids).find(p.Topic); {
	case err != nil:
		return err
	case t.ErrorCode != 0:
		return errorOf(t.ErrorCode)
	case t.TopicID != p.ID:
		return wire.InconsistentTopicID
	}
	return nil
}
