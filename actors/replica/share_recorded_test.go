package replica

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/recording/recordingtest"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// A window has the state of the records that a share group is processing in a partition. This test records the calls to a
// window, generates a second test from them in package cluster/share, and runs it. The generated test repeats the calls on a
// new window. Then it panics on purpose, to print the state of the new window. Both windows must have the same state.
func TestReplayOfCallsToShareWindowGivesSameState(t *testing.T) {
	slow.Test(t)
	now := time.Date(2026, 3, 4, 5, 6, 7, 89, time.UTC)
	key := wire.ShareKey{Group: "g", TopicPartition: wire.TopicPartition{Topic: wire.TopicID{5}}}
	config := share.DefaultConfig()
	config.DeadLetters = true
	w := recordWindow(recording.NewBudget(time.Now), share.Open(key, 3, &wire.ShareState{StateEpoch: 1}, 0, config), now)
	members := []wire.MemberID{"a", "b", "c"}
	for i := range share.Call(200) {
		now = now.Add(time.Second)
		m := members[i%3]
		from, _ := w.Next(now)
		w.Acquire(&share.Fetch{
			Call: i, Member: m, From: from, Batches: []share.Batch{{First: from, Last: from + 9}}, Limit: from + 10, Records: 5, Exact: true,
			Delayed: []share.Delay{{First: from + 8, Last: from + 8, Until: now.Add(time.Minute)}},
		}, now)
		var taken []wire.AcquiredRecords
		for e := w.Effects(now); len(e.Answers)+len(e.Dead) > 0 || e.Write != nil || e.Check != nil; e = w.Effects(now) {
			for _, a := range e.Answers {
				taken = append(taken, a.Acquired...)
			}
			if e.Write != nil {
				w.Written(nil, now)
			}
			if e.Check != nil {
				w.Checked(&wire.ShareState{StateEpoch: 1, LeaderEpoch: 3}, now)
			}
			if n := len(e.Dead); n > 0 {
				w.Buried(e.Dead[n-1].Last+1, nil, now)
			}
		}
		for n, r := range taken {
			if n%2 == 0 {
				how := []wire.AcknowledgeType{wire.AcknowledgeAccept, wire.AcknowledgeReject}[i%2]
				w.Acknowledge(1000+i, m, []wire.AcknowledgedRecords{{First: r.First, Last: r.Last, Types: []wire.AcknowledgeType{how}}}, now)
			}
		}
		switch i % 20 {
		case 5:
			w.Release(m, now)
		case 10:
			w.Cancel(i, now)
		case 15:
			w.DropBelow(from - 20)
		case 18:
			w.Configure(config)
		}
		w.Tick(now)
	}
	if f := w.Figures(); f.Start < 100 || f.Dead == 0 || f.Acquired+f.Waiting == 0 {
		t.Fatalf("figures of the window = %+v, want Start of 100 or more, some dead records, and some records that are acquired or waiting", f)
	}
	failure := recording.Failure{Actor: "replica/t/0", Broker: 1, At: now, Reason: wire.Errorf(wire.InvalidRequest, "%+v %+v", w.Figures(), w.State()).Error()}
	failure.Rules, failure.Calls = w.calls.Statements()
	failure.Calls = append(failure.Calls, `panic(wire.Errorf(wire.InvalidRequest, "%+v %+v", w.Figures(), w.State()))`)
	recordingtest.FailsAgain(t, "../..", &failure)
}
