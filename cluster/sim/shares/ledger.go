package shares

import (
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// ledger has what really happened to the records of a partition. It checks each step against the invariants.
type ledger struct {
	*partition
	exists  bool
	epoch   int32            // state epoch: each reset of the group's start offset raises it
	leader  wire.LeaderEpoch // highest epoch of a leader that has read the state
	start   wire.Offset      // start offset in the committed state; NoOffset if no leader has chosen it yet
	records map[wire.Offset]*fate
}

// fate is what happened to a record.
type fate struct {
	sent       int              // number of deliveries
	deliveries int16            // highest committed number of deliveries
	accepted   bool             // a member has acknowledged the record as processed
	rejected   bool             // a member has rejected the record, or has reported that the offset has no record
	copied     wire.LeaderEpoch // epoch of the leader that has copied the record to the dead letter topic; 0 if it is not there
	final      uint64           // number of the commit that made the state of the record final; 0 if it is not final

	holder wire.MemberID // member that has the record, or ""
	from   uint64        // number of the leader's window from which the member got the record
	leader wire.LeaderEpoch
	until  int64 // when the member's lock on the record expires, by the leader's clock; in milliseconds since 1970
}

func newLedger(p *partition) *ledger {
	return &ledger{partition: p, start: wire.NoOffset, records: map[wire.Offset]*fate{}}
}

func (g *ledger) of(at wire.Offset) *fate {
	f := g.records[at]
	if f == nil {
		f = &fate{}
		g.records[at] = f
	}
	return f
}

// observe is called for each request to the share coordinator. By then, the log has committed all records on which the
// answer depends.
func (w *World) observe(q wire.ShareStateRequest, answer *wire.ShareState) {
	g := w.partitions[q.Share().Partition].ledger
	if answer.Err != nil {
		if code := wire.Code(answer.Err); code == wire.FencedLeaderEpoch || code == wire.FencedStateEpoch {
			w.stats.Fenced++
		}
		return
	}
	switch q := q.(type) {
	case *wire.InitializeShareState:
		g.initialized(q)
	case *wire.ReadShareState:
		g.read(q, answer)
	case *wire.WriteShareState:
		g.write(q)
	}
}

func (g *ledger) initialized(q *wire.InitializeShareState) {
	if g.exists && (q.Keep || q.StateEpoch <= g.epoch) {
		return
	}
	g.w.stats.Resets++
	g.exists, g.epoch, g.start = true, q.StateEpoch, q.StartOffset
	clear(g.records)
}

// read checks the state that a new leader gets.
func (g *ledger) read(q *wire.ReadShareState, s *wire.ShareState) {
	if q.LeaderEpoch < g.leader {
		g.w.Violate("leader %d reads the state of partition %d, although leader %d has read it", q.LeaderEpoch, g.number, g.leader)
	}
	g.leader = q.LeaderEpoch
	if s.StartOffset != g.start || s.StateEpoch != g.epoch {
		g.w.Violate("the state of partition %d begins at %d in epoch %d, want %d in epoch %d", g.number, s.StartOffset, s.StateEpoch, g.start, g.epoch)
	}
	known := map[wire.Offset]wire.ShareStateBatch{}
	for _, b := range s.Batches {
		for at := b.First; at <= b.Last; at++ {
			known[at] = b
		}
	}
	for at := max(g.start, 0); at < g.end; at++ {
		f := g.records[at]
		if b := known[at]; f != nil && (f.final > 0 && !b.State.Final() || b.Deliveries < f.deliveries) {
			g.w.Violate("the new leader of partition %d gets record %d as %+v, want %+v", g.number, at, b, *f)
		}
	}
}

// write checks a change of the state.
func (g *ledger) write(q *wire.WriteShareState) {
	w := g.w
	if q.LeaderEpoch < g.leader || q.StateEpoch != g.epoch {
		w.Violate("leader %d of partition %d writes in state epoch %d, want leader %d and epoch %d", q.LeaderEpoch, g.number, q.StateEpoch, g.leader, g.epoch)
	}
	for _, b := range q.Batches {
		for at := b.First; at <= b.Last; at++ {
			f := g.of(at)
			f.deliveries = max(f.deliveries, b.Deliveries)
			if b.State.Final() {
				g.finish(at, f)
			}
		}
	}
	if g.start < 0 {
		g.start = q.StartOffset
	}
	for ; g.start < q.StartOffset; g.start++ {
		g.finish(g.start, g.of(g.start))
	}
}

// finish makes the state of a record final. It checks that the group has finished with the record, or has reached the limit of
// deliveries.
func (g *ledger) finish(at wire.Offset, f *fate) {
	if f.final > 0 {
		return
	}
	if g.wanted(at) && !f.accepted && !f.rejected && int(f.deliveries) < g.w.config.MaxDeliveries {
		g.w.Violate("record %d of partition %d is lost after %d deliveries: %+v", at, g.number, f.sent, *f)
	}
	dead := f.rejected || int(f.deliveries) >= g.w.config.MaxDeliveries
	if g.w.config.DeadLetters && g.wanted(at) && dead && !f.accepted && f.copied == 0 {
		g.w.Violate("record %d of partition %d is archived, but not in the dead letter topic: %+v", at, g.number, *f)
	}
	f.final = g.w.states.commits
}

// copied is called when a leader has copied dead letters: those below the offset "next" are now in the dead letter
// topic. The parameter "state" is the state epoch that the leader had when it began to copy.
func (g *ledger) copied(l *leader, state int32, dead []share.DeadLetters, next wire.Offset) {
	if state != g.epoch {
		return
	}
	for _, d := range dead {
		for at := d.First; at <= d.Last && at < next; at++ {
			g.w.stats.DeadLetters++
			g.of(at).copied = l.epoch
		}
	}
}

// deliver checks records that a member gets.
func (g *ledger) deliver(l *leader, m wire.MemberID, acquired []wire.AcquiredRecords) {
	w, now := g.w, l.broker.now().UnixMilli()
	if l.state != g.epoch {
		return // the state was reset after this leader had read it
	}
	for _, r := range acquired {
		w.stats.Delivered++
		w.Note(l.broker.name, "gives %s records %d to %d of partition %d, delivery %d", m, r.First, r.Last, g.number, r.Deliveries)
		for at := r.First; at <= r.Last; at++ {
			f := g.of(at)
			f.sent++
			if f.sent > 1 {
				w.stats.DeliveredAgain++
			}
			switch {
			case f.copied > 0 && l.epoch >= f.copied: // an earlier leader may still answer a fetch from before the copy
				w.Violate("%s gets record %d of partition %d, although it is in the dead letter topic: %+v", m, at, g.number, *f)
			case f.final > 0 && f.final < l.written:
				w.Violate("%s gets record %d of partition %d, although it is processed: %+v", m, at, g.number, *f)
			case int(r.Deliveries) > w.config.MaxDeliveries || f.sent > w.config.MaxDeliveries:
				w.Violate("%s gets record %d of partition %d in delivery %d, want at most %d deliveries", m, at, g.number, f.sent, w.config.MaxDeliveries)
			case f.holder != "" && f.from == l.opened && now < f.until:
				w.Violate("%s gets record %d of partition %d, although %s has it", m, at, g.number, f.holder)
			case at >= g.committed:
				w.Violate("%s gets record %d of partition %d, which is not committed", m, at, g.number)
			case w.profile.Committed && at >= g.stable(g.committed):
				w.Violate("%s gets record %d of partition %d, whose transaction is open", m, at, g.number)
			case w.profile.Committed && g.batches[g.index(at)].abort:
				w.Violate("%s gets record %d of partition %d, whose transaction was aborted", m, at, g.number)
			}
			if l.epoch >= f.leader { // otherwise the next leader may have given the record to another member
				f.holder, f.from, f.leader, f.until = m, l.opened, l.epoch, l.broker.now().Add(w.config.LockDuration).UnixMilli()
			}
		}
	}
}

// accept handles acknowledgements that a leader has accepted. The parameter "start" is the first offset that the
// leader's window had before these acknowledgements.
func (g *ledger) accept(l *leader, start wire.Offset, m wire.MemberID, list []wire.AcknowledgedRecords) {
	if l.window == nil || l.state != g.epoch {
		return
	}
	for _, r := range list {
		g.w.Note(l.broker.name, "gets acknowledgements from %s for records %d to %d of partition %d: %v", m, r.First, r.Last, g.number, r.Types)
		for at := r.First; at <= r.Last; at++ {
			f := g.records[at]
			if f == nil || f.final > 0 || at < start || f.leader > l.epoch {
				continue // the record is processed, or the next leader has given it to a member
			}
			if f.holder != m || f.from != l.opened {
				g.w.Violate("%s acknowledges record %d of partition %d, which %q has", m, at, g.number, f.holder)
			}
			switch r.Types[min(int(at-r.First), len(r.Types)-1)] {
			case wire.AcknowledgeAccept:
				f.accepted, f.holder = true, ""
				g.w.stats.Accepted++
			case wire.AcknowledgeReject, wire.AcknowledgeGap:
				f.rejected, f.holder = true, ""
				g.w.stats.Rejected++
			case wire.AcknowledgeRelease:
				f.holder = ""
				g.w.stats.Released++
			case wire.AcknowledgeRenew:
				f.until = l.broker.now().Add(g.w.config.LockDuration).UnixMilli()
				g.w.stats.Renewed++
			}
		}
	}
}

// confirm is called when a leader confirms the acknowledgements of a member as stored. It checks that these acknowledgements
// are committed.
func (g *ledger) confirm(l *leader, list []wire.AcknowledgedRecords) {
	if l.state != g.epoch {
		return
	}
	for _, r := range list {
		for at := r.First; at <= r.Last; at++ {
			f := g.records[at]
			if f != nil && r.Types[min(int(at-r.First), len(r.Types)-1)] == wire.AcknowledgeAccept && f.final == 0 && at >= g.start {
				g.w.Violate("a member got the answer that record %d of partition %d is acknowledged, but the acknowledgement is not committed", at, g.number)
			}
		}
	}
}

// leave handles the end of a share session: the member no longer has the records that it got from this leader.
func (g *ledger) leave(l *leader, m wire.MemberID) {
	for _, f := range g.records {
		if f.holder == m && f.from == l.opened {
			f.holder = ""
		}
	}
}
