// Package explainer explains why a consumer group is behind, or why a partition has a problem. It collects what the brokers
// know, and the rules of package cluster/explain find the cause:
//
//	coordinator of the group     members, committed offsets, rebalances
//	leaders of the partitions    ends of the logs, age of the records
//	brokers of the replicas      disks, connections to the leader
//	package observer             disks, latency and connections of all brokers
//
// If several browsers show the same group, they get the same answer for two seconds: see description.go.
//
// Start with Explainer.Group.
package explainer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/group"
	"github.com/troupe-mq/troupe/actors/observer"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// maxPartitions is the largest number of partitions of a group whose lag the explainer measures.
	maxPartitions = 10_000
	// recent is the shortest period for which the explainer measures how fast records arrive in a partition. If the
	// last two commits of the group are further apart, the period is the time between them.
	recent = time.Minute
)

// Config lists what an Explainer needs.
type Config struct {
	Sys      *system.System
	Replicas *replica.Partitions
	Groups   *group.Groups
	Observer *observer.Observer
	Cluster  func() wire.ClusterDescription // describes the cluster from the metadata of this broker
	Dirs     []*storage.Dir
	Offline  []string // paths of the log directories whose disks are not mounted
}

// Explainer explains the problems of all groups and partitions in the cluster. Its methods may be called from any goroutine.
type Explainer struct {
	Config

	leaders *replica.Forwarder

	mu           sync.Mutex
	descriptions map[wire.GroupID]*description // of the groups that browsers have shown recently
}

// New returns an Explainer, and registers its handler for requests of other brokers.
func New(cfg Config) *Explainer {
	e := &Explainer{Config: cfg, leaders: replica.NewForwarder(cfg.Replicas)}
	cfg.Sys.Forwards.Handle(wire.KindReplicaState, system.Answering(func(_ context.Context, q *wire.ReplicaQuery) (wire.Message, error) {
		return e.replicaState(q), nil
	}))
	return e
}

// Explain explains why a group is behind, or why a partition has a problem. For a group, the result names only resources for
// which sees returns true. For a partition, the caller must have checked the permissions.
func (e *Explainer) Explain(ctx context.Context, q *wire.ExplainRequest, sees func(wire.Resource) bool) (wire.Diagnosis, error) {
	if q.Group == "" {
		return e.Partition(ctx, q.Topic, q.Partition)
	}
	progress, err := e.Group(ctx, q.Group, sees)
	if err != nil {
		return wire.Diagnosis{}, err
	}
	return progress.Diagnosis, nil
}

// Group describes a group and its progress. The function sees returns whether the caller may see a resource. The result has
// only the topics that the caller may see. It names brokers and disks only if the caller may see the cluster.
func (e *Explainer) Group(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	p, err := e.describe(ctx, id, 0)
	if err != nil {
		return nil, err
	}
	return e.progress(ctx, p, sees), nil
}

// Watch is like Group, but it is for browsers. All browsers get the same answer for a group, and this answer can be two seconds old.
func (e *Explainer) Watch(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	p, err := e.describe(ctx, id, system.FreshTime)
	if err != nil {
		return nil, err
	}
	return e.progress(ctx, p, sees), nil
}

// committed returns the committed offsets of a group. It stops once it has more than maxPartitions of them.
func (e *Explainer) committed(ctx context.Context, id wire.GroupID) (all []wire.FetchedOffset, err error) {
	q := &wire.FetchOffsets{Group: id, MemberEpoch: wire.UnknownMemberEpoch, All: true}
	for len(all) <= maxPartitions {
		fetched, err := ask[*wire.FetchedOffsets](ctx, e, q)
		if err != nil {
			return nil, err
		}
		all = append(all, fetched.Offsets...)
		next, more := fetched.Next()
		if !more {
			break
		}
		following := *q // another actor may still read the previous request
		following.After = next
		q = &following
	}
	return all, nil
}

// measure sets the ends of the log and the lag of each partition. For topics in which the group is behind, it also sets the last stable
// offset, and how many records arrive per second.
func (e *Explainer) measure(ctx context.Context, partitions []wire.PartitionProgress) {
	image := e.Sys.Image.Load()
	queries := make([]wire.AppendTimeQuery, len(partitions))
	for i := range partitions {
		topic, _ := image.Topic(partitions[i].Topic)
		queries[i] = wire.AppendTimeQuery{Topic: topic.ID, Partition: partitions[i].Partition, Offset: partitions[i].Offset}
	}
	behind := make(map[string]bool)
	for i, t := range e.leaders.AppendTimes(ctx, queries) {
		p := &partitions[i]
		explain.Measure(p, &t)
		behind[p.Topic] = behind[p.Topic] || p.Lag != 0 && p.Err == nil
	}
	var (
		looks []wire.ListOffsets
		of    []*wire.PartitionProgress
		now   = e.Sys.Now()
	)
	for i := range partitions {
		if p := &partitions[i]; p.Err == nil && behind[p.Topic] {
			of = append(of, p)
			looks = append(looks,
				wire.ListOffsets{
					Topic: queries[i].Topic, Partition: p.Partition, CurrentEpoch: wire.NoEpoch,
					Timestamp: now.Add(-arrivalPeriod(p)).UnixMilli(),
				},
				wire.ListOffsets{
					Topic: queries[i].Topic, Partition: p.Partition, CurrentEpoch: wire.NoEpoch,
					Timestamp: wire.LatestTimestamp, Isolation: wire.ReadCommitted,
				})
		}
	}
	if len(looks) == 0 {
		return
	}
	found := e.leaders.ListOffsetsElsewhere(ctx, looks)
	for i, p := range of {
		if first := &found[2*i]; first.Err == nil {
			p.Arrives = 0
			if first.Offset != wire.NoOffset {
				p.Arrives = arrivalRate(p, first, now)
			}
		}
		if stable := &found[2*i+1]; stable.Err == nil {
			p.Stable = stable.Offset
		}
	}
}

// arrivalPeriod returns the period, up to now, for which the explainer measures how fast records arrive in a partition.
func arrivalPeriod(p *wire.PartitionProgress) time.Duration { return max(recent, p.Pace.Time) }

// arrivalRate returns how many records arrive in a partition per second. The parameter "oldest" describes the first record
// that has arrived in the period of arrivalPeriod. The timestamp of this record is from the producer, so the result is
// wrong if the clock of the producer is wrong.
func arrivalRate(p *wire.PartitionProgress, oldest *wire.ListedOffset, now time.Time) float64 {
	during := arrivalPeriod(p)
	if oldest.Offset <= p.LogStart { // the partition has no older records, so the period begins with this one
		during = min(max(now.Sub(time.UnixMilli(oldest.Timestamp)), time.Second), during)
	}
	return max(float64(p.End-oldest.Offset), 0) / during.Seconds()
}

// Partition explains the state of a partition.
func (e *Explainer) Partition(ctx context.Context, name string, number int32) (wire.Diagnosis, error) {
	image := e.Sys.Image.Load()
	topic, ok := image.Topic(name)
	if !ok {
		return wire.Diagnosis{}, wire.Errorf(wire.UnknownTopicOrPartition, "topic %.300q does not exist", name)
	}
	state, ok := image.Partition(topic.ID, number)
	if !ok {
		return wire.Diagnosis{}, wire.Errorf(wire.UnknownTopicOrPartition,
			"topic %.300s has %d partitions, and none with number %d", name, topic.Partitions, number)
	}
	report := e.Observer.Cluster(ctx)
	rules := explain.Partition{
		Partition: state, Topic: name, Number: number, MinISR: image.MinISR(topic.ID, number),
		Brokers: e.Cluster().Brokers, Missing: report.Missing, Reports: report.Brokers, Restoring: image.Unfilled(topic.ID, number),
	}
	head, tiered := image.Tier(wire.TopicPartition{Topic: topic.ID, Partition: number})
	rules.Tiered, rules.Doubted = tiered, head.Doubted
	// This broker's metadata is newer than the report of the cluster. But only the report has the disk problems of all brokers,
	// because brokers send them only to the controller.
	for i := range rules.Brokers {
		b := &rules.Brokers[i]
		if at := slices.IndexFunc(report.Cluster.Brokers, func(known wire.ClusterBroker) bool { return known.ID == b.ID }); at >= 0 {
			b.Concerns = slices.Concat(b.Concerns.Of(wire.ConcernShortMetadata), report.Cluster.Brokers[at].Concerns)
		}
	}
	// Ask only brokers that have sent a report: the others would probably not answer this request, either.
	running := slices.DeleteFunc(slices.Clone(state.Replicas), func(id wire.BrokerID) bool {
		return slices.ContainsFunc(report.Missing, func(m wire.MissingReport) bool { return m.Broker == id })
	})
	rules.States = e.replicaStates(ctx, &wire.ReplicaQuery{Topic: topic.ID, Partition: number}, running)
	for _, id := range state.Replicas {
		switch image.ReplicaCondition(topic.ID, number, id) {
		case metadata.ReplicaWhole:
		case metadata.ReplicaDamaged:
			rules.Damaged = append(rules.Damaged, id)
		case metadata.ReplicaRefilling:
			rules.Refilling = append(rules.Refilling, id)
		}
		if image.AwaitsDisk(wire.TopicPartition{Topic: topic.ID, Partition: number}, id) {
			rules.WrongDisk = append(rules.WrongDisk, id)
		}
	}
	d := rules.Diagnose()
	if !state.Unavailable() && !rules.Doubted {
		for _, id := range state.Replicas {
			if !slices.Contains(state.Offline, id) {
				d.Outlooks = append(d.Outlooks, failureOf(id, &report.Cluster).partition(image, topic, number))
			}
		}
	}
	return d, nil
}
