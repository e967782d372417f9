package native

import (
	"context"
	"errors"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// The maximum numbers of topics and of resources that one request may name. The numbers are limited, since the answer is much longer than
// the request.
const (
	maxNamedTopics    = 20_000
	maxNamedResources = 1000
)

func (c *conn) metadata(f wire.Frame, admitted int) {
	var req wire.MetadataRequest
	err := wire.Parse(f.Body, &req)
	if n := len(req.Names) + len(req.IDs); err == nil && n > maxNamedTopics {
		err = wire.Errorf(wire.InvalidRequest, "the request names %d topics, at most %d are allowed: ask for all topics", n, maxNamedTopics)
	}
	if err != nil {
		c.refuse(f, admitted, err)
		return
	}
	client := c.client(f.Kind)
	reply, missing := describe(client, &req)
	if len(missing) == 0 || !req.AutoCreate || !c.s.backend.AutoCreates() {
		c.answer(f.Correlation, admitted, wire.KindMetadata, reply)
		return
	}
	partitions := c.quota.Counter(throttle.Mutated)
	c.task(f, admitted, func(ctx context.Context) wire.Message {
		created := make(map[string]error, len(missing))
		for _, t := range client.AutoCreateTopics(ctx, missing, c.s.backend.AutoCreateTopics) {
			if created[t.Name] = t.Err; t.Err == nil {
				partitions.Use(float64(t.Partitions), c.s.now())
			}
		}
		reply, _ := describe(c.client(wire.KindMetadata), &req)
		for i := range reply.Topics {
			t := &reply.Topics[i]
			err, asked := created[t.Name]
			switch {
			case t.Err == nil || !asked:
			case err == nil || errors.Is(err, wire.TopicAlreadyExists):
				t.Err = wire.LeaderNotAvailable // the topic exists, but not yet in the metadata of this broker
			default:
				t.Err = err
			}
		}
		return reply
	})
}

// describe answers a request of a client. It also returns the names in the request for which there is no topic.
func describe(client rights.Client, req *wire.MetadataRequest) (reply *wire.MetadataReply, missing []string) {
	view := client.View
	brokers, _ := wire.BrokersAt(client.Caller.Listener, view.Brokers())
	reply = &wire.MetadataReply{ClusterID: view.ClusterID(), Controller: view.Controller(), Brokers: brokers}
	names := req.Names
	if req.All {
		names = view.TopicNames()
	}
	reply.Topics = make([]wire.TopicMetadata, 0, len(names)+len(req.IDs))
	for _, name := range names {
		if req.All && !client.SeesTopic(name) {
			continue
		}
		topic, err := client.Topic(name)
		if errors.Is(err, wire.UnknownTopicOrPartition) {
			missing = append(missing, name)
			err = wire.Errorf(wire.UnknownTopicOrPartition, "there is no topic %q", name)
		}
		if err != nil {
			reply.Topics = append(reply.Topics, wire.TopicMetadata{Err: err, Name: name})
			continue
		}
		reply.Topics = append(reply.Topics, describeTopic(view, topic))
	}
	for _, id := range req.IDs {
		topic, err := client.TopicByID(id)
		if err != nil {
			reply.Topics = append(reply.Topics, wire.TopicMetadata{Err: err, ID: id})
			continue
		}
		reply.Topics = append(reply.Topics, describeTopic(view, topic))
	}
	return reply, missing
}

func describeTopic(view wire.View, topic wire.Topic) wire.TopicMetadata {
	t := wire.TopicMetadata{
		Name: topic.Name, ID: topic.ID, Internal: topic.Internal,
		Partitions: make([]wire.Partition, topic.Partitions),
	}
	for i := range t.Partitions {
		p, ok := view.Partition(topic.ID, int32(i))
		if !ok {
			p = wire.Partition{Leader: wire.NoBroker, LeaderEpoch: wire.NoEpoch}
		}
		t.Partitions[i] = p
	}
	return t
}
