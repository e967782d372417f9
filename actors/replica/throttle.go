package replica

import (
	"math"
	"sync"
	"time"
)

// Throttle limits the rate at which the leaders on this broker send missing records to new replicas
// (leader.replication.throttled.rate). A replica is new while a reassignment adds it. All replica actors of a broker share one
// Throttle.
type Throttle struct {
	mu   sync.Mutex
	rate int64     // bytes per second; 0 or less, or math.MaxInt64: no limit
	free time.Time // when the next bytes may be sent
}

// Set changes the rate.
func (t *Throttle) Set(rate int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rate != rate {
		t.rate, t.free = rate, time.Time{} // the waiting time was computed with the old rate
	}
}

// wait returns how long to wait before more bytes may be sent.
func (t *Throttle) wait(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(0, t.free.Sub(now))
}

// spend delays the next bytes, because n bytes were sent.
func (t *Throttle) spend(n int, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rate <= 0 || t.rate == math.MaxInt64 {
		return
	}
	if t.free.Before(now) {
		t.free = now
	}
	t.free = t.free.Add(time.Duration(float64(n) / float64(t.rate) * float64(time.Second)))
}
