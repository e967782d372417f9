package node

import (
	"context"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/console"
	"github.com/troupe-mq/troupe/wire/record"
)

// source implements console.Source: it gives the console access to the broker.
type source struct{ n *Node }

func (s source) Ready() error { return s.n.CheckReady() }

func (s source) BrokerID() wire.BrokerID {
	if identity := s.n.identity.Load(); identity != nil {
		return identity.BrokerID
	}
	return wire.NoBroker
}

func (s source) View() wire.View {
	if !s.n.serving.Load() {
		return nil
	}
	return s.n.broker.View()
}

func (s source) Topics() console.Topics {
	if !s.n.serving.Load() {
		return nil
	}
	return topics{s.n.broker, s.n.broker.Forwarder()}
}

func (s source) Transactions() console.Transactions {
	if !s.n.serving.Load() {
		return nil
	}
	return s.n.broker.Forwarder()
}

// topics gives the console access to topics. It forwards requests for partitions to the brokers that lead them.
type topics struct {
	*actors.Broker

	leaders actors.Forwarder
}

func (t topics) Produce(p *wire.Produce) { t.leaders.Produce(p) }

func (t topics) Validation() record.Registry { return t.Registry().Validation() }

func (t topics) Browse(ctx context.Context, q *wire.Browse) []wire.BrowsedPartition {
	return t.leaders.Browse(ctx, q)
}

func (t topics) ListOffsetsElsewhere(ctx context.Context, queries []wire.ListOffsets) []wire.ListedOffset {
	return t.leaders.ListOffsetsElsewhere(ctx, queries)
}

func (s source) Security() console.Security {
	if !s.n.serving.Load() {
		return nil
	}
	return s.n.broker
}

func (s source) TopicConfigs(name string) []wire.ConfigEntry {
	if !s.n.serving.Load() {
		return nil
	}
	entries, _ := s.n.broker.DescribeConfigs(wire.ConfigResource{Type: wire.ConfigTopic, Name: name})
	return entries
}

func (s source) DeadLetterTopic(group wire.GroupID) string {
	if !s.n.serving.Load() {
		return ""
	}
	return s.n.broker.DeadLetterTopic(group)
}

// kill stops or crashes an actor on request of a client that has the chaos token.
func (n *Node) kill(actor, how string) error {
	if !n.serving.Load() {
		return wire.Errorf(wire.NotController, "this broker is starting or stopping")
	}
	return n.broker.Kill(actor, how)
}

func (s source) Observe(ctx context.Context) *wire.ClusterReport {
	if !s.n.serving.Load() {
		return nil
	}
	return s.n.broker.Observe(ctx)
}

func (s source) Trend(ctx context.Context, q *wire.TrendRequest) *wire.Trend {
	if !s.n.serving.Load() {
		return new(wire.Trend)
	}
	return s.n.broker.Trend(ctx, q)
}

func (s source) GroupProgress(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	if !s.n.serving.Load() {
		return nil, errNotServing
	}
	return s.n.broker.GroupProgress(ctx, id, sees)
}

func (s source) WatchGroup(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	if !s.n.serving.Load() {
		return nil, errNotServing
	}
	return s.n.broker.WatchGroup(ctx, id, sees)
}

func (s source) AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	if !s.n.serving.Load() {
		return nil, errNotServing
	}
	return s.n.broker.Forwarder().AskGroup(ctx, q)
}

func (s source) LeaderFailures(ctx context.Context, partitions []wire.TopicPartition) []wire.Outlook {
	if !s.n.serving.Load() {
		return make([]wire.Outlook, len(partitions))
	}
	return s.n.broker.LeaderFailures(ctx, partitions)
}

func (s source) BrokerFailure(ctx context.Context, id wire.BrokerID, sees func(topic string) bool) wire.BrokerOutlook {
	if !s.n.serving.Load() {
		return wire.BrokerOutlook{}
	}
	return s.n.broker.BrokerFailure(ctx, id, sees)
}

func (s source) ExplainBroker(ctx context.Context, id wire.BrokerID) (wire.Diagnosis, error) {
	if !s.n.serving.Load() {
		return wire.Diagnosis{}, errNotServing
	}
	return s.n.broker.ExplainBroker(ctx, id)
}

func (s source) ExplainPartition(ctx context.Context, topic string, partition int32) (wire.Diagnosis, error) {
	if !s.n.serving.Load() {
		return wire.Diagnosis{}, errNotServing
	}
	return s.n.broker.ExplainPartition(ctx, topic, partition)
}

func (s source) Balance(ctx context.Context) (wire.Balance, error) {
	if !s.n.serving.Load() {
		return wire.Balance{}, errNotServing
	}
	return s.n.broker.Balance(ctx, wire.BalanceRequest{})
}

func (s source) Backups() wire.BackupStatus {
	if !s.n.serving.Load() {
		return wire.BackupStatus{}
	}
	return s.n.broker.KnownBackups()
}

func (s source) MirrorNames() (names []string) {
	if img, ok := s.View().(*metadata.Local); ok {
		for _, m := range img.Mirrors() {
			names = append(names, m.Name)
		}
	}
	return names
}

func (s source) MirrorOf(name string) string {
	if img, ok := s.View().(*metadata.Local); ok {
		topic, _ := img.Topic(name)
		if state := img.Mirrored(topic.ID); state.ReadOnly() {
			return state.MirrorName
		}
	}
	return ""
}

func (s source) DescribeMirrors(ctx context.Context, q wire.DescribeMirrors) (wire.MirrorList, error) {
	if !s.n.serving.Load() {
		return wire.MirrorList{}, errNotServing
	}
	return s.n.broker.DescribeMirrors(ctx, q)
}

func (s source) ListActors(ctx context.Context, q *wire.ListActors) *wire.ActorList {
	if !s.n.serving.Load() {
		return new(wire.ActorList)
	}
	return s.n.broker.ListActors(ctx, q)
}

func (s source) KillActor(ctx context.Context, broker wire.BrokerID, q *wire.KillActor) error {
	if !s.n.serving.Load() {
		return errNotServing
	}
	return s.n.broker.KillActor(ctx, broker, q)
}

var errNotServing = wire.Errorf(wire.CoordinatorNotAvailable, "this broker is starting or stopping: try again in a moment")
