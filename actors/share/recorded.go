package share

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
)

// recordedRules is a share.Coordinator whose calls are recorded. If the shard panics, a Go test in package cluster/share can repeat these calls.
type recordedRules struct {
	*share.Coordinator
	calls recording.Recording
}

const (
	callHandle = iota
	callTopicsChanged
)

var rules = recording.Rules{Package: "cluster/share", Variable: "c", Calls: recording.Calls{
	callHandle:        "c.Handle(%v, %v, %s)",
	callTopicsChanged: "c.TopicsChanged(%v, %s)",
}}

func recordRules(budget *recording.Budget, c *share.Coordinator, now time.Time) *recordedRules {
	r := &recordedRules{Coordinator: c}
	r.calls.Begin(budget, &rules, c, now)
	return r
}

func (r *recordedRules) Handle(q wire.ShareStateRequest, view wire.View, now time.Time) share.StateEffects {
	return r.Coordinator.Handle(q, r.calls.AddWithView(view, callHandle, now, q), now)
}

func (r *recordedRules) TopicsChanged(view wire.View, now time.Time) share.StateEffects {
	return r.Coordinator.TopicsChanged(r.calls.AddWithView(view, callTopicsChanged, now, nil), now)
}

// Recordings implements system.Recorded.
func (s *shard) Recordings() []*recording.Recording {
	if s.rules == nil {
		return nil
	}
	return []*recording.Recording{&s.rules.calls}
}
