package peer

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestInvalidGreetingIsRefusedWithReason(t *testing.T) {
	for _, c := range []struct {
		reason string
		says   string
		change func(*wire.LinkGreeting)
	}{
		{reasonCluster, `belongs to cluster "foreign", broker 5 to "cluster"`, func(g *wire.LinkGreeting) { g.From.ClusterID = "foreign" }},
		{reasonSelf, "both brokers have the id 5", func(g *wire.LinkGreeting) { g.From.Broker = 5 }},
		{reasonSelf, "both brokers have the id 5", func(g *wire.LinkGreeting) { g.From.Broker, g.To = 5, 2 }},
		{reasonBroker, "broker 4 was expected at this address, which belongs to broker 5", func(g *wire.LinkGreeting) { g.To = 4 }},
		{reasonRecovery, "recovery epoch 0", func(g *wire.LinkGreeting) { g.From.RecoveryEpoch = 0 }},
		{reasonRecovery, "recovery epoch 2", func(g *wire.LinkGreeting) { g.From.RecoveryEpoch = 2 }},
		{reasonProtocol, "versions 2 to 9", func(g *wire.LinkGreeting) { g.MinProtocol, g.MaxProtocol = 2, 9 }},
		{reasonMalformed, "is not valid", func(g *wire.LinkGreeting) { g.From.Incarnation = 0 }},
		{reasonMalformed, "is not valid", func(g *wire.LinkGreeting) { g.From.Broker = -7 }},
	} {
		t.Run(c.says, func(t *testing.T) {
			log := new(logBuffer)
			n := start(t, identity(5, 50), setting{log: slog.New(slog.NewTextHandler(log, nil))})
			for range 3 {
				greeting := n.greetingFrom(identity(2, 20))
				c.change(&greeting)
				s := n.approach(t, greeting)
				if r := s.welcome(t).Refusal; r.Reason != c.reason || !strings.Contains(r.Sentence, c.says) {
					t.Errorf("refusal = %q: %s, want reason %q", r.Reason, r.Sentence, c.reason)
				}
				s.control.isClosed(t)
				s.bulk.isClosed(t)
			}
			n.stop(t)
			if refused := counted(t, n.metrics.Refused.WithLabelValues(c.reason)); refused != 3 {
				t.Errorf("metric of refusals = %v, want 3", refused)
			}
			if logged := log.lines("link refused"); logged != 1 {
				t.Errorf("log lines for the refusal = %d, want 1", logged)
			}
			if n.count("up") != 0 {
				t.Error("the brokers were linked, want the link refused")
			}
		})
	}
}

func TestDiallingBrokerLogsRefusalOnce(t *testing.T) {
	log := new(logBuffer)
	foreign := identity(2, 20)
	foreign.ClusterID = "foreign"
	two := start(t, foreign, setting{})
	refused := make(chan struct{}, 100)
	one := start(t, identity(1, 10), setting{
		cfg: Config{RedialMax: time.Millisecond}, log: slog.New(slog.NewTextHandler(log, nil)),
		dialer: dialFunc(func() { refused <- struct{}{} }),
	})
	one.setAddressOf(two)
	for range 10 { // two connections for each of five attempts
		select {
		case <-refused:
		case <-time.After(waitLimit):
			t.Fatal("the broker was not dialled again within the time limit, want further attempts")
		}
	}
	one.stop(t)
	if n := log.lines(`belongs to cluster`); n != 1 {
		t.Errorf("log lines for the refusal = %d, want 1", n)
	}
	if n := counted(t, one.metrics.Refused.WithLabelValues(reasonCluster)); n < 3 {
		t.Errorf("metric of refusals = %v, want at least 3", n)
	}
}

func TestSecondProcessIsRefusedWhileBrokerIsLinked(t *testing.T) {
	for _, id := range []wire.BrokerID{2, 8} { // the broker with the lower id decides which pair of links is used
		t.Run(fmt.Sprintf("broker %d", id), func(t *testing.T) {
			n := start(t, identity(5, 50), setting{})
			itself := n.link(t, n.greetingFrom(identity(id, 20)))
			for _, c := range []struct {
				reason      string
				incarnation wire.Incarnation
			}{{reasonLinked, 20}, {reasonImpostor, 19}, {reasonImpostor, 21}} {
				if r := n.approach(t, n.greetingFrom(identity(id, c.incarnation))).welcome(t).Refusal; r.Reason != c.reason {
					t.Errorf("reason for the refusal of incarnation %d = %q (%s), want %q", c.incarnation, r.Reason, r.Sentence, c.reason)
				}
			}
			if err := n.Send(id, 20, false, wire.Envelope{To: "a", Message: &wire.Terminated{}}); err != nil {
				t.Errorf("Send to the linked broker = %v, want no error", err)
			}
			itself.control.frames.Limit(1 << 20)
			if b, err := itself.control.frames.Next(); err != nil || len(b.Bytes) == 0 {
				t.Errorf("frame at the linked broker = %v, %v; want the message", b, err)
			}
			if n.count("up") != 1 || n.count("down") != 0 {
				t.Errorf("calls of the handler =%s, want one LinkUp and no LinkDown", n.calls())
			}
		})
	}
}

func TestRepeatedGreetingIsRefused(t *testing.T) {
	n := start(t, identity(5, 50), setting{})
	greeting := n.greetingFrom(identity(2, 20))
	n.link(t, greeting)
	if r := n.approach(t, greeting).welcome(t).Refusal; r.Reason != reasonLinked {
		t.Errorf("refusal of a repeated greeting = %q, want the reason \"linked\"", r.Reason)
	}
}

func TestRegisteredIncarnationReplacesLinkedIncarnation(t *testing.T) {
	n := start(t, identity(5, 50), setting{})
	n.link(t, n.greetingFrom(identity(2, 20)))
	n.SetPeer(2, 21)
	n.link(t, n.greetingFrom(identity(2, 21)))
	if r := n.approach(t, n.greetingFrom(identity(2, 20))).welcome(t).Refusal; r.Reason != reasonFormer {
		t.Errorf("refusal of the replaced incarnation = %q, want former_incarnation", r.Reason)
	}
	n.stop(t)
	if n.count("up") != 2 || n.count("down") != 2 {
		t.Errorf("calls of the handler =%s, want two LinkUps and two LinkDowns", n.calls())
	}
}

func TestReplacedIncarnationIsRefused(t *testing.T) {
	n := start(t, identity(5, 50), setting{})
	// When the links end, broker 5 deletes its list of earlier incarnations of broker 2, unless SetPeer was called for
	// broker 2. The test needs this list, so it calls SetPeer through setAddressOf. The address has no effect here, and is that of broker
	// 5 itself.
	n.setAddressOf(&testBroker{self: identity(2, 0), listener: n.listener})
	for _, incarnation := range []wire.Incarnation{20, 21} {
		s := n.link(t, n.greetingFrom(identity(2, incarnation)))
		s.control.close()
		n.wait(t, "down")
	}
	if r := n.approach(t, n.greetingFrom(identity(2, 20))).welcome(t).Refusal; r.Reason != reasonFormer {
		t.Errorf("refusal of the replaced incarnation = %q, want former_incarnation", r.Reason)
	}
}

func TestBrokerThatLostItsLinksGetsNewLinksImmediately(t *testing.T) {
	for _, id := range []wire.BrokerID{2, 8} {
		t.Run(fmt.Sprintf("broker %d", id), func(t *testing.T) {
			n := start(t, identity(5, 50), setting{cfg: Config{ReadTimeout: time.Hour, WriteTimeout: time.Hour}})
			first := n.greetingFrom(identity(id, 20))
			n.link(t, first)
			second := n.greetingFrom(identity(id, 20))
			second.Lost = first.Nonce
			n.link(t, second)
			if n.count("up") != 2 || n.count("down") != 1 {
				t.Errorf("calls of the handler =%s, want two LinkUps and one LinkDown", n.calls())
			}
		})
	}
}

// answerer starts a listener for the two connections of a dialling broker. It answers the greeting on each connection with
// the given function, and returns the address of the listener and the confirmations that the broker sends.
func answerer(t *testing.T, answer func(greeting wire.LinkGreeting, bulk bool) wire.LinkWelcome) (address string, confirms chan wire.LinkConfirm) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	confirms = make(chan wire.LinkConfirm, 2)
	done := make(chan struct{})
	t.Cleanup(func() {
		listener.Close()
		<-done
	})
	go func() {
		defer close(done)
		var pair []*conn
		var greeting wire.LinkGreeting
		for range 2 {
			raw, err := listener.Accept()
			if err != nil {
				return
			}
			defer raw.Close()
			c := newConn(raw, raw)
			if _, err := io.ReadFull(raw, make([]byte, len(Preface))); err != nil || c.receive(&greeting) != nil {
				return
			}
			pair = append(pair, c)
		}
		for i, c := range pair {
			welcome := answer(greeting, i == 1)
			if c.send(&welcome) != nil {
				return
			}
		}
		for _, c := range pair {
			var confirm wire.LinkConfirm
			if c.receive(&confirm) == nil {
				confirms <- confirm
			}
		}
	}()
	return listener.Addr().String(), confirms
}

func TestInvalidWelcomeIsRefusedWithReason(t *testing.T) {
	for reason, change := range map[string]func(*wire.LinkWelcome, bool){
		reasonCluster:  func(m *wire.LinkWelcome, _ bool) { m.From.ClusterID = "foreign" },
		reasonBroker:   func(m *wire.LinkWelcome, _ bool) { m.From.Broker = 3 },
		reasonRecovery: func(m *wire.LinkWelcome, _ bool) { m.From.RecoveryEpoch = 0 },
		reasonProtocol: func(m *wire.LinkWelcome, _ bool) { m.Protocol = 2 },
		reasonSelf:     func(m *wire.LinkWelcome, _ bool) { m.From.Broker = 1 },
		reasonMalformed: func(m *wire.LinkWelcome, bulk bool) {
			if bulk {
				m.From.Incarnation++ // now the two answers have different incarnations
			}
		},
	} {
		t.Run(reason, func(t *testing.T) {
			n := start(t, identity(1, 10), setting{})
			address, confirms := answerer(t, func(_ wire.LinkGreeting, bulk bool) wire.LinkWelcome {
				m := wire.LinkWelcome{Protocol: 1, From: wire.LinkEnd(identity(2, 20))}
				change(&m, bulk)
				return m
			})
			n.SetPeer(2, 0, address)
			for range 2 {
				select {
				case m := <-confirms:
					if m.Refusal.Reason != reason {
						t.Errorf("refusal = %q: %s, want reason %q", m.Refusal.Reason, m.Refusal.Sentence, reason)
					}
				case <-time.After(waitLimit):
					t.Fatal("the broker sent no confirmation within the time limit, want one")
				}
			}
			n.stop(t)
			if n.count("up") != 0 {
				t.Error("the brokers were linked, want the link refused")
			}
		})
	}
}

func TestUnknownRefusalReasonCountsAsOther(t *testing.T) {
	n := start(t, identity(1, 10), setting{})
	address, _ := answerer(t, func(wire.LinkGreeting, bool) wire.LinkWelcome {
		return wire.LinkWelcome{Refusal: wire.LinkRefusal{Reason: "made up", Sentence: "a reason of a newer broker"}}
	})
	err := n.dialPair(t.Context(), 2, address, 0)
	if r := asRefusal(err); r == nil || r.reason != reasonOther || !r.theirs || !strings.Contains(err.Error(), "a reason of a newer broker") {
		t.Errorf("refusal with an unknown reason = %v, want reason other", err)
	}
}
