package explainer

import (
	"context"

	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// failure predicts what happens if a broker fails now.
type failure struct{ explain.Failure }

func failureOf(id wire.BrokerID, cluster *wire.ClusterDescription) failure {
	return failure{explain.Failure{Of: id, Controller: explain.KeepsController(cluster, id)}}
}

func (f failure) partition(image *metadata.Local, topic wire.Topic, number int32) wire.Outlook {
	p := explain.FailedPartition{Topic: topic.Name, Number: number, MinISR: image.MinISR(topic.ID, number)}
	p.Before, _ = image.Partition(topic.ID, number)
	p.After, _ = image.PartitionAfterFailure(topic.ID, number, f.Of)
	if config, ok := image.TopicConfig(topic.ID); ok {
		p.Unclean = config.UncleanElection
	}
	return f.Partition(&p)
}

// LeaderFailures says for each partition what happens if its leader fails now. The result has one Outlook for each element of
// partitions.
func (e *Explainer) LeaderFailures(ctx context.Context, partitions []wire.TopicPartition) []wire.Outlook {
	image, cluster := e.Sys.Image.Load(), &e.Observer.Cluster(ctx).Cluster
	failures := make(map[wire.BrokerID]failure)
	outlooks := make([]wire.Outlook, len(partitions))
	for i, tp := range partitions {
		topic, _ := image.TopicByID(tp.Topic)
		state, _ := image.Partition(tp.Topic, tp.Partition)
		f, known := failures[state.Leader]
		if !known {
			f = failureOf(state.Leader, cluster)
			failures[state.Leader] = f
		}
		outlooks[i] = f.partition(image, topic, tp.Partition)
	}
	return outlooks
}

// BrokerFailure says what happens if a broker fails now. The result names only topics for which sees returns true.
func (e *Explainer) BrokerFailure(ctx context.Context, id wire.BrokerID, sees func(topic string) bool) wire.BrokerOutlook {
	image := e.Sys.Image.Load()
	f := failureOf(id, &e.Observer.Cluster(ctx).Cluster)
	return f.Broker(func(yield func(wire.Outlook) bool) {
		for tp := range image.Hosted(id) {
			topic, _ := image.TopicByID(tp.Topic)
			if !yield(f.partition(image, topic, tp.Partition)) {
				return
			}
		}
	}, sees)
}
