package kafka

import (
	"errors"
	"io"
	"math"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConnectionAboveLimitIsClosed(t *testing.T) {
	backend, _ := fakeBroker()
	h := start(t, backend, func(c *Config) { c.MaxConnections = 1 })
	first := h.dial(t)
	first.ask(kmsg.NewPtrApiVersionsRequest())
	second := h.dial(t)
	second.expectClosed()
	first.ask(kmsg.NewPtrApiVersionsRequest())
}

func TestPanicInRequestClosesOnlyItsConnection(t *testing.T) {
	backend, topic := fakeBroker()
	backend.broken = true
	h := start(t, backend)
	client, other := h.dial(t), h.dial(t)
	q := requestFor(2, topic)
	q.SetVersion(5)
	client.send(q)
	client.expectClosed()
	if !strings.Contains(h.log.String(), "connection crashed") {
		t.Errorf("log = %s, want \"connection crashed\" for the panic", h.log.String())
	}
	other.ask(kmsg.NewPtrApiVersionsRequest())
}

// inBubble serves one connection over a pipe in virtual time (testing/synctest).
func inBubble(t *testing.T, f func(s *Server, client net.Conn), tune ...func(*Config)) {
	synctest.Test(t, func(t *testing.T) {
		backend, _ := fakeBroker()
		cfg := DefaultConfig()
		for _, f := range tune {
			f(&cfg)
		}
		s := New(cfg, backend, quiet, NewMetrics(nil), time.Now)
		near, far := net.Pipe()
		go s.ServeConn(addressed{far}, plainClient, nil)
		f(s, near)
		_ = near.Close()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// addressed is a pipe with a remote address, which the server needs for its log.
type addressed struct{ net.Conn }

func (addressed) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func TestIdleConnectionIsClosed(t *testing.T) {
	inBubble(t, func(_ *Server, client net.Conn) {
		began := time.Now()
		_, err := client.Read(make([]byte, 1))
		if idle := time.Since(began); !errors.Is(err, io.EOF) || idle < 10*time.Minute || idle > 13*time.Minute {
			t.Errorf("idle connection ended after %v with %v, want EOF after 10 to 13 minutes", idle, err)
		}
	})
}

// The server looks for idle connections only every 15 seconds. But a connection must stay open for the whole
// timeout, no matter when its last request came.
func TestConnectionStaysOpenForWholeIdleTimeout(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second, 14999 * time.Millisecond, 15001 * time.Millisecond, 29 * time.Second} {
		inBubble(t, func(_ *Server, client net.Conn) {
			time.Sleep(pause)
			(&rawClient{t: t, net: client}).ask(kmsg.NewPtrApiVersionsRequest())
			began := time.Now()
			_, err := client.Read(make([]byte, 1))
			if idle := time.Since(began); !errors.Is(err, io.EOF) || idle < 10*time.Minute {
				t.Errorf("connection with a request after %v ended after %v with %v, want EOF after 10 minutes or later", pause, idle, err)
			}
		})
	}
}

func TestSlowRequestClosesConnection(t *testing.T) {
	inBubble(t, func(s *Server, client net.Conn) {
		began := time.Now()
		var sender sync.WaitGroup
		defer sender.Wait()
		sender.Go(func() {
			for _, b := range rawRequest(18, 0) { // a byte every 20 seconds, so that the connection is never idle
				if _, err := client.Write([]byte{b}); err != nil {
					return
				}
				time.Sleep(20 * time.Second)
			}
		})
		_, err := client.Read(make([]byte, 1))
		if took := time.Since(began); !errors.Is(err, io.EOF) || took < time.Minute || took > 2*time.Minute {
			t.Errorf("slow connection ended after %v with %v, want EOF after 1 to 2 minutes", took, err)
		}
		if got := counted(t, s.metrics, slowRequest); got != 1 {
			t.Errorf("metric of slow requests = %v, want 1", got)
		}
	})
}

// synctest fails a test that leaves a goroutine behind.
func TestConnectionLeavesNoGoroutine(t *testing.T) {
	inBubble(t, func(s *Server, client net.Conn) {
		backend := s.backend.(*fakeBackend)
		backend.async = true
		topic, _ := backend.View().Topic("orders")
		c := &rawClient{t: t, net: client}
		for range 3 {
			c.ask(produceOf(9, topic, -1, batchOf(1, 10))) // starts the writer goroutine
		}
		q := fetchOf(12, topic, 3, 1) // starts the timer of a waiting fetch
		q.MaxWaitMillis = 500
		began := time.Now()
		c.ask(q)
		if waited := time.Since(began); waited != 500*time.Millisecond {
			t.Errorf("the fetch waited %v, want 500 ms", waited)
		}
		backend.hold = true
		c.send(produceOf(9, topic, -1, batchOf(1, 10)))
		synctest.Wait()
		_ = client.Close()
		synctest.Wait()
		backend.release(0) // completes the Produce after its connection has ended
		backend.working.Wait()
	})
}

// While a fetch waits, the server does not notice that the client has disconnected. So the wait must have a limit.
func TestFetchWaitIsLimitedByIdleTimeout(t *testing.T) {
	inBubble(t, func(s *Server, client net.Conn) {
		_, topic := fakeBroker()
		q := fetchOf(12, topic, 0, 1)
		q.MaxWaitMillis = math.MaxInt32
		if _, err := client.Write(frameOf(q, 1)); err != nil {
			t.Fatal(err)
		}
		_ = client.Close()
		time.Sleep(2 * s.config.IdleTimeout)
		synctest.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		if n := len(s.conns); n != 0 {
			t.Errorf("open connections after twice the idle timeout = %d, want 0", n)
		}
	})
}
