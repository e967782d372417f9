package group

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/wire"
)

// recordedGroup is a group.Group whose calls are recorded. If the coordinator of the group panics, "troupe chaos replay"
// can generate a Go test that repeats these calls. The methods that change nothing are not recorded.
type recordedGroup struct {
	*group.Group
	calls recording.Recording
}

const (
	callHandle = iota
	callCancel
	callTick
	callTopicsChanged
	callCommitAppended
	callEndTransaction
	callStatesAnswered
	callConfigure
)

var rules = recording.Rules{Package: "cluster/group", Variable: "g", ShowBytes: true, Calls: recording.Calls{
	callHandle:         "g.Handle(%v, %d, %v, %s)",
	callCancel:         "g.Cancel(%d, %s)",
	callTick:           "g.Tick(%v, %s)",
	callTopicsChanged:  "g.TopicsChanged(%v, %s)",
	callCommitAppended: "g.CommitAppended(%v, %e, %s)",
	callEndTransaction: "g.EndTransaction(%d, %t, %s)",
	callStatesAnswered: "g.StatesAnswered(%d, %v, %v, %s)",
	callConfigure:      "g.Configure(%v)",
}}

// recordGroup begins to record the calls to a group, and configures the group.
func recordGroup(budget *recording.Budget, g *group.Group, config group.Config, now time.Time) *recordedGroup {
	r := &recordedGroup{Group: g}
	config.NewMemberID = r.calls.Generate(config.NewMemberID)
	g.Configure(config)
	r.calls.Begin(budget, &rules, g, now)
	return r
}

func (r *recordedGroup) Handle(q wire.GroupRequest, call group.Call, view wire.View, now time.Time) group.Effects {
	return r.Group.Handle(q, call, r.calls.AddWithView(view, callHandle, now, q, int64(call)), now)
}

func (r *recordedGroup) Cancel(call group.Call, now time.Time) group.Effects {
	r.calls.Add(callCancel, now, nil, int64(call))
	return r.Group.Cancel(call, now)
}

func (r *recordedGroup) Tick(view wire.View, now time.Time) group.Effects {
	return r.Group.Tick(r.calls.AddWithView(view, callTick, now, nil), now)
}

func (r *recordedGroup) TopicsChanged(view wire.View, now time.Time) group.Effects {
	return r.Group.TopicsChanged(r.calls.AddWithView(view, callTopicsChanged, now, nil), now)
}

func (r *recordedGroup) CommitAppended(c *group.PendingCommit, err error, now time.Time) group.Effects {
	r.calls.Add(callCommitAppended, now, c, recording.Code(err))
	return r.Group.CommitAppended(c, err, now)
}

func (r *recordedGroup) EndTransaction(of wire.ProducerID, commit bool, now time.Time) group.Effects {
	r.calls.Add(callEndTransaction, now, nil, int64(of), recording.Bool(commit))
	return r.Group.EndTransaction(of, commit, now)
}

func (r *recordedGroup) StatesAnswered(number uint64, answers []*wire.ShareState, view wire.View, now time.Time) group.Effects {
	return r.Group.StatesAnswered(number, answers, r.calls.AddWithView(view, callStatesAnswered, now, answers, int64(number)), now)
}

func (r *recordedGroup) Configure(config group.Config) {
	config.NewMemberID = r.calls.Generate(config.NewMemberID)
	r.calls.Add(callConfigure, time.Time{}, config)
	r.Group.Configure(config)
}

// Recordings implements system.Recorded.
func (c *groupCoordinator) Recordings() []*recording.Recording {
	return []*recording.Recording{&c.group.calls}
}
