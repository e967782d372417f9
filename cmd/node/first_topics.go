package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
)

// firstTopicsPause is the time between two attempts to create the topics, and the time limit of one attempt.
const firstTopicsPause = 3 * time.Second

// createFirstTopics creates the topics of config.TopicsVariable. The first attempt comes before the broker serves clients,
// which could create the topics with other settings. Further attempts wait in the background for more brokers.
func (n *Node) createFirstTopics(ctx context.Context) error {
	pending := n.tryFirstTopics(ctx, n.cfg.FirstTopics)
	if len(pending) == 0 {
		return nil
	}
	n.log.Warn("cannot create topics yet: waiting for a controller, or for as many brokers as they have replicas",
		"key", config.TopicsVariable, "topics", len(pending))
	n.tasks.Go(func() {
		for len(pending) > 0 && sleepJittered(n.life, firstTopicsPause) == nil {
			pending = n.tryFirstTopics(n.life, pending)
		}
	})
	return nil
}

// tryFirstTopics creates the topics that do not exist, and returns those that need another attempt.
func (n *Node) tryFirstTopics(ctx context.Context, topics []wire.NewTopic) (pending []wire.NewTopic) {
	missing := slices.DeleteFunc(slices.Clone(topics), func(t wire.NewTopic) bool {
		_, exists := n.broker.View().Topic(t.Name)
		return exists
	})
	if len(missing) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, firstTopicsPause)
	defer cancel()
	for i, created := range n.broker.CreateTopics(ctx, missing, false) {
		switch err := created.Err; {
		case err == nil:
			n.log.Info("created a topic", "key", config.TopicsVariable, "topic", created.Name)
		case errors.Is(err, wire.TopicAlreadyExists):
		case ctx.Err() != nil, wire.Code(err).Retriable(), errors.Is(err, wire.InvalidReplicationFactor):
			pending = append(pending, missing[i])
		default:
			n.log.Error("cannot create a topic", "key", config.TopicsVariable, "topic", created.Name, "err", err)
		}
	}
	return pending
}
