package transaction

import (
	"context"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// halt asks a shard to delay commits for the cut of a backup, or to release them.
type halt struct {
	cut     uint64
	release bool
	call    txn.Call   // 0 if the sender needs no answer
	reply   chan error // of capacity 1
}

// Halt begins or releases a halt on the shards of a request, all at the same time. A shard that is not on this broker, or not loaded,
// gets an error. A halt returns once every shard has the markers of its commits, or after wire.LongestHalt. Each cut can
// halt the shards of a broker only once.
func (t *Transactions) Halt(ctx context.Context, q *wire.HaltTransactions) *wire.HaltedTransactions {
	t.cutsMu.Lock()
	refusal := t.cuts.Admit(q)
	t.cutsMu.Unlock()

	all := t.shards.All()
	errs := make([]error, len(q.Shards))
	asked := make([]*halt, len(q.Shards))
	for i, number := range q.Shards {
		switch {
		case refusal != nil:
			errs[i] = refusal
		case number < 0 || int(number) >= len(all):
			errs[i] = wire.NotCoordinator
		default:
			errs[i] = all[number].Ready()
		}
		if errs[i] == nil {
			asked[i] = &halt{cut: q.Cut, release: q.Release, call: txn.Call(t.calls.Add(1)), reply: make(chan error, 1)}
			t.Sys.Send(all[number].PID, asked[i])
		}
	}
	for i, number := range q.Shards {
		if asked[i] != nil {
			errs[i] = t.awaitHalt(ctx, all[number], asked[i])
		}
	}
	return &wire.HaltedTransactions{Errs: errs}
}

// awaitHalt returns the answer of a shard. If the caller stops waiting, its cut has failed, so awaitHalt releases the shard.
func (t *Transactions) awaitHalt(ctx context.Context, of *coordinator.Shard, asked *halt) error {
	answer, err := system.Await(ctx, &of.Ending, asked.reply)
	switch {
	case err != nil:
		t.Sys.Send(of.PID, &halt{cut: asked.cut, release: true})
		return err
	case answer != nil:
		return answer
	}
	return t.shards.MayAnswer(of)
}

// onHalt passes a halt or its release to the rules.
func (s *shard) onHalt(msg *halt) txn.Effects {
	view, now := s.runtime.Sys.Image.Load(), s.runtime.Sys.Now()
	if msg.call != 0 {
		s.halts[msg.call] = msg.reply
	}
	if msg.release {
		return s.rules.Release(msg.cut, msg.call, view, now)
	}
	return s.rules.Halt(msg.cut, msg.call, view, now)
}
