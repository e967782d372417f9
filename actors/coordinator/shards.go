package coordinator

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/sync/semaphore"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// Shards has the coordinators of one internal topic on this broker: one shard for each partition that the broker
// leads. All methods may be called from any goroutine.
type Shards struct {
	Config

	actor *actor.PID
	table atomic.Pointer[[]*Shard] // by partition; immutable, replaced by the actor
	loads *semaphore.Weighted      // limits how many partitions are read at the same time

	mu       sync.Mutex
	creation *topicCreation // creation of the topic; nil if none is in progress
}

// Config has the settings and dependencies of a Shards value.
type Config struct {
	Broker

	Name    string // name of the actor
	Topic   string
	New     func(*Runtime) State // returns an empty state for a new shard
	Metrics *Metrics
}

// Broker has the parts of a broker that coordinators of every kind need.
type Broker struct {
	Sys        *system.System
	Partitions *replica.Partitions
	Leased     func() bool // whether this broker has a valid lease from the controller
	// Request sends a command to the controller. It calls answered on another goroutine.
	Request func(command metadata.Command, answered func(error))
}

// Shard represents the coordinator of one partition, in one leader epoch. Any goroutine may use it. The actor itself is a
// Runtime.
type Shard struct {
	system.Ending

	Partition *replica.Partition
	Epoch     wire.LeaderEpoch
	PID       *actor.PID
	State     State

	loaded  atomic.Bool
	queued  atomic.Int64 // bytes of records that are not committed yet
	waiting atomic.Int64 // requests without an answer

	inFlight *inFlight // batches of this and earlier shards of the partition that are being appended
}

// Start starts the actor that starts and stops the shards. The caller must make sure that Watch is called when the leader
// of a partition changes.
func Start(cfg Config) (*Shards, error) {
	s := &Shards{Config: cfg, loads: semaphore.NewWeighted(concurrentLoads)}
	var err error
	s.actor, err = cfg.Sys.SpawnVital(cfg.Name, func() actor.Actor { return &shardsActor{shards: s, slots: make(map[int32]*shardSlot)} })
	return s, err
}

// Watch informs the shards that this broker has begun or ceased to lead a partition of the topic.
func (s *Shards) Watch(part *replica.Partition) { s.Sys.Send(s.actor, &leaderChanged{part}) }

// Send sends a message to all shards. The State of each shard handles it.
func (s *Shards) Send(message any) { s.Sys.Send(s.actor, message) }

// StopAll ends all shards, and answers the callers that wait for them.
func (s *Shards) StopAll() { s.Sys.Send(s.actor, &stopShards{}) }

// StopActor stops the actor that Start has started. It is called after StopAll.
func (s *Shards) StopActor() { s.Sys.Stop(s.actor) }

// All returns the shards by partition. An entry is nil if this broker has no shard for the partition.
func (s *Shards) All() []*Shard {
	if table := s.table.Load(); table != nil {
		return *table
	}
	return nil
}

// Limits for requests and records that wait. Above these limits clients get an error, and retry.
const (
	maxWaiting     = 128 << 10 // requests to a shard that have no answer yet
	maxQueuedBytes = 32 << 20  // records of a shard that are not committed yet
)

// Of returns the shard of a partition, or nil if this broker has none. It also returns an error if the shard cannot serve
// clients. The function partition receives the number of partitions of the topic, and chooses the partition.
func (s *Shards) Of(partition func(partitions int32) int32) (*Shard, error) {
	var shard *Shard
	if all := s.All(); len(all) > 0 {
		shard = all[partition(int32(len(all)))]
	}
	if shard == nil && s.expects(partition) {
		return nil, wire.CoordinatorLoadInProgress // with NOT_COORDINATOR, librdkafka's first request for offsets fails
	}
	err := shard.Ready()
	if err != nil && shard != nil && s.MayAnswer(shard) != nil {
		err = wire.NotCoordinator // another broker may be the coordinator now: the client should look it up, not wait
	}
	return shard, err
}

// expects reports whether the metadata sends clients to this broker for a partition, whose replica may still be opening.
func (s *Shards) expects(partition func(partitions int32) int32) bool {
	image := s.Sys.Image.Load()
	topic, ok := image.Topic(s.Topic)
	if !ok {
		return false
	}
	state, ok := image.Partition(topic.ID, partition(topic.Partitions))
	return ok && state.Leader == s.Sys.Self && s.Leased()
}

// Enter counts a request that waits for the shard. It returns false if too many requests or records wait already. The
// caller must call Leave once the request has ended, even if Enter has returned false.
func (s *Shard) Enter() bool {
	return s.waiting.Add(1) <= maxWaiting && s.queued.Load() <= maxQueuedBytes
}

// Leave reports that a request has ended. See Enter.
func (s *Shard) Leave() { s.waiting.Add(-1) }

// Ready returns nil if the shard can serve clients, and otherwise the error for the clients. The shard s may be nil.
func (s *Shard) Ready() error {
	switch {
	case s == nil || s.Over() || !s.Leads():
		return wire.NotCoordinator
	case !s.Loaded():
		return wire.CoordinatorLoadInProgress
	}
	return nil
}

// Leads returns whether this broker still leads the partition in the epoch of the shard, as far as the broker knows.
func (s *Shard) Leads() bool {
	view := s.Partition.View()
	return view != nil && view.LeaderEpoch == s.Epoch
}

// Loaded returns whether the shard has loaded its state.
func (s *Shard) Loaded() bool { return s.loaded.Load() }

// Queued returns the bytes of records that are not committed yet.
func (s *Shard) Queued() int64 { return s.queued.Load() }

// MayAnswer returns an error if a shard must not answer clients. Without a valid lease, this broker may have been
// replaced as the coordinator without knowing it. The shard then lacks the changes that the new coordinator has already
// confirmed to clients.
func (s *Shards) MayAnswer(shard *Shard) error {
	if (s.Leased() || planted.LeaseNotChecked) && shard.Leads() {
		return nil
	}
	state, ok := s.Sys.Image.Load().Partition(shard.Partition.TP.Topic, shard.Partition.TP.Partition)
	if ok && len(state.Replicas) == 1 && shard.Leads() {
		return nil // no other broker can lead the partition
	}
	return wire.NotCoordinator
}

// shardsActor starts a shard for each partition that this broker leads. When the leader epoch ends or the shard fails,
// the shard stops with all its children. The next shard reads the log again.
type shardsActor struct {
	shards   *Shards
	slots    map[int32]*shardSlot
	stopping bool
}

// shardSlot is the state of one partition: its present shard, and data that outlives the shard.
type shardSlot struct {
	part     *replica.Partition
	shard    *Shard    // nil while there is no shard
	inFlight *inFlight // batches that are being appended, also by earlier shards
	ended    bool      // the shard is stopping
	pausing  bool      // no new shard is started before shardPause arrives
	pause    *time.Timer
	failures int       // number of shards in a row that have failed
	since    time.Time // when the present shard began
}

// leaderChanged reports that this broker has begun or ceased to lead a partition of the topic.
type leaderChanged struct{ part *replica.Partition }

// shardPause ends the pause before a new shard is started.
type shardPause struct{ partition int32 }

// stopShards ends all shards.
type stopShards struct{}

// Receive implements actor.Actor.
func (a *shardsActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started, *actor.Stopping, *actor.Stopped:
	case *leaderChanged:
		a.onLeaderChanged(ctx, msg.part)
	case *shardPause:
		a.onPause(ctx, msg)
	case *actor.Terminated:
		a.onTerminated(ctx, msg.Who)
	case *stopShards:
		a.onStop(ctx)
	default:
		for _, s := range a.slots {
			if s.shard != nil && !s.ended {
				ctx.Send(s.shard.PID, msg)
			}
		}
	}
}

func (a *shardsActor) onLeaderChanged(ctx actor.Context, part *replica.Partition) {
	s := a.slots[part.TP.Partition]
	if s == nil {
		s = new(shardSlot)
		a.slots[part.TP.Partition] = s
	}
	if s.part != part {
		// The slot is new, or this broker has a new replica, for example because the topic was deleted and created again.
		// In the second case, the old replica does not lead any more.
		a.end(ctx, s)
		s.part, s.inFlight, s.failures = part, new(inFlight), 0
	}
	a.updateShard(ctx, s)
}

// updateShard starts or ends the shard of a slot, if the role of the partition's replica has changed.
func (a *shardsActor) updateShard(ctx actor.Context, s *shardSlot) {
	view := s.part.Leading()
	switch {
	case s.shard != nil && (view == nil || view.LeaderEpoch != s.shard.Epoch):
		a.end(ctx, s)
	case s.shard == nil && view != nil && !s.pausing && !a.stopping:
		a.begin(ctx, s, view)
	}
}

// end stops a shard, and answers its callers at once.
func (a *shardsActor) end(ctx actor.Context, s *shardSlot) {
	if s.shard == nil || s.ended {
		return
	}
	s.ended = true
	s.shard.End(wire.NotCoordinator)
	ctx.Stop(s.shard.PID)
	a.publish()
}

func (a *shardsActor) begin(ctx actor.Context, s *shardSlot, view *replica.LeaderView) {
	shard := &Shard{Ending: system.NewEnding(), Partition: s.part, Epoch: view.LeaderEpoch, inFlight: s.inFlight}
	runtime := newRuntime(a.shards, shard, view.Log)
	shard.State = a.shards.New(runtime)
	pid, err := ctx.SpawnNamed(system.ChildProps(func() actor.Actor { return runtime }), strconv.Itoa(int(s.part.TP.Partition)))
	if err != nil {
		panic("actors: a partition has two shards: " + err.Error())
	}
	shard.PID = pid
	s.shard, s.ended, s.since = shard, false, a.shards.Sys.Now()
	a.publish()
}

func (a *shardsActor) onTerminated(ctx actor.Context, who *actor.PID) {
	for number, s := range a.slots {
		if s.shard == nil || s.shard.PID.Id != who.Id {
			continue
		}
		s.shard.End(wire.NotCoordinator)
		failed := !s.ended
		s.shard, s.ended = nil, false
		a.publish()
		if !failed {
			s.failures = 0
		} else if s.failures = a.shards.Sys.FailuresInRow(s.failures, s.since); s.failures > 1 {
			s.pausing = true
			s.pause = a.shards.Sys.SendAfter(system.RespawnPause(s.failures), ctx.Self(), &shardPause{partition: number})
		}
		a.updateShard(ctx, s)
		return
	}
}

func (a *shardsActor) onPause(ctx actor.Context, msg *shardPause) {
	if s := a.slots[msg.partition]; s != nil {
		s.pausing = false
		a.updateShard(ctx, s)
	}
}

func (a *shardsActor) onStop(ctx actor.Context) {
	a.stopping = true
	for _, s := range a.slots {
		a.end(ctx, s)
		if s.pause != nil {
			s.pause.Stop()
		}
	}
}

// publish updates the table of shards that callers see.
func (a *shardsActor) publish() {
	var table []*Shard
	for number, s := range a.slots {
		if s.shard == nil || s.ended {
			continue
		}
		if table == nil {
			table = make([]*Shard, a.shards.Partitions.Size(s.part.TP.Topic))
		}
		if int(number) < len(table) { // otherwise the topic has been deleted
			table[number] = s.shard
		}
	}
	a.shards.table.Store(&table)
}
