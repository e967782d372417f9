package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// second returns a time on the clock of this process. In these tests, the present is second 100.
func second(n int) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(1_000_000+int64(n), 0)
}

// runs returns the answer of a broker that had a quorum between two seconds.
func runs(id wire.BrokerID, from, until int) Answer {
	return Answer{Address: fmt.Sprintf("b%d:1", id), Received: second(100), Hello: wire.Hello{
		ClusterID: "ours", Broker: id, Directory: fmt.Sprint("d", id), Incarnation: 1,
		Clock: second(100), QuorumFrom: second(from), QuorumUntil: second(until),
	}}
}

func recoveredAt(n int) Answer {
	a := runs(9, 0, 0)
	a.Hello.RecoveryEpoch, a.Hello.RecoveredAt = 1, second(n)
	return a
}

func refusing(a, recovered Answer) Answer {
	a.Hello.Refused = wire.RefusedRecovery{Epoch: recovered.Hello.RecoveryEpoch, At: recovered.Hello.RecoveredAt}
	return a
}

// skewed returns the answer as a broker with a wrong clock would send it.
func skewed(a Answer, by time.Duration) Answer {
	for _, t := range []*time.Time{&a.Hello.Clock, &a.Hello.RecoveredAt, &a.Hello.QuorumFrom, &a.Hello.QuorumUntil} {
		if !t.IsZero() {
			*t = t.Add(by)
		}
	}
	return a
}

func ofOtherCluster(a Answer) Answer {
	a.Hello.ClusterID = "theirs"
	return a
}

func TestOnlyBrokersWithoutQuorumAtRecoveryJoinIt(t *testing.T) {
	recovered := recoveredAt(50)
	for name, c := range map[string]struct {
		self, recovered Answer
		others          []Answer
		want            Verdict
	}{
		"quorum since before the recovery":       {runs(1, 10, 100), recovered, nil, RefuseRecovery},
		"quorum at the recovery, and lost later": {runs(1, 10, 60), recovered, nil, RefuseRecovery},
		"restarted, and another broker has run":  {runs(1, 0, 0), recovered, []Answer{runs(2, 10, 100)}, RefuseRecovery},
		"restarted after a refusal":              {refusing(runs(1, 0, 0), recovered), recovered, nil, RefuseRecovery},
		"another broker has refused":             {runs(1, 0, 0), recovered, []Answer{refusing(runs(2, 0, 0), recovered)}, RefuseRecovery},
		"clock of the copy is behind":            {runs(1, 10, 100), skewed(recovered, -time.Hour), nil, RefuseRecovery},
		"clock of the other broker is ahead":     {runs(1, 0, 0), recovered, []Answer{skewed(runs(2, 10, 100), time.Hour)}, RefuseRecovery},
		"recovery by an older version":           {runs(1, 10, 100), recoveredAt(0), nil, RefuseRecovery},
		"recovery seems to be in the future":     {runs(1, 10, 100), recoveredAt(500), nil, RefuseRecovery},
		"has served for long since the recovery": {runs(1, -500, 100), recoveredAt(-900), nil, RefuseRecovery},
		"has served for long, but only before":   {runs(1, -900, 40), recovered, nil, JoinRecovery},
		"most voters run, but have no leader":    {runs(1, 10, 40), recovered, []Answer{runs(2, 10, 40)}, AwaitQuorum},
		"a minority has run without a quorum":    {runs(1, 10, 40), recovered, []Answer{runs(4, 10, 40), noAnswer("b2:1")}, JoinRecovery},
		"was down, and returns alone":            {runs(1, 0, 0), recovered, nil, JoinRecovery},
		"was down, and returns with a majority":  {runs(1, 70, 100), recovered, []Answer{runs(2, 70, 100)}, JoinRecovery},
		"returns, and the other clock is ahead":  {runs(1, 70, 100), skewed(recovered, time.Hour), nil, JoinRecovery},
		"has refused an earlier drill":           {refusing(runs(1, 0, 0), recoveredAt(20)), recovered, nil, JoinRecovery},
		"only another cluster had a quorum":      {runs(1, 0, 0), recovered, []Answer{ofOtherCluster(runs(2, 10, 100))}, JoinRecovery},
	} {
		m := Meeting{Self: c.self, Recovered: c.recovered, Since: second(99), Others: c.others, Voters: []wire.BrokerID{1, 2, 3}}
		if got := JudgeRecovery(m); got != c.want {
			t.Errorf("%s: verdict = %d, want %d", name, got, c.want)
		}
	}
}

func TestStartingBrokerInheritsEarliestQuorumOfItsSide(t *testing.T) {
	answers := []Answer{
		runs(2, 30, 100), skewed(runs(3, 20, 100), time.Hour), runs(4, 0, 0), ofOtherCluster(runs(5, 5, 100)), withRecoveryEpoch(runs(6, 5, 100), 1),
	}
	if got := InheritQuorum(runs(1, 0, 0).Hello, answers); !got.Equal(second(20)) {
		t.Errorf("inherited time = %v, want %v", got, second(20))
	}
}

func TestRecoveryIsRefusedWhileClusterRuns(t *testing.T) {
	members := []wire.Member{{Broker: 1, Address: "b1:1"}, {Broker: 2, Address: "b2:1"}, {Broker: 3, Address: "b3:1"}, {Broker: 4, Address: "b4:1"}}
	secured := func(address string) Answer { return Answer{Address: address, Err: errors.New("TLS"), Secured: true} }
	again := runs(2, 0, 0)
	again.Address = "alias:1"
	drill := recoveredAt(20)
	self := refusing(runs(1, 0, 0), drill).Hello
	for name, c := range map[string]struct {
		answers []Answer
		want    string // part of the error; "" for none
	}{
		"two voters":                          {[]Answer{runs(2, 0, 0), runs(3, 0, 0)}, "2 of its 3 voters answer (b2:1, b3:1)"},
		"the original and another voter":      {[]Answer{runs(1, 0, 0), runs(3, 0, 0)}, "2 of its 3 voters"},
		"two voters that need a certificate":  {[]Answer{secured("b2:1"), secured("b3:1")}, "2 of its 3 voters"},
		"a broker with a controller":          {[]Answer{runs(7, 10, 100)}, "b7:1 has a controller"},
		"a broker of a recovered cluster":     {[]Answer{recoveredAt(50)}, "already recovered"},
		"a recovery that this broker refused": {[]Answer{drill}, ""},
		"one voter and a learner":             {[]Answer{runs(2, 10, 90), secured("b4:1"), noAnswer("b3:1")}, ""},
		"one voter at two addresses":          {[]Answer{runs(2, 0, 0), again}, ""},
		"blank brokers and another cluster":   {[]Answer{blankAnswer("b1:1"), ofOtherCluster(runs(2, 10, 100)), ofOtherCluster(runs(3, 10, 100))}, ""},
	} {
		err := CheckRecovery(self, []wire.BrokerID{1, 2, 3}, members, c.answers)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error = %v, want %q", name, err, c.want)
		}
	}
}

func TestOriginalIsAnotherProcessWithTheSameDirectory(t *testing.T) {
	self := runs(1, 0, 0)
	original := runs(1, 10, 100)
	original.Address, original.Hello.Incarnation = "original:1", 2
	others := []Answer{self, runs(2, 10, 100), withRecoveryEpoch(original, 1), ofOtherCluster(original), noAnswer("old:1")}
	if got := FindOriginal(self.Hello, others); got != "" {
		t.Errorf("original of a broker that has moved = %q, want none", got)
	}
	if got := FindOriginal(self.Hello, append(others, original)); got != "original:1" {
		t.Errorf("original of a copy = %q, want original:1", got)
	}
}

func TestBlankBrokerDoesNotJoinRefusedRecovery(t *testing.T) {
	recovered := recoveredAt(50)
	d := Decide(newSelf("b2:1", "b9:1"), []Answer{refusing(runs(2, 10, 100), recovered), recovered})
	if d.Action != Join || d.RecoveryEpoch != 0 || !slices.Equal(d.At, []string{"b2:1"}) {
		t.Errorf("decision = %+v, want to join the original cluster at b2:1", d)
	}
}
