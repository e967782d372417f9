package share

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// shard has the states that are stored in one partition of __share_group_state. A state is the progress of one share group
// in one partition of a topic. The shard passes each event to a share.Coordinator, which has the rules. Then the shard carries out
// the effects that the share.Coordinator returns.
type shard struct {
	runtime *coordinator.Runtime
	rules   *recordedRules // nil until the partition is loaded

	batch uint64      // number of the last batch that the shard has emitted
	begun wire.Offset // log end offset before the latest checkpoint, a series of records with a snapshot of every state

	cleanup *time.Timer // sends the first topicsDeleted; nil until the partition is loaded
}

// maxImageDelay is the longest time until a new shard has the metadata image that the previous shard had.
const maxImageDelay = 10 * time.Second

// ask is a request to the coordinator of a state.
type ask struct {
	request wire.ShareStateRequest
	reply   chan *wire.ShareState // of capacity 1
}

// topicsDeleted reports that topics were deleted. The shard then deletes the states for the partitions of these topics.
type topicsDeleted struct{}

// Receive implements coordinator.State.
func (s *shard) Receive(ctx actor.Context) {
	if s.rules == nil || s.runtime.Shard.Over() {
		return // no client sends requests to a shard that is not loaded, and the clients of an ended shard no longer wait
	}
	view, now := s.runtime.Sys.Image.Load(), s.runtime.Sys.Now()
	switch msg := ctx.Message().(type) {
	case *ask:
		s.perform(ctx, s.rules.Handle(msg.request, view, now), msg.reply)
	case *topicsDeleted:
		s.perform(ctx, s.rules.TopicsChanged(view, now), nil)
	default:
		s.runtime.Sys.UnknownMessage(s.runtime.Logger, msg)
	}
}

// fold builds the states of a shard from its records.
type fold struct {
	coordinator.Replayed

	shard *shard
	rules *share.Coordinator
}

// Fold implements coordinator.State.
func (s *shard) Fold() coordinator.Fold { return &fold{shard: s, rules: share.NewCoordinator()} }

// Replay implements coordinator.Fold.
func (f *fold) Replay(key, value []byte) {
	err := f.rules.Replay(share.Record{Key: key, Value: value})
	f.Count(err, !share.Skippable(err))
}

// End implements coordinator.Fold.
func (f *fold) End() {
	if f.Failure != nil {
		f.shard.runtime.Logger.Error("cannot read records of the topic with the states of share groups", "skipped", f.Skipped, "err", f.Failure)
	}
}

// Loaded implements coordinator.State. The shard deletes the states for topics that were deleted before it was loaded, but
// only after maxImageDelay: until then, a missing topic may be newer than the image.
func (s *shard) Loaded(ctx actor.Context, loaded coordinator.Fold) {
	f := loaded.(*fold)
	s.rules = recordRules(s.runtime.Sys.Recordings, f.rules, s.runtime.Sys.Now())
	s.runtime.Logger.Log(context.Background(), f.Level(), "states of share groups loaded", "states", s.rules.Len(), "records", f.Records, "skipped", f.Skipped)
	s.cleanup = s.runtime.Sys.SendAfter(maxImageDelay, ctx.Self(), &topicsDeleted{})
}

// Committed implements coordinator.State.
func (s *shard) Committed(actor.Context) {}

// Stopping implements coordinator.State. It sends no answers: Shares.Ask returns an error to the waiting callers when the shard ends.
func (s *shard) Stopping() {
	if s.cleanup != nil {
		s.cleanup.Stop()
	}
}

// perform appends the records of an event. The answer waits until these records and all earlier ones are committed.
func (s *shard) perform(ctx actor.Context, e share.StateEffects, reply chan<- *wire.ShareState) {
	if e.Begins {
		s.begun = s.runtime.EndOffset()
	}
	done := &release{shard: s, answer: e.Answer, to: reply}
	if e.Ends {
		done.trim = s.begun
	}
	if len(e.Records) > 0 {
		s.batch = coordinator.Emit(ctx, s.runtime, e.Records, done)
		return
	}
	s.runtime.After(ctx, s.batch, done)
}

// release is a coordinator.Effect: the shard calls Release once certain records are committed.
type release struct {
	shard  *shard
	answer *wire.ShareState
	to     chan<- *wire.ShareState // nil if nobody waits for the answer
	trim   wire.Offset             // the records below this offset are no longer needed
}

// Release implements coordinator.Effect.
func (r *release) Release(actor.Context) {
	if r.to != nil {
		r.to <- r.answer
	}
	if r.trim > 0 {
		r.shard.runtime.Trim(r.trim)
	}
}
