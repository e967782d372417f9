package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/throttle"
)

func (c *call) createTopics(ctx context.Context, req *wire.CreateTopicsRequest) wire.Message {
	created := c.client.CreateTopics(ctx, req.Topics, req.ValidateOnly, c.changeTopics().CreateTopics)
	return &wire.CreateTopicsReply{Topics: created}
}

func (c *call) deleteTopics(ctx context.Context, req *wire.DeleteTopicsRequest) wire.Message {
	return &wire.DeleteTopicsReply{Topics: c.client.DeleteTopics(ctx, req.Topics, c.changeTopics().DeleteTopics)}
}

func (c *call) createPartitions(ctx context.Context, req *wire.CreatePartitionsRequest) wire.Message {
	errs := c.client.CreatePartitions(ctx, req.Topics, req.ValidateOnly, c.changeTopics().CreatePartitions)
	return &wire.ErrorsReply{Errors: errs}
}

// changeTopics returns a TopicBackend that changes topics, and counts these changes against the client's quota.
func (c *call) changeTopics() throttle.TopicBackend {
	return &throttle.Topics{TopicBackend: c.backend, Client: &c.quota}
}

func (c *call) deleteRecords(ctx context.Context, req *wire.DeleteRecords) wire.Message {
	if err := c.client.CheckTopicID(req.Topic); err != nil {
		return &wire.Failure{Err: err}
	}
	start, err := c.forwarder.DeleteRecords(ctx, req)
	return orFailure(&wire.DeleteRecordsReply{LogStartOffset: start}, err)
}
