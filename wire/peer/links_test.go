package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// event is a call of a Handler.
type event struct {
	call        string // "up", "down", "deliver", "refused" or "room"; "room" means that a full queue has room again
	broker      wire.BrokerID
	incarnation wire.Incarnation
	envelope    wire.Envelope
	cause       error
}

// recorder is a Handler that records all calls in order.
type recorder struct {
	mu     sync.Mutex
	events []event
	more   chan struct{} // capacity 1; signals a new event
	next   int           // first event that wait has not returned or skipped
}

func newRecorder() *recorder { return &recorder{more: make(chan struct{}, 1)} }

func (r *recorder) add(e event) {
	r.mu.Lock()
	r.events = append(r.events, e)
	r.mu.Unlock()
	select {
	case r.more <- struct{}{}:
	default:
	}
}

func (r *recorder) LinkUp(p Identity) {
	r.add(event{call: "up", broker: p.Broker, incarnation: p.Incarnation})
}

func (r *recorder) LinkDown(p Identity, cause error) {
	r.add(event{call: "down", broker: p.Broker, incarnation: p.Incarnation, cause: cause})
}

func (r *recorder) Deliver(from Identity, e wire.Envelope) {
	r.add(event{call: "deliver", broker: from.Broker, incarnation: from.Incarnation, envelope: e})
}

func (r *recorder) LinkRoom(p Identity) {
	r.add(event{call: "room", broker: p.Broker, incarnation: p.Incarnation})
}

func (r *recorder) Refused(b wire.BrokerID, incarnation wire.Incarnation) {
	r.add(event{call: "refused", broker: b, incarnation: incarnation})
}

// waitLimit is the time limit for expected events.
const waitLimit = 20 * time.Second

// wait returns the next event of the given kind, and skips all events before it.
func (r *recorder) wait(t *testing.T, call string) event {
	t.Helper()
	timeout := time.NewTimer(waitLimit)
	defer timeout.Stop()
	for {
		r.mu.Lock()
		for r.next < len(r.events) {
			e := r.events[r.next]
			r.next++
			if e.call == call {
				r.mu.Unlock()
				return e
			}
		}
		r.mu.Unlock()
		select {
		case <-r.more:
		case <-timeout.C:
			t.Fatalf("calls of the handler =%s, want a call %q within the time limit", r.calls(), call)
		}
	}
}

// calls returns all events as text, for failure messages.
func (r *recorder) calls() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := ""
	for _, e := range r.events {
		s += fmt.Sprintf(" %s(%d@%d %v)", e.call, e.broker, e.incarnation, e.cause)
	}
	return s
}

func (r *recorder) count(call string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, e := range r.events {
		if e.call == call {
			n++
		}
	}
	return n
}

// inOrder checks the order of the calls for each broker: LinkUp, then Deliver and LinkRoom, then LinkDown. Handler.Refused reports the end of
// a process, so Refused must not be called for an incarnation that is linked.
func (r *recorder) inOrder(t testing.TB) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	linked := make(map[wire.BrokerID]wire.Incarnation)
	for i, e := range r.events {
		switch incarnation := linked[e.broker]; {
		case e.call == "up" && incarnation == 0:
			linked[e.broker] = e.incarnation
		case e.call == "down" && incarnation == e.incarnation:
			delete(linked, e.broker)
		case e.call == "deliver" && incarnation == e.incarnation, e.call == "room" && incarnation == e.incarnation:
		case e.call == "refused" && incarnation != e.incarnation:
		default:
			t.Errorf("call %d of the handler = %s for broker %d, incarnation %d; want no such call while the linked incarnation is %d (0 for none)", i, e.call, e.broker, e.incarnation, incarnation)
		}
	}
}

// testBroker has the links of one broker, with their listener and events.
type testBroker struct {
	*Links
	*recorder
	self     Identity
	listener net.Listener
	serving  sync.WaitGroup
}

var discard = slog.New(slog.DiscardHandler)

type setting struct {
	cfg      Config
	dialer   Dialer
	listener net.Listener
	metrics  *Metrics
	log      *slog.Logger
	clock    time.Duration // difference between the broker's clock and the real time
}

func identity(id wire.BrokerID, incarnation wire.Incarnation) Identity {
	return Identity{ClusterID: "cluster", Broker: id, Directory: fmt.Sprintf("dir-%d", id), Incarnation: incarnation, RecoveryEpoch: 1}
}

// start starts the links of a broker. They are closed at the end of the test.
func start(t testing.TB, self Identity, s setting) *testBroker {
	t.Helper()
	if s.dialer == nil {
		s.dialer = NetDialer{}
	}
	// The timeouts are long, so that links do not time out on a busy machine.
	for _, timeout := range []*time.Duration{&s.cfg.ReadTimeout, &s.cfg.WriteTimeout} {
		if *timeout == 0 {
			*timeout = waitLimit
		}
	}
	if s.log == nil {
		s.log = discard
	}
	if s.listener == nil {
		var err error
		if s.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	n := &testBroker{
		Links: New(self, s.cfg, s.dialer, s.log, s.metrics, func() time.Time { return time.Now().Add(s.clock) }), recorder: newRecorder(),
		self: self, listener: s.listener,
	}
	n.Attach(n.recorder)
	n.serving.Go(n.accept)
	t.Cleanup(func() { n.stop(t) })
	return n
}

// accept reads the preface (the first four bytes) and serves the connection, like the cluster port of a broker.
func (n *testBroker) accept() {
	for {
		c, err := n.listener.Accept()
		if err != nil {
			return
		}
		n.serving.Go(func() {
			var preface [4]byte
			if _, err := io.ReadFull(c, preface[:]); err != nil || preface != Preface {
				c.Close()
				return
			}
			n.Serve(c)
		})
	}
}

// stop closes the listener and all links, like the end of a process.
func (n *testBroker) stop(t testing.TB) {
	t.Helper()
	n.listener.Close()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		t.Errorf("Close = %v, want no error", err)
	}
	n.serving.Wait()
	n.inOrder(t)
}

func (n *testBroker) address() string { return n.listener.Addr().String() }

// setAddressOf sets the address of another broker.
func (n *testBroker) setAddressOf(other *testBroker) {
	n.SetPeer(other.self.Broker, 0, other.address())
}

// sendHeartbeat sends a heartbeat on the control link.
func (n *testBroker) sendHeartbeat(t *testing.T, other *testBroker, id uint64) {
	t.Helper()
	e := wire.Envelope{To: "controller", From: "membership", Message: &wire.Heartbeat{ID: id}}
	if err := n.Send(other.self.Broker, other.self.Incarnation, false, e); err != nil {
		t.Fatalf("Send of heartbeat %d = %v, want no error", id, err)
	}
}

func heartbeatID(t *testing.T, e event) uint64 {
	t.Helper()
	m, ok := e.envelope.Message.(*wire.Heartbeat)
	if !ok || m.Sender != e.broker {
		t.Fatalf("delivered message = %+v from broker %d, want a heartbeat", e.envelope.Message, e.broker)
	}
	return m.ID
}

func TestTwoBrokersExchangeMessagesInOrder(t *testing.T) {
	one, two := start(t, identity(1, 10), setting{}), start(t, identity(2, 20), setting{})
	one.setAddressOf(two)
	one.wait(t, "up")
	two.wait(t, "up")
	const messages = 500
	for i := range messages {
		one.sendHeartbeat(t, two, uint64(i))
		two.sendHeartbeat(t, one, uint64(i))
		for _, n := range []*testBroker{one, two} {
			buffer := wire.NewBuffer(1000 * (i % 7))
			for j := range buffer.Bytes {
				buffer.Bytes[j] = byte(i + j)
			}
			other := map[*testBroker]*testBroker{one: two, two: one}[n]
			e := wire.Envelope{To: "replica", Message: &wire.Append{PrevOffset: wire.Offset(i), Batches: buffer.Bytes, Buffer: buffer}}
			if err := n.Send(other.self.Broker, 0, true, e); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, n := range []*testBroker{one, two} {
		heartbeats, appends := 0, 0
		for heartbeats < messages || appends < messages {
			e := n.wait(t, "deliver")
			m, isAppend := e.envelope.Message.(*wire.Append)
			if !isAppend {
				if id := heartbeatID(t, e); id != uint64(heartbeats) || e.envelope.To != "controller" || e.envelope.From != "membership" {
					t.Fatalf("delivered heartbeat = %d in %+v, want %d from membership to controller", id, e.envelope, heartbeats)
				}
				heartbeats++
				continue
			}
			if m.PrevOffset != wire.Offset(appends) || len(m.Batches) != 1000*(appends%7) {
				t.Fatalf("delivered append has offset %d and %d bytes, want %d and %d", m.PrevOffset, len(m.Batches), appends, 1000*(appends%7))
			}
			for j, b := range m.Batches {
				if b != byte(appends+j) {
					t.Fatalf("byte %d of append %d = %d, want %d", j, appends, b, byte(appends+j))
				}
			}
			m.Buffer.Release()
			appends++
		}
	}
}

func TestLinksWorkWithWrongClock(t *testing.T) {
	one, two := start(t, identity(1, 10), setting{clock: -time.Hour}), start(t, identity(2, 20), setting{})
	one.setAddressOf(two)
	one.wait(t, "up")
	two.wait(t, "up")
	one.sendHeartbeat(t, two, 1)
	two.sendHeartbeat(t, one, 2)
	if got := heartbeatID(t, two.wait(t, "deliver")); got != 1 {
		t.Errorf("heartbeat from the broker with the wrong clock = %d, want 1", got)
	}
	if got := heartbeatID(t, one.wait(t, "deliver")); got != 2 {
		t.Errorf("heartbeat to the broker with the wrong clock = %d, want 2", got)
	}
}

func TestBrokersThatDialEachOtherGetOnePairOfLinks(t *testing.T) {
	one, two := start(t, identity(1, 10), setting{}), start(t, identity(2, 20), setting{})
	var both sync.WaitGroup
	both.Go(func() { one.setAddressOf(two) })
	both.Go(func() { two.setAddressOf(one) })
	both.Wait()
	one.wait(t, "up")
	two.wait(t, "up")
	// The messages arrive, and no second pair of links replaces the first pair.
	one.sendHeartbeat(t, two, 1)
	two.sendHeartbeat(t, one, 2)
	if id := heartbeatID(t, two.wait(t, "deliver")); id != 1 {
		t.Errorf("id of the delivered heartbeat = %d, want 1", id)
	}
	if id := heartbeatID(t, one.wait(t, "deliver")); id != 2 {
		t.Errorf("id of the delivered heartbeat = %d, want 2", id)
	}
	for _, n := range []*testBroker{one, two} {
		if n.count("up") != 1 || n.count("down") != 0 {
			t.Errorf("calls of the handler of broker %d =%s, want one LinkUp and no LinkDown", n.self.Broker, n.calls())
		}
	}
}

func TestRestartedBrokerIsLinkedWithNewIncarnation(t *testing.T) {
	one, two := start(t, identity(1, 10), setting{}), start(t, identity(2, 20), setting{})
	// Broker 2 does not dial. Otherwise it might be dialling a second pair of links when it stops. Broker 1 could then accept this pair
	// after the first one has ended, and call LinkUp for incarnation 20 again.
	one.setAddressOf(two)
	one.wait(t, "up")
	two.wait(t, "up")
	two.stop(t)
	if down := one.wait(t, "down"); down.incarnation != 20 || down.cause == nil {
		t.Errorf("LinkDown for incarnation %d with cause %v, want incarnation 20 and a cause", down.incarnation, down.cause)
	}
	if err := one.Send(2, 20, false, wire.Envelope{Message: &wire.Watch{}}); !errors.Is(err, ErrDown) {
		t.Errorf("Send to an ended incarnation: %v, want ErrDown", err)
	}
	again := start(t, identity(2, 21), setting{})
	again.setAddressOf(one)
	if up := one.wait(t, "up"); up.incarnation != 21 {
		t.Errorf("LinkUp for incarnation %d, want 21", up.incarnation)
	}
	if err := one.Send(2, 20, false, wire.Envelope{Message: &wire.Watch{}}); !errors.Is(err, ErrDown) {
		t.Errorf("Send to the earlier incarnation: %v, want ErrDown", err)
	}
	again.wait(t, "up")
	one.sendHeartbeat(t, again, 5)
	if id := heartbeatID(t, again.wait(t, "deliver")); id != 5 {
		t.Errorf("id of the delivered heartbeat = %d, want 5", id)
	}
}

func TestEndOfProcessIsReportedOnce(t *testing.T) {
	one, two := start(t, identity(1, 10), setting{}), start(t, identity(2, 20), setting{})
	one.setAddressOf(two)
	one.wait(t, "up")
	two.stop(t)
	one.wait(t, "down")
	if gone := one.wait(t, "refused"); gone.broker != 2 || gone.incarnation != 20 {
		t.Errorf("Handler.Refused called for broker %d, incarnation %d, want incarnation 20", gone.broker, gone.incarnation)
	}
	listener, err := net.Listen("tcp", two.address())
	if err != nil {
		t.Skipf("another process has taken the port: %v", err)
	}
	start(t, identity(2, 21), setting{listener: listener})
	one.wait(t, "up")
	if n := one.count("refused"); n != 1 {
		t.Errorf("calls of Handler.Refused = %d, want 1", n)
	}
}
