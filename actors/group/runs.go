package group

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// groupTable is the table of the groups of a groupShard. Any goroutine may read it.
type groupTable struct {
	mu     sync.RWMutex
	groups map[wire.GroupID]*groupRun // only the shard changes it
}

func (t *groupTable) find(id wire.GroupID) *groupRun {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.groups[id]
}

func (t *groupTable) put(id wire.GroupID, run *groupRun) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if run == nil {
		delete(t.groups, id)
	} else {
		t.groups[id] = run
	}
}

// each calls f for every group. f must return quickly, because the table is locked meanwhile.
func (t *groupTable) each(f func(*groupRun)) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, run := range t.groups {
		f(run)
	}
}

// groupRun is the entry of a group in groupTable. Each coordinator actor of the group gets a new groupRun. While the group
// has no actor, the state of its groupRun says why.
type groupRun struct {
	system.Ending
	id    wire.GroupID
	state groupRunState
	pid   *actor.PID // only if state is groupAwake

	waiting   atomic.Int64  // requests without an answer
	committed atomic.Uint64 // groupEmitted.number of the last event whose records are committed; set by the shard
	stale     atomic.Bool   // the coordinator has not handled the last checkTopics message yet
	leaving   atomic.Bool   // the coordinator stops because its group no longer exists
	listed    atomic.Pointer[wire.ListedGroup]
	topics    atomic.Pointer[group.TopicFilter] // the topics that the group uses; set by the coordinator

	// Only the shard uses the fields below.
	lastBatch uint64              // number of the last batch with records of this group
	since     time.Time           // start of the actor
	failures  int                 // number of consecutive failures of earlier coordinator actors
	ended     []*transactionEnded // transaction markers that arrived in the state groupRefolding
}

type groupRunState int8

const (
	// groupAwake means that the group has an actor.
	groupAwake groupRunState = iota
	// groupAsleep means that no client has used the group since it was loaded from the log. It has no actor.
	groupAsleep
	// groupRefolding means that the group's actor has failed, and that the group is being read from the log again.
	groupRefolding
)

func newGroupRun(id wire.GroupID, state groupRunState, listed wire.ListedGroup) *groupRun {
	run := &groupRun{Ending: system.NewEnding(), id: id, state: state}
	run.listed.Store(&listed)
	return run
}

// checkTopics sends a checkTopics to the group's coordinator, unless the coordinator has not handled the last one yet.
func (run *groupRun) checkTopics(ctx actor.Context, coordinator *actor.PID) {
	if !run.stale.Swap(true) {
		ctx.Send(coordinator, &checkTopics{})
	}
}
