package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// groupShard coordinates the groups in the partition of the offsets topic. It takes the place of the actors in package
// actors/group. The members of these groups use the consumer protocol. Package cluster/sim/groups also simulates the
// classic protocol.
type groupShard struct {
	appends
	w       *World
	loading bool
	groups  []*groupState // in the order of their creation
}

// groupState passes the requests for one group to a group.Group.
type groupState struct {
	shard *groupShard
	id    wire.GroupID
	rules *group.Group
	calls map[group.Call]func(wire.GroupReply, error)
	order []group.Call
	due   time.Time
	timer int
}

func newGroupShard(l *leader) *groupShard {
	s := &groupShard{w: l.w, loading: true}
	s.appends = appends{leader: l, fail: s.restart}
	s.load(s.replay, func() {
		s.loading = false
		for _, g := range s.groups {
			g.perform(g.rules.Loaded(l.broker.image, l.broker.clock()))
		}
		s.topicsChanged()
		s.w.truth.checkOffsets(s)
	})
	return s
}

func (s *groupShard) replay(b *batch) {
	if b.marker != nil {
		for _, g := range s.groups {
			g.rules.ReplayMarker(b.Producer, b.marker.Commit)
		}
		return
	}
	for _, r := range b.records {
		id, _ := group.GroupOf(r.Key)
		g := s.find(id)
		var err error
		if b.Transactional && s.w.mutant != PendingOffsetsVisible {
			err = g.rules.ReplayTransactional(b.Producer, group.Record(r))
		} else {
			err = g.rules.Replay(group.Record(r))
		}
		if err != nil {
			s.w.Violate("%s: record at %d: %v", s.leader.name(), b.base, err)
		}
	}
}

// find returns a group, and creates it if necessary.
func (s *groupShard) find(id wire.GroupID) *groupState {
	for _, g := range s.groups {
		if g.id == id {
			return g
		}
	}
	g := &groupState{shard: s, id: id, rules: group.New(id, s.w.groups), calls: make(map[group.Call]func(wire.GroupReply, error))}
	s.groups = append(s.groups, g)
	return g
}

// topicsChanged makes the groups check the topics in the present metadata image. Without this call, members that joined before the
// broker knew their topic would never get its partitions.
func (s *groupShard) topicsChanged() {
	if s.loading || s.over {
		return
	}
	for _, g := range s.groups {
		g.perform(g.rules.TopicsChanged(s.leader.broker.image, s.leader.broker.clock()))
	}
}

func (s *groupShard) restart() {
	s.w.stats.Restarts++
	s.w.Note(s.leader.name(), "the coordinator of groups on %s loads its partition again", s.leader.broker.name())
	s.end(wire.NotCoordinator)
	s.leader.beginShard()
}

// end implements shard.
func (s *groupShard) end(why error) {
	s.over = true
	for _, g := range s.groups {
		for _, id := range g.order {
			if answer := g.calls[id]; answer != nil {
				answer(nil, notCoordinator(why))
			}
		}
		g.calls, g.order = nil, nil
	}
}

// writeMarker appends the marker that ends a transaction. It calls done after the groups have applied the marker, or with an error.
func (s *groupShard) writeMarker(m *wire.TransactionMarker, done func(error)) {
	if s.loading || s.over {
		done(wire.CoordinatorLoadInProgress)
		return
	}
	s.emit(&emission{marker: m, then: []func(error){func(err error) {
		if err == nil {
			for _, g := range s.groups {
				g.endTransaction(m)
			}
			s.w.truth.checkOffsets(s)
		}
		done(err)
	}}})
}

func (g *groupState) endTransaction(m *wire.TransactionMarker) {
	if g.shard.w.mutant == OffsetsInMarkerOrder && m.Commit {
		for _, b := range g.shard.leader.log.batches {
			if b.Producer == m.Identity.Producer && b.marker == nil && b.next() <= g.shard.leader.highWatermark {
				defer g.replayCommitted(b)
			}
		}
	}
	g.perform(g.rules.EndTransaction(m.Identity.Producer, m.Commit, g.shard.leader.broker.clock()))
}

func (g *groupState) replayCommitted(b *batch) {
	for _, r := range b.records {
		if id, _ := group.GroupOf(r.Key); id == g.id {
			_ = g.rules.Replay(group.Record(r))
		}
	}
}

// handleGroup handles a request to the coordinator of a group. If the request commits offsets in a transaction, handleGroup
// first makes sure that the transaction includes the partition of the offsets topic.
func (b *broker) handleGroup(q wire.GroupRequest, answer func(wire.GroupReply, error)) {
	l, err := b.find(wire.TopicNamePartition{Topic: wire.OffsetsTopic})
	if err != nil || l.hasFollowed() {
		answer(nil, wire.NotCoordinator)
		return
	}
	s := l.shard.(*groupShard)
	if s.loading {
		answer(nil, wire.CoordinatorLoadInProgress)
		return
	}
	commit, ok := q.(*wire.CommitOffsets)
	if !ok || commit.Transaction == nil {
		s.find(q.Of()).handle(q, answer)
		return
	}
	of := commit.Transaction
	l.produce(&produce{id: of.ID, trusted: true, enlists: true, batch: &batch{Batch: replica.Batch{
		Producer: of.Identity.Producer, Epoch: of.Identity.Epoch, Sequence: -1, Count: 1, Transactional: true, Version: of.Version,
	}}, done: func(err error) {
		switch {
		case err != nil:
			answer(nil, err)
		case s.over:
			answer(nil, wire.NotCoordinator)
		default:
			s.find(q.Of()).handle(q, answer)
		}
	}})
}

func (g *groupState) handle(q wire.GroupRequest, answer func(wire.GroupReply, error)) {
	w := g.shard.w
	if fetch, ok := q.(*wire.FetchOffsets); ok && w.mutant == StableFetchIgnoresPending {
		changed := *fetch
		changed.Stable = false
		q = &changed
	}
	w.lastCall++
	id := group.Call(w.lastCall)
	g.calls[id] = answer
	g.order = append(g.order, id)
	b := g.shard.leader.broker
	g.perform(g.rules.Handle(q, id, b.image, b.clock()))
}

func (g *groupState) perform(e group.Effects) {
	s := g.shard
	var answers []func(refusal error)
	for _, a := range e.Answers {
		answer := g.calls[a.Call]
		delete(g.calls, a.Call)
		answers = append(answers, func(refusal error) {
			if refusal != nil {
				answer(e.Pending.Refusal(refusal), nil)
			} else {
				answer(a.Reply, nil)
			}
		})
	}
	if len(g.order) > 2*len(g.calls)+16 {
		kept := g.order[:0]
		for _, id := range g.order {
			if g.calls[id] != nil {
				kept = append(kept, id)
			}
		}
		g.order = kept
	}
	release := func(refusal error) {
		for _, answer := range answers {
			answer(refusal)
		}
	}
	if len(e.Records) > 0 {
		s.emit(&emission{records: recordsOf(e.Records)})
	}
	if e.Pending != nil {
		s.emit(&emission{records: recordsOf(e.Pending.Records), of: &e.Pending.Of, then: []func(error){func(err error) {
			g.perform(g.rules.CommitAppended(e.Pending, err, s.leader.broker.clock()))
			release(err)
		}}})
	} else if len(answers) > 0 {
		s.after(func() { release(nil) })
	}
	g.arm(e.Deadline)
}

func recordsOf(emitted []group.Record) []record {
	records := make([]record, len(emitted))
	for i, r := range emitted {
		records[i] = record(r)
	}
	return records
}

// arm makes sure that Tick is called at a deadline.
func (g *groupState) arm(deadline time.Time) {
	if deadline.IsZero() || !g.due.IsZero() && !deadline.Before(g.due) {
		return
	}
	g.due = deadline
	g.timer++
	mine, s := g.timer, g.shard
	s.w.At(max(deadline.Sub(s.leader.broker.clock()), time.Millisecond), s.leader.process, func() {
		if !s.over && g.timer == mine {
			g.due = time.Time{}
			g.perform(g.rules.Tick(s.leader.broker.image, s.leader.broker.clock()))
		}
	})
}
