package group

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// Groups gives access to the consumer groups of the cluster through this broker. All methods may be called from any
// goroutine, and may block.
type Groups struct {
	sys        *system.System
	partitions *replica.Partitions
	shards     *coordinator.Shards
	calls      atomic.Uint64 // number of the last call
	config     atomic.Pointer[group.Config]
	tooMany    atomic.Bool // the last report has reached group.lag.max.groups

	askShareState func(q wire.ShareStateRequest, answered func(*wire.ShareState))

	// FitOffsets adapts the offsets of mirrored topics in an answer, or returns an error after which the client asks again.
	// It may block. It is set before the first request, and may be nil.
	FitOffsets func(context.Context, *wire.FetchOffsets, []wire.FetchedOffset) error
}

// Config lists what Groups need.
type Config struct {
	coordinator.Broker

	Metrics *Metrics
	// AskShareState sends a request to a share coordinator, which stores the progress of share groups. It never blocks. It
	// calls answered once, on any goroutine.
	AskShareState func(q wire.ShareStateRequest, answered func(*wire.ShareState))
}

// maxWaitingOfGroup is the largest number of requests that may wait for one group. Above this limit, clients get an
// error, and retry. There are also limits for all groups in one partition of the offsets topic together: see
// coordinator.Shard.Enter.
const maxWaitingOfGroup = 16 << 10

// Start starts the coordinators of the partitions of the offsets topic that this broker leads.
func Start(cfg Config) (*Groups, error) {
	g := &Groups{sys: cfg.Sys, partitions: cfg.Partitions, askShareState: cfg.AskShareState}
	g.config.Store(groupDefaults(cfg.Sys.Image.Load()))
	var err error
	g.shards, err = coordinator.Start(coordinator.Config{
		Broker: cfg.Broker, Name: "groups", Topic: wire.OffsetsTopic, Metrics: cfg.Metrics.shards(),
		New: func(r *coordinator.Runtime) coordinator.State { return newGroupShard(g, r, cfg.Metrics) },
	})
	if err != nil {
		return nil, err
	}
	g.handleForwarded(cfg.Sys.Forwards)
	return g, nil
}

// Shards returns the shards of the offsets topic on this broker.
func (g *Groups) Shards() *coordinator.Shards { return g.shards }

// ImageChanged informs the shards of changes that concern groups. The new metadata image must already be in
// System.Image, because the shards and the coordinator actors read it there.
func (g *Groups) ImageChanged(before, after *metadata.Local, delta *metadata.Delta) {
	patternLimitChanged := g.config.Load().SmallPatternsOnly == after.SupportsLargePatterns()
	if len(delta.Configs) > 0 || patternLimitChanged {
		g.configure(before, after)
	}
	if changed := changedTopics(before, after, delta); changed != (group.TopicFilter{}) {
		g.shards.Send(&topicsChanged{topics: changed})
	}
}

// changedTopics returns the topics that were created or deleted, or have got more partitions. A change of the ACLs counts as well,
// since a member is assigned only topics that it may see.
func changedTopics(before, after *metadata.Local, delta *metadata.Delta) (changed group.TopicFilter) {
	if delta.ACLs && after.Access() != nil {
		changed.AddACLs()
	}
	for _, t := range delta.Topics {
		was, _ := before.TopicByID(t.ID)
		is, _ := after.TopicByID(t.ID)
		if t.Created || t.Deleted || was.Partitions != is.Partitions {
			changed.Add(t.Name)
		}
	}
	return changed
}

// FindCoordinator returns the broker that coordinates a group. The hash of the group's name selects a partition of
// the offsets topic, and the leader of that partition is the coordinator. If the topic does not exist, it is created.
func (g *Groups) FindCoordinator(ctx context.Context, id wire.GroupID) (wire.BrokerID, error) {
	return g.shards.Coordinator(ctx, id.Partition)
}

// Shard returns the shard of a group, or nil if this broker does not have it. If the shard cannot serve clients, Shard
// also returns an error.
func (g *Groups) Shard(id wire.GroupID) (*coordinator.Shard, error) { return g.shards.Of(id.Partition) }

// Ask passes a request to the coordinator actor of a group, if this broker coordinates the group. If the actor refuses
// the request, the reply has the reason. Ask returns INVALID_GROUP_ID if the request needs a group id and has none. Any
// other error means that there is no valid answer, so the client may retry.
func (g *Groups) Ask(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	id := q.Of()
	if err := group.CheckName(q); err != nil {
		return nil, err
	}
	ask := &groupAsk{request: q, call: group.Call(g.calls.Add(1)), reply: make(chan wire.GroupReply, 1)}
	for {
		shard, err := g.Shard(id)
		if err != nil {
			return nil, g.noShard(ctx, err)
		}
		if commit, ok := q.(*wire.CommitOffsets); ok && commit.Transaction != nil {
			if refused, err := g.enlist(ctx, shard, commit); refused != nil || err != nil {
				return refused, err
			}
			if planted.PendingOffsetsVisible {
				plain := *commit
				plain.Transaction = nil
				ask.request = &plain
			}
		}
		run, err := g.groupOf(ctx, shard, id)
		if err != nil {
			return nil, err
		}
		reply, err := g.askRun(ctx, shard, run, ask)
		switch {
		case errors.Is(err, errCoordinatorEnded): // repeat the request
		case err != nil:
			return nil, err
		default:
			return g.complete(ctx, q, reply)
		}
	}
}

// complete adds to a reply what the coordinator actor does not know.
func (g *Groups) complete(ctx context.Context, q wire.GroupRequest, reply wire.GroupReply) (wire.GroupReply, error) {
	switch r := reply.(type) {
	case *wire.GroupDescription:
		r.Coordinator = g.sys.Self
	case *wire.FetchedOffsets:
		if g.FitOffsets == nil {
			break
		}
		if err := g.FitOffsets(ctx, q.(*wire.FetchOffsets), r.Offsets); err != nil {
			return nil, err
		}
	}
	return reply, nil
}

// errCoordinatorEnded means that the coordinator actor of a group has ended before it handled a request. Ask then sends
// the request to the next actor of the group.
var errCoordinatorEnded = errors.New("the coordinator of the group has ended")

// noShard returns the error for a request to a group that has no shard on this broker. If the offsets topic does not
// exist, noShard creates it.
func (g *Groups) noShard(ctx context.Context, err error) error {
	if !errors.Is(err, wire.NotCoordinator) {
		return err
	}
	if _, exists := g.sys.Image.Load().Topic(wire.OffsetsTopic); exists {
		return err
	}
	if err := g.shards.CreateTopic(ctx); err != nil {
		return err
	}
	return wire.CoordinatorNotAvailable
}

// groupOf returns the groupRun of a group, through which requests reach its coordinator actor. If no such actor runs, the
// shard starts one.
func (g *Groups) groupOf(ctx context.Context, shard *coordinator.Shard, id wire.GroupID) (*groupRun, error) {
	run := shard.State.(*groupShard).table.find(id)
	switch {
	case run == nil || run.state == groupAsleep:
	case run.state == groupRefolding:
		return nil, wire.CoordinatorLoadInProgress
	default:
		return run, nil
	}
	reply := make(chan openedGroup, 1)
	g.sys.Send(shard.PID, &openGroup{id: id, reply: reply})
	opened, err := system.Await(ctx, &shard.Ending, reply)
	return opened.run, cmp.Or(err, opened.err)
}

// askRun sends a request to a coordinator actor. It waits until the actor replies or ends, or until ctx ends.
func (g *Groups) askRun(ctx context.Context, shard *coordinator.Shard, run *groupRun, ask *groupAsk) (wire.GroupReply, error) {
	defer shard.Leave()
	defer run.waiting.Add(-1)
	if admitted, ofGroup := shard.Enter(), run.waiting.Add(1); !admitted || ofGroup > maxWaitingOfGroup {
		return nil, wire.Errorf(wire.CoordinatorNotAvailable, "too many requests or records wait for the coordinator of group %.300q: try again", run.id)
	}
	if !run.leaving.Load() {
		g.sys.Send(run.pid, ask)
	}
	reply, err := system.Await(ctx, &run.Ending, ask.reply)
	if errors.Is(err, wire.RequestTimedOut) {
		g.sys.Send(run.pid, &groupCancel{call: ask.call})
	}
	if err != nil {
		return nil, err
	}
	return reply, g.shards.MayAnswer(shard)
}

// Find returns the actor of a group that this broker coordinates.
func (g *Groups) Find(id wire.GroupID) (*actor.PID, error) {
	shard, err := g.Shard(id)
	if err != nil {
		return nil, err
	}
	if run := shard.State.(*groupShard).table.find(id); run != nil && run.pid != nil {
		return run.pid, nil
	}
	return nil, wire.Errorf(wire.ResourceNotFound, "group %.300q has no coordinator on broker %d at the moment", id, g.sys.Self)
}

// List returns the groups that this broker coordinates.
func (g *Groups) List(q *wire.ListGroups) wire.GroupList {
	var list wire.GroupList
	for _, shard := range g.shards.All() {
		switch {
		case shard == nil:
		case !shard.Loaded():
			list.Err = wire.CoordinatorLoadInProgress
		default:
			shard.State.(*groupShard).table.each(func(run *groupRun) {
				if listed := *run.listed.Load(); listed.State != wire.GroupDead && matchesFilter(q, &listed) {
					listed.Coordinator = g.sys.Self
					list.Groups = append(list.Groups, listed)
				}
			})
		}
	}
	sortByID(list.Groups)
	return list
}

func sortByID(list []wire.ListedGroup) {
	slices.SortFunc(list, func(a, b wire.ListedGroup) int { return cmp.Compare(a.Group, b.Group) })
}

// matchesFilter returns whether a request for a list of groups includes g.
func matchesFilter(q *wire.ListGroups, g *wire.ListedGroup) bool {
	among := func(list []string, value string) bool {
		return len(list) == 0 || slices.ContainsFunc(list, func(s string) bool { return strings.EqualFold(s, value) })
	}
	return among(q.States, string(g.State)) && among(q.Types, string(g.Type))
}
