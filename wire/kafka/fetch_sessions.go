package kafka

import (
	"math/rand/v2"
	"sync"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// sessionIdle decides which sessions a new session can evict: a session that was unused for longer than sessionIdle, or a session that is
// older than sessionIdle and smaller than the new one.
const sessionIdle = 2 * time.Minute

// fetchSessions has the open fetch sessions of all clients. A client may continue its session over another connection, as in
// Kafka. The number of sessions and their memory are limited. If there is no room for a new session, the client gets its answer without
// a session id, and names all partitions again in the next request.
//
// Lock order: no goroutine locks a session while it holds fetchSessions.mu.
type fetchSessions struct {
	slots   int   // largest number of sessions
	room    int64 // largest size of all sessions together, in bytes
	metrics sessionMetrics

	mu    sync.Mutex
	known map[int32]*keptSession
	bytes int64
	parts int
}

// keptSession is an open session with the values that decide about its eviction.
type keptSession struct {
	session *fetchSession
	parts   int
	bytes   int64
	made    time.Time
	used    time.Time // time of the latest request
}

func newFetchSessions(cfg Config, metrics sessionMetrics) *fetchSessions {
	return &fetchSessions{
		slots: cfg.MaxFetchSessions, room: cfg.MaxFetchSessionBytes, metrics: metrics, known: make(map[int32]*keptSession),
	}
}

// partBytes estimates the memory of a partition in a session, without the name of its topic. It counts the partition, its entry
// in fetchSession.due, and two entries in fetchSession.parts, since half of the map may be empty.
const partBytes = int64(unsafe.Sizeof(fetchPart{}) + 2*(unsafe.Sizeof(partKey{})+8) + 8)

// bytes estimates the memory that the partition adds to a session.
func (k *partKey) bytes() int64 { return partBytes + int64(len(k.name)) }

// next finds and locks the session of a request. It returns an error code if there is no such session, or if q is not the next request
// of the session.
func (c *fetchSessions) next(q *kmsg.FetchRequest, now time.Time) (*fetchSession, wire.ErrorCode) {
	c.mu.Lock()
	kept := c.known[q.SessionID]
	c.mu.Unlock()
	if kept == nil {
		return nil, wire.FetchSessionIDNotFound
	}
	s := kept.session
	s.mu.Lock()
	code := s.check(q)
	if code == wire.None {
		if c.grow(q.SessionID, s.growth(q)) {
			s.begin(q, now)
			c.touch(s, now)
			if len(s.parts) == 0 {
				s.id, s.closed = noSession, true
			}
			return s, wire.None
		}
		code = wire.FetchSessionIDNotFound // there is no memory for the new partitions
	}
	s.mu.Unlock()
	if code == wire.FetchSessionIDNotFound {
		c.close(q.SessionID)
	}
	return nil, code
}

// grow reserves memory for a session. It returns false if there is not enough.
func (c *fetchSessions) grow(id int32, bytes int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := c.known[id]
	if kept == nil || c.bytes+bytes > c.room {
		return false
	}
	kept.bytes += bytes
	c.bytes += bytes
	return true
}

// touch updates the size and the latest use of a session. If the session has no partitions left, touch removes it. The caller has
// locked the session.
func (c *fetchSessions) touch(s *fetchSession, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := c.known[s.id]
	switch {
	case kept == nil:
	case len(s.parts) == 0:
		c.remove(kept)
	default:
		c.resize(kept, len(s.parts), s.bytes)
		kept.used = now
	}
}

func (c *fetchSessions) resize(kept *keptSession, parts int, bytes int64) {
	c.parts += parts - kept.parts
	c.bytes += bytes - kept.bytes
	kept.parts, kept.bytes = parts, bytes
	c.metrics.sessions.Set(float64(len(c.known)))
	c.metrics.partitions.Set(float64(c.parts))
}

// open opens a session with the partitions of a request. It returns the id, or noSession if there is no room.
func (c *fetchSessions) open(s *fetchSession, byID bool, now time.Time) int32 {
	if c.slots == 0 || int64(len(s.list))*partBytes > c.room {
		return noSession
	}
	s.start(byID, now)
	c.mu.Lock()
	evicted, ok := c.makeRoom(len(s.parts), s.bytes, now)
	if ok {
		s.id = c.unusedID()
		kept := &keptSession{session: s, made: now, used: now}
		c.known[s.id] = kept
		c.resize(kept, len(s.parts), s.bytes)
	}
	id := s.id
	c.mu.Unlock()
	for _, e := range evicted {
		e.close()
	}
	if !ok {
		s.parts = nil
	}
	return id
}

// makeRoom removes sessions until there is room for a new one. First it removes sessions that were unused for
// sessionIdle, the longest unused first. Then it removes sessions that are older than sessionIdle and smaller than the
// new one, the smallest first. Each removal compares all sessions, which takes some microseconds at the default limit.
//
// Kafka: does not limit the memory, and evicts sessions of consumers before those of followers. Troupe limits the memory, and treats all
// sessions alike: its followers do not use Kafka's Fetch API, so they have no sessions.
func (c *fetchSessions) makeRoom(parts int, bytes int64, now time.Time) (evicted []*fetchSession, ok bool) {
	if bytes > c.room {
		return nil, false
	}
	for len(c.known) >= c.slots || c.bytes+bytes > c.room {
		var oldest, smallest *keptSession
		for _, k := range c.known {
			if oldest == nil || k.used.Before(oldest.used) {
				oldest = k
			}
			if now.Sub(k.made) > sessionIdle && (smallest == nil || k.parts < smallest.parts) {
				smallest = k
			}
		}
		victim := oldest
		if oldest == nil || now.Sub(oldest.used) <= sessionIdle {
			if victim = smallest; smallest == nil || smallest.parts >= parts {
				return evicted, false
			}
		}
		c.remove(victim)
		c.metrics.evictions.Inc()
		evicted = append(evicted, victim.session)
	}
	return evicted, true
}

func (c *fetchSessions) remove(kept *keptSession) {
	delete(c.known, kept.session.id)
	c.resize(kept, 0, 0)
}

// unusedID returns a random id, so that a client does not use the session of another client by accident.
func (c *fetchSessions) unusedID() int32 {
	for {
		if id := rand.Int32(); id != noSession && c.known[id] == nil {
			return id
		}
	}
}

// close closes the session with that id, if there is one.
func (c *fetchSessions) close(id int32) {
	c.mu.Lock()
	kept := c.known[id]
	if kept != nil {
		c.remove(kept)
	}
	c.mu.Unlock()
	if kept != nil {
		kept.session.close()
	}
}
