package coordinator

import (
	"fmt"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Runtime is the actor of a shard, the coordinator of one partition. It loads the state from the log, passes messages
// to the state, and appends the records that the state emits.
type Runtime struct {
	Sys    *system.System
	Shard  *Shard
	Logger *slog.Logger

	shards  *Shards
	log     *storage.Log
	appends appends
}

// State is the part of a coordinator that depends on its kind. Its methods run in the actor of the shard.
type State interface {
	// Fold returns an empty Fold for the committed records of the whole partition.
	Fold() Fold
	// Loaded takes over the result of the fold. After it has returned, the shard serves clients.
	Loaded(ctx actor.Context, fold Fold)
	// Receive handles a message, perhaps before Loaded was called. It must not wait.
	Receive(ctx actor.Context)
	// Committed is called for each batch, once it is committed and its effects are carried out. It is also called for a
	// transactional batch that the leader has refused permanently.
	Committed(ctx actor.Context)
	// Stopping is called when the shard ends, after Shard.Gone was closed. It stops all timers. It also ends the pending
	// requests whose callers do not wait for Shard.Gone.
	Stopping()
}

// Fold builds a state from records. It runs on a goroutine of its own.
type Fold interface {
	// Replay adds one committed record. It skips a record that it does not understand. The slices are valid only
	// until it returns.
	Replay(key, value []byte)
	// End is called after the last record.
	End()
}

// TransactionalFold is a Fold for a topic with records that belong to clients' transactions. A Fold without these methods
// gets such records through Replay, and gets no markers.
type TransactionalFold interface {
	Fold
	// ReplayTransactional adds one record of a transaction. The record counts only if the transaction is committed.
	ReplayTransactional(of wire.ProducerID, key, value []byte)
	// ReplayMarker ends the transaction of a producer. The producer may have no open transaction, because transaction
	// coordinators repeat markers.
	ReplayMarker(of wire.ProducerID, commit bool)
}

// Effect is an action that must wait until certain records are committed, such as an answer to a client.
type Effect interface {
	// Release carries out the effect. It is called once, in the actor of the shard. If the shard ends first, it is not called.
	Release(ctx actor.Context)
}

func newRuntime(shards *Shards, shard *Shard, log *storage.Log) *Runtime {
	return &Runtime{
		Sys: shards.Sys, Shard: shard, shards: shards, log: log,
		Logger: shards.Sys.Logger.With("topic", shards.Topic, "partition", shard.Partition.TP.Partition, "leader_epoch", shard.Epoch),
	}
}

// Receive implements actor.Actor.
func (r *Runtime) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		r.onStarted(ctx)
	case *partitionLoaded:
		r.onLoaded(ctx, msg)
	case *batchAppended:
		r.onAppended(ctx, msg)
	case *appendTick:
		r.onAppendTick(ctx, msg)
	case *actor.Stopping:
		r.Shard.End(wire.NotCoordinator)
		r.Shard.State.Stopping()
		r.appends.stop()
	case *actor.Stopped:
	default:
		r.Shard.State.Receive(ctx)
	}
}

// Recordings implements system.Recorded. It returns the calls that the State has recorded, or nil if it records none.
func (r *Runtime) Recordings() []*recording.Recording {
	if recorded, ok := r.Shard.State.(system.Recorded); ok {
		return recorded.Recordings()
	}
	return nil
}

func (r *Runtime) onStarted(ctx actor.Context) {
	self := ctx.Self()
	l := r.newLoad(r.Shard.State.Fold())
	r.Sys.Go(func() { r.Sys.Send(self, l.runAll()) })
}

func (r *Runtime) onLoaded(ctx actor.Context, msg *partitionLoaded) {
	if msg.err != nil {
		r.Fail(ctx, fmt.Errorf("load the partition: %w", msg.err))
		return
	}
	r.shards.Metrics.loaded(msg.took)
	r.Shard.State.Loaded(ctx, msg.fold)
	r.Shard.loaded.Store(true)
	r.Logger.Debug("partition loaded", "offset", msg.end, "took", msg.took)
}

// Reload replays the log into the given Fold, up to the present log end offset. It waits until these records are
// committed, and then calls done on another goroutine. If done gets an error, the Fold must not be used.
func (r *Runtime) Reload(fold Fold, done func(error)) {
	l := r.newLoad(fold)
	l.end = r.log.EndOffset()
	r.Sys.Go(func() { done(l.run().err) })
}

// EndOffset returns the log end offset of the partition. Records that are emitted from now on get this offset or a higher one.
func (r *Runtime) EndOffset() wire.Offset { return r.log.EndOffset() }

// Trim deletes the records below an offset, which the State no longer needs. It returns at once. If the records cannot be deleted now, they
// are deleted with those of the next call.
func (r *Runtime) Trim(below wire.Offset) { r.shards.Partitions.Trim(r.Shard.Partition, below) }

// Fail ends the shard, because its state may differ from the log. A new shard loads the partition again.
func (r *Runtime) Fail(ctx actor.Context, err error) {
	r.Logger.Warn("coordinator failed, and loads its partition again", "err", err)
	r.shards.Metrics.failed()
	r.Sys.RecordFailure(ctx.Self().Id, err.Error())
	r.Shard.End(wire.NotCoordinator)
	ctx.Stop(ctx.Self())
}
