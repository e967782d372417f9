package transaction

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// shard has the transactional ids whose records are in one partition of the transactions topic. It passes each event to a
// txn.Coordinator, which has the rules. Then the shard carries out the returned txn.Effects.
type shard struct {
	transactions *Transactions
	runtime      *coordinator.Runtime
	rules        *recordedRules // nil until the partition is loaded
	calls        map[txn.Call]*ask
	halts        map[txn.Call]chan<- error // halts and releases without an answer

	emitted   uint64 // number of the last txn.Effects with records
	committed uint64 // number of the last txn.Effects whose records are committed
	batch     uint64 // number of the last batch that the shard has emitted; it can have records of several txn.Effects

	deadline system.Alarm // sends a tick
}

// ask is a request to the coordinator of a transactional id.
type ask struct {
	request wire.TransactionRequest
	call    txn.Call
	reply   chan wire.TransactionReply // of capacity 1
}

// cancel reports that a client no longer waits for the answer to its request.
type cancel struct {
	id   wire.TransactionalID
	call txn.Call
}

// written is the outcome of the markers that were sent to one broker in one message.
type written struct {
	number uint64 // number of that message
	reply  *wire.WrittenMarkers
	err    error
}

// allocated is a producer id that the txn.Coordinator has requested.
type allocated struct {
	id  wire.ProducerID
	err error
}

// configured reports that the configuration of transactions has changed.
type configured struct{}

// tick makes the shard check the deadlines of its transactions.
type tick struct{}

func newShard(t *Transactions, r *coordinator.Runtime) *shard {
	return &shard{transactions: t, runtime: r, calls: make(map[txn.Call]*ask), halts: make(map[txn.Call]chan<- error)}
}

// Receive implements coordinator.State.
func (s *shard) Receive(ctx actor.Context) {
	if s.rules == nil || s.runtime.Shard.Over() {
		return // no client sends requests to a shard that is not loaded, and the clients of an ended shard no longer wait
	}
	view, now := s.runtime.Sys.Image.Load(), s.runtime.Sys.Now()
	switch msg := ctx.Message().(type) {
	case *ask:
		s.calls[msg.call] = msg
		s.perform(ctx, s.rules.Handle(msg.request, msg.call, view, now))
	case *cancel:
		delete(s.calls, msg.call)
		s.rules.Cancel(msg.id, msg.call)
	case *halt:
		s.perform(ctx, s.onHalt(msg))
	case *written:
		s.perform(ctx, s.rules.Written(msg.number, msg.reply, msg.err, view, now))
	case *allocated:
		s.perform(ctx, s.rules.Allocated(msg.id, msg.err, view, now))
	case *tick:
		s.deadline.Rang()
		s.perform(ctx, s.rules.Tick(view, now))
	case *look:
		msg.read(s.rules.Coordinator)
	case *configured:
		s.rules.Configure(*s.transactions.limits.Load())
	default:
		s.runtime.Sys.UnknownMessage(s.runtime.Logger, msg)
	}
}

// Fold implements coordinator.State.
func (s *shard) Fold() coordinator.Fold {
	return &fold{shard: s, rules: txn.New(*s.transactions.limits.Load(), s.runtime.Shard.Epoch)}
}

// fold builds the state of a shard from its records.
type fold struct {
	coordinator.Replayed

	shard   *shard
	rules   *txn.Coordinator
	effects txn.Effects // effects of loading the partition
}

// Replay implements coordinator.Fold.
func (f *fold) Replay(key, value []byte) {
	err := f.rules.Replay(txn.Record{Key: key, Value: value})
	f.Count(err, !txn.Skippable(err))
}

// End implements coordinator.Fold.
func (f *fold) End() {
	sys := f.shard.runtime.Sys
	f.effects = f.rules.Loaded(sys.Image.Load(), sys.Now())
	if planted.PreparedNotLoaded {
		f.effects.Sends = nil
	}
	if f.Failure != nil {
		f.shard.runtime.Logger.Error("cannot read records of the transactions topic", "skipped", f.Skipped, "err", f.Failure)
	}
}

// Loaded implements coordinator.State.
func (s *shard) Loaded(ctx actor.Context, loaded coordinator.Fold) {
	f := loaded.(*fold)
	s.rules = recordRules(s.runtime.Sys.Recordings, f.rules, s.runtime.Sys.Now())
	s.rules.Configure(*s.transactions.limits.Load())
	s.deadline = system.Alarm{Sys: s.runtime.Sys, Actor: ctx.Self(), Message: &tick{}}
	s.runtime.Logger.Log(context.Background(), f.Level(), "transactions loaded", "records", f.Records, "skipped", f.Skipped)
	s.perform(ctx, f.effects)
}

// Committed implements coordinator.State. It sends the markers of the decisions that are committed now.
func (s *shard) Committed(ctx actor.Context) {
	s.perform(ctx, s.rules.Committed(s.committed, s.runtime.Sys.Image.Load(), s.runtime.Sys.Now()))
}

// Stopping implements coordinator.State. It sends no answers: askShard returns an error to the waiting clients when the shard
// ends.
func (s *shard) Stopping() { s.deadline.Stop() }

// perform carries out the effects that a method of txn.Coordinator has returned. It first sends the answers that need not
// wait for records. Then it appends the records, sends markers, requests producer ids, and sets the timer of the next tick.
func (s *shard) perform(ctx actor.Context, e txn.Effects) {
	for _, a := range e.Halts {
		s.halts[a.Call] <- a.Err
		delete(s.halts, a.Call)
	}
	held := s.reply(e.Answers)
	if len(e.Records) > 0 {
		s.emitted++
		if planted.MarkerBeforeDecision {
			s.sendEarly(ctx)
		}
		s.batch = coordinator.Emit(ctx, s.runtime, e.Records, &release{shard: s, number: s.emitted, answers: held})
	} else if len(held) > 0 {
		s.runtime.After(ctx, s.batch, &release{shard: s, number: s.committed, answers: held})
	}
	self, sys := ctx.Self(), s.runtime.Sys
	for _, send := range e.Sends {
		s.transactions.sendMarkers(send.To, &send.Markers, func(reply *wire.WrittenMarkers, err error) {
			if planted.CompletedWithMissingMarkers {
				reply = allWritten(&send.Markers)
				err = nil
			}
			sys.Send(self, &written{number: send.Number, reply: reply, err: err})
		})
	}
	for range e.ProducerIDs {
		sys.Go(func() {
			ctx, cancel := context.WithTimeout(sys.Lost(), system.CallTimeout)
			defer cancel()
			id, err := s.transactions.ProducerID(ctx)
			sys.Send(self, &allocated{id: id, err: err})
		})
	}
	for _, id := range e.TimedOut {
		s.runtime.Logger.Info("transaction aborted after its timeout", "transactional_id", id)
	}
	s.transactions.Metrics.count(&e)
	s.deadline.Set(e.Deadline)
}

// reply sends answers to their clients. It returns the answers that have to wait until records are committed.
func (s *shard) reply(answers []txn.Answer) (held []heldAnswer) {
	for _, a := range answers {
		asked := s.calls[a.Call]
		if delete(s.calls, a.Call); asked == nil {
			continue // the client no longer waits
		}
		if a.Held && planted.DecisionAnsweredEarly {
			asked.reply <- a.Reply
			planted.Pause()
		} else if a.Held {
			held = append(held, heldAnswer{to: asked.reply, answer: a.Reply})
		} else {
			asked.reply <- a.Reply
		}
	}
	return held
}

// release is a coordinator.Effect: the shard calls Release once certain records are committed. Release sends the
// answers that had to wait for these records.
type release struct {
	shard   *shard
	number  uint64 // number of the txn.Effects with these records
	answers []heldAnswer
}

// heldAnswer is an answer that must wait until records are committed.
type heldAnswer struct {
	to     chan<- wire.TransactionReply // of capacity 1, and empty
	answer wire.TransactionReply
}

// Release implements coordinator.Effect.
func (r *release) Release(actor.Context) {
	r.shard.committed = max(r.shard.committed, r.number)
	for _, held := range r.answers {
		held.to <- held.answer
	}
}
