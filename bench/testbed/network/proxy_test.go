package network

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// echo starts a server that returns every line.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = io.Copy(c, c)
			}()
		}
	}()
	return l.Addr().String()
}

// line is a connection through a proxy.
type line struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func throughProxy(t *testing.T) (*Proxy, *line) {
	t.Helper()
	p, err := NewProxy(echo(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p, dial(t, p)
}

func dial(t *testing.T, p *Proxy) *line {
	t.Helper()
	c, err := net.Dial("tcp", p.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &line{t, c, bufio.NewReader(c)}
}

func (l *line) send(text string) {
	l.t.Helper()
	if _, err := l.conn.Write([]byte(text + "\n")); err != nil {
		l.t.Fatal(err)
	}
}

func (l *line) expect(want string) {
	l.t.Helper()
	if err := l.conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		l.t.Fatal(err)
	}
	if got, err := l.in.ReadString('\n'); err != nil || got != want+"\n" {
		l.t.Fatalf("line from the proxy = %q, %v; want %q", got, err, want)
	}
}

func (l *line) expectNothing() {
	l.t.Helper()
	if err := l.conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		l.t.Fatal(err)
	}
	if got, err := l.in.ReadString('\n'); !errors.Is(err, os.ErrDeadlineExceeded) {
		l.t.Fatalf("line from the proxy = %q, %v; want no data", got, err)
	}
}

func TestProxyPassesDataInBothDirections(t *testing.T) {
	_, l := throughProxy(t)
	l.send("one")
	l.expect("one")
}

func TestStopHoldsDataBackUntilHeal(t *testing.T) {
	for _, d := range []Direction{ToBroker, FromBroker} {
		p, l := throughProxy(t)
		p.Stop(d)
		l.send("one")
		l.expectNothing()
		p.Heal()
		l.expect("one")
	}
}

func TestDelayedDataArrivesLate(t *testing.T) {
	p, l := throughProxy(t)
	const delay = 60 * time.Millisecond
	p.Delay(ToBroker, delay)
	begun := time.Now()
	l.send("one")
	l.expect("one")
	if took := time.Since(begun); took < delay {
		t.Fatalf("the answer took %s, want at least %s", took, delay)
	}
}

func TestBreakResetsConnectionsAndAcceptsNewOnes(t *testing.T) {
	p, l := throughProxy(t)
	l.send("one")
	l.expect("one")
	p.Break()
	if err := l.conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if got, err := l.in.ReadString('\n'); err == nil {
		t.Fatalf("line from the proxy after Break = %q, want an error", got)
	}
	l = dial(t, p)
	l.send("two")
	l.expect("two")
}
