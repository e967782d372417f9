package metadata

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

// watch is a cluster with the Liveness of its controller. Tests advance the time themselves.
type watch struct {
	*cluster
	live *Liveness
	now  time.Time
}

func newWatch(t testing.TB, brokers int) *watch {
	w := &watch{cluster: newCluster(t, brokers), now: time.Unix(1_700_000_000, 0)}
	w.live = NewLiveness(w.now)
	w.live.Begin(w.img, w.now)
	return w
}

// healthy returns the heartbeat of a broker without problems.
func (w *watch) healthy(id wire.BrokerID) *wire.Heartbeat {
	b, _ := w.img.Registration(id)
	return &wire.Heartbeat{Sender: id, ID: 1, Incarnation: b.Incarnation, Applied: w.img.Index(), DiskHealthy: true}
}

// heartbeat handles a heartbeat and applies the command that follows from it, as the controller does.
func (w *watch) heartbeat(m *wire.Heartbeat) wire.HeartbeatReply {
	w.t.Helper()
	reply, change := w.live.Heartbeat(m, w.img, w.now)
	if change != nil {
		if err := w.do(change); err != nil {
			w.t.Fatal(err)
		}
	}
	return reply
}

func (w *watch) hint(h wire.Hint) {
	b, _ := w.img.Registration(h.Broker)
	if h.Incarnation == 0 {
		h.Incarnation = b.Incarnation
	}
	w.live.Hint(&h)
}

// tick applies the commands that Liveness.Tick proposes, and returns the fenced brokers.
func (w *watch) tick() (fenced []wire.BrokerID) {
	w.t.Helper()
	for _, cmd := range w.live.Tick(w.img, w.now) {
		if err := w.do(cmd); err != nil {
			w.t.Fatal(err)
		}
	}
	return w.fenced()
}

func (w *watch) fenced() (fenced []wire.BrokerID) {
	for _, b := range w.img.Brokers() {
		if b.Fenced {
			fenced = append(fenced, b.ID)
		}
	}
	return fenced
}

// pass advances the time in ticks, while some brokers send heartbeats.
func (w *watch) pass(d time.Duration, alive ...wire.BrokerID) (fenced []wire.BrokerID) {
	w.t.Helper()
	for end := w.now.Add(d); w.now.Before(end); {
		w.now = w.now.Add(min(HeartbeatInterval, end.Sub(w.now)))
		for _, id := range alive {
			w.heartbeat(w.healthy(id))
		}
		fenced = w.tick()
	}
	return fenced
}

func expectFenced(t *testing.T, got []wire.BrokerID, want ...wire.BrokerID) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("fenced brokers = %v, want %v", got, want)
	}
}

func TestBrokerWithoutHeartbeatsForASessionIsFenced(t *testing.T) {
	w := newWatch(t, 3)
	expectFenced(t, w.pass(SessionTimeout-time.Millisecond, 1, 2))
	expectFenced(t, w.pass(time.Millisecond, 1, 2), 3)
	expectFenced(t, w.pass(10*SessionTimeout, 1, 2), 3)
}

func TestBrokersWhoseSessionsEndTogetherAreFencedInOneEntry(t *testing.T) {
	w := newWatch(t, 4)
	id := w.assigned()
	w.pass(SessionTimeout-time.Millisecond, 3, 4)
	entries := len(w.log)
	expectFenced(t, w.pass(time.Millisecond, 3, 4), 1, 2)
	if len(w.log) != entries+1 {
		t.Errorf("log entries that fence two brokers = %d, want 1", len(w.log)-entries)
	}
	w.expect(id, 0, want{3, [2]int32{1, 1}, ids{3}, nil})
}

func TestBrokerWhoseProcessIsGoneIsFencedImmediately(t *testing.T) {
	w := newWatch(t, 3)
	w.heartbeat(w.healthy(2))
	w.hint(wire.Hint{Broker: 2, Refused: true})
	expectFenced(t, w.tick(), 2)
}

func TestHintFromGossipFencesBrokerOnlyAfterItsLease(t *testing.T) {
	w := newWatch(t, 3)
	w.heartbeat(w.healthy(2))
	w.hint(wire.Hint{Broker: 2, Failed: true})
	expectFenced(t, w.pass(leaseTerm, 1, 3))
	expectFenced(t, w.pass(time.Millisecond, 1, 3), 2)
}

func TestHintAboutUnknownIncarnationOrBrokerIsIgnored(t *testing.T) {
	w := newWatch(t, 3)
	w.hint(wire.Hint{Broker: 2, Incarnation: 77, Refused: true, Failed: true})
	w.live.Hint(&wire.Hint{Broker: 9, Incarnation: 1, Refused: true})
	expectFenced(t, w.pass(time.Second, 1, 3))
	w.hint(wire.Hint{Broker: 2, Refused: true})
	w.do(registration(2, 2)) // the hint was about the previous process
	expectFenced(t, w.tick())
}

func TestHeartbeatDisprovesAHint(t *testing.T) {
	w := newWatch(t, 3)
	w.hint(wire.Hint{Broker: 2, Refused: true})
	w.heartbeat(w.healthy(2))
	expectFenced(t, w.tick())
	// After this heartbeat, a repeated hint counts only when the lease of broker 2 has ended. The broker that sends the hint may be the
	// only one that cannot reach broker 2.
	w.hint(wire.Hint{Broker: 2, Refused: true})
	expectFenced(t, w.pass(leaseTerm, 1, 3))
	expectFenced(t, w.pass(time.Millisecond, 1, 3), 2)
}

func TestHintsFenceOnlyFewBrokersBeforeTheirSessionsEnd(t *testing.T) {
	w := newWatch(t, 4)
	for id := range wire.BrokerID(3) {
		w.hint(wire.Hint{Broker: id + 1, Refused: true})
	}
	expectFenced(t, w.tick()) // if hints name more than two brokers within five seconds, the controller fences none of these brokers
	expectFenced(t, w.pass(SessionTimeout, 4), 1, 2, 3)

	w = newWatch(t, 10)
	all := ids{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	for id := range wire.BrokerID(3) {
		w.hint(wire.Hint{Broker: id + 1, Refused: true})
	}
	expectFenced(t, w.tick(), 1, 2, 3) // in a larger cluster, hints can fence up to 30 % of the brokers
	w.hint(wire.Hint{Broker: 4, Refused: true})
	expectFenced(t, w.tick(), 1, 2, 3)
	expectFenced(t, w.pass(time.Second, all[4:]...), 1, 2, 3)

	w = newWatch(t, 10)
	for _, id := range all[:3] {
		w.hint(wire.Hint{Broker: id, Refused: true})
	}
	w.tick()
	w.pass(hintWindow, all[3:]...)
	w.hint(wire.Hint{Broker: 4, Refused: true})
	expectFenced(t, w.tick(), 1, 2, 3, 4)
}

func TestHeartbeatUnfencesBrokerThatHasAppliedItsRegistration(t *testing.T) {
	w := newWatch(t, 3)
	again := registration(2, 2)
	again.Fenced = true
	w.do(again)
	registered := w.img.Index()
	for name, change := range map[string]func(*wire.Heartbeat){
		"the previous process":                           func(m *wire.Heartbeat) { m.Incarnation = 1 },
		"a broker that has not applied its registration": func(m *wire.Heartbeat) { m.Applied = registered - 1 },
		"a broker whose disk hangs":                      func(m *wire.Heartbeat) { m.DiskHealthy = false },
		"a broker that shuts down":                       func(m *wire.Heartbeat) { m.ShuttingDown = true },
		"an unknown broker":                              func(m *wire.Heartbeat) { m.Sender = 9 },
		"another broker":                                 func(m *wire.Heartbeat) { m.Sender = 1 },
	} {
		w := &watch{cluster: &cluster{t: t, img: w.img, env: w.env}, live: NewLiveness(w.now), now: w.now}
		m := w.healthy(2)
		change(m)
		w.heartbeat(m)
		if got := w.fenced(); !slices.Equal(got, ids{2}) {
			t.Errorf("fenced brokers after the heartbeat of %s = %v, want [2]", name, got)
		}
	}
	m := w.healthy(2)
	m.Applied = registered
	if reply := w.heartbeat(m); reply.Err != nil || !reply.Fenced || reply.ID != m.ID {
		t.Errorf("reply to the heartbeat that unfences the broker = %+v, want Fenced true, since the change is not committed yet", reply)
	}
	expectFenced(t, w.fenced())
	if reply := w.heartbeat(m); reply.Err != nil || reply.Fenced {
		t.Errorf("reply to the next heartbeat = %+v, want Fenced false", reply)
	}
}

func TestHeartbeatOfAnotherIncarnationIsRefused(t *testing.T) {
	w := newWatch(t, 2)
	m := w.healthy(2)
	m.Incarnation = 7
	if reply := w.heartbeat(m); wire.Code(reply.Err) != wire.StaleBrokerEpoch {
		t.Errorf("reply to the heartbeat of another incarnation = %+v, want STALE_BROKER_EPOCH", reply)
	}
}

// The broker still sends heartbeats, but can no longer write records to its disk.
func TestBrokerWhoseDiskHangsIsFenced(t *testing.T) {
	w := newWatch(t, 2)
	m := w.healthy(2)
	m.DiskHealthy = false
	for range SessionTimeout / HeartbeatInterval {
		expectFenced(t, w.fenced())
		w.pass(HeartbeatInterval, 1)
		if reply := w.heartbeat(m); wire.Code(reply.Err) != wire.KafkaStorageError {
			t.Fatalf("reply to the heartbeat of a broker whose disk hangs = %+v, want KAFKA_STORAGE_ERROR", reply)
		}
	}
	expectFenced(t, w.fenced(), 2)
}

func TestNewControllerStartsNewSessions(t *testing.T) {
	w := newWatch(t, 3)
	w.pass(SessionTimeout-time.Millisecond, 1)
	w.live.Begin(w.img, w.now)
	expectFenced(t, w.pass(SessionTimeout-time.Millisecond, 1))
	expectFenced(t, w.pass(time.Millisecond, 1), 2, 3)
}

func TestControllerThatWasSuspendedFencesNoBrokerForMissedHeartbeats(t *testing.T) {
	w := newWatch(t, 3)
	w.pass(time.Second, 1, 2, 3)
	w.now = w.now.Add(time.Minute)
	expectFenced(t, w.tick())
	expectFenced(t, w.pass(SessionTimeout-2*HeartbeatInterval, 1, 2))
	expectFenced(t, w.pass(2*HeartbeatInterval, 1, 2), 3)
}

func TestBrokerMayStopOnceItLeadsOnlyPartitionsThatNoOtherBrokerCanLead(t *testing.T) {
	w := newWatch(t, 3)
	id := w.assigned()
	alone := w.mustCreate("alone", 9, 1) // broker 1 has some of these partitions, which no other broker can lead
	going := w.healthy(1)
	going.ShuttingDown = true
	if err := w.join(id, 1); err != nil { // the other replicas lag behind
		t.Fatal(err)
	}
	if reply := w.heartbeat(going); reply.MayStop {
		t.Errorf("reply to the first heartbeat of a broker that shuts down = %+v, want MayStop false", reply)
	}
	if reply := w.heartbeat(going); reply.MayStop || w.partition(id, 0).Leader != 1 {
		t.Errorf("reply while other replicas can still catch up = %+v, want MayStop false and broker 1 leading", reply)
	}
	if err := w.join(id, 1, 3); err != nil {
		t.Fatal(err)
	}
	if p := w.partition(id, 0); p.Leader != 3 || !slices.Equal(p.ISR, ids{3}) {
		t.Errorf("partition after replica 3 caught up = %+v, want leader 3 and ISR [3]", p)
	}
	if reply := w.heartbeat(going); !reply.MayStop || reply.Err != nil {
		t.Errorf("reply after replica 3 took over = %+v, want MayStop true", reply)
	}
	leads := 0
	for n := range int32(9) {
		if w.partition(alone, n).Leader == 1 {
			leads++
		}
	}
	if leads == 0 {
		t.Error("broker 1 leads none of the partitions that only it has, want it to lead them until it stops")
	}
	if b, _ := w.img.Registration(1); !b.ShuttingDown || b.Fenced {
		t.Errorf("registration of broker 1 = %+v, want it shutting down and not fenced", b)
	}
}

func TestBrokerWhoseDiskHasSpaceAgainCanLeadAgain(t *testing.T) {
	w := newWatch(t, 3)
	id := w.assigned()
	full := w.healthy(1)
	full.ShuttingDown = true // a broker with a full disk also sets ShuttingDown, so that other brokers take over its leaderships
	w.heartbeat(full)
	if p := w.partition(id, 0); p.Leader == 1 || slices.Contains(p.ISR, 1) {
		t.Errorf("partition while the disk of broker 1 is full = %+v, want broker 1 neither leading nor in sync", p)
	}
	w.heartbeat(w.healthy(1))
	if b, _ := w.img.Registration(1); b.ShuttingDown || b.Fenced {
		t.Errorf("registration after the disk has space again = %+v, want it neither shutting down nor fenced", b)
	}
	if err := w.join(id, 1, 2, 3); err != nil {
		t.Errorf("proposal to add broker 1 to the ISR = %v, want no error", err)
	}
}

func TestFencedForReturnsHowLongABrokerIsFenced(t *testing.T) {
	w := newWatch(t, 3)
	w.pass(SessionTimeout, 1, 2)
	w.tick() // notices that broker 3 is fenced
	w.pass(10*time.Second, 1, 2)
	if d := w.live.FencedFor(3, w.now); d != 10*time.Second {
		t.Errorf("time that broker 3 is fenced = %s, want 10s", d)
	}
	if d := w.live.FencedFor(2, w.now); d != 0 {
		t.Errorf("time that the unfenced broker 2 is fenced = %s, want 0s", d)
	}
	w.heartbeat(w.healthy(3))
	w.tick()
	if d := w.live.FencedFor(3, w.now); d != 0 {
		t.Errorf("time that broker 3 is fenced after its next heartbeat = %s, want 0s", d)
	}
}

func TestLeaseStartsWhenTheHeartbeatWasSent(t *testing.T) {
	start := time.Unix(1_700_000_000, 0)
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	var l Lease
	if l.Held(start) {
		t.Error("the lease is held before any answer, want it not held")
	}
	l.Sent(1, at(0))
	l.Sent(2, at(250))
	l.Answered(&wire.HeartbeatReply{ID: 1})
	if !l.Held(at(2399)) || l.Held(at(2400)) {
		t.Errorf("end of the lease = %s, want %s", l.Until(), at(2400))
	}
	l.Answered(&wire.HeartbeatReply{ID: 2, Err: wire.NotController})
	if !l.Held(at(2399)) || l.Held(at(2400)) {
		t.Errorf("end of the lease after an error = %s, want %s", l.Until(), at(2400))
	}
	l.Sent(3, at(500))
	l.Sent(4, at(750))
	l.Answered(&wire.HeartbeatReply{ID: 4})
	l.Answered(&wire.HeartbeatReply{ID: 3}) // comes after the answer to a later heartbeat
	l.Answered(&wire.HeartbeatReply{ID: 99})
	if !l.Held(at(3149)) || l.Held(at(3150)) {
		t.Errorf("end of the lease after a late answer = %s, want %s", l.Until(), at(3150))
	}
	l.Sent(5, at(1000))
	l.Answered(&wire.HeartbeatReply{ID: 5, Fenced: true})
	if l.Held(at(1000)) {
		t.Error("lease of a fenced broker is held, want it not held")
	}
}

// Heartbeats and answers can be lost or late. Still, the controller must not end the session of a broker that holds its lease.
func TestLeaseEndsBeforeTheSession(t *testing.T) {
	const step = 50 * time.Millisecond
	rapid.Check(t, func(rt *rapid.T) {
		w := newWatch(t, 2)
		var lease Lease
		arriving, answering := map[int][]*wire.Heartbeat{}, map[int][]wire.HeartbeatReply{}
		steps := rapid.SampledFrom([]int{0, 0, 1, 5, 20, 70})
		lossAt := rapid.IntRange(1, 50).Draw(rt, "step from which on heartbeats are lost")
		for i := range 150 {
			w.now = w.now.Add(step)
			if i%3 == 0 {
				m := w.healthy(2)
				m.ID = uint64(i + 1)
				lease.Sent(m.ID, w.now)
				if at := i + steps.Draw(rt, "steps until the heartbeat arrives"); at < lossAt {
					arriving[at] = append(arriving[at], m)
				}
			}
			for _, m := range arriving[i] {
				at := i + steps.Draw(rt, "steps until the reply arrives")
				answering[at] = append(answering[at], w.heartbeat(m))
			}
			for _, reply := range answering[i] {
				lease.Answered(&reply)
			}
			w.heartbeat(w.healthy(1))
			before := w.fenced()
			if got := w.tick(); len(got) > len(before) && lease.Held(w.now) {
				rt.Fatalf("fenced brokers = %v while the lease lasts %s longer, want the lease to end first", got, lease.Until().Sub(w.now))
			}
		}
		expectFenced(t, w.fenced(), 2)
	})
}
