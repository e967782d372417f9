package transactions

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// recovery is the time within which the clients must make progress again after the faults.
const recovery = 20 * time.Second

// settled returns the time within which all transactions must end. This time starts when the clients have begun their last transactions.
func (p *Profile) settled() time.Duration { return p.Timeout + abortInterval + 10*time.Second }

// checkProgress checks the commits since the faults ended. Each write-only program must have committed a transaction, and so must at
// least one member of the group. If the seed takes cuts, one must be valid. checkProgress returns a problem, or "" if there is none.
func (w *World) checkProgress() string {
	inGroup := 0
	for _, a := range w.programs {
		if a.consumes {
			inGroup += a.commits
		} else if a.commits == 0 {
			return fmt.Sprintf("%s has committed nothing since the faults ended: %+v", a.id, w.describe(a.id))
		}
	}
	if inGroup == 0 && w.profile.Processors > 0 {
		return "no member of the group has committed anything since the faults ended"
	}
	if w.profile.Cuts && w.calmCuts == 0 {
		return "no cut has been valid since the faults ended"
	}
	return ""
}

func (w *World) describe(id wire.TransactionalID) any {
	if c := w.truth.coordinator(id); c != nil {
		return c.describe(id)
	}
	return "there is no coordinator"
}

// checkSettled returns a problem if a transaction has not ended, or if a consumer has not reached the end of its partition.
// Otherwise it returns "".
func (w *World) checkSettled() string {
	for _, a := range w.programs {
		if len(a.runs) > 0 {
			return a.runs[0].name + " has not ended"
		}
	}
	for _, p := range w.partitions {
		if p.deleted {
			continue
		}
		if found := w.checkPartition(p); found != "" {
			return p.name() + ": " + found
		}
	}
	for _, r := range w.readers {
		if !r.from.deleted && r.position != r.from.log.end {
			return fmt.Sprintf("%s is at offset %d, and the log ends at %d", r.name, r.position, r.from.log.end)
		}
	}
	for _, t := range w.truth.transactions {
		if found := t.check(); found != "" {
			return fmt.Sprintf("transaction %d of %s: %s (%s)", t.number, t.by.name, found, t.evidence)
		}
	}
	return w.checkInput()
}

func (w *World) checkPartition(p *partition) string {
	l := p.leader
	if l == nil || !l.begun || l.over {
		return "there is no leader"
	}
	if end := l.stableEnd(); end != l.log.end || l.producers.OpenTransactions() > 0 {
		return fmt.Sprintf("the last stable offset is %d, and the log ends at %d", end, l.log.end)
	}
	switch s := l.shard.(type) {
	case *coordinator:
		if s.loading || len(s.queue) > 0 {
			return "the coordinator still loads its partition or appends records"
		}
		if len(s.calls)+len(s.halts) > 0 {
			return "a request has no answer"
		}
		if found := s.compareWithLog(); found != "" {
			return found
		}
		for _, t := range s.rules.List(&wire.ListTransactions{}, func(string) bool { return true }, l.broker.clock()) {
			if t.State == wire.TransactionOngoing || t.State == wire.TransactionPrepareCommit || t.State == wire.TransactionPrepareAbort {
				return fmt.Sprintf("%s is in state %s", t.ID, t.State)
			}
		}
	case *groupShard:
		if s.loading || len(s.queue) > 0 {
			return "the coordinator of groups still loads its partition or appends records"
		}
		for _, g := range s.groups {
			if len(g.calls) > 0 {
				return "a request to " + string(g.id) + " has no answer"
			}
		}
		w.truth.checkOffsets(s)
	default:
		return l.compareWithLog()
	}
	return ""
}

// compareWithLog compares the state of each transactional id with a replay of the log. It returns the first difference, or "".
func (c *coordinator) compareWithLog() string {
	b := c.leader.broker
	replayed := &coordinator{appends: appends{leader: c.leader}, rules: txn.New(c.w.config, c.leader.epoch)}
	for _, logged := range c.leader.log.batches {
		for _, r := range logged.records {
			_ = replayed.rules.Replay(txn.Record(r))
		}
	}
	replayed.rules.Loaded(b.image, b.clock())
	for n := range c.w.programs {
		found, want := replayed.describe(programID(n)), c.describe(programID(n))
		if found.State != want.State || found.Identity != want.Identity || found.Timeout != want.Timeout {
			return fmt.Sprintf("a replay of the log gives %+v, want %+v", found, want)
		}
	}
	return ""
}

// compareWithLog compares the state of each producer with a replay of the log. It returns a difference, or "". A replay may also
// find producers whose state the leader has removed.
func (l *leader) compareWithLog() string {
	replayed := &leader{partition: l.partition, broker: l.broker, log: &log{batches: l.log.batches}}
	replayed.recoverProducers()
	states := replayed.producers.States()
	for _, want := range l.producers.States() {
		if !slices.Contains(states, want) {
			return fmt.Sprintf("a replay of the log gives the producers %+v, want %+v", states, want)
		}
	}
	return ""
}

// check returns a problem if consumers have missed a batch of a committed transaction, or have received a batch of an
// aborted one. Otherwise it returns "".
func (t *transaction) check() string {
	for _, s := range t.streams {
		want := 0
		if t.fate == committed {
			want = s.batches
		}
		if s.read != want && !s.to.deleted {
			return fmt.Sprintf("consumers have received %d batches in %s, want %d", s.read, s.to.name(), want)
		}
	}
	if t.offsetsAcked && t.offsets.Group == ledger && t.fate == committed && !t.offsetsLogged {
		return "its offsets are lost"
	}
	return ""
}

// checkInput checks that exactly the input records below the committed offsets were processed. It returns the first problem,
// or "" if there is none.
func (w *World) checkInput() string {
	counted := make(map[int32]wire.Offset)
	for at := range w.truth.consumed {
		counted[at.partition]++
	}
	for _, o := range w.truth.offsets {
		if o.group != processors {
			continue
		}
		if want := max(o.effective, 0); counted[o.partition] != want {
			return fmt.Sprintf("%d records of input partition %d were processed, and the committed offset is %d", counted[o.partition], o.partition, want)
		}
		for offset := range max(o.effective, 0) {
			if w.truth.consumed[inputRecord{o.partition, offset}] == nil {
				return fmt.Sprintf("record %d of input partition %d was not processed", offset, o.partition)
			}
		}
	}
	return ""
}
