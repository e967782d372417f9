package embedded

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
)

// TB is the part of testing.TB that this package needs.
type TB interface {
	Helper()
	Failed() bool
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Cleanup(f func())
}

// Start starts a cluster with the given number of brokers, and returns once clients can use it. The cluster ends with the test.
func Start(t TB, brokers int) *Cluster {
	t.Helper()
	if brokers < 1 {
		t.Fatalf("embedded: a cluster cannot have %d brokers: choose 1 to %d", brokers, maxBrokers)
	}
	return StartWith(t, Config{Brokers: brokers})
}

// StartWith is like Start, with a configuration.
func StartWith(t TB, cfg Config) *Cluster {
	t.Helper()
	log := &tail{}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	}
	c, err := newCluster(context.Background(), cfg, t)
	if err != nil {
		t.Fatalf("embedded: %v\n%s", err, log)
		return nil
	}
	t.Cleanup(func() {
		log.close() // otherwise messages about the end of the cluster would replace those about the test
		c.Kill()
		if t.Failed() && log.String() != "" {
			t.Logf("log of the brokers:\n%s", log)
		}
	})
	return c
}

// fail reports misuse, or a failure of the cluster: it ends the test, or panics outside of tests.
func (c *Cluster) fail(format string, args ...any) {
	c.t.Helper()
	c.t.Fatalf("embedded: "+format, args...)
}

// program replaces the TB of a cluster outside of tests. A Cluster calls only the three methods below.
type program struct{ TB }

// Helper implements TB.
func (program) Helper() {}

// Errorf implements TB. It drops the error of a broker that fails to start after Broker.Start has returned.
func (program) Errorf(string, ...any) {}

// Fatalf implements TB.
func (program) Fatalf(format string, args ...any) { panic(fmt.Errorf(format, args...)) }

// maxLogBytes limits the log that a failed test shows.
const maxLogBytes = 32 << 10

// tail keeps the last lines of a log.
type tail struct {
	mu     sync.Mutex
	lines  [][]byte
	bytes  int
	closed bool
}

// Write implements io.Writer. The log handler calls it once for each line.
func (l *tail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return len(line), nil
	}
	l.lines = append(l.lines, append([]byte(nil), line...))
	for l.bytes += len(line); l.bytes > maxLogBytes; l.lines = l.lines[1:] {
		l.bytes -= len(l.lines[0])
	}
	return len(line), nil
}

func (l *tail) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

// String returns the last lines of the log.
func (l *tail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var text []byte
	for _, line := range l.lines {
		text = append(text, line...)
	}
	return string(text)
}
