package system

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// Vitals is what System knows about an actor without sending it a message.
type Vitals struct {
	Name     string    // id of the actor in the runtime
	Running  bool      // false between a failure and the start of the next actor with this name
	Messages int       // messages in the mailbox that the actor has not begun to handle
	Restarts int       // how often an actor with this name was started after a failure
	Error    string    // the last failure, or ""
	FailedAt time.Time // time of the last failure
}

const (
	// maxFailures is the maximum number of actors whose failures System remembers.
	maxFailures = 1_000
	// maxFailureBytes is the maximum length of the text of a failure.
	maxFailureBytes = 300
)

// actorTable has the actors of this broker. It changes only when an actor starts, ends or fails. Messages between actors do not
// change it, because the runtime already counts the messages in each mailbox.
type actorTable struct {
	mu       sync.Mutex
	running  map[string]*actorSpawned // by name
	failures map[string]*failures     // by name; at most maxFailures
	count    atomic.Int64             // all failures so far
}

// failures describes the failures of all actors with the same name.
type failures struct {
	restarts int
	last     string
	at       time.Time
	down     bool // the last actor with this name has failed, and the next one was not started yet
}

// actorSpawned reports a new actor with its mailbox.
type actorSpawned struct {
	pid     *actor.PID
	mailbox *mailbox
}

// actorEnded reports that an actor has ended. The next actor with the same name may run already.
type actorEnded struct{ pid *actor.PID }

func (a *actorTable) spawned(e *actorSpawned) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running == nil {
		a.running = make(map[string]*actorSpawned)
	}
	a.running[e.pid.Id] = e
	if f := a.failures[e.pid.Id]; f != nil && f.down {
		f.restarts++
		f.down = false
	}
}

func (a *actorTable) ended(e *actorEnded) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := a.running[e.pid.Id]; now != nil && now.pid == e.pid {
		delete(a.running, e.pid.Id)
	}
}

// RecordFailure records why an actor ends although it is still needed. Callers need not report panics, because System records them
// itself.
func (s *System) RecordFailure(name, why string) {
	if len(why) > maxFailureBytes {
		why = strings.ToValidUTF8(why[:maxFailureBytes], "") + "..."
	}
	a := &s.actors
	a.mu.Lock()
	defer a.mu.Unlock()
	f := a.failures[name]
	if f == nil {
		if a.failures == nil {
			a.failures = make(map[string]*failures)
		}
		if len(a.failures) >= maxFailures {
			a.forgetOldest()
		}
		f = new(failures)
		a.failures[name] = f
	}
	f.last, f.at, f.down = why, s.Now(), true
	a.count.Add(1)
}

// Failures returns how many actors have failed so far.
func (s *System) Failures() int64 { return s.actors.count.Load() }

func (a *actorTable) forgetOldest() {
	var oldest string
	for name, f := range a.failures {
		if oldest == "" || f.at.Before(a.failures[oldest].at) {
			oldest = name
		}
	}
	delete(a.failures, oldest)
}

// Actors returns all running actors of this broker, in no particular order. It also returns the actors that have failed and
// were not started again yet. It sends no message to the actors.
func (s *System) Actors() []Vitals {
	a := &s.actors
	a.mu.Lock()
	defer a.mu.Unlock()
	all := make([]Vitals, 0, len(a.running))
	for name, e := range a.running {
		v := Vitals{Name: name, Running: true, Messages: e.mailbox.UserMessageCount()}
		if f := a.failures[name]; f != nil {
			v.Restarts, v.Error, v.FailedAt = f.restarts, f.last, f.at
		}
		all = append(all, v)
	}
	for name, f := range a.failures {
		if f.down && a.running[name] == nil {
			all = append(all, Vitals{Name: name, Restarts: f.restarts, Error: f.last, FailedAt: f.at})
		}
	}
	return all
}
