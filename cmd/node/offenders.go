package node

import (
	"net"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// offenders has the addresses of clients that have violated a protocol. For some time after a violation, the broker delays each
// new connection from such an address. Otherwise a faulty or malicious client that keeps reconnecting could take most of the
// processor time. Open connections are not affected.
type offenders struct {
	mu     sync.Mutex
	latest map[string]time.Time // time of the last violation from each host
}

const (
	violationPause  = 250 * time.Millisecond // delay of a new connection
	violationMemory = 10 * time.Second       // time after a violation in which new connections are delayed
	maxOffenders    = 4096                   // limit of stored addresses
)

func (o *offenders) add(from net.Addr, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.latest == nil {
		o.latest = make(map[string]time.Time)
	}
	if len(o.latest) >= maxOffenders {
		for host, at := range o.latest {
			if now.Sub(at) >= violationMemory {
				delete(o.latest, host)
			}
		}
	}
	host := wire.HostOf(from)
	if _, known := o.latest[host]; known || len(o.latest) < maxOffenders {
		o.latest[host] = now
	}
}

func (o *offenders) has(from net.Addr, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.latest) == 0 {
		return false
	}
	at, known := o.latest[wire.HostOf(from)]
	return known && now.Sub(at) < violationMemory
}
