package kafka

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// harness is a server with a fake backend and a real socket.
type harness struct {
	*Server
	backend *fakeBackend
	addr    string
	log     *lockedBuffer
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// start runs a server until the end of the test, and then checks that it has released all files and memory.
func start(t testing.TB, backend *fakeBackend, tune ...func(*Config)) *harness {
	t.Helper()
	cfg := DefaultConfig()
	for _, f := range tune {
		f(&cfg)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := listener.Addr().(*net.TCPAddr)
	backend.view.brokers[0].Port = int32(addr.Port)
	h := &harness{backend: backend, addr: addr.String(), log: &lockedBuffer{}}
	h.Server = New(cfg, backend, slog.New(slog.NewTextHandler(h.log, nil)), NewMetrics(nil), time.Now)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { h.ServeConn(c, plainClient, nil) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := h.Shutdown(ctx); err != nil {
			t.Errorf("Shutdown = %v, want no error", err)
		}
		serving.Wait()
		backend.working.Wait()
		backend.mu.Lock()
		defer backend.mu.Unlock()
		if backend.lent != 0 {
			t.Errorf("open files after Shutdown = %d, want 0", backend.lent)
		}
		if used := h.budget.Used(); used != 0 && len(backend.held) == 0 {
			t.Errorf("bytes in flight after Shutdown = %d, want 0", used)
		}
	})
	return h
}

// plainClient is a client of the listener that every broker has by default.
var plainClient = wire.Caller{Principal: wire.Anonymous, Host: "127.0.0.1", Listener: wire.DefaultListener}

var quiet = slog.New(slog.DiscardHandler)
