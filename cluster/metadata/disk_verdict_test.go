package metadata

import (
	"cmp"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// judge follows a disk for a minute, with a measurement in each second. It returns the first and the last second with a verdict, or zeros.
func judge(signsAt func(start time.Time, age time.Duration) (DiskSigns, wire.DiskTimes), has func(DiskVerdict) bool) (span [2]int) {
	var verdict DiskVerdict
	var peers PeerDisks
	start := time.Unix(1000, 0)
	for second := 1; second <= 60; second++ {
		age := time.Duration(second) * time.Second
		signs, others := signsAt(start, age)
		peers.Answered(&wire.HeartbeatReply{PeerDisks: others}, start.Add(age))
		if verdict = verdict.After(signs, peers, 10*time.Second, start.Add(age)); !has(verdict) {
			continue
		}
		if span[0] == 0 {
			span[0] = second
		}
		span[1] = second
	}
	return span
}

func TestDiskIsSlowOnlyIfItStaysSlowerThanItsPeers(t *testing.T) {
	const ms = time.Millisecond
	const s = time.Second
	for name, c := range map[string]struct {
		own, peers           wire.DiskTimes
		ownUntil, peersUntil time.Duration // the disks are quick afterwards
		want                 [2]int
	}{
		"slow for long":              {own: wire.DiskTimes{Wait: s, Step: s}, ownUntil: 30 * s, want: [2]int{11, 36}},
		"one stall":                  {own: wire.DiskTimes{Wait: 9 * s, Step: 9 * s}, ownUntil: 9 * s},
		"overloaded alike":           {wire.DiskTimes{Wait: 9 * s, Step: 2 * s}, wire.DiskTimes{Wait: 4 * s, Step: s}, time.Hour, time.Hour, [2]int{}},
		"the last one to recover":    {wire.DiskTimes{Wait: 5 * s}, wire.DiskTimes{Wait: 5 * s}, 30 * s, 21 * s, [2]int{}},
		"alone with its overload":    {wire.DiskTimes{Wait: 5 * s}, wire.DiskTimes{Wait: 5 * s}, time.Hour, 21 * s, [2]int{32, 60}},
		"slower steps in overload":   {wire.DiskTimes{Wait: 9 * s, Step: 3 * s}, wire.DiskTimes{Wait: 9 * s, Step: s}, time.Hour, time.Hour, [2]int{11, 60}},
		"ordinary steps in overload": {wire.DiskTimes{Wait: 9 * s, Step: 400 * ms}, wire.DiskTimes{Wait: 9 * s, Step: ms}, time.Hour, time.Hour, [2]int{}},
	} {
		got := judge(func(start time.Time, age time.Duration) (signs DiskSigns, peers wire.DiskTimes) {
			if age <= c.ownUntil+6*s { // a directory remembers slow syncs for so long
				signs = DiskSigns{Wait: c.own.Wait, Step: c.own.Step, SlowSince: start, SlowAt: start.Add(min(age, c.ownUntil))}
			}
			if age <= c.peersUntil {
				peers = c.peers
			}
			return signs, peers
		}, func(v DiskVerdict) bool { return v.Slow })
		if got != c.want {
			t.Errorf("%s: first and last second of the verdict = %v, want %v", name, got, c.want)
		}
	}
}

func TestDiskThatSyncsItsWholeVolumeIsJudgedByItsSteps(t *testing.T) {
	for step, want := range map[time.Duration][2]int{100 * time.Millisecond: {}, time.Second: {11, 60}} {
		got := judge(func(start time.Time, age time.Duration) (DiskSigns, wire.DiskTimes) {
			return DiskSigns{Wait: age, Step: step, SlowSince: start, SlowAt: start.Add(age), Unbounded: true}, wire.DiskTimes{}
		}, func(v DiskVerdict) bool { return v.Slow })
		if got != want {
			t.Errorf("steps of %v: first and last second of the verdict = %v, want %v", step, got, want)
		}
	}
}

func TestDiskHangsUnlessAllDisksAreStuck(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		operation, until, peersUntil time.Duration // each operation takes the same time, until the fault ends
		peersOldest                  time.Duration // 0: the operations of the peers do not end
		want                         [2]int
	}{
		"one stuck operation":       {operation: time.Hour, until: 20 * s, want: [2]int{10, 22}},
		"each operation is overdue": {operation: 11 * s, until: 43 * s, want: [2]int{10, 45}},
		"operations of 9 s":         {operation: 9 * s, until: time.Hour},
		"overloaded peers":          {operation: time.Hour, until: time.Hour, peersUntil: time.Hour, peersOldest: 3 * s, want: [2]int{10, 60}},
		"all recover together":      {operation: time.Hour, until: 32 * s, peersUntil: 30 * s},
		"only the peers recover":    {operation: time.Hour, until: time.Hour, peersUntil: 30 * s, want: [2]int{33, 60}},
	} {
		got := judge(func(_ time.Time, age time.Duration) (signs DiskSigns, peers wire.DiskTimes) {
			if age <= c.until {
				signs.Oldest = age % c.operation
				signs.Overdue = signs.Oldest >= 10*s
			}
			if age <= c.peersUntil {
				peers.Oldest = min(age, cmp.Or(c.peersOldest, age))
			}
			return signs, peers
		}, func(v DiskVerdict) bool { return v.Hung })
		if got != c.want {
			t.Errorf("%s: first and last second of the verdict = %v, want %v", name, got, c.want)
		}
	}
}

func TestHeartbeatReplyDescribesDisksOfOtherLiveBrokers(t *testing.T) {
	w := newWatch(t, 5)
	beat := func(id wire.BrokerID, seconds time.Duration) wire.DiskTimes {
		m := w.healthy(id)
		m.Disks = wire.DiskTimes{Wait: seconds * time.Second, Step: seconds * time.Millisecond, Oldest: seconds * time.Minute}
		return w.heartbeat(m).PeerDisks
	}
	if got := beat(5, 50); got != (wire.DiskTimes{}) {
		t.Errorf("peers of the first broker that is heard = %+v, want none", got)
	}
	w.now = w.now.Add(2 * silentAfter)
	beat(2, 1)
	beat(3, 2)
	beat(4, 9)
	if got, want := beat(1, 100), (wire.DiskTimes{Wait: 2 * time.Second, Step: 2 * time.Millisecond, Oldest: time.Minute}); got != want {
		t.Errorf("peers of broker 1 while broker 5 is silent = %+v, want %+v", got, want)
	}
}
