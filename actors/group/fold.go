package group

import (
	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// groupsFold builds groups from the records of the offsets topic.
type groupsFold struct {
	coordinator.Replayed

	shard *groupShard
	only  wire.GroupID // the only group to build; "": all groups

	config group.Config
	found  map[wire.GroupID]*group.Group
	last   *group.Group // group of the last record, since the next record is often of the same group
	lastID wire.GroupID

	transactions groupsOfTransactions         // groups with offsets in open transactions
	loaded       map[wire.GroupID]loadedGroup // the result, set by End
}

func newGroupsFold(s *groupShard, only wire.GroupID) *groupsFold {
	return &groupsFold{
		shard: s, only: only, config: *s.groups.config.Load(),
		found: make(map[wire.GroupID]*group.Group), transactions: make(groupsOfTransactions), loaded: make(map[wire.GroupID]loadedGroup),
	}
}

// Replay implements coordinator.Fold. It skips unknown records, which a newer version or another product may have
// written.
func (f *groupsFold) Replay(key, value []byte) {
	if f.find(key) {
		f.Count(f.last.Replay(group.Record{Key: key, Value: value}), true)
	}
}

// ReplayTransactional implements coordinator.TransactionalFold.
func (f *groupsFold) ReplayTransactional(of wire.ProducerID, key, value []byte) {
	if f.find(key) {
		f.transactions.add(of, f.lastID)
		f.Count(f.last.ReplayTransactional(of, group.Record{Key: key, Value: value}), true)
	}
}

// ReplayMarker implements coordinator.TransactionalFold.
func (f *groupsFold) ReplayMarker(of wire.ProducerID, commit bool) {
	for id := range f.transactions[of] {
		f.found[id].ReplayMarker(of, commit)
	}
	delete(f.transactions, of)
}

// find sets f.last to the group of a record. It returns false if the record is to be skipped.
func (f *groupsFold) find(key []byte) bool {
	id, known := group.GroupOf(key)
	switch {
	case !known:
		f.Skipped++
		return false
	case f.only != "" && id != f.only:
		return false
	case f.last == nil || id != f.lastID:
		g := f.found[id]
		if g == nil {
			g = group.New(id, f.config)
			f.found[id] = g
		}
		f.last, f.lastID = g, id
	}
	return true
}

// End implements coordinator.Fold.
func (f *groupsFold) End() {
	sys := f.shard.runtime.Sys
	now := sys.Now()
	for id, g := range f.found {
		if effects := g.Loaded(sys.Image.Load(), now); !effects.Gone || len(effects.Records) > 0 {
			f.loaded[id] = loadedGroup{g, effects}
		}
	}
	if f.Failure != nil {
		f.shard.runtime.Logger.Error("cannot read records of the offsets topic", "skipped", f.Skipped, "err", f.Failure)
	}
}
