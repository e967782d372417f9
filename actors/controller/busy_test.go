package controller

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// slowly is a command whose decision takes five seconds, like that of thousands of topics on a busy machine.
type slowly struct{ metadata.Command }

func (c slowly) Decide(img *metadata.Image, env metadata.Env) metadata.Decision {
	time.Sleep(5 * time.Second)
	return c.Command.Decide(img, env)
}

// panicking is a command with a bug.
type panicking struct{}

func (panicking) Decide(*metadata.Image, metadata.Env) metadata.Decision { panic("bug") }

// locked changes or reads the fields that the voters' goroutines use.
func (v *voters) locked(f func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f()
}

func TestSlowWorkCausesNoElection(t *testing.T) {
	const long = 5 * time.Second
	for _, name := range []string{"decision", "leader applies", "followers apply"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := startVoters(t, 3)
				defer v.end()
				leader := v.ask(setFeature{name: "before"})
				var command metadata.Command = setFeature{name: "slow"}
				v.locked(func() {
					v.preVotes = 0
					switch name {
					case "decision":
						command = slowly{command}
					case "leader applies":
						v.applyTime = map[uint64]time.Duration{leader: long}
					default:
						v.applyTime = map[uint64]time.Duration{1: long, 2: long, 3: long, leader: 0}
					}
				})
				if _, err := v.runs[leader].ask(command); err != nil {
					t.Errorf("reply to the command = %v, want no error", err)
				}
				time.Sleep(3 * long)
				v.locked(func() {
					if v.preVotes > 0 {
						t.Errorf("requests for pre-votes = %d, want none", v.preVotes)
					}
				})
				v.expectSame(2)
			})
		})
	}
}

func TestControllerThatStopsLeadingDropsDecisionInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 3)
		defer v.end()
		old := v.ask(setFeature{name: "before"})
		v.setConnected(old, false)
		if p := <-v.runs[old].propose(slowly{setFeature{name: "dropped"}}); !errors.Is(p.err, wire.NotController) || p.outcomeUnknown {
			t.Errorf("reply = %+v, want NOT_CONTROLLER and a known outcome", p)
		}
		v.setConnected(old, true)
		time.Sleep(5 * time.Second)
		v.expectSame(1)
	})
}

// A client that got a plain NOT_CONTROLLER would send the command to one controller after the other.
func TestCommandWhoseDecisionPanicsHasUnknownOutcome(t *testing.T) {
	r := startController(t, controllerTestConfig(dataDisk(t)))
	defer r.stop()
	if p := <-r.propose(panicking{}); !p.outcomeUnknown {
		t.Errorf("reply = %+v, want an unknown outcome", p)
	}
}

func TestSnapshotWaitsForBusyApplier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 3)
		defer v.end()
		away := v.ask(countFeatures{})%3 + 1
		v.locked(func() { v.applyTime = map[uint64]time.Duration{away: 5 * time.Second} })
		v.ask(setFeature{name: "first"})
		v.setConnected(away, false)
		for i := range 100 {
			v.ask(addBroker{id: wire.BrokerID(i)})
		}
		v.setConnected(away, true)
		time.Sleep(20 * time.Second)
		v.expectSame(1)
		if n := len(v.runs[away].image.Load().Brokers()); n != 100 || v.snapshots != 1 {
			t.Errorf("brokers in the image of the voter = %d, snapshots sent = %d, want 100 and 1", n, v.snapshots)
		}
	})
}

func TestVotersElectLeaderAtLongRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVoters(t, 3)
		defer v.end()
		v.locked(func() { v.delay = 300 * time.Millisecond })
		time.Sleep(2 * time.Minute)
		v.locked(func() { v.preVotes = 0 })
		time.Sleep(time.Minute)
		answered := 0
		for _, run := range v.runs {
			if _, err := run.ask(setFeature{name: "far"}); err == nil {
				answered++
			}
		}
		v.locked(func() {
			if answered != 1 || v.preVotes > 0 {
				t.Errorf("%d voters lead, after %d requests for pre-votes in the last minute; want one and none", answered, v.preVotes)
			}
		})
	})
}
