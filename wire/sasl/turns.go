package sasl

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

// turns limits how many passwords are checked at once. Each check needs thousands of hashes, and clients that
// have not authenticated can ask for any number of checks. So:
//   - Checks use at most a quarter of the CPU cores, but at least one core.
//   - After a wrong password, the core does no checks for three times as long as the check took. So clients that guess
//     passwords use at most a quarter of the time of these cores.
//   - Each host has one check at a time. A newly arrived host goes before all hosts that are already waiting. Its further
//     checks wait until all other hosts have had a turn. So even if attackers guess passwords from many hosts, they do not
//     delay a client that logs in.
type turns struct {
	now func() time.Time

	mu    sync.Mutex
	cores int // number of cores that are free for a check
	// The map hosts has the waiting checks of each host. Closing the channel of a check begins the check. A host with a running check stays
	// in the map, even if it has no waiting check.
	hosts map[string][]chan struct{}
	order []string // hosts that have waiting checks, but no running check; the last host is next
}

func newTurns(now func() time.Time) *turns {
	return &turns{now: now, cores: max(1, runtime.GOMAXPROCS(0)/4), hosts: make(map[string][]chan struct{})}
}

// take waits until the broker may check a password that a client on this host has sent. After the check, the caller
// must call done, and pass whether the password was right.
func (t *turns) take(ctx context.Context, host string) (done func(right bool), err error) {
	turn := make(chan struct{})
	t.mu.Lock()
	if _, known := t.hosts[host]; !known {
		t.order = append(t.order, host)
	}
	t.hosts[host] = append(t.hosts[host], turn)
	t.begin()
	t.mu.Unlock()
	select {
	case <-turn:
	case <-ctx.Done():
		if t.withdraw(host, turn) {
			return nil, ctx.Err()
		}
	}
	begun := t.now()
	return func(right bool) {
		if right {
			t.end(host)
			return
		}
		time.AfterFunc(min(restFactor*t.now().Sub(begun), maxRest), func() { t.end(host) })
	}, nil
}

const (
	restFactor = 3
	// maxRest is the longest time that a core does no checks after a wrong password. Without this limit, the time would be very
	// long if the process was suspended during the check.
	maxRest = 100 * time.Millisecond
)

// begin begins checks while there are cores for them. The caller has locked t.mu.
func (t *turns) begin() {
	for t.cores > 0 && len(t.order) > 0 {
		last := len(t.order) - 1
		host := t.order[last]
		t.order = t.order[:last]
		waiting := t.hosts[host]
		t.hosts[host] = waiting[1:]
		t.cores--
		close(waiting[0])
	}
}

// end releases the CPU core on which a password from this host was checked.
func (t *turns) end(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cores++
	if len(t.hosts[host]) == 0 {
		delete(t.hosts, host)
	} else {
		t.order = slices.Insert(t.order, 0, host)
	}
	t.begin()
}

// withdraw removes a check that waits. It returns false if the check has begun.
func (t *turns) withdraw(host string, turn chan struct{}) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.hosts[host], turn)
	if i < 0 {
		return false
	}
	t.hosts[host] = slices.Delete(t.hosts[host], i, i+1)
	if at := slices.Index(t.order, host); at >= 0 && len(t.hosts[host]) == 0 {
		t.order = slices.Delete(t.order, at, at+1)
		delete(t.hosts, host)
	}
	return true
}
