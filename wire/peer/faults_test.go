package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// dialFunc is a Dialer that calls the function and then dials TCP.
type dialFunc func()

func (f dialFunc) Dial(ctx context.Context, address string) (net.Conn, error) {
	f()
	return NetDialer{}.Dial(ctx, address)
}

// cuttable is a Dialer that can break its connections. It can also simulate addresses that do not answer.
type cuttable struct {
	mu         sync.Mutex
	conns      []net.Conn
	unanswered map[string]bool // addresses that do not answer: a dial waits until its time limit
}

func (d *cuttable) Dial(ctx context.Context, address string) (net.Conn, error) {
	d.mu.Lock()
	unanswered := d.unanswered[address]
	d.mu.Unlock()
	if unanswered {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	c, err := NetDialer{}.Dial(ctx, address)
	if err == nil {
		d.mu.Lock()
		d.conns = append(d.conns, c)
		d.mu.Unlock()
	}
	return c, err
}

// cut breaks every second connection, beginning with conns[first]. The two connections of a pair of links are dialled
// one after the other, so every pair loses a connection and ends.
func (d *cuttable) cut(first int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := first; i < len(d.conns); i += 2 {
		d.conns[i].Close()
	}
}

func TestLinksRecoverFromBrokenConnectionsAndKeepOrder(t *testing.T) {
	cfg := Config{RedialMin: time.Millisecond, RedialMax: 5 * time.Millisecond}
	faults := [2]*cuttable{{}, {}}
	one := start(t, identity(1, 10), setting{cfg: cfg, dialer: faults[0]})
	two := start(t, identity(2, 20), setting{cfg: cfg, dialer: faults[1]})
	one.setAddressOf(two)
	two.setAddressOf(one)
	for round := range 60 {
		// Send a heartbeat as soon as the brokers are linked.
		for sent := false; !sent; {
			one.wait(t, "up")
			sent = one.Send(2, 20, false, wire.Envelope{To: "round", Message: &wire.Heartbeat{ID: uint64(round)}}) == nil
		}
		for _, f := range faults {
			f.cut(round % 2)
		}
	}
	// Without further faults, one pair of links stays up.
	for _, n := range []*testBroker{one, two} {
		for n.count("up") == n.count("down") {
			n.wait(t, "up")
		}
	}
	one.stop(t)
	two.stop(t)
	last := -1
	for _, e := range two.events {
		if e.call != "deliver" {
			continue
		}
		if id := int(heartbeatID(t, e)); id <= last {
			t.Errorf("heartbeat %d was delivered after heartbeat %d, want them in ascending order", id, last)
		} else {
			last = id
		}
	}
	for _, n := range []*testBroker{one, two} {
		if n.count("up") != n.count("down") {
			t.Errorf("calls of the handler of broker %d =%s, want a LinkDown for each LinkUp", n.self.Broker, n.calls())
		}
	}
}

func TestBrokersAreLinkedIfOneKnowsAddressOfOther(t *testing.T) {
	for _, ids := range [][2]wire.BrokerID{{1, 2}, {2, 1}} {
		knows, silent := start(t, identity(ids[0], 10), setting{}), start(t, identity(ids[1], 20), setting{})
		knows.setAddressOf(silent)
		silent.wait(t, "up")
		knows.wait(t, "up")
		knows.sendHeartbeat(t, silent, 1)
		silent.sendHeartbeat(t, knows, 2)
		silent.wait(t, "deliver")
		knows.wait(t, "deliver")
	}
}

func TestDialTriesAllAddresses(t *testing.T) {
	faults := &cuttable{unanswered: map[string]bool{"nowhere:1": true}}
	one := start(t, identity(1, 10), setting{cfg: Config{DialTimeout: 10 * time.Millisecond}, dialer: faults})
	two := start(t, identity(2, 20), setting{})
	one.SetPeer(2, 0, "nowhere:1", two.address())
	one.wait(t, "up")
}

func TestSetPeerDialsNewAddressAtOnce(t *testing.T) {
	dialled := make(chan struct{}, 10)
	one := start(t, identity(1, 10), setting{
		cfg: Config{RedialMin: time.Hour, RedialMax: time.Hour}, dialer: dialFunc(func() { dialled <- struct{}{} }),
	})
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	one.SetPeer(2, 0, closed.Addr().String())
	<-dialled // refused; the next attempt would follow after an hour
	two := start(t, identity(2, 20), setting{})
	one.setAddressOf(two)
	one.wait(t, "up")
}

func TestForgetPeerStopsDialling(t *testing.T) {
	dialled := make(chan struct{}, 100)
	one := start(t, identity(1, 10), setting{
		cfg: Config{RedialMin: time.Millisecond, RedialMax: time.Millisecond}, dialer: dialFunc(func() { dialled <- struct{}{} }),
	})
	two := start(t, identity(2, 20), setting{})
	one.setAddressOf(two)
	one.wait(t, "up")
	one.ForgetPeer(2)
	if down := one.wait(t, "down"); !errors.Is(down.cause, errForgotten) {
		t.Errorf("cause of LinkDown after ForgetPeer = %v, want %v", down.cause, errForgotten)
	}
	two.wait(t, "down")
	two.setAddressOf(one) // the removed broker may still dial
	one.wait(t, "up")
	one.stop(t)
	if n := len(dialled); n != 2 {
		t.Errorf("%d connections were dialled, want 2", n)
	}
}

func TestCloseEndsHandshakesAndLinks(t *testing.T) {
	faults := &cuttable{unanswered: map[string]bool{"nowhere:1": true}}
	n := start(t, identity(5, 50), setting{cfg: Config{HandshakeTimeout: time.Hour, DialTimeout: time.Hour}, dialer: faults})
	n.SetPeer(9, 0, "nowhere:1") // a dial without an answer
	linked := n.link(t, n.greetingFrom(identity(2, 20)))
	welcomed := n.approach(t, n.greetingFrom(identity(3, 30))) // a handshake without its confirmation
	welcomed.welcome(t)
	// This handshake lacks its confirmation, too. But here broker 5 has the lower id, so it decides which pair of links is used.
	decided := n.approach(t, n.greetingFrom(identity(8, 80)))
	decided.welcome(t)
	n.stop(t)
	for _, s := range []*rawPeer{linked, welcomed, decided} {
		s.control.isClosed(t)
		s.bulk.isClosed(t)
	}
	if err := n.Send(2, 20, false, wire.Envelope{Message: &wire.Watch{}}); !errors.Is(err, ErrDown) {
		t.Errorf("Send after Close = %v, want ErrDown", err)
	}
	n.SetPeer(4, 0, n.address()) // has no effect after Close
	client, server := net.Pipe()
	n.Serve(server)
	if _, err := client.Read(make([]byte, 1)); err == nil {
		t.Error("a connection was served after Close, want it closed")
	}
	if n.count("up") != 1 || n.count("down") != 1 {
		t.Errorf("calls of the handler =%s, want one LinkUp and one LinkDown", n.calls())
	}
}

// expectReleased releases the test's own reference to each buffer, and fails the test if another reference remains.
func expectReleased(t *testing.T, buffers []*wire.Buffer) {
	t.Helper()
	for i, b := range buffers {
		b.Release()
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("buffer %d was not released, want all released", i)
				}
			}()
			b.Release()
		}()
	}
}

func TestEveryBufferIsReleased(t *testing.T) {
	n := start(t, identity(5, 50), setting{cfg: Config{BulkQueueBytes: 4 << 20, ReadTimeout: time.Hour, WriteTimeout: time.Hour}})
	s := n.link(t, n.greetingFrom(identity(2, 20)))
	var buffers []*wire.Buffer
	send := func() error {
		b := wire.NewBuffer(64 << 10)
		buffers = append(buffers, b)
		err := n.Send(2, 20, true, wire.Envelope{To: "replica", Message: &wire.Append{Batches: b.Bytes, Buffer: b.Retain()}})
		if err != nil {
			b.Release() // the sender still owns the buffer
		}
		return err
	}
	for range 3 { // the link writes these batches completely
		if err := send(); err != nil {
			t.Fatal(err)
		}
	}
	s.bulk.frames.Limit(1 << 20)
	for range 3 {
		b, err := s.bulk.frames.Next()
		if err != nil {
			t.Fatal(err)
		}
		b.Release()
	}
	var err error
	for err == nil { // when the link ends, these batches are partly written, or still in the queue
		err = send()
	}
	s.control.close()
	n.wait(t, "down")
	if err := send(); !errors.Is(err, ErrDown) {
		t.Errorf("Send after the link has ended = %v, want ErrDown", err)
	}
	n.stop(t)
	expectReleased(t, buffers)
}

func TestEndOfProcessIsReportedWhenAddressOfLatestLinksRefusesConnection(t *testing.T) {
	faults := &cuttable{unanswered: map[string]bool{"nowhere:1": true}}
	one := start(t, identity(1, 10), setting{cfg: Config{DialTimeout: 50 * time.Millisecond}, dialer: faults})
	two := start(t, identity(2, 20), setting{})
	one.SetPeer(2, 0, "nowhere:1", two.address())
	one.wait(t, "up")
	two.stop(t)
	if gone := one.wait(t, "refused"); gone.incarnation != 20 {
		t.Errorf("Handler.Refused called for broker %d, incarnation %d, want incarnation 20", gone.broker, gone.incarnation)
	}
}

func TestEndOfProcessIsReportedWhenBrokerIsAtNoneOfItsAddresses(t *testing.T) {
	one, three := start(t, identity(1, 10), setting{}), start(t, identity(3, 30), setting{})
	two := start(t, identity(2, 20), setting{})
	two.setAddressOf(one)
	one.wait(t, "up")
	one.SetPeer(2, 0, three.address(), two.address()) // broker 3 has the old address of broker 2
	two.stop(t)
	if gone := one.wait(t, "refused"); gone.incarnation != 20 {
		t.Errorf("Handler.Refused called for broker %d, incarnation %d, want incarnation 20", gone.broker, gone.incarnation)
	}
}

func TestProcessCountsAsEndedAfterTwoRefusedConnectionsInARow(t *testing.T) {
	for _, c := range []struct {
		attempts []error
		gone     bool
	}{
		{[]error{syscall.ECONNREFUSED, syscall.ECONNREFUSED}, true},
		{[]error{context.DeadlineExceeded, syscall.ECONNREFUSED, syscall.ECONNREFUSED}, true},
		{[]error{context.DeadlineExceeded, context.DeadlineExceeded, context.DeadlineExceeded}, false},
		{[]error{syscall.ECONNREFUSED, context.DeadlineExceeded, syscall.ECONNREFUSED}, false},
		{[]error{refuse(reasonCluster, "no"), refuse(reasonCluster, "no")}, false},
	} {
		cfg := DefaultConfig()
		for _, broken := range []bool{true, false} {
			r := redials{cfg: &cfg, pause: cfg.RedialMin}
			for i, err := range c.attempts {
				wait, gone := r.afterFailure(err, broken)
				if last := i+1 == len(c.attempts); gone != (c.gone && last && broken) {
					t.Errorf("after dials with the results %v, with broken links = %v: process counts as ended = %v, want %v", c.attempts[:i+1], broken, gone, !gone)
				}
				if wait < cfg.RedialMin/2 || wait > cfg.RedialMax {
					t.Errorf("pause after dials with the results %v = %v, want %v to %v", c.attempts[:i+1], wait, cfg.RedialMin/2, cfg.RedialMax)
				}
			}
		}
	}
}

func TestRedialPauseGrowsUntilLinksStayUp(t *testing.T) {
	cfg := DefaultConfig()
	r := redials{cfg: &cfg, pause: cfg.RedialMin}
	for range 10 {
		if wait := r.afterPair(time.Millisecond); wait == 0 {
			t.Fatal("pause after links that ended at once = 0, want a pause")
		}
	}
	if wait := r.afterPair(time.Millisecond); wait < cfg.RedialMax/2 {
		t.Errorf("pause after links that ended at once ten times = %v, want at least half of RedialMax", wait)
	}
	if wait := r.afterPair(cfg.RedialMax); wait != 0 {
		t.Errorf("pause after links that were up for a long time = %v, want 0", wait)
	}
}
