package throttle

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/troupe-mq/troupe/cluster/quota"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// world has a Usage with a clock that only the test advances.
type world struct {
	*Usage
	clock time.Time
	log   bytes.Buffer
}

func newWorld() *world {
	w := &world{clock: began}
	w.Usage = New(DefaultConfig(), slog.New(slog.NewTextHandler(&w.log, nil)), NewMetrics(nil), func() time.Time { return w.clock })
	return w
}

// client returns the client of a new connection after its first request.
func (w *world) client(limits wire.Quotas, principal wire.Principal, id string) *Client {
	c := w.NewClient()
	c.Identify(limits, principal, []byte(id))
	return &c
}

// limited returns quotas with one limit for each entity.
func limited(key wire.QuotaKey, value float64, entities ...wire.QuotaEntity) *quota.Limits {
	limits := new(quota.Limits)
	for _, e := range entities {
		limits = limits.With(e, []wire.QuotaValue{{Key: key, Value: value}})
	}
	return limits
}

var (
	alice      = wire.QuotaEntity{{Type: wire.QuotaUser, Name: "alice"}}
	eachClient = wire.QuotaEntity{{Type: wire.QuotaClientID, Default: true}}
)

func TestConnectionsOfOneUserShareItsLimit(t *testing.T) {
	w := newWorld()
	limits := limited(wire.ProducerByteRate, 100, alice)
	first, second, bob := w.client(limits, "User:alice", "a"), w.client(limits, "User:alice", "b"), w.client(limits, "User:bob", "a")
	first.Use(Produced, 1000)
	if got := second.Use(Produced, 100); got != time.Second {
		t.Errorf("pause of the second connection = %v, want 1s", got)
	}
	if got := bob.Use(Produced, 1e9); got != 0 {
		t.Errorf("pause of another user = %v, want 0", got)
	}
	if got := second.Use(Fetched, 1e9); got != 0 {
		t.Errorf("pause for a use without a limit = %v, want 0", got)
	}
}

func TestNewLimitAppliesToNextRequest(t *testing.T) {
	w := newWorld()
	c := w.client(limited(wire.ProducerByteRate, 1, alice), "User:alice", "a")
	if got := c.Use(Produced, 1000); got != longestPause {
		t.Errorf("pause after 1000 bytes with a limit of 1 byte per second = %v, want %v", got, longestPause)
	}
	for _, step := range []struct {
		limits wire.Quotas
		want   time.Duration
	}{
		{limited(wire.ProducerByteRate, 100, alice), 0},
		{limited(wire.ProducerByteRate, 10, alice), 90 * time.Second},
		{new(quota.Limits), 0},
	} {
		c.Identify(step.limits, "User:alice", []byte("a"))
		if got := c.Use(Produced, 1000); got != step.want {
			t.Errorf("pause with new limits = %v, want %v", got, step.want)
		}
	}
}

func TestMemoryForClientIDsIsBounded(t *testing.T) {
	slow.Test(t)
	w := newWorld()
	limits := limited(wire.ProducerByteRate, 100, eachClient)
	busy := w.client(limits, wire.Anonymous, "busy")
	busy.Use(Produced, 2000)
	scan := w.client(limits, wire.Anonymous, "")
	for i := range 3 * maxCounters {
		scan.Identify(limits, wire.Anonymous, fmt.Append(nil, "client-", i))
		scan.Use(Produced, 100)
	}
	if n := len(w.counters); n > maxCounters {
		t.Errorf("counters = %d, want at most %d", n, maxCounters)
	}
	if got := w.client(limits, wire.Anonymous, "busy").Use(Produced, 0); got != 10*time.Second {
		t.Errorf("pause of a client that exceeded its limit before many others came = %v, want 10s", got)
	}
	for i := range 2 * maxCounters { // now, all clients exceed their limits
		scan.Identify(limits, wire.Anonymous, fmt.Append(nil, "hungry-", i))
		scan.Use(Produced, 2000)
	}
	if n := len(w.counters); n > maxCounters {
		t.Errorf("counters of clients that exceed their limits = %d, want at most %d", n, maxCounters)
	}
	old := busy.Counter(Produced)
	busy.Identify(limits, wire.Anonymous, []byte("busy"))
	if busy.Counter(Produced) == old || busy.Counter(Produced) != w.client(limits, wire.Anonymous, "busy").Counter(Produced) {
		t.Error("after the removal of a client's counter, its connections have different counters, want the same new one")
	}
}

func TestHostThatConnectsTooOftenIsRefused(t *testing.T) {
	w := newWorld()
	limits := limited(wire.ConnectionCreationRate, 2, wire.QuotaEntity{{Type: wire.QuotaIP, Name: "10.0.0.1"}})
	accepted := 0
	for range 100 {
		if w.Connect(limits, "10.0.0.1") == 0 {
			accepted++
		}
		if pause := w.Connect(limits, "10.0.0.2"); pause != 0 {
			t.Fatalf("pause of a host without a limit = %v, want 0", pause)
		}
	}
	// A host that was idle may use its quota for ten seconds at once. With 2 connections per second, these are 20 connections.
	// Connection 21 exceeds the limit, but is still accepted.
	if accepted != 21 {
		t.Errorf("connections accepted at once = %d, want 21", accepted)
	}
	w.clock = w.clock.Add(time.Second)
	if pause := w.Connect(limits, "10.0.0.1"); pause != 0 {
		t.Errorf("pause after a second = %v, want 0", pause)
	}
}

func TestConnectionThatExceedsTwoQuotasWaitsForTheLongerPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		u := New(DefaultConfig(), slog.New(slog.NewTextHandler(&log, nil)), NewMetrics(nil), time.Now)
		limits := limited(wire.ProducerByteRate, 100, alice).With(wire.QuotaEntity{{Type: wire.QuotaUser, Name: "alice"}}, []wire.QuotaValue{
			{Key: wire.ProducerByteRate, Value: 100}, {Key: wire.RequestPercentage, Value: 100},
		})
		c := u.NewClient()
		rest := func(stop chan struct{}) time.Duration {
			start := time.Now()
			c.Rest(nil, stop)
			return time.Since(start)
		}
		c.Identify(limits, "User:alice", []byte(strings.Repeat("x", 1000)))
		if got := rest(nil); got != 0 {
			t.Errorf("pause within the limits = %v, want 0", got)
		}
		c.Use(Produced, 1250)
		c.Use(Worked, 10.5)
		if got := c.Millis(); got != 2500 {
			t.Errorf("throttle_time_ms = %d, want 2500", got)
		}
		if got := rest(nil); got != 2500*time.Millisecond {
			t.Errorf("pause of the connection = %v, want 2.5s", got)
		}
		var seconds dto.Metric
		if err := u.metrics.seconds[Produced].Write(&seconds); err != nil || seconds.Counter.GetValue() != 2.5 {
			t.Errorf("seconds of pauses = %v, error %v; want 2.5", seconds.Counter.GetValue(), err)
		}
		if line := log.String(); !strings.Contains(line, "principal=User:alice") || !strings.Contains(line, "quota=producer_byte_rate") || len(line) > 400 {
			t.Errorf("log = %q, want the user and the quota, and a short client id", line)
		}
		c.Identify(limits, "User:alice", nil)
		if got := rest(nil); got != 0 {
			t.Errorf("pause after the next request = %v, want 0", got)
		}
		c.Use(Produced, 1e9)
		stop := make(chan struct{})
		close(stop)
		if got := rest(stop); got != 0 {
			t.Errorf("pause of a closed connection = %v, want 0", got)
		}
	})
}

func TestOnlyWorkingTimeIsCounted(t *testing.T) {
	w := newWorld()
	limits := limited(wire.RequestPercentage, 10, alice)
	c := w.client(limits, "User:alice", "a")
	spend := func(d time.Duration) { w.clock = w.clock.Add(d) }
	c.Use(Worked, 1) // all that the client may use at once: 10 % of ten seconds
	c.Work()
	spend(20 * time.Millisecond)
	c.Wait()
	spend(time.Millisecond)
	c.Work()
	spend(10 * time.Millisecond)
	c.CountWork()
	// With a limit of 10 %, the client may cause 30 ms of work in 300 ms. Only 31 ms have passed, so the pause is the remaining 269 ms.
	if got := c.Millis(); got != 269 {
		t.Errorf("pause after 30 ms of work = %d ms, want 269", got)
	}
	spend(5 * time.Millisecond) // for the encoding of the answer
	c.Wait()
	spend(269 * time.Millisecond)
	c.Identify(limits, "User:alice", []byte("a"))
	c.Work()
	c.CountWork()
	if got := c.Millis(); got != 45 {
		t.Errorf("pause after 5 ms for encoding the last answer = %d ms, want 45", got)
	}
	unlimited := w.client(limits, "User:bob", "a")
	unlimited.Work()
	spend(time.Hour)
	unlimited.CountWork()
	if got := unlimited.Millis(); got != 0 {
		t.Errorf("pause without a limit = %d ms, want 0", got)
	}
}

// A request without a limit should cost almost nothing. Clients that share a limit should not wait for each other.
func BenchmarkRequest(b *testing.B) {
	for _, tc := range []struct {
		name   string
		limits wire.Quotas
	}{
		{"without a limit", new(quota.Limits)},
		{"with a shared limit", limited(wire.ProducerByteRate, 1e15, wire.QuotaEntity{{Type: wire.QuotaUser, Default: true}})},
	} {
		b.Run(tc.name, func(b *testing.B) {
			u := New(DefaultConfig(), slog.New(slog.DiscardHandler), NewMetrics(nil), time.Now)
			id := []byte("producer-1")
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				c := u.NewClient()
				for pb.Next() {
					c.Identify(tc.limits, wire.Anonymous, id)
					c.Use(Produced, 1000)
					c.Rest(nil, nil)
				}
			})
		})
	}
}
