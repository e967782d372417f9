package rights

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Connections has the open connections of a broker's clients. Operators ask for this list before they change the listeners or the
// permissions.
type Connections struct {
	mu   sync.Mutex
	last int64 // number of the newest connection
	open map[int64]*Connection
}

// Connection remembers who a client is, and what the client has done since it connected. It has at most maxRemembered resources,
// with the operations that the client has used on each. add is called for each resource that a request names. A call takes only
// a few nanoseconds if the client repeats the same operations.
type Connection struct {
	number int64
	since  time.Time
	latest atomic.Pointer[usedResource] // the resource of the latest use
	byID   atomic.Pointer[useByID]      // the latest use of a topic that a request has named only by its id

	mu       sync.Mutex
	about    wire.ClientConnection // who the client is; only the goroutine that calls Identify changes it
	known    bool                  // Identify was called
	used     map[wire.Resource]*usedResource
	moreUsed bool // there was no room for a resource
}

// useByID is the use of a topic that a request names only by its id.
type useByID struct {
	action *Action
	topic  wire.TopicID
}

type usedResource struct {
	wire.Resource

	operations atomic.Uint32                // a wire.OperationSet
	next       atomic.Pointer[usedResource] // the resource that was used after this one; clients often repeat the same order
}

// Limits for the memory of a connection. Many clients ask for the metadata of all topics, also of those that they do not use. So
// a part of the room is reserved for resources that a client uses for more than Describe.
const (
	maxRemembered = 100 // resources
	maxDescribed  = 50  // resources; once so many are remembered, a new one is added only for an operation other than Describe
	maxNameBytes  = 255 // longest name that is remembered
)

// Add adds a connection that has begun.
func (all *Connections) Add(c *Connection, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open == nil {
		all.open = make(map[int64]*Connection)
	}
	all.last++
	c.number, c.since = all.last, now
	all.open[c.number] = c
}

// Remove removes a connection that has ended.
func (all *Connections) Remove(c *Connection) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.open, c.number)
}

// Count returns the number of open connections.
func (all *Connections) Count() int {
	all.mu.Lock()
	defer all.mu.Unlock()
	return len(all.open)
}

// maxListedBytes is the size at which an answer of List ends, in bytes of text.
const maxListedBytes = 1 << 20

// List returns the connections that a request asks for. It leaves out the caller, which is the connection that has sent the
// request. It also leaves out clients that have not sent a request or have not authenticated.
func (all *Connections) List(q *wire.ListClients, caller *Connection) *wire.ClientList {
	all.mu.Lock()
	var later []*Connection
	for number, c := range all.open {
		if number > q.After && c != caller {
			later = append(later, c)
		}
	}
	all.mu.Unlock()
	slices.SortFunc(later, func(a, b *Connection) int { return int(a.number - b.number) })
	list := &wire.ClientList{Connections: []wire.ClientConnection{}}
	size := 0
	for _, c := range later {
		if size >= maxListedBytes {
			list.More = true
			break
		}
		if described, known := c.describe(); known {
			list.Connections = append(list.Connections, described)
			size += listedBytes(&described)
		}
	}
	return list
}

// listedBytes returns the approximate size of a connection's description in an answer, in bytes.
func listedBytes(c *wire.ClientConnection) int {
	const rest = 50 // numbers, and the lengths of texts
	size := rest + len(c.ClientID) + len(c.Software) + len(c.Version) + len(c.Caller.Principal) + len(c.Caller.Host) + len(c.Caller.Listener)
	for i := range c.Uses {
		size += rest/5 + len(c.Uses[i].Name)
	}
	return size
}

// describe returns the description of a connection, or false if the client is not known yet.
func (c *Connection) describe() (wire.ClientConnection, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	described := c.about
	described.Number, described.Since, described.MoreUses = c.number, c.since, c.moreUsed
	for r, used := range c.used {
		described.Uses = append(described.Uses, wire.ResourceUse{Resource: r, Operations: wire.OperationSet(used.operations.Load())})
	}
	slices.SortFunc(described.Uses, func(a, b wire.ResourceUse) int { return a.Compare(b.Resource) })
	return described, c.known
}

// Identify sets who the client is. It is called for every request, because a client may change its id. All calls
// for a connection come from the same goroutine.
func (c *Connection) Identify(caller *wire.Caller, clientID []byte) {
	clientID = clientID[:min(len(clientID), maxNameBytes)]
	// No other goroutine changes these fields, so they can be read without the lock.
	if c.known && c.about.ClientID == string(clientID) && c.about.Caller.Principal == caller.Principal {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.about.ClientID, c.about.Caller, c.known = string(clientID), *caller, true
}

// SetSoftware sets the name and version of the client's software.
func (c *Connection) SetSoftware(name, version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.about.Software, c.about.Version = shortened(name), shortened(version)
}

// shortened returns a copy of the beginning of a text from a client.
func shortened(text string) string { return strings.Clone(text[:min(len(text), maxNameBytes)]) }

// add remembers that the client has carried out, or wants to carry out, an action on a resource. Any goroutine may call
// it.
func (c *Connection) add(a *Action, r wire.Resource) {
	if c == nil {
		return
	}
	o := a.on(r.Type)
	latest := c.latest.Load()
	if latest.is(o, r) {
		return
	}
	if latest != nil {
		if next := latest.next.Load(); next.is(o, r) {
			c.latest.Store(next)
			return
		}
	}
	if o != 0 {
		c.remember(o, r)
	}
}

// repeats reports whether the client's latest use of a topic by id had the same action and topic. Then there is nothing new
// to remember. repeats also returns true if c is nil. It is called for each fetch, so it must not allocate memory.
func (c *Connection) repeats(a *Action, topic wire.TopicID) bool {
	if c == nil {
		return true
	}
	latest := c.byID.Load()
	return latest != nil && *latest == useByID{a, topic}
}

// is reports whether u is the resource r, and has the operation o already.
func (u *usedResource) is(o wire.Operation, r wire.Resource) bool {
	return u != nil && u.Resource == r && wire.OperationSet(u.operations.Load()).Has(o)
}

func (c *Connection) remember(o wire.Operation, r wire.Resource) {
	c.mu.Lock()
	defer c.mu.Unlock()
	used := c.used[r]
	if used == nil {
		if r.Name == "" { // for example, a consumer without a group sends an empty group id
			return
		}
		if len(c.used) >= maxRemembered || len(r.Name) > maxNameBytes || o == describe && len(c.used) >= maxDescribed {
			c.moreUsed = true
			return
		}
		if c.used == nil {
			c.used = make(map[wire.Resource]*usedResource)
		}
		r.Name = strings.Clone(r.Name) // it may be a part of a large request
		used = &usedResource{Resource: r}
		c.used[r] = used
	}
	used.operations.Store(used.operations.Load() | uint32(wire.OperationsOf(o)))
	if before := c.latest.Swap(used); before != nil {
		before.next.Store(used)
	}
}
