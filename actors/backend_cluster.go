package actors

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// The methods in this file are for operators, and for the package cmd/node, which runs this broker. Any broker accepts the requests of operators.

// describeTime is how long DescribeCluster waits for the controller. After that, this broker describes the cluster from its
// own metadata.
const describeTime = 2 * time.Second

// DescribeCluster describes the brokers and the voters of the metadata log. It asks the controller, whose knowledge is the
// newest.
func (b *Broker) DescribeCluster(ctx context.Context) wire.ClusterDescription {
	if to, ok := b.sys.Peer(b.sys.Image.Load().Controller()); ok && to.Broker != b.cfg.ID {
		ctx, cancel := context.WithTimeout(ctx, describeTime)
		defer cancel()
		var described wire.ClusterDescription
		if b.sys.Forwards.Call(ctx, to, wire.KindDescribeCluster, &wire.Empty{}, &described) == nil {
			return described
		}
	}
	return b.confirmedCluster(ctx)
}

// Cluster describes the cluster from the metadata of this broker, without a request to another broker.
func (b *Broker) Cluster() wire.ClusterDescription {
	image := b.sys.Image.Load()
	described := wire.ClusterDescription{
		ClusterID: image.ClusterID(), Quorum: wire.Quorum{Leader: image.Controller()}, Blockers: b.balancing.Blockers(),
	}
	if q := b.quorum.Load(); q != nil {
		described.Quorum = *q
	}
	for _, one := range image.Brokers() {
		r, ok := image.Registration(one.ID)
		if !ok {
			continue
		}
		concerns := b.concernsOf(r.ID)
		described.Brokers = append(described.Brokers, wire.ClusterBroker{
			Broker: one, ClusterAddress: r.ClusterAddress, Epoch: r.Epoch, Incarnation: r.Incarnation, Standing: standingOf(image, &r),
			Troubles: concerns.Troubles().Sentences(), Warnings: concerns.Warnings().Sentences(), Concerns: concerns,
		})
	}
	return described
}

func standingOf(image *metadata.Local, r *metadata.Registration) wire.BrokerStanding {
	switch {
	case r.Fenced:
		return wire.BrokerFenced
	case image.Unreachable(r.ID):
		return wire.BrokerUnreachable
	case r.ShuttingDown:
		return wire.BrokerShuttingDown
	case r.Draining:
		return wire.BrokerDraining
	}
	return wire.BrokerOnline
}

// ClusterHealth returns the state of the cluster, and how many brokers can fail while all partitions and the metadata log still accept writes.
func (b *Broker) ClusterHealth(ctx context.Context) wire.ClusterHealth {
	_, health := b.clusterState(ctx)
	return health
}

// Observe returns a report on the traffic, disks, topics and groups of all brokers. The caller must not change the report.
func (b *Broker) Observe(ctx context.Context) *wire.ClusterReport {
	return b.confirmedReport(ctx, b.observer.Cluster(ctx))
}

// Trend returns the history of a topic or a group in the whole cluster.
func (b *Broker) Trend(ctx context.Context, q *wire.TrendRequest) *wire.Trend {
	return b.observer.Trend(ctx, q)
}

// Figures returns the data for this broker's Prometheus metrics.
func (b *Broker) Figures(ctx context.Context) *wire.Figures { return b.observer.Figures(ctx) }

// ListActors lists actors of all brokers.
func (b *Broker) ListActors(ctx context.Context, q *wire.ListActors) *wire.ActorList {
	return b.observer.Actors(ctx, q)
}

// Events returns the last events of the cluster, the latest one first.
func (b *Broker) Events(ctx context.Context) []wire.Event { return b.observer.Events(ctx) }

// ProbeStore makes every broker test the store of tiered topics.
func (b *Broker) ProbeStore(ctx context.Context) []wire.StoreProbe {
	return b.observer.ProbeStore(ctx, false)
}

// GroupProgress describes a group, and explains why it is behind. The result names only resources for which sees returns
// true.
func (b *Broker) GroupProgress(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	return b.explainer.Group(ctx, id, sees)
}

// WatchGroup is like GroupProgress, but all browsers that show the group share one answer, which can be two seconds
// old.
func (b *Broker) WatchGroup(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error) {
	return b.explainer.Watch(ctx, id, sees)
}

// ExplainBroker explains whether a broker and its disks work.
func (b *Broker) ExplainBroker(ctx context.Context, id wire.BrokerID) (wire.Diagnosis, error) {
	return b.explainer.Broker(ctx, id)
}

// LeaderFailures says for each partition what happens if its leader fails now.
func (b *Broker) LeaderFailures(ctx context.Context, partitions []wire.TopicPartition) []wire.Outlook {
	return b.explainer.LeaderFailures(ctx, partitions)
}

// BrokerFailure says what happens if a broker fails now. The result names only topics for which sees returns true.
func (b *Broker) BrokerFailure(ctx context.Context, id wire.BrokerID, sees func(topic string) bool) wire.BrokerOutlook {
	return b.explainer.BrokerFailure(ctx, id, sees)
}

// ExplainPartition explains why a partition is offline, under-replicated or slow.
func (b *Broker) ExplainPartition(ctx context.Context, topic string, partition int32) (wire.Diagnosis, error) {
	return b.explainer.Partition(ctx, topic, partition)
}

func (b *Broker) clusterState(ctx context.Context) (wire.ClusterDescription, wire.ClusterHealth) {
	described := b.DescribeCluster(ctx)
	for range quorumLooks { // a broker that has just started does not know the voters yet
		if len(described.Quorum.Voters) > 0 {
			break
		}
		b.sys.Pause(ctx, quorumLookInterval)
		described = b.DescribeCluster(ctx)
	}
	return described, healthOf(b.sys.Image.Load(), &described)
}

const (
	quorumLooks        = 20
	quorumLookInterval = 50 * time.Millisecond
)

// ElectLeaders makes the preferred replica of each requested partition its leader. An unclean election instead finds a
// leader for each partition that has none. It elects the most complete of the available replicas, even if that replica
// lacks committed records.
func (b *Broker) ElectLeaders(ctx context.Context, req wire.ElectLeaders) ([]wire.PartitionOutcome, error) {
	return controller.AskFor[[]wire.PartitionOutcome](ctx, b.client, metadata.ElectLeaders(req))
}

// AlterReassignments begins and cancels reassignments.
func (b *Broker) AlterReassignments(ctx context.Context, req wire.AlterReassignments) ([]wire.PartitionOutcome, error) {
	return controller.AskFor[[]wire.PartitionOutcome](ctx, b.client, metadata.AlterReassignments(req))
}

// FinishUpgrade raises the metadata version to the highest that every broker supports.
func (b *Broker) FinishUpgrade(ctx context.Context, req wire.FinishUpgrade) (wire.UpgradeProgress, error) {
	return controller.AskFor[wire.UpgradeProgress](ctx, b.client, metadata.FinishUpgrade{DryRun: req.DryRun})
}

// RemoveBroker begins, continues or cancels the removal of a broker. Unless the reply says that the controller continues by
// itself, the caller repeats the request until the removal is complete.
func (b *Broker) RemoveBroker(ctx context.Context, req wire.RemoveBroker) (wire.RemovedBroker, error) {
	if err := b.sys.Image.Load().ValidateDrainRate(req.Rate); err != nil {
		return wire.RemovedBroker{}, err
	}
	command := metadata.RemoveBroker{Broker: req.Broker, Cancel: req.Cancel, Rate: req.Rate}
	r, err := controller.AskFor[metadata.RemovedBroker](ctx, b.client, command)
	return wire.RemovedBroker{Left: r.Left, Moving: r.Moving, Done: r.Done, Automatic: r.Automatic}, cmp.Or(err, r.Err)
}

// Register registers a broker that joins the cluster through this broker.
func (b *Broker) Register(ctx context.Context, r metadata.RegisterBroker) metadata.RegisteredBroker {
	r.Fenced = true
	registered, err := controller.AskFor[metadata.RegisteredBroker](ctx, b.client, r)
	if err != nil {
		return metadata.RegisteredBroker{ID: r.ID, Err: err}
	}
	return registered
}

// HandOver makes other brokers lead the partitions of this broker, and also the metadata log if this broker is the
// controller. It returns when that is done, or when ctx ends. The broker keeps running until it is stopped.
func (b *Broker) HandOver(ctx context.Context) error { return b.membership.HandOver(ctx) }

// Ready returns nil while this broker may serve clients: it is registered, not fenced, and has a lease.
func (b *Broker) Ready() error { return b.membership.Ready() }

// WhileFresh returns a context that ends once this broker knows its metadata to be stale, and must disconnect its clients.
func (b *Broker) WhileFresh() context.Context { return b.membership.WhileFresh() }

// QuorumPeriod returns when this process first and last had a controller. Both times are zero if it never had one.
func (b *Broker) QuorumPeriod() (first, last time.Time) { return b.membership.QuorumPeriod() }

// MemberFailed reports to the controller that gossip has declared a broker dead. The broker may still be alive, so the
// controller decides whether to fence it.
func (b *Broker) MemberFailed(id wire.BrokerID, incarnation wire.Incarnation) {
	b.membership.MemberFailed(id, incarnation)
}

// Quorum returns the voters of the metadata log, as far as this broker knows them. The controller has the newest state.
func (b *Broker) Quorum() wire.Quorum {
	if q := b.quorum.Load(); q != nil {
		return *q
	}
	return wire.Quorum{Leader: wire.NoBroker}
}

// DescribeGossipKeys returns the gossip keys of each registered broker.
func (b *Broker) DescribeGossipKeys(ctx context.Context) []wire.GossipKeys {
	return b.gossipKeys.Describe(ctx)
}

// RotateGossipKey replaces the gossip keys of all brokers by a new one. It forwards the request to the controller, which
// runs one rotation at a time.
func (b *Broker) RotateGossipKey(ctx context.Context, req wire.RotateGossipKey) ([]wire.GossipKeys, error) {
	return b.gossipKeys.Rotate(ctx, req)
}

// concernsOf returns the concerns of a broker, as far as this broker knows them. Brokers send their concerns only to the controller. A former
// controller keeps those that it has received as the controller.
func (b *Broker) concernsOf(id wire.BrokerID) wire.Concerns {
	if id == b.cfg.ID {
		concerns := b.disks.Troubles()
		if alarm := b.twins.Alarm(); alarm != nil { // every broker has it, so heartbeats leave it out
			concerns = append(concerns, wire.NewConcern(wire.ConcernTwin, wire.Sentence(alarm)))
		}
		return append(concerns, b.warnings()...)
	}
	var reported wire.Concerns
	if known := b.reports.Load(); known != nil {
		reported = (*known)[id]
		if _, linked := b.sys.Peers.Incarnation(id); !linked { // a broker that has ended will not recover by itself
			reported = slices.DeleteFunc(slices.Clone(reported), func(c wire.Concern) bool { return c.Kind == wire.ConcernDiskHangs })
		}
	}
	// A broker with a short log sends no heartbeats.
	return slices.Concat(reported.Troubles(), b.controller.Warnings(id), reported.Warnings())
}

// warnings returns what an operator should know about this broker, although the broker works.
func (b *Broker) warnings() wire.Concerns {
	warnings := slices.Concat(b.MetadataWarnings(), b.cfg.Warnings(), b.mirrors.Warnings(), b.twins.Warnings())
	if loss := b.lossWarning.Load(); loss != nil {
		warnings = append(warnings, *loss)
	}
	if renewed := b.renewedWarnings.Load(); renewed != nil {
		warnings = append(warnings, *renewed...)
	}
	return warnings
}

// renewWarnings renews the warnings about uploads and holds until the broker stops. A heartbeat must not wait for the disk,
// so it takes the stored warnings.
func (b *Broker) renewWarnings() {
	b.sys.Every(wire.SampleTime, func() {
		renewed := slices.Concat(b.tiers.Warnings(), b.backups.HoldWarnings())
		b.renewedWarnings.Store(&renewed)
	})
}

// MetadataWarnings returns whether this broker's metadata log lacks entries or votes, or did so recently.
func (b *Broker) MetadataWarnings() wire.Concerns { return b.controller.Warnings(b.cfg.ID) }

// KillActor makes an actor of any broker panic, if the configuration of that broker allows it.
func (b *Broker) KillActor(ctx context.Context, on wire.BrokerID, q *wire.KillActor) error {
	if on == b.cfg.ID {
		return b.killHere(q)
	}
	to, known := b.sys.Peer(on)
	if !known {
		return wire.Errorf(wire.BrokerIDNotRegistered, "there is no broker %d", on)
	}
	return b.sys.Forwards.Call(ctx, to, wire.KindKillActor, q, new(wire.Empty))
}

func (b *Broker) killHere(q *wire.KillActor) error {
	if !b.cfg.Chaos {
		return wire.Errorf(wire.PolicyViolation, "broker %d does not allow its actors to be killed: start it with --chaos-token-file", b.cfg.ID)
	}
	return b.Kill(q.Name, "panic")
}

// Kill ends an actor of this broker, for fault injection. The name of the actor is "controller", "replica/<topic>/<partition>", "group/<group id>"
// or "transaction/<transactional id>". The names "groups/<partition>", "transactions/<partition>" and "shares/<partition>" stand for the coordinator
// of one partition of an internal topic. The parameter "how" is "panic" to make the actor panic, or "stop" to stop it.
func (b *Broker) Kill(name, how string) error {
	pid, err := b.victim(name)
	if err != nil {
		return err
	}
	switch how {
	case "panic":
		b.sys.Send(pid, &system.KillActor{})
	case "stop":
		b.sys.RecordFailure(pid.Id, "stopped on request")
		b.sys.Stop(pid)
	default:
		return wire.Errorf(wire.InvalidRequest, `actors are killed by "panic" or "stop", not by %q`, how)
	}
	b.sys.Logger.Warn("actor killed on request", "actor", name, "how", how)
	return nil
}

func (b *Broker) victim(name string) (*actor.PID, error) {
	if name == "controller" {
		if pid := b.client.Local(); pid != nil {
			return pid, nil
		}
		return nil, wire.Errorf(wire.ResourceNotFound, "no controller actor runs on broker %d at the moment", b.cfg.ID)
	}
	if id, is := strings.CutPrefix(name, "group/"); is {
		return b.groups.Find(wire.GroupID(id))
	}
	if id, is := strings.CutPrefix(name, "transaction/"); is {
		// This actor also coordinates all other transactional ids in the same partition of the transactions topic.
		return b.transactions.Find(wire.TransactionalID(id))
	}
	for kind, shards := range map[string]*coordinator.Shards{
		"groups/": b.groups.Shards(), "transactions/": b.transactions.Shards(), "shares/": b.shares.Shards(),
	} {
		if number, is := strings.CutPrefix(name, kind); is {
			return shardNumbered(shards, number)
		}
	}
	topic, partition, ok := replicaNamed(name)
	if !ok {
		return nil, wire.Errorf(wire.InvalidRequest,
			`actors that can be killed are "controller", "replica/<topic>/<partition>", "group/<group id>", `+
				`"transaction/<transactional id>", "groups/<partition>", "transactions/<partition>" `+
				`and "shares/<partition>", not %.300q`, name)
	}
	described, known := b.View().Topic(topic)
	if !known {
		return nil, wire.Errorf(wire.UnknownTopicOrPartition, "there is no topic %.300q", topic)
	}
	if part := b.partitions.Find(described.ID, partition); part != nil {
		if pid := part.Replica(); pid != nil {
			return pid, nil
		}
	}
	return nil, wire.Errorf(wire.ResourceNotFound, "broker %d has no replica of %s/%d at the moment", b.cfg.ID, topic, partition)
}

func shardNumbered(shards *coordinator.Shards, number string) (*actor.PID, error) {
	all := shards.All()
	if n, err := strconv.Atoi(number); err == nil && n >= 0 && n < len(all) && all[n] != nil {
		return all[n].PID, nil
	}
	return nil, wire.Errorf(wire.ResourceNotFound, "this broker does not coordinate partition %.20q of %s at the moment", number, shards.Topic)
}

func replicaNamed(name string) (topic string, partition int32, ok bool) {
	rest, is := strings.CutPrefix(name, "replica/")
	at := strings.LastIndexByte(rest, '/')
	if !is || at < 0 {
		return "", 0, false
	}
	n, err := strconv.ParseInt(rest[at+1:], 10, 32)
	return rest[:at], int32(n), err == nil && n >= 0
}
