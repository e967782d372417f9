package node

import (
	"log/slog"
	"net"
	"testing"
)

// With the race detector, this test fails if the acceptor counts a connection only after wait has been called.
func TestAcceptorCountsConnectionsBeforeWait(t *testing.T) {
	for range 100 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		a := newAcceptor(l, "test", 10, 10, slog.New(slog.DiscardHandler))
		release, accepted := make(chan struct{}), make(chan error, 1)
		go func() { accepted <- a.accept(func(c net.Conn) { <-release; _ = c.Close() }) }()
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		for open := 0; open == 0; {
			a.mu.Lock()
			open = len(a.waiting)
			a.mu.Unlock()
		}
		a.close()
		go close(release)
		if err := a.wait(t.Context()); err != nil {
			t.Errorf("wait = %v, want nil after the connection has ended", err)
		}
		_ = c.Close()
		if err := <-accepted; err != nil {
			t.Errorf("accept after close = %v, want nil", err)
		}
	}
}
