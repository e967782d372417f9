package observer

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/wire"
)

// Figures returns the data for this broker's Prometheus metrics. The first call waits for the coordinators of consumer
// groups. Later calls wait for no actor: the broker asks the coordinators in the background.
func (o *Observer) Figures(ctx context.Context) *wire.Figures {
	image := o.Sys.Image.Load()
	f := &wire.Figures{
		Broker: o.Sys.Self, Controller: image.Controller() == o.Sys.Self, Brokers: image.Brokers(), Quorum: o.Quorum(),
		Topics: o.Partitions.TopicFigures(), Disks: o.disks(), Tiers: o.Tiers.Collect(),
	}
	if f.Controller {
		f.UncleanElections = o.UncleanElections()
	}
	groups := o.groups.Get(ctx)
	f.Groups, f.GroupsLeftOut = groups.groups, groups.leftOut
	for _, name := range image.TopicNames() {
		topic, exists := image.Topic(name)
		if !exists {
			continue
		}
		all := wire.TopicLeaders{Topic: name, Partitions: int(topic.Partitions)}
		for number := range topic.Partitions {
			p, ok := image.Partition(topic.ID, number)
			if !ok {
				continue
			}
			if slices.Contains(p.Replicas, f.Broker) {
				f.Replicas++
				f.MovingTo += count(p.Adding, f.Broker)
				f.MovingFrom += count(p.Removing, f.Broker)
			}
			if p.Leader == f.Broker || f.Controller && p.Leader == wire.NoBroker {
				f.Partitions = append(f.Partitions, o.partition(name, topic.ID, number, &p, image.MinISR(topic.ID, number)))
			}
			if number == 0 {
				all.Replicas = len(p.Replicas)
			}
			all.Elections += int64(p.LeaderEpoch) + 1
			if f.Controller && (p.Unavailable() || image.TierDoubted(topic.ID, number)) {
				f.Offline++
			}
		}
		if f.Controller {
			f.Cluster = append(f.Cluster, all)
		}
	}
	return f
}

func count(in []wire.BrokerID, id wire.BrokerID) int {
	if slices.Contains(in, id) {
		return 1
	}
	return 0
}

// partition describes a partition that this broker leads, or that has no leader.
func (o *Observer) partition(topic string, id wire.TopicID, number int32, p *wire.Partition, minISR int) wire.PartitionFigures {
	f := wire.PartitionFigures{
		Topic: topic, Partition: number, Leader: p.Leader, Preferred: len(p.Replicas) > 0 && p.Leader == p.Replicas[0],
		Replicas: len(p.Replicas), InSync: p.InSync(), MinISR: minISR, Lacking: p.UnderReplicated(),
	}
	if view := o.Partitions.View(id, number); view != nil {
		f.Known, f.Start, f.HighWatermark, f.LastStable = true, view.Start, view.HighWatermark, view.LastStable
		f.LogEnd, f.Bytes = view.Log.EndOffset(), view.Log.Size()
		f.Tier = o.Partitions.TierStatus(id, number)
	}
	return f
}

// groupFigures describes the groups that this broker coordinates.
type groupFigures struct {
	groups  []wire.GroupFigures
	leftOut int // number of groups that are not in the list
}

// maxAppendTimes is the largest number of queries in one call of Forwarder.AppendTimes.
const maxAppendTimes = 5_000

// describeGroups asks the coordinators of this broker's groups for their committed offsets. Then it asks the leaders of the
// partitions for the high watermark, and for the age of the first record that a group has not committed.
func (o *Observer) describeGroups(ctx context.Context) groupFigures {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	asking, enough := context.WithTimeout(ctx, groupsTime)
	reports, leftOut := o.Groups(asking)
	enough()
	image, shared := o.Sys.Image.Load(), o.shareProgress(ctx, reports)
	var queries []wire.AppendTimeQuery
	groups := make([]wire.GroupFigures, len(reports))
	for i := range reports {
		r, g := &reports[i], &groups[i]
		g.Shared = shared[i]
		g.Group, g.Members = r.Group, r.Members
		if r.Committed != nil {
			g.Offsets = []wire.CommittedFigures{}
		}
		for _, committed := range r.Committed {
			topic, exists := image.Topic(committed.Topic)
			if !exists {
				continue
			}
			for _, p := range committed.Offsets {
				g.Offsets = append(g.Offsets, wire.CommittedFigures{Topic: topic.Name, Partition: p.Partition, Committed: p.Offset, Lag: -1})
				queries = append(queries, wire.AppendTimeQuery{Topic: topic.ID, Partition: p.Partition, Offset: p.Offset})
			}
		}
	}
	leaders := replica.NewForwarder(o.Partitions)
	var answers []wire.AppendTime
	for some := range slices.Chunk(queries, maxAppendTimes) {
		answers = append(answers, leaders.AppendTimes(ctx, some)...)
	}
	for i := range groups {
		for j := range groups[i].Offsets {
			if p, answer := &groups[i].Offsets[j], &answers[0]; answer.Err == nil {
				p.Lag, p.Behind = max(int64(answer.HighWatermark-p.Committed), 0), answer.Age
			}
			answers = answers[1:]
		}
	}
	return groupFigures{groups, leftOut}
}
