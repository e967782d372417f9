package twin

import (
	"maps"
	"time"
)

const (
	// LongestInterval is the longest pause between two listings of the claims, whatever settings a cluster has.
	LongestInterval = 3 * time.Second
	// AnswerTime is the time in which a twin with a working store disputes a claim.
	AnswerTime = 3 * LongestInterval

	shortestInterval = 250 * time.Millisecond
)

// Clock measures for how long a twin could have disputed the claims in a store, and has not. Deletions wait by this
// clock. So the time of an outage or an alarm does not count, and a change of the controller only interrupts the wait.
type Clock struct {
	Token Token
	Total time.Duration // quiet time under all tokens
	Quiet time.Duration // quiet time since the last interruption

	alone bool      // the store has no trace of another token
	at    time.Time // of the last listing; zero unless it was quiet
}

// Advance returns the clock after a listing of the claims.
func (c Clock) Advance(token Token, f Findings, now time.Time) Clock {
	if !f.Quiet() {
		return c.Interrupt()
	}
	if token != c.Token || c.at.IsZero() {
		c.Quiet = 0
	} else {
		passed := min(now.Sub(c.at), AnswerTime) // a store that hangs may hang for a twin too
		c.Total, c.Quiet = c.Total+passed, c.Quiet+passed
	}
	c.Token, c.alone, c.at = token, len(f.Others) == 0, now
	return c
}

// Interrupt returns the clock after a failure of the store, or during an alarm.
func (c Clock) Interrupt() Clock { return Clock{Total: c.Total} }

// Settled reports whether the owners of all other tokens in the store have had some time to dispute a token.
func (c Clock) Settled(token Token, patience time.Duration) bool {
	return patience == 0 || c.Token == token && !c.at.IsZero() && (c.alone || c.Quiet >= patience)
}

// Interval returns the pause between two listings, if deletions have the given delay.
func Interval(delay time.Duration) time.Duration {
	if delay == 0 {
		return LongestInterval
	}
	return min(max(delay/4, shortestInterval), LongestInterval)
}

// Permit says which deletions may happen at the moment. The zero Permit allows none.
type Permit struct {
	Open  bool
	Now   time.Duration // Clock.Total
	Delay time.Duration
}

// Allows reports whether a deletion may happen that has waited since an earlier value of Now.
func (p Permit) Allows(since time.Duration) bool { return p.Open && p.Now-since >= p.Delay }

// Waiting has the deletions that wait, each with the Permit.Now of its first attempt. The zero value is empty.
type Waiting[K comparable] struct{ since map[K]time.Duration }

// Admit reports whether a deletion may happen. The first call for a key begins its wait.
func (w *Waiting[K]) Admit(key K, p Permit) bool {
	if w.since == nil {
		w.since = make(map[K]time.Duration)
	}
	if _, waits := w.since[key]; !waits {
		w.since[key] = p.Now
	}
	return p.Allows(w.since[key])
}

// Due returns the deletions that have waited long enough.
func (w *Waiting[K]) Due(p Permit) (keys []K) {
	for key, since := range w.since {
		if p.Allows(since) {
			keys = append(keys, key)
		}
	}
	return keys
}

// RemoveDue removes the deletions that Due returns.
func (w *Waiting[K]) RemoveDue(p Permit) {
	maps.DeleteFunc(w.since, func(_ K, since time.Duration) bool { return p.Allows(since) })
}

// Empty reports whether no deletion waits.
func (w *Waiting[K]) Empty() bool { return len(w.since) == 0 }
