package metadata

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

func TestSessionTimeoutComesFromConfiguration(t *testing.T) {
	for value, want := range map[string]time.Duration{"": SessionTimeout, "9000": 9 * time.Second, "-5": time.Second} {
		static := map[string]string{}
		if value != "" {
			static[settings.KeySessionTimeout] = value
		}
		if got := SessionTimeoutOf(NewImage().Local(1, static)); got != want {
			t.Errorf("session timeout with the value %q = %v, want %v", value, got, want)
		}
	}
}

// A session timeout of 0 stands for a broker or controller of an older version.
func TestLeaseEndsBeforeBrokerIsFenced(t *testing.T) {
	timeouts := []time.Duration{0, time.Second, SessionTimeout, 9 * time.Second}
	for _, own := range timeouts {
		for _, controller := range timeouts {
			for _, c := range []struct{ failover, gossip bool }{{}, {true, false}, {false, true}, {true, true}} {
				w := newWatch(t, 3)
				w.live.Timeout = controller
				w.live.Begin(w.img, w.now)
				began, lease, beat := w.now, Lease{Session: own}, w.healthy(3)
				beat.Session = own
				lease.Sent(beat.ID, w.now)
				reply := w.heartbeat(beat)
				lease.Answered(&reply)
				want := own
				if c.failover {
					w.live.Begin(w.img, w.now)
				}
				if c.failover || own == 0 {
					want = max(controller, SessionTimeout)
				}
				if c.gossip {
					w.hint(wire.Hint{Broker: 3, Failed: true})
					want -= min(want, SessionTimeout) / 5
				}
				early := w.pass(want-time.Millisecond, 1, 2)
				late := w.pass(2*time.Millisecond, 1, 2)
				if len(early) > 0 || len(late) != 1 || !lease.Held(began) || lease.Until().After(began.Add(want)) {
					t.Errorf("broker with timeout %v, controller with %v, %+v: fenced are %v before %v and %v after it, and the lease lasts %v; "+
						"want broker 3 fenced at that time, and no longer lease", own, controller, c, early, want, late, lease.Until().Sub(began))
				}
			}
		}
	}
}

// The controller may need a while to decide and commit the command, and the broker may return meanwhile.
func TestBrokerGetsNoLeaseWhileItIsBeingFenced(t *testing.T) {
	w := newWatch(t, 3)
	w.pass(SessionTimeout-time.Millisecond, 1, 2)
	w.now = w.now.Add(time.Millisecond)
	committed := w.img
	expectNoLease := func(when string) {
		t.Helper()
		if reply, _ := w.live.Heartbeat(w.healthy(3), committed, w.now); !reply.Fenced {
			t.Errorf("reply to a heartbeat %s = %+v, want Fenced", when, reply)
		}
	}
	for range 2 {
		if commands := w.live.Tick(w.img, w.now); len(commands) != 1 {
			t.Fatalf("commands while the fencing is not decided = %v, want one", commands)
		}
		expectNoLease("before the decision")
	}
	w.tick()
	w.tick()
	expectNoLease("before the commit")
	w.heartbeat(w.healthy(3))
	if reply := w.heartbeat(w.healthy(3)); reply.Fenced || len(w.tick()) > 0 {
		t.Errorf("reply after the commit and the next heartbeat = %+v, want the broker unfenced", reply)
	}
}

func TestHeartbeatAtEndOfSuspensionDoesNotExtendSessionFurther(t *testing.T) {
	w := newWatch(t, 3)
	w.now = w.now.Add(time.Minute)
	w.heartbeat(w.healthy(3))
	expectFenced(t, w.tick())
	expectFenced(t, w.pass(SessionTimeout, 1, 2), 3)
}

// With a lease, the broker would answer clients for the partitions that its old image shows it leading.
func TestBrokerStaysFencedUntilItHasAppliedItsFencing(t *testing.T) {
	for _, failover := range []bool{false, true} {
		w := newWatch(t, 3)
		lagging := w.healthy(3)
		expectFenced(t, w.pass(SessionTimeout, 1, 2), 3)
		if failover {
			w.live.Begin(w.img, w.now)
		}
		w.heartbeat(lagging)
		if reply := w.heartbeat(lagging); !reply.Fenced {
			t.Errorf("reply to a broker with an image from before its fencing (failover: %t) = %+v, want Fenced", failover, reply)
		}
		caughtUp := w.healthy(3)
		w.do(ChangeBrokers{Brokers: []BrokerState{{ID: 2, Epoch: w.img.broker(2).Epoch, ShuttingDown: true}}})
		w.heartbeat(caughtUp) // later entries do not keep the broker fenced
		expectFenced(t, w.fenced())
	}
}
