package replica

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// This file records the method calls of replica.Leader and replica.Follower, which have the rules of replication. If the
// replica actor panics, the broker writes these calls to a file, and "troupe chaos replay" turns the file into a Go test.
// The methods that change nothing are not recorded.

const rulesPackage = "cluster/replica"

const (
	callNewLeader = iota
	callChanged
	callConfigure
	callAppended
	callSynced
	callStartMoved
	callPositioned
	callAcknowledged
	callLinkUp
	callLinkDown
	callSent
	callTick
	callSetPurged
	callResumed
	callExcuse
)

var leaderRules = recording.Rules{Package: rulesPackage, Variable: "l", Calls: recording.Calls{
	callNewLeader:  "l, _ := NewLeader(%v, LogState{Start: %d, End: %d, Flushed: %d, HighWatermark: %d}, %s)",
	callChanged:    "l.Changed(%v, %s)",
	callConfigure:  "l.Configure(%d)",
	callAppended:   "l.Appended(%d, %s)",
	callSynced:     "l.Synced(%d)",
	callStartMoved: "l.StartMoved(%d)",
	callPositioned: "l.Positioned(%v, knownEpoch{%d, %d}, %s)",
	callAcknowledged: "l.Acknowledged(&wire.Appended{Sender: %d, LeaderEpoch: %d, Incarnation: %d, Run: %d, " +
		"LogEndOffset: %d, FlushedOffset: %d, Confirmed: %t}, %s)",
	callLinkUp:    "l.LinkUp(%d, %s)",
	callLinkDown:  "l.LinkDown(%d)",
	callSent:      "l.Sent(%d, %d, %d)",
	callTick:      "l.Tick(%s)",
	callSetPurged: "l.SetPurged(%d)",
	callResumed:   "l.Resumed(%d, %s)",
	callExcuse:    "l.Excuse(%d)",
}}

// recordedLeader is a replica.Leader whose calls are recorded.
type recordedLeader struct {
	*replica.Leader
	calls  recording.Recording
	purged wire.Offset // last argument of SetPurged
}

func newLeader(
	budget *recording.Budget, leadership replica.Leadership, log replica.LogState, now time.Time,
) (l *recordedLeader, effects replica.Effects) {
	l = new(recordedLeader)
	l.calls.Begin(budget, &leaderRules, nil, now)
	l.calls.Add(callNewLeader, now, leadership, int64(log.Start), int64(log.End), int64(log.Flushed), int64(log.HighWatermark))
	l.Leader, effects = replica.NewLeader(leadership, log, now)
	l.calls.Created(l.Leader)
	return l, effects
}

func (l *recordedLeader) Changed(next replica.Leadership, now time.Time) replica.Effects {
	l.calls.Add(callChanged, now, next)
	return l.Leader.Changed(next, now)
}

func (l *recordedLeader) Configure(minISR int) replica.Effects {
	l.calls.Add(callConfigure, time.Time{}, nil, int64(minISR))
	return l.Leader.Configure(minISR)
}

func (l *recordedLeader) Appended(end wire.Offset, now time.Time) replica.Effects {
	l.calls.Add(callAppended, now, nil, int64(end))
	return l.Leader.Appended(end, now)
}

func (l *recordedLeader) Synced(upTo wire.Offset) replica.Effects {
	l.calls.Add(callSynced, time.Time{}, nil, int64(upTo))
	return l.Leader.Synced(upTo)
}

func (l *recordedLeader) StartMoved(start wire.Offset) replica.Effects {
	l.calls.Add(callStartMoved, time.Time{}, nil, int64(start))
	return l.Leader.StartMoved(start)
}

func (l *recordedLeader) SetPurged(offset wire.Offset) {
	if offset != l.purged {
		l.purged = offset
		l.calls.Add(callSetPurged, time.Time{}, nil, int64(offset))
		l.Leader.SetPurged(offset)
	}
}

func (l *recordedLeader) Resumed(b wire.BrokerID, now time.Time) {
	l.calls.Add(callResumed, now, nil, int64(b))
	l.Leader.Resumed(b, now)
}

func (l *recordedLeader) Excuse(wait time.Duration) {
	l.calls.Add(callExcuse, time.Time{}, nil, int64(wait))
	l.Leader.Excuse(wait)
}

func (l *recordedLeader) Positioned(m *wire.Position, log replica.Epochs, now time.Time) replica.Effects {
	known := log.EpochEnd(m.LastEpoch)
	l.calls.Add(callPositioned, now, m, int64(known.LeaderEpoch), int64(known.EndOffset))
	return l.Leader.Positioned(m, log, now)
}

func (l *recordedLeader) Acknowledged(m *wire.Appended, now time.Time) replica.Effects {
	l.calls.Add(callAcknowledged, now, nil, int64(m.Sender), int64(m.LeaderEpoch), int64(m.Incarnation), int64(m.Run),
		int64(m.LogEndOffset), int64(m.FlushedOffset), recording.Bool(m.Confirmed))
	return l.Leader.Acknowledged(m, now)
}

func (l *recordedLeader) LinkUp(b wire.BrokerID, now time.Time) replica.Effects {
	l.calls.Add(callLinkUp, now, nil, int64(b))
	return l.Leader.LinkUp(b, now)
}

func (l *recordedLeader) LinkDown(b wire.BrokerID) {
	l.calls.Add(callLinkDown, time.Time{}, nil, int64(b))
	l.Leader.LinkDown(b)
}

func (l *recordedLeader) Sent(b wire.BrokerID, upTo wire.Offset, lastEpoch wire.LeaderEpoch) {
	l.calls.Add(callSent, time.Time{}, nil, int64(b), int64(upTo), int64(lastEpoch))
	l.Leader.Sent(b, upTo, lastEpoch)
}

func (l *recordedLeader) Tick(now time.Time) replica.Effects {
	l.calls.Add(callTick, now, nil)
	return l.Leader.Tick(now)
}

const (
	callNewFollower = iota
	callConfirm
	callTruncate
	callTruncated
	callAppend
	callWritten
	callFollowerSynced
)

const followerLog = "FollowerLog{Start: %d, End: %d, Flushed: %d, HighWatermark: %d, LastEpoch: %d, StartLost: %t}"

var followerRules = recording.Rules{Package: rulesPackage, Variable: "f", Calls: recording.Calls{
	callNewFollower: "f, _ := NewFollower(%v, %d, %d, " + followerLog + ", %t, %t)",
	callConfirm:     "f.Confirm()",
	callTruncate:    "f.Truncate(%v, knownEpoch{%d, %d})",
	callTruncated:   "f.Truncated(" + followerLog + ")",
	callAppend: "f.Append(&wire.Append{LeaderEpoch: %d, Incarnation: %d, Run: %d, " +
		"PrevOffset: %d, PrevEpoch: %d, HighWatermark: %d, LogStartOffset: %d, Batches: make([]byte, %d)})",
	callWritten:        "f.Written(&wire.Append{HighWatermark: %d, LogStartOffset: %d}, %d, %d)",
	callFollowerSynced: "f.Synced(%d)",
}}

// recordedFollower is a replica.Follower whose calls are recorded. Its methods have no parameter for the time, so the
// calls are recorded with the zero time.
type recordedFollower struct {
	*replica.Follower
	calls recording.Recording
}

func newFollower(
	budget *recording.Budget, self replica.Self, leader wire.BrokerID, epoch wire.LeaderEpoch,
	log replica.FollowerLog, fsync, confirmed bool, now time.Time,
) (f *recordedFollower, effects replica.FollowerEffects) {
	f = new(recordedFollower)
	f.calls.Begin(budget, &followerRules, nil, now)
	f.calls.Add(callNewFollower, time.Time{}, self, int64(leader), int64(epoch), int64(log.Start), int64(log.End), int64(log.Flushed), int64(log.HighWatermark),
		int64(log.LastEpoch), recording.Bool(log.StartLost), recording.Bool(fsync), recording.Bool(confirmed))
	f.Follower, effects = replica.NewFollower(self, leader, epoch, log, fsync, confirmed)
	f.calls.Created(f.Follower)
	return f, effects
}

func (f *recordedFollower) Confirm() replica.FollowerEffects {
	f.calls.Add(callConfirm, time.Time{}, nil)
	return f.Follower.Confirm()
}

func (f *recordedFollower) Truncate(m *wire.Truncate, log replica.Epochs) replica.FollowerEffects {
	known := log.EpochEnd(m.LastEpoch)
	f.calls.Add(callTruncate, time.Time{}, m, int64(known.LeaderEpoch), int64(known.EndOffset))
	return f.Follower.Truncate(m, log)
}

func (f *recordedFollower) Truncated(log replica.FollowerLog) replica.FollowerEffects {
	f.calls.Add(callTruncated, time.Time{}, nil, int64(log.Start), int64(log.End), int64(log.Flushed), int64(log.HighWatermark), int64(log.LastEpoch),
		recording.Bool(log.StartLost))
	return f.Follower.Truncated(log)
}

func (f *recordedFollower) Append(m *wire.Append) (apply bool, effects replica.FollowerEffects) {
	f.calls.Add(callAppend, time.Time{}, nil, int64(m.LeaderEpoch), int64(m.Incarnation), int64(m.Run), int64(m.PrevOffset), int64(m.PrevEpoch),
		int64(m.HighWatermark), int64(m.LogStartOffset), int64(len(m.Batches)))
	return f.Follower.Append(m)
}

func (f *recordedFollower) Written(m *wire.Append, end wire.Offset, lastEpoch wire.LeaderEpoch) replica.FollowerEffects {
	f.calls.Add(callWritten, time.Time{}, nil, int64(m.HighWatermark), int64(m.LogStartOffset), int64(end), int64(lastEpoch))
	return f.Follower.Written(m, end, lastEpoch)
}

func (f *recordedFollower) Synced(upTo wire.Offset) replica.FollowerEffects {
	f.calls.Add(callFollowerSynced, time.Time{}, nil, int64(upTo))
	return f.Follower.Synced(upTo)
}

// Recordings implements system.Recorded.
func (r *replicaActor) Recordings() (all []*recording.Recording) {
	switch {
	case r.leader != nil:
		all = append(all, &r.leader.calls)
	case r.follower != nil:
		all = append(all, &r.follower.calls)
	}
	return append(all, r.shares.recordings()...)
}
