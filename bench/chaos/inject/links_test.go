package inject

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/peer"
)

// echo starts a server that sends everything back, and returns a connection to this server. The injector can disturb the connection.
func echo(t *testing.T, i *Injector) (c net.Conn, address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(c, c) }()
		}
	}()
	c, err = i.Dialer().Dial(t.Context(), l.Addr().String())
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c, l.Addr().String()
}

func expect(t *testing.T, c net.Conn, text string) {
	t.Helper()
	got := make([]byte, len(text))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != text {
		t.Errorf("bytes that the server sent back = %q, %v; want %q", got, err, text)
	}
}

func TestCutLinkHoldsDataUntilItHeals(t *testing.T) {
	i, _ := injector(t)
	c, address := echo(t, i)
	for _, cut := range []Link{{Out: true}, {In: true}, {To: []string{address}, Out: true, In: true}} {
		i.links.set([]Link{cut})
		go func() { _, _ = c.Write([]byte("ping")) }()
		must(t, c.SetReadDeadline(time.Now().Add(20*time.Millisecond)))
		if _, err := c.Read(make([]byte, 4)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("error of Read while the link is cut = %v, want %v", err, os.ErrDeadlineExceeded)
		}
		must(t, c.SetReadDeadline(time.Time{}))
		i.links.set(nil)
		expect(t, c, "ping")
	}
	if i.linksHit.Load() == 0 {
		t.Error("held reads and writes = 0, want more")
	}
}

func TestCutOfOtherBrokerOrOtherTrafficHasNoEffect(t *testing.T) {
	i, _ := injector(t)
	c, _ := echo(t, i)
	_, err := c.Write(peer.Preface[:])
	must(t, err)
	i.links.set([]Link{{To: []string{"192.0.2.1:7946"}, Out: true, In: true}, {Only: Gossip, Out: true, In: true}})
	expect(t, c, string(peer.Preface[:]))
}

func TestNoConnectionOpensWhileLinkIsCut(t *testing.T) {
	i, _ := injector(t)
	_, address := echo(t, i)
	i.links.set([]Link{{In: true}})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := i.Dialer().Dial(ctx, address); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("error of Dial = %v, want %v", err, os.ErrDeadlineExceeded)
	}
}

func TestInvalidRequestsForFaultsAreRefused(t *testing.T) {
	i, _ := injector(t)
	for _, c := range []struct {
		body string
		want int
	}{
		{`{}`, http.StatusOK},
		{`{"for_ms": 100, "disk": {"full": true}}`, http.StatusOK},
		{`{"disk": {"full": true}}`, http.StatusBadRequest}, // would last for ever
		{`{"for_ms": 86400000, "disk": {"full": true}}`, http.StatusBadRequest},
		{`{"for_ms": 100, "links": [{"only": "mail"}]}`, http.StatusBadRequest},
		{`{"for_ms": 100, "links": [{"loss_percent": 101}]}`, http.StatusBadRequest},
		{`{"clock_ms": 9223372036854775807}`, http.StatusBadRequest},
		{`{"clock_ms": -9223372036854775808}`, http.StatusBadRequest},
		{`{"fire": true}`, http.StatusBadRequest},
		{`{} {}`, http.StatusBadRequest},
		{``, http.StatusBadRequest},
	} {
		answer := httptest.NewRecorder()
		i.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/chaos/faults", strings.NewReader(c.body)))
		if answer.Code != c.want {
			t.Errorf("status for %s = %d, want %d: %s", c.body, answer.Code, c.want, answer.Body)
		}
	}
}
