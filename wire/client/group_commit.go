package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// commits is a queue of commits, which are sent one after the other in the order of the calls. So an older offset never
// overwrites a newer one. In this file, the first offset of a partition is the offset at which this member began to read it. The mutex of
// the consumer guards all fields.
type commits struct {
	queue       []commit
	running     bool                     // a goroutine runs runCommits
	last        map[PartitionName]Offset // last known committed offset
	undecided   []<-chan struct{}        // one channel for each transaction with offsets of the group, closed when its outcome is known
	uncommitted map[PartitionName]bool   // partitions without a committed offset whose first offset must still be committed
	autoAt      time.Time                // time of the next automatic commit
	autoRunning bool                     // an automatic commit has not ended
}

type commit struct {
	ctx         context.Context
	offsets     []GroupOffset
	done        func(error)               // must not block
	transaction *wire.TransactionalCommit // nil for a commit outside of transactions
}

// CommitSync commits offsets and waits for the result. Without offsets, it commits the position after the records that
// Poll has returned, in every partition that the member owns. It retries until a broker answers or ctx ends. If ctx
// ends first, the outcome is unknown.
//
// CommitSync returns only after the callbacks of all earlier calls of CommitAsync have returned. If such a callback itself calls
// CommitSync, this call does not wait for callbacks.
//
// For a partition that the member does not own, the error contains a *PartitionError that wraps ErrNotOwned. The other partitions are
// still committed.
func (g *GroupConsumer) CommitSync(ctx context.Context, offsets ...GroupOffset) error {
	done, callbacksDone := make(chan error, 1), make(chan struct{})
	queued := g.commit(ctx, offsets, func(err error) {
		done <- err
		g.commitCallbacks.put(func() { close(callbacksDone) })
	})
	if !queued {
		return ErrClosed
	}
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		return fmt.Errorf("commit offsets of group %s: %w", g.group, withLastError(ctx.Err(), g.problem()))
	}
	if g.commitCallbacks.inCallback() {
		return err
	}
	select {
	case <-callbacksDone:
	case <-ctx.Done():
	case <-g.closing:
		// Without this case, there could be a deadlock: CommitSync waits for a callback that has called Close, Close waits
		// for Poll, and Poll waits for OnRevoked, which has called CommitSync.
	case <-g.ctx.Done():
	}
	return err
}

// CommitAsync is like CommitSync but does not wait. A goroutine of the consumer calls done with the result, in the
// order of the commits. If the consumer is closed, CommitAsync itself calls done. The callback may be nil. It may call
// every method of the consumer except Poll.
func (g *GroupConsumer) CommitAsync(done func(error), offsets ...GroupOffset) {
	if done == nil {
		done = func(error) {}
	}
	if !g.commit(g.ctx, offsets, func(err error) { g.commitCallbacks.put(func() { done(err) }) }) {
		done(ErrClosed)
	}
}

func (g *GroupConsumer) commit(ctx context.Context, offsets []GroupOffset, done func(error)) (queued bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(offsets) == 0 {
		offsets = g.consumed()
	}
	return g.enqueue(ctx, offsets, done)
}

// barrier waits until all commits before this call have ended.
func (g *GroupConsumer) barrier(ctx context.Context) {
	done := make(chan struct{})
	g.mu.Lock()
	queued := g.enqueue(ctx, nil, func(error) { close(done) })
	g.mu.Unlock()
	if !queued {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// enqueue queues a commit. It returns false if the consumer has ended. The caller holds the mutex.
func (g *GroupConsumer) enqueue(ctx context.Context, offsets []GroupOffset, done func(error)) bool {
	return g.enqueueCommit(commit{ctx: ctx, offsets: offsets, done: done})
}

func (g *GroupConsumer) enqueueCommit(c commit) bool {
	if g.ctx.Err() != nil {
		return false
	}
	g.queue = append(g.queue, c)
	if !g.running {
		g.running = true
		g.tasks.Go(g.runCommits)
	}
	return true
}

// runCommits sends the queued commits until the queue is empty.
func (g *GroupConsumer) runCommits() {
	for {
		g.mu.Lock()
		if len(g.queue) == 0 {
			g.running = false
			g.mu.Unlock()
			return
		}
		c := g.queue[0]
		g.queue = g.queue[1:]
		g.mu.Unlock()
		c.done(g.send(c))
	}
}

// consumed returns the positions that have not been committed.
func (g *GroupConsumer) consumed() []GroupOffset {
	var offsets []GroupOffset
	for _, p := range g.reader.Positions() {
		name := PartitionName{Topic: p.Topic, Partition: p.Partition}
		if last, known := g.last[name]; p.Next >= 0 && (!known || last != p.Next) {
			offsets = append(offsets, GroupOffset{Topic: p.Topic, Partition: p.Partition, Offset: p.Next})
		}
	}
	return offsets
}

// finalOffsets returns the offsets to commit before partitions are given back. Without AutoCommit, the result is that of
// firstOffsets.
func (g *GroupConsumer) finalOffsets(names []PartitionName) []GroupOffset {
	first := g.firstOffsets(names)
	if !g.cfg.AutoCommit {
		return first
	}
	final := setOf(names)
	return slices.DeleteFunc(g.consumed(), func(o GroupOffset) bool { return !final[PartitionName{Topic: o.Topic, Partition: o.Partition}] })
}

// withoutCommit returns those of the partitions whose first offset must still be committed.
func (g *GroupConsumer) withoutCommit(names []PartitionName) []PartitionName {
	return slices.DeleteFunc(slices.Clone(names), func(name PartitionName) bool { return !g.uncommitted[name] })
}

// firstOffsets returns the first offsets to commit, as far as they are known. Without such a commit, the next owner of a
// partition may begin at the end of the log. It would then skip the records that were written since this member began. Each
// offset is returned once, even if its commit is rejected.
func (g *GroupConsumer) firstOffsets(names []PartitionName) []GroupOffset {
	if names = g.withoutCommit(names); len(names) == 0 {
		return nil
	}
	offsets := g.reader.firstOffsets(names)
	for _, o := range offsets {
		delete(g.uncommitted, PartitionName{Topic: o.Topic, Partition: o.Partition})
	}
	return offsets
}

// lockedFirstOffsets locks the mutex and calls firstOffsets.
func (g *GroupConsumer) lockedFirstOffsets(names []PartitionName) []GroupOffset {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.firstOffsets(names)
}

// autoCommit commits the first offsets as soon as they are known. With AutoCommit, it also commits the positions once in each
// AutoCommitInterval. It returns the time until the next call.
func (g *GroupConsumer) autoCommit(at time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.uncommitted) > 0 && g.state == joined {
		if offsets := g.firstOffsets(slices.Collect(maps.Keys(g.uncommitted))); len(offsets) > 0 {
			g.enqueue(g.ctx, offsets, func(error) {})
		}
	}
	if !g.cfg.AutoCommit {
		return time.Hour
	}
	switch {
	case g.autoAt.IsZero():
		g.autoAt = at.Add(g.cfg.AutoCommitInterval)
	case !at.Before(g.autoAt):
		g.autoAt = at.Add(g.cfg.AutoCommitInterval)
		offsets := g.consumed()
		if g.autoRunning || len(offsets) == 0 || g.state != joined {
			break
		}
		g.autoRunning = true
		g.enqueue(g.ctx, offsets, func(error) { // the next automatic commit includes the offsets of a failed one
			g.mu.Lock()
			defer g.mu.Unlock()
			g.autoRunning = false
		})
	}
	return g.autoAt.Sub(at)
}

// send sends one commit, in several requests if it is large.
func (g *GroupConsumer) send(c commit) error {
	var errs []error
	for part := range commitParts(c.offsets) {
		rejected, err := g.sendPart(c.ctx, part, c.transaction)
		errs = append(errs, rejected...)
		if err != nil {
			errs = append(errs, fmt.Errorf("commit offsets of group %s: %w", g.group, err))
			break
		}
	}
	return errors.Join(errs...)
}

// sendPart sends one request of a commit. It retries after temporary errors until ctx ends. Even after the end of ctx, it waits for the
// answer to an open request, for RequestTimeout at most. Otherwise this request could arrive after the next commit, and overwrite its offsets.
func (g *GroupConsumer) sendPart(ctx context.Context, offsets []GroupOffset, in *wire.TransactionalCommit) (rejected []error, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	for failures := 1; ; failures++ {
		q, owned, errs := g.commitRequest(offsets)
		rejected = append(rejected, errs...)
		q.Transaction = in
		if offsets = owned; len(owned) == 0 {
			return rejected, nil
		}
		if ctx.Err() != nil {
			return rejected, cmp.Or(err, ctx.Err())
		}
		var answer wire.GroupMessage
		if answer, err = g.client.askGroup(g.ctx, q); err == nil {
			err = answer.Failure()
		}
		if err == nil {
			errs, err = g.storeCommitted(owned, answer.(*wire.CommittedOffsets).Errs, in != nil)
			return append(rejected, errs...), err
		}
		retry, pause := g.shouldRetry(err, q)
		if retry && pause {
			retry = g.client.pause(ctx, failures) == nil
		}
		if !retry {
			return rejected, err
		}
	}
}

// shouldRetry reports whether a failed commit may succeed later, and whether to pause before the retry.
func (g *GroupConsumer) shouldRetry(err error, q *wire.CommitOffsets) (retry, pause bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	stale := errors.Is(err, wire.StaleMemberEpoch)
	if stale && g.epoch != int32(q.Generation) {
		return true, false // a heartbeat has brought a new epoch
	}
	if stale || errors.Is(err, wire.UnknownMemberID) || errors.Is(err, wire.FencedMemberEpoch) {
		g.checkMembership()
	}
	if retry = stale || retriable(err); retry {
		g.reportProblem(fmt.Errorf("commit offsets of group %s: %w", g.group, err))
	}
	return retry, true
}

// commitRequest returns a request with the offsets of partitions that the member owns now, and an error for each of the other
// partitions.
func (g *GroupConsumer) commitRequest(offsets []GroupOffset) (q *wire.CommitOffsets, owned []GroupOffset, rejected []error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	isOwned := make(map[PartitionName]bool)
	if g.state == joined {
		for name := range maps.Values(g.owned) {
			isOwned[name] = true
		}
		for name := range maps.Values(g.revoked) {
			isOwned[name] = true
		}
	}
	q = &wire.CommitOffsets{
		Group: g.group, Member: g.memberID, Generation: wire.GenerationID(g.epoch), Instance: g.cfg.Instance, Modern: true,
	}
	for _, o := range offsets {
		if !isOwned[PartitionName{Topic: o.Topic, Partition: o.Partition}] {
			rejected = append(rejected, &PartitionError{o.Topic, o.Partition, o.Offset, ErrNotOwned})
			continue
		}
		owned = append(owned, o)
		q.Offsets = append(q.Offsets, o.wireCommit())
	}
	return q, owned, rejected
}

// storeCommitted stores the result of a commit. It returns an error for each rejected partition. Offsets that are pending until the end of a
// transaction are not stored yet.
func (g *GroupConsumer) storeCommitted(offsets []GroupOffset, errs []error, pending bool) (rejected []error, err error) {
	if len(errs) != len(offsets) {
		return nil, errAnswerCount
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clearProblem()
	for i, o := range offsets {
		switch {
		case errs[i] != nil:
			rejected = append(rejected, &PartitionError{o.Topic, o.Partition, o.Offset, errs[i]})
		case !pending:
			g.last[PartitionName{Topic: o.Topic, Partition: o.Partition}] = o.Offset
			g.reader.setResume(o)
		}
	}
	return rejected, nil
}
