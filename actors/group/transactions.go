package group

import (
	"cmp"
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// Producers commit offsets as a part of their transactions:
//
//  1. A client asks to commit offsets of a group. enlist() makes sure that the transaction includes the group's partition of
//     the offsets topic. For this, the leader of the partition may have to ask the coordinator of the transaction. Only the
//     client waits for the answer: the actors continue with other requests.
//  2. The group's actor sends the offsets to its shard (groupShard) in a groupEmitted. The shard appends them to the log.
//  3. The coordinator of the transaction decides to commit or abort, and calls WriteMarker. The shard appends the marker to
//     the log, and then informs the groups (transactionEnded).

// enlist makes sure that a transaction includes the partition of the offsets topic with the group's records. Otherwise the
// transaction could end without a marker there. If the transaction cannot include the partition, for example because
// the producer is fenced, enlist returns the reply that refuses the client's request. If enlist returns an error instead, the
// client may retry.
func (g *Groups) enlist(ctx context.Context, shard *coordinator.Shard, q *wire.CommitOffsets) (refused wire.GroupReply, _ error) {
	enlisted := make(chan error, 1)
	g.partitions.Enlist(shard.Partition, q.Transaction, func(err error) { enlisted <- err })
	err, ended := system.Await(ctx, &shard.Ending, enlisted)
	if ended != nil {
		return nil, ended
	}
	switch unavailable := leaderUnavailable(err); {
	case err == nil:
		return nil, nil
	case unavailable != nil:
		return nil, unavailable
	case wire.Code(err) == wire.NotLeaderOrFollower:
		return nil, wire.NotCoordinator
	case coordinator.Temporary(err), wire.Code(err) == wire.RequestTimedOut: // err is about the coordinator of the transaction, not of the group
		return nil, wire.Errorf(wire.CoordinatorLoadInProgress, "the coordinator of transaction %.300q is not available: %v", q.Transaction.ID, err)
	default:
		reply := &wire.CommittedOffsets{Err: err, Errs: make([]error, len(q.Offsets))}
		for i := range reply.Errs {
			reply.Errs[i] = err
		}
		return reply, nil
	}
}

// leaderUnavailable returns COORDINATOR_NOT_AVAILABLE if err means that the leader cannot append for the moment, otherwise
// nil. The leader's own error codes are meant for producers. A client that commits offsets does not retry after these codes, but it
// retries after COORDINATOR_NOT_AVAILABLE.
func leaderUnavailable(err error) error {
	switch wire.Code(err) {
	case wire.NotEnoughReplicas, wire.ThrottlingQuotaExceeded, wire.KafkaStorageError:
		return wire.Errorf(wire.CoordinatorNotAvailable, "the offsets cannot be appended now: %v", err)
	default:
		return nil
	}
}

// WriteMarker ends the transaction of a producer in a partition of the offsets topic that this broker coordinates. It
// never blocks. It calls done(nil) after the marker is committed and every group with offsets of the transaction has been
// informed. These groups handle the end of the transaction before any later request. So the producer's next transaction
// never finds pending offsets of the ended one.
func (g *Groups) WriteMarker(partition int32, m *wire.TransactionMarker, done func(error)) {
	var shard *coordinator.Shard
	if all := g.shards.All(); partition >= 0 && int(partition) < len(all) {
		shard = all[partition]
	}
	if err := shard.Ready(); err != nil {
		done(err)
		return
	}
	w := &writeMarker{marker: m, written: make(chan error, 1)}
	g.sys.Send(shard.PID, w)
	g.sys.Go(func() {
		// If the shard ends first, the outcome is unknown, and the coordinator of the transaction sends the marker again.
		refusal, err := system.Await(context.Background(), &shard.Ending, w.written)
		done(cmp.Or(err, refusal))
	})
}

// writeMarker makes a shard append a marker.
type writeMarker struct {
	marker  *wire.TransactionMarker
	written chan error // of capacity 1
}

// markerEmitted is the coordinator.Effect of a marker. The shard carries it out once the leader has committed or
// refused the marker.
type markerEmitted struct {
	*writeMarker
	shard *groupShard
}

// transactionEnded reports to a group that the transaction of a producer has ended.
type transactionEnded struct {
	producer wire.ProducerID
	commit   bool
}

// Release implements Effect.
func (e *markerEmitted) Release(ctx actor.Context) {
	e.shard.endTransaction(ctx, &transactionEnded{e.marker.Identity.Producer, e.marker.Commit})
	e.written <- nil
}

// Refused implements TransactionalEffect.
func (e *markerEmitted) Refused(_ actor.Context, err error) { e.written <- err }

// endTransaction ends a transaction in all groups that have pending offsets of it.
func (s *groupShard) endTransaction(ctx actor.Context, ended *transactionEnded) {
	for id := range s.transactions[ended.producer] {
		run := s.table.find(id)
		switch {
		case run == nil: // the group was deleted
		case run.state == groupAwake:
			ctx.Send(run.pid, ended)
		case run.state == groupRefolding:
			run.ended = append(run.ended, ended)
		default:
			s.endAsleep(id, ended)
		}
	}
	delete(s.transactions, ended.producer)
}

// endAsleep ends a transaction in a group without an actor.
func (s *groupShard) endAsleep(id wire.GroupID, ended *transactionEnded) {
	sleeping := s.asleep[id]
	sleeping.end(ended, s.runtime.Sys.Now())
	if sleeping.effects.Gone {
		delete(s.asleep, id)
		s.table.put(id, nil)
		return
	}
	s.asleep[id] = sleeping
}

// pendingEmitted is the coordinator.Effect of offsets in a transaction. The shard carries it out once the leader has
// committed or refused the offsets.
type pendingEmitted struct {
	*groupEmitted
	shard *groupShard
}

// commitAppended reports the outcome of a PendingCommit, which is a commit of offsets in a transaction, to its group.
type commitAppended struct {
	commit *group.PendingCommit
	err    error
}

// Release implements Effect.
func (e *pendingEmitted) Release(ctx actor.Context) {
	e.shard.transactions.add(e.pending.Of.Identity.Producer, e.run.id)
	e.report(ctx, nil)
	e.groupEmitted.Release(ctx)
}

// Refused implements TransactionalEffect.
func (e *pendingEmitted) Refused(ctx actor.Context, err error) {
	err = cmp.Or(leaderUnavailable(err), err)
	e.report(ctx, err)
	for i := range e.answers {
		e.answers[i].answer = e.pending.Refusal(err)
	}
	e.groupEmitted.Release(ctx)
}

// report sends the outcome to the group. The client that commits the offsets gets its answer after that.
func (e *pendingEmitted) report(ctx actor.Context, err error) {
	if !e.run.Over() {
		ctx.Send(e.run.pid, &commitAppended{commit: e.pending, err: err})
	}
}

// groupsOfTransactions has the groups with pending offsets, by the producer of the transaction. It may also have groups
// that were deleted during the transaction.
type groupsOfTransactions map[wire.ProducerID]map[wire.GroupID]struct{}

func (t groupsOfTransactions) add(producer wire.ProducerID, id wire.GroupID) {
	if t[producer] == nil {
		t[producer] = make(map[wire.GroupID]struct{})
	}
	t[producer][id] = struct{}{}
}
