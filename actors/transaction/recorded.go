package transaction

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// recordedRules is a txn.Coordinator whose calls are recorded. If the actor of the coordinator panics, a Go test in package txn can repeat these
// calls.
type recordedRules struct {
	*txn.Coordinator
	calls recording.Recording
}

const (
	callHandle = iota
	callCancel
	callCommitted
	callWritten
	callAllocated
	callTick
	callConfigure
	callHalt
	callRelease
)

var rules = recording.Rules{Package: "cluster/txn", Variable: "c", Calls: recording.Calls{
	callHandle:    "c.Handle(%v, %d, %v, %s)",
	callCancel:    "c.Cancel(%v, %d)",
	callCommitted: "c.Committed(%d, %v, %s)",
	callWritten:   "c.Written(%d, %v, %e, %v, %s)",
	callAllocated: "c.Allocated(%d, %e, %v, %s)",
	callTick:      "c.Tick(%v, %s)",
	callConfigure: "c.Configure(%v)",
	callHalt:      "c.Halt(%v, %d, %v, %s)",
	callRelease:   "c.Release(%v, %d, %v, %s)",
}}

func recordRules(budget *recording.Budget, c *txn.Coordinator, now time.Time) *recordedRules {
	r := &recordedRules{Coordinator: c}
	r.calls.Begin(budget, &rules, c, now)
	return r
}

func (r *recordedRules) Handle(q wire.TransactionRequest, call txn.Call, view wire.View, now time.Time) txn.Effects {
	return r.Coordinator.Handle(q, call, r.calls.AddWithView(view, callHandle, now, q, int64(call)), now)
}

func (r *recordedRules) Cancel(id wire.TransactionalID, call txn.Call) {
	r.calls.Add(callCancel, time.Time{}, id, int64(call))
	r.Coordinator.Cancel(id, call)
}

func (r *recordedRules) Committed(n uint64, view wire.View, now time.Time) txn.Effects {
	return r.Coordinator.Committed(n, r.calls.AddWithView(view, callCommitted, now, nil, int64(n)), now)
}

func (r *recordedRules) Written(number uint64, reply *wire.WrittenMarkers, err error, view wire.View, now time.Time) txn.Effects {
	view = r.calls.AddWithView(view, callWritten, now, reply, int64(number), recording.Code(err))
	return r.Coordinator.Written(number, reply, err, view, now)
}

func (r *recordedRules) Allocated(id wire.ProducerID, err error, view wire.View, now time.Time) txn.Effects {
	view = r.calls.AddWithView(view, callAllocated, now, nil, int64(id), recording.Code(err))
	return r.Coordinator.Allocated(id, err, view, now)
}

func (r *recordedRules) Tick(view wire.View, now time.Time) txn.Effects {
	return r.Coordinator.Tick(r.calls.AddWithView(view, callTick, now, nil), now)
}

func (r *recordedRules) Configure(config txn.Config) {
	r.calls.Add(callConfigure, time.Time{}, config)
	r.Coordinator.Configure(config)
}

func (r *recordedRules) Halt(cut uint64, call txn.Call, view wire.View, now time.Time) txn.Effects {
	return r.Coordinator.Halt(cut, call, r.calls.AddWithView(view, callHalt, now, cut, int64(call)), now)
}

func (r *recordedRules) Release(cut uint64, call txn.Call, view wire.View, now time.Time) txn.Effects {
	return r.Coordinator.Release(cut, call, r.calls.AddWithView(view, callRelease, now, cut, int64(call)), now)
}

// Recordings implements system.Recorded.
func (s *shard) Recordings() []*recording.Recording {
	if s.rules == nil {
		return nil
	}
	return []*recording.Recording{&s.rules.calls}
}
